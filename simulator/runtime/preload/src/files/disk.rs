//! Tells the simulation what programs do to files while power cuts lose writes, and lets calls fail while the disk does.

use std::sync::atomic::Ordering::Acquire;

use libc::c_int;
use quorate_clock::disks::{Action, FileId, Request, UNAFFECTED};
use quorate_clock::waits::Kind;

use crate::processes::environment;
use crate::scheduling::connection::{self, Connection};
use crate::scheduling::turns;
use crate::scheduling::wait::Wait;
use crate::sockets::node_socket::{close, status};
use crate::support::errno::{errno, set_errno};
use crate::time::clock::Clock;
use crate::timers::timer_requests::{atomically, exchange};

/// The node's disk, while the simulation has to know of calls. Its functions keep `errno`.
#[derive(Clone, Copy)]
pub(crate) struct Disk(Clock);

/// What a failing disk does to a call.
pub(crate) struct Refusal {
    /// The `errno`.
    pub(crate) error: c_int,
    /// If it is not 0, the call writes that many bytes, and succeeds.
    pub(crate) part: usize,
}

impl Disk {
    pub(crate) fn current() -> Option<Self> {
        let disk = Self(Clock::current()?);
        if disk.0.has_ended() || !(disk.loses_writes() || disk.error().is_some()) {
            return None;
        }
        turns::regain();
        Some(disk)
    }

    /// As [`Self::current`], if a descriptor is a file or a directory.
    pub(crate) fn with_file(fd: c_int) -> Option<(Self, FileId)> {
        let (disk, reason) = (Self::current()?, errno());
        let status = status(fd);
        set_errno(reason);
        let is_stored = matches!(status.st_mode & libc::S_IFMT, libc::S_IFREG | libc::S_IFDIR);
        is_stored.then_some((disk, (status.st_dev, status.st_ino)))
    }

    pub(crate) fn loses_writes(self) -> bool {
        self.0.sync_time() != 0
    }

    fn error(self) -> Option<c_int> {
        let machine = self.0.machine()?;
        (self.0.now() < machine.error_end.load(Acquire)).then(|| machine.error.load(Acquire))
    }

    /// What happens to the call that an action asks about; `None` if it is made as it is.
    pub(crate) fn refusal(self, action: Action) -> Option<Refusal> {
        let error = self.error()?;
        let reply = atomically(|| {
            let socket = connection::open(self.0)?;
            let reply = exchange(socket, &Request(environment::node(), action).to_bytes());
            close(socket);
            reply
        });
        let part = reply
            .map(u64::from_le_bytes)
            .filter(|part| *part != UNAFFECTED)? as usize;
        Some(Refusal { error, part })
    }

    /// The `errno` of a call that changes a file as a whole, if it fails.
    pub(crate) fn error_of(self, file: FileId) -> Option<c_int> {
        Some(self.refusal(Action::Asks(file, 0))?.error)
    }

    /// Reports an action, if power cuts lose writes.
    pub(crate) fn tell(self, action: Action) {
        let reason = errno();
        if let Some(connection) = self
            .loses_writes()
            .then(|| Connection::own(self.0))
            .flatten()
        {
            connection.send_bytes(&Request(environment::node(), action).to_bytes());
        }
        set_errno(reason);
    }

    /// Reports a sync, and waits for its end, which is the argument of `action`.
    pub(crate) fn sync(self, call: &'static str, action: impl FnOnce(u64) -> Action) {
        let (end, reason) = (self.0.after(self.0.sync_time()), errno());
        self.tell(action(end));
        let wait = Wait::new(self.0, Kind::Parked, call, end);
        wait.uninterruptible().sleep();
        set_errno(reason);
    }
}
