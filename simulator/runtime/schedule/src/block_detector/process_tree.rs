//! Finds the threads and descendants of the programs.
//!
//! The lists of threads and children in `/proc` are cached. They are read again when they may have
//! changed, mainly when the kernel has assigned a new pid or a thread has exited.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt as _;

use quorate_ipc::server::Shortage;

use super::{BlockDetector, Hints, SPINNING_LIMIT, WatchedProcess, WatchedThread};
use crate::ids::ThreadId;
use crate::process::threads;
use crate::thread_state::{Thread, ThreadState, read_from};

/// The number of threads from which `skip_foreign_ids` checks each new pid, to avoid a needless
/// rescan. With fewer threads, all are simply examined again whenever any process starts on the
/// host.
const MANY_THREADS: usize = 100;

impl BlockDetector {
    /// Returns whether the cached list of threads still covers exactly the given processes and
    /// their descendants.
    pub(super) fn is_complete(&self, processes: &[u32]) -> bool {
        let is_known = |id: &u32| self.processes.contains_key(id) || self.roots.contains(id);
        processes.iter().all(is_known)
            && self
                .roots
                .iter()
                .all(|root| processes.binary_search(root).is_ok())
            && self.is_cache_current()
    }

    /// Returns whether the kernel has created no thread or process since the thread lists were
    /// cached.
    pub(super) fn is_cache_current(&self) -> bool {
        self.complete_at.is_some() && self.complete_at == self.last_pid.as_ref().and_then(read_from)
    }

    /// Avoids a rescan when only unrelated processes have started on the host: marks the cached
    /// lists as current if no pid assigned since the last scan belongs to the programs. Returns
    /// `None` if a rescan is needed, or if there are so few threads that the test does not pay.
    pub(super) fn skip_foreign_ids(&mut self) -> Option<()> {
        let threads: usize = self.processes.values().map(|it| it.threads.len()).sum();
        if threads < MANY_THREADS {
            return None;
        }
        let text = read_from(self.last_pid.as_ref()?)?;
        let seen: u32 = self.complete_at.as_ref()?.trim().parse().ok()?;
        let last: u32 = text.trim().parse().ok()?;
        // Give up if the kernel's pids have wrapped around.
        let count = last.checked_sub(seen)? as usize;
        if count > threads || (seen + 1..=last).any(|id| self.may_be_related(id)) {
            return None;
        }
        self.complete_at = Some(text);
        Some(())
    }

    /// Returns whether a newly assigned pid may be a thread or a child of a program or of the
    /// simulator.
    fn may_be_related(&self, id: u32) -> bool {
        let status = match std::fs::read(format!("/proc/{id}/status")) {
            Ok(status) => status,
            Err(error) => return !has_exited(&error),
        };
        String::from_utf8_lossy(&status)
            .lines()
            .filter_map(|line| line.strip_prefix("Tgid:").or(line.strip_prefix("PPid:")))
            .filter_map(|owner| owner.trim().parse().ok())
            .any(|owner| owner == std::process::id() || self.contains(owner))
    }

    /// Determines whether all threads of `processes` and their descendants are blocked, by
    /// rescanning them at most twice. Returns true once a scan finds the same threads as the
    /// previous scan, and no thread has run in between.
    pub(super) fn all_are_blocked(&mut self, processes: &[u32], hints: Hints<'_>) -> bool {
        self.complete_at = None;
        for _ in 0..2 {
            let last_pid = self.last_pid.as_ref().and_then(read_from);
            // `None`: a thread runs, or the walk has failed. `Some(false)`: walk again.
            match self.walk_trees(processes, hints) {
                None => return false,
                Some(false) => {}
                Some(true) => {
                    // Examine the threads again: a thread may have run and reaped a child just
                    // before its list of children was read.
                    let mut all = self.all_threads().into_iter();
                    let is_blocked = all.all(|id| self.examine(id, hints) == ThreadState::Blocked);
                    self.complete_at = last_pid.filter(|_| is_blocked);
                    return is_blocked;
                }
            }
        }
        false
    }

    /// Abandons a scan after an error, and records which resource, such as file descriptors, was
    /// exhausted, if any. Always returns `None`, for the scan to return.
    fn give_up(&mut self, error: &io::Error) -> Option<bool> {
        let shortage = Shortage::of_errno(error.raw_os_error()?, "/proc".as_ref());
        self.shortage = self.shortage.take().or(shortage);
        None
    }

    /// Examines each thread of `processes` and their descendants once, and updates the cached
    /// process trees. Returns whether the set of threads is unchanged and none has run since the
    /// last walk, or `None` if a thread is running or the walk fails.
    fn walk_trees(&mut self, processes: &[u32], hints: Hints<'_>) -> Option<bool> {
        let mut unchanged = true;
        let mut found = BTreeSet::new();
        let mut descendants = BTreeSet::<u32>::new();
        // The processes still to visit, each with its parent.
        let mut next = Vec::from_iter(processes.iter().map(|&id| (id, None)));
        while let Some((id, parent)) = next.pop() {
            let process = match self.processes.entry(id) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => match WatchedProcess::open(id) {
                    Ok(process) => {
                        self.dirty.processes.insert(id);
                        new.insert(process)
                    }
                    Err(error) if has_exited(&error) => continue,
                    Err(error) => return self.give_up(&error),
                },
            };
            process.parent = parent.or(process.parent);
            if !found.insert(id) {
                continue;
            }
            let threads: Vec<_> = self.processes.get(&id)?.ids(id).collect();
            for thread in threads {
                match self.examine(thread, hints) {
                    ThreadState::Running => return None,
                    ThreadState::HasRun => unchanged = false,
                    ThreadState::Blocked => {}
                }
            }
            // In a seeded run, only a process that may have run can have new threads or children.
            if hints.turns.is_none() || self.dirty.processes.contains(&id) {
                unchanged &= self.read_lists(id, hints)?;
            }
            let children = &self.processes.get(&id)?.children;
            descendants.extend(children);
            next.extend(children.iter().map(|&child| (child, Some(id))));
        }
        // Stop watching the processes that the walk has not reached.
        let before = self.processes.len();
        let dropped = self.processes.keys().filter(|id| !found.contains(id));
        self.ran.extend(dropped.map(|id| (*id, false)));
        self.processes.retain(|id, _| found.contains(id));
        self.roots = processes.to_vec();
        self.roots.retain(|root| !descendants.contains(root));
        Some(unchanged && self.processes.len() == before)
    }

    /// Reads a process's lists of threads and children from `/proc` again, and examines the new
    /// threads. Its known threads must be blocked, so that they have finished creating others.
    /// Returns whether no thread is new, or `None` if a new thread is running or reading fails.
    fn read_lists(&mut self, id: u32, hints: Hints<'_>) -> Option<bool> {
        let new = match self.processes.get_mut(&id)?.update_threads(id) {
            Ok(new) => new,
            Err(error) => return self.give_up(&error),
        };
        for &thread in &new {
            let thread = ThreadId {
                process: id,
                thread,
            };
            if self.examine(thread, hints) == ThreadState::Running {
                return None;
            }
        }
        let process = self.processes.get_mut(&id)?;
        process.children = process
            .threads
            .values()
            .flat_map(|one| one.thread.children())
            .collect();
        Some(new.is_empty())
    }
}

impl WatchedProcess {
    fn open(id: u32) -> io::Result<Self> {
        Ok(Self {
            task: File::open(format!("/proc/{id}/task"))?,
            threads: BTreeMap::new(),
            parent: None,
            children: Vec::new(),
        })
    }

    pub(super) fn ids(&self, id: u32) -> impl Iterator<Item = ThreadId> {
        self.threads.keys().map(move |&thread| ThreadId {
            process: id,
            thread,
        })
    }

    /// Forgets the exited threads, starts watching the new threads, and returns the ids of the new
    /// threads.
    fn update_threads(&mut self, id: u32) -> io::Result<Vec<u32>> {
        // Drop exited threads first, or the thread count would hide a new thread that has replaced
        // an exited one.
        self.threads.retain(|_, watched| !watched.thread.is_gone());
        // The directory `task` has two links, plus one for each thread.
        if self.task.metadata()?.nlink() == 2 + self.threads.len() as u64 {
            return Ok(Vec::new());
        }
        let mut new = threads(id);
        new.retain(|thread| !self.threads.contains_key(thread));
        for &thread in &new {
            match Thread::open(id, thread) {
                Ok(opened) => {
                    let watched = WatchedThread {
                        thread: opened,
                        spinning_limit: SPINNING_LIMIT,
                        waits_by_wall_clock: false,
                    };
                    self.threads.insert(thread, watched);
                }
                Err(error) if has_exited(&error) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(new)
    }
}

fn has_exited(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::ENOENT | libc::ESRCH))
}
