//! Joins and leaves a group.
//!
//! Corosync admits any number of processes to a group, but with more than `MEMBERS_MAX`, the daemon
//! of the next node to join dies of heap corruption. So a join first counts the members.
//!
//! Corosync answers a join with `CS_ERR_BUSY` while the connection is still leaving another group,
//! and its own library repeats the request. But since corosync 3.0.3, a defect keeps a connection
//! busy for ever once it has left a group. To avoid an endless loop, a busy join asks whether the
//! old group still lists this process. If it does not, one last attempt decides.

use super::{Cpg, Member, rejected, validate_group};
use crate::Error;
use crate::session::Link;
use quorate_proto::cpg::{Address, Join, Leave, MEMBERS_MAX, Membership, reply_id};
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

/// The request that `Cpg::try_join` sends next. Usually one `Count` and one `Join` suffice.
#[derive(Clone, Copy, Debug, Default)]
enum JoinStep {
    #[default]
    Count,
    /// Count a full group again without this process, whose node the field names. A process that is
    /// a member already must get corosync's own answer.
    Recount(NodeId),
    Join,
    /// Ask for the local node's id, and pass it to the next step.
    LocalNode(fn(NodeId) -> JoinStep),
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
    /// allows no other; `CS_ERR_NO_RESOURCES`: the group has 128 members.
    #[doc(alias = "cpg_join")]
    pub fn join(&self, group: impl AsRef<[u8]>) -> Result<(), Error> {
        let progress = CpgJoining::default();
        self.state
            .join(self, &progress, group.as_ref(), INITIAL_TOTEM_CONFCHG)
    }

    /// Joins a group like [`Self::join`], but leaves it to the caller to count the members. With
    /// the flag 1, the session also receives an `Event::TotemConfchg` that lists the current nodes.
    #[doc(hidden)]
    pub fn join_with(&self, group: &[u8], flags: u32) -> Result<(), Error> {
        let progress = CpgJoining(Cell::new(JoinStep::Join));
        self.state.join(self, &progress, group, flags)
    }

    /// Joins a group like [`Self::join`], but records in `progress` which request is next, so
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
        let pid = self.pid();
        let request = Join::new(validate_group(group)?, pid, flags);
        // A daemon without the defect would let a retired connection (see `finalize.rs`) join, and
        // never send it an event.
        if self.is_retired() {
            return Err(rejected(CsError::CS_ERR_EXIST));
        }
        loop {
            let (next, delay) = match progress.0.get() {
                JoinStep::Count if self.is_full(group, None)? => {
                    (JoinStep::LocalNode(JoinStep::Recount), Duration::ZERO)
                }
                JoinStep::Recount(node) if self.is_full(group, Some(Member { node, pid }))? => {
                    return Err(rejected(CsError::CS_ERR_NO_RESOURCES));
                }
                JoinStep::Count | JoinStep::Recount(_) => (JoinStep::Join, Duration::ZERO),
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
                    if matches!(step, JoinStep::LastJoin) || left.is_empty() {
                        return Err(rejected(CsError::CS_ERR_EXIST));
                    }
                    (JoinStep::LocalNode(JoinStep::Members), Duration::ZERO)
                }
                JoinStep::LocalNode(next) => (next(self.local_nodeid()?), Duration::ZERO),
                JoinStep::Members(node) => {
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

    /// Asks whether a group has `MEMBERS_MAX` members apart from `own`.
    fn is_full(&self, group: &[u8], own: Option<Member>) -> Result<bool, Error> {
        let is_other = |address: &&Address| Some(Member::from(*address)) != own;
        let count = |members: &[Address]| members.iter().filter(is_other).count();
        match self.request_members(&Membership::for_join(group), count) {
            // A daemon that is too busy to count may still admit the process.
            Err(Error::Reply(_)) => Ok(false),
            count => Ok(count? >= MEMBERS_MAX),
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
