//! Rewrites a node's directory after a power cut.
//!
//! Each name is changed in a directory that is held open, so that no link can lead elsewhere. No file is changed in place,
//! because it may have another name outside.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, chown, symlink};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use quorate_clock::disks::FileId;

use crate::names::Paths;
use crate::tree::{Inode, Kind, at};

/// Changes the paths from those `before` to those `after`, and gives some files other `contents`.
pub(crate) fn restore(
    root: &Rc<Inode>,
    before: &Paths,
    after: &Paths,
    contents: &BTreeMap<FileId, Vec<u8>>,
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
    for (path, inode) in after {
        if present.contains_key(path) {
            continue;
        }
        let mut all = after.iter();
        let twin = all.find(|(name, other)| other.id == inode.id && present.contains_key(*name));
        let new = in_directory(&present, path, |name| {
            remove_special(name)?;
            match &twin {
                Some((twin, _)) => in_directory(&present, twin, |twin| fs::hard_link(twin, name))?,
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
fn create(name: &Path, inode: &Inode, content: Option<&Vec<u8>>) -> io::Result<()> {
    let metadata = inode.metadata()?;
    match &inode.kind {
        Kind::Link(target) => return symlink(target, name),
        Kind::Directory => fs::create_dir(name)?,
        Kind::File => {
            let mut file = File::create_new(name)?;
            match content {
                Some(content) => file.write_all(content)?,
                None => file.write_all(&inode.copy()?)?,
            }
            file.set_modified(metadata.modified()?)?;
        }
    }
    let new = Inode::open(name)?.filter(|new| new.kind == inode.kind);
    let new = new.ok_or(io::ErrorKind::NotFound)?;
    // Only root can have files of other users.
    let _ = chown(new.path(), Some(metadata.uid()), Some(metadata.gid()));
    fs::set_permissions(new.path(), metadata.permissions())
}
