//! Interposes `getrandom`, `arc4random` and the other sources of random numbers, so that they
//! return bytes from [the seed](crate::randomness::random_stream) if there is one.

use std::sync::atomic::{AtomicPtr, Ordering};

use libc::{FILE, c_int, c_uint, c_void, size_t, ssize_t};

use crate::randomness::random_stream::{self, is_seeded};
use crate::support::errno::{errno, fail, keeping_errno};
use crate::support::fd::status;
use crate::support::interpose::interpose;
use crate::waits::unannounced;

/// The stream that `fopen` has most recently opened for `/dev/random` or `/dev/urandom`. `fread`
/// replaces the bytes from this stream by bytes from the seed.
static DEVICE_STREAM: AtomicPtr<FILE> = AtomicPtr::new(std::ptr::null_mut());

/// Fills a buffer with bytes from the seed in `QUORATE_RANDOM_SEED`. Returns `None` if there is no
/// seed.
///
/// # Safety
///
/// `buffer` must be valid for writing `size` bytes.
unsafe fn fill(buffer: *mut c_void, size: usize) -> Option<()> {
    for (at, byte) in (0..size).zip(random_stream::bytes()?) {
        // SAFETY: `at` is less than `size`, and the caller guarantees that many bytes.
        unsafe { buffer.cast::<u8>().add(at).write(byte) };
    }
    Some(())
}

/// Returns a number from the seed, or `None` if there is no seed.
fn number() -> Option<u64> {
    let bytes = random_stream::bytes()?.take(size_of::<u64>());
    Some(bytes.fold(0, |number, byte| number << 8 | u64::from(byte)))
}

/// Returns whether a descriptor is `/dev/random` or `/dev/urandom`.
fn is_device(fd: c_int) -> bool {
    let meta = keeping_errno(|| status(fd));
    // The device numbers are 1:8 for `/dev/random` and 1:9 for `/dev/urandom`.
    meta.st_mode & libc::S_IFMT == libc::S_IFCHR
        && [libc::makedev(1, 8), libc::makedev(1, 9)].contains(&meta.st_rdev)
}

/// Replaces the bytes that a program has read by bytes from the seed, if `fd` is a device of random
/// numbers.
///
/// # Safety
///
/// `buffer` must be valid for writing `size` bytes.
pub(crate) unsafe fn after_read(fd: c_int, buffer: *mut c_void, size: usize) {
    if is_seeded() && is_device(fd) {
        // SAFETY: the caller passes a buffer of `size` bytes.
        unsafe { fill(buffer, size) };
    }
}

/// Replaces the bytes that `getrandom` has written by bytes from the seed, if there is a seed.
/// Returns `written`, the result of `getrandom`.
///
/// # Safety
///
/// `buffer` must be valid for writing `written` bytes, if that is positive.
pub(crate) unsafe fn after_getrandom(buffer: *mut c_void, written: ssize_t) -> ssize_t {
    // SAFETY: the caller passes a buffer of `written` bytes, and a failure counts as 0 bytes.
    unsafe { fill(buffer, usize::try_from(written).unwrap_or(0)) };
    written
}

// The originals check the arguments, and their bytes are then replaced.
interpose! {
    missing fail(libc::ENOSYS);

    fn getrandom(buffer: *mut c_void, size: size_t, flags: c_uint) -> ssize_t {
        let original = getrandom::original().filter(|_| is_seeded())?;
        // SAFETY: the program passes a writable buffer of `size` bytes, and the original writes no
        // more than that.
        Some(unsafe { after_getrandom(buffer, original(buffer, size, flags)) })
    }

    fn getentropy(buffer: *mut c_void, size: size_t) -> c_int {
        let original = getentropy::original().filter(|_| is_seeded())?;
        // SAFETY: the program passes a writable buffer of `size` bytes, as getentropy(3) requires.
        unsafe {
            let result = original(buffer, size);
            fill(buffer, if result == 0 { size } else { 0 });
            Some(result)
        }
    }
}

/// Fills a buffer from the seed, or else from the kernel, and aborts if that fails. `arc4random`
/// and its variants cannot be left to glibc, which lacks them before 2.36.
///
/// # Safety
///
/// `buffer` must be valid for writing `size` bytes.
unsafe fn fill_anyway(buffer: *mut c_void, size: usize) {
    let mut done = 0;
    while done < size {
        // SAFETY: `done` is less than `size`, so the remaining range lies within the caller's
        // buffer.
        match unsafe { getrandom(buffer.byte_add(done), size - done, 0) } {
            written @ 1.. => done += written as usize,
            _ if errno() == libc::EINTR => {}
            _ => std::process::abort(),
        }
    }
}

/// Returns a number from the seed, or else from the kernel.
fn number_anyway() -> u64 {
    number().unwrap_or_else(|| {
        let mut number = 0_u64;
        // SAFETY: the pointer and the size describe the local `number`.
        unsafe { fill_anyway((&raw mut number).cast(), size_of::<u64>()) };
        number
    })
}

#[unsafe(no_mangle)]
extern "C-unwind" fn arc4random() -> u32 {
    number_anyway() as u32
}

/// Returns a random number below `bound`. It is the remainder of 64 random bits, whose bias is
/// below 2^-32.
#[unsafe(no_mangle)]
extern "C-unwind" fn arc4random_uniform(bound: u32) -> u32 {
    number_anyway().checked_rem(bound.into()).unwrap_or(0) as u32
}

/// Fills a buffer with random bytes. Like the original, this is no cancellation point.
///
/// # Safety
///
/// `buffer` must be valid for writing `size` bytes.
#[unsafe(no_mangle)]
unsafe extern "C-unwind" fn arc4random_buf(buffer: *mut c_void, size: size_t) {
    // SAFETY: the program passes a writable buffer of `size` bytes.
    crate::support::cleanup::without_cancellation(|| unsafe { fill_anyway(buffer, size) });
}

interpose! {
    // The original is out of reach if a program has opened libstdc++ with `RTLD_LOCAL`.
    missing number_anyway();

    /// Replaces `std::random_device::_M_getval` of libstdc++, which asks the processor.
    fn _ZNSt13random_device9_M_getvalEv(device: *mut c_void) -> c_uint {
        number().map(|number| number as c_uint)
    }
}

/// Remembers a newly opened stream if it is a device of random numbers, so that `fread` can replace
/// its bytes.
pub(crate) fn after_fopen(fd: c_int, stream: *mut FILE) {
    if is_seeded() && is_device(fd) {
        DEVICE_STREAM.store(stream, Ordering::Relaxed);
    }
}

/// Interposes `fread` and its variants, for `/dev/random` and `/dev/urandom`. Interposing `read` is
/// not enough, because streams use the C library's internal `read`.
macro_rules! interpose_streams {
    ($($read:ident($($capacity:ident)?))*) => {
        interpose! {
            missing 0;
            $(fn $read(
                buffer: *mut c_void, $($capacity: size_t,)? size: size_t, count: size_t, stream: *mut FILE
            ) -> size_t {
                let is_device = stream == DEVICE_STREAM.load(Ordering::Relaxed);
                let original = $read::original()?;
                // SAFETY: the program's arguments are valid for the original, which has written
                // `items * size` bytes to `buffer`.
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
