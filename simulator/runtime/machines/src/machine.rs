//! Boots and powers off the machine of one node, which consists of a disk and of
//! namespaces.
//!
//! The disk lasts as long as the cluster. The namespaces are created when the first process starts
//! on the node, and end when the node loses power or one of its processes calls reboot(2).

use std::path::PathBuf;
use std::process::Command;
use std::{fs, io};

use quorate_conf::ClusterConfig;

use crate::config_files;
use crate::namespaces::child::Child;
use crate::namespaces::disk::Disk;
use crate::namespaces::mounts::Mount;
use crate::namespaces::{Namespaces, Setup};

/// The computer of one node, through all its boots. If the kernel refuses namespaces, the errors of
/// the methods say what it has refused.
#[derive(Debug)]
pub struct Machine {
    hostname: String,
    pub disk: Disk,
    /// The paths of the host that stay visible on the node, even below a private directory.
    kept: Vec<PathBuf>,
    /// The file from which other processes learn how to enter the node's namespaces. The file is
    /// empty after the node has lost power.
    address: PathBuf,
    /// The namespaces of the present boot.
    namespaces: Option<Namespaces>,
}

impl Machine {
    /// Creates a machine that has not booted yet. The host's paths in `kept` stay visible on the
    /// node. Each boot writes its [address](Namespaces::address), by which other processes enter
    /// the node, to the file `address`.
    #[must_use]
    pub fn new(hostname: String, disk: Disk, kept: Vec<PathBuf>, address: PathBuf) -> Self {
        Self {
            hostname,
            disk,
            kept,
            address,
            namespaces: None,
        }
    }

    /// Gives the node this corosync.conf, and an `/etc/hosts` with the host names in it. The first
    /// call must precede the first boot, because only a boot mounts new files.
    pub fn install(&mut self, config: &ClusterConfig) -> io::Result<()> {
        let texts = [
            (config_files::CONFIG, config_files::config(config.keys())),
            (config_files::HOSTS, config_files::hosts(config)),
        ];
        for (path, text) in texts {
            self.disk.add_file(path.as_ref(), text.as_bytes(), 0o644)?;
        }
        Ok(())
    }

    /// Returns the path under which this process can reach the node's root directory, or `None` if
    /// the node has not booted.
    pub(crate) fn root(&self) -> Option<PathBuf> {
        Some(format!("/proc/{}/root", self.namespaces.as_ref()?.id()).into())
    }

    /// Starts a command on the node, and boots the node first if necessary.
    pub fn spawn(&mut self, command: Command) -> io::Result<Child> {
        self.booted()?.spawn(command)
    }

    /// Returns the node's namespaces, or `None` if the node has not booted or they have ended.
    pub(crate) fn namespaces(&self) -> Option<&Namespaces> {
        self.namespaces
            .as_ref()
            .filter(|namespaces| !namespaces.have_ended())
    }

    /// Returns the node's namespaces, and boots the node first if it has none or they have ended.
    pub fn booted(&mut self) -> io::Result<&Namespaces> {
        let namespaces = match self.namespaces.take().filter(|old| !old.have_ended()) {
            Some(namespaces) => namespaces,
            None => self.boot()?,
        };
        Ok(self.namespaces.insert(namespaces))
    }

    fn boot(&self) -> io::Result<Namespaces> {
        let mut mounts = self.disk.mounts()?;
        mounts.extend(self.kept.iter().cloned().map(Mount::Keep));
        let namespaces = Namespaces::new(&Setup {
            privileged: false,
            hostname: Some(self.hostname.clone()),
            mounts,
        })?;
        fs::write(&self.address, namespaces.address())?;
        Ok(namespaces)
    }

    /// Cuts the node's power: stops all its processes at one instant, and empties its `/run`.
    pub fn power_off(&mut self) -> io::Result<()> {
        if self.namespaces.take().is_some() {
            fs::write(&self.address, "")?;
        }
        Ok(self.disk.lose_power()?)
    }

    /// Finds out whether a process has shut the node down by reboot(2), and if so, discards the
    /// namespaces. Returns `Some(true)` if the process has asked for a restart, `Some(false)` if
    /// the node is to stay off, and `None` if nothing has happened.
    pub fn take_reset(&mut self) -> io::Result<Option<bool>> {
        let Some(ended) = self
            .namespaces
            .take_if(|namespaces| namespaces.have_ended())
        else {
            return Ok(None);
        };
        fs::write(&self.address, "")?;
        Ok(Some(ended.end()))
    }
}
