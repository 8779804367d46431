//! Implements `quorate sweep`, which removes the directories of clusters whose command was killed.
//!
//! The next cluster would remove such a directory too. But until then, whatever the programs have
//! written there occupies memory.

use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use quorate_control_protocol::base;
use quorate_ipc::server::remove_abandoned;

use crate::launch::SELF;
use crate::signals;

/// How many times `quorate sweep` tries to remove the directories. One attempt is not enough,
/// because programs may write to them until they have been ended.
const ATTEMPTS: u32 = 10;
const INTERVAL: Duration = Duration::from_millis(100);

/// Waits until standard input is closed, which means that the parent command has died, and then
/// removes abandoned clusters.
pub fn sweep() -> io::Result<()> {
    signals::termination().thread_block()?;
    io::copy(&mut io::stdin(), &mut io::sink())?;
    for _ in 0..ATTEMPTS {
        remove_abandoned_clusters();
        std::thread::sleep(INTERVAL);
    }
    Ok(())
}

pub fn remove_abandoned_clusters() {
    remove_abandoned(&base());
}

/// A background process that removes the cluster's files if this command is killed. Dropping this
/// value ends the process.
#[derive(Debug)]
pub struct Sweeper(Child);

impl Sweeper {
    pub fn start() -> io::Result<Self> {
        let mut command = Command::new(SELF);
        command.arg("sweep").stdin(Stdio::piped());
        command.stdout(Stdio::null()).stderr(Stdio::null());
        // The sweeper gets its own process group, so that it survives a signal to the command's
        // group.
        command.process_group(0).spawn().map(Self)
    }
}

impl Drop for Sweeper {
    fn drop(&mut self) {
        // Errors are ignored, because the sweeper may have been killed together with the programs.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
