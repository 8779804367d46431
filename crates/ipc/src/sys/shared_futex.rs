//! Atomic additions to words of a shared file that the peer may truncate.
//!
//! An atomic instruction on a truncated mapping raises SIGBUS, and `pwrite` cannot add atomically.
//! So the kernel does the addition: the futex operation `FUTEX_WAKE_OP` changes a word atomically,
//! and returns an error if the word's page is gone.

use super::{Mapping, Until};
use crate::error::Error;
use std::fs::File;
use std::sync::LazyLock;

/// The code of the `FUTEX_WAKE_OP` operation that adds its operand to a word.
const ADD: u32 = 1 << 28;
/// The code of the `FUTEX_WAKE_OP` operation that adds `1 << operand` to a word.
const ADD_BIT: u32 = ADD | 8 << 28;
/// The width in bits of the operand (the number to add) in an encoded `FUTEX_WAKE_OP` operation.
/// The operand is also shifted left by this many bits.
const OPERAND_BITS: u32 = 12;

/// Whether the kernel's `FUTEX_WAKE_OP` sign-extends the 12-bit operand, so that it can add a
/// negative number. gVisor does not, so there the missing upper bits are added one by one.
static EXTENDS_SIGN: LazyLock<bool> = LazyLock::new(|| {
    // Add -1 to 1. Without sign extension the operand is 4095, and the sum is 4096.
    let mut word = 1;
    // SAFETY: `word` is a writable local variable.
    unsafe { change_and_wake(&raw mut word, add(-1)) };
    word != 1 << OPERAND_BITS
});

/// Encodes the `FUTEX_WAKE_OP` operation that adds `delta` to a word.
fn add(delta: i8) -> u32 {
    // Cut `delta` to 12 bits of two's complement, and shift it into the operand's place.
    ADD | (i32::from(delta) as u32 & ((1 << OPERAND_BITS) - 1)) << OPERAND_BITS
}

/// Applies `operation` to the word atomically, and wakes a waiter. Returns false on failure.
///
/// # Safety
///
/// The word must be memory that the kernel may write to.
unsafe fn change_and_wake(word: *mut u32, operation: u32) -> bool {
    // `FUTEX_WAKE_OP` reads the timeout argument as the number of waiters to wake at its second
    // address.
    let none = std::ptr::null::<libc::timespec>();
    // SAFETY: the caller allows the kernel to write to the word.
    unsafe {
        libc::syscall(
            libc::SYS_futex,
            word,
            libc::FUTEX_WAKE_OP,
            1,
            none,
            word,
            operation,
        ) >= 0
    }
}

/// The beginning of a shared file, mapped so that the kernel can change and wait for words in it.
///
/// This process never loads or stores there: if the peer truncates the file, the kernel's access
/// fails with `EFAULT`, where a direct one would raise SIGBUS.
#[derive(Debug)]
pub(crate) struct SharedFutex(Mapping);

impl SharedFutex {
    /// Maps the first `len` bytes of the file, which must exist.
    pub(crate) fn new(file: &File, len: usize) -> Result<Self, Error> {
        Mapping::new(file, len).map(Self)
    }

    /// Adds to the 32-bit word at a byte offset and wakes one waiter. Returns false if the file was
    /// truncated and no longer contains the word.
    pub(crate) fn add_and_wake(&self, offset: usize, delta: i8) -> bool {
        let word = self.0.address(offset);
        let missing_bits = if delta < 0 && !*EXTENDS_SIGN {
            OPERAND_BITS..32
        } else {
            0..0
        };
        // Without sign extension, first add each upper bit that the operand lacks.
        let mut operations = missing_bits
            .map(|bit| ADD_BIT | bit << OPERAND_BITS)
            .chain([add(delta)]);
        // SAFETY: the word is inside the mapping, which lives as long as `self`.
        operations.all(|operation| unsafe { change_and_wake(word.cast(), operation) })
    }

    /// Describes a futex wait that ends when the word at a byte offset no longer equals `value`.
    /// Does not wait itself.
    pub(crate) fn until_changed(&self, offset: usize, value: u32) -> Until {
        Until::Changed(self.0.address(offset) as usize, value)
    }

    /// Wakes all waiters of the word at a byte offset, in both processes.
    pub(crate) fn wake_all(&self, offset: usize) {
        let word = self.0.address(offset);
        // SAFETY: the word is inside the mapping, which lives as long as `self`.
        unsafe { libc::syscall(libc::SYS_futex, word, libc::FUTEX_WAKE, i32::MAX) };
    }
}
