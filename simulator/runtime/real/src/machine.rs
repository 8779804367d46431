//! The machine of one node, through its boots.

use std::path::PathBuf;
use std::process::Command;
use std::{fs, io};

use quorate_conf::ClusterConfig;

use crate::child::Child;
use crate::disk::Disk;
use crate::config_files;
use crate::mounts::Mount;
use crate::namespaces::{Namespaces, Setup};

/// A node's disk, and its namespaces while it has power. Errors of its functions say what the kernel has refused.
#[derive(Debug)]
pub struct Machine {
    hostname: String,
    pub(crate) disk: Disk,
    /// What stays visible below private paths.
    kept: Vec<PathBuf>,
    address: PathBuf,
    /// From the first program or check until the node loses power.
    namespaces: Option<Namespaces>,
}

impl Machine {
    /// `kept` stays visible below private paths. The file `address` gets the [address](Namespaces::address) of each boot.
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

    /// Gives the node this corosync.conf, and a hosts file with its names. The first call precedes the first boot.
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

    /// Its root directory, as this process reaches it.
    pub(crate) fn root(&self) -> Option<PathBuf> {
        Some(format!("/proc/{}/root", self.namespaces.as_ref()?.id()).into())
    }

    /// Starts a command on the node, which boots if necessary.
    pub fn spawn(&mut self, command: Command) -> io::Result<Child> {
        self.booted()?.spawn(command)
    }

    /// `None` while the machine has no power.
    pub(crate) fn namespaces(&self) -> Option<&Namespaces> {
        self.namespaces
            .as_ref()
            .filter(|namespaces| !namespaces.have_ended())
    }

    pub(crate) fn booted(&mut self) -> io::Result<&Namespaces> {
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

    /// Stops all processes at one instant, and empties `/run`.
    pub fn power_off(&mut self) -> io::Result<()> {
        if self.namespaces.take().is_some() {
            fs::write(&self.address, "")?;
        }
        Ok(self.disk.lose_power()?)
    }

    /// If a process has ended the node by reboot(2): whether it is to start again.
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
