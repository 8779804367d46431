//! Passes the programs' reports about writes and syncs to the disks of their nodes, and collects
//! the effects of disk faults for the event log.
//!
//! The two faults are independent. While power cuts lose writes (`lose_writes`), each node has a
//! `Disk` that tracks what is durable. During a disk error (`disk_error`), a `FailingDisk` decides
//! which calls fail. Times are virtual nanoseconds.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use quorate_preload_protocol::disks::{DiskAction, DiskRequest, FileUse, UNAFFECTED};
use quorate_preload_protocol::programs::{FILES, NODE_PREFIX, NOT_PRELOADED, Obstacle};
use quorate_random::Rng;

use super::failing_disk::{FailedCall, FailingDisk};
use super::loss::{Loss, rng_for_path};
use super::node_disk::{Disk, WRITEBACK_INTERVAL};
use super::tree::Tree;
use crate::file_times::FileTimes;

/// The effect of a power cut or a disk error on one path below a node's directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    Lost(PathBuf, Loss),
    /// A disk error has affected the file for the first time. For a short write, the pair contains
    /// the numbers of written and requested bytes. With `None`, the call has failed completely.
    Failed(PathBuf, Option<(u64, u64)>),
}

/// The simulated disks of all nodes of a cluster.
#[derive(Debug, Default)]
pub struct Disks {
    file_times: Option<Rc<FileTimes>>,
    /// The cluster's directory, below which each node has a directory for its files.
    cluster: PathBuf,
    /// The seed that decides what power cuts lose, and which failing writes are short.
    pub(crate) seed: u64,
    /// For each node, the subdirectories that are in memory on a real machine, such as `run`, and
    /// so are not part of the disk.
    pub volatile: BTreeMap<u32, Vec<PathBuf>>,
    /// The effects that the caller has yet to take and log, each with its time and its node id.
    pub events: Vec<(u64, u32, Event)>,
    /// One node id for each sync, such as `fsync`, that a program has begun. The event loop empties
    /// this list, and counts each entry as an `fsync` event of the scenario.
    pub syncs: Vec<u32>,
    /// Whether any node had a regular file when it lost its power; `None` before the first power
    /// cut under `lose_writes`.
    pub had_files: Option<bool>,
    /// What is durable on each node's disk, by node id; `None` while power cuts lose no writes.
    tracked: Option<BTreeMap<u32, Disk>>,
    /// The reported syncs, each with the caller's pid. `begin_syncs` starts them once all earlier
    /// writes are known.
    deferred: Vec<(u32, DiskRequest)>,
    now: u64,
    /// The number of power cuts of each node so far, which gives each cut a seed of its own.
    power_cuts: BTreeMap<u32, u64>,
    /// The state of each node's latest disk error. It is created when a program first writes or
    /// syncs during that error.
    failing: BTreeMap<u32, FailingDisk>,
    /// For each node, the time at which a call last failed because of a disk error.
    failed_at: BTreeMap<u32, u64>,
    /// The nodes whose latest disk error is a lack of space (`ENOSPC`).
    full: BTreeSet<u32>,
    /// The first problem that keeps the simulator from simulating the disks correctly.
    failure: Option<String>,
}

impl Disks {
    /// Creates the disks of the cluster that has this directory. Power cuts lose nothing until
    /// [`Self::set_lose_writes`] is called.
    pub(crate) fn new(cluster: &Path, file_times: Rc<FileTimes>) -> Self {
        Self {
            file_times: Some(file_times),
            cluster: cluster.to_owned(),
            ..Self::default()
        }
    }

    /// Sets whether power cuts lose unsynced writes from now on. When losing is turned on,
    /// everything written so far counts as durable.
    pub fn set_lose_writes(&mut self, is_losing: bool) {
        if is_losing != self.tracked.is_some() {
            self.tracked = is_losing.then(BTreeMap::new);
            // A sync that ends at time 0 is complete as soon as the disks advance.
            self.with_each_disk(|disk| disk.sync_all(0));
            self.advance(self.now);
        }
    }

    /// Advances the disks to the time `now`, which completes syncs and may begin a periodic
    /// writeback. Call this before any program runs at the new time.
    pub fn advance(&mut self, now: u64) {
        if self.tracked.is_some() && now / WRITEBACK_INTERVAL != self.now / WRITEBACK_INTERVAL {
            let before = self.now;
            self.with_each_disk(|disk| disk.write_back(before, now));
        }
        self.now = now;
        let disks = self.tracked.iter_mut().flat_map(BTreeMap::values_mut);
        disks.for_each(|disk| disk.advance(now));
    }

    /// Handles a report of the preload library in `process` about a write, a sync or another use of
    /// a file. Returns the reply if the process is waiting for one.
    pub fn handle(&mut self, process: u32, request: DiskRequest) -> Option<u64> {
        let DiskRequest { node, action } = request;
        match action {
            DiskAction::WillUse((device, number), usage) => {
                return Some(self.reply_while_failing(node, Some(device), &[number], usage));
            }
            DiskAction::WillSyncMapping(range) => {
                let inodes = mapped_inodes(process, range).unwrap_or_default();
                return Some(self.reply_while_failing(node, None, &inodes, FileUse::Sync));
            }
            DiskAction::WillFlush(file) => {
                let is_durable =
                    self.with_disk(node, |disk| disk.sync_if_unchanged(file)) == Some(true);
                self.syncs.extend(is_durable.then_some(node));
                return Some(is_durable.into());
            }
            DiskAction::Syncs { .. }
            | DiskAction::SyncsMapping { .. }
            | DiskAction::SyncsAll { .. } => {
                self.syncs.push(node);
                self.deferred.push((process, request));
            }
            _ => self.apply(process, request),
        }
        // This reply only tells the program that the old bytes have been saved.
        matches!(action, DiskAction::WillReplace { .. }).then_some(0)
    }

    /// Begins the syncs that programs have requested. Call this after all pending messages have
    /// been handled, because the report of a change that one thread has made before a sync may
    /// arrive after another thread's report of the sync.
    pub fn begin_syncs(&mut self) {
        for (process, request) in std::mem::take(&mut self.deferred) {
            self.apply(process, request);
        }
    }

    /// Updates a node's disk with an operation that `process` has reported. Does nothing unless
    /// power cuts lose writes.
    fn apply(&mut self, process: u32, DiskRequest { node, action }: DiskRequest) {
        self.with_disk(node, |disk| {
            match action {
                DiskAction::Changed(file, change) => disk.change(file, change),
                DiskAction::WillReplace { file, start, end } => disk.save(file, start..end)?,
                DiskAction::Syncs { file, until } => disk.sync(file, until)?,
                DiskAction::SyncsAll { until } => disk.sync_all(until)?,
                DiskAction::SyncsMapping { range, until } => match mapped_inodes(process, range) {
                    Some(inodes) => disk.sync_inode_numbers(&inodes, until)?,
                    // The mapped files are unknown, so keep everything.
                    None => disk.sync_all(until)?,
                },
                DiskAction::HidesSyncs(file, syncs) => disk.hide_syncs(file, syncs)?,
                DiskAction::FindsEmpty(file) => disk.note_empty(file),
                DiskAction::WillUse(..)
                | DiskAction::WillSyncMapping(_)
                | DiskAction::WillFlush(_) => {}
            }
            Ok(())
        });
    }

    /// Records that a node's disk begins to fail with the `errno` `error`, and forgets which files
    /// the previous error has affected.
    pub fn begin_error(&mut self, node: u32, error: i32) {
        self.failing.remove(&node);
        self.full.remove(&node);
        if error == libc::ENOSPC {
            self.full.insert(node);
        }
    }

    /// Returns the time at which a call last failed because of an error of this node's disk.
    #[must_use]
    pub fn failed_at(&self, node: u32) -> Option<u64> {
        self.failed_at.get(&node).copied()
    }

    /// Rewrites a node's directory so that unsynced writes may be lost. Does nothing unless
    /// `lose_writes` is on. Halt the node's programs first. `may_lose` says which paths below the
    /// node's directory may lose something.
    pub fn cut_power(&mut self, node: u32, may_lose: impl FnMut(&Path) -> bool) {
        if self.tracked.is_none() {
            return;
        }
        self.examine_programs();
        let number = self.power_cuts.entry(node).or_default();
        *number += 1;
        let node_seed = self.seed ^ (u64::from(node) << 32);
        let seed = Rng::new(node_seed).next_u64() ^ *number;
        let losses = self
            .with_disk(node, |disk| disk.cut_power(seed, may_lose))
            .flatten();
        self.with_disk(node, Disk::restart);
        // `None` sorts before `Some(false)` and `Some(true)`, so a true result stays.
        self.had_files = self.had_files.max(Some(losses.is_some()));
        let losses = losses.into_iter().flatten();
        let events = losses.map(|(path, loss)| (self.now, node, Event::Lost(path, loss)));
        self.events.extend(events);
    }

    /// Checks that the preload library can see the syncs of all programs that have run, if power
    /// cuts lose unsynced writes. If not, records a [failure](Self::failure()) that ends the run,
    /// because such a program would lose data that it has synced.
    pub fn examine_programs(&mut self) {
        if self.tracked.is_none() {
            return;
        }
        let file = fs::read(self.cluster.join(NOT_PRELOADED)).unwrap_or_default();
        if let Some((obstacle, path)) = Obstacle::entries(&file).next() {
            self.failure.get_or_insert(format!(
                "lose_writes: the syncs of {} cannot be seen, because {}",
                String::from_utf8_lossy(path),
                obstacle.reason()
            ));
        }
    }

    /// Returns the reason why the disks cannot be simulated correctly, if there is one. The run
    /// cannot continue then.
    #[must_use]
    pub fn failure(&self) -> Option<&str> {
        self.failure.as_deref()
    }

    /// Calls `act` with the disk of each node that has a directory, if power cuts lose writes.
    fn with_each_disk(&mut self, act: impl Fn(&mut Disk) -> io::Result<()>) {
        self.examine_programs();
        let entries = fs::read_dir(self.cluster.join(FILES)).into_iter().flatten();
        for entry in entries.flatten() {
            let name = entry.file_name();
            let id = name
                .to_str()
                .and_then(|name| name.strip_prefix(NODE_PREFIX));
            if let Some(node) = id.and_then(|id| id.parse().ok()) {
                self.with_disk(node, &act);
            }
        }
    }

    /// Decides the outcome of a write or sync during a disk error. Returns `UNAFFECTED` if the call
    /// may proceed, 0 if it fails, or the number of bytes of a short write. `device` and the inode
    /// `numbers` identify the file.
    fn reply_while_failing(
        &mut self,
        node: u32,
        device: Option<u64>,
        numbers: &[u64],
        usage: FileUse,
    ) -> u64 {
        let result = self.decide_call(node, device, numbers, usage);
        let failed = self.record_failure("disk_error", node, result).flatten();
        let Some(FailedCall { path, is_first }) = failed else {
            return UNAFFECTED;
        };
        self.failed_at.insert(node, self.now);
        if !is_first {
            return 0;
        }
        // The first failure for a file is logged. If the call can write a part of its bytes, it
        // does so with a chance of one half.
        let size = match usage {
            FileUse::Write { start, end } => end.saturating_sub(start),
            FileUse::WholeWrite { .. } | FileUse::Sync => 0,
        };
        let mut rng = rng_for_path(self.seed ^ self.now, &path);
        let is_short = size > 1 && rng.one_in(2);
        let written = if is_short { 1 + rng.below(size - 1) } else { 0 };
        let event = Event::Failed(path, is_short.then_some((written, size)));
        self.events.push((self.now, node, event));
        written
    }

    /// Asks a node's failing disk whether a call fails. The first call of an error creates it.
    fn decide_call(
        &mut self,
        node: u32,
        device: Option<u64>,
        numbers: &[u64],
        usage: FileUse,
    ) -> io::Result<Option<FailedCall>> {
        let disk = match self.failing.remove(&node) {
            Some(disk) => disk,
            None => FailingDisk::new(self.tree(node)?, self.full.contains(&node)),
        };
        let disk = self.failing.entry(node).or_insert(disk);
        disk.decide(device, numbers, usage)
    }

    /// Opens the directory of a node for scanning.
    fn tree(&self, node: u32) -> io::Result<Tree> {
        let name = format!("{NODE_PREFIX}{node}");
        let volatile = self.volatile.get(&node).cloned().unwrap_or_default();
        Tree::open(&self.cluster.join(FILES).join(name), volatile)
    }

    /// Calls `act` with a node's disk. Returns `None` if power cuts lose no writes, if the node has
    /// no directory, or after any [failure](Self::failure).
    fn with_disk<R>(
        &mut self,
        node: u32,
        act: impl FnOnce(&mut Disk) -> io::Result<R>,
    ) -> Option<R> {
        if self.failure.is_some() {
            return None;
        }
        // Take the disks out for the duration of the call, so that `self` can record a failure.
        let file_times = self.file_times.clone()?;
        let mut tracked = self.tracked.take()?;
        let disk = match tracked.entry(node) {
            Entry::Occupied(known) => Some(known.into_mut()),
            Entry::Vacant(new) => self
                .record_failure("lose_writes", node, self.tree(node))
                .map(|tree| new.insert(Disk::new(tree, file_times))),
        };
        let result = disk.and_then(|disk| self.record_failure("lose_writes", node, act(disk)));
        self.tracked = Some(tracked);
        result
    }

    /// Returns the value of `result`, or stores its error as the [reason](Self::failure) why the
    /// run cannot continue. `key` is the scenario's setting that was being simulated, such as
    /// `lose_writes`. `ENOENT` is not stored, because a node on which no program has run has no
    /// directory.
    fn record_failure<R>(&mut self, key: &str, node: u32, result: io::Result<R>) -> Option<R> {
        match result {
            Err(error) if error.raw_os_error() != Some(libc::ENOENT) => {
                self.failure
                    .get_or_insert(format!("{key}: node {node}: {error}"));
                None
            }
            result => result.ok(),
        }
    }
}

/// Returns the inode numbers of the files that a process has mapped between two addresses, or
/// `None` if its memory map cannot be read. Device numbers are left out, because some file systems
/// show another device in the map than `stat` does.
fn mapped_inodes(process: u32, (start, end): (u64, u64)) -> Option<Vec<u64>> {
    let maps = crate::process::mappings(process).ok()?;
    // A line reads `7f10a000-7f10c000 rw-s 00000000 08:01 4711 /path`, where 4711 is the inode.
    let inode = |line: &str| {
        let mut fields = line.split_whitespace();
        let (from, to) = fields.next()?.split_once('-')?;
        let from = u64::from_str_radix(from, 16).ok()?;
        let to = u64::from_str_radix(to, 16).ok()?;
        let number: u64 = fields.nth(3)?.parse().ok()?;
        (from < end && start < to).then_some(number)
    };
    Some(maps.lines().filter_map(inode).collect())
}
