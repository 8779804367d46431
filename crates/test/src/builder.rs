//! Selects the nodes and the seed of a cluster.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

use quorate_conf::input;
use quorate_control::{ClusterName, Pace, TestCluster};
use quorate_event_loop::start_connector;
use quorate_scenario::{Allowed, Scenario};
use quorate_spawn::{confinement, libraries};

use crate::error::{Error, Result};
use crate::timeline::Timeline;

/// The description of a cluster, for [`Cluster::start`](crate::Cluster::start). A number is that many nodes.
///
/// ```no_run
/// use quorate_test::{Builder, Cluster};
///
/// let cluster = Cluster::start(Builder::config("corosync.conf").seed(7))?;
/// # Ok::<(), quorate_test::Error>(())
/// ```
#[derive(Clone, Debug)]
#[must_use]
pub struct Builder {
    source: Source,
    seed: Option<u64>,
}

#[derive(Clone, Debug)]
enum Source {
    Nodes(u32),
    Config(PathBuf),
    Scenario(PathBuf),
}

impl From<u32> for Builder {
    fn from(nodes: u32) -> Self {
        Self::nodes(nodes)
    }
}

impl Builder {
    fn new(source: Source) -> Self {
        Self { source, seed: None }
    }

    /// Nodes 1, 2, … with one vote each.
    pub fn nodes(count: u32) -> Self {
        Self::new(Source::Nodes(count))
    }

    /// The nodes and settings of a corosync.conf, which may be that of other machines.
    pub fn config(file: impl Into<PathBuf>) -> Self {
        Self::new(Source::Config(file.into()))
    }

    /// The cluster, faults and steps of a scenario without programs and commands.
    pub fn scenario(file: impl Into<PathBuf>) -> Self {
        Self::new(Source::Scenario(file.into()))
    }

    /// Sets the random seed.
    pub fn seed(mut self, seed: u64) -> Self {
        self.seed = Some(seed);
        self
    }

    pub(crate) fn serve(&self, timeline: Timeline) -> Result<TestCluster> {
        static NUMBER: AtomicU32 = AtomicU32::new(0);
        let mut scenario = self.read()?;
        if scenario.has_commands() {
            let reason =
                "only 'quorate run' and 'quorate search' run the commands of steps and properties";
            return Err(setup(format_args!("{}: {reason}", scenario.file)));
        }
        scenario.seed = self.seed.unwrap_or(scenario.seed);
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let name = format!("rust-{}-{number}", std::process::id());
        let name: ClusterName = name.parse().map_err(setup)?;
        let chosen = scenario.libraries;
        let server = TestCluster::start_with_log(&name, scenario, Pace::Manual, move |record| {
            timeline.add(record)
        })
        .map_err(setup)?;
        libraries::choose(&name.directory(), chosen)?;
        // Only confined programs require it, and its thread lasts as long as the process.
        if confinement::corosync().is_some() {
            start_connector(&name.directory())?;
        }
        Ok(server)
    }

    fn read(&self) -> Result<Scenario> {
        let parse = |text: &str, read: &dyn Fn(&str) -> Result<Vec<u8>, String>| {
            let allow = Allowed::served_without_scenario();
            Scenario::parse("cluster", text, read).map(|scenario| Scenario { allow, ..scenario })
        };
        let scenario = match &self.source {
            Source::Nodes(count) => parse(&format!("cluster.nodes = {count}"), &|name| {
                input::bytes(Path::new(name)).map_err(|error| error.to_string())
            }),
            Source::Config(file) => {
                let name = file.to_string_lossy().replace(['\'', '\n'], "?");
                let text = format!("cluster = {{ config = '{name}', other_machine = true }}");
                parse(&text, &|_| {
                    input::bytes(file).map_err(|error| error.to_string())
                })
            }
            Source::Scenario(file) => Scenario::load(file),
        };
        scenario.map_err(|error| Error::Setup(error.render()))
    }
}

fn setup(error: impl ToString) -> Error {
    Error::Setup(error.to_string())
}
