//! Which calls fail while a node's disk is full or broken.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;

use quorate_preload_protocol::disks::{FileId, FileUse};

use super::extents;
use super::inode::Kind;
use super::tree::Tree;

/// One error of a disk.
#[derive(Debug)]
pub(crate) struct FailingDisk {
    tree: Tree,
    is_full: bool,
    /// The files that the error has hit.
    hit: BTreeSet<FileId>,
    /// For each file, whether its last call has succeeded.
    last_calls: BTreeMap<FileId, bool>,
}

/// A call that fails.
pub(crate) struct Hit {
    pub(crate) path: PathBuf,
    pub(crate) is_first: bool,
}

impl FailingDisk {
    pub(crate) fn new(tree: Tree, is_full: bool) -> Self {
        Self {
            tree,
            is_full,
            hit: BTreeSet::new(),
            last_calls: BTreeMap::new(),
        }
    }

    /// Decides on a call for the first of these inodes that is on the disk. For a mapping, their device is unknown.
    pub(crate) fn decide(
        &mut self,
        device: Option<u64>,
        numbers: &[u64],
        usage: FileUse,
    ) -> io::Result<Option<Hit>> {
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
            _ if !self.is_full || inode.kind != Kind::File => false,
            FileUse::Write { start, end } | FileUse::WholeWrite { start, end } => {
                extents::has_space(&inode.open_to_read()?, start..end)?
            }
            FileUse::Sync if device.is_none() => {
                extents::has_space(&inode.open_to_read()?, 0..inode.metadata()?.len())?
            }
            // A file system may find out only now that earlier writes have no space, unless that was reserved.
            FileUse::Sync => match self.last_calls.get(&inode.id) {
                Some(has_succeeded) => *has_succeeded,
                None => extents::reserved_end(&inode.open_to_read()?)? > 0,
            },
        };
        self.last_calls.insert(inode.id, succeeds);
        if succeeds {
            return Ok(None);
        }
        Ok(Some(Hit {
            path: if inode.id == self.tree.root.id {
                ".".into()
            } else {
                path
            },
            is_first: self.hit.insert(inode.id),
        }))
    }
}
