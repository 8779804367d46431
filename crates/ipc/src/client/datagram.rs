//! The transport for libqb's other connection type, in which each message is one datagram.
//!
//! Corosync uses this type only if it is configured to. The sockets can be polled themselves, so no
//! notification bytes are needed.

use super::check_size;
use super::connection_files::{self, Cleanup, Removal};
use super::control_file::{ControlFile, Counter, FLOW_CONTROL};
use super::relaxed::add;
use super::shared_state::SharedState;
use super::transport::{FLOW_STOP, Transport};
use crate::endpoint::{Daemon, try_concat};
use crate::error::Error;
use crate::handshake::ConnectionResponse;
use crate::ring::Parts;
use crate::sys::{self, Address, Ready, RecvBuf, Transfer, Until};
use std::ffi::CStr;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::time::Duration;

/// The two datagram sockets of a connection, and the control file that counts their messages.
#[derive(Debug)]
pub(super) struct Datagrams {
    /// The socket that sends requests and receives replies.
    calls: OwnedFd,
    /// The socket that receives events.
    events: OwnedFd,
    control: ControlFile,
    cleanup: Cleanup,
}

impl Datagrams {
    pub(super) fn attach(
        response: &ConnectionResponse,
        daemon: Daemon,
        removal: Removal,
    ) -> Result<Self, Error> {
        let (file, path) = connection_files::open(&response.request, "", daemon)?;
        // Check the file before unlinking it, because the daemon can name any file of the user.
        ControlFile::check(&file)?;
        let mut cleanup = Cleanup::new(removal);
        cleanup.add(&file, path)?;
        let control = ControlFile::attach(file, daemon)?;
        // The response's second path field holds the common beginning of the sockets' names.
        let base = CStr::from_bytes_until_nul(&response.response)
            .map_err(|_| Error::Protocol("the sockets' name is not terminated"))?
            .to_bytes();
        let max = i32::try_from(response.max_msg_size).unwrap_or(i32::MAX);
        Ok(Self {
            calls: connect_socket(base, "-response", "-request", max)?,
            events: connect_socket(base, "-event", "-event-tx", max)?,
            control,
            cleanup,
        })
    }

    /// Receives a datagram into at most `max_len` bytes of `buf`, and decrements `counter` in the
    /// control file. Returns the datagram's full length, or `None` if no datagram is queued.
    fn take(
        &self,
        socket: &OwnedFd,
        counter: Counter,
        max_len: usize,
        buf: &mut RecvBuf<'_>,
    ) -> Result<Option<usize>, Error> {
        let len = buf.read(max_len, |bytes| {
            Ok(match sys::recv_datagram(socket.as_fd(), bytes)? {
                Transfer::Done(len) => len,
                Transfer::WouldBlock => 0,
            })
        })?;
        if len == 0 {
            // libqb sends no empty datagrams, so nothing is queued or the socket was shut down.
            return Ok(None);
        }
        self.control.count(counter, -1)?;
        Ok(Some(len))
    }
}

impl Transport for Datagrams {
    const HAS_RINGS: bool = false;

    fn event_fd<'a>(&'a self, _: BorrowedFd<'a>) -> BorrowedFd<'a> {
        self.events.as_fd()
    }

    fn send_fd<'a>(&'a self, _: BorrowedFd<'a>) -> BorrowedFd<'a> {
        self.calls.as_fd()
    }

    fn flow_control(&self) -> Result<u32, Error> {
        self.control.get(FLOW_CONTROL)
    }

    fn send(
        &self,
        state: &SharedState,
        _: BorrowedFd<'_>,
        request: Parts<'_>,
        has_reply: bool,
    ) -> Result<bool, Error> {
        if self.flow_control()? == FLOW_STOP {
            return Err(Error::FlowControl);
        }
        match sys::send_datagram(self.calls.as_fd(), request)? {
            Transfer::Done(_) => {
                // Count the request only if it expects a reply.
                add(&state.sent, has_reply.into());
                self.control.count(Counter::Requests, 1)?;
                add(&state.posts, 1);
                Ok(true)
            }
            Transfer::WouldBlock => Ok(false),
        }
    }

    fn notify(&self, _: &SharedState, _: BorrowedFd<'_>) -> Result<bool, Error> {
        // The datagram itself wakes the daemon.
        Ok(true)
    }

    fn unread_requests(&self) -> Result<u32, Error> {
        self.control.get(Counter::Requests as usize)
    }

    fn has_reply(&self) -> Result<bool, Error> {
        let fds = [(self.calls.as_fd(), sys::READ)];
        Ok(sys::wait_ready(fds, Some(Duration::ZERO))?[0].readable)
    }

    fn peek(&self, _: &SharedState, reply: &mut [u8]) -> Result<Option<usize>, Error> {
        Ok(match sys::peek_datagram(self.calls.as_fd(), reply)? {
            Transfer::Done(len @ 1..) => Some(len),
            _ => None,
        })
    }

    fn receive(&self, state: &SharedState, buf: &mut RecvBuf<'_>) -> Result<Option<usize>, Error> {
        let len = self.take(&self.calls, Counter::Responses, usize::MAX, buf)?;
        add(&state.received, len.is_some().into());
        Ok(len)
    }

    fn start_wait(&self) -> Result<Option<Until>, Error> {
        Ok(Some(Until::Readable(self.calls.as_raw_fd())))
    }

    fn take_event(
        &self,
        _: &SharedState,
        _: BorrowedFd<'_>,
        event: &mut RecvBuf<'_>,
    ) -> Result<Option<usize>, Error> {
        // Asking for the length first lets the caller's buffer be as small as the event.
        let Transfer::Done(len) = sys::peek_datagram(self.events.as_fd(), &mut [])? else {
            return Ok(None);
        };
        check_size(len, event.longest())?;
        self.take(&self.events, Counter::Events, len, event)
    }

    fn has_event(&self) -> bool {
        // The answer would take a system call, which this method must not make.
        false
    }

    fn find_event(&self, _: &SharedState, _: BorrowedFd<'_>, ready: Ready) -> Result<bool, Error> {
        if !ready.readable || !ready.hung_up {
            return Ok(ready.readable);
        }
        // A socket that was shut down is readable even when empty, so look for a datagram.
        let next = sys::peek_datagram(self.events.as_fd(), &mut []);
        Ok(matches!(next, Ok(Transfer::Done(1..))))
    }

    fn close(&self) {
        sys::shutdown(self.calls.as_fd());
        sys::shutdown(self.events.as_fd());
        self.clean_up();
    }

    /// Removes the control file. With datagram sockets, that is the client's job even if the daemon
    /// lives.
    fn clean_up(&self) {
        self.cleanup.remove_control_file();
    }
}

/// Creates a datagram socket with buffers of `max` bytes, which is bound to the abstract name
/// `base` + `ours` and connected to `base` + `theirs`.
fn connect_socket(base: &[u8], ours: &str, theirs: &str, max: i32) -> Result<OwnedFd, Error> {
    let socket = sys::unix_socket(libc::SOCK_DGRAM)?;
    let address = |suffix: &str| Address::abstract_name(&try_concat(&[base, suffix.as_bytes()])?);
    sys::bind(socket.as_fd(), &address(ours)?)?;
    sys::connect(socket.as_fd(), &address(theirs)?)?;
    sys::set_option(socket.as_fd(), libc::SO_SNDBUF, max)?;
    sys::set_option(socket.as_fd(), libc::SO_RCVBUF, max)?;
    Ok(socket)
}
