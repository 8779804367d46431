//! Accesses words of a connection's shared state with relaxed ordering, which suffices because the
//! connection's lock orders the accesses.

use std::sync::atomic::{AtomicU32, Ordering};

#[inline(always)]
pub(super) fn get(word: &AtomicU32) -> u32 {
    word.load(Ordering::Relaxed)
}

#[inline(always)]
pub(super) fn set(word: &AtomicU32, value: u32) {
    word.store(value, Ordering::Relaxed);
}

/// Adds `value` to a counter, and wraps around on overflow. The load and the store are separate, so
/// the caller must hold the connection's lock.
#[inline(always)]
pub(super) fn add(word: &AtomicU32, value: u32) {
    set(word, get(word).wrapping_add(value));
}
