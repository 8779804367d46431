//! The input of `quorate check`: its options, and the content of the files that they name.

use std::time::Duration;

use quorate_conf::Machine;

#[derive(Debug)]
pub struct SourceFile {
    /// The file's path, as the user has written it.
    pub name: String,
    pub text: Vec<u8>,
}

#[derive(Debug)]
pub struct Question {
    /// The corosync.conf to check. With `--from`, this is the new file.
    pub file: SourceFile,
    /// `--from`: the corosync.conf that the cluster is running with before an edit.
    pub from: Option<SourceFile>,
    /// `--hosts`: a copy of a node's `/etc/hosts`, in which host names are looked up.
    pub hosts: Option<SourceFile>,
    /// `--other-machine`: whether the files are meant for other machines, so that their host names,
    /// key and directories need not exist here.
    pub is_other_machine: bool,
    /// `--down`: the nodes, links and quorum device that have already failed, as the user has named
    /// them.
    pub down: Vec<String>,
    /// `--watchdog`: the time after which a watchdog resets a node that stalls.
    pub watchdog: Option<Duration>,
}

impl Question {
    /// Returns the environment in which the files are parsed, which resolves host names and looks
    /// for the key and directories. Also returns a warning for each line of the hosts file that is
    /// ignored.
    #[must_use]
    pub fn machine(&self) -> (Machine, Vec<String>) {
        let mut machine = Machine::default().remembering_lookups();
        if self.is_other_machine {
            machine = machine.other();
        }
        match &self.hosts {
            Some(hosts) => machine.with_hosts_file(&hosts.name, &hosts.text),
            None => (machine, Vec::new()),
        }
    }
}
