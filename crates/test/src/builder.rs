//! Describes the cluster that a test wants, and starts a server for that description.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

use quorate_conf::input;
use quorate_control::{ClusterName, Pace, TestCluster};
use quorate_event_loop::start_connector;
use quorate_scenario::{Allowed, Scenario};
use quorate_spawn::{confinement, libraries};

use crate::error::{Error, Result};
use crate::timeline::Timeline;

/// Describes the cluster that [`Cluster::start`](crate::Cluster::start) creates: a number of nodes,
/// a corosync.conf or a scenario, and optionally a random seed. A `u32` converts to a builder for
/// that many nodes.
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
    /// The seed that the test has set, or `None` to keep the scenario's own.
    seed: Option<u64>,
    allowed: Vec<String>,
}

/// Where the nodes and settings of a cluster come from.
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
        Self {
            source,
            seed: None,
            allowed: Vec::new(),
        }
    }

    /// Describes a cluster of `count` nodes, which have the ids 1, 2, … and one vote each.
    pub fn nodes(count: u32) -> Self {
        Self::new(Source::Nodes(count))
    }

    /// Describes a cluster with the nodes and settings of a corosync.conf. The file may be written
    /// for other machines, such as your production cluster.
    pub fn config(file: impl Into<PathBuf>) -> Self {
        Self::new(Source::Config(file.into()))
    }

    /// Describes a cluster by a scenario file, with the scenario's faults and steps; see
    /// quorate-scenario(5). The scenario must not start programs or run commands, because your test
    /// does that.
    pub fn scenario(file: impl Into<PathBuf>) -> Self {
        Self::new(Source::Scenario(file.into()))
    }

    /// Sets the seed of the simulation's random decisions. The default is the scenario's seed, or
    /// 0.
    pub fn seed(mut self, seed: u64) -> Self {
        self.seed = Some(seed);
        self
    }

    /// Excuses a behaviour by a word of the scenario's key `allow`, such as `"restart"`.
    pub fn allow(mut self, word: impl Into<String>) -> Self {
        self.allowed.push(word.into());
        self
    }

    /// Starts the described cluster in a new thread, and records its events in `timeline`.
    pub(crate) fn serve(&self, timeline: Timeline) -> Result<TestCluster> {
        static NUMBER: AtomicU32 = AtomicU32::new(0);
        let mut scenario = self.to_scenario()?;
        if scenario.has_commands() {
            let reason =
                "only 'quorate run' and 'quorate search' run the commands of steps and properties";
            return Err(Error::Setup(format!("{}: {reason}", scenario.file)));
        }
        scenario.seed = self.seed.unwrap_or(scenario.seed);
        for word in &self.allowed {
            let invalid = |reason| Error::Setup(format!("allow {word:?}: {reason}"));
            scenario.allow.push(word.parse().map_err(invalid)?);
        }
        // Tests run in parallel, in several threads and processes, so the name identifies both the
        // process and the cluster.
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let name = format!("rust-{}-{number}", std::process::id());
        let name: ClusterName = name.parse().map_err(Error::setup)?;
        let chosen = scenario.libraries;
        let server = TestCluster::start_with_log(&name, scenario, Pace::Manual, move |record| {
            timeline.add(record)
        })
        .map_err(Error::setup)?;
        libraries::choose(&name.directory(), chosen)?;
        // If corosync runs on this machine, programs are confined to keep them away from it. They
        // then reach each other's abstract sockets only through the connector, a thread that
        // connects on their behalf. Start the connector only in that case, because its thread lasts
        // as long as the process.
        if confinement::corosync().is_some() {
            start_connector(&name.directory())?;
        }
        Ok(server)
    }

    /// Loads the scenario file, or generates a scenario for a number of nodes or a corosync.conf.
    fn to_scenario(&self) -> Result<Scenario> {
        let parse = |text: &str, read: &dyn Fn(&str) -> Result<Vec<u8>, String>| {
            let allow = Allowed::served_without_scenario();
            Scenario::parse("cluster", text, read).map(|scenario| Scenario { allow, ..scenario })
        };
        let scenario = match &self.source {
            Source::Nodes(count) => parse(&format!("cluster.nodes = {count}"), &|name| {
                input::bytes(Path::new(name)).map_err(|error| error.to_string())
            }),
            Source::Config(file) => {
                // The name only appears in messages, and must not break out of the TOML string. The
                // closure reads the real path.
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
