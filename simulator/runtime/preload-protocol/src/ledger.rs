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

/// The file that contains the [`Overflow`]. It is empty until a program needs it.
pub const OVERFLOW: &str = "ledger-overflow";

/// The virtual nanoseconds by which an estimated time can be late.
pub const MARK_INTERVAL: i64 = 100_000_000;

const MARKS: usize = 1 << 13;

type Bucket = [Entry; 8];

/// Room for the files that do not fit into the [`Ledger`], which is small because all programs map it.
pub type Overflow = [Bucket; 1 << 15];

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
    /// The nanoseconds that programs have added to all their clocks, so that readings differ.
    pub costs: AtomicI64,
    /// The kernel's time when the cluster was created.
    pub began: AtomicI64,
    /// The number of source ports that programs have taken on the nodes' own networks.
    pub ports: AtomicU64,
    /// The number of marks so far, of which the ring `marks` has the latest.
    marked: AtomicU64,
    /// Each has a kernel's time, and the virtual time, with the costs, by which all earlier changes were made.
    marks: [Pair; MARKS],
    files: [Bucket; 1 << 10],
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
pub struct Entry {
    /// A hash of the file's id, or 0 if the entry is unused.
    key: AtomicU64,
    /// The virtual time, with the costs, of the last recorded change, or 0 if all times are estimates.
    pub changed_at: AtomicI64,
    times: [Pair; 4],
}

impl Entry {
    /// Records that a time is to be shown as `shown`, until the kernel's time is later than `kernel`.
    pub fn record(&self, time: FileTime, kernel: i64, shown: i64) {
        self.times[time as usize].set(kernel, shown);
    }

    /// Returns the last record of a time, which may be outdated.
    #[must_use]
    pub fn last(&self, time: FileTime) -> i64 {
        self.times[time as usize].shown.load(Acquire)
    }
}

/// The place of one file in the ledger or its overflow.
#[derive(Clone, Copy, Debug)]
pub struct Slot<'a> {
    key: u64,
    bucket: &'a Bucket,
    began: i64,
}

impl<'a> Slot<'a> {
    #[must_use]
    pub fn known(self) -> Option<&'a Entry> {
        self.bucket
            .iter()
            .find(|entry| entry.key.load(Acquire) == self.key)
    }

    /// Returns the file's entry. A new one replaces the one with the oldest change.
    #[must_use]
    pub fn claim(self) -> &'a Entry {
        self.known().unwrap_or_else(|| {
            let age = |it: &&Entry| (it.changed_at.load(Acquire), it.last(FileTime::Change));
            let spare = self
                .bucket
                .iter()
                .min_by_key(age)
                .unwrap_or(&self.bucket[0]);
            spare.times.iter().for_each(|pair| pair.set(0, 0));
            spare.changed_at.store(0, Release);
            spare.key.store(self.key, Release);
            spare
        })
    }

    /// Returns what was recorded for a time, unless `kernel`, the kernel's present value, shows that
    /// the time has changed since.
    #[must_use]
    pub fn recorded(self, time: FileTime, kernel: i64) -> Option<i64> {
        let pair = &self.known()?.times[time as usize];
        let latest = pair.kernel.load(Acquire);
        let is_current = kernel == latest || (self.began..latest).contains(&kernel);
        is_current.then(|| pair.shown.load(Acquire))
    }
}

impl Ledger {
    /// Returns the place of a file. `overflow` is called only if it would replace a recorded change.
    pub fn slot<'a>(
        &'a self,
        (device, inode): FileId,
        overflow: impl FnOnce() -> Option<&'a Overflow>,
    ) -> Slot<'a> {
        const GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;
        let key = (inode ^ device.reverse_bits()).wrapping_mul(GOLDEN_RATIO);
        let among = |all: &'a [Bucket]| Slot {
            key,
            bucket: &all[(key >> (64 - all.len().ilog2())) as usize],
            began: self.began.load(Acquire),
        };
        let own = among(&self.files);
        let is_usable =
            |it: &Entry| it.key.load(Acquire) == key || it.changed_at.load(Acquire) == 0;
        if own.bucket.iter().any(is_usable) {
            return own;
        }
        overflow().map_or(own, |all| among(all))
    }

    /// Notes that all changes before the kernel's time `kernel` were made by the virtual time `now`.
    pub fn mark(&self, kernel: i64, now: i64) {
        let count = self.marked.load(Acquire);
        self.marks[count as usize % MARKS].set(kernel, now + self.costs.load(Acquire));
        self.marked.store(count.wrapping_add(1), Release);
    }

    /// Returns the time of the first mark after the kernel's time `kernel`, if there is one.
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
