//! Stores the files of a node that differ from the host's: its *private* directories, of which the
//! node has its own version, and its accounts.
//!
//! Programs on different nodes write to the same paths, such as `/var/lib/x`, and each node must
//! see only its own version. A [`Disk`] keeps these versions in an ordinary directory of the host,
//! and lists the bind mounts that put them in place at each boot. So the files survive when the
//! node's namespaces end, and the simulator can write them while the node is down.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use quorate_ipc::server::remove_tree;

use crate::error::Error;
use crate::namespaces::accounts;
use crate::namespaces::mounts::{Mount, resolve};

/// The directory whose contents a node loses when its power is cut.
const RUN: &str = "/run";
/// The directory for POSIX shared memory, which is new and empty at each boot of a node.
const SHARED_MEMORY: &str = "/dev/shm";

/// The files of one node, which are stored in a directory of the host. For example, the node's
/// `/var/lib/x` is `DIRECTORY/var/lib/x`.
#[derive(Debug)]
pub struct Disk {
    directory: PathBuf,
    /// The private directories, as sorted absolute paths without symbolic links.
    paths: Vec<PathBuf>,
    /// The bind mounts that replace single files on the node, such as `/etc/hosts`. They follow the
    /// mounts of the private directories.
    files: Vec<Mount>,
}

impl Disk {
    /// Creates a node's disk, whose files are stored in the host's `directory`. Each of the
    /// absolute `paths` becomes a private directory, which starts empty.
    ///
    /// # Errors
    ///
    /// If one of the paths is a file on the host, or a directory cannot be created.
    pub fn new(directory: &Path, paths: &[PathBuf]) -> Result<Self, Error> {
        if let Some(file) = paths.iter().find(|path| path.exists() && !path.is_dir()) {
            return Err(Error::new(
                file.display(),
                "only a directory can be private",
            ));
        }
        let mut paths: Vec<_> = paths.iter().map(|path| resolve(path)).collect();
        paths.sort_unstable();
        paths.dedup();
        let disk = Self {
            directory: directory.to_owned(),
            paths,
            files: Vec::new(),
        };
        // Create the directories now, so that they are older than any write that a power cut can
        // lose.
        disk.mounts()?;
        Ok(disk)
    }

    /// Gives the node its own version of a file, with the permissions `mode`, or changes that
    /// version. Below a private directory, the file is an ordinary file that programs may replace.
    /// Elsewhere it is a bind mount.
    ///
    /// # Errors
    ///
    /// If the file cannot be written.
    pub fn add_file(&mut self, path: &Path, content: &[u8], mode: u32) -> Result<(), Error> {
        self.write(&resolve_directory(path), content, mode)?;
        if !self
            .paths
            .iter()
            .any(|above| resolve_directory(path).starts_with(above))
        {
            self.share(self.stored(&resolve_directory(path)), path);
        }
        Ok(())
    }

    /// Makes the host's file `source` appear at `path` on the node, from the next boot on.
    pub fn share(&mut self, source: PathBuf, path: &Path) {
        let mount = Mount::Bind {
            source,
            path: path.to_owned(),
        };
        if !self.files.contains(&mount) {
            self.files.push(mount);
        }
    }

    /// Adds accounts, given as `USER` or `USER:GROUP`, to the node's `/etc/passwd` and `/etc/group`
    /// as aliases of root. The accounts need not exist on the host.
    ///
    /// # Errors
    ///
    /// If the host's files cannot be read, or the node's files cannot be written.
    pub fn add_accounts(&mut self, accounts: &[String]) -> Result<(), Error> {
        if accounts.is_empty() {
            return Ok(());
        }
        let paths = ["/etc/passwd", "/etc/group"].map(Path::new);
        let [passwd, group] = paths.map(|path| {
            let bytes = fs::read(path).map_err(Error::at(path))?;
            Ok::<_, Error>(String::from_utf8_lossy(&bytes).into_owned())
        });
        let texts = accounts::as_root(&passwd?, &group?, accounts);
        let mut files = paths.into_iter().zip(texts);
        files.try_for_each(|(path, text)| self.add_file(path, text.as_bytes(), 0o644))
    }

    /// Returns the mounts that put the private directories and files in place when the node boots,
    /// and creates those directories that are missing. The mounts always include a new `/dev/shm`.
    ///
    /// # Errors
    ///
    /// If the directories cannot be created.
    pub fn mounts(&self) -> Result<Vec<Mount>, Error> {
        let mut mounts = vec![Mount::Memory(SHARED_MEMORY.into())];
        for path in &self.paths {
            let (source, path) = (self.stored(path), path.clone());
            fs::create_dir_all(&source).map_err(Error::at(&source))?;
            mounts.push(Mount::Bind { source, path });
        }
        mounts.extend_from_slice(&self.files);
        Ok(mounts)
    }

    /// Removes the private directories in `/run` and `/dev/shm`, whose contents a real machine
    /// would lose in a power cut. The node's processes must have ended.
    ///
    /// # Errors
    ///
    /// If a directory cannot be removed.
    pub fn lose_power(&self) -> Result<(), Error> {
        let volatile = [RUN, SHARED_MEMORY].map(|path| resolve(path.as_ref()));
        let is_volatile = |path: &&PathBuf| volatile.iter().any(|above| path.starts_with(above));
        let paths = self.paths.iter().filter(is_volatile);
        let mut stored = paths.map(|path| self.stored(path));
        stored.try_for_each(|path| remove_tree(&path).map_err(Error::at(&path)))
    }

    /// Writes the node's version of a file, without adding a mount. The node sees the file only if
    /// it is below a private directory, or if [`Self::add_file`] has added it.
    pub(crate) fn write(&self, path: &Path, content: &[u8], mode: u32) -> Result<(), Error> {
        let source = self.stored(path);
        // A program may have left a symbolic link. Outside the node's namespaces, following that
        // link would overwrite a file of the host.
        for part in source
            .ancestors()
            .take_while(|part| *part != self.directory)
        {
            if part.is_symlink() {
                return Err(Error::new(
                    path.display(),
                    "a program has replaced it, or its directory, by a link",
                ));
            }
        }
        fs::create_dir_all(source.parent().unwrap_or(&source))
            .and_then(|()| fs::write(&source, content))
            .and_then(|()| fs::set_permissions(&source, Permissions::from_mode(mode)))
            .map_err(Error::at(&source))
    }

    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns the path on the host at which the node's `path` is stored.
    pub(crate) fn stored(&self, path: &Path) -> PathBuf {
        self.directory.join(path.trim_prefix("/"))
    }
}

/// Resolves the host's symbolic links in the directory of a file, but not the file itself. The file
/// may be a link on the host, but a node that has its own version of the directory does not see
/// that link.
fn resolve_directory(path: &Path) -> PathBuf {
    resolve(path.parent().unwrap_or(path)).join(path.file_name().unwrap_or_default())
}
