//! The macros that interpose functions of the C library, and the lookup of the original functions.
//!
//! An interposed function finds its original with `dlsym`, which may allocate and lock. A signal
//! handler must do neither. So all originals are looked up when this library is initialized. Only a
//! call that comes earlier, from the constructor of another library, looks up its own original.
//!
//! For example, this makes `dup` fail for descriptor 7, and leaves all other calls to the original:
//!
//! ```text
//! interpose! {
//!     missing fail(libc::ENOSYS);
//!
//!     fn dup(fd: c_int) -> c_int {
//!         (fd == 7).then(|| fail(libc::EBADF))
//!     }
//! }
//! ```

use std::cell::Cell;
use std::ffi::CStr;
use std::sync::atomic::{AtomicPtr, Ordering};

use libc::c_void;

use crate::processes::environment::object_of;

/// The name prefixes of the functions that have an obsolete symbol version with other data
/// structures or behaviour, each with the current version. Before glibc 2.36, `dlsym` with
/// `RTLD_NEXT` returns the obsolete version (bug 14932). Newer architectures have neither version.
const VERSIONS: [(&[u8], &CStr); 4] = [
    (b"nftw", c"GLIBC_2.3.3"),
    (b"posix_spawn", c"GLIBC_2.15"),
    (b"pthread_cond_", c"GLIBC_2.3.2"),
    (b"timer_", c"GLIBC_2.3.3"),
];

/// Returns the address of a function in the libraries that were loaded after this library, or null.
fn find(name: &CStr) -> *mut c_void {
    // SAFETY: `name` is a NUL-terminated string.
    let next = |name: &CStr| unsafe { libc::dlsym(libc::RTLD_NEXT, name.as_ptr()) };
    let address = next(name);
    if address.is_null() {
        // A successful lookup discards the error, which the program's `dlerror` would otherwise
        // return.
        next(c"syscall");
    }
    for (prefix, version) in VERSIONS {
        if name.to_bytes().starts_with(prefix) {
            // SAFETY: `name` and `version` are NUL-terminated strings.
            let current = unsafe { libc::dlvsym(libc::RTLD_NEXT, name.as_ptr(), version.as_ptr()) };
            if current.is_null() {
                next(c"syscall");
            } else if current != address
                && object_of(current).dli_fbase == object_of(address).dli_fbase
            {
                // Prefer the versioned symbol only within one library: a sanitizer's interceptor
                // has no version, and must not be skipped.
                return current;
            }
        }
    }
    address
}

thread_local! {
    /// Whether this thread is in [`find`], which must not be entered again.
    static IS_FINDING: Cell<bool> = const { Cell::new(false) };
}

/// Returns the address of the original function `name`, which `cache` keeps after the first lookup.
/// Returns null for a recursive lookup, which happens if `dlsym` calls an allocator that calls an
/// interposed function.
#[inline]
pub(crate) fn find_cached(name: &CStr, cache: &AtomicPtr<c_void>) -> *mut c_void {
    let mut address = cache.load(Ordering::Relaxed);
    // `replace` sets the flag, and returns whether a lookup was already in progress.
    if address.is_null() && !IS_FINDING.replace(true) {
        address = find(name);
        cache.store(address, Ordering::Relaxed);
        IS_FINDING.set(false);
    }
    address
}

/// Returns the address of a function like [`find_cached`], but first looks in those of `libraries`
/// that are loaded. That also finds a library that the program has opened with `RTLD_LOCAL`, which
/// then stays loaded.
pub(crate) fn find_in_library(
    libraries: &[&CStr],
    name: &CStr,
    cache: &AtomicPtr<c_void>,
) -> *mut c_void {
    for library in libraries {
        // SAFETY: both names are NUL-terminated strings, and `RTLD_NOLOAD` loads no code.
        unsafe {
            if cache.load(Ordering::Relaxed).is_null() {
                let handle = libc::dlopen(library.as_ptr(), libc::RTLD_LAZY | libc::RTLD_NOLOAD);
                if !handle.is_null() {
                    cache.store(libc::dlsym(handle, name.as_ptr()), Ordering::Relaxed);
                }
            }
        }
    }
    find_cached(name, cache)
}

/// Defines `NAME::original()`, which returns the C library's function `NAME`, or `None` if the C
/// library is too old to have that function.
macro_rules! declare_original {
    ($name:ident $arguments:tt -> $result:ty) => {
        #[allow(non_camel_case_types, reason = "named as the function")]
        pub(crate) enum $name {}

        impl $name {
            pub(crate) fn original() -> Option<unsafe extern "C-unwind" fn $arguments -> $result> {
                use std::ffi::{CStr, c_void};
                use std::sync::atomic::AtomicPtr;

                const NAME: &CStr = match CStr::from_bytes_with_nul(concat!(stringify!($name), "\0").as_bytes()) {
                    Ok(name) => name,
                    Err(_) => unreachable!(),
                };
                static ADDRESS: AtomicPtr<c_void> = AtomicPtr::new(std::ptr::null_mut());

                // This constructor fills the cache when the library is loaded.
                #[used]
                #[unsafe(link_section = ".init_array")]
                static LOOK_UP: extern "C" fn() = look_up;
                extern "C" fn look_up() {
                    $name::original();
                }

                let address = $crate::support::interpose::find_cached(NAME, &ADDRESS);
                // SAFETY: the address is null, which becomes `None`, or is the address of the
                // function of this name, which has the declared type.
                unsafe { std::mem::transmute::<*mut c_void, Option<_>>(address) }
            }
        }
    };
}
pub(crate) use declare_original;

/// Defines functions that take the place of the C library's functions of the same names.
///
/// Each body returns an `Option`. If it returns `None`, the original function is called with the
/// same arguments, so `?` means "leave this call to the C library". `missing` is the result if the
/// C library is too old to have the original. An argument after `; ...` is variadic in the
/// original. A closure after `=>` gets the result in either case, and returns the final one.
macro_rules! interpose {
    (missing $missing:expr; $(
        $(#[$attribute:meta])*
        fn $name:ident(
            $($argument:ident: $type:ty),* $(; $dots:tt $extra:ident: $extra_type:ty)?
        ) -> $result:ty $body:block $(=> $after:expr;)?
    )*) => {$(
        $crate::support::interpose::declare_original!($name($($type),* $(, $dots)?) -> $result);

        $(#[$attribute])*
        /// # Safety
        ///
        /// The arguments must be valid for the C library's function of this name.
        #[unsafe(no_mangle)]
        #[allow(invalid_runtime_symbol_definitions, reason = "a cancelled thread unwinds out of `read`")]
        pub(crate) unsafe extern "C-unwind" fn $name($($argument: $type),* $(, $extra: $extra_type)?) -> $result {
            let body = || -> Option<$result> { $body };
            let result = match body() {
                Some(result) => result,
                None => match $name::original() {
                    // SAFETY: the caller's arguments are valid for the original, and are passed on
                    // unchanged.
                    Some(original) => unsafe { original($($argument),* $(, $extra)?) },
                    None => $missing as $result,
                },
            };
            $(let result = ($after)(result);)?
            result
        }
    )*};
}
pub(crate) use interpose;
