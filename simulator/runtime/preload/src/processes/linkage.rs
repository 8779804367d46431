//! Finds out which libraries this process was linked with.
//!
//! A library that is merely loaded does not count: `LD_PRELOAD` may have put libvotequorum into
//! every shell and every make.

use std::ffi::{CStr, c_char, c_int, c_void};

use libc::dl_phdr_info;

/// Tags of the dynamic section, from elf(5).
const DT_NULL: u64 = 0;
const DT_NEEDED: u64 = 1;
const DT_STRTAB: u64 = 5;

/// Whether the program or one of its libraries requires a library whose name begins in one of
/// these ways.
pub(crate) fn requires_any(mut names: &[&str]) -> bool {
    unsafe extern "C" fn visit(object: *mut dl_phdr_info, _: usize, names: *mut c_void) -> c_int {
        // SAFETY: the dynamic linker describes a loaded object, and passes the pointer from below.
        unsafe { requires(&*object, *names.cast::<&[&str]>()) }.into()
    }
    // SAFETY: the callback expects this type.
    unsafe { libc::dl_iterate_phdr(Some(visit), (&raw mut names).cast()) != 0 }
}

/// # Safety
///
/// The object is loaded.
unsafe fn requires(object: &dl_phdr_info, names: &[&str]) -> bool {
    let base = object.dlpi_addr;
    // SAFETY: the headers and tables of a loaded object are mapped, and the dynamic linker has used
    // the same entries.
    unsafe {
        let headers = std::slice::from_raw_parts(object.dlpi_phdr, object.dlpi_phnum.into());
        let Some(dynamic) = headers.iter().find(|it| it.p_type == libc::PT_DYNAMIC) else {
            return false;
        };
        let first = base.wrapping_add(dynamic.p_vaddr) as *const [u64; 2];
        let entries = (0..)
            .map(|at| *first.add(at))
            .take_while(|[tag, _]| *tag != DT_NULL);
        let Some([_, strings]) = entries.clone().find(|[tag, _]| *tag == DT_STRTAB) else {
            return false;
        };
        // On some CPUs the dynamic linker leaves the addresses as they are in the file.
        let strings = if strings < base {
            base.wrapping_add(strings)
        } else {
            strings
        };
        entries
            .filter(|[tag, _]| *tag == DT_NEEDED)
            .any(|[_, offset]| {
                let path = CStr::from_ptr((strings + offset) as *const c_char).to_bytes();
                let file = path.rsplit(|byte| *byte == b'/').next().unwrap_or(path);
                names.iter().any(|name| file.starts_with(name.as_bytes()))
            })
    }
}
