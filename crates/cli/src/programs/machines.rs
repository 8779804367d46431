//! What a node's machine gives its processes: directories, variables, a host name and random numbers.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ffi::OsString;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};

use quorate_control::Driver;
use quorate_engine::NodeId;
use quorate_random::Rng;
use quorate_scenario::Scenario;

use crate::environment::{self, Variable};
use crate::launch::{self, Options};

const SHARED: &str = "shared";

/// The machines of a cluster's nodes.
#[derive(Debug)]
pub(crate) struct Machines {
    /// Has the shared directory and one for each node.
    files: PathBuf,
    has_host_names: bool,
    /// The seed of the programs' random numbers.
    seed: Option<u64>,
    /// Whether each process is confined by itself, since this one is not.
    pub(crate) confines: bool,
    variables: BTreeMap<NodeId, Vec<Variable>>,
}

/// A process to start.
#[derive(Debug)]
pub(crate) struct Start<'a> {
    pub(crate) node: NodeId,
    pub(crate) words: &'a [OsString],
    /// Its standard output and standard error, unless they are inherited.
    pub(crate) output: Option<[OwnedFd; 2]>,
    pub(crate) role: Role,
    /// Tells it from the node's other processes, and from its own other starts.
    pub(crate) stream: [u64; 2],
}

/// What a process is started as.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// A program of the command line, which shares the standard input.
    Foreground,
    /// A `[[program]]`, which may fork into the background.
    Service,
    /// The command of a check or a property.
    Check,
}

impl Machines {
    /// Creates the directories in `keep`, or else in the cluster's own, with which they are removed.
    pub(crate) fn new(
        scenario: &Scenario,
        driver: &Driver<'_>,
        keep: Option<&Path>,
    ) -> Result<Self, String> {
        let own = driver.daemons().server().runtime_dir().join("files");
        let failed = |error: io::Error| format!("{}: {error}", keep.unwrap_or(&own).display());
        let files = std::path::absolute(keep.unwrap_or(&own)).map_err(failed)?;
        std::fs::create_dir_all(files.join(SHARED)).map_err(failed)?;
        Ok(Self {
            files,
            has_host_names: scenario.seeded,
            seed: scenario.seeded_random.then_some(scenario.seed),
            confines: false,
            variables: BTreeMap::new(),
        })
    }

    /// Refuses a directory for `--keep` that has the files of another run, which would change this one.
    pub(crate) fn validate_keep(directory: &Path) -> Result<(), String> {
        let reason = match directory.read_dir() {
            Ok(_) if directory.join(SHARED).exists() => {
                "has the files of another run; remove it, or choose another".to_owned()
            }
            Err(error) if error.kind() != io::ErrorKind::NotFound => error.to_string(),
            _ => return Ok(()),
        };
        Err(format!("--keep {}: {reason}", directory.display()))
    }

    /// The directory that lasts through a node's power cuts.
    fn node_dir(&self, node: NodeId) -> PathBuf {
        self.files.join(format!("node{node}"))
    }

    /// Starts a process on a node, with a `quorate launch` as its parent.
    pub(crate) fn spawn(&mut self, driver: &Driver<'_>, start: Start<'_>) -> io::Result<Child> {
        let mut variables = self.variables(driver, start.node)?.clone();
        if let Some(seed) = self.seed {
            let parts = [start.node.0.into(), start.stream[0], start.stream[1]];
            let own = parts
                .into_iter()
                .fold(seed, |seed, part: u64| Rng::new(seed).next_u64() ^ part);
            variables.push(("QUORATE_RANDOM_SEED", own.to_string().into()));
        }
        let options = Options {
            node: Some(start.node.0).filter(|_| start.role == Role::Foreground),
            follow: start.role == Role::Service,
            confine: self.confines,
        };
        let mut command = launch::command(options, &variables, start.words);
        if start.role != Role::Foreground {
            command.stdin(Stdio::null());
        }
        if let Some([stdout, stderr]) = start.output {
            command.stdout(stdout).stderr(stderr);
        }
        command.spawn()
    }

    fn variables(&mut self, driver: &Driver<'_>, node: NodeId) -> io::Result<&Vec<Variable>> {
        let directory = self.node_dir(node);
        let new = match self.variables.entry(node) {
            Entry::Occupied(known) => return Ok(known.into_mut()),
            Entry::Vacant(new) => new,
        };
        std::fs::create_dir_all(&directory)?;
        let mut variables =
            environment::of_program(&driver.daemons().run_dir(node)).map_err(io::Error::other)?;
        variables.extend([
            ("QUORATE_NODE", node.to_string().into()),
            ("QUORATE_NODE_DIR", directory.into()),
            ("QUORATE_SHARED_DIR", self.files.join(SHARED).into()),
        ]);
        if self.has_host_names {
            let config = driver.cluster().config().node(node);
            let name = config.map_or_else(|| format!("node{node}"), |config| config.name.clone());
            // Output is labelled with the time at which it is written.
            variables.extend([
                ("QUORATE_HOSTNAME", name.into()),
                ("PYTHONUNBUFFERED", "1".into()),
            ]);
        }
        Ok(new.insert(variables))
    }
}
