//! `getrandom`, `arc4random` and other sources of random numbers, if there is [a seed](crate::randomness::random_stream).

use std::sync::atomic::{AtomicPtr, Ordering};

use libc::{FILE, c_int, c_uint, c_void, size_t, ssize_t};

use crate::randomness::random_stream::{self, is_seeded};
use crate::support::fd::status;
use crate::support::errno::{errno, fail, keeping_errno};
use crate::support::interpose::interpose;
use crate::waits::unannounced;

/// The stream that `fopen` has last opened for a device of random numbers.
static DEVICE_STREAM: AtomicPtr<FILE> = AtomicPtr::new(std::ptr::null_mut());

/// Fills a buffer; `None` without a seed.
///
/// # Safety
///
/// The buffer has this size.
unsafe fn fill(buffer: *mut c_void, size: usize) -> Option<()> {
    for (at, byte) in (0..size).zip(random_stream::bytes()?) {
        // SAFETY: inside of the buffer.
        unsafe { buffer.cast::<u8>().add(at).write(byte) };
    }
    Some(())
}

fn number() -> Option<u64> {
    let bytes = random_stream::bytes()?.take(size_of::<u64>());
    Some(bytes.fold(0, |number, byte| number << 8 | u64::from(byte)))
}

/// Whether a descriptor is `/dev/random` or `/dev/urandom`.
fn is_device(fd: c_int) -> bool {
    let meta = keeping_errno(|| status(fd));
    meta.st_mode & libc::S_IFMT == libc::S_IFCHR
        && [libc::makedev(1, 8), libc::makedev(1, 9)].contains(&meta.st_rdev)
}

/// Replaces what was read, if it came from a device of random numbers.
///
/// # Safety
///
/// The buffer has this size.
pub(crate) unsafe fn after_read(fd: c_int, buffer: *mut c_void, size: usize) {
    if is_seeded() && is_device(fd) {
        // SAFETY: by the contract.
        unsafe { fill(buffer, size) };
    }
}

/// Replaces the bytes that `getrandom` has written, and returns its result.
///
/// # Safety
///
/// The buffer has that size.
pub(crate) unsafe fn after_getrandom(buffer: *mut c_void, written: ssize_t) -> ssize_t {
    // SAFETY: by the contract.
    unsafe { fill(buffer, usize::try_from(written).unwrap_or(0)) };
    written
}

// The originals check the arguments, and their bytes are then replaced.
interpose! {
    missing fail(libc::ENOSYS);

    fn getrandom(buffer: *mut c_void, size: size_t, flags: c_uint) -> ssize_t {
        let original = getrandom::original().filter(|_| is_seeded())?;
        // SAFETY: the caller's own arguments, of which this many bytes were written.
        Some(unsafe { after_getrandom(buffer, original(buffer, size, flags)) })
    }

    fn getentropy(buffer: *mut c_void, size: size_t) -> c_int {
        let original = getentropy::original().filter(|_| is_seeded())?;
        // SAFETY: the caller's own arguments.
        unsafe {
            let result = original(buffer, size);
            fill(buffer, if result == 0 { size } else { 0 });
            Some(result)
        }
    }
}

/// Fills a buffer from the seed, or else from the kernel. Before glibc 2.36, a program that finds `arc4random` in this
/// library may have no other.
///
/// # Safety
///
/// The buffer has this size.
unsafe fn fill_anyway(buffer: *mut c_void, size: usize) {
    let mut done = 0;
    while done < size {
        // SAFETY: inside of the buffer.
        match unsafe { getrandom(buffer.byte_add(done), size - done, 0) } {
            written @ 1.. => done += written as usize,
            _ if errno() == libc::EINTR => {}
            _ => std::process::abort(),
        }
    }
}

fn number_anyway() -> u64 {
    number().unwrap_or_else(|| {
        let mut number = 0_u64;
        // SAFETY: a local variable of this size.
        unsafe { fill_anyway((&raw mut number).cast(), size_of::<u64>()) };
        number
    })
}

#[unsafe(no_mangle)]
extern "C-unwind" fn arc4random() -> u32 {
    number_anyway() as u32
}

/// The bias of the remainder of 64 bits is below 2^-32.
#[unsafe(no_mangle)]
extern "C-unwind" fn arc4random_uniform(bound: u32) -> u32 {
    number_anyway().checked_rem(bound.into()).unwrap_or(0) as u32
}

/// # Safety
///
/// As for the C library's function.
#[unsafe(no_mangle)]
unsafe extern "C-unwind" fn arc4random_buf(buffer: *mut c_void, size: size_t) {
    // SAFETY: the caller's own arguments. The original is not a cancellation point.
    crate::support::cleanup::without_cancellation(|| unsafe { fill_anyway(buffer, size) });
}

/// Remembers a new stream if it is a device of random numbers.
pub(crate) fn after_fopen(fd: c_int, stream: *mut FILE) {
    if is_seeded() && is_device(fd) {
        DEVICE_STREAM.store(stream, Ordering::Relaxed);
    }
}

/// Streams read by the C library's internal `read`.
macro_rules! interpose_streams {
    ($($read:ident($($capacity:ident)?))*) => {
        interpose! {
            missing 0;
            $(fn $read(
                buffer: *mut c_void, $($capacity: size_t,)? size: size_t, count: size_t, stream: *mut FILE
            ) -> size_t {
                let is_device = stream == DEVICE_STREAM.load(Ordering::Relaxed);
                let original = $read::original()?;
                // SAFETY: the caller's own arguments, of which this many items were written.
                unsafe {
                    let items = unannounced::call(|| original(buffer, $($capacity,)? size, count, stream));
                    if is_device {
                        after_read(libc::fileno(stream), buffer, items * size);
                    }
                    Some(items)
                }
            })*
        }
    };
}

interpose_streams! {
    fread() fread_unlocked() __fread_chk(capacity) __fread_unlocked_chk(capacity)
}
