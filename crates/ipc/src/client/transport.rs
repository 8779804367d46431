//! The interface between a connection and the two ways in which libqb carries messages: rings in
//! shared memory, and datagram sockets.

use super::shared_state::SharedState;
use crate::error::Error;
use crate::ring::Parts;
use crate::sys::{Ready, RecvBuf, Until};
use std::os::fd::BorrowedFd;

/// The level of flow control at which the daemon accepts no requests.
pub(super) const FLOW_STOP: u32 = 1;

/// Carries a connection's messages without blocking.
///
/// `setup` is the connection's stream socket. Functions that take `state` require the connection's
/// lock, except that a process that has not forked may call [`Self::notify`] and `can_block_daemon`
/// without the lock.
pub(super) trait Transport {
    /// Whether messages pass through shared memory, where a reply often arrives within
    /// microseconds.
    const HAS_RINGS: bool;

    /// Returns the descriptor that is readable while an event is queued.
    fn event_fd<'a>(&'a self, setup: BorrowedFd<'a>) -> BorrowedFd<'a>;

    /// Returns the descriptor that is writable when a request can be sent.
    fn send_fd<'a>(&'a self, setup: BorrowedFd<'a>) -> BorrowedFd<'a>;

    /// Returns the daemon's level of flow control, or 0 if flow control is off.
    fn flow_control(&self) -> Result<u32, Error>;

    /// Sends a request, and increments `state.sent` if it `has_reply`. Returns false, and sends
    /// nothing, if the socket is full. Call `notify` next, to wake the daemon.
    fn send(
        &self,
        state: &SharedState,
        setup: BorrowedFd<'_>,
        request: Parts<'_>,
        has_reply: bool,
    ) -> Result<bool, Error>;

    /// Wakes the daemon so that it reads new requests: sends one byte on the stream socket `setup`
    /// for each request that has had none yet. Datagrams need no such byte. Returns false if the
    /// socket is full.
    fn notify(&self, state: &SharedState, setup: BorrowedFd<'_>) -> Result<bool, Error>;

    /// Returns whether the daemon may be stuck waiting for a notification byte that
    /// [`Self::notify`] could not send. Corosync expects one byte on the socket for each request
    /// that it has read, and serves nobody until that byte has arrived.
    fn can_block_daemon(&self, _: &SharedState) -> bool {
        false
    }

    /// Returns whether it is too late to cancel the last request by disconnecting. With rings, it
    /// is too late once corosync has read the request. With datagrams it always is, because
    /// corosync reads queued datagrams before it notices that their sender has left.
    fn is_irrevocable(&self) -> Result<bool, Error> {
        Ok(!Self::HAS_RINGS || self.unread_requests()? == 0)
    }

    /// Returns the number of requests that the daemon has not read.
    fn unread_requests(&self) -> Result<u32, Error>;

    /// Returns whether a reply has arrived and was not taken yet.
    fn has_reply(&self) -> Result<bool, Error>;

    /// Copies the daemon's next reply, if it has arrived, without dequeuing it. Returns the reply's
    /// length.
    fn peek(&self, state: &SharedState, reply: &mut [u8]) -> Result<Option<usize>, Error>;

    /// Takes the daemon's next reply, if it has arrived, and increments `state.received`. Returns
    /// the reply's length.
    fn receive(&self, state: &SharedState, buf: &mut RecvBuf<'_>) -> Result<Option<usize>, Error>;

    /// Prepares to wait for the next reply. Returns the condition to wait for, such as a futex
    /// change or a readable socket, or `None` if the reply has arrived.
    fn start_wait(&self) -> Result<Option<Until>, Error>;

    /// Ends the wait for a reply that [`Self::start_wait`] has prepared.
    fn end_wait(&self) {}

    /// Takes the next event if one is queued, and returns the event's length.
    fn take_event(
        &self,
        state: &SharedState,
        setup: BorrowedFd<'_>,
        event: &mut RecvBuf<'_>,
    ) -> Result<Option<usize>, Error>;

    /// Returns whether an event is known to be queued, without a system call or the lock.
    fn has_event(&self) -> bool;

    /// Returns whether an event can be taken, after `poll` has reported `ready` for the
    /// connection's descriptors.
    fn find_event(
        &self,
        state: &SharedState,
        setup: BorrowedFd<'_>,
        ready: Ready,
    ) -> Result<bool, Error>;

    /// Finishes or undoes the change of a ring that a killed process has left incomplete.
    fn recover(&self, _: &SharedState) -> Result<(), Error> {
        Ok(())
    }

    /// Closes the transport, and wakes the threads that wait for a reply. This affects all
    /// processes that share the connection, so only its owner may call this function.
    fn close(&self);

    /// Removes the connection's files from `/dev/shm` after the daemon has ended.
    fn clean_up(&self);
}
