//! State that a forked child does not share with its parent.
//!
//! A forked child inherits every static variable, including locks whose owning threads do not exist
//! in the child. `PerProcess` therefore labels its value with the *generation* of the owning
//! process, a number that is never 0 and differs between a process and its children. A process that
//! finds another generation's label leaves that value untouched, and allocates its own.

use crate::error::Failure;
use crate::handles::try_box;
use crate::sync::{AtomicPtr, AtomicU32, Ordering::*, const_fn};
use quorate_client::process;
use std::ptr;

/// A static variable of which each process has its own value.
pub(crate) struct PerProcess<T: 'static> {
    /// The value of the first process that calls [`Self::get`]. This value is stored inline, so
    /// that only forked children have to allocate.
    first: Entry<T>,
    /// The entry of the latest forked process that has called `get`: this process or an ancestor.
    /// It is NULL if there is none.
    child: AtomicPtr<Entry<T>>,
    /// Creates the value for a forked child.
    make: fn() -> T,
}

/// One process's value, labelled with its owner.
struct Entry<T: 'static> {
    /// The [`process::generation`] of the owner, or 0 until the first use.
    generation: AtomicU32,
    value: T,
}

impl<T> Entry<T> {
    /// Returns whether this `generation` owns the entry. The first generation that asks becomes the
    /// owner.
    fn belongs_to(&self, generation: u32) -> bool {
        if self.generation.load(Acquire) == generation {
            return true;
        }
        let owner = &self.generation;
        match owner.compare_exchange(0, generation, AcqRel, Acquire) {
            Ok(_) => true,
            Err(known) => known == generation,
        }
    }
}

impl<T> PerProcess<T> {
    const_fn! {
        /// Creates a variable whose value is `first` in the first process that uses it. Forked
        /// children of that process get a new value from `make`.
        pub(crate) const fn new(first: T, make: fn() -> T) -> Self {
            Self {
                first: Entry {
                    generation: AtomicU32::new(0),
                    value: first,
                },
                child: AtomicPtr::new(ptr::null_mut()),
                make,
            }
        }
    }

    /// Returns this process's value. A forked child's first call creates the value.
    #[inline]
    pub(crate) fn get(&'static self) -> Result<&'static T, Failure> {
        let generation = process::generation();
        if self.first.belongs_to(generation) {
            return Ok(&self.first.value);
        }
        Ok(&self.of_child(generation)?.value)
    }

    /// Returns the entry of the forked child with this `generation`, and allocates it on the
    /// child's first call.
    #[cold]
    fn of_child(&'static self, generation: u32) -> Result<&'static Entry<T>, Failure> {
        let mut seen = self.child.load(Acquire);
        loop {
            // SAFETY: `child` is NULL, or was set below to an entry that is never freed.
            let newest = unsafe { seen.as_ref() }.unwrap_or(&self.first);
            if newest.belongs_to(generation) {
                return Ok(newest);
            }
            // The newest entry is an ancestor's, and is leaked. If several threads try to replace
            // it, one wins, and the others find the winner's entry in the loop's next pass.
            let fresh = Box::into_raw(try_box(Entry {
                generation: AtomicU32::new(generation),
                value: (self.make)(),
            })?);
            match self.child.compare_exchange(seen, fresh, AcqRel, Acquire) {
                // SAFETY: `fresh` came from a box and is never freed.
                Ok(_) => return Ok(unsafe { &*fresh }),
                Err(other_thread) => {
                    // SAFETY: `fresh` came from a box, and no other thread has seen the pointer.
                    drop(unsafe { Box::from_raw(fresh) });
                    seen = other_thread;
                }
            }
        }
    }
}
