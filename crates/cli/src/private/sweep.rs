//! `quorate sweep`: removes the directory of a cluster whose command was killed.
//!
//! The next cluster would remove it too. But that of private nodes holds whatever their programs have written, in memory.

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::fcntl::{Flock, FlockArg};
use quorate_control::base;
use quorate_real::remove_tree;

use crate::launch::SELF;
use crate::signals;

/// Wait until a cluster has ended, and remove its directory.
#[derive(Debug, clap::Args)]
pub(crate) struct Sweep {
    /// The rest of the directory's name, after 'quorate-'
    name: String,
}

const PREFIX: &str = "quorate-";

/// Processes may write to the directory until their node has noticed the end of the command.
const ATTEMPTS: u32 = 50;
const PAUSE: Duration = Duration::from_millis(20);

pub(crate) fn sweep(arguments: &Sweep) -> io::Result<()> {
    signals::termination().thread_block()?;
    if arguments.name.contains('/') {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    let path = base().join(format!("{PREFIX}{}", arguments.name));
    // The cluster holds this lock.
    let lock = Flock::lock(File::open(&path)?, FlockArg::LockExclusive);
    let directory = lock.map_err(|(_, errno)| errno)?;
    // Another cluster may have removed it first, and taken its name.
    if directory.metadata()?.ino() == path.metadata()?.ino() {
        for _ in 0..ATTEMPTS {
            if remove_tree(&path).is_ok() {
                break;
            }
            std::thread::sleep(PAUSE);
        }
    }
    Ok(())
}

/// The process that runs [`sweep`]. Dropping it ends that, and removes the nodes' files.
#[derive(Debug)]
pub(crate) struct Sweeper {
    child: Child,
    files: PathBuf,
}

impl Sweeper {
    /// `files` is in the directory `cluster`.
    pub(crate) fn start(cluster: &Path, files: PathBuf) -> io::Result<Self> {
        let name = cluster.file_name().unwrap_or_default().to_string_lossy();
        let mut command = Command::new(SELF);
        command.args(["sweep", "--", name.strip_prefix(PREFIX).unwrap_or(&name)]);
        command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        // It has to survive a signal to the command's process group.
        let child = command.process_group(0).spawn()?;
        Ok(Self { child, files })
    }
}

impl Drop for Sweeper {
    fn drop(&mut self) {
        // The cluster cannot remove directories that only a node's root may write to.
        let _ = remove_tree(&self.files);
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
