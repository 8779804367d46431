//! Tells the simulation what programs do to files while power cuts lose writes, and lets calls fail while the disk does.

use std::sync::atomic::Ordering::Acquire;

use libc::{c_char, c_int};
use quorate_preload_protocol::disks::{
    self, DiskAction, Change, FileId, HiddenSyncs, DiskRequest, SMALL_FILE, UNAFFECTED, FileUse,
};
use quorate_preload_protocol::waits::WaitKind;

use crate::processes::environment;
use crate::scheduling::connection::{self, Connection};
use crate::scheduling::turns;
use crate::scheduling::wait::Wait;
use crate::support::fd::{close, status};
use crate::support::errno::{errno, keeping_errno, set_errno};
use crate::support::kernel::direct;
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

    pub(crate) fn loses_writes(self) -> bool {
        self.0.sync_time() != 0
    }

    fn error(self) -> Option<c_int> {
        let machine = self.0.machine()?;
        (self.0.now() < machine.error_end.load(Acquire)).then(|| machine.error.load(Acquire))
    }

    /// What happens to the call that an action asks about; `None` if it is made as it is.
    pub(crate) fn refusal(self, action: DiskAction) -> Option<Refusal> {
        let error = self.error()?;
        let part = self.ask(action).filter(|part| *part != UNAFFECTED)? as usize;
        Some(Refusal { error, part })
    }

    fn ask(self, action: DiskAction) -> Option<u64> {
        atomically(|| {
            let socket = connection::open(self.0)?;
            let reply = exchange(socket, &encode(action));
            close(socket);
            reply.map(u64::from_le_bytes)
        })
    }

    /// Reports an action, if power cuts lose writes.
    pub(crate) fn tell(self, action: DiskAction) {
        if self.loses_writes() {
            keeping_errno(|| Connection::own(self.0).inspect(|own| own.send_bytes(&encode(action))));
        }
    }

    /// Reports a sync, and waits for its end, which is the argument of `action`.
    pub(crate) fn sync(self, call: &'static str, action: impl FnOnce(u64) -> DiskAction) {
        let end = self.0.after(self.0.sync_time());
        let reason = errno();
        self.tell(action(end));
        let wait = Wait::new(self.0, WaitKind::Parked, call, end);
        wait.uninterruptible().sleep();
        set_errno(reason);
    }
}

fn encode(action: DiskAction) -> [u8; disks::LEN] {
    let node = environment::node();
    DiskRequest { node, action }.to_bytes()
}

/// A file or a directory before a call, while the simulation has to know of calls. Its functions keep `errno`.
#[derive(Clone, Copy)]
pub(crate) struct StoredFile {
    pub(crate) disk: Disk,
    pub(crate) id: FileId,
    pub(crate) len: u64,
}

impl StoredFile {
    pub(crate) fn of(fd: c_int) -> Option<Self> {
        let disk = Disk::current()?;
        let status = keeping_errno(|| status(fd));
        let is_stored = matches!(status.st_mode & libc::S_IFMT, libc::S_IFREG | libc::S_IFDIR);
        is_stored.then_some(Self {
            disk,
            id: (status.st_dev, status.st_ino),
            len: status.st_size as u64,
        })
    }

    pub(crate) fn at(directory: c_int, path: *const c_char) -> Option<Self> {
        Disk::current()?;
        // SAFETY: the kernel checks the path.
        let fd = keeping_errno(|| unsafe {
            direct!(SYS_openat(directory, path, libc::O_PATH | libc::O_CLOEXEC))
        });
        let file = Self::of(fd);
        close(fd);
        file
    }

    /// The `errno` of a call, if the disk lets it fail.
    pub(crate) fn error_of(self, usage: FileUse) -> Option<c_int> {
        Some(self.disk.refusal(DiskAction::WillUse(self.id, usage))?.error)
    }

    /// Lets the simulation save what a call is about to [replace](DiskAction::WillReplace).
    pub(crate) fn before_change(self, start: u64, end: u64) {
        let file = self.id;
        if self.len == 0 {
            // The C library may have created it unseen, as in `mkstemp`.
            self.disk.tell(DiskAction::FindsEmpty(file));
        } else if self.len > SMALL_FILE && start < self.len && self.disk.loses_writes() {
            self.disk.ask(DiskAction::WillReplace { file, start, end });
        }
    }

    pub(crate) fn report(self, change: Change) {
        self.disk.tell(DiskAction::Changed(self.id, change));
    }

    pub(crate) fn hide_syncs(self, syncs: HiddenSyncs) {
        self.disk.tell(DiskAction::HidesSyncs(self.id, syncs));
    }

    pub(crate) fn sync(self, call: &'static str) {
        let file = self.id;
        self.disk.sync(call, |until| DiskAction::Syncs { file, until });
    }
}
