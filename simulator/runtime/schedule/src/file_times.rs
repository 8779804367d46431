//! The simulator's side of the [ledger](quorate_preload_protocol::ledger): it leaves the marks, and
//! carries the times of files across a power cut.

use std::cell::{Cell, OnceCell};
use std::fs::{File, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::Path;
use std::sync::atomic::Ordering::{Acquire, Release};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quorate_ipc::server::Shortage;
use quorate_preload_protocol::ledger::{
    FileTime, LEDGER, Ledger, MARK_INTERVAL, OVERFLOW, Overflow, Slot,
};
use rustix::fs::{FallocateFlags, MemfdFlags, fallocate, memfd_create};
use rustix::io::Errno;

use crate::sys::Mapped;

#[derive(Debug)]
pub(crate) struct FileTimes {
    ledger: Mapped<Ledger>,
    overflow_file: File,
    overflow: OnceCell<Option<Mapped<Overflow>>>,
    /// A file that is changed to learn the kernel's time. From Linux 6.13 on, that also makes the
    /// kernel's time advance, so that it separates earlier changes of all files from later ones.
    probe: File,
    /// The virtual time of the last mark.
    marked_at: Cell<i64>,
}

/// When the content of a file was last changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Modified {
    pub(crate) kernel: SystemTime,
    shown: Option<i64>,
    /// The ctime, which tells two contents apart to which a program has given one mtime.
    changed: (i64, i64),
}

impl FileTimes {
    pub(crate) fn create(cluster: &Path) -> io::Result<Self> {
        let (file, size) = (
            File::create_new(cluster.join(LEDGER))?,
            size_of::<Ledger>() as u64,
        );
        // On a full file system, a program's store to a hole would raise SIGBUS.
        match fallocate(&file, FallocateFlags::empty(), 0, size) {
            Err(Errno::OPNOTSUPP) => file.set_len(size)?,
            Err(Errno::NOSPC) => {
                return Err(io::Error::other(
                    Shortage::Space(cluster.into()).to_string(),
                ));
            }
            result => result?,
        }
        let overflow_file = File::create_new(cluster.join(OVERFLOW))?;
        for file in [&file, &overflow_file] {
            file.set_permissions(Permissions::from_mode(0o666))?;
        }
        let times = Self {
            ledger: Mapped::new(&file)?,
            overflow_file,
            overflow: OnceCell::new(),
            probe: memfd_create("probe", MemfdFlags::CLOEXEC)?.into(),
            marked_at: Cell::new(0),
        };
        times.ledger.began.store(times.kernel_time()?, Release);
        Ok(times)
    }

    pub(crate) fn costs(&self) -> Duration {
        Duration::from_nanos(self.ledger.costs.load(Acquire) as u64)
    }

    fn kernel_time(&self) -> io::Result<i64> {
        let change = || self.probe.write_at(&[0], 0).and(self.probe.metadata());
        // The first change may get the time of another file's. The second gets a later one, because
        // the first has been read.
        change()?;
        Ok(nanoseconds(change()?.modified()?))
    }

    /// Leaves a mark if one is due. Call this before virtual time advances from `before` to `now`.
    pub(crate) fn advance(&self, before: u64, now: u64) {
        if now > before && now as i64 - self.marked_at.get() > MARK_INTERVAL {
            self.marked_at.set(before as i64);
            if let Ok(kernel) = self.kernel_time() {
                self.ledger.mark(kernel, before as i64);
            }
        }
    }

    fn slot(&self, file: &Metadata) -> Slot<'_> {
        self.ledger.slot((file.dev(), file.ino()), || {
            let size = self.overflow_file.metadata().ok()?.len();
            let map = || Mapped::new(&self.overflow_file).ok();
            (size == size_of::<Overflow>() as u64)
                .then(|| self.overflow.get_or_init(map))?
                .as_deref()
        })
    }

    pub(crate) fn modified(&self, file: &Metadata) -> io::Result<Modified> {
        let kernel = file.modified()?;
        let shown = self
            .slot(file)
            .recorded(FileTime::Modification, nanoseconds(kernel));
        Ok(Modified {
            kernel,
            shown,
            changed: (file.ctime(), file.ctime_nsec()),
        })
    }

    /// Makes programs see `modified` as the mtime and the ctime of a file.
    pub(crate) fn restore(&self, file: &Metadata, modified: Modified) -> io::Result<()> {
        if let Some(shown) = modified.shown {
            let entry = self.slot(file).claim();
            entry.changed_at.store(self.marked_at.get(), Release);
            entry.record(FileTime::Change, nanoseconds(SystemTime::now()), shown);
            entry.record(FileTime::Modification, nanoseconds(file.modified()?), shown);
        }
        Ok(())
    }
}

fn nanoseconds(date: SystemTime) -> i64 {
    date.duration_since(UNIX_EPOCH)
        .map_or(0, |it| it.as_nanos() as i64)
}
