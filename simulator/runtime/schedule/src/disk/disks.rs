//! The disks of all nodes, and the requests of their programs. Times are virtual nanoseconds.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use quorate_preload_protocol::disks::{DiskAction, DiskRequest, FileUse, UNAFFECTED};
use quorate_preload_protocol::programs::{FILES, NODE_PREFIX, NOT_PRELOADED, Obstacle};
use quorate_random::Rng;

use super::failing_disk::{FailingDisk, Hit};
use super::loss::{Loss, stream};
use super::node_disk::{Disk, INTERVAL};
use super::tree::Tree;

/// What has happened to a node's disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A power cut has changed a path below the node's directory.
    Lost(PathBuf, Loss),
    /// An error has hit a file for the first time. The call has written this many bytes of those, or has failed.
    Failed(PathBuf, Option<(u64, u64)>),
}

/// The disks of a cluster.
#[derive(Debug, Default)]
pub struct Disks {
    cluster: PathBuf,
    /// The seed of all choices.
    pub seed: u64,
    /// For each node, the directories below its own that are in memory on a real machine.
    pub volatile: BTreeMap<u32, Vec<PathBuf>>,
    /// What has happened and has not been taken, each with its time and node.
    pub events: Vec<(u64, u32, Event)>,
    /// The nodes of the syncs that have begun and have not been taken.
    pub syncs: Vec<u32>,
    /// Whether any node had a file when it lost its power; `None` before the first power cut.
    pub had_files: Option<bool>,
    /// Present while power cuts lose writes.
    all: Option<BTreeMap<u32, Disk>>,
    /// The syncs that wait for [`Self::begin_syncs`], with their processes.
    deferred: Vec<(u32, DiskRequest)>,
    now: u64,
    /// For each node: the number of its power cuts, its last error once a call has met that, and when a call last failed.
    cuts: BTreeMap<u32, u64>,
    errors: BTreeMap<u32, FailingDisk>,
    failed_at: BTreeMap<u32, u64>,
    /// The nodes whose last error is a lack of space.
    full: BTreeSet<u32>,
    failure: Option<String>,
}

impl Disks {
    /// The disks of the cluster with this directory. They lose nothing.
    #[must_use]
    pub fn new(cluster: &Path) -> Self {
        Self {
            cluster: cluster.to_owned(),
            ..Self::default()
        }
    }

    /// Says whether power cuts lose writes from now on. If they begin to, the disks have all that was written so far.
    pub fn set_losing(&mut self, is_losing: bool) {
        if is_losing != self.all.is_some() {
            self.all = is_losing.then(BTreeMap::new);
            self.on_each(|disk| disk.sync_all(0));
            self.advance(self.now);
        }
    }

    /// Lets time pass. Programs have not run at the new time yet.
    pub fn advance(&mut self, now: u64) {
        if self.all.is_some() && now / INTERVAL != self.now / INTERVAL {
            let before = self.now;
            self.on_each(|disk| disk.write_back(before, now));
        }
        self.now = now;
        let disks = self.all.iter_mut().flat_map(BTreeMap::values_mut);
        disks.for_each(|disk| disk.advance(now));
    }

    /// Handles the message of a process, and returns the reply if it has one.
    pub fn handle(&mut self, process: u32, request: DiskRequest) -> Option<u64> {
        let DiskRequest { node, action } = request;
        match action {
            DiskAction::WillUse((device, number), usage) => {
                return Some(self.fail(node, Some(device), &[number], usage));
            }
            DiskAction::WillSyncMapping(range) => {
                let inodes = mapped_inodes(process, range).unwrap_or_default();
                return Some(self.fail(node, None, &inodes, FileUse::Sync));
            }
            DiskAction::Syncs { .. }
            | DiskAction::SyncsMapping { .. }
            | DiskAction::SyncsAll { .. } => {
                self.syncs.push(node);
                self.deferred.push((process, request));
            }
            _ => self.apply(process, request),
        }
        matches!(action, DiskAction::WillReplace { .. }).then_some(0)
    }

    /// Begins the requested syncs. The caller has passed on all messages so far: a change that another thread has made before
    /// a sync may arrive after it.
    pub fn begin_syncs(&mut self) {
        for (process, request) in std::mem::take(&mut self.deferred) {
            self.apply(process, request);
        }
    }

    fn apply(&mut self, process: u32, DiskRequest { node, action }: DiskRequest) {
        self.on(node, |disk| {
            match action {
                DiskAction::Changed(file, change) => disk.change(file, change),
                DiskAction::WillReplace { file, start, end } => disk.save(file, start..end)?,
                DiskAction::Syncs { file, until } => disk.sync(file, until)?,
                DiskAction::SyncsAll { until } => disk.sync_all(until)?,
                DiskAction::SyncsMapping { range, until } => match mapped_inodes(process, range) {
                    Some(inodes) => disk.sync_numbers(&inodes, until)?,
                    None => disk.sync_all(until)?,
                },
                DiskAction::HidesSyncs(file, syncs) => disk.hide_syncs(file, syncs)?,
                DiskAction::FindsEmpty(file) => disk.find_empty(file),
                DiskAction::WillUse(..) | DiskAction::WillSyncMapping(_) => {}
            }
            Ok(())
        });
    }

    /// Takes note that a node's disk begins to fail with this `errno`.
    pub fn begin_error(&mut self, node: u32, error: i32) {
        self.errors.remove(&node);
        self.full.remove(&node);
        self.full.extend((error == libc::ENOSPC).then_some(node));
    }

    /// When a call has last failed because of a node's disk.
    #[must_use]
    pub fn failed_at(&self, node: u32) -> Option<u64> {
        self.failed_at.get(&node).copied()
    }

    /// Lets a node lose writes, after its programs have been halted. Only paths below its directory that `may_suffer` change.
    pub fn cut_power(&mut self, node: u32, may_suffer: impl FnMut(&Path) -> bool) {
        if self.all.is_none() {
            return;
        }
        self.examine_programs();
        let number = self.cuts.entry(node).or_default();
        *number += 1;
        let seed = Rng::new(self.seed ^ u64::from(node) << 32).next_u64() ^ *number;
        let losses = self
            .on(node, |disk| disk.cut_power(seed, may_suffer))
            .flatten();
        self.on(node, Disk::restart);
        self.had_files = self.had_files.max(Some(losses.is_some()));
        let losses = losses.into_iter().flatten();
        let events = losses.map(|(path, loss)| (self.now, node, Event::Lost(path, loss)));
        self.events.extend(events);
    }

    /// Fails if a program has run whose syncs cannot be seen, so that it would lose what it has synced.
    pub fn examine_programs(&mut self) {
        if self.all.is_none() {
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

    /// Why the disks no longer behave as they should. The run cannot continue then.
    #[must_use]
    pub fn failure(&self) -> Option<&str> {
        self.failure.as_deref()
    }

    /// Calls `act` with the disk of each node that has a directory.
    fn on_each(&mut self, act: impl Fn(&mut Disk) -> io::Result<()>) {
        self.examine_programs();
        let entries = fs::read_dir(self.cluster.join(FILES)).into_iter().flatten();
        for entry in entries.flatten() {
            let name = entry.file_name();
            let id = name
                .to_str()
                .and_then(|name| name.strip_prefix(NODE_PREFIX));
            if let Some(node) = id.and_then(|id| id.parse().ok()) {
                self.on(node, &act);
            }
        }
    }

    /// The reply to a program that is about to use a file while its node's disk fails.
    fn fail(&mut self, node: u32, device: Option<u64>, numbers: &[u64], usage: FileUse) -> u64 {
        let disk = match self.errors.remove(&node) {
            Some(disk) => Ok(disk),
            None => self
                .tree(node)
                .map(|tree| FailingDisk::new(tree, self.full.contains(&node))),
        };
        let hit = disk.and_then(|disk| {
            self.errors
                .entry(node)
                .or_insert(disk)
                .decide(device, numbers, usage)
        });
        let Some(Hit { path, is_first }) = self.checked("disk_error", node, hit).flatten() else {
            return UNAFFECTED;
        };
        self.failed_at.insert(node, self.now);
        if !is_first {
            return 0;
        }
        let size = match usage {
            FileUse::Write { start, end } => end.saturating_sub(start),
            FileUse::WholeWrite { .. } | FileUse::Sync => 0,
        };
        let mut rng = stream(self.seed ^ self.now, &path);
        let part = (size > 1 && rng.one_in(2)).then(|| (1 + rng.below(size - 1), size));
        self.events
            .push((self.now, node, Event::Failed(path, part)));
        part.map_or(0, |(written, _)| written)
    }

    fn tree(&self, node: u32) -> io::Result<Tree> {
        let directory = self
            .cluster
            .join(FILES)
            .join(format!("{NODE_PREFIX}{node}"));
        Tree::open(
            &directory,
            self.volatile.get(&node).cloned().unwrap_or_default(),
        )
    }

    /// Calls `act` with a node's disk, if power cuts lose writes and the node has a directory.
    fn on<R>(&mut self, node: u32, act: impl FnOnce(&mut Disk) -> io::Result<R>) -> Option<R> {
        let mut all = self.all.take_if(|_| self.failure.is_none())?;
        let disk = match all.entry(node) {
            Entry::Occupied(known) => Some(known.into_mut()),
            Entry::Vacant(new) => self
                .checked("lose_writes", node, self.tree(node))
                .map(|tree| new.insert(Disk::new(tree))),
        };
        let result = disk.and_then(|disk| self.checked("lose_writes", node, act(disk)));
        self.all = Some(all);
        result
    }

    /// Keeps an error as the [failure](Self::failure). A node on which no program has run has no directory, and that is none.
    fn checked<R>(&mut self, key: &str, node: u32, result: io::Result<R>) -> Option<R> {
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

/// The inode numbers of the files that a process has mapped between two addresses; `None` if it may not be examined. Some
/// file systems show another device there than `stat` does.
fn mapped_inodes(process: u32, (start, end): (u64, u64)) -> Option<Vec<u64>> {
    let maps = fs::read(format!("/proc/{process}/maps")).ok()?;
    let inode = |line: &str| {
        let mut fields = line.split_whitespace();
        let (from, to) = fields.next()?.split_once('-')?;
        let [from, to] = [from, to].map(|address| u64::from_str_radix(address, 16).ok());
        (from? < end && start < to?).then_some(fields.nth(3)?.parse().ok()?)
    };
    Some(
        String::from_utf8_lossy(&maps)
            .lines()
            .filter_map(inode)
            .collect(),
    )
}
