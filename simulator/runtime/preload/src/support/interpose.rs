//! Interposes functions of the C library, and finds the originals.
//!
//! `dlsym` may allocate and lock, which a signal handler must not do. Therefore all originals are looked up when this
//! library is initialized. Only earlier calls, from constructors of other libraries, look up their own.

use std::cell::Cell;
use std::ffi::CStr;
use std::sync::atomic::{AtomicPtr, Ordering};

use libc::c_void;

use crate::processes::environment::object_of;

/// Functions with an obsolete version that has other data structures, by their prefix, and their current version.
/// Before glibc 2.36, `dlsym` with `RTLD_NEXT` returns the obsolete one (bug 14932). Newer architectures have neither.
const VERSIONS: [(&[u8], &CStr); 3] = [
    (b"posix_spawn", c"GLIBC_2.15"),
    (b"pthread_cond_", c"GLIBC_2.3.2"),
    (b"timer_", c"GLIBC_2.3.3"),
];

/// The address of a function in the libraries after this one, or null.
fn find(name: &CStr) -> *mut c_void {
    // SAFETY: the name is terminated.
    let next = |name: &CStr| unsafe { libc::dlsym(libc::RTLD_NEXT, name.as_ptr()) };
    let address = next(name);
    if address.is_null() {
        // A successful look-up discards the error, which the program's `dlerror` would return.
        next(c"syscall");
    }
    for (prefix, version) in VERSIONS {
        if name.to_bytes().starts_with(prefix) {
            // SAFETY: both strings are terminated.
            let current = unsafe { libc::dlvsym(libc::RTLD_NEXT, name.as_ptr(), version.as_ptr()) };
            if current.is_null() {
                next(c"syscall");
            } else if current != address
                && object_of(current).dli_fbase == object_of(address).dli_fbase
            {
                // A sanitizer's interceptor has no version, and must not be passed over.
                return current;
            }
        }
    }
    address
}

thread_local! {
    static IS_FINDING: Cell<bool> = const { Cell::new(false) };
}

/// As [`find`], once for each `cache`. Null for the calls of an allocator that `dlsym` has called.
#[inline]
pub(crate) fn find_cached(name: &CStr, cache: &AtomicPtr<c_void>) -> *mut c_void {
    let mut address = cache.load(Ordering::Relaxed);
    if address.is_null() && !IS_FINDING.replace(true) {
        address = find(name);
        cache.store(address, Ordering::Relaxed);
        IS_FINDING.set(false);
    }
    address
}

/// As [`find_cached`], for a function of one of these libraries. A program may have opened it with `RTLD_LOCAL`; it then
/// stays loaded.
pub(crate) fn find_in_library(
    libraries: &[&CStr],
    name: &CStr,
    cache: &AtomicPtr<c_void>,
) -> *mut c_void {
    for library in libraries {
        // SAFETY: both names are terminated, and no code is loaded.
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

/// Defines `NAME::original()`: the C library's function, or `None` if the library is too old to have it.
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

                #[used]
                #[unsafe(link_section = ".init_array")]
                static LOOK_UP: extern "C" fn() = look_up;
                extern "C" fn look_up() {
                    $name::original();
                }

                let address = $crate::support::interpose::find_cached(NAME, &ADDRESS);
                // SAFETY: the address is null, or that of the function of this name, which has this type.
                unsafe { std::mem::transmute::<*mut c_void, Option<_>>(address) }
            }
        }
    };
}
pub(crate) use declare_original;

/// Defines functions that take the place of the C library's. If the body returns `None`, the original is called
/// with the same arguments; `missing` is the result if the C library is too old to have it. An argument after
/// `; ...` is a variadic one of the original.
macro_rules! interpose {
    (missing $missing:expr; $(
        $(#[$attribute:meta])*
        fn $name:ident(
            $($argument:ident: $type:ty),* $(; $dots:tt $extra:ident: $extra_type:ty)?
        ) -> $result:ty $body:block
    )*) => {$(
        $crate::support::interpose::declare_original!($name($($type),* $(, $dots)?) -> $result);

        $(#[$attribute])*
        /// # Safety
        ///
        /// As for the C library's function.
        #[unsafe(no_mangle)]
        pub(crate) unsafe extern "C-unwind" fn $name($($argument: $type),* $(, $extra: $extra_type)?) -> $result {
            let body = || -> Option<$result> { $body };
            if let Some(result) = body() {
                return result;
            }
            let Some(original) = $name::original() else {
                return $missing as $result;
            };
            // SAFETY: the caller's own arguments.
            unsafe { original($($argument),* $(, $extra)?) }
        }
    )*};
}
pub(crate) use interpose;
