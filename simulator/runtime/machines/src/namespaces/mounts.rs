//! Plans the system calls that build the file system of a node.
//!
//! A node sees the host's file system, except for some [`Mount`]s. The node's first process, its
//! init, makes the calls, but must not allocate memory, so its parent plans them here. Two problems
//! shape the plan.
//!
//! First, a mount could hide the source of a later mount. So the node's tree is built in a copy of
//! the host's mounts, which is mounted on top of `/`. The first process still has the old root,
//! where all sources stay visible, and reaches the new root as `/..`. It changes its root last.
//!
//! Second, a mount point may not exist on the host, and must not be created there. The nearest
//! existing ancestor is then *rebuilt*: it becomes a tmpfs, in which each entry of the host's
//! directory is mounted again. Unlike an overlay, this also works for `/` and for directories with
//! mounts below them. For a private `/srv/new` on a host that has only `/srv/old`:
//!
//! ```text
//! mount a tmpfs on /../srv
//! mkdir /../srv/old, and bind /srv/old to it
//! mkdir /../srv/new, and bind the node's own directory to it
//! chroot /..
//! ```

use std::collections::BTreeSet;
use std::ffi::{CStr, CString};
use std::fs::{self, DirEntry};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use libc::{MS_BIND, MS_NODEV, MS_NOEXEC, MS_NOSUID, MS_PRIVATE, MS_REC, c_ulong};

use crate::error::Error;
use crate::namespaces::sys::Call;

/// The path by which the first process reaches the node's future root directory.
pub(crate) const NEW_ROOT: &str = "/..";

/// The files through which a program could reset the host, as some programs do when they lose
/// quorum. A node has `/dev/null` in their place. reboot(2) needs no such measure, because it ends
/// only the node's PID namespace.
const MASKED: [&str; 2] = ["/proc/sysrq-trigger", "/proc/sys/kernel/sysrq"];

/// A part of a node's file system that differs from the host's. The path on the node is absolute,
/// and need not exist on the host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Mount {
    /// An empty tmpfs at this path.
    Memory(PathBuf),
    /// A file or directory of the host that appears at another path on the node.
    Bind {
        /// The path on the host.
        source: PathBuf,
        /// The path on the node.
        path: PathBuf,
    },
    /// A file or directory of the host that stays visible at its own path, even below another
    /// mount.
    Keep(PathBuf),
}

impl Mount {
    fn path(&self) -> &Path {
        let (Self::Memory(path) | Self::Bind { path, .. } | Self::Keep(path)) = self;
        path
    }

    fn is_keep(&self) -> bool {
        matches!(self, Self::Keep(_))
    }
}

/// Returns the system calls that build a node's file system with these mounts, and make it the
/// root.
pub(crate) fn plan(mounts: &[Mount]) -> Result<Vec<Call>, Error> {
    // First plan the requested mounts. `mounted` lists those that are planned so far, and `rebuilt`
    // collects the host's directories that lack a mount point.
    let mut mounted: Vec<(PathBuf, &Mount)> = Vec::new();
    let mut rebuilt = BTreeSet::new();
    let mut requested = Calls::default();
    let mut mounts = Vec::from_iter(mounts.iter().map(|mount| (resolve(mount.path()), mount)));
    // Sorting puts each directory before the paths below it, and a `Keep` after the other mounts at
    // the same path.
    mounts.sort_by_key(|(path, mount)| (path.clone(), mount.is_keep()));
    for (path, mount) in mounts {
        // Find the innermost earlier mount that contains this path.
        let enclosing = mounted.iter().rfind(|(outer, _)| path.starts_with(outer));
        // A `Keep` is needed only if a mount above its path hides the host's file.
        let is_hidden =
            enclosing.is_some_and(|(outer, outer_mount)| !outer_mount.is_keep() && *outer != path);
        if mount.is_keep() && !is_hidden {
            continue;
        }
        // `base` is the directory below which the mount point must be created.
        let base = match enclosing {
            // Below a `Keep`, a new mount point would be created in the host's own directory.
            Some((outer, Mount::Keep(_))) if !path.exists() => {
                let why = format!("it must exist, because {} is shared", outer.display());
                return Err(Error::new(path.display(), why));
            }
            Some((outer, _)) => outer.as_path(),
            None => {
                let existing = existing_ancestor(&path);
                if existing != path {
                    rebuilt.insert(existing.to_owned());
                }
                existing
            }
        };
        let source = match mount {
            Mount::Memory(_) => None,
            Mount::Bind { source, .. } => Some(source),
            Mount::Keep(_) => Some(&path),
        };
        let is_directory = source.is_none_or(|source| source.is_dir());
        requested.mount_point(base, &path, is_directory)?;
        match source {
            Some(source) => requested.bind(source, &path)?,
            None => requested.memory(&path)?,
        }
        mounted.push((path, mount));
    }

    // The requested mounts come last. Before them, keep all mounts from propagating to the host,
    // copy the host's tree, and rebuild the directories that need new mount points.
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
    calls.mask_reset_files()?;
    calls.0.append(&mut requested.0);
    calls.0.push(Call::ChangeRoot(c_string(NEW_ROOT.as_ref())?));
    Ok(calls.0)
}

/// Returns the path itself if it exists on the host, or else its nearest ancestor that does.
fn existing_ancestor(path: &Path) -> &Path {
    path.ancestors().find(|path| path.exists()).unwrap_or(path)
}

/// Resolves the symbolic links in an absolute path, which need not exist. For example, `/var/run/x`
/// becomes `/run/x`.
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

/// Translates a path on the node to the path that the first process must use before its `chroot`:
/// `/etc/hosts` becomes `/../etc/hosts`.
fn in_new_root(path: &Path) -> Result<CString, Error> {
    c_string(&Path::new(NEW_ROOT).join(path.trim_prefix("/")))
}

/// The system calls that the first process will make. The methods only append to the list, and
/// mount nothing themselves.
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

    /// Plans an empty tmpfs at `path`. The tmpfs is world-writable if the host's directory at that
    /// path is.
    fn memory(&mut self, path: &Path) -> Result<(), Error> {
        let is_public = path.metadata().is_ok_and(|meta| meta.mode() & 0o002 != 0);
        let options = if is_public { c"mode=1777" } else { c"mode=755" };
        self.mount("tmpfs".as_ref(), path, c"tmpfs", 0, options)
    }

    /// Puts `/dev/null` in the place of the watchdog devices, and of the other files that could
    /// reset the host.
    fn mask_reset_files(&mut self) -> Result<(), Error> {
        // Skip what cannot be read, be it `/dev` itself or one of its entries.
        let devices = fs::read_dir("/dev").into_iter().flatten().flatten();
        let is_watchdog = |entry: &DirEntry| entry.file_name().as_bytes().starts_with(b"watchdog");
        let watchdogs = devices.filter(is_watchdog).map(|entry| entry.path());
        for file in watchdogs.chain(MASKED.map(PathBuf::from)) {
            if file.exists() && !file.is_dir() {
                self.bind("/dev/null".as_ref(), &resolve(&file))?;
            }
        }
        Ok(())
    }

    /// Plans the creation of the mount point `path`, as a directory or an empty file, and of its
    /// ancestors below the existing directory `base`.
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

    /// Plans the calls that cover a host's directory with a tmpfs, and bind or link its entries
    /// back in. A symbolic link is left out if a later mount in `mounted` takes its place.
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
                // Use a link, because the device `ptmx` finds no terminals if it is bind-mounted by
                // itself.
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
