//! Reports a program's writes and syncs to the simulator, and asks it which calls must fail.
//!
//! The files of a node are ordinary files, so the simulator does not see what programs do to them.
//! It needs to know that in two cases: while power cuts lose unsynced writes, and while the node's
//! disk is failing. At all other times [`Disk::current`] returns `None`, and the calls go to the C
//! library unchanged.

use std::sync::atomic::Ordering::Acquire;

use libc::{c_char, c_int};
use quorate_preload_protocol::disks::{
    self, Change, DiskAction, DiskRequest, FileId, FileUse, HiddenSyncs, SMALL_FILE, UNAFFECTED,
};
use quorate_preload_protocol::waits::WaitKind;

use crate::limits::polling::charge_idle_sync;
use crate::processes::environment;
use crate::scheduling::connection::{self, Connection};
use crate::scheduling::turns;
use crate::scheduling::wait::Wait;
use crate::support::errno::{errno, keeping_errno, set_errno};
use crate::support::fd::{close, status};
use crate::support::kernel::direct;
use crate::time::clock::Clock;
use crate::timers::timer_requests::{atomically, exchange};

/// The disk of this process's node, while power cuts lose its unsynced writes or it is failing. All
/// methods leave `errno` unchanged.
#[derive(Clone, Copy)]
pub(crate) struct Disk(Clock);

/// How a failing disk answers a call: with an error, or with a short write.
pub(crate) struct Refusal {
    /// The `errno` for the program's write or sync, which is used only if `part` is 0.
    pub(crate) error: c_int,
    /// The number of bytes that the disk still accepts as a short write. With 0, the call fails
    /// with `error`.
    pub(crate) part: usize,
}

impl Disk {
    /// Returns the node's disk, or `None` unless a disk fault is being simulated. With a seeded
    /// schedule, waits for a turn before it returns a disk.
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

    /// Returns the `errno` of the failing disk, or `None` while the disk works.
    fn error(self) -> Option<c_int> {
        let machine = self.0.machine()?;
        (self.0.now() < machine.error_end.load(Acquire)).then(|| machine.error.load(Acquire))
    }

    /// Asks the simulator whether the failing disk refuses a call. Returns `None` if the call may
    /// proceed.
    pub(crate) fn refusal(self, action: DiskAction) -> Option<Refusal> {
        let error = self.error()?;
        let part = self.ask(action).filter(|part| *part != UNAFFECTED)? as usize;
        Some(Refusal { error, part })
    }

    /// Sends `action` to the simulator on a new connection, and waits for the reply. `DiskAction`
    /// says what the number in the reply means.
    fn ask(self, action: DiskAction) -> Option<u64> {
        atomically(|| {
            let socket = connection::open(self.0)?;
            let reply = exchange(socket, &encode(action));
            close(socket);
            reply.map(u64::from_le_bytes)
        })
    }

    /// Sends `action` without waiting for a reply. Does nothing unless power cuts lose unsynced
    /// writes.
    pub(crate) fn tell(self, action: DiskAction) {
        if self.loses_writes() {
            keeping_errno(|| {
                Connection::own(self.0).inspect(|own| own.send_bytes(&encode(action)))
            });
        }
    }

    /// Reports a sync, and sleeps for the virtual time that it takes. `call` names the program's
    /// function, such as `fsync`, and `action` builds the message from the time at which the sync
    /// ends.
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

/// A regular file or directory on which the program is about to operate, with its length before the
/// operation. All methods leave `errno` unchanged.
#[derive(Clone, Copy)]
pub(crate) struct StoredFile {
    pub(crate) disk: Disk,
    pub(crate) id: FileId,
    pub(crate) len: u64,
}

impl StoredFile {
    /// Looks up the file behind a descriptor. Returns `None` if the simulator does not track the
    /// disk, or if the file is neither regular nor a directory.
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

    /// Looks up a file like [`Self::of`], by a path relative to `directory`.
    pub(crate) fn at(directory: c_int, path: *const c_char) -> Option<Self> {
        Disk::current()?;
        // SAFETY: only the kernel reads `path`, and it rejects an invalid pointer.
        let fd = keeping_errno(|| unsafe {
            direct!(SYS_openat(directory, path, libc::O_PATH | libc::O_CLOEXEC))
        });
        let file = Self::of(fd);
        close(fd);
        file
    }

    /// Returns the `errno` with which the failing disk refuses this use of the file, or `None` if
    /// the call may proceed.
    pub(crate) fn error_of(self, usage: FileUse) -> Option<c_int> {
        let action = DiskAction::WillUse(self.id, usage);
        Some(self.disk.refusal(action)?.error)
    }

    /// Lets the simulator save the bytes `start..end` of the file before a call
    /// [replaces](DiskAction::WillReplace) them. A power cut may have to restore them.
    pub(crate) fn before_change(self, start: u64, end: u64) {
        let file = self.id;
        if self.len == 0 {
            // The C library may have created the file without this library's knowledge, as in
            // `mkstemp`.
            self.disk.tell(DiskAction::FindsEmpty(file));
        } else if self.len > SMALL_FILE && start < self.len && self.disk.loses_writes() {
            self.disk.ask(DiskAction::WillReplace { file, start, end });
        }
    }

    pub(crate) fn report(self, change: Change) {
        self.disk.tell(DiskAction::Changed(self.id, change));
    }

    /// Tells the simulator that the file may get synced without this library noticing, as with
    /// `O_SYNC` or `aio_fsync`. A power cut must then not undo the changes that `syncs` describes.
    pub(crate) fn hide_syncs(self, syncs: HiddenSyncs) {
        self.disk.tell(DiskAction::HidesSyncs(self.id, syncs));
    }

    /// Reports a sync of this file by the function `call`, and sleeps for the virtual time that it
    /// takes, which is none if the file has not changed.
    pub(crate) fn sync(self, call: &'static str) {
        let file = self.id;
        if self.disk.loses_writes() && self.disk.ask(DiskAction::WillFlush(file)) == Some(1) {
            keeping_errno(charge_idle_sync);
        } else {
            self.disk
                .sync(call, |until| DiskAction::Syncs { file, until });
        }
    }
}
