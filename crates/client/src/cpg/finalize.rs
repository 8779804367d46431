//! Ends a session, also in a forked child.
//!
//! Corosync removes a member when its connection closes. A child must not close the connection that
//! it shares with its parent, so a child that has joined sends two requests instead. `Leave`
//! removes the member. `Finalize` makes corosync forget the process id and the group, without which
//! the child could not join again by another connection.
//!
//! After that the connection is *retired*: corosync answers its queries, but sends it no events.
//! `Connection::shared_word`, a word of memory that parent and child share, holds the state:
//! [`NEVER_JOINED`], the id of the process that joined last, or [`RETIRED`].

use super::Cpg;
use crate::Error;
use crate::session::{Link, Resumable};
use quorate_ipc::Error as IpcError;
use quorate_ipc::client::Call;
use quorate_proto::CsError;
use quorate_proto::cpg::{Finalize, Leave, reply_id};
use std::cell::Cell;
use std::sync::atomic::Ordering;
use std::time::Duration;
use zerocopy::IntoBytes;

/// The initial value of `Connection::shared_word`: no process has joined a group by this connection
/// yet.
const NEVER_JOINED: u32 = 0;
/// Marks a retired connection. This value is neither a process id, nor the negative number that
/// `getpid` returns if a sandbox refuses the call.
const RETIRED: u32 = 1 << 31;

/// The delay before a request is repeated, while the daemon applies flow control or has not
/// completed the join.
const RETRY: Duration = Duration::from_millis(10);

/// Remembers which request [`Cpg::try_finalize`] sends next, so that the function can be called
/// again after a wait. The type has no destructor, so a cancelled thread may abandon it.
#[derive(Debug, Default)]
pub struct CpgFinalizing(Cell<Step>);

/// The request that `Cpg::try_finalize` sends next. The requests depend on which process calls and
/// which is the group's member, so `Start` leads to one of four sequences:
///
/// ```text
/// this process may close the connection     AnnounceClose
/// this forked child must remove a member    Leave, Retire, Done
/// another process is the member             Flush
/// no process is a member                    Done
/// ```
#[derive(Clone, Copy, Debug, Default)]
enum Step {
    #[default]
    Start,
    /// Send `Finalize`, which tells the daemon that the connection is about to close.
    AnnounceClose,
    /// Send `Leave` for the member with this process id.
    Leave(u32),
    /// Send `Finalize` after a forked child has left its group, although the connection stays open
    /// in other processes.
    Retire,
    /// Send a harmless query, whose reply proves that corosync has read all earlier multicasts.
    /// This forked child must not leave the group, because another process has joined it. But the
    /// connection may close when the child exits, and corosync would then discard the messages that
    /// it has not read.
    Flush,
    Done,
}

impl<L: Link> Cpg<L> {
    /// Tells the daemon that the session is about to end, and waits until the daemon has read all
    /// its messages. Close or drop the session next, which removes the process from its group.
    ///
    /// In a forked child, this method leaves a group that the child has joined. It does not affect
    /// a group that the parent has joined.
    ///
    /// # Errors
    ///
    /// As any request: see [`Error`].
    #[doc(alias = "cpg_finalize")]
    pub fn finalize(&self) -> Result<(), Error> {
        // Unlike a blocking link, this one has a single deadline for all attempts.
        let call = Call::new();
        let progress = CpgFinalizing::default();
        let mut cpg = Cpg::from(Resumable::new(self.session.link.connection(), &call));
        cpg.pid = self.pid;
        loop {
            match self.state.finalize(&cpg, &progress) {
                Err(Error::Ipc(IpcError::Pending(pause))) => pause.wait(),
                done => return done,
            }
        }
    }

    /// Ends the session like [`Self::finalize`], but records in `progress` which requests are done,
    /// so that it can be called again after `IpcError::Pending`. `group` is the group that the
    /// session has joined last, or empty.
    #[doc(hidden)]
    pub fn try_finalize(&self, progress: &CpgFinalizing, group: &[u8]) -> Result<(), Error> {
        let link = &self.session.link;
        loop {
            let next = match progress.0.get() {
                Step::Start => {
                    progress.0.set(self.first_step(group));
                    continue;
                }
                Step::AnnounceClose => last_step(self.request_finalize()),
                Step::Leave(pid) => self.remove_member(group, pid).map(|()| Step::Retire),
                Step::Retire => self.retire().map(|()| Step::Done),
                Step::Flush => last_step(self.local_nodeid().map(drop)),
                Step::Done => return Ok(()),
            };
            // After a success, prepare the link for the next request. Repeat a request for which
            // the daemon was too busy.
            match next {
                Ok(next) => {
                    progress.0.set(next);
                    link.restart(Duration::ZERO)?;
                }
                // A daemon that has died never lifts its flow control.
                Err(error) if is_busy(&error) => match link.connection().check_flow_control() {
                    Ok(()) | Err(IpcError::FlowControl) => link.restart(RETRY)?,
                    Err(error) => return Err(error.into()),
                },
                Err(error) => return Err(error),
            }
        }
    }

    /// Returns whether a forked child has joined a group by this connection and then finalized it,
    /// so that the connection cannot join again.
    #[doc(hidden)]
    pub fn is_retired(&self) -> bool {
        let connection = self.session.link.connection();
        connection.shared_word().load(Ordering::Relaxed) == RETIRED
    }

    /// Stores this process's id in `Connection::shared_word` after a join, so that the processes
    /// that share the connection know which of them must leave the group.
    pub(super) fn record_join(&self) {
        let word = self.session.link.connection().shared_word();
        word.store(std::process::id(), Ordering::Relaxed);
    }

    /// Chooses the sequence of requests by which this process ends the session: see `Step`.
    fn first_step(&self, group: &[u8]) -> Step {
        let connection = self.session.link.connection();
        if connection.is_own() {
            return Step::AnnounceClose;
        }
        match connection.shared_word().load(Ordering::Relaxed) {
            NEVER_JOINED | RETIRED => Step::Done,
            pid if !group.is_empty() && connection.acts_for(pid) => {
                Step::Leave(self.pid.unwrap_or(pid))
            }
            _ => Step::Flush,
        }
    }

    fn remove_member(&self, group: &[u8], pid: u32) -> Result<(), Error> {
        let request = Leave::new(super::validate_group(group)?, pid);
        match self.session.status(request.as_bytes(), reply_id::LEAVE) {
            // The program has already left the group.
            Err(error @ Error::Reply(_)) if error.code() == CsError::CS_ERR_NOT_EXIST => Ok(()),
            done => done,
        }
    }

    fn retire(&self) -> Result<(), Error> {
        let word = self.session.link.connection().shared_word();
        word.store(RETIRED, Ordering::Relaxed);
        self.request_finalize()
    }

    fn request_finalize(&self) -> Result<(), Error> {
        let request = Finalize::new();
        self.session.status(request.as_bytes(), reply_id::FINALIZE)
    }
}

/// Takes a busy daemon's reply for success, because it proves that the daemon has read all earlier
/// messages. A request that has found the ring full must still be repeated.
fn last_step(result: Result<(), Error>) -> Result<Step, Error> {
    match result {
        Err(error @ Error::Reply(_)) if is_busy(&error) => Ok(Step::Done),
        result => result.map(|()| Step::Done),
    }
}

/// Returns whether a request should be repeated, because the daemon accepts no requests now, or has
/// not yet completed this process's join.
fn is_busy(error: &Error) -> bool {
    match error {
        Error::Reply(_) => matches!(
            error.code(),
            CsError::CS_ERR_TRY_AGAIN | CsError::CS_ERR_BUSY
        ),
        other => matches!(other, Error::Ipc(IpcError::FlowControl)),
    }
}
