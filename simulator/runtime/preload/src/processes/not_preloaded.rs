//! Records the programs whose calls this library cannot intercept, so that the `quorate` command
//! can warn of them.
//!
//! The library is not loaded into a static, set-user-ID or foreign program, so the parent checks
//! the program's file before it executes it. A Go program loads the library but bypasses the C
//! library, so it records itself.

use std::ffi::CStr;

use libc::{c_char, c_int};
use quorate_preload_protocol::programs::{HEAD_LEN, NOT_PRELOADED, Obstacle};

use crate::processes::environment::run_dir;
use crate::sockets::node_socket::open_in_cluster;
use crate::support::cleanup::without_cancellation;
use crate::support::fd::{close, iovec_of};

#[used]
#[unsafe(link_section = ".init_array")]
static RECORD_IF_GO: extern "C" fn() = record_if_go;

/// Records this program if it is written in Go, which shows in the ELF note with Go's build id.
extern "C" fn record_if_go() {
    unsafe extern "C" fn has_note(
        info: *mut libc::dl_phdr_info,
        _: usize,
        _: *mut libc::c_void,
    ) -> c_int {
        // SAFETY: the dynamic linker passes a valid description of the program, whose headers and
        // notes are mapped.
        unsafe {
            let headers = std::slice::from_raw_parts((*info).dlpi_phdr, (*info).dlpi_phnum.into());
            let mut notes = headers
                .iter()
                .filter(|header| header.p_type == libc::PT_NOTE);
            // A note has its type, which is 4 for a build id of Go, right before its owner's name.
            let is_go = notes.any(|header| {
                let start = ((*info).dlpi_addr + header.p_vaddr) as *const u8;
                let bytes = std::slice::from_raw_parts(start, header.p_memsz as usize);
                bytes
                    .windows(8)
                    .any(|note| note[..4] == 4_u32.to_ne_bytes() && note[4..] == *b"Go\0\0")
            });
            // The program is the first object, and any result but 0 stops the iteration before the
            // libraries.
            if is_go { 1 } else { -1 }
        }
    }
    let Some(run_dir) = run_dir() else {
        return;
    };
    // SAFETY: the callback ignores its data, and `AT_EXECFN` is null or the program's path as a
    // string.
    unsafe {
        let path = libc::getauxval(libc::AT_EXECFN) as *const c_char;
        if libc::dl_iterate_phdr(Some(has_note), std::ptr::null_mut()) == 1 && !path.is_null() {
            record(run_dir, Obstacle::Go, CStr::from_ptr(path));
        }
    }
}

/// Records the program at `path`, relative to the directory `dir`, if this library cannot be loaded
/// into it. Returns whether `path` is an executable file, or false outside a simulated node.
///
/// # Safety
///
/// `path` must be null or a NUL-terminated string.
pub(crate) unsafe fn check_program(dir: c_int, path: *const c_char) -> bool {
    let (Some(run_dir), false) = (run_dir(), path.is_null()) else {
        return false;
    };
    // SAFETY: `path` is not null, so the caller guarantees a string. All zeros is a valid `stat`,
    // and `head` has `HEAD_LEN` bytes.
    without_cancellation(|| unsafe {
        let mut meta: libc::stat = std::mem::zeroed();
        let is_file = libc::fstatat(dir, path, &mut meta, 0) == 0
            && meta.st_mode & libc::S_IFMT == libc::S_IFREG;
        if !is_file || meta.st_mode & 0o111 == 0 {
            return false;
        }
        let mut head = [0_u8; HEAD_LEN];
        let file = libc::openat(dir, path, libc::O_RDONLY | libc::O_CLOEXEC);
        if file >= 0 {
            libc::read(file, head.as_mut_ptr().cast(), HEAD_LEN);
            close(file);
        }
        let owners = [meta.st_uid == libc::getuid(), meta.st_gid == libc::getgid()];
        let obstacle = Obstacle::of(meta.st_mode, owners, &head);
        let path = CStr::from_ptr(path);
        if let Some(obstacle) = obstacle.filter(|it| !it.is_loader(path.to_bytes())) {
            record(run_dir, obstacle, path);
        }
        true
    })
}

/// Searches `PATH` for a program as `execvp` does, and passes the program to [`check_program`].
///
/// # Safety
///
/// `file` must be null or a NUL-terminated string.
pub(crate) unsafe fn check_in_path(file: *const c_char) {
    if file.is_null() || run_dir().is_none() {
        return;
    }
    // SAFETY: the caller guarantees that `file` is a string, and `getenv` returns null or a string.
    // `path` is used only if the NUL of `name` has fitted into it.
    unsafe {
        let name = CStr::from_ptr(file).to_bytes_with_nul();
        if name.contains(&b'/') {
            check_program(libc::AT_FDCWD, file);
            return;
        }
        let list = libc::getenv(c"PATH".as_ptr());
        let list = list
            .as_ref()
            .map_or(c"/bin:/usr/bin", |_| CStr::from_ptr(list));
        for directory in list.to_bytes().split(|byte| *byte == b':') {
            // An empty entry of `PATH` means the working directory.
            let directory = if directory.is_empty() {
                b"."
            } else {
                directory
            };
            let mut path = [0_u8; 512];
            let bytes = directory.iter().chain(b"/").chain(name);
            let fits = directory.len() + 1 + name.len() <= path.len();
            path.iter_mut()
                .zip(bytes)
                .for_each(|(to, from)| *to = *from);
            if fits && check_program(libc::AT_FDCWD, path.as_ptr().cast()) {
                return;
            }
        }
    }
}

/// Appends the program at `path` to the cluster's file [`NOT_PRELOADED`], with the reason why its
/// calls cannot be intercepted.
fn record(run_dir: &CStr, obstacle: Obstacle, path: &CStr) {
    let flags = libc::O_WRONLY | libc::O_CREAT | libc::O_APPEND;
    let file = open_in_cluster(run_dir, NOT_PRELOADED, flags);
    if file < 0 {
        return;
    }
    let reason = [obstacle as u8];
    let parts = [iovec_of(&reason), iovec_of(path.to_bytes_with_nul())];
    // SAFETY: the parts point to `reason` and `path`, which both outlive the call.
    unsafe { libc::writev(file, parts.as_ptr(), 2) };
    close(file);
}
