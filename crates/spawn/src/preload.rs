//! Provides `libquorate_preload.so` as a file that the dynamic linker can load.
//!
//! `LD_PRELOAD` cannot name a path with a space or a colon, and the linker only warns about a library that it cannot load.
//! So the installed library is used only if it is loadable. Otherwise the command writes its own copy to a cache, where it
//! stays: a shell of `quorate env` that lost the file would reach the machine's corosync.

use std::fs::{self, DirBuilder, File, Permissions};
use std::hash::{DefaultHasher, Hasher as _};
use std::io::{self, Write as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::sys::statvfs::{FsFlags, statvfs};
use nix::unistd::{geteuid, gettid};
use quorate_clock::programs::LIBRARY;

static BYTES: &[u8] = quorate_embed::include_cdylib!(quorate_preload);

/// The library, for as long as this process runs.
pub fn library() -> Result<&'static Path, String> {
    static PATH: OnceLock<Result<PathBuf, String>> = OnceLock::new();
    let find = || {
        lasting_library()
            .or_else(|why| in_memory().map_err(|error| format!("{why}; in memory: {error}")))
    };
    PATH.get_or_init(find).as_deref().map_err(Clone::clone)
}

/// The library as a file that outlasts this process.
pub fn lasting_library() -> Result<PathBuf, String> {
    let installed = own_directory().map(|here| here.join("../lib/quorate").join(LIBRARY));
    if let Some(path) = installed.filter(|path| path.is_file() && check_loadable(path).is_ok()) {
        return Ok(path);
    }
    let variable = |name| std::env::var_os(name).map(PathBuf::from);
    // Other users can read the first, which programs that change their user require.
    let bases = [
        Some("/var/tmp".into()),
        Some(std::env::temp_dir()),
        variable("XDG_CACHE_HOME").or(variable("HOME").map(|home| home.join(".cache"))),
        variable("XDG_RUNTIME_DIR"),
        Some("/dev/shm".into()),
    ];
    let mut reasons = Vec::new();
    for base in bases.into_iter().flatten() {
        match cached(&base) {
            Ok(path) => return Ok(path),
            Err(error) => reasons.push(format!("{}: {error}", base.display())),
        }
    }
    Err(format!(
        "no directory can hold {LIBRARY}: {}",
        reasons.join("; ")
    ))
}

/// The directory of this command.
pub fn own_directory() -> Option<PathBuf> {
    Some(std::env::current_exe().ok()?.parent()?.to_owned())
}

/// Whether the dynamic linker takes a path in its lists as it is.
pub fn is_plain(path: &Path) -> bool {
    let bytes = path.as_os_str().as_bytes();
    path.is_absolute() && !bytes.iter().any(|byte| b" :;$".contains(byte))
}

fn check_loadable(path: &Path) -> io::Result<()> {
    if !is_plain(path) {
        return Err(io::Error::other("the dynamic linker cannot read this path"));
    }
    match statvfs(path)?.flags().contains(FsFlags::ST_NOEXEC) {
        true => Err(io::Error::other("it is mounted with noexec")),
        false => Ok(()),
    }
}

/// The copy in a directory below `base` that only this user can change. Writes it if it is missing or damaged.
fn cached(base: &Path) -> io::Result<PathBuf> {
    check_loadable(base)?;
    if BYTES.is_empty() {
        return Err(io::Error::other("this command was built without it"));
    }
    let mut hasher = DefaultHasher::new();
    hasher.write(BYTES);
    let directory = base.join(format!(".quorate-{}-{:016x}", geteuid(), hasher.finish()));
    let public = || Permissions::from_mode(0o755);
    match DirBuilder::new().mode(0o700).create(&directory) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
        _ => {}
    }
    let meta = directory.symlink_metadata()?;
    if !meta.is_dir() || meta.uid() != geteuid().as_raw() || meta.mode() & 0o022 != 0 {
        return Err(io::Error::other(
            "another user can change the directory in it",
        ));
    }
    let path = directory.join(LIBRARY);
    if !fs::read(&path).is_ok_and(|bytes| bytes == BYTES) {
        fs::set_permissions(&directory, public())?;
        let unfinished = directory.join(format!(
            "{:x}",
            u64::from_ne_bytes(quorate_client::process::random())
        ));
        fs::write(&unfinished, BYTES)
            .and_then(|()| fs::set_permissions(&unfinished, public()))
            .and_then(|()| fs::rename(&unfinished, &path))
            .inspect_err(|_| drop(fs::remove_file(&unfinished)))?;
    }
    Ok(path)
}

/// A copy that only programs of this user in this PID namespace can load.
fn in_memory() -> io::Result<PathBuf> {
    let mut file = File::from(memfd_create(LIBRARY, MFdFlags::MFD_CLOEXEC)?);
    file.write_all(BYTES)?;
    // A confined program may open the descriptors of this thread, but not those of another.
    let (process, thread) = (std::process::id(), gettid());
    let path = format!("/proc/{process}/task/{thread}/fd/{}", file.as_raw_fd());
    std::mem::forget(file);
    Ok(path.into())
}
