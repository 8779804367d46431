//! Learns from inotify which directory entries have changed, so that a sync in a large tree need
//! not read all directories again.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt as _;

use quorate_preload_protocol::disks::FileId;
use rustix::fs::inotify::{self, CreateFlags, ReadFlags, Reader, WatchFlags};
use rustix::io::Errno;

use super::directory_entries::EntryName;
use super::inode::Inode;

/// An inotify instance that reports creations, removals and renames in a node's directories.
#[derive(Debug)]
pub(crate) struct Watcher {
    events: OwnedFd,
    /// The watched directories, by their inotify watch descriptors.
    directories: BTreeMap<i32, FileId>,
}

impl Watcher {
    pub(crate) fn new() -> io::Result<Self> {
        Ok(Self {
            events: inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?,
            directories: BTreeMap::new(),
        })
    }

    pub(crate) fn watch(&mut self, directory: &Inode) -> io::Result<()> {
        let changes = WatchFlags::CREATE | WatchFlags::DELETE | WatchFlags::MOVE;
        let number =
            directory.with_access(|path| Ok(inotify::add_watch(&self.events, path, changes)?))?;
        self.directories.insert(number, directory.id);
        Ok(())
    }

    /// Returns the directory entries that have changed since the last call. Returns `None` if the
    /// list would be incomplete, as after an overflow of the kernel's event queue.
    pub(crate) fn take_changes(&mut self) -> Option<BTreeSet<EntryName>> {
        let mut buffer = [MaybeUninit::uninit(); 4096];
        let mut reader = Reader::new(&self.events, &mut buffer);
        let mut names = BTreeSet::new();
        loop {
            let event = match reader.next() {
                Err(Errno::AGAIN) => return Some(names),
                event => event.ok()?,
            };
            if event.events().contains(ReadFlags::QUEUE_OVERFLOW) {
                return None;
            } else if event.events().contains(ReadFlags::IGNORED) {
                // The kernel has removed the watch, for example because the directory is gone.
                self.directories.remove(&event.wd());
            } else if let Some(name) = event.file_name() {
                let directory = *self.directories.get(&event.wd())?;
                names.insert((directory, OsStr::from_bytes(name.to_bytes()).to_owned()));
            }
        }
    }
}
