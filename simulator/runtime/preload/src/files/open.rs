//! Interposes `open`, `fopen` and their variants.
//!
//! These functions report the files that they create or truncate to the simulator, and refuse the
//! files that would reset the machine. They also give `/proc/uptime`, `/proc/loadavg` and `boot_id`
//! simulated values, and recognize streams of `/dev/random` and `/dev/urandom`.

use std::ffi::CStr;
use std::io::Write as _;

use libc::{FILE, c_char, c_int, mode_t};
use quorate_preload_protocol::disks::{Change, DiskAction, HiddenSyncs};

use crate::files::disk::StoredFile;
use crate::files::times;
use crate::limits::host_guard::{examine_opening, refuse_opening};
use crate::randomness::random;
use crate::scheduling::turns;
use crate::support::cleanup::without_cancellation;
use crate::support::errno::{fail, keeping_errno};
use crate::support::fd::close;
use crate::support::interpose::interpose;
use crate::time::clock::{Clock, Epoch};
use crate::time::{abseil, boot, clock_gettime};

/// Lets the simulator save the content of a file that an open with `O_TRUNC` is about to empty. A
/// power cut may have to restore it.
pub(crate) fn before_opening(directory: c_int, path: *const c_char, flags: c_int) {
    if flags & libc::O_TRUNC != 0 {
        StoredFile::at(directory, path).inspect(|file| file.before_change(0, u64::MAX));
    }
}

/// Tells the simulator if an open may have created or emptied the file, or if the file's writes
/// will sync themselves. Returns `fd`.
pub(crate) fn after_opening(fd: c_int, flags: c_int) -> c_int {
    let is_of_interest = flags & (libc::O_CREAT | libc::O_TRUNC | libc::O_DSYNC) != 0;
    if let Some(file) = is_of_interest.then(|| StoredFile::of(fd)).flatten() {
        if file.len == 0 && flags & libc::O_TRUNC != 0 {
            file.report(Change::Resized { from: 0, to: 0 });
        } else if file.len == 0 {
            file.disk.tell(DiskAction::FindsEmpty(file.id));
        }
        // `O_SYNC` includes the bit of `O_DSYNC`.
        if flags & libc::O_DSYNC != 0 {
            file.hide_syncs(HiddenSyncs::OfUnreportedWrites);
        }
    }
    fd
}

/// If `path` is a file of `/proc` that is simulated, makes the newly opened `fd` refer to a file with
/// the values of this moment. Returns `fd`.
///
/// # Safety
///
/// `path` must be a NUL-terminated string if `fd` is not negative.
unsafe fn replace_proc_file(path: *const c_char, fd: c_int) -> c_int {
    // Opening a FIFO blocks, so the thread may have lost its turn.
    turns::resume();
    // SAFETY: `fd` is not negative, so the caller guarantees that `path` is a string.
    let write = match (fd >= 0).then(|| unsafe { CStr::from_ptr(path) }.to_bytes()) {
        Some(b"/proc/uptime") => write_uptime,
        Some(b"/proc/loadavg") => write_load,
        Some(b"/proc/sys/kernel/random/boot_id") => write_boot_id,
        _ => return fd,
    };
    let mut text = ProcText::new([0; 128]);
    keeping_errno(|| without_cancellation(|| write(fd, &mut text).map(|()| replace(fd, &text))));
    fd
}

/// A buffer on the stack for the simulated content of a file in `/proc`.
type ProcText = std::io::Cursor<[u8; 128]>;

/// Writes the content of `/proc/uptime`: the virtual uptime, and the real idle time. `fd` is a
/// descriptor of the real file.
fn write_uptime(fd: c_int, text: &mut ProcText) -> Option<()> {
    let now = clock_gettime::read(Epoch::Boot)?;
    let mut actual = [0_u8; 64];
    // SAFETY: the read is limited to the length of the local array `actual`.
    let size = unsafe { libc::pread(fd, actual.as_mut_ptr().cast(), actual.len(), 0) };
    // The second number is the idle time of the CPUs.
    let idle = actual
        .get(..usize::try_from(size).ok()?)?
        .rsplit(|byte| *byte == b' ')
        .next()?;
    write!(text, "{}.{:02} ", now.tv_sec, now.tv_nsec / 10_000_000).ok()?;
    text.write_all(idle).ok()
}

/// Writes the content of `/proc/loadavg` with the simulated load. Returns `None` without a seeded
/// schedule.
fn write_load(_: c_int, text: &mut ProcText) -> Option<()> {
    let load = turns::clock()?.load();
    (0..3)
        .try_for_each(|_| write!(text, "{}.{:02} ", load / 100, load % 100))
        .ok()?;
    // The remaining fields are the numbers of running and of all threads, and the last process id.
    text.write_all(b"1/1 1\n").ok()
}

/// Writes the id of the node's boot, which is a UUID of version 4.
fn write_boot_id(_: c_int, text: &mut ProcText) -> Option<()> {
    Clock::current()?;
    let mut bits = boot::id();
    let [a, b, c, d, e] = [32, 16, 12, 12, 48].map(|count| bits.next_u64() >> (64 - count));
    writeln!(text, "{a:08x}-{b:04x}-4{c:03x}-8{d:03x}-{e:012x}").ok()
}

/// Makes `fd` refer to a new file in memory that contains `text`, and keeps its close-on-exec flag.
fn replace(fd: c_int, text: &ProcText) {
    // SAFETY: the name is a NUL-terminated string, and `size` is the length of the text within its
    // buffer.
    unsafe {
        let file = libc::memfd_create(c"proc".as_ptr(), libc::MFD_CLOEXEC);
        let size = text.position() as usize;
        if libc::pwrite(file, text.get_ref().as_ptr().cast(), size, 0) > 0 {
            let flags = if libc::fcntl(fd, libc::F_GETFD) == 0 {
                0
            } else {
                libc::O_CLOEXEC
            };
            libc::dup3(file, fd, flags);
        }
        close(file);
    }
}

/// Defines replacements for `open` and its variants.
///
/// An entry such as `openat(dir; mode)` says whether the function has a directory before its path,
/// and a mode after its flags. `mode` is variadic in the originals, but arrives in the same place
/// as a declared argument, and is ignored if the program has passed none.
macro_rules! interpose_opens {
    ($($name:ident($($dir:ident)?; $($mode:ident)?))*) => {
        interpose! {
            missing fail(libc::ENOSYS);
            $(fn $name($($dir: c_int,)? path: *const c_char, flags: c_int $(; ... $mode: mode_t)?) -> c_int {
                // This is `dir` if the function has that argument, and otherwise `AT_FDCWD`.
                let (directory, mut old) = ([$($dir,)? libc::AT_FDCWD][0], None);
                if let Some(refused) = examine_opening(directory, path, flags, &mut old) {
                    return Some(refused);
                }
                before_opening(directory, path, flags);
                let original = $name::original()?;
                // SAFETY: the program's arguments are valid for the original, so `path` is a string
                // if the call succeeds.
                let fd = unsafe { replace_proc_file(path, times::opening(directory, path, flags, old, || original($($dir,)? path, flags $(, $mode)?))) };
                // SAFETY: `path` and `errno` are still those of the call, and only the path differs
                // in the second one.
                unsafe {
                    if abseil::misses_frequency(path, flags, fd) {
                        return Some(original($($dir,)? abseil::SUBSTITUTE.as_ptr(), flags $(, $mode)?));
                    }
                }
                Some(after_opening(fd, flags))
            })*
        }
    };
}

interpose_opens! {
    open(; mode) open64(; mode) openat(dir; mode) openat64(dir; mode)
    __open_2(;) __open64_2(;) __openat_2(dir;) __openat64_2(dir;)
}

/// Defines replacements for `creat`, `mkostemp` and `mkostemps`. The names are parameters because
/// each function has a second name for large files, which is the same function on 64-bit CPUs.
macro_rules! interpose_creations {
    ($($creat:ident $mkostemp:ident $mkostemps:ident;)*) => {$(
        interpose! {
            missing fail(libc::ENOSYS);

            fn $creat(path: *const c_char, mode: mode_t) -> c_int {
                // SAFETY: the program passes a path that is valid for `creat`, and so for `open`.
                Some(unsafe { open(path, libc::O_CREAT | libc::O_WRONLY | libc::O_TRUNC, mode) })
            }

            fn $mkostemp(pattern: *mut c_char, flags: c_int) -> c_int {
                // SAFETY: the program's arguments are valid for `mkostemp`, which has no suffix.
                Some(unsafe { $mkostemps(pattern, 0, flags) })
            }

            fn $mkostemps(pattern: *mut c_char, suffix: c_int, flags: c_int) -> c_int {
                let (original, new) = ($mkostemps::original()?, libc::O_CREAT | libc::O_EXCL);
                // SAFETY: the program's arguments are valid for `mkostemps`, and are passed on
                // unchanged.
                let fd = unsafe { times::opening(libc::AT_FDCWD, pattern, new, None, || original(pattern, suffix, flags)) };
                Some(after_opening(fd, flags))
            }
        }
    )*};
}

interpose_creations! {
    creat mkostemp mkostemps;
    creat64 mkostemp64 mkostemps64;
}

interpose! {
    missing std::ptr::null_mut::<FILE>();

    fn freopen(path: *const c_char, mode: *const c_char, stream: *mut FILE) -> *mut FILE {
        if refuse_opening(libc::AT_FDCWD, path, 0).is_some() {
            return Some(std::ptr::null_mut());
        }
        // SAFETY: the program's arguments are valid for `freopen`, and are passed on unchanged.
        let stream = unsafe { freopen::original()?(path, mode, stream) };
        times::forget_descriptors(0, c_int::MAX);
        Some(stream)
    }

    fn freopen64(path: *const c_char, mode: *const c_char, stream: *mut FILE) -> *mut FILE {
        // SAFETY: on 64-bit CPUs, that is the same function as `freopen`.
        Some(unsafe { freopen(path, mode, stream) })
    }

    fn fopen(path: *const c_char, mode: *const c_char) -> *mut FILE {
        let mut old = None;
        if examine_opening(libc::AT_FDCWD, path, 0, &mut old).is_some() {
            return Some(std::ptr::null_mut());
        }
        // SAFETY: the program passes two strings, as fopen(3) requires, and `fileno` gets only a
        // stream that was just opened.
        unsafe {
            // Of the flags that the mode implies, only these matter to the simulator.
            let flags = match *mode as u8 {
                b'w' => libc::O_CREAT | libc::O_TRUNC,
                b'a' => libc::O_CREAT,
                _ => 0,
            };
            before_opening(libc::AT_FDCWD, path, flags);
            let (original, mut stream) = (fopen::original()?, std::ptr::null_mut());
            times::opening(libc::AT_FDCWD, path, flags, old, || {
                stream = original(path, mode);
                if stream.is_null() { -1 } else { libc::fileno(stream) }
            });
            if !stream.is_null() {
                random::after_fopen(replace_proc_file(path, libc::fileno(stream)), stream);
                after_opening(libc::fileno(stream), flags);
            }
            Some(stream)
        }
    }

    fn fopen64(path: *const c_char, mode: *const c_char) -> *mut FILE {
        // SAFETY: the program's arguments are valid for `fopen64`, and are passed on unchanged. On
        // 64-bit CPUs that is the same function as `fopen`.
        Some(unsafe { fopen(path, mode) })
    }
}
