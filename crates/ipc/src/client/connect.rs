//! Opens a connection: connects the socket, performs libqb's handshake, and opens the shared files
//! that the daemon's response names.

use super::call::{CHECK_INTERVAL, Call};
use super::channel::Channel;
use super::connection_files::Removal;
use super::kept_replies;
use super::{Connection, Options, complete};
use crate::endpoint::{Endpoint, Service};
use crate::error::Error;
use crate::handshake::{ConnectionRequest, ConnectionResponse};
use crate::header::{AUTHENTICATE, ResponseHeader};
use crate::proc_status::ProcStatus;
use crate::process::{self, Forks};
use crate::side_channels::{CallbackSet, MARKED_MESSAGE_SIZE};
use crate::sys::lock::ForkShared;
use crate::sys::{self, Transfer, Until};
use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::sync::atomic::AtomicBool;
use std::time::Instant;
use zerocopy::{FromZeros, IntoBytes};

/// Returns the size in bytes of the messages that the service needs. The daemon must not grant less
/// in the handshake, unless the client has asked for less.
fn min_msg_size(service: Service) -> u32 {
    match service {
        // Every member must be able to receive the largest multicast.
        Service::Cpg => 1 << 20,
        Service::VoteQuorum | Service::Quorum | Service::Cfg | Service::Cmap => 8 << 10,
    }
}

/// A connection whose handshake is in progress. Call [`Self::advance`] until it returns the
/// [`Connection`].
#[derive(Debug)]
pub struct Connecting {
    /// The stream socket, or `None` after the daemon's response has been received.
    setup: Option<OwnedFd>,
    service: Service,
    /// Whether the endpoint is that of the system's corosync, rather than of a simulated node.
    is_system: bool,
    options: Options,
    /// Tracks the timeout for the daemon's response to the connection request. Only the deadline of
    /// this `Call` is used.
    call: Call,
    /// The daemon's response as far as it has arrived. The 12 KiB are on the heap, because the
    /// thread's stack may be small.
    response: Box<ConnectionResponse>,
    /// The number of bytes of `response` that have arrived.
    received: usize,
    /// The user id of the daemon, if known.
    uid: Option<u32>,
    /// Whether a seccomp filter may restrict this thread's system calls.
    is_filtered: bool,
}

impl Connecting {
    /// Sends the daemon at `endpoint` a connection request. `callbacks` tells a simulated node
    /// which events will run a callback of the C program.
    ///
    /// # Errors
    ///
    /// As [`Connection::connect`].
    pub fn start(
        service: Service,
        endpoint: &Endpoint,
        options: Options,
        callbacks: CallbackSet,
    ) -> Result<Self, Error> {
        let call = Call::new();
        call.start(options.timeout);
        let setup = endpoint.connect(service)?;
        // Learn the process id, which forked children need, and whether a seccomp filter may forbid
        // system calls that corosync's own libraries do not make.
        let own_status = ProcStatus::read();
        if let Some(id) = own_status.process_id() {
            process::record_own_id(id);
        }
        let is_filtered = own_status.may_have_filter();
        let mut uid = None;
        if !is_filtered {
            // Check the daemon's user before the handshake, since an impostor may never answer.
            uid = sys::peer(setup.as_fd()).ok().map(|daemon| daemon.uid);
            Endpoint::classify(endpoint.is_system(), uid)?;
        }
        // Ask for the daemon's credentials with its response. A sandbox may refuse the option.
        let _ = sys::set_option(setup.as_fd(), libc::SO_PASSCRED, 1);
        let mut request = ConnectionRequest::new(options.max_msg_size);
        if !endpoint.is_system() {
            request.callbacks = callbacks;
        }
        send_whole(setup.as_fd(), request.as_bytes())?;
        Ok(Self {
            setup: Some(setup),
            service,
            is_system: endpoint.is_system(),
            options,
            call,
            response: ConnectionResponse::new_box_zeroed().map_err(|_| Error::NoMemory)?,
            received: 0,
            uid,
            is_filtered,
        })
    }

    /// Receives the daemon's reply and opens the shared files.
    ///
    /// # Errors
    ///
    /// [`Error::Pending`]: call again after the wait; otherwise as [`Connection::connect`].
    pub fn advance(&mut self) -> Result<Connection, Error> {
        let setup = self.setup.take().ok_or(Error::Closed)?;
        // Keep the socket for the next attempt until the whole response has arrived.
        if let Err(error) = self.receive(setup.as_fd()) {
            self.setup = Some(setup);
            return Err(error);
        }
        // Reject a daemon of an untrusted user before using anything in its response.
        let daemon = Endpoint::classify(self.is_system, self.uid)?;
        // Only the handshake needed the credentials of the daemon.
        let _ = sys::set_option(setup.as_fd(), libc::SO_PASSCRED, 0);
        // The daemon must have accepted the client, and granted a usable message size.
        let response = &*self.response;
        check_header(&response.header)?;
        if response.max_msg_size < self.options.max_msg_size.min(min_msg_size(self.service)) {
            return Err(Error::Protocol("less was granted than messages need"));
        }
        let max_msg_size = response.max_msg_size as usize;
        // A seccomp filter may forbid the system calls that unlink the files right away.
        let removal = if self.is_filtered {
            Removal::AtClose
        } else {
            Removal::AtOnce
        };
        // Map the state that forked children share, and open the rings or datagram sockets.
        Ok(Connection {
            state: ForkShared::new(kept_replies::buffer_len(max_msg_size))?,
            channel: Channel::attach(response, daemon, removal)?,
            daemon,
            setup,
            max_msg_size,
            timeout: self.options.timeout,
            busy_poll: self.options.busy_poll,
            start: Instant::now(),
            forks: Forks::now(),
            reports_refusals: !self.is_system && self.options.max_msg_size != MARKED_MESSAGE_SIZE,
            // No process has sent a request without a reply yet.
            sender: 0.into(),
            last_message: 0.into(),
            closing: None,
            closed: AtomicBool::new(false),
            is_shut_down: AtomicBool::new(false),
            broken: AtomicBool::new(false),
            daemon_gone: AtomicBool::new(false),
        })
    }

    /// Reads the rest of the daemon's response, and notes the daemon's user id. Fails with
    /// [`Error::Pending`] while the response is incomplete.
    fn receive(&mut self, socket: BorrowedFd<'_>) -> Result<(), Error> {
        let readable = Until::Readable(socket.as_raw_fd());
        while self.received < size_of::<ConnectionResponse>() {
            let rest = &mut self.response.as_mut_bytes()[self.received..];
            let (received, credentials) = sys::recv_with_credentials(socket, rest)?;
            self.uid = self.uid.or(credentials.map(|daemon| daemon.uid));
            match received {
                Transfer::Done(0) => return Err(Error::Disconnected),
                Transfer::Done(n) => self.received += n,
                Transfer::WouldBlock => return Err(self.call.pause(readable, CHECK_INTERVAL)),
            }
        }
        Ok(())
    }
}

impl Connection {
    /// Connects to a service of the daemon at `endpoint`.
    ///
    /// # Errors
    ///
    /// [`Error::System`] with `ECONNREFUSED` or `ENOENT` if the daemon is down,
    /// [`Error::Refused`] with the daemon's errno, [`Error::TimedOut`] if it does not reply in
    /// time.
    pub fn connect(service: Service, endpoint: &Endpoint, options: Options) -> Result<Self, Error> {
        let mut connecting = Connecting::start(service, endpoint, options, CallbackSet::UNKNOWN)?;
        let mut connection = complete(|| connecting.advance())?;
        // Only cpg has messages for which `close` waits.
        if service == Service::Cpg {
            connection.closing = Some(sys::unix_socket(libc::SOCK_DGRAM)?);
        }
        Ok(connection)
    }
}

/// Fails if the response to the handshake is malformed or refuses the connection.
fn check_header(header: &ResponseHeader) -> Result<(), Error> {
    if header.id != AUTHENTICATE {
        return Err(Error::Protocol("the connection response has a wrong id"));
    }
    match header.error {
        0 => Ok(()),
        // i32::MIN has no positive counterpart.
        negative if negative < 0 => Err(Error::Refused(io::Error::from_raw_os_error(
            negative.saturating_neg(),
        ))),
        _ => Err(Error::Protocol(
            "the connection response has an unknown error",
        )),
    }
}

fn send_whole(socket: BorrowedFd<'_>, bytes: &[u8]) -> Result<(), Error> {
    match sys::send(socket, bytes)? {
        Transfer::Done(n) if n == bytes.len() => Ok(()),
        // A new socket always has room for the request's 24 bytes.
        _ => Err(Error::Disconnected),
    }
}
