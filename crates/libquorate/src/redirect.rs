//! Leads corosync's own libraries to a simulated node in a process that was started without the preload library.
//!
//! They ignore `QUORATE_RUN_DIR`, and would connect to the machine's corosync. So the preload library is loaded privately,
//! and the entries for `connect` in the global offset tables of all loaded objects are pointed at its `connect`. Children
//! get it by `LD_PRELOAD`. Clocks stay real in both, as they are with Quorate's libraries.

use std::ffi::{CStr, CString, OsStr};
use std::fs::{self};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use quorate_preload_protocol::programs::{LIBRARY, ONLY_CONNECTING};

const PRELOAD: &CStr = c"LD_PRELOAD";

/// libqb connects for corosync's libraries.
const LIBQB: [&CStr; 2] = [c"libqb.so.100", c"libqb.so.0"];

/// Sets `QUORATE_RUN_DIR`, and makes all client libraries of this process and of its children follow it.
///
/// # Safety
///
/// No other thread uses the environment.
pub(crate) unsafe fn use_node(run_dir: &Path) -> io::Result<()> {
    // SAFETY: by the contract.
    unsafe { set_variable(c"QUORATE_RUN_DIR", run_dir.as_os_str().as_bytes())? };
    if is_preloaded() {
        return Ok(());
    }
    let library = match fs::read_link(run_dir.with_file_name(LIBRARY)) {
        Ok(library) => library,
        // Older servers make no link. Without libqb only Quorate's libraries can connect.
        Err(_) if !load_libqb() => return Ok(()),
        Err(error) => return Err(io::Error::other(format!("{LIBRARY}: {error}"))),
    };
    let directory = library.parent().unwrap_or(&library).as_os_str();
    let library = [directory.as_bytes(), ONLY_CONNECTING.as_bytes()].concat();
    let inherited = std::env::var_os(OsStr::from_bytes(PRELOAD.to_bytes())).unwrap_or_default();
    let mut paths = inherited.as_bytes().split(|byte| b" :".contains(byte));
    if !paths.any(|path| path.ends_with(LIBRARY.as_bytes())) {
        let all = [inherited.as_bytes(), &library].join(&b' ');
        // SAFETY: by the contract.
        unsafe { set_variable(PRELOAD, all.trim_ascii())? };
    }
    // It is loaded now, so that a later dlopen() of a client library finds it redirected.
    load_libqb();
    let connect = connect_of(&CString::new(library)?)?;
    // SAFETY: this is the `connect` of the preload library, which stays loaded.
    let redirected = unsafe { quorate_got::redirect_connect(b"", connect) };
    redirected
        .map(drop)
        .map_err(|error| io::Error::other(format!("/proc/self/mem: {error}")))
}

/// # Safety
///
/// No other thread uses the environment.
unsafe fn set_variable(name: &CStr, value: &[u8]) -> io::Result<()> {
    let value = CString::new(value)?;
    // SAFETY: both are strings; see the contract.
    match unsafe { libc::setenv(name.as_ptr(), value.as_ptr(), 1) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Whether the process was started with the preload library.
fn is_preloaded() -> bool {
    // SAFETY: the name is a string. Only the preload library defines this symbol.
    !unsafe { libc::dlsym(libc::RTLD_DEFAULT, c"quorate_is_preloaded".as_ptr()) }.is_null()
}

/// Returns whether the machine has libqb.
fn load_libqb() -> bool {
    // SAFETY: the name is a string. The library stays loaded.
    let load = |name: &CStr| unsafe { libc::dlopen(name.as_ptr(), libc::RTLD_NOW) };
    LIBQB.map(load).iter().any(|handle| !handle.is_null())
}

/// Loads a library privately, and returns the address of its `connect`.
fn connect_of(library: &CStr) -> io::Result<u64> {
    // SAFETY: the names are strings, and dlerror returns one after a failure. The library stays loaded.
    unsafe {
        let handle = libc::dlopen(library.as_ptr(), libc::RTLD_NOW | libc::RTLD_LOCAL);
        if handle.is_null() {
            let reason = CStr::from_ptr(libc::dlerror());
            return Err(io::Error::other(reason.to_string_lossy()));
        }
        Ok(libc::dlsym(handle, c"connect".as_ptr()) as u64)
    }
}
