//! Finds the threads and descendants of the programs.
//!
//! Their lists are read again only if the kernel has assigned a process id since they were last read.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt as _;

use quorate_ipc::server::Shortage;

use super::{BlockDetector, Known, Process, SPINNING_LIMIT, WatchedThread};
use crate::process::threads;
use crate::thread_state::{State, Thread, read_from};
use crate::waits::ThreadId;

/// With this many threads, it is too slow to examine all of them whenever any process of the machine begins.
const MANY_THREADS: usize = 100;

impl BlockDetector {
    /// Whether the threads of the last examination are all that these processes and their descendants have.
    pub(super) fn is_complete(&self, processes: &[u32]) -> bool {
        let is_known = |id: &u32| self.processes.contains_key(id) || self.roots.contains(id);
        processes.iter().all(is_known)
            && self
                .roots
                .iter()
                .all(|root| processes.binary_search(root).is_ok())
            && self.is_as_complete()
    }

    /// Whether no thread or process has begun since the lists were read.
    pub(super) fn is_as_complete(&self) -> bool {
        self.complete_at.is_some() && self.complete_at == self.last_pid.as_ref().and_then(read_from)
    }

    /// Keeps the lists of many threads if none of the newly assigned ids is of the programs. `None` if they must be read.
    pub(super) fn skip_foreign_ids(&mut self) -> Option<()> {
        let threads: usize = self.processes.values().map(|it| it.threads.len()).sum();
        if threads < MANY_THREADS {
            return None;
        }
        let text = read_from(self.last_pid.as_ref()?)?;
        let seen: u32 = self.complete_at.as_ref()?.trim().parse().ok()?;
        let last: u32 = text.trim().parse().ok()?;
        // The ids wrap around.
        let count = last.checked_sub(seen)? as usize;
        if count > threads || (seen + 1..=last).any(|id| self.may_be_related(id)) {
            return None;
        }
        self.complete_at = Some(text);
        Some(())
    }

    /// Whether an id may be that of a thread or a child of a known process.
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

    /// Finds all threads and examines them, until they are those of the previous round and have not run.
    pub(super) fn all_are_blocked(&mut self, processes: &[u32], known: Known<'_>) -> bool {
        self.complete_at = None;
        for _ in 0..2 {
            let last_pid = self.last_pid.as_ref().and_then(read_from);
            match self.examine_family(processes, known) {
                None => return false,
                Some(false) => {}
                Some(true) => {
                    // A thread may have run, and reaped a child, before its children were read.
                    let mut all = self.known().into_iter();
                    let is_blocked = all.all(|id| self.examine(id, known) == State::Blocked);
                    self.complete_at = last_pid.filter(|_| is_blocked);
                    return is_blocked;
                }
            }
        }
        false
    }

    /// Ends an examination that has failed.
    fn give_up(&mut self, error: &io::Error) -> Option<bool> {
        let shortage = Shortage::of_errno(error.raw_os_error()?, "/proc".as_ref());
        self.shortage = self.shortage.take().or(shortage);
        None
    }

    /// Returns whether the threads are those of the last examination and have not run since, or `None` if one is running.
    fn examine_family(&mut self, processes: &[u32], known: Known<'_>) -> Option<bool> {
        let mut unchanged = true;
        let (mut found, mut descendants) = (BTreeSet::new(), BTreeSet::<u32>::new());
        let mut next = Vec::from_iter(processes.iter().map(|&id| (id, None)));
        while let Some((id, parent)) = next.pop() {
            let process = match self.processes.entry(id) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => match Process::open(id) {
                    Ok(process) => {
                        self.suspects.processes.insert(id);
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
                match self.examine(thread, known) {
                    State::Running => return None,
                    State::HasRun => unchanged = false,
                    State::Blocked => {}
                }
            }
            if known.turns.is_none() || self.suspects.processes.contains(&id) {
                unchanged &= self.read_lists(id, known)?;
            }
            let children = &self.processes.get(&id)?.children;
            descendants.extend(children);
            next.extend(children.iter().map(|&child| (child, Some(id))));
        }
        let before = self.processes.len();
        let dropped = self.processes.keys().filter(|id| !found.contains(id));
        self.ran.extend(dropped.map(|id| (*id, false)));
        self.processes.retain(|id, _| found.contains(id));
        self.roots = processes.to_vec();
        self.roots.retain(|root| !descendants.contains(root));
        Some(unchanged && self.processes.len() == before)
    }

    /// Finds the threads and children of a process whose known threads are blocked, and so have finished creating others.
    /// Returns whether the threads are the same, or `None` if a new one is running.
    fn read_lists(&mut self, id: u32, known: Known<'_>) -> Option<bool> {
        let new = match self.processes.get_mut(&id)?.update_threads(id) {
            Ok(new) => new,
            Err(error) => return self.give_up(&error),
        };
        if new
            .iter()
            .any(|&thread| self.examine((id, thread), known) == State::Running)
        {
            return None;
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

impl Process {
    fn open(id: u32) -> io::Result<Self> {
        Ok(Self {
            task: File::open(format!("/proc/{id}/task"))?,
            threads: BTreeMap::new(),
            parent: None,
            children: Vec::new(),
        })
    }

    pub(super) fn ids(&self, id: u32) -> impl Iterator<Item = ThreadId> {
        self.threads.keys().map(move |&thread| (id, thread))
    }

    /// Forgets threads that have exited, and returns new ones.
    fn update_threads(&mut self, id: u32) -> io::Result<Vec<u32>> {
        // The count does not show that a new thread has replaced one that has exited.
        self.threads.retain(|_, watched| !watched.thread.is_gone());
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
