//! Joins and leaves a group.
//!
//! Corosync answers a join with `CS_ERR_BUSY` while the connection is still leaving another group,
//! and its own library repeats the request. But since corosync 3.0.3, a defect keeps a connection
//! busy for ever once it has left a group. To avoid an endless loop, a busy join asks whether the
//! old group still lists this process. If it does not, one last attempt decides.

use super::{Cpg, Member, rejected, validate_group};
use crate::Error;
use crate::session::Link;
use quorate_proto::cpg::{Address, Join, Leave, reply_id};
use quorate_proto::{CsError, NodeId, ReplyError};
use std::cell::Cell;
use std::time::Duration;
use zerocopy::IntoBytes;

/// The flag of a join that requests an `Event::TotemConfchg` with the cluster's current nodes.
const INITIAL_TOTEM_CONFCHG: u32 = 1;

/// The pause before a join or leave is repeated, while the daemon is busy with the previous one.
const RETRY: Duration = Duration::from_millis(1);

/// Remembers which request [`Cpg::try_join`] sends next, so that the function can be called again
/// after a wait. The type has no destructor, so a cancelled thread may abandon it.
#[derive(Debug, Default)]
pub struct CpgJoining(Cell<JoinStep>);

/// The request that `Cpg::try_join` sends next. Usually one `Join` suffices.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum JoinStep {
    #[default]
    Join,
    /// After a busy join, ask for the local node's id, which is needed to look for this process
    /// among the members of its previous group.
    LocalNode,
    /// Ask for the members of the previous group, to see whether this process is still among them.
    /// The field is the local node's id.
    Members(NodeId),
    /// Join one last time, because the previous group no longer lists this process. If the daemon
    /// still answers `CS_ERR_BUSY`, the join fails.
    LastJoin,
}

impl<L: Link> Cpg<L> {
    /// Asks to join a group, and returns before the other nodes know of it. The process is a member
    /// once an [`Event::Confchg`](super::Event::Confchg) lists it. The session also receives an
    /// event with the nodes of the current ring.
    ///
    /// # Errors
    ///
    /// `CS_ERR_TRY_AGAIN`: try again; `CS_ERR_EXIST`: the session is in a group, or has left one and the daemon
    /// allows no other.
    #[doc(alias = "cpg_join")]
    pub fn join(&self, group: impl AsRef<[u8]>) -> Result<(), Error> {
        self.join_with(group.as_ref(), INITIAL_TOTEM_CONFCHG)
    }

    /// Joins a group like [`Self::join`], with the given flags. With 1, the session also receives
    /// an `Event::TotemConfchg` that lists the cluster's current nodes. With 0, it does not.
    #[doc(hidden)]
    pub fn join_with(&self, group: &[u8], flags: u32) -> Result<(), Error> {
        self.state.join(self, &CpgJoining::default(), group, flags)
    }

    /// Joins a group like [`Self::join_with`], but records in `progress` which request is next, so
    /// that it can be called again after `IpcError::Pending`. `left` is the group that the
    /// connection has left last, or empty.
    #[doc(hidden)]
    pub fn try_join(
        &self,
        progress: &CpgJoining,
        group: &[u8],
        flags: u32,
        left: &[u8],
    ) -> Result<(), Error> {
        // In a group without a name, the daemon would keep the member after its connection has ended.
        if group.is_empty() {
            return Err(Error::Argument("the group's name is empty"));
        }
        let request = Join::new(validate_group(group)?, self.pid(), flags);
        // A daemon without the defect would let a retired connection (see `finalize.rs`) join, and
        // never send it an event.
        if self.is_retired() {
            return Err(rejected(CsError::CS_ERR_EXIST));
        }
        loop {
            let (next, delay) = match progress.0.get() {
                step @ (JoinStep::Join | JoinStep::LastJoin) => {
                    match self.session.status(request.as_bytes(), reply_id::JOIN) {
                        Err(Error::Reply(ReplyError::Rejected(CsError::CS_ERR_BUSY))) => {}
                        Ok(()) => {
                            self.record_join();
                            return Ok(());
                        }
                        failed => return failed,
                    }
                    // A daemon with the defect stays busy for ever.
                    if step == JoinStep::LastJoin || left.is_empty() {
                        return Err(rejected(CsError::CS_ERR_EXIST));
                    }
                    (JoinStep::LocalNode, Duration::ZERO)
                }
                JoinStep::LocalNode => (JoinStep::Members(self.local_nodeid()?), Duration::ZERO),
                JoinStep::Members(node) => {
                    let pid = self.pid();
                    let is_own = |address: &Address| Member::from(address) == Member { node, pid };
                    if self.with_members(left, |members| members.iter().any(is_own))? {
                        (JoinStep::Join, RETRY)
                    } else {
                        (JoinStep::LastJoin, Duration::ZERO)
                    }
                }
            };
            progress.0.set(next);
            self.session.link.restart(delay)?;
        }
    }

    /// Requests to leave the group that the session has joined, even if `group` names another.
    ///
    /// # Errors
    ///
    /// `CS_ERR_NAME_TOO_LONG`: the name has more than 128 bytes. `CS_ERR_TRY_AGAIN`: try again;
    /// `CS_ERR_NOT_EXIST`: not joined; otherwise as any request: see [`Error`].
    #[doc(alias = "cpg_leave")]
    pub fn leave(&self, group: impl AsRef<[u8]>) -> Result<(), Error> {
        self.state.leave(self, group.as_ref())
    }

    /// Asks the daemon to remove this process from `group`, and repeats the request while the
    /// daemon is busy. `group` must be the name that was passed to [`Self::try_join`]. With another
    /// name, the daemon keeps the process as a member for ever.
    ///
    /// # Errors
    ///
    /// As [`Self::leave`].
    #[doc(hidden)]
    pub fn try_leave(&self, group: &[u8]) -> Result<(), Error> {
        let request = Leave::new(validate_group(group)?, self.pid());
        loop {
            match self.session.status(request.as_bytes(), reply_id::LEAVE) {
                Err(Error::Reply(ReplyError::Rejected(CsError::CS_ERR_BUSY))) => {
                    self.session.link.restart(RETRY)?;
                }
                done => return done,
            }
        }
    }

    fn pid(&self) -> u32 {
        self.pid.unwrap_or_else(std::process::id)
    }
}
