//! Plans the file system of a node.
//!
//! A copy of the machine's mounts is mounted on `/`. The first process still has the old root, and reaches the new one
//! as `/..`. So no mount hides the source of a later one.
//!
//! A mount point that the machine lacks is not created there. Its nearest existing ancestor becomes a tmpfs in which
//! each entry of the machine's directory is mounted again. Unlike an overlay, this works for `/` and for directories
//! with mounts below them.

use std::collections::BTreeSet;
use std::ffi::{CStr, CString};
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use libc::{MS_BIND, MS_NODEV, MS_NOEXEC, MS_NOSUID, MS_PRIVATE, MS_REC, c_ulong};

use crate::error::Error;
use crate::sys::Call;

/// The node's root during its setup.
pub(crate) const NEW_ROOT: &str = "/..";

/// Some programs reset the machine when they lose quorum. reboot(2) only ends their PID namespace.
const MASKED: [&str; 2] = ["/proc/sysrq-trigger", "/proc/sys/kernel/sysrq"];

/// A part of a node's file system that differs from the machine's. Its path is absolute, and need not exist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Mount {
    /// An empty directory in memory.
    Memory(PathBuf),
    /// A file or directory of the machine at another path.
    Bind {
        /// The path on the machine.
        source: PathBuf,
        /// The path on the node.
        path: PathBuf,
    },
    /// A file or directory that stays the machine's, even if it is below another mount.
    Keep(PathBuf),
}

impl Mount {
    fn path(&self) -> &Path {
        let (Self::Memory(path) | Self::Bind { path, .. } | Self::Keep(path)) = self;
        path
    }
}

/// The calls that build the file system.
pub(crate) fn plan(mounts: &[Mount]) -> Result<Vec<Call>, Error> {
    let mut mounted: Vec<(PathBuf, &Mount)> = Vec::new();
    let mut rebuilt = BTreeSet::new();
    let mut own = Calls::default();
    let mut mounts = Vec::from_iter(mounts.iter().map(|mount| (resolve(mount.path()), mount)));
    mounts.sort_by_key(|(path, mount)| (path.clone(), matches!(mount, Mount::Keep(_))));
    for (path, mount) in mounts {
        let mut above = mounted.iter().rev();
        let above = above.find(|(other, _)| path.starts_with(other));
        let base = match (above, mount) {
            (None | Some((_, Mount::Keep(_))), Mount::Keep(_)) => continue,
            (Some((other, _)), Mount::Keep(_)) if *other == path => continue,
            (Some((other, Mount::Keep(_))), _) if !path.exists() => {
                let why = format!("it must exist, because {} is shared", other.display());
                return Err(Error::new(path.display(), why));
            }
            (Some((other, _)), _) => other.as_path(),
            (None, _) => {
                let existing = existing_ancestor(&path);
                rebuilt.extend((existing != path).then(|| existing.to_owned()));
                existing
            }
        };
        let source = match mount {
            Mount::Memory(_) => None,
            Mount::Bind { source, .. } => Some(source),
            Mount::Keep(_) => Some(&path),
        };
        own.mount_point(base, &path, source.is_none_or(|source| source.is_dir()))?;
        match source {
            Some(source) => own.bind(source, &path)?,
            None => own.memory(&path)?,
        }
        mounted.push((path, mount));
    }

    let mut calls = Calls::default();
    let root = Path::new("/");
    calls.mount(root, root, c"", MS_REC | MS_PRIVATE, c"")?;
    if !rebuilt.contains(root) {
        calls.bind(root, root)?;
    }
    for directory in &rebuilt {
        calls.rebuild(directory, &mounted)?;
    }
    let flags = MS_NOSUID | MS_NODEV | MS_NOEXEC;
    calls.mount("proc".as_ref(), "/proc".as_ref(), c"proc", flags, c"")?;
    let devices = fs::read_dir("/dev").into_iter().flatten().flatten();
    let watchdogs = devices.filter(|entry| entry.file_name().as_bytes().starts_with(b"watchdog"));
    let masked = watchdogs.map(|entry| entry.path());
    for file in masked.chain(MASKED.map(PathBuf::from)) {
        if file.exists() && !file.is_dir() {
            calls.bind("/dev/null".as_ref(), &resolve(&file))?;
        }
    }
    calls.0.append(&mut own.0);
    calls.0.push(Call::ChangeRoot(c_string(NEW_ROOT.as_ref())?));
    Ok(calls.0)
}

fn existing_ancestor(path: &Path) -> &Path {
    path.ancestors().find(|path| path.exists()).unwrap_or(path)
}

/// An absolute path without symbolic links, whether it exists or not: `/var/run/x` is `/run/x`.
pub(crate) fn resolve(path: &Path) -> PathBuf {
    let existing = existing_ancestor(path);
    let mut resolved = existing.canonicalize().unwrap_or_else(|_| existing.into());
    resolved.extend(path.strip_prefix(existing).into_iter().flatten());
    resolved
}

pub(crate) fn c_string(path: &Path) -> Result<CString, Error> {
    CString::new(path.as_os_str().as_bytes())
        .map_err(|_| Error::new(format_args!("{path:?}"), "it contains a NUL"))
}

/// A path of the node as the first process reaches it.
fn in_new_root(path: &Path) -> Result<CString, Error> {
    c_string(&Path::new(NEW_ROOT).join(path.strip_prefix("/").unwrap_or(path)))
}

#[derive(Default)]
struct Calls(Vec<Call>);

impl Calls {
    fn mount(
        &mut self,
        source: &Path,
        path: &Path,
        kind: &'static CStr,
        flags: c_ulong,
        options: &'static CStr,
    ) -> Result<(), Error> {
        self.0.push(Call::Mount {
            source: c_string(source)?,
            target: in_new_root(path)?,
            kind,
            flags,
            options,
        });
        Ok(())
    }

    fn bind(&mut self, source: &Path, path: &Path) -> Result<(), Error> {
        self.mount(source, path, c"", MS_BIND | MS_REC, c"")
    }

    fn memory(&mut self, path: &Path) -> Result<(), Error> {
        let is_public = path.metadata().is_ok_and(|meta| meta.mode() & 0o002 != 0);
        let options = if is_public { c"mode=1777" } else { c"mode=755" };
        self.mount("tmpfs".as_ref(), path, c"tmpfs", 0, options)
    }

    /// Creates `path` and its ancestors below `base`.
    fn mount_point(&mut self, base: &Path, path: &Path, is_directory: bool) -> Result<(), Error> {
        let missing: Vec<_> = path.ancestors().take_while(|part| *part != base).collect();
        for part in missing.into_iter().rev() {
            self.0.push(if is_directory || part != path {
                Call::Directory(in_new_root(part)?)
            } else {
                Call::File(in_new_root(part)?)
            });
        }
        Ok(())
    }

    /// Replaces a directory with a tmpfs that has the same entries, but for those that are `mounted` later.
    fn rebuild(&mut self, directory: &Path, mounted: &[(PathBuf, &Mount)]) -> Result<(), Error> {
        self.memory(directory)?;
        for entry in fs::read_dir(directory).map_err(Error::at(directory))? {
            let path = entry.map_err(Error::at(directory))?.path();
            if path.is_symlink() && mounted.iter().any(|(other, _)| *other == path) {
                continue;
            } else if path == Path::new("/dev/pts") {
                self.mount_point(directory, &path, true)?;
                self.mount("devpts".as_ref(), &path, c"devpts", 0, c"ptmxmode=666")?;
            } else if path == Path::new("/dev/ptmx") {
                // The device finds no terminals if it is mounted by itself.
                let (content, path) = (c"pts/ptmx".to_owned(), in_new_root(&path)?);
                self.0.push(Call::Symlink { content, path });
            } else if let Ok(content) = fs::read_link(&path) {
                let (content, path) = (c_string(&content)?, in_new_root(&path)?);
                self.0.push(Call::Symlink { content, path });
            } else if let Ok(metadata) = path.metadata() {
                self.mount_point(directory, &path, metadata.is_dir())?;
                self.0.push(Call::BindIfPresent {
                    source: c_string(&path)?,
                    target: in_new_root(&path)?,
                });
            }
        }
        Ok(())
    }
}
