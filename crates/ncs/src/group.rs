//! The CPG group of all processes that use the SDK.

use quorate_client::raw::CpgAddress;
use quorate_client::{Cpg, CsError, Error, ReplyError};
use quorate_proto::cpg::{MEMBERS_MAX, iter_kind};

use crate::types::Address;

pub(crate) const GROUP: &[u8] = b"quorate.ncs";

/// Lists the processes in a CPG group without joining it. Stops after `MEMBERS_MAX + 1` processes,
/// which is enough to tell that the group is overfull.
///
/// The processes are fetched one by one, because a request for all members overflows corosync's
/// stack if simultaneous joins have brought the group beyond 384 processes for a moment.
pub(crate) fn processes(cpg: &Cpg, group: &[u8]) -> Result<Vec<Address>, Error> {
    let iteration = cpg.iteration_start(iter_kind::ONE_GROUP, group)?;
    let mut processes = Vec::new();
    while processes.len() <= MEMBERS_MAX {
        match cpg.iteration_next(iteration) {
            Ok(member) => processes.push(Address {
                node: member.nodeid,
                pid: member.pid,
            }),
            // This is how corosync reports the end of the list.
            Err(Error::Reply(ReplyError::Rejected(CsError::CS_ERR_NO_SECTIONS))) => break,
            Err(error) => return Err(error),
        }
    }
    cpg.iteration_end(iteration)?;
    Ok(processes)
}

pub(crate) fn address(member: &CpgAddress) -> Address {
    Address {
        node: member.nodeid.get(),
        pid: member.pid.get(),
    }
}
