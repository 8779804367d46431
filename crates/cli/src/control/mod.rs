//! `quorate ctl`, `quorate env`, `quorate exec`: use and control of served clusters.

mod ctl;
mod ctl_commands;
mod exec;
pub(crate) mod status_page;

pub(crate) use ctl::{Ctl, ctl};
pub(crate) use exec::{Env, Exec, env, exec};

use std::path::Path;
use std::time::Duration;

use quorate_client::Options;
use quorate_control_protocol::{Client, ClientError, ClusterName};
use quorate_scenario::message::ErrorKind;

use crate::exit::{CommandError, Exit};
use quorate_spawn::environment::own_run_dir;

/// How long a server may take to reply, unless QUORATE_TIMEOUT_MS is set.
const TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) const ALL_EVENTS: u64 = 0;

pub(crate) const NO_EVENTS: u64 = u64::MAX;

/// Selects a served cluster.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ClusterSelection {
    /// The name of the cluster [default: the cluster in which this command runs, or else 'default']
    #[arg(long, value_name = "NAME", global = true)]
    name: Option<ClusterName>,
}

impl ClusterSelection {
    /// Whether the command line names the cluster.
    pub(crate) fn is_named(&self) -> bool {
        self.name.is_some()
    }

    pub(crate) fn connect(&self) -> Result<Client, ClientError> {
        let timeout = timeout();
        if let Some(name) = &self.name {
            return Client::find(name, timeout);
        }
        let Some(run_dir) = own_run_dir().or_else(quorate_programs::real::own_run_dir) else {
            return Client::find(&ClusterName::default(), timeout);
        };
        let directory = cluster_directory(&run_dir);
        // The timeout would pass in the virtual time of a run, whose end ends this command anyway.
        let timeout = if is_run(directory) { None } else { timeout };
        Client::connect(directory, timeout)
    }
}

fn cluster_directory(run_dir: &Path) -> &Path {
    run_dir.parent().unwrap_or(run_dir)
}

/// Whether this is the directory of a `quorate run`, not that of a served cluster.
fn is_run(directory: &Path) -> bool {
    ClusterName::of_directory(directory).is_none()
}

/// The timeout for replies of a server or of corosync.
pub(crate) fn timeout() -> Option<Duration> {
    timeout_or(TIMEOUT)
}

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
