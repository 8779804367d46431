//! Serves the two files through which programs use virtual time: a shared page that shows the time,
//! and a socket. This module accepts the preload library's connections to that socket, and passes
//! their requests to the waits, the timers and the disks.
//!
//! A connection's messages show what it is for: the waits of one thread, one request about a timer,
//! or passing on further connections (a *broker*). Reports about files leave its purpose unchanged.
//!
//! [`quorate_preload_protocol`] describes the files and their protocol.

use std::collections::BTreeMap;
use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::fd::{AsFd, AsRawFd as _, BorrowedFd, OwnedFd};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::rc::Rc;
use std::time::SystemTime;

use quorate_preload_protocol::disks::DiskRequest;
use quorate_preload_protocol::timers::{self, TimerRequest};
use quorate_preload_protocol::version::{self, Mismatch, STAMP};
use quorate_preload_protocol::waits::{WaitKind, WaitRequest};
use quorate_preload_protocol::{BROKER, SOCKET};
use quorate_random::Rng;
use rustix::event::epoll::{self, CreateFlags};
use rustix::io::Errno;
use rustix::net::sockopt::{set_socket_passcred, socket_peercred};
use rustix::net::{
    AddressFamily, SendFlags, SocketAddrUnix, SocketFlags, SocketType, accept_with, bind, listen,
    send, socket_with,
};
use rustix::process::{
    Pid, PidfdFlags, PidfdGetfdFlags, Signal, pidfd_getfd, pidfd_open, pidfd_send_signal,
};

use crate::Pace;
use crate::broker::{self, Message};
use crate::descriptors::{pending, watch};
use crate::disk::Disks;
use crate::ids::{ThreadId, WaitId};
use crate::page::Page;
use crate::timers::Timers;
use crate::turns::{Origin, Seeded};
use crate::waits::Waits;

const BACKLOG: i32 = 4096;

/// The epoll keys of the listener and of the timers. All other keys are ids of connections.
const LISTENER: WaitId = 0;
const TIMERS: WaitId = WaitId::MAX;

/// A message that the preload library has sent to the virtual clock.
#[derive(Debug)]
enum Decoded {
    /// A process reports a write, a sync or another use of a file.
    Disk(DiskRequest),
    /// A thread begins or ends a wait.
    Wait(WaitRequest),
    /// A process asks to use this connection only for passing new connections to the clock, because
    /// `chroot` or `setuid` will keep it from reaching the socket by path.
    Broker,
    /// A process creates, sets or reads a timer. Each such request has a connection of its own.
    Timer(TimerRequest),
    /// The connection has been closed, or its message is malformed.
    End,
}

impl Decoded {
    fn from_bytes(bytes: &[u8]) -> Self {
        if let Some(request) = DiskRequest::from_bytes(bytes) {
            Self::Disk(request)
        } else if let Some(request) = WaitRequest::from_bytes(bytes) {
            Self::Wait(request)
        } else if bytes == BROKER {
            Self::Broker
        } else {
            TimerRequest::from_bytes(bytes).map_or(Self::End, Self::Timer)
        }
    }
}

/// A connection whose messages have not yet shown what it is for.
#[derive(Debug)]
struct NewConnection {
    fd: OwnedFd,
    process: u32,
}

/// The clock that programs see, and the waits and timers that they have registered. Times are
/// virtual nanoseconds.
#[derive(Debug)]
pub(crate) struct VirtualClock {
    pub(crate) page: Page,
    pub(crate) waits: Waits,
    pub(crate) timers: Timers,
    pub(crate) disks: Disks,
    listener: OwnedFd,
    /// The epoll instance that watches the listener, the connections and the timers.
    poller: OwnedFd,
    new: BTreeMap<WaitId, NewConnection>,
    /// The connections over which programs pass new connections to the clock.
    brokers: BTreeMap<WaitId, OwnedFd>,
    /// The id that was given to the most recent connection.
    last: WaitId,
    /// In a seeded run, chooses which of several timers with equal deadlines expires first.
    rng: Option<Rng>,
}

impl VirtualClock {
    /// Creates the page and the socket in the cluster's `directory`, whose mode decides who has
    /// access. `date` is what programs see at virtual time 0.
    pub(crate) fn create(
        directory: &Path,
        pace: Pace,
        date: Option<SystemTime>,
        seeded: Option<Seeded>,
    ) -> io::Result<Self> {
        let seed = seeded.map(|seeded| seeded.seed);
        let page = Page::create(directory, pace, date, seed)?;
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        let listener = socket_with(AddressFamily::UNIX, SocketType::SEQPACKET, flags, None)?;
        let handle = File::open(directory)?;
        // Reach the directory through its descriptor, because a socket's path is limited to 108
        // bytes.
        let path = format!("/proc/self/fd/{}/{SOCKET}", handle.as_raw_fd());
        bind(&listener, &SocketAddrUnix::new(path)?)?;
        fs::set_permissions(directory.join(SOCKET), Permissions::from_mode(0o666))?;
        set_socket_passcred(&listener, true)?;
        listen(&listener, BACKLOG)?;
        let poller = epoll::create(CreateFlags::CLOEXEC)?;
        watch(&poller, &listener, LISTENER)?;
        let timers = Timers::new()?;
        watch(&poller, timers.fd(), TIMERS)?;
        Ok(Self {
            disks: Disks::new(directory, Rc::clone(&page.file_times)),
            page,
            waits: Waits::new(seeded)?,
            timers,
            listener,
            poller,
            new: BTreeMap::new(),
            brokers: BTreeMap::new(),
            last: 0,
            rng: seed.map(|seed| Rng::new(seed ^ u64::from_be_bytes(*b"timeouts"))),
        })
    }

    /// Returns a descriptor that is readable when a program has sent something to the clock.
    pub(crate) fn fd(&self) -> BorrowedFd<'_> {
        self.poller.as_fd()
    }

    /// Accepts new connections, and handles all pending messages. Returns whether anything has
    /// changed.
    pub(crate) fn serve(&mut self) -> io::Result<bool> {
        let mut anything = false;
        loop {
            let ready = pending(&self.poller)?;
            if ready.is_empty() {
                self.disks.begin_syncs();
                return Ok(self.timers.refresh(self.page.shown()) || anything);
            }
            anything = true;
            for key in ready {
                match key {
                    LISTENER => self.accept()?,
                    TIMERS => self.timers.remove_ended()?,
                    // `None` means that the connection is not a broker. A failed broker is closed.
                    id => match self.brokers.get(&id).map(broker::receive) {
                        None => self.receive(id)?,
                        Some(Ok(connection)) => self.adopt(connection)?,
                        Some(Err(Errno::AGAIN | Errno::INTR)) => {}
                        Some(Err(_)) => drop(self.brokers.remove(&id)),
                    },
                }
            }
        }
    }

    fn accept(&mut self) -> io::Result<()> {
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        match accept_with(&self.listener, flags) {
            Ok(connection) => self.adopt(connection),
            Err(Errno::AGAIN | Errno::INTR | Errno::CONNABORTED) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Begins to poll a program's new connection, and handles its first message if that has
    /// arrived.
    fn adopt(&mut self, connection: OwnedFd) -> io::Result<()> {
        let process = socket_peercred(&connection)?.pid.as_raw_nonzero().get();
        // gVisor reports the caller itself as the peer. In that case, ask for the sender's
        // credentials with each message.
        set_socket_passcred(
            &connection,
            u32::try_from(process) == Ok(std::process::id()),
        )?;
        self.last += 1;
        let id = self.last;
        watch(&self.poller, &connection, id)?;
        self.new.insert(
            id,
            NewConnection {
                fd: connection,
                process: u32::try_from(process).unwrap_or(0),
            },
        );
        self.receive(id)
    }

    /// Handles one message on the connection `id`, or drops the connection if the program has
    /// closed it.
    fn receive(&mut self, id: WaitId) -> io::Result<()> {
        let Some(fd) = self.waits.fd(id).or_else(|| Some(&self.new.get(&id)?.fd)) else {
            return Ok(());
        };
        // The buffer is longer than any valid message, so that a longer message fails to decode.
        let mut bytes = [0; WaitRequest::LEN + timers::LEN];
        let message = match Message::receive(fd, &mut bytes) {
            Err(Errno::AGAIN | Errno::INTR) => return Ok(()),
            // Any other error yields an empty message, which ends the connection.
            received => received.unwrap_or_default(),
        };
        let bytes = &bytes[..message.size];
        if let (Some(new), [_, ..]) = (self.new.get(&id), bytes)
            && let Err(mismatch) = version::compare(bytes, &STAMP)
        {
            // The connection ends with the process. If the process is out of reach, the
            // cluster ends instead.
            let process = message.sender.unwrap_or(new.process);
            return refuse(process, mismatch).map_err(|_| io::Error::other(mismatch));
        }
        match Decoded::from_bytes(bytes) {
            Decoded::Disk(request) => {
                let peer = self
                    .waits
                    .process(id)
                    .or_else(|| Some(self.new.get(&id)?.process));
                if let Some(reply) = self
                    .disks
                    .handle(message.sender.or(peer).unwrap_or(0), request)
                {
                    // Sending the reply fails if the process has been killed meanwhile.
                    let _ = send(fd, &reply.to_le_bytes(), SendFlags::NOSIGNAL);
                }
            }
            Decoded::Wait(request) => self.receive_wait(id, &request, message)?,
            Decoded::Broker => {
                if let Some(connection) = self.take_connection(id) {
                    self.brokers.insert(id, connection.fd);
                }
            }
            Decoded::Timer(request) => {
                epoll::delete(&self.poller, fd)?;
                if let Some(NewConnection { fd, process }) = self.take_connection(id) {
                    let process = message.sender.unwrap_or(process);
                    self.timers
                        .answer(fd, process, request, self.page.shown())?;
                }
            }
            Decoded::End => {
                // Closing the descriptor is not enough to stop polling it, because a child that is
                // being started may have a copy.
                epoll::delete(&self.poller, fd)?;
                self.take_connection(id);
            }
        }
        Ok(())
    }

    /// Handles a thread's message about a wait. The first such message on a connection registers
    /// that connection as belonging to the thread.
    fn receive_wait(
        &mut self,
        id: WaitId,
        request: &WaitRequest,
        message: Message,
    ) -> io::Result<()> {
        match self.new.remove(&id) {
            Some(NewConnection { fd, process }) => {
                let process = message.sender.unwrap_or(process);
                self.waits.add(id, fd, process, request, &self.page);
            }
            None => self.waits.handle(id, request, &self.page),
        }
        if request.kind == WaitKind::Watches {
            // The kernel drops the passed descriptor if this process has reached its open-file
            // limit.
            let poller = message.descriptor.ok_or(Errno::MFILE)?;
            self.waits.descriptors.add(id, poller)?;
        }
        Ok(())
    }

    /// Forgets a connection that has ended or is about to be used for something else. Returns the
    /// socket if its purpose was still unknown. If a thread has been announcing its waits on it,
    /// forgets that thread, closes the socket and returns `None`.
    fn take_connection(&mut self, id: WaitId) -> Option<NewConnection> {
        let connection = self.new.remove(&id);
        if connection.is_none() {
            self.waits.remove(id);
        }
        connection
    }

    pub(crate) fn next_deadline(&self) -> Option<u64> {
        let timer = self
            .timers
            .next_deadline()
            .map(|deadline| self.page.due(deadline));
        self.waits.next().into_iter().chain(timer).min()
    }

    /// Ends the first wait or timer whose time has come, and returns the woken thread. Only one is
    /// ended, because two programs that are woken together would run in any order.
    pub(crate) fn wake_next(&mut self) -> Option<ThreadId> {
        let first = self
            .next_deadline()
            .filter(|first| *first <= self.page.now())?;
        // On a tie the timer goes first: a thread sets its timer before it waits, so in real time
        // the timer would be a little earlier.
        let Some(deadline) = self
            .timers
            .next_deadline()
            .filter(|at| self.page.due(*at) <= first)
        else {
            return self.waits.release_next(&mut self.page);
        };
        self.page.pass(deadline);
        // Threads that appear after this expiration derive their random choices from its deadline.
        let origin = Origin {
            key: deadline,
            is_check: false,
        };
        self.waits.expect_process(origin, &self.page);
        let process = self
            .timers
            .expire_next(self.page.shown(), self.rng.as_mut())?;
        Some(ThreadId::main_of(process))
    }
}

/// Kills a process whose preload library has another version, and would understand no reply. Says
/// why on that process's standard error, because a served cluster may have none.
fn refuse(process: u32, mismatch: Mismatch) -> io::Result<()> {
    let pid = Pid::from_raw(process as i32).ok_or(Errno::SRCH)?;
    let handle = pidfd_open(pid, PidfdFlags::empty())?;
    let errors = pidfd_getfd(&handle, libc::STDERR_FILENO, PidfdGetfdFlags::empty())?;
    File::from(errors).write_all(format!("quorate: {mismatch}\n").as_bytes())?;
    Ok(pidfd_send_signal(&handle, Signal::KILL)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_preload_protocol::timers::{TimerAction, TimerId};
    use std::assert_matches;

    #[test]
    fn message_of_wrong_length_ends_connection() {
        let timer = TimerRequest(TimerId::Alarm, TimerAction::Get).to_bytes();
        assert_matches!(Decoded::from_bytes(&timer), Decoded::Timer(_));
        assert_matches!(Decoded::from_bytes(BROKER), Decoded::Broker);
        for bytes in [&[], &timer[1..], &[&timer[..], &[0]].concat()] {
            assert_matches!(Decoded::from_bytes(bytes), Decoded::End);
        }
    }
}
