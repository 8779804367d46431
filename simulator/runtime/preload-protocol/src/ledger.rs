//! The *ledger*: shared memory in which programs and the simulator note the times of files.
//!
//! The kernel stamps a file with real time, but programs must see the date of the node that has
//! changed the file. Writing that date to the file would not set its ctime, and would leave files
//! from the future behind. So files keep the *kernel's time*, and the ledger has the *shown time*.
//!
//! The preload library *records* both for each change that it sees. It misses those through `mmap`,
//! and those of static programs and of a test's own process. For these, the simulator leaves a
//! *mark* whenever virtual time has advanced by [`MARK_INTERVAL`], from which a time is estimated.
//!
//! Marks alone are not enough. They do not name a node, and before Linux 6.13 the kernel's time of
//! files advances only every few milliseconds, in which many virtual seconds can pass.
//!
//! Times are nanoseconds since 1970.

use core::sync::atomic::Ordering::{Acquire, Release};
use core::sync::atomic::{AtomicI64, AtomicU64};

use crate::disks::FileId;

/// The file in the cluster's directory that contains the [`Ledger`].
pub const LEDGER: &str = "ledger";

/// The virtual nanoseconds by which an estimated time can be late.
pub const MARK_INTERVAL: i64 = 100_000_000;

const MARKS: usize = 1 << 13;
const BUCKETS: usize = 1 << 10;
const FILES_IN_BUCKET: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileTime {
    Access,
    Modification,
    Change,
    Birth,
}

#[derive(Debug)]
#[repr(C)]
pub struct Ledger {
    /// The nanoseconds that the starts of processes have added to all programs' clocks.
    pub start_costs: AtomicU64,
    /// The kernel's time when the cluster was created.
    pub began: AtomicI64,
    /// The number of marks so far, of which the ring `marks` has the latest.
    marked: AtomicU64,
    /// Each has a kernel's time, and the virtual time up to which all earlier changes were made.
    marks: [Pair; MARKS],
    files: [[Entry; FILES_IN_BUCKET]; BUCKETS],
}

#[derive(Debug)]
#[repr(C)]
struct Pair {
    kernel: AtomicI64,
    shown: AtomicI64,
}

impl Pair {
    fn set(&self, kernel: i64, shown: i64) {
        self.shown.store(shown, Release);
        self.kernel.store(kernel, Release);
    }
}

#[derive(Debug)]
#[repr(C)]
struct Entry {
    /// A hash of the file's id, or 0 if the entry is unused.
    key: AtomicU64,
    times: [Pair; 4],
}

impl Entry {
    /// Orders entries by age, except that those come last whose mtime a program may have set.
    fn worth(&self) -> (bool, i64) {
        let [_, modified, changed, _] = &self.times;
        let may_be_set = modified.shown.load(Acquire) != changed.shown.load(Acquire);
        (may_be_set, changed.kernel.load(Acquire))
    }
}

impl Ledger {
    /// Records that a time of a file is to be shown as `shown`, until the kernel's time is later
    /// than `kernel`. In a full bucket, the file replaces the one that is easiest to estimate.
    pub fn record(&self, file: FileId, time: FileTime, kernel: i64, shown: i64) {
        let (key, bucket) = self.bucket(file);
        let known = bucket.iter().find(|entry| entry.key.load(Acquire) == key);
        let entry = known.unwrap_or_else(|| {
            let spare = bucket.iter().min_by_key(|entry| entry.worth());
            let spare = spare.unwrap_or(&bucket[0]);
            spare.times.iter().for_each(|pair| pair.set(0, 0));
            spare.key.store(key, Release);
            spare
        });
        entry.times[time as usize].set(kernel, shown);
    }

    /// Returns what was recorded for a time of a file, unless `kernel`, the kernel's present value,
    /// shows that the time has changed since.
    #[must_use]
    pub fn recorded(&self, file: FileId, time: FileTime, kernel: i64) -> Option<i64> {
        let (key, bucket) = self.bucket(file);
        let entry = bucket.iter().find(|entry| entry.key.load(Acquire) == key)?;
        let pair = &entry.times[time as usize];
        let latest = pair.kernel.load(Acquire);
        let is_current = kernel == latest || (self.began.load(Acquire)..latest).contains(&kernel);
        is_current.then(|| pair.shown.load(Acquire))
    }

    fn bucket(&self, (device, inode): FileId) -> (u64, &[Entry; FILES_IN_BUCKET]) {
        const GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;
        let key = (inode ^ device.reverse_bits()).wrapping_mul(GOLDEN_RATIO);
        (key, &self.files[(key >> (64 - BUCKETS.ilog2())) as usize])
    }

    /// Notes that all changes before the kernel's time `kernel` were made by the virtual time `now`.
    pub fn mark(&self, kernel: i64, now: i64) {
        let count = self.marked.load(Acquire);
        self.marks[count as usize % MARKS].set(kernel, now);
        self.marked.store(count.wrapping_add(1), Release);
    }

    /// Returns the virtual time of the first mark after the kernel's time `kernel`, if there is one.
    #[must_use]
    pub fn estimate(&self, kernel: i64) -> Option<i64> {
        let count = self.marked.load(Acquire) as usize;
        // Once the ring is full, its older part lies behind the newest mark.
        let (newer, older) = self.marks[..count.min(MARKS)].split_at(count % MARKS);
        let is_past = |mark: &Pair| mark.kernel.load(Acquire) <= kernel;
        let mut parts = [older, newer].into_iter();
        let next = parts.find_map(|marks| marks.get(marks.partition_point(is_past)))?;
        Some(next.shown.load(Acquire))
    }
}
