//! What a connection needs from each of libqb's connection types.

use super::shared_state::SharedState;
use crate::error::Error;
use crate::ring::Parts;
use crate::sys::{Ready, RecvBuf, Until};
use std::os::fd::BorrowedFd;

/// The level of flow control at which the daemon accepts no requests.
pub(super) const FLOW_STOP: u32 = 1;

/// Transfers messages without blocking. `setup` is the connection's stream socket. Functions that
/// take `state` require the connection's lock, except that a process that has not forked may notify
/// without the lock.
pub(super) trait Transport {
    /// Whether messages pass through shared memory, where a reply often arrives within
    /// microseconds.
    const HAS_RINGS: bool;

    /// The descriptor that is readable while an event is queued.
    fn event_fd<'a>(&'a self, setup: BorrowedFd<'a>) -> BorrowedFd<'a>;

    /// The descriptor that is writable when a request can be sent.
    fn send_fd<'a>(&'a self, setup: BorrowedFd<'a>) -> BorrowedFd<'a>;

    /// The daemon's level of flow control, or 0 if flow control is off.
    fn flow_control(&self) -> Result<u32, Error>;

    /// Sends a request. Returns false, and sends nothing, if the socket is full.
    fn send(
        &self,
        state: &SharedState,
        setup: BorrowedFd<'_>,
        request: Parts<'_>,
        has_reply: bool,
    ) -> Result<bool, Error>;

    /// Sends the notification bytes of requests; false if the socket is full.
    fn notify(&self, state: &SharedState, setup: BorrowedFd<'_>) -> Result<bool, Error>;

    /// Whether the daemon will wait for a byte that [`Self::notify`] could not send.
    fn can_block_daemon(&self, _: &SharedState) -> bool {
        false
    }

    /// Whether corosync would execute the last request even if the client disconnected now.
    /// Corosync reads queued datagrams before it notices that their sender has left.
    fn is_irrevocable(&self) -> Result<bool, Error> {
        Ok(!Self::HAS_RINGS || self.unread_requests()? == 0)
    }

    /// The number of requests that the daemon has not read.
    fn unread_requests(&self) -> Result<u32, Error>;

    /// Whether a reply has arrived.
    fn has_reply(&self) -> Result<bool, Error>;

    /// Copies the reply, if it has arrived, without dequeuing it. Returns the reply's length.
    fn peek(&self, state: &SharedState, reply: &mut [u8]) -> Result<Option<usize>, Error>;

    /// Takes the reply, if it has arrived, and increments `state.received`. Returns the reply's
    /// length.
    fn receive(&self, state: &SharedState, buf: &mut RecvBuf<'_>) -> Result<Option<usize>, Error>;

    /// Prepares a wait for a reply and returns what to wait for, or `None` if the reply has
    /// arrived.
    fn start_wait(&self) -> Result<Option<Until>, Error>;

    /// Ends a wait after [`Self::start_wait`].
    fn end_wait(&self) {}

    /// Takes the next event if there is one; returns its length.
    fn take_event(
        &self,
        state: &SharedState,
        setup: BorrowedFd<'_>,
        event: &mut RecvBuf<'_>,
    ) -> Result<Option<usize>, Error>;

    /// Whether an event is known to be queued, without a system call or the lock.
    fn has_event(&self) -> bool;

    /// Whether an event is queued after poll has reported `ready`.
    fn find_event(
        &self,
        state: &SharedState,
        setup: BorrowedFd<'_>,
        ready: Ready,
    ) -> Result<bool, Error>;

    /// Finishes or undoes the operation of a process that was killed.
    fn recover(&self, _: &SharedState) -> Result<(), Error> {
        Ok(())
    }

    /// Closes the connection, which no other process uses.
    fn close(&self);

    /// Removes the files of a daemon that has ended.
    fn clean_up(&self);
}
