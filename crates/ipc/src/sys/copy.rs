//! Copying to and from shared words that the peer may write at the same time.
//!
//! The compiler assumes that no one else writes to memory that it copies: it could read the source
//! again instead of the copy that was checked. So the C library's `memcpy` is called through a
//! pointer that the compiler cannot see through. Loom and Miri track accesses themselves; for them
//! the words are copied one by one, as atomics.

use crate::atomic::{AtomicU32, Ordering};
use crate::sys::RecvBuf;
use std::ffi::c_void;
use std::mem::MaybeUninit;

/// Whether to copy with one atomic access per word, which loom and Miri can check, instead of
/// `memcpy`.
const BY_WORDS: bool = cfg!(any(loom, miri));

/// Appends the first `len` bytes of the shared words `from` to the receive buffer `room`. Bytes
/// that do not fit go to its overflow, or are left out.
#[inline(always)]
pub(crate) fn load(from: &[AtomicU32], len: usize, room: &mut RecvBuf<'_>) {
    // SAFETY: `fill` writes only initialized bytes.
    let to = unsafe { room.vacant(len) };
    let fitting = to.len();
    fill(to, from);
    // SAFETY: `fill` has written that many bytes.
    unsafe { room.advance(fitting) };
    if let Some(overflow) = room.overflow() {
        let rest = len - fitting;
        overflow.reserve_exact(rest);
        fill(
            &mut overflow.spare_capacity_mut()[..rest],
            &from[fitting / 4..],
        );
        // SAFETY: as above.
        unsafe { overflow.set_len(overflow.len() + rest) };
    }
}

/// Fills all of `to` from the start of `from`. Panics if that is too short.
#[inline(always)]
fn fill(to: &mut [MaybeUninit<u8>], from: &[AtomicU32]) {
    assert!(to.len().div_ceil(4) <= from.len());
    if BY_WORDS {
        load_words(from, to);
    } else {
        // SAFETY: `from` contains enough bytes, by the assertion.
        unsafe { opaque_memcpy()(to.as_mut_ptr().cast(), from.as_ptr().cast(), to.len()) };
    }
}

/// Copies `bytes` into the shared words `to`, starting at the byte `offset`. Panics if they do not
/// fit.
#[inline(always)]
pub(crate) fn store(to: &[AtomicU32], offset: usize, bytes: &[u8]) {
    let len = bytes.len();
    assert!(offset.saturating_add(len).div_ceil(4) <= to.len());
    if BY_WORDS {
        store_words(to, offset, bytes);
    } else {
        // SAFETY: the range is inside `to`, by the assertion, and atomics are writable through a
        // shared reference.
        unsafe {
            opaque_memcpy()(
                to.as_ptr().cast_mut().byte_add(offset).cast(),
                bytes.as_ptr().cast(),
                len,
            )
        };
    }
}

type Memcpy = unsafe extern "C" fn(*mut c_void, *const c_void, usize) -> *mut c_void;

/// Returns the C library's `memcpy` by a volatile read, which the compiler cannot see through.
#[inline(always)]
fn opaque_memcpy() -> Memcpy {
    unsafe extern "C" {
        fn memcpy(to: *mut c_void, from: *const c_void, len: usize) -> *mut c_void;
    }
    static MEMCPY: Memcpy = memcpy;
    // SAFETY: a static is readable.
    unsafe { (&raw const MEMCPY).read_volatile() }
}

fn load_words(from: &[AtomicU32], to: &mut [MaybeUninit<u8>]) {
    for (to, from) in to.chunks_mut(4).zip(from) {
        let word = from.load(Ordering::Relaxed).to_ne_bytes();
        to.copy_from_slice(&word.map(MaybeUninit::new)[..to.len()]);
    }
}

/// Copies `bytes` to the byte `offset` with one atomic store per word, and preserves the other
/// bytes of the first and last word.
fn store_words(to: &[AtomicU32], offset: usize, mut bytes: &[u8]) {
    // The position of the first byte within its word. Later words are filled from their start.
    let mut start = offset % 4;
    for to in to[offset / 4..]
        .iter()
        .take((start + bytes.len()).div_ceil(4))
    {
        let (piece, rest) = bytes.split_at(bytes.len().min(4 - start));
        let mut word = [0; 4];
        if piece.len() < 4 {
            word = to.load(Ordering::Relaxed).to_ne_bytes();
        }
        word[start..][..piece.len()].copy_from_slice(piece);
        to.store(u32::from_ne_bytes(word), Ordering::Relaxed);
        bytes = rest;
        start = 0;
    }
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    const LEN: usize = 200;

    fn words() -> Vec<AtomicU32> {
        let bytes: Vec<u8> = (1..=LEN as u8).collect();
        let words = bytes.chunks(4).map(|word| word.try_into().unwrap());
        words.map(u32::from_ne_bytes).map(AtomicU32::new).collect()
    }

    fn bytes(words: &[AtomicU32]) -> Vec<u8> {
        let words = words.iter().map(|word| word.load(Ordering::Relaxed));
        words.flat_map(u32::to_ne_bytes).collect()
    }

    #[test]
    fn load_by_memcpy_equals_load_by_words() {
        let words = words();
        for first in 0..4 {
            for len in 0..=LEN - 4 * first {
                let mut loaded = [0xEE; LEN];
                load(
                    &words[first..],
                    LEN - 4 * first,
                    &mut RecvBuf::from(&mut loaded[..len]),
                );
                let mut expected = [MaybeUninit::new(0xEE); LEN];
                load_words(&words[first..], &mut expected[..len]);
                // SAFETY: `expected` was fully initialized above.
                assert_eq!(loaded, expected.map(|byte| unsafe { byte.assume_init() }));
                assert_eq!(loaded[..len], bytes(&words[first..])[..len]);
            }
        }
    }

    #[test]
    fn load_in_two_pieces_continues_in_overflow() {
        let words = words();
        for first in 0..5 {
            for len in 4 * first..=24 {
                let (mut head, mut rest) = (crate::sys::RecvArray::<8>::new(), Vec::new());
                let mut room = RecvBuf::from(&mut head).with_overflow(&mut rest);
                load(&words, 4 * first, &mut room);
                load(&words[first..], len - 4 * first, &mut room);
                assert_eq!(
                    (&*head.filled(), &*rest),
                    bytes(&words)[..len].split_at(len.min(8))
                );
            }
        }
    }

    #[test]
    fn store_by_memcpy_equals_store_by_words() {
        let given: Vec<u8> = (0..LEN as u8).map(|byte| !byte).collect();
        for offset in 0..6 {
            for len in 0..=LEN - offset {
                let [by_memcpy, one_by_one] = [(); 2].map(|()| words());
                store(&by_memcpy, offset, &given[..len]);
                store_words(&one_by_one, offset, &given[..len]);
                let mut expected = bytes(&words());
                expected[offset..][..len].copy_from_slice(&given[..len]);
                assert_eq!(bytes(&by_memcpy), expected);
                assert_eq!(bytes(&one_by_one), expected);
            }
        }
    }

    #[test]
    #[should_panic]
    fn load_beyond_words_panics() {
        load(&words()[1..], LEN, &mut RecvBuf::from(&mut [0; LEN]));
    }

    #[test]
    #[should_panic]
    fn store_beyond_words_panics() {
        store(&words(), 1, &[0; LEN]);
    }
}
