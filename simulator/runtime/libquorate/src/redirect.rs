//! Redirects corosync's own client libraries to a simulated node, in a test that was started
//! without the preload library.
//!
//! Quorate's client libraries connect to the node in `QUORATE_RUN_DIR`. Corosync's libraries ignore
//! that variable, and would connect to the machine's corosync. The preload library normally
//! prevents this by replacing `connect`, but `LD_PRELOAD` has no effect on a process that already
//! runs.
//!
//! So this module loads the preload library with `dlopen`, which points the entry for `connect` in
//! the global offset table of every loaded object at the preload library's `connect`. The test
//! keeps the real clocks. Its children get the library through `LD_PRELOAD`, and so virtual time.

use std::ffi::{CStr, CString, OsStr, c_char, c_int, c_void};
use std::fs;
use std::io;
use std::mem::transmute;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use quorate_control_protocol::host_name;
use quorate_preload_protocol::programs::{BESIDE_REAL_TIME, LIBRARY, ONLY_CONNECTING};

const PRELOAD: &CStr = c"LD_PRELOAD";

/// The sonames of libqb, which calls `connect` on behalf of corosync's libraries.
const LIBQB: [&CStr; 2] = [c"libqb.so.100", c"libqb.so.0"];

/// Sets `QUORATE_RUN_DIR` to `run_dir`, and makes all client libraries of this process and of its
/// future children connect to the node with that directory.
///
/// # Safety
///
/// No other thread uses the environment.
pub(crate) unsafe fn use_node(run_dir: &Path) -> io::Result<()> {
    // SAFETY: the caller guarantees that no other thread uses the environment.
    unsafe {
        set_variable(c"QUORATE_RUN_DIR", run_dir.as_os_str().as_bytes())?;
        set_variable(c"QUORATE_HOSTNAME", host_name(run_dir).as_bytes())?;
    }
    if is_preloaded() {
        return Ok(());
    }
    // The cluster's directory contains a symbolic link to the preload library.
    let library = match fs::read_link(run_dir.with_file_name(LIBRARY)) {
        Ok(library) => library,
        // The link is missing if the server has found no directory for the library. That is
        // harmless on a machine without libqb, where only Quorate's libraries can connect.
        Err(_) if !load_libqb() => return Ok(()),
        Err(error) => return Err(io::Error::other(format!("{LIBRARY}: {error}"))),
    };
    let directory = library.parent().unwrap_or(&library).as_os_str();
    let spelled = |end: &str| [directory.as_bytes(), end.as_bytes()].concat();
    // For future children, append the library to `LD_PRELOAD` unless it is there already.
    let inherited = std::env::var_os(OsStr::from_bytes(PRELOAD.to_bytes())).unwrap_or_default();
    let mut paths = inherited.as_bytes().split(|byte| b" :".contains(byte));
    if !paths.any(|path| path.ends_with(LIBRARY.as_bytes())) {
        let all = [inherited.as_bytes(), &spelled(BESIDE_REAL_TIME)].join(&b' ');
        // SAFETY: the caller guarantees that no other thread uses the environment.
        unsafe { set_variable(PRELOAD, all.trim_ascii())? };
    }
    // Load libqb before the tables are patched, so that a client library that the test opens later
    // with dlopen() finds libqb redirected.
    load_libqb();
    redirect_connect(&CString::new(spelled(ONLY_CONNECTING))?)
}

/// Sets an environment variable with setenv(3), and replaces an existing value.
///
/// # Safety
///
/// No other thread uses the environment.
unsafe fn set_variable(name: &CStr, value: &[u8]) -> io::Result<()> {
    let value = CString::new(value)?;
    // SAFETY: both pointers are C strings, and the caller guarantees that no other thread uses the
    // environment.
    match unsafe { libc::setenv(name.as_ptr(), value.as_ptr(), 1) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Returns whether this process was started with the preload library in `LD_PRELOAD`.
fn is_preloaded() -> bool {
    // Only the preload library defines this symbol.
    // SAFETY: the name is a C string, and the result is only compared with null.
    !unsafe { libc::dlsym(libc::RTLD_DEFAULT, c"quorate_is_preloaded".as_ptr()) }.is_null()
}

/// Loads each version of libqb that the machine has, and returns whether there is any.
fn load_libqb() -> bool {
    // SAFETY: the name is a C string. The library is never unloaded.
    let load = |name: &CStr| unsafe { libc::dlopen(name.as_ptr(), libc::RTLD_NOW) };
    LIBQB.map(load).iter().any(|handle| !handle.is_null())
}

/// Loads the preload library, and lets it point every loaded object at its `connect`. The library's
/// symbols do not become global, so it replaces no other function.
fn redirect_connect(library: &CStr) -> io::Result<()> {
    type Redirect = unsafe extern "C" fn(*const c_char, u64) -> c_int;
    // SAFETY: the names are C strings, and dlerror returns a C string after dlopen or dlsym has
    // failed. `Redirect` is the type of the library's function. The library is never unloaded.
    let result = unsafe {
        let failure = || io::Error::other(CStr::from_ptr(libc::dlerror()).to_string_lossy());
        let handle = libc::dlopen(library.as_ptr(), libc::RTLD_NOW | libc::RTLD_LOCAL);
        if handle.is_null() {
            return Err(failure());
        }
        let redirect = libc::dlsym(handle, c"quorate_redirect_connect".as_ptr());
        let redirect = transmute::<*mut c_void, Option<Redirect>>(redirect).ok_or_else(failure)?;
        redirect(
            c"".as_ptr(),
            libc::dlsym(handle, c"connect".as_ptr()) as u64,
        )
    };
    if result < 0 {
        let error = io::Error::from_raw_os_error(-result);
        return Err(io::Error::other(format!("/proc/self/mem: {error}")));
    }
    Ok(())
}
