//! Accesses words of the shared state with relaxed order, because the connection's lock orders
//! them.

use std::sync::atomic::{AtomicU32, Ordering};

#[inline(always)]
pub(super) fn get(word: &AtomicU32) -> u32 {
    word.load(Ordering::Relaxed)
}

#[inline(always)]
pub(super) fn set(word: &AtomicU32, value: u32) {
    word.store(value, Ordering::Relaxed);
}

#[inline(always)]
pub(super) fn add(word: &AtomicU32, value: u32) {
    set(word, get(word).wrapping_add(value));
}
