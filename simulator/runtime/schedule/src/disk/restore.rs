//! Rewrites a node's directory after a power cut, so that it contains only what has survived.
//!
//! Nothing outside the node's directory may be damaged. So each name is changed through a directory
//! that is held open, and no symbolic link can lead elsewhere. A file is replaced by a copy and
//! never changed in place, because the file may have a hard link outside.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::os::unix::fs::{FileExt as _, FileTypeExt as _, MetadataExt as _, chown, symlink};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use quorate_preload_protocol::disks::FileId;
use rustix::fs::{FallocateFlags, XattrFlags, fallocate, getxattr, listxattr, setxattr};

use super::directory_entries::Paths;
use super::extents;
use super::inode::{Inode, InodeKind};
use super::loss::SurvivingContent;
use super::tree::error_with_path;
use crate::file_times::{FileTimes, Modified};

/// Rewrites the directory `root`, which has the paths `before`, so that it has the paths `after`.
/// The files in `contents` get the content that has survived the power cut.
pub(crate) fn restore(
    root: &Rc<Inode>,
    before: &Paths,
    after: &Paths,
    contents: &BTreeMap<FileId, SurvivingContent>,
    times: &FileTimes,
) -> io::Result<()> {
    let mut present = before.clone();
    present.insert(PathBuf::new(), Rc::clone(root));
    // The copies get the times of the originals, and the directories must not show this rewriting.
    let mut modified = BTreeMap::new();
    for (path, inode) in present.iter().chain(after) {
        let earlier = contents.get(&inode.id).and_then(|content| content.modified);
        modified.insert(
            path.clone(),
            earlier.unwrap_or(times.modified(&inode.metadata()?)?),
        );
    }
    // First remove each path that disappears or changes, the contents of a directory before the
    // directory.
    for (path, inode) in before.iter().rev() {
        let stays = after.get(path).is_some_and(|other| {
            let are_directories = inode.kind == InodeKind::Directory && other.kind == inode.kind;
            are_directories || (other.id == inode.id && !contents.contains_key(&inode.id))
        });
        if !stays {
            in_directory(&present, path, |name| remove(name, inode))?;
            present.remove(path);
        }
    }
    // Then create the missing paths. An inode that already has a path gets a hard link.
    let staying = after.iter().filter(|(path, _)| present.contains_key(*path));
    let mut path_by_inode = BTreeMap::from_iter(staying.map(|(path, inode)| (inode.id, path)));
    for (path, inode) in after {
        if present.contains_key(path) {
            continue;
        }
        let other_name = path_by_inode.insert(inode.id, path);
        let new = in_directory(&present, path, |name| {
            remove_special(name)?;
            match other_name {
                Some(other_name) => in_directory(&present, other_name, |other_name| {
                    fs::hard_link(other_name, name)
                })?,
                None => create(name, inode, contents.get(&inode.id), modified[path])?,
            }
            Inode::open(name)
        })?;
        present.extend(new.map(|new| (path.clone(), Rc::new(new))));
    }
    for (path, inode) in &present {
        let is_untouched =
            inode.kind == InodeKind::File && before.get(path).is_some_and(|old| old.id == inode.id);
        if !is_untouched {
            times.restore(&inode.metadata()?, modified[path])?;
        }
    }
    Ok(())
}

/// Calls `act` with a name for `path` that leads through the open descriptor of the parent
/// directory. `present` maps the existing paths to their open inodes. The kernel thus looks up only
/// the last component of `path`.
fn in_directory<R>(
    present: &Paths,
    path: &Path,
    act: impl Fn(&Path) -> io::Result<R>,
) -> io::Result<R> {
    let directory = path.parent().and_then(|parent| present.get(parent));
    let (directory, name) = directory
        .zip(path.file_name())
        .ok_or(io::ErrorKind::NotFound)?;
    let result = directory.with_access(|directory| act(&directory.join(name)));
    result.map_err(error_with_path(path))
}

/// Removes a file, a symbolic link or a directory. Sockets and FIFOs that are left in the directory
/// are removed too.
fn remove(name: &Path, inode: &Inode) -> io::Result<()> {
    if inode.kind != InodeKind::Directory {
        return fs::remove_file(name);
    }
    inode.with_access(|directory| {
        fs::read_dir(directory)?.try_for_each(|entry| remove_special(&entry?.path()))
    })?;
    match fs::remove_dir(name) {
        // The directory contains a mount point, which must stay.
        Err(error) if error.kind() == io::ErrorKind::DirectoryNotEmpty => Ok(()),
        result => result,
    }
}

/// Removes the socket or FIFO at this path. Does nothing if the path is missing or of another type.
fn remove_special(name: &Path) -> io::Result<()> {
    match name.symlink_metadata().map(|metadata| metadata.file_type()) {
        Ok(kind) if kind.is_socket() || kind.is_fifo() => fs::remove_file(name),
        _ => Ok(()),
    }
}

/// Creates a copy of an inode at the path `name`. The inode itself may have been removed already.
/// With `surviving`, a regular file gets that content in place of its present content.
fn create(
    name: &Path,
    inode: &Inode,
    surviving: Option<&SurvivingContent>,
    modified: Modified,
) -> io::Result<()> {
    let metadata = inode.metadata()?;
    match &inode.kind {
        InodeKind::Link(target) => return symlink(target, name),
        InodeKind::Directory => fs::create_dir(name)?,
        InodeKind::File => {
            let file = File::create_new(name)?;
            copy_content(&inode.open_to_read()?, &file, surviving)?;
            file.set_modified(modified.kernel)?;
        }
    }
    let new = Inode::open(name)?.filter(|new| new.kind == inode.kind);
    let new = new.ok_or(io::ErrorKind::NotFound)?;
    // Ignore a failure: only root may change the owner, and only root has files of other users.
    let _ = chown(new.path(), Some(metadata.uid()), Some(metadata.gid()));
    inode.with_access(|old| copy_attributes(old, &new.path()))?;
    fs::set_permissions(new.path(), metadata.permissions())
}

/// Copies the data of `old` into the empty file `new`. With `surviving`, the copy gets the length
/// and the earlier sectors that a power cut leaves. Holes stay holes, and reserved space stays
/// reserved.
fn copy_content(
    mut old: &File,
    mut new: &File,
    surviving: Option<&SurvivingContent>,
) -> io::Result<()> {
    let metadata = old.metadata()?;
    let len = surviving.map_or(metadata.len(), |surviving| surviving.len);
    new.set_len(len)?;
    let reserved = extents::reserved_end(old)?.min(metadata.blocks() * extents::STAT_BLOCK);
    // Ignore a failure: the content is complete even without the reserved space.
    let _ = fallocate(new, FallocateFlags::KEEP_SIZE, 0, reserved);
    for extent in extents::data(old, 0..len)? {
        old.seek(SeekFrom::Start(extent.start))?;
        new.seek(SeekFrom::Start(extent.start))?;
        io::copy(&mut old.take(extent.end - extent.start), &mut new)?;
    }
    let mut sectors = surviving
        .iter()
        .flat_map(|surviving| &surviving.old_sectors);
    sectors.try_for_each(|sector| new.write_all_at(&sector.old, sector.offset))
}

/// Copies a file's extended attributes, among them the access control lists.
fn copy_attributes(old: &Path, new: &Path) -> io::Result<()> {
    /// The kernel's limit in bytes for the list of a file's attribute names, and for one value.
    const LONGEST: usize = 65_536;

    let mut names = vec![0_u8; LONGEST];
    let len = listxattr(old, &mut names[..]).unwrap_or(0);
    for name in names[..len]
        .split(|byte| *byte == 0)
        .filter(|name| !name.is_empty())
    {
        let mut value = vec![0_u8; LONGEST];
        let len = getxattr(old, name, &mut value[..])?;
        let result = setxattr(new, name, &value[..len], XattrFlags::empty());
        // Ignore a failure to copy a label, because a security module labels a new file by itself.
        if !name.starts_with(b"security.") {
            result?;
        }
    }
    Ok(())
}
