//! Which calls fail while a node's disk is full or broken.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;

use quorate_clock::disks::{FileId, Use};

use crate::extents;
use crate::inode::Kind;
use crate::tree::Tree;

/// One error of a disk.
#[derive(Debug)]
pub(crate) struct FailingDisk {
    tree: Tree,
    is_full: bool,
    /// The files that the error has hit, each with whether it has hit the last call.
    hit: BTreeMap<FileId, bool>,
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
            hit: BTreeMap::new(),
        }
    }

    /// Decides on a call for the first of these inodes that is on the disk. Their device may be unknown.
    pub(crate) fn decide(
        &mut self,
        device: Option<u64>,
        numbers: &[u64],
        usage: Use,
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
            Use::Write(start, end) | Use::WholeWrite(start, end) => {
                extents::has_space(&inode.open_to_read()?, start..end)?
            }
            // What was written without an error has its space.
            Use::Sync => inode.metadata()?.len() > 0 && self.hit.get(&inode.id) != Some(&true),
        };
        if succeeds {
            self.hit
                .entry(inode.id)
                .and_modify(|is_hit| *is_hit = false);
            return Ok(None);
        }
        Ok(Some(Hit {
            path: if inode.id == self.tree.root.id {
                ".".into()
            } else {
                path
            },
            is_first: self.hit.insert(inode.id, true).is_none(),
        }))
    }
}
