//! The private paths and accounts of a node.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use quorate_ipc::server::remove_tree;

use crate::accounts;
use crate::error::Error;
use crate::mounts::{Mount, resolve};

/// The directory whose contents a machine loses with its power, as it does those of [`SHARED_MEMORY`].
const RUN: &str = "/run";
const SHARED_MEMORY: &str = "/dev/shm";

/// The private paths of a node, stored in a directory of the machine: `/var/lib/x` is `DIRECTORY/var/lib/x`.
#[derive(Debug)]
pub struct Disk {
    directory: PathBuf,
    /// Without symbolic links, and sorted.
    paths: Vec<PathBuf>,
    files: Vec<Mount>,
}

impl Disk {
    /// Describes these absolute paths. They start empty.
    ///
    /// # Errors
    ///
    /// If one of them is a file on the machine, or its directory cannot be created.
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
        // Their directories are older than any write that a power cut can lose.
        disk.mounts()?;
        Ok(disk)
    }

    /// Gives the node its own version of a file, or changes that. Below a private path it is an ordinary file, which programs may
    /// replace.
    ///
    /// # Errors
    ///
    /// If it cannot be written.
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

    /// Shows a file of the machine at another path on the node.
    pub fn share(&mut self, source: PathBuf, path: &Path) {
        let mount = Mount::Bind {
            source,
            path: path.to_owned(),
        };
        if !self.files.contains(&mount) {
            self.files.push(mount);
        }
    }

    /// Makes accounts, `USER` or `USER:GROUP`, further names of root on the node. The machine need not have them.
    ///
    /// # Errors
    ///
    /// If the machine's files cannot be read, or the node's written.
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

    /// Prepares a boot, and returns its mounts. They include a `/dev/shm`.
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

    /// Removes what is in `/run` and `/dev/shm`, after the node's processes have ended.
    ///
    /// # Errors
    ///
    /// If it cannot be removed.
    pub fn lose_power(&self) -> Result<(), Error> {
        let volatile = [RUN, SHARED_MEMORY].map(|path| resolve(path.as_ref()));
        let is_volatile = |path: &&PathBuf| volatile.iter().any(|above| path.starts_with(above));
        let paths = self.paths.iter().filter(is_volatile);
        let mut stored = paths.map(|path| self.stored(path));
        stored.try_for_each(|path| remove_tree(&path).map_err(Error::at(&path)))
    }

    /// Writes a file below a private path, or one that was added.
    pub(crate) fn write(&self, path: &Path, content: &[u8], mode: u32) -> Result<(), Error> {
        let source = self.stored(path);
        // A program may have left a link, which would lead to a file of the machine from here.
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

    pub(crate) fn stored(&self, path: &Path) -> PathBuf {
        self.directory.join(path.strip_prefix("/").unwrap_or(path))
    }
}

/// A file's path without the machine's links in its directory. A private path hides the link that the file itself may be.
fn resolve_directory(path: &Path) -> PathBuf {
    resolve(path.parent().unwrap_or(path)).join(path.file_name().unwrap_or_default())
}
