//! Records in the [ledger](quorate_preload_protocol::ledger) when a program changes a file or a
//! directory. All functions leave `errno` unchanged.

use std::cell::Cell;
use std::ffi::CStr;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use libc::{AT_FDCWD, AT_SYMLINK_NOFOLLOW as NOFOLLOW};
use libc::{FILE, c_char, c_int, c_uint, c_void, dev_t, gid_t, mode_t, ssize_t, uid_t};
use quorate_preload_protocol::disks::FileId;
use quorate_preload_protocol::ledger::Entry;
use quorate_preload_protocol::ledger::FileTime::{self, Access, Birth, Change, Modification};

use crate::support::errno::{fail, keeping_errno};
use crate::support::interpose::{declare_original, interpose};
use crate::support::kernel::direct;
use crate::time::clock::Epoch;
use crate::time::ledger::{self, TICK, date_of, real_date, timespec_at};

pub(crate) const CONTENT: &[FileTime] = &[Change, Modification];
const ALL: &[FileTime] = &[Change, Modification, Access, Birth];

type Path = *const c_char;

/// A file as `utimensat` takes it: a directory, a path and flags. Without a path, the first is a
/// descriptor of the file itself.
#[derive(Clone, Copy)]
pub(crate) struct Place(pub(crate) c_int, pub(crate) Path, pub(crate) c_int);

impl Place {
    pub(crate) fn of(fd: c_int) -> Self {
        Self(fd, std::ptr::null(), 0)
    }

    /// Returns the kernel's view of the file, or `None` if this process records no changes.
    fn status(self) -> Option<libc::stat> {
        ledger::writable()?;
        let path = if self.1.is_null() {
            c"".as_ptr()
        } else {
            self.1
        };
        let flags = self.2 & NOFOLLOW | libc::AT_EMPTY_PATH;
        // SAFETY: all zeros is a valid `stat`, and only the kernel reads the path.
        keeping_errno(|| unsafe {
            let mut status: libc::stat = std::mem::zeroed();
            (direct!(SYS_newfstatat(self.0, path, &raw mut status, flags)) == 0).then_some(status)
        })
    }

    /// Sets these times of the file to the node's present date.
    fn stamp(self, times: &[FileTime]) {
        self.status()
            .inspect(|status| stamp((status.st_dev, status.st_ino), times));
    }

    /// Stamps the file if `result` is that of a call that has succeeded. Returns `result`.
    pub(crate) fn after(self, result: c_int, times: &[FileTime]) -> c_int {
        if result == 0 {
            self.stamp(times);
        }
        result
    }
}

/// Sets these times to the node's present date. Returns the file's entry and the virtual time.
fn record(file: FileId, times: &[FileTime]) -> Option<(&'static Entry, i64)> {
    let (clock, ledger) = ledger::writable()?;
    let (kernel, shown) = (real_date(), clock.read(Epoch::Unix) as i64);
    let entry = ledger::slot(ledger, file).claim();
    times
        .iter()
        .for_each(|time| entry.record(*time, kernel, shown));
    Some((entry, ledger::now(clock)))
}

fn stamp(file: FileId, times: &[FileTime]) {
    record(file, times).inspect(|(entry, now)| entry.changed_at.store(*now, Relaxed));
}

/// Sets `times` of the file at a name that a call has just added or removed, and the times of the
/// directory that has the name.
///
/// # Safety
///
/// `path` must be a NUL-terminated string.
unsafe fn renamed(dir: c_int, path: Path, times: &[FileTime]) {
    if !times.is_empty() {
        Place(dir, path, NOFOLLOW).stamp(times);
    }
    // SAFETY: the caller passes a string.
    let path = unsafe { CStr::from_ptr(path) }.to_bytes();
    // A last slash belongs to the name, as in `mkdir a/b/`.
    let slash = path[..path.len().saturating_sub(1)]
        .iter()
        .rposition(|byte| *byte == b'/');
    let (len, mut parent) = (slash.map_or(0, |at| at + 1), [0_u8; 1024]);
    if len < parent.len() {
        parent[..len].copy_from_slice(&path[..len]);
        Place(dir, parent.as_ptr().cast(), 0).stamp(CONTENT);
    }
}

/// Calls `open`, which returns a descriptor, and records whether it has created or emptied a file.
/// `old` is the status of the file at `path`, if the caller happens to know it.
///
/// # Safety
///
/// `path` must be a NUL-terminated string if `open` succeeds.
pub(crate) unsafe fn opening(
    dir: c_int,
    path: Path,
    flags: c_int,
    mut old: Option<libc::stat>,
    open: impl FnOnce() -> c_int,
) -> c_int {
    let may_create = flags & libc::O_CREAT != 0;
    if may_create && flags & libc::O_EXCL == 0 {
        old = old.or_else(|| Place(dir, path, 0).status());
    }
    let fd = open();
    if fd < 0 {
        return fd;
    }
    if old.is_some() {
        // That spares the first write a lookup.
        regular_file(fd, || old);
    }
    if may_create && old.is_none() {
        Place::of(fd).stamp(ALL);
        // SAFETY: `open` has succeeded, so the caller guarantees that `path` is a string.
        unsafe { renamed(dir, path, &[]) };
    } else if flags & libc::O_TRUNC != 0 {
        written(fd, 1);
    }
    fd
}

const SLOTS: usize = 16;

/// Counts how often each descriptor, modulo [`SLOTS`], has been closed.
static CLOSED: [AtomicU64; SLOTS] = [const { AtomicU64::new(0) }; SLOTS];

/// A descriptor, the virtual time and the value of [`CLOSED`] at a write.
type Occasion = (c_int, u64, u64);

thread_local! {
    /// The regular files behind the descriptors to which this thread has last written. A lookup at
    /// each write would double the time of a small one.
    static WRITTEN: [Cell<(Occasion, Option<FileId>)>; SLOTS] = const { [const { Cell::new(((-1, 0, 0), None)) }; SLOTS] };
}

pub(crate) fn forget_descriptors(first: c_int, last: c_int) {
    for fd in (first..=last).take(SLOTS) {
        CLOSED[fd as usize % SLOTS].fetch_add(1, Relaxed);
    }
}

/// Returns the regular file behind `fd`, from [`WRITTEN`] or else from `status`.
fn regular_file(fd: c_int, status: impl FnOnce() -> Option<libc::stat>) -> Option<FileId> {
    let (clock, slot) = (ledger::writable()?.0, fd as usize % SLOTS);
    let now = (fd, clock.now(), CLOSED[slot].load(Relaxed));
    WRITTEN.with(|all| {
        let known = &all[slot];
        if known.get().0 != now {
            let regular = status().filter(|it| it.st_mode & libc::S_IFMT == libc::S_IFREG);
            known.set((now, regular.map(|it| (it.st_dev, it.st_ino))));
        }
        known.get().1
    })
}

/// Records a write to `fd` if its `result` is positive, and returns `result`.
pub(crate) fn written(fd: c_int, result: ssize_t) -> ssize_t {
    ledger::pay_for_start();
    let file = (result > 0).then(|| regular_file(fd, || Place::of(fd).status()));
    if let Some((entry, now)) = file.flatten().and_then(|file| record(file, CONTENT)) {
        // A look at the output must cost no tick, or a seed's run would depend on where that goes.
        let age = if fd <= libc::STDERR_FILENO { TICK } else { 0 };
        entry.changed_at.fetch_max(now - age, Relaxed);
    }
    result
}

/// Calls `set`, which sets the times of a file, and records them. In place of a time in the real
/// future, the kernel gets the present, because the file may outlast the run.
fn setting(place: Place, set: impl FnOnce() -> c_int) -> Option<c_int> {
    let (_, ledger) = ledger::writable()?;
    let times_of = |it: libc::stat| {
        let times = [
            (it.st_atime, it.st_atime_nsec),
            (it.st_mtime, it.st_mtime_nsec),
            (it.st_ctime, it.st_ctime_nsec),
        ];
        times.map(|(seconds, rest)| date_of(seconds, rest))
    };
    let before = times_of(place.status()?);
    let result = set();
    let Some(status) = place.status().filter(|_| result == 0) else {
        return Some(result);
    };
    let (file, after) = ((status.st_dev, status.st_ino), times_of(status));
    for (at, time) in [Access, Modification].into_iter().enumerate() {
        let mut kernel = after[at];
        if kernel == after[Change as usize] {
            stamp(file, &[time]);
        } else if kernel != before[at] {
            if kernel > real_date() {
                kernel = real_date();
                let mut times = [libc::timespec {
                    tv_sec: 0,
                    tv_nsec: libc::UTIME_OMIT,
                }; 2];
                times[at] = timespec_at(kernel);
                // SAFETY: the kernel has just accepted the place, and `times` has two entries.
                keeping_errno(|| unsafe {
                    direct!(SYS_utimensat(place.0, place.1, times.as_ptr(), place.2))
                });
            }
            ledger::slot(ledger, file)
                .claim()
                .record(time, kernel, after[at]);
        }
    }
    stamp(file, &[Change]);
    Some(result)
}

/// Defines replacements for the functions that set the times of the file at a [`Place`].
macro_rules! interpose_settings {
    ($($name:ident($($argument:ident: $type:ty),*) => $place:expr;)*) => {
        interpose! {
            missing fail(libc::ENOSYS);
            $(fn $name($($argument: $type),*) -> c_int {
                let original = $name::original()?;
                // SAFETY: the program's arguments are valid for the original, and are passed on
                // unchanged.
                setting($place, || unsafe { original($($argument),*) })
            })*
        }
    };
}

interpose_settings! {
    utime(path: Path, times: *const c_void) => Place(AT_FDCWD, path, 0);
    utimes(path: Path, times: *const c_void) => Place(AT_FDCWD, path, 0);
    lutimes(path: Path, times: *const c_void) => Place(AT_FDCWD, path, NOFOLLOW);
    futimes(fd: c_int, times: *const c_void) => Place::of(fd);
    futimens(fd: c_int, times: *const c_void) => Place::of(fd);
    futimesat(dir: c_int, path: Path, times: *const c_void) => Place(dir, path, 0);
    utimensat(dir: c_int, path: Path, times: *const c_void, flags: c_int) => Place(dir, path, flags);
}

/// Defines replacements that call the original, and record its change unless it has failed.
macro_rules! interpose_changes {
    ($($name:ident($($argument:ident: $type:ty),*) => $($record:expr),+;)*) => {
        interpose! {
            missing fail(libc::ENOSYS);
            $(fn $name($($argument: $type),*) -> c_int {
                // SAFETY: the program's arguments are valid for the original, so its paths are
                // strings if it succeeds.
                unsafe {
                    let result = ledger::writable().and($name::original())?($($argument),*);
                    if result >= 0 {
                        $($record;)+
                    }
                    Some(result)
                }
            })*
        }
    };
}

interpose_changes! {
    chmod(path: Path, mode: mode_t) => Place(AT_FDCWD, path, 0).stamp(&[Change]);
    fchmod(fd: c_int, mode: mode_t) => Place::of(fd).stamp(&[Change]);
    fchmodat(dir: c_int, path: Path, mode: mode_t, flags: c_int) => Place(dir, path, flags).stamp(&[Change]);
    chown(path: Path, user: uid_t, group: gid_t) => Place(AT_FDCWD, path, 0).stamp(&[Change]);
    fchown(fd: c_int, user: uid_t, group: gid_t) => Place::of(fd).stamp(&[Change]);
    fchownat(dir: c_int, path: Path, user: uid_t, group: gid_t, flags: c_int) => Place(dir, path, flags).stamp(&[Change]);
    mkdir(path: Path, mode: mode_t) => renamed(AT_FDCWD, path, ALL);
    mkdirat(dir: c_int, path: Path, mode: mode_t) => renamed(dir, path, ALL);
    mkfifo(path: Path, mode: mode_t) => renamed(AT_FDCWD, path, ALL);
    mknodat(dir: c_int, path: Path, mode: mode_t, device: dev_t) => renamed(dir, path, ALL);
    mkstemp(pattern: Path) => renamed(AT_FDCWD, pattern, ALL);
    mkstemp64(pattern: Path) => renamed(AT_FDCWD, pattern, ALL);
    symlink(target: Path, path: Path) => renamed(AT_FDCWD, path, ALL);
    symlinkat(target: Path, dir: c_int, path: Path) => renamed(dir, path, ALL);
    link(old: Path, path: Path) => renamed(AT_FDCWD, path, &[Change]);
    linkat(from: c_int, old: Path, dir: c_int, path: Path, flags: c_int) => renamed(dir, path, &[Change]);
    rename(old: Path, path: Path) => renamed(AT_FDCWD, old, &[]), renamed(AT_FDCWD, path, &[Change]);
    renameat(from: c_int, old: Path, dir: c_int, path: Path) => renamed(from, old, &[]), renamed(dir, path, &[Change]);
    renameat2(from: c_int, old: Path, dir: c_int, path: Path, flags: c_uint) => renamed(from, old, &[]), renamed(dir, path, &[Change]);
    unlink(path: Path) => renamed(AT_FDCWD, path, &[]);
    unlinkat(dir: c_int, path: Path, flags: c_int) => renamed(dir, path, &[]);
    rmdir(path: Path) => renamed(AT_FDCWD, path, &[]);
    remove(path: Path) => renamed(AT_FDCWD, path, &[]);
}

declare_original!(_IO_file_write(*mut FILE, *const c_void, ssize_t) -> ssize_t);

unsafe extern "C-unwind" fn write_stream(
    stream: *mut FILE,
    data: *const c_void,
    size: ssize_t,
) -> ssize_t {
    // SAFETY: stdio passes a valid stream with a descriptor, and `size` bytes.
    unsafe {
        let result = _IO_file_write::original().map_or(0, |original| original(stream, data, size));
        written(libc::fileno(stream), result)
    }
}

/// stdio does not call the interposed `write`, but a method in its tables. This constructor puts
/// [`write_stream`] there. The tables stay writable, as they are from the start in some glibcs.
#[used]
#[unsafe(link_section = ".init_array")]
static WATCH_STREAMS: extern "C" fn() = watch_streams;

extern "C" fn watch_streams() {
    const WRITE_METHOD: usize = 15;
    let Some(original) = ledger::writable().and(_IO_file_write::original()) else {
        return;
    };
    for name in [c"_IO_file_jumps", c"_IO_wfile_jumps"] {
        // SAFETY: the tables' layout is a part of glibc's ABI. The method is replaced only if it is
        // the expected one and its page is writable.
        unsafe {
            let table = libc::dlsym(libc::RTLD_NEXT, name.as_ptr()).cast::<*const ()>();
            let method = table.wrapping_add(WRITE_METHOD);
            let page = method.addr() & !(libc::getauxval(libc::AT_PAGESZ) as usize - 1);
            if !table.is_null()
                && *method == original as *const ()
                && direct!(SYS_mprotect(page, 1, libc::PROT_READ | libc::PROT_WRITE)) == 0
            {
                *method = write_stream as *const ();
            }
        }
    }
}
