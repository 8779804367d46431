//! One private node, through its boots.

use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

use quorate_real::{Child, Disk, Mount, Namespaces, Setup};
use quorate_scenario::Private;

use super::ADDRESS;
use crate::preload;

/// Pacemaker looks for fence agents only in this directory.
const FENCE_AGENT: &str = "/usr/sbin/fence_quorate";

#[derive(Debug)]
pub(crate) struct PrivateNode {
    hostname: String,
    disk: Disk,
    /// What stays visible below private paths.
    kept: Vec<PathBuf>,
    address: PathBuf,
    /// From the first program or check until the node loses power.
    namespaces: Option<Namespaces>,
}

impl PrivateNode {
    /// `directory` is the node's among the files of the run; `run_dir` has its sockets.
    pub(crate) fn new(
        private: &Private,
        hostname: String,
        directory: &Path,
        run_dir: &Path,
    ) -> io::Result<Self> {
        let command = std::env::current_exe()?;
        let quoted = shlex::bytes::try_quote(command.as_os_str().as_bytes()).unwrap_or_default();
        let agent = [b"#!/bin/sh\nexec ", &*quoted, b" fence \"$@\"\n"].concat();
        let mut disk = Disk::new(directory, &private.paths)?;
        disk.add_accounts(&private.users)?;
        disk.add_file(FENCE_AGENT.as_ref(), &agent, 0o755)?;
        // The copy of the library in memory is out of reach in another PID namespace.
        let library = preload::lasting_library().map_err(io::Error::other)?;
        let mut kept = vec![command, library];
        kept.extend(std::env::current_dir());
        kept.extend(
            [directory, run_dir]
                .iter()
                .filter_map(|own| own.parent())
                .map(Into::into),
        );
        kept.retain(|path| path.exists());
        Ok(Self {
            hostname,
            disk,
            kept,
            address: run_dir.join(ADDRESS),
            namespaces: None,
        })
    }

    /// Starts a command on the node, which boots if necessary.
    pub(crate) fn spawn(&mut self, command: Command) -> io::Result<Child> {
        let namespaces = match self.namespaces.take().filter(|old| !old.have_ended()) {
            Some(namespaces) => namespaces,
            None => self.boot()?,
        };
        self.namespaces.insert(namespaces).spawn(command)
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
    pub(crate) fn power_off(&mut self) -> io::Result<()> {
        if self.namespaces.take().is_some() {
            fs::write(&self.address, "")?;
        }
        Ok(self.disk.lose_power()?)
    }

    /// If a process has ended the node by reboot(2): whether it is to start again.
    pub(crate) fn take_reset(&mut self) -> io::Result<Option<bool>> {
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
