//! The client's end of a ring whose two files are mapped into memory, which is the usual kind.

use super::shm::{Ring, RingStatus};
use crate::endpoint::Daemon;
use crate::error::Error;
use crate::ring::{
    COUNT, FLOW_CONTROL, HEADER_LEN, READ_INDEX, REFERENCES, SEMAPHORE, WORD_SIZE, WRITE_INDEX,
    Words, data_len,
};
use crate::semaphore;
use crate::sys::{self, FixedMapping, Mapping, Until};
use std::fs::File;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

/// A ring that is accessed through mappings of its header file and data file. That is faster than
/// system calls: a call through [`super::file_ring::FileRing`] takes 1.5 times as long.
#[derive(Debug)]
pub(crate) struct MmapRing {
    header: FixedMapping<HEADER_LEN>,
    data: Mapping,
}

impl MmapRing {
    fn references(&self) -> &AtomicU32 {
        self.header.u32_at(REFERENCES)
    }
}

impl Ring for MmapRing {
    const IS_MAPPED: bool = true;

    fn attach(
        header: File,
        data: File,
        max_msg_size: usize,
        daemon: Daemon,
    ) -> Result<Self, Error> {
        let data_len = data_len(max_msg_size);
        let ring = Self {
            header: FixedMapping::new(&header)?,
            data: Mapping::new(&data, data_len)?,
        };
        // The rings of a simulated node stay sparse, so that many fit into a small /dev/shm.
        // Preallocation comes after mapping, because it would extend a file that is too short.
        if daemon == Daemon::System {
            sys::preallocate(&header, HEADER_LEN)?;
            sys::preallocate(&data, data_len)?;
        }
        let words = ring.header.u32_at(WORD_SIZE).load(Ordering::Relaxed);
        super::shm::check_ring_size(words, data_len)?;
        ring.references().fetch_add(1, Ordering::AcqRel);
        Ok(ring)
    }

    fn detach(&self) {
        self.references().fetch_sub(1, Ordering::AcqRel);
    }

    #[inline(always)]
    fn status(&self) -> Result<RingStatus, Error> {
        Ok(RingStatus {
            references: self.references().load(Ordering::Relaxed),
            flow_control: self.header.u32_at(FLOW_CONTROL).load(Ordering::Relaxed),
            backlog: self.count()?,
        })
    }

    fn start_wait(&self) -> Result<Option<Until>, Error> {
        let waits = semaphore::start_wait(self.semaphore());
        // The wait ends when the count of unread chunks is no longer 0.
        Ok(waits.then(|| Until::changed(self.header.u32_at(COUNT), 0)))
    }

    fn end_wait(&self) {
        semaphore::end_wait(self.semaphore());
    }

    #[inline(always)]
    fn forget_waiters(&self) {
        semaphore::forget_waiters(self.semaphore());
    }

    fn is_posted(&self, posts: u32) -> Result<bool, Error> {
        // Each post toggles a bit, which the daemon's decrements leave alone.
        Ok(semaphore::posts_are_odd(self.semaphore()) != (posts % 2 == 1))
    }

    #[inline(always)]
    fn try_wait(&self) -> Result<bool, Error> {
        Ok(semaphore::try_take(self.semaphore()))
    }

    #[inline(always)]
    fn count(&self) -> Result<u32, Error> {
        Ok(semaphore::count(self.semaphore()))
    }

    fn interrupt(&self) {
        sys::futex_wake(self.header.u32_at(COUNT), i32::MAX);
    }
}

impl Words for MmapRing {
    fn write_index(&self) -> &AtomicU32 {
        self.header.u32_at(WRITE_INDEX)
    }
    fn read_index(&self) -> &AtomicU32 {
        self.header.u32_at(READ_INDEX)
    }
    fn semaphore(&self) -> &AtomicU64 {
        self.header.u64_at(SEMAPHORE)
    }
    fn words(&self) -> &[AtomicU32] {
        self.data.words()
    }
    fn wake(&self) {
        sys::futex_wake(self.header.u32_at(COUNT), 1);
    }
}
