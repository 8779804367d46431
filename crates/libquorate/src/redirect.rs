//! Leads corosync's own libraries to a simulated node in a process that was started without the preload library.
//!
//! They ignore `QUORATE_RUN_DIR`, and would connect to the machine's corosync. So the preload library is loaded privately,
//! and the entries for `connect` in the global offset tables of all loaded objects are pointed at its `connect`. Children
//! get it by `LD_PRELOAD`. Clocks stay real in both, as they are with Quorate's libraries.

use std::ffi::{CStr, CString, OsStr, c_char, c_int, c_void};
use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use libc::{Elf64_Sym, dl_phdr_info};
use quorate_clock::programs::{LIBRARY, ONLY_CONNECTING};

const PRELOAD: &CStr = c"LD_PRELOAD";

/// libqb connects for corosync's libraries.
const LIBQB: [&CStr; 2] = [c"libqb.so.100", c"libqb.so.0"];

/// Tags of the dynamic section, from elf(5).
const DT_PLTRELSZ: u64 = 2;
const DT_STRTAB: u64 = 5;
const DT_SYMTAB: u64 = 6;
const DT_RELA: u64 = 7;
const DT_RELASZ: u64 = 8;
const DT_JMPREL: u64 = 23;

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
    redirect_calls(connect_of(&CString::new(library)?)?)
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

/// Makes all loaded objects call this function in place of `connect`.
fn redirect_calls(connect: u64) -> io::Result<()> {
    unsafe extern "C" fn collect(object: *mut dl_phdr_info, _: usize, all: *mut c_void) -> c_int {
        // SAFETY: the dynamic linker describes a loaded object, and passes the pointer from below.
        unsafe { (*all.cast::<Vec<*const u64>>()).extend(slots(&*object)) };
        0
    }
    let mut all: Vec<*const u64> = Vec::new();
    // SAFETY: the callback expects this type.
    unsafe { libc::dl_iterate_phdr(Some(collect), (&raw mut all).cast()) };
    // SAFETY: the slots are in loaded objects.
    all.retain(|slot| unsafe { slot.read_volatile() } != connect);
    // Unlike a pointer, this file can write to pages that RELRO has made read-only.
    let memory = || File::options().write(true).open("/proc/self/mem");
    let mut all = all.into_iter();
    all.try_for_each(|slot| memory()?.write_all_at(&connect.to_ne_bytes(), slot as u64))
        .map_err(|error| io::Error::other(format!("/proc/self/mem: {error}")))
}

/// The places at which the dynamic linker stores the address of `connect` for an object.
///
/// # Safety
///
/// The object is loaded.
unsafe fn slots(object: &dl_phdr_info) -> Vec<*const u64> {
    let base = object.dlpi_addr;
    // SAFETY: the headers and tables of a loaded object are mapped, and the dynamic linker has used the same entries.
    unsafe {
        let headers = std::slice::from_raw_parts(object.dlpi_phdr, object.dlpi_phnum.into());
        let Some(dynamic) = headers.iter().find(|it| it.p_type == libc::PT_DYNAMIC) else {
            return Vec::new();
        };
        let first = (base + dynamic.p_vaddr) as *const [u64; 2];
        let entries = (0..).map(|at| *first.add(at));
        let entries = entries.take_while(|[tag, _]| *tag != 0);
        let value = |tag| Some(entries.clone().find(|entry| entry[0] == tag)?[1]);
        // On some CPUs the dynamic linker leaves the addresses as they are in the file.
        let address = |tag| value(tag).map(|at| if at < base { base + at } else { at });
        let (Some(symbols), Some(names)) = (address(DT_SYMTAB), address(DT_STRTAB)) else {
            return Vec::new();
        };
        let table = |(start, size)| {
            let count = value(size)? as usize / size_of::<[u64; 3]>();
            let start = address(start)? as *const [u64; 3];
            (count > 0).then(|| std::slice::from_raw_parts(start, count))
        };
        let tables = [(DT_JMPREL, DT_PLTRELSZ), (DT_RELA, DT_RELASZ)];
        let relocations = tables.into_iter().filter_map(table).flatten();
        let is_connect = |[_, info, _]: &&[u64; 3]| {
            let symbol = &*(symbols as *const Elf64_Sym).add((info >> 32) as usize);
            CStr::from_ptr((names + u64::from(symbol.st_name)) as *const c_char) == c"connect"
        };
        let found = relocations.filter(is_connect);
        found.map(|[at, ..]| (base + at) as *const u64).collect()
    }
}
