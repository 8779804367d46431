//! Joins and leaves a group.

use super::{Cpg, Member, checked, rejected};
use crate::Error;
use crate::session::Link;
use quorate_proto::cpg::{Address, Join, Leave, reply_id};
use quorate_proto::{CsError, NodeId, ReplyError};
use std::cell::Cell;
use std::time::Duration;
use zerocopy::IntoBytes;

/// Requests the ring's membership when joining.
const INITIAL_TOTEM_CONFCHG: u32 = 1;

/// The interval between attempts to leave a group while joining it, and to join one while leaving another.
const JOINING: Duration = Duration::from_millis(1);

/// The progress of a join between its steps. It has no destructor.
#[derive(Debug, Default)]
pub struct CpgJoining(Cell<JoinStep>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum JoinStep {
    #[default]
    Join,
    /// The daemon is busy with the earlier group. The next two steps find out whether it still has the member.
    LocalNode,
    Members(NodeId),
    /// It has not.
    LastJoin,
}

impl<L: Link> Cpg<L> {
    /// Requests to join a group, and events with the ring's members. The process has joined when a
    /// membership event contains it.
    ///
    /// # Errors
    ///
    /// `CS_ERR_TRY_AGAIN`: try again; `CS_ERR_EXIST`: the session is in a group, or has left one and the daemon
    /// allows no other.
    #[doc(alias = "cpg_join")]
    pub fn join(&self, group: impl AsRef<[u8]>) -> Result<(), Error> {
        self.join_with(group.as_ref(), INITIAL_TOTEM_CONFCHG)
    }

    /// [`Self::join`] with flags: 1 requests an event with the ring's present members.
    ///
    /// # Errors
    ///
    /// As [`Self::join`].
    #[doc(hidden)]
    pub fn join_with(&self, group: &[u8], flags: u32) -> Result<(), Error> {
        self.state.join(self, &CpgJoining::default(), group, flags)
    }

    /// [`Self::join_with`] in steps. `left` is the group that the connection has left last, or empty.
    ///
    /// # Errors
    ///
    /// As [`Self::join`].
    #[doc(hidden)]
    pub fn try_join(
        &self,
        progress: &CpgJoining,
        group: &[u8],
        flags: u32,
        left: &[u8],
    ) -> Result<(), Error> {
        // The daemon would keep the member after the connection has ended.
        if group.is_empty() {
            return Err(Error::Argument("the group's name is empty"));
        }
        let request = Join::new(checked(group)?, self.pid(), flags);
        // A daemon without the defect would accept the request, and never send an event.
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
                    match self.with_members(left, |members| members.iter().any(is_own))? {
                        true => (JoinStep::Join, JOINING),
                        false => (JoinStep::LastJoin, Duration::ZERO),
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

    /// [`Self::leave`] for a caller that has joined by [`Self::try_join`]. `group` must be the joined
    /// group, or else the daemon keeps the member for ever.
    ///
    /// # Errors
    ///
    /// As [`Self::leave`].
    #[doc(hidden)]
    pub fn try_leave(&self, group: &[u8]) -> Result<(), Error> {
        let request = Leave::new(checked(group)?, self.pid());
        loop {
            match self.session.status(request.as_bytes(), reply_id::LEAVE) {
                Err(Error::Reply(ReplyError::Rejected(CsError::CS_ERR_BUSY))) => {
                    self.session.link.restart(JOINING)?;
                }
                done => return done,
            }
        }
    }

    fn pid(&self) -> u32 {
        self.pid.unwrap_or_else(std::process::id)
    }
}
