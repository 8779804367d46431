//! Finds out which libraries this process was linked with, from the `DT_NEEDED` entries of its
//! loaded objects.
//!
//! A library that is merely loaded does not count: `LD_PRELOAD` may have put libvotequorum into
//! every shell and every make.

use std::ffi::{CStr, c_char, c_int, c_void};

use libc::dl_phdr_info;

/// The tags of an ELF dynamic section: its end, a required library, and the address of the string
/// table.
const DT_NULL: u64 = 0;
const DT_NEEDED: u64 = 1;
const DT_STRTAB: u64 = 5;

/// Returns whether the program or one of its loaded libraries was linked with a library whose file
/// name begins with one of `names`.
pub(crate) fn requires_any(mut names: &[&str]) -> bool {
    unsafe extern "C" fn visit(object: *mut dl_phdr_info, _: usize, names: *mut c_void) -> c_int {
        // SAFETY: the dynamic linker passes a valid description of a loaded object, and the pointer
        // to `names` from the call below.
        unsafe { requires(&*object, *names.cast::<&[&str]>()) }.into()
    }
    // SAFETY: `visit` casts its argument back to the type of `names`, which outlives the call.
    unsafe { libc::dl_iterate_phdr(Some(visit), (&raw mut names).cast()) != 0 }
}

/// Returns whether one loaded object requires a library whose file name begins with one of `names`.
///
/// # Safety
///
/// `object` must be the dynamic linker's description of an object that is still loaded.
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
        // On some CPUs the dynamic linker does not relocate this address, but leaves it as it is in
        // the file.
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
