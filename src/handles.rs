//! The table of handles.
//!
//! A handle is `check << 32 | index`, as in corosync's libraries: a random
//! 31-bit number that is never 0, and the lowest free slot. Unlike there, no
//! value of the check skips the comparison.
//!
//! The table is lock-free, because a forked child uses the table that it inherits, and would inherit a held
//! lock.

use crate::error::Failure;
use crate::sync::{AtomicBool, AtomicPtr, AtomicU64, Ordering, array, const_fn};
use quorate_client::process;
use std::alloc::{Layout, alloc};
use std::ffi::c_void;
use std::ops::Deref;
use std::ptr;

/// Slots of the first segment; each further one is twice as large as the one before.
const FIRST: usize = if cfg!(loom) { 1 } else { 64 };
/// Number of further segments, enough for every index.
const SEGMENTS: usize = 25;

/// The handles of one library.
pub(crate) struct Handles<T: 'static> {
    first: [Slot<T>; FIRST],
    /// Allocated when they are needed, and never freed.
    segments: [AtomicPtr<Slot<T>>; SEGMENTS],
}

struct Slot<T> {
    /// Upper half: the handle's check, or one of the states below; lower half: the number of [`User`]s.
    word: AtomicU64,
    value: AtomicPtr<T>,
    /// The program's private pointer. Callbacks often ask for it.
    context: AtomicPtr<c_void>,
    /// The descriptors that a dispatch polls, packed by `EventWait::to_bits`.
    event_fds: AtomicU64,
    /// Whether the last attempt to take an event has found none.
    is_idle: AtomicBool,
}

const FREE: u64 = 0;
/// A value is being inserted or dropped.
const RESERVED: u64 = 1 << 63;
/// The last user drops the value.
const CLOSING: u64 = RESERVED | 1 << 62;

/// A reference to the value of a handle. Must not be held during a wait or a callback.
pub(crate) struct User<T: 'static> {
    slot: &'static Slot<T>,
}

impl<T> Handles<T> {
    const_fn! {
        pub(crate) const fn new() -> Self {
            Self {
                first: array![Slot::new(); FIRST],
                segments: array![AtomicPtr::new(ptr::null_mut()); SEGMENTS],
            }
        }
    }

    /// Inserts a value and returns its handle.
    pub(crate) fn insert(&'static self, value: Box<T>) -> Result<u64, Failure> {
        let (index, slot) = self.reserve()?;
        let check = random_check();
        let value = Box::into_raw(value);
        slot.value.store(value, Ordering::Relaxed);
        slot.is_idle.store(false, Ordering::Relaxed);
        slot.word.store(u64::from(check) << 32, Ordering::Release);
        Ok(u64::from(check) << 32 | u64::from(index))
    }

    /// Returns the value of a handle.
    #[inline(always)]
    pub(crate) fn get(&'static self, handle: u64) -> Result<User<T>, Failure> {
        self.change(handle, |word| word + 1)
    }

    /// Invalidates a handle. The last user drops its value.
    pub(crate) fn remove(&'static self, handle: u64) -> Result<User<T>, Failure> {
        self.change(handle, |word| CLOSING | (word as u32 + 1) as u64)
    }

    pub(crate) fn contains(&'static self, handle: u64) -> bool {
        self.read_slot(handle, |_| ()).is_some()
    }

    pub(crate) fn context(&'static self, handle: u64) -> Option<*mut c_void> {
        self.read_slot(handle, |slot| slot.context.load(Ordering::Acquire))
    }

    pub(crate) fn event_fds(&'static self, handle: u64) -> Option<u64> {
        self.read_slot(handle, |slot| slot.event_fds.load(Ordering::Acquire))
    }

    pub(crate) fn is_idle(&'static self, handle: u64) -> bool {
        self.read_slot(handle, |slot| slot.is_idle.load(Ordering::Relaxed)) == Some(true)
    }

    /// Reads the slot of an open handle. This takes no reference, so it needs no guard.
    #[inline(always)]
    fn read_slot<V>(&'static self, handle: u64, read: fn(&Slot<T>) -> V) -> Option<V> {
        let slot = self.find(handle)?;
        let value = read(slot);
        // Checked afterwards, because the value may belong to the slot's next handle.
        let is_open = slot.word.load(Ordering::Acquire) >> 32 == handle >> 32;
        is_open.then_some(value)
    }

    /// [`Self::remove`] for all values that meet a condition.
    pub(crate) fn remove_if(&'static self, condition: impl Fn(&T) -> bool) {
        for index in 0.. {
            let Some(slot) = self.slot(index) else { break };
            let check = slot.word.load(Ordering::Relaxed) >> 32 << 32;
            let handle = check | u64::from(index);
            if self.get(handle).is_ok_and(|value| condition(&value)) {
                drop(self.remove(handle));
            }
        }
    }

    /// Forgets the users that other threads of the parent were when this process was forked.
    pub(crate) fn forget_users(&'static self) {
        for index in 0.. {
            let Some(slot) = self.slot(index) else { break };
            let word = slot.word.load(Ordering::Relaxed);
            slot.word.store(word >> 32 << 32, Ordering::Relaxed);
        }
    }

    /// The slot of a handle that has the form of one.
    #[inline(always)]
    fn find(&'static self, handle: u64) -> Option<&'static Slot<T>> {
        let is_check = handle >> 32 != 0 && handle & RESERVED == 0;
        self.slot(handle as u32).filter(|_| is_check)
    }

    /// Adds a user.
    #[inline(always)]
    fn change(&'static self, handle: u64, to: impl Fn(u64) -> u64) -> Result<User<T>, Failure> {
        let slot = self.find(handle).ok_or(Failure::BadHandle)?;
        let mut word = slot.word.load(Ordering::Relaxed);
        while word >> 32 == handle >> 32 {
            let (ok, fail) = (Ordering::Acquire, Ordering::Relaxed);
            match slot.word.compare_exchange_weak(word, to(word), ok, fail) {
                Ok(_) => return Ok(User { slot }),
                Err(now) => word = now,
            }
        }
        Err(Failure::BadHandle)
    }

    /// The lowest free slot.
    fn reserve(&'static self) -> Result<(u32, &'static Slot<T>), Failure> {
        for index in 0..u32::MAX {
            let slot = match self.slot(index) {
                Some(slot) => slot,
                None => self.grow(index)?,
            };
            let word = slot.word.load(Ordering::Relaxed);
            // A value whose last user was a thread of the parent is left to its child.
            if word == FREE || word == CLOSING {
                let (ok, fail) = (Ordering::Acquire, Ordering::Relaxed);
                if slot.word.compare_exchange(word, RESERVED, ok, fail).is_ok() {
                    slot.drop_value();
                    return Ok((index, slot));
                }
            }
        }
        Err(Failure::NoMemory)
    }

    #[inline(always)]
    fn slot(&'static self, index: u32) -> Option<&'static Slot<T>> {
        let (segment, offset) = position(index as usize);
        let Some(further) = segment.checked_sub(1) else {
            return self.first.get(offset);
        };
        let slots = self.segments.get(further)?.load(Ordering::Acquire);
        if slots.is_null() {
            return None;
        }
        // SAFETY: a segment has more slots than `offset`, and is never freed.
        Some(unsafe { &*slots.add(offset) })
    }

    /// Allocates the segment of an index.
    #[cold]
    fn grow(&'static self, index: u32) -> Result<&'static Slot<T>, Failure> {
        let (segment, _) = position(index as usize);
        let len = FIRST << segment;
        let layout = Layout::array::<Slot<T>>(len).map_err(|_| Failure::NoMemory)?;
        // SAFETY: the layout is not of size zero.
        let slots = unsafe { alloc(layout) }.cast::<Slot<T>>();
        if slots.is_null() {
            return Err(Failure::NoMemory);
        }
        for offset in 0..len {
            // SAFETY: inside the fresh allocation.
            unsafe { slots.add(offset).write(Slot::new()) };
        }
        let (ok, fail) = (Ordering::AcqRel, Ordering::Acquire);
        let place = self.segments.get(segment - 1).ok_or(Failure::NoMemory)?;
        if place
            .compare_exchange(ptr::null_mut(), slots, ok, fail)
            .is_err()
        {
            // SAFETY: another thread was faster; this one was never published, and its slots need no drop.
            unsafe { std::alloc::dealloc(slots.cast(), layout) };
        }
        self.slot(index).ok_or(Failure::NoMemory)
    }
}

/// The segment of an index, and its place there.
#[inline(always)]
fn position(index: usize) -> (usize, usize) {
    let shifted = index + FIRST;
    let segment = (shifted / FIRST).ilog2() as usize;
    (segment, shifted - (FIRST << segment))
}

impl<T> Slot<T> {
    const_fn! {
        const fn new() -> Self {
            Self {
                word: AtomicU64::new(FREE),
                value: AtomicPtr::new(ptr::null_mut()),
                context: AtomicPtr::new(ptr::null_mut()),
                event_fds: AtomicU64::new(0),
                is_idle: AtomicBool::new(false),
            }
        }
    }

    /// Only for the thread that has set the slot to [`RESERVED`].
    fn drop_value(&self) {
        let value = self.value.swap(ptr::null_mut(), Ordering::Relaxed);
        if !value.is_null() {
            // SAFETY: it came from a box, and there is no other reference.
            drop(unsafe { Box::from_raw(value) });
        }
    }
}

impl<T> User<T> {
    pub(crate) fn set_context(&self, context: *mut c_void) {
        self.slot.context.store(context, Ordering::Release);
    }

    pub(crate) fn set_event_fds(&self, fds: u64) {
        self.slot.event_fds.store(fds, Ordering::Release);
    }

    pub(crate) fn set_idle(&self, is_idle: bool) {
        self.slot.is_idle.store(is_idle, Ordering::Relaxed);
    }
}

impl<T> Deref for User<T> {
    type Target = T;
    #[inline(always)]
    fn deref(&self) -> &T {
        // SAFETY: the value stays as long as it has a user.
        unsafe { &*self.slot.value.load(Ordering::Relaxed) }
    }
}

impl<T> Drop for User<T> {
    #[inline(always)]
    fn drop(&mut self) {
        if self.slot.word.fetch_sub(1, Ordering::Release) == CLOSING + 1 {
            let word = &self.slot.word;
            let (ok, fail) = (Ordering::Acquire, Ordering::Relaxed);
            if word.compare_exchange(CLOSING, RESERVED, ok, fail).is_ok() {
                self.slot.drop_value();
                word.store(FREE, Ordering::Release);
            }
        }
    }
}

/// Boxes a value, or fails where [`Box::new`] would abort.
pub(crate) fn try_box<T>(value: T) -> Result<Box<T>, Failure> {
    const { assert!(size_of::<T>() > 0) };
    // SAFETY: the layout is not of size zero; the memory is written before it becomes a box.
    unsafe {
        let memory = alloc(Layout::new::<T>()).cast::<T>();
        if memory.is_null() {
            return Err(Failure::NoMemory);
        }
        memory.write(value);
        Ok(Box::from_raw(memory))
    }
}

/// An unpredictable number.
fn random_check() -> u32 {
    loop {
        let check = u32::from_ne_bytes(process::random()) & 0x7fff_ffff;
        if check != 0 {
            return check;
        }
    }
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    fn insert<T>(handles: &'static Handles<T>, value: T) -> u64 {
        handles.insert(try_box(value).ok().unwrap()).ok().unwrap()
    }

    #[test]
    fn handle_has_slot_and_random_check() {
        static HANDLES: Handles<usize> = Handles::new();
        let all: Vec<u64> = (0..1000).map(|n| insert(&HANDLES, n)).collect();
        for (n, handle) in all.iter().enumerate() {
            assert_eq!((handle & 0xffff_ffff) as usize, n);
            assert!((1..=0x7fff_ffff).contains(&(handle >> 32)));
            assert_eq!(*HANDLES.get(*handle).ok().unwrap(), n);
        }
    }

    #[test]
    fn lowest_free_slot_is_reused_with_another_check() {
        static HANDLES: Handles<i32> = Handles::new();
        let [first, second, _] = [1, 2, 3].map(|n| insert(&HANDLES, n));
        drop(HANDLES.remove(second).ok().unwrap());
        drop(HANDLES.remove(first).ok().unwrap());
        let again = insert(&HANDLES, 4);
        assert_eq!(again & 0xffff_ffff, 0);
        assert!(again == first || HANDLES.get(first).is_err());
        assert!(HANDLES.get(second).is_err() && HANDLES.remove(second).is_err());
        assert!(HANDLES.contains(again) && !HANDLES.contains(second));
    }

    #[test]
    fn descriptors_and_idleness_end_with_their_handle() {
        static HANDLES: Handles<u8> = Handles::new();
        let handle = insert(&HANDLES, 0);
        HANDLES.get(handle).ok().unwrap().set_event_fds(7);
        HANDLES.get(handle).ok().unwrap().set_idle(true);
        assert_eq!(HANDLES.event_fds(handle), Some(7));
        assert!(HANDLES.is_idle(handle));
        drop(HANDLES.remove(handle));
        assert_eq!(HANDLES.event_fds(handle), None);
        assert!(!HANDLES.is_idle(handle) && !HANDLES.is_idle(insert(&HANDLES, 0)));
    }

    #[test]
    fn unknown_handle_is_refused() {
        static HANDLES: Handles<u8> = Handles::new();
        let handle = insert(&HANDLES, 0);
        for wrong in [
            0,
            handle + 1,
            handle ^ 1 << 32,
            handle | 0xffff_ffff << 32,
            u64::MAX,
        ] {
            assert!(HANDLES.get(wrong).is_err(), "{wrong:#x}");
        }
    }

    #[test]
    fn value_lives_as_long_as_its_last_user() {
        static HANDLES: Handles<std::sync::Arc<()>> = Handles::new();
        let value = std::sync::Arc::new(());
        let handle = insert(&HANDLES, value.clone());
        let [one, other] = [(); 2].map(|()| HANDLES.get(handle).ok().unwrap());
        drop(HANDLES.remove(handle).ok().unwrap());
        drop(one);
        assert_eq!(std::sync::Arc::strong_count(&value), 2);
        drop(other);
        assert_eq!(std::sync::Arc::strong_count(&value), 1);
    }

    #[test]
    fn child_drops_value_whose_user_was_a_thread_of_its_parent() {
        static HANDLES: Handles<std::sync::Arc<()>> = Handles::new();
        let value = std::sync::Arc::new(());
        let handle = insert(&HANDLES, value.clone());
        std::mem::forget(HANDLES.get(handle).ok().unwrap());
        drop(HANDLES.remove(handle).ok().unwrap());
        HANDLES.forget_users();
        insert(&HANDLES, std::sync::Arc::new(()));
        assert_eq!(std::sync::Arc::strong_count(&value), 1);
    }
}
