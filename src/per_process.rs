//! State that a forked child does not share with its parent.

use crate::error::Failure;
use crate::handles::try_box;
use crate::sync::{AtomicPtr, AtomicU32, Ordering::*, const_fn};
use quorate_client::process;
use std::ptr;

/// A container for a static variable of which each process has its own value.
///
/// A forked child gets a new value, so that it inherits neither its parent's state nor locks that
/// other threads held during the fork.
pub(crate) struct PerProcess<T: 'static> {
    /// The value of the first process that calls [`Self::get`]. This value is stored inline, so
    /// that only forked children have to allocate.
    first: Entry<T>,
    child: AtomicPtr<Entry<T>>,
    make: fn() -> T,
}

struct Entry<T: 'static> {
    /// Identifies the process that owns `value`, by its [`process::generation`] (its depth in the
    /// tree of forks). It is 0 until the first use.
    generation: AtomicU32,
    value: T,
}

impl<T> Entry<T> {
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
        /// Creates a container whose value is `first` in the first process that uses it. Forked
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
    pub(crate) fn get(&'static self) -> Result<&'static T, Failure> {
        Ok(&self.entry()?.value)
    }

    #[inline]
    fn entry(&'static self) -> Result<&'static Entry<T>, Failure> {
        let generation = process::generation();
        if self.first.belongs_to(generation) {
            return Ok(&self.first);
        }
        self.of_child(generation)
    }

    #[cold]
    fn of_child(&'static self, generation: u32) -> Result<&'static Entry<T>, Failure> {
        let mut seen = self.child.load(Acquire);
        loop {
            // SAFETY: `child` is NULL, or was set below to an entry that is never freed.
            let newest = unsafe { seen.as_ref() }.unwrap_or(&self.first);
            if newest.belongs_to(generation) {
                return Ok(newest);
            }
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
