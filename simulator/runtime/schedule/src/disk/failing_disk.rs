//! Decides which writes and syncs fail while a node's disk is full or broken.
//!
//! On a broken disk, all such calls fail. On a full disk, a call for a regular file still succeeds
//! if the call needs no new space.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;

use quorate_preload_protocol::disks::{FileId, FileUse};

use super::extents;
use super::inode::InodeKind;
use super::tree::Tree;

/// A node's disk during one injected error (`disk_error`), with the outcome of the calls so far.
#[derive(Debug)]
pub(crate) struct FailingDisk {
    tree: Tree,
    /// Whether the disk lacks space (`ENOSPC`), as opposed to failing every call.
    is_full: bool,
    /// The files for which a call has failed.
    failed_files: BTreeSet<FileId>,
    /// For each file, whether the last write or sync has succeeded.
    last_succeeded: BTreeMap<FileId, bool>,
}

pub(crate) struct FailedCall {
    /// The path of the file below the node's directory, or `.` for that directory itself.
    pub(crate) path: PathBuf,
    /// Whether this is the first failed call on the file during this disk error. Only such a
    /// failure is logged, and may be a short write.
    pub(crate) is_first: bool,
}

impl FailingDisk {
    pub(crate) fn new(tree: Tree, is_full: bool) -> Self {
        Self {
            tree,
            is_full,
            failed_files: BTreeSet::new(),
            last_succeeded: BTreeMap::new(),
        }
    }

    /// Decides whether a program's write or sync fails. Returns `None` if the call succeeds, or if
    /// the file is not on this disk.
    ///
    /// The call applies to the first of the inode `numbers` that is on the disk. `device` is `None`
    /// for the sync of a memory mapping, because the device of a mapped file is unknown.
    pub(crate) fn decide(
        &mut self,
        device: Option<u64>,
        numbers: &[u64],
        usage: FileUse,
    ) -> io::Result<Option<FailedCall>> {
        self.tree.read_changes()?;
        let devices = device.map_or_else(|| self.tree.devices.clone(), |device| [device].into());
        let mut ids = devices
            .iter()
            .flat_map(|device| numbers.iter().map(|number| (*device, *number)));
        let Some((inode, path)) =
            ids.find_map(|id| self.tree.inode(id).zip(self.tree.names.path_of(id)))
        else {
            return Ok(None);
        };
        let succeeds = match usage {
            _ if !self.is_full || inode.kind != InodeKind::File => false,
            FileUse::Write { start, end } | FileUse::WholeWrite { start, end } => {
                extents::has_space(&inode.open_to_read()?, start..end)?
            }
            // Writes through a mapping are not reported, so the whole file needs space.
            FileUse::Sync if device.is_none() => {
                extents::has_space(&inode.open_to_read()?, 0..inode.metadata()?.len())?
            }
            // A file system may find out only at the sync that earlier writes have no space. So the
            // sync ends as the last call for the file did. Without such a call, the sync succeeds
            // only if the file has reserved space.
            FileUse::Sync => match self.last_succeeded.get(&inode.id) {
                Some(has_succeeded) => *has_succeeded,
                None => extents::reserved_end(&inode.open_to_read()?)? > 0,
            },
        };
        self.last_succeeded.insert(inode.id, succeeds);
        if succeeds {
            return Ok(None);
        }
        Ok(Some(FailedCall {
            path: if inode.id == self.tree.root.id {
                ".".into()
            } else {
                path
            },
            is_first: self.failed_files.insert(inode.id),
        }))
    }
}
