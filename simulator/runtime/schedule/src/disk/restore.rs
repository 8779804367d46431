//! Rewrites a node's directory after a power cut.
//!
//! Each name is changed in a directory that is held open, so that no link can lead elsewhere. No file is changed in place,
//! because it may have another name outside.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::os::unix::fs::{FileExt as _, FileTypeExt as _, MetadataExt as _, chown, symlink};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use quorate_preload_protocol::disks::FileId;
use rustix::fs::{FallocateFlags, XattrFlags, fallocate, getxattr, listxattr, setxattr};

use super::extents;
use super::inode::{Inode, Kind};
use super::loss::Remains;
use super::directory_entries::Paths;
use super::tree::at;

/// Changes the paths from those `before` to those `after`, and gives some files other `contents`.
pub(crate) fn restore(
    root: &Rc<Inode>,
    before: &Paths,
    after: &Paths,
    contents: &BTreeMap<FileId, Remains>,
) -> io::Result<()> {
    let mut present = before.clone();
    present.insert(PathBuf::new(), Rc::clone(root));
    for (path, inode) in before.iter().rev() {
        let stays = after.get(path).is_some_and(|other| {
            let are_directories = inode.kind == Kind::Directory && other.kind == inode.kind;
            are_directories || (other.id == inode.id && !contents.contains_key(&inode.id))
        });
        if !stays {
            in_directory(&present, path, |name| remove(name, inode))?;
            present.remove(path);
        }
    }
    let staying = after.iter().filter(|(path, _)| present.contains_key(*path));
    let mut first_names = BTreeMap::from_iter(staying.map(|(path, inode)| (inode.id, path)));
    for (path, inode) in after {
        if present.contains_key(path) {
            continue;
        }
        let twin = first_names.insert(inode.id, path);
        let new = in_directory(&present, path, |name| {
            remove_special(name)?;
            match twin {
                Some(twin) => in_directory(&present, twin, |twin| fs::hard_link(twin, name))?,
                None => create(name, inode, contents.get(&inode.id))?,
            }
            Inode::open(name)
        })?;
        present.extend(new.map(|new| (path.clone(), Rc::new(new))));
    }
    Ok(())
}

/// Calls `act` with a path whose only component that is looked up is the last one.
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
    result.map_err(at(path))
}

fn remove(name: &Path, inode: &Inode) -> io::Result<()> {
    if inode.kind != Kind::Directory {
        return fs::remove_file(name);
    }
    inode.with_access(|directory| {
        fs::read_dir(directory)?.try_for_each(|entry| remove_special(&entry?.path()))
    })?;
    match fs::remove_dir(name) {
        // It has a mount point, which stays.
        Err(error) if error.kind() == io::ErrorKind::DirectoryNotEmpty => Ok(()),
        result => result,
    }
}

/// Removes a socket or a FIFO, if the name is that of one.
fn remove_special(name: &Path) -> io::Result<()> {
    match name.symlink_metadata().map(|metadata| metadata.file_type()) {
        Ok(kind) if kind.is_socket() || kind.is_fifo() => fs::remove_file(name),
        _ => Ok(()),
    }
}

/// Creates a copy of an inode, which may have no name any more.
fn create(name: &Path, inode: &Inode, remains: Option<&Remains>) -> io::Result<()> {
    let metadata = inode.metadata()?;
    match &inode.kind {
        Kind::Link(target) => return symlink(target, name),
        Kind::Directory => fs::create_dir(name)?,
        Kind::File => {
            let file = File::create_new(name)?;
            copy_content(&inode.open_to_read()?, &file, remains)?;
            file.set_modified(metadata.modified()?)?;
        }
    }
    let new = Inode::open(name)?.filter(|new| new.kind == inode.kind);
    let new = new.ok_or(io::ErrorKind::NotFound)?;
    // Only root can have files of other users.
    let _ = chown(new.path(), Some(metadata.uid()), Some(metadata.gid()));
    inode.with_access(|old| copy_attributes(old, &new.path()))?;
    fs::set_permissions(new.path(), metadata.permissions())
}

/// Holes stay holes, and reserved space stays reserved.
fn copy_content(mut old: &File, mut new: &File, remains: Option<&Remains>) -> io::Result<()> {
    let metadata = old.metadata()?;
    let len = remains.map_or(metadata.len(), |remains| remains.len);
    new.set_len(len)?;
    let reserved = extents::reserved_end(old)?.min(metadata.blocks() * 512);
    // Without the space, the file is still whole.
    let _ = fallocate(new, FallocateFlags::KEEP_SIZE, 0, reserved);
    for extent in extents::data(old, 0..len)? {
        old.seek(SeekFrom::Start(extent.start))?;
        new.seek(SeekFrom::Start(extent.start))?;
        io::copy(&mut old.take(extent.end - extent.start), &mut new)?;
    }
    let mut sectors = remains.iter().flat_map(|remains| &remains.old_sectors);
    sectors.try_for_each(|sector| new.write_all_at(&sector.old, sector.offset))
}

/// Copies the extended attributes, among them the access control lists.
fn copy_attributes(old: &Path, new: &Path) -> io::Result<()> {
    /// The kernel's limit for a list of names, and for a value.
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
        // A security module labels a new file by itself.
        if !name.starts_with(b"security.") {
            result?;
        }
    }
    Ok(())
}
