//! The table that maps the C API's handles to reference-counted values, such as sessions.
//!
//! A handle is `check << 32 | index`, as in corosync's libraries. The index selects a slot, and a
//! new handle gets the lowest free slot. The check is a random, non-zero 31-bit number that the
//! slot stores too, so that a stale handle is refused after its slot has been reused. Unlike in
//! corosync's libraries, no special value of the check skips the comparison.
//!
//! One thread may remove a handle while other threads use its value. The handle is then invalid at
//! once, but the value lives until its last [`HandleRef`] is dropped. A slot thus goes from
//! [`FREE`] through [`RESERVED`] to open, and back through [`CLOSING`] and [`RESERVED`].
//!
//! One atomic, the slot's `word`, holds both the state and the number of references. For example,
//! for the handle `0x1234_5678_0000_0002`, slot 2 goes through these values:
//!
//! ```text
//! upper half   lower half
//! 0000_0000    0            FREE
//! 8000_0000    0            RESERVED   `insert` stores the value
//! 1234_5678    0            open       `insert` has returned the handle
//! 1234_5678    1            open       thread A has called `get`
//! c000_0000    2            CLOSING    thread B has called `remove`, which adds a reference
//! c000_0000    1            CLOSING    B has dropped its reference
//! 8000_0000    0            RESERVED   A has dropped the last reference, and now drops the value
//! 0000_0000    0            FREE
//! ```
//!
//! Slots never move and are never freed, so their atomic fields can be read without a reference.
//! Such a read needs no guard (see `guard.rs`), whose job here is to keep a thread from vanishing
//! while it holds a reference.
//!
//! The table is lock-free, because a forked child goes on using the table. A lock that another
//! thread held during the fork would never be released in the child.

use crate::error::Failure;
use crate::sync::{AtomicBool, AtomicPtr, AtomicU64, Ordering::*, array, const_fn};
use quorate_client::process;
use std::alloc::{Layout, alloc};
use std::ffi::c_void;
use std::ops::Deref;
use std::ptr;

/// The number of slots that the table has before it allocates memory. The table grows by
/// *segments*: arrays of slots, each twice as long as the previous one.
const FIRST_SEGMENT_LEN: usize = if cfg!(loom) { 1 } else { 64 };
/// The most segments that the table allocates. They hold about 2³² slots, which is as many as a
/// handle's index can select.
const HEAP_SEGMENTS: usize = 25;

pub(crate) struct Handles<T: 'static> {
    /// The first segment is stored inline, so that a table with few handles allocates no slots.
    first: [Slot<T>; FIRST_SEGMENT_LEN],
    /// The further segments, which are allocated on demand.
    segments: [AtomicPtr<Slot<T>>; HEAP_SEGMENTS],
}

/// The table's entry for one handle: its state, its value, and the few fields of a session that a
/// call reads without a reference.
struct Slot<T> {
    /// The slot's state and reference count. The upper half is the handle's check, or [`FREE`],
    /// [`RESERVED`] or [`CLOSING`]. The lower half counts the [`HandleRef`]s.
    word: AtomicU64,
    value: AtomicPtr<T>,
    /// The program's pointer, as from `cpg_context_set`. Callbacks often ask for it, so it is
    /// stored where they need no guard.
    context: AtomicPtr<c_void>,
    /// The two descriptors that a dispatch polls, packed by `EventWait::to_bits`.
    event_fds: AtomicU64,
    /// Whether the last attempt to take an event has found none. The next dispatch that does not
    /// block can then get by with one `poll`.
    is_idle: AtomicBool,
}

/// The state of a slot that is available for a new handle.
const FREE: u64 = 0;
/// The state of a slot to which one thread has exclusive access, to insert or drop a value.
const RESERVED: u64 = 1 << 63;
/// The state of a slot whose handle has been removed, but whose value may still be in use. The last
/// [`HandleRef`] will drop the value.
const CLOSING: u64 = RESERVED | 1 << 62;

/// A counted reference, which keeps the value of a handle alive.
///
/// Do not hold the reference during a wait or a callback: the thread may never return from there.
pub(crate) struct HandleRef<T: 'static> {
    slot: &'static Slot<T>,
}

impl<T> Handles<T> {
    const_fn! {
        pub(crate) const fn new() -> Self {
            Self {
                first: array![Slot::new(); FIRST_SEGMENT_LEN],
                segments: array![AtomicPtr::new(ptr::null_mut()); HEAP_SEGMENTS],
            }
        }
    }

    /// Stores a value in the lowest free slot, and returns its new handle.
    pub(crate) fn insert(&'static self, value: Box<T>) -> Result<u64, Failure> {
        let (index, slot) = self.reserve()?;
        let check = random_check();
        let value = Box::into_raw(value);
        slot.value.store(value, Relaxed);
        slot.is_idle.store(false, Relaxed);
        // This store opens the slot, with no references, and publishes the fields above.
        slot.word.store(u64::from(check) << 32, Release);
        Ok(u64::from(check) << 32 | u64::from(index))
    }

    /// Returns a counted reference to a handle's value, or fails if the handle is not open.
    #[inline(always)]
    pub(crate) fn get(&'static self, handle: u64) -> Result<HandleRef<T>, Failure> {
        self.add_ref(handle, |word| word + 1)
    }

    /// Makes a handle invalid, and returns a reference to its value. The value is dropped with its
    /// last reference, which may be the returned one.
    pub(crate) fn remove(&'static self, handle: u64) -> Result<HandleRef<T>, Failure> {
        // One atomic update replaces the check with `CLOSING` and adds 1 to the reference count.
        self.add_ref(handle, |word| CLOSING | (word as u32 + 1) as u64)
    }

    pub(crate) fn contains(&'static self, handle: u64) -> bool {
        self.read_slot(handle, |_| ()).is_some()
    }

    /// Returns the program's pointer, or `None` if the handle is not open.
    pub(crate) fn context(&'static self, handle: u64) -> Option<*mut c_void> {
        self.read_slot(handle, |slot| slot.context.load(Acquire))
    }

    /// Returns the packed descriptors to poll, or `None` if the handle is not open.
    pub(crate) fn event_fds(&'static self, handle: u64) -> Option<u64> {
        self.read_slot(handle, |slot| slot.event_fds.load(Acquire))
    }

    pub(crate) fn is_idle(&'static self, handle: u64) -> bool {
        self.read_slot(handle, |slot| slot.is_idle.load(Relaxed)) == Some(true)
    }

    /// Applies `read` to the slot of a handle. Returns `None` if the handle is not open. Takes no
    /// reference, and so needs no guard.
    #[inline(always)]
    fn read_slot<V>(&'static self, handle: u64, read: fn(&Slot<T>) -> V) -> Option<V> {
        let slot = self.find(handle)?;
        let value = read(slot);
        // Checked afterwards, because the value may belong to the slot's next handle.
        let is_open = slot.word.load(Acquire) >> 32 == handle >> 32;
        is_open.then_some(value)
    }

    /// Iterates over the open handles and their values.
    pub(crate) fn open(&'static self) -> impl Iterator<Item = (u64, HandleRef<T>)> {
        let slots = (0..).map_while(|index| Some((index, self.slot(index)?)));
        slots.filter_map(|(index, slot)| {
            // Rebuild the slot's handle from the word's upper half and the index. For a slot that
            // is not open, the result is no valid handle, and `get` fails.
            let handle = slot.word.load(Relaxed) >> 32 << 32 | u64::from(index);
            Some((handle, self.get(handle).ok()?))
        })
    }

    /// Removes the handles of all values that meet the condition.
    pub(crate) fn remove_if(&'static self, condition: impl Fn(&T) -> bool) {
        for (handle, _) in self.open().filter(|(_, value)| condition(value)) {
            drop(self.remove(handle));
        }
    }

    /// Sets all reference counts to 0 in a forked child. The references belonged to other threads
    /// of the parent, which do not exist in the child and so would never drop them.
    pub(crate) fn reset_ref_counts(&'static self) {
        for index in 0.. {
            let Some(slot) = self.slot(index) else { break };
            let word = slot.word.load(Relaxed);
            // Keep the state in the upper half, and clear the count in the lower half.
            slot.word.store(word >> 32 << 32, Relaxed);
        }
    }

    /// Returns the slot that a handle's index selects, or `None` if there is no such slot or the
    /// handle is malformed. The handle may be stale, so the caller must still compare its check
    /// with the slot's.
    #[inline(always)]
    fn find(&'static self, handle: u64) -> Option<&'static Slot<T>> {
        // A handle whose upper half is 0 or has its top bit set could match a slot that is not
        // open.
        let is_well_formed = handle >> 32 != 0 && handle & RESERVED == 0;
        if !is_well_formed {
            return None;
        }
        self.slot(handle as u32)
    }

    /// Returns a new reference to a handle's value, or fails if the handle is not open. `next`
    /// computes the slot's new `word`, and must add 1 to the reference count.
    #[inline(always)]
    fn add_ref(&'static self, handle: u64, next: fn(u64) -> u64) -> Result<HandleRef<T>, Failure> {
        let slot = self.find(handle).ok_or(Failure::BadHandle)?;
        let mut word = slot.word.load(Relaxed);
        // Retry after a concurrent update, for as long as the slot has this handle's check.
        while word >> 32 == handle >> 32 {
            let new = next(word);
            match slot.word.compare_exchange_weak(word, new, Acquire, Relaxed) {
                Ok(_) => return Ok(HandleRef { slot }),
                Err(now) => word = now,
            }
        }
        Err(Failure::BadHandle)
    }

    /// Reserves the lowest free slot, and returns it with its index. Grows the table if no slot is
    /// free.
    fn reserve(&'static self) -> Result<(u32, &'static Slot<T>), Failure> {
        for index in 0..u32::MAX {
            let slot = match self.slot(index) {
                Some(slot) => slot,
                None => self.grow(index)?,
            };
            let word = slot.word.load(Relaxed);
            // A closing slot without references can be reused too. A forked child has such a slot
            // if a thread of the parent held the last reference, and drops the value here.
            if word == FREE || word == CLOSING {
                let reserved = slot.word.compare_exchange(word, RESERVED, Acquire, Relaxed);
                if reserved.is_ok() {
                    slot.drop_value();
                    return Ok((index, slot));
                }
            }
        }
        Err(Failure::NoMemory)
    }

    /// Returns the slot at `index`, or `None` if the table has not grown that far.
    #[inline(always)]
    fn slot(&'static self, index: u32) -> Option<&'static Slot<T>> {
        let (segment, offset) = position(index as usize);
        // Segment 0 is `self.first`, and segment n is `self.segments[n - 1]`.
        let Some(heap_segment) = segment.checked_sub(1) else {
            return self.first.get(offset);
        };
        let slots = self.segments.get(heap_segment)?.load(Acquire);
        if slots.is_null() {
            return None;
        }
        // SAFETY: a segment has more slots than `offset`, and is never freed.
        Some(unsafe { &*slots.add(offset) })
    }

    /// Allocates the segment that contains `index`, and returns the slot at `index`.
    #[cold]
    fn grow(&'static self, index: u32) -> Result<&'static Slot<T>, Failure> {
        let (segment, _) = position(index as usize);
        let len = FIRST_SEGMENT_LEN << segment;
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
        let entry = self.segments.get(segment - 1).ok_or(Failure::NoMemory)?;
        let installed = entry.compare_exchange(ptr::null_mut(), slots, AcqRel, Acquire);
        if installed.is_err() {
            // SAFETY: another thread has installed its segment first, so nobody else has seen this
            // allocation. The slots need no drop.
            unsafe { std::alloc::dealloc(slots.cast(), layout) };
        }
        self.slot(index).ok_or(Failure::NoMemory)
    }
}

/// Returns the number of the segment that contains `index`, and the offset in that segment.
///
/// Segment 0 has the indices 0 to 63, and segment 1 has 64 to 191. Index 70 thus gives `(1, 6)`.
#[inline(always)]
fn position(index: usize) -> (usize, usize) {
    // After this addition, segment n begins at `FIRST_SEGMENT_LEN << n`.
    let shifted = index + FIRST_SEGMENT_LEN;
    let segment = (shifted / FIRST_SEGMENT_LEN).ilog2() as usize;
    (segment, shifted - (FIRST_SEGMENT_LEN << segment))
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

    /// Drops the slot's value, if any. The calling thread must have set the slot's state to
    /// [`RESERVED`].
    fn drop_value(&self) {
        let value = self.value.swap(ptr::null_mut(), Relaxed);
        if !value.is_null() {
            // SAFETY: the value came from a box, and a reserved slot has no references.
            drop(unsafe { Box::from_raw(value) });
        }
    }
}

impl<T> HandleRef<T> {
    pub(crate) fn set_context(&self, context: *mut c_void) {
        self.slot.context.store(context, Release);
    }

    pub(crate) fn set_event_fds(&self, fds: u64) {
        self.slot.event_fds.store(fds, Release);
    }

    pub(crate) fn set_idle(&self, is_idle: bool) {
        self.slot.is_idle.store(is_idle, Relaxed);
    }
}

impl<T> Deref for HandleRef<T> {
    type Target = T;
    #[inline(always)]
    fn deref(&self) -> &T {
        // SAFETY: the value is not dropped while a `HandleRef` to it exists.
        unsafe { &*self.slot.value.load(Relaxed) }
    }
}

impl<T> Drop for HandleRef<T> {
    #[inline(always)]
    fn drop(&mut self) {
        // `fetch_sub` returns the old word, so the condition holds for the last reference to the
        // value of a removed handle.
        if self.slot.word.fetch_sub(1, Release) == CLOSING + 1 {
            let word = &self.slot.word;
            // This fails if `reserve` has taken the slot meanwhile, which then drops the value.
            let reserved = word.compare_exchange(CLOSING, RESERVED, Acquire, Relaxed);
            if reserved.is_ok() {
                self.slot.drop_value();
                word.store(FREE, Release);
            }
        }
    }
}

/// Moves a value to the heap. Fails with `NoMemory` where [`Box::new`] would abort the C program.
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

/// Returns the check for a new handle. It is not 0 and its top bit is clear, so that it differs
/// from [`FREE`], [`RESERVED`] and [`CLOSING`].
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

    /// The functions of the C library that Miri lacks. Both fail, which their callers tolerate.
    #[cfg(miri)]
    mod missing_in_miri {
        #[unsafe(no_mangle)]
        extern "C" fn getauxval(_: libc::c_ulong) -> libc::c_ulong {
            0
        }

        #[unsafe(no_mangle)]
        extern "C" fn pthread_getcpuclockid(_: libc::pthread_t, _: *mut libc::clockid_t) -> i32 {
            libc::ENOENT
        }
    }

    fn insert<T>(handles: &'static Handles<T>, value: T) -> u64 {
        handles.insert(try_box(value).ok().unwrap()).ok().unwrap()
    }

    #[test]
    fn handle_has_slot_and_random_check() {
        static HANDLES: Handles<usize> = Handles::new();
        // Miri takes more than eight minutes for the larger number.
        let count = if cfg!(miri) {
            FIRST_SEGMENT_LEN + 10
        } else {
            1000
        };
        let all: Vec<u64> = (0..count).map(|n| insert(&HANDLES, n)).collect();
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
    fn value_lives_as_long_as_its_last_reference() {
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
    fn child_drops_value_that_a_thread_of_its_parent_referenced() {
        static HANDLES: Handles<std::sync::Arc<()>> = Handles::new();
        let value = std::sync::Arc::new(());
        let handle = insert(&HANDLES, value.clone());
        std::mem::forget(HANDLES.get(handle).ok().unwrap());
        drop(HANDLES.remove(handle).ok().unwrap());
        HANDLES.reset_ref_counts();
        insert(&HANDLES, std::sync::Arc::new(()));
        assert_eq!(std::sync::Arc::strong_count(&value), 1);
    }
}
