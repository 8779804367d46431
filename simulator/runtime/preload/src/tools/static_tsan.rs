//! Makes a program that contains ThreadSanitizer's runtime use this library's functions for
//! condition variables.
//!
//! That runtime precedes this library, and calls this library for most functions. But it finds the
//! functions for condition variables with `dlvsym`, which skips symbols without a version, and a
//! `cdylib` cannot have versions. The waits would then run in real time, and would unlock mutexes
//! without this library's knowledge.
//!
//! So this module overwrites the addresses that the runtime has found. The runtime keeps them in
//! variables that it does not export, so they are recognized by their values.

use std::ffi::{c_int, c_void};

use libc::dl_phdr_info;

use crate::locking::condvar::{
    pthread_cond_broadcast, pthread_cond_signal, pthread_cond_timedwait, pthread_cond_wait,
};
use crate::processes::environment::object_of;
use crate::time::clock::Clock;

/// For each `pthread_cond_*` function, the addresses of the original and of this library's
/// replacement.
type Replacements = [(Option<usize>, usize); 4];

#[used]
#[unsafe(link_section = ".init_array")]
static REDIRECT: extern "C" fn() = redirect;

/// Runs when this library is loaded, and overwrites the addresses that ThreadSanitizer has stored.
/// Acts only in virtual time, and only if another definition of `pthread_cond_wait` precedes this
/// library's.
extern "C" fn redirect() {
    // SAFETY: the name is a NUL-terminated string.
    let first = unsafe { libc::dlsym(libc::RTLD_DEFAULT, c"pthread_cond_wait".as_ptr()) };
    let (first, own) = (object_of(first), object_of(redirect as *const _));
    if first.dli_fbase == own.dli_fbase || Clock::current().is_none() {
        return;
    }
    // SAFETY: the names are NUL-terminated strings, `RTLD_NOLOAD` loads no code, and `replace`
    // casts its argument back to `Replacements`.
    unsafe {
        let library = libc::dlopen(own.dli_fname, libc::RTLD_LAZY | libc::RTLD_NOLOAD);
        macro_rules! pairs {
            ($($name:ident)*) => {[$((
                $name::original().map(|original| original as usize),
                libc::dlsym(library, concat!(stringify!($name), "\0").as_ptr().cast()) as usize,
            )),*]};
        }
        if !library.is_null() {
            let mut all: Replacements = pairs!(pthread_cond_wait pthread_cond_timedwait pthread_cond_signal pthread_cond_broadcast);
            libc::dl_iterate_phdr(Some(replace), (&raw mut all).cast());
        }
    }
}

/// Scans the program's `.bss` for the addresses of the originals, and overwrites them as paired in
/// `all`. Stops `dl_iterate_phdr` after the first object, which is the program.
unsafe extern "C" fn replace(object: *mut dl_phdr_info, _: usize, all: *mut c_void) -> c_int {
    // SAFETY: the dynamic linker passes a valid description, and the pointer from `redirect`. The
    // end of a writable segment is mapped, and no code of the program has run yet.
    unsafe {
        let (object, all) = (&*object, &*all.cast::<Replacements>());
        let segments = std::slice::from_raw_parts(object.dlpi_phdr, object.dlpi_phnum.into());
        for segment in segments
            .iter()
            .filter(|it| it.p_type == libc::PT_LOAD && it.p_flags & libc::PF_W != 0)
        {
            let start = object.dlpi_addr + segment.p_vaddr;
            // The `.bss` is the part of the segment beyond its bytes in the file. `at` counts
            // words.
            for at in (start + segment.p_filesz).div_ceil(8)..(start + segment.p_memsz) / 8 {
                let word = (8 * at) as *mut usize;
                if let Some((_, own)) = all.iter().find(|pair| pair.0 == Some(word.read())) {
                    word.write(*own);
                }
            }
        }
    }
    1
}
