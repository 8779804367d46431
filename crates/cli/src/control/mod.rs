//! The clients of a running test cluster: `quorate ctl`, `quorate exec` and `quorate env`.
//!
//! A cluster of `quorate serve` or `quorate run` has a directory with a control socket, and with a
//! subdirectory for each node. This file finds that directory and connects to the socket, which
//! `quorate fence` and `quorate watch` need too.
//!
//! `ctl` changes and queries the cluster, with the subcommands that `ctl_commands` declares. `exec`
//! connects programs to a node. `status_page` formats the cluster's state for the user.

mod ctl;
mod ctl_commands;
mod exec;
pub(crate) mod status_page;

pub(crate) use ctl::{Ctl, ctl};
pub(crate) use exec::{Env, Exec, env, exec};

use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_client::Options;
use quorate_control_protocol::{Client, ClientError, ClusterName};
use quorate_scenario::message::ErrorKind;

use crate::exit::{CommandError, Exit};
use quorate_spawn::environment::own_run_dir;

/// How long the command waits for a reply of a cluster, unless `QUORATE_TIMEOUT_MS` is set.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The argument of [`Client::status`] that requests all events which the cluster still has.
pub(crate) const ALL_EVENTS: u64 = 0;

/// The argument of [`Client::status`] that requests only the state, without any event.
pub(crate) const NO_EVENTS: u64 = u64::MAX;

/// Selects a served cluster.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ClusterSelection {
    /// The name of the cluster [default: the cluster in which this command runs, or else 'default']
    #[arg(long, value_name = "NAME", global = true)]
    name: Option<ClusterName>,
}

impl ClusterSelection {
    pub(crate) fn is_named(&self) -> bool {
        self.name.is_some()
    }

    /// Returns the directory of the cluster to which [`Self::connect`] connects.
    pub(crate) fn directory(&self) -> PathBuf {
        let run_dir = own_run_dir().or_else(quorate_programs::real::own_run_dir);
        match (&self.name, run_dir) {
            (None, Some(run_dir)) => cluster_directory(&run_dir).to_owned(),
            (name, _) => name.clone().unwrap_or_default().directory(),
        }
    }

    /// Connects to the control socket of the cluster that `--name` names. Without that option,
    /// connects to the cluster in which this command runs, or else to the served cluster `default`.
    pub(crate) fn connect(&self) -> Result<Client, ClientError> {
        let timeout = timeout();
        if let Some(name) = &self.name {
            return Client::find(name, timeout);
        }
        let Some(run_dir) = own_run_dir().or_else(quorate_programs::real::own_run_dir) else {
            return Client::find(&ClusterName::default(), timeout);
        };
        let directory = cluster_directory(&run_dir);
        // Inside a run, the timeout would expire in virtual time. The end of the run ends this
        // command anyway.
        let timeout = if is_run(directory) { None } else { timeout };
        Client::connect(directory, timeout)
    }
}

/// Returns the directory of a cluster, given the directory of one of its nodes.
fn cluster_directory(run_dir: &Path) -> &Path {
    run_dir.parent().unwrap_or(run_dir)
}

/// Returns whether `directory` belongs to a `quorate run`. Only the directories of served clusters
/// are named after their cluster.
fn is_run(directory: &Path) -> bool {
    ClusterName::of_directory(directory).is_none()
}

/// Returns how long to wait for a reply of a test cluster or of corosync.
pub(crate) fn timeout() -> Option<Duration> {
    timeout_or(TIMEOUT)
}

/// Returns how long to wait for a reply: the time that `QUORATE_TIMEOUT_MS` sets, or else
/// `default`.
fn timeout_or(default: Duration) -> Option<Duration> {
    let options = Options::from_environment().ok();
    options
        .and_then(|options| options.timeout)
        .or(Some(default))
}

impl From<ClientError> for CommandError {
    fn from(error: ClientError) -> Self {
        let status = match &error {
            ClientError::NoSuchCluster(_) | ClientError::NotServed(_) => Exit::NoCluster,
            ClientError::Refused(refusal) if refusal.kind == ErrorKind::Invalid => Exit::Usage,
            _ => Exit::Failure,
        };
        Self::new(error, status)
    }
}
