//! Gives each process the environment of its node: directories, variables, random numbers and
//! namespaces.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ffi::OsString;
use std::io;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::fs::DirBuilderExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::rc::Rc;

use anyhow::anyhow;
use quorate_conf::{ClusterConfig, NodeConfig};
use quorate_daemon::run_dir;
use quorate_event_loop::Testbed;
use quorate_ipc::server::Shortage;
use quorate_machines::{Child, Corosync, Kind, Machine, Namespaces, RealCluster};
use quorate_preload_protocol::programs::{DEBUG_SOCKET, FILES, NAMESPACES, SYSLOG};
use quorate_random::Rng;
use quorate_scenario::{NodeId, Private, Scenario};
use quorate_schedule::{Influence, Origin};

use crate::launch::{self, Job, Options};
use crate::node_networks::NodeNetworks;
use crate::phase_files::PhaseFiles;
use crate::syslog::Syslog;
use crate::{open_files, private_node, real};
use quorate_spawn::environment::{self, SHARED, Variable};

/// The name of the socket in a node's directory at which new processes wait for the debugger.
pub(crate) const DEBUGGER_SOCKET: &str = "debug";

/// Starts processes on the nodes, and owns each node's directory, variables and namespaces.
#[derive(Debug)]
pub(crate) struct NodeEnvironments {
    /// The directory that contains the shared directory and the directory of each node.
    files: PathBuf,
    /// Writes each node's `QUORATE_PHASE_FILE`, which says whether the run is at its steps, at
    /// `progress` or at `eventually`.
    pub(crate) phases: PhaseFiles,
    /// The seed from which each process's `QUORATE_RANDOM_SEED` is derived. It is `None` unless the
    /// scenario asks for repeatable random numbers.
    seed: Option<u64>,
    /// Whether programs are started with `quorate launch --confine`, which keeps each from
    /// connecting to a real corosync on this machine. `quorate serve` needs this. It must reach the
    /// sockets of all programs, so it cannot confine itself and let the programs inherit that.
    pub(crate) confines: bool,
    pub(crate) has_real_daemons: bool,
    /// Whether the processes of an invariant may run beside each other, which saves time.
    pub(crate) invariants_share_turn: bool,
    variables: BTreeMap<NodeId, Vec<Variable>>,
    /// The disk and the namespaces of each private node. With `--real`, the daemons share them.
    private: BTreeMap<NodeId, Rc<RefCell<Machine>>>,
    /// The networks of the other nodes, with `own_network`.
    networks: Option<NodeNetworks>,
    pub(crate) syslogs: BTreeMap<NodeId, Syslog>,
    /// The node whose program `--debug` names.
    pub(crate) debugged: Option<NodeId>,
}

/// Describes a process that is to be started on a node.
#[derive(Debug)]
pub(crate) struct Start<'a> {
    pub(crate) node: NodeId,
    pub(crate) words: &'a [OsString],
    /// Environment variables that add to the node's variables, or override them.
    pub(crate) variables: Vec<Variable>,
    /// The descriptors for the process's standard output and standard error, unless it inherits
    /// them.
    pub(crate) output: Option<[OwnedFd; 2]>,
    /// The socket through which the process's launcher receives further commands, if the launcher
    /// is to be reused.
    pub(crate) repeat: Option<OwnedFd>,
    pub(crate) role: Role,
    /// The options for the process's launcher. `NodeEnvironments::spawn` fills in those that depend
    /// on the node and the run.
    pub(crate) options: Options,
    /// A number that differs between the programs of a node, such as the program's index. It is
    /// mixed into the process's random seed, so that each program gets its own random numbers.
    pub(crate) program_key: u64,
    /// A number that differs between the starts of one program, such as the count of its earlier
    /// starts. It is mixed into the process's random seed too.
    pub(crate) start_key: u64,
}

impl Start<'_> {
    /// Mixes the process's identity into `seed`. The result does not depend on which other
    /// processes have started.
    fn derive_seed(&self, mut seed: u64) -> u64 {
        for part in [u64::from(self.node.0), self.program_key, self.start_key] {
            seed = Rng::new(seed).next_u64() ^ part;
        }
        seed
    }
}

/// The purpose of a process in a run, which decides how it is launched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// A program of the command line, or the scenario's `[main]`. It inherits the standard input of
    /// `quorate`.
    Foreground,
    /// A `[[program]]` of the scenario, which runs in the background. It need not use corosync.
    Service,
    /// The command of a step's `check` or of a property.
    Check,
}

impl NodeEnvironments {
    /// Creates the directory for the nodes' files, and a disk for each private node. The files go
    /// to `keep`, the directory of `--keep`, if that is given. Otherwise they go to the directory
    /// `cluster`, and are removed with it. `corosync` is the daemon for `--real`; if it is given,
    /// every node is private.
    pub(crate) fn new(
        scenario: &Scenario,
        cluster: &Path,
        corosync: Option<&Corosync>,
        keep: Option<&Path>,
    ) -> io::Result<Self> {
        if corosync.is_none() {
            open_files::raise();
        }
        let usual_place = cluster.join(FILES);
        let place = keep.unwrap_or(&usual_place);
        let name_place = |error| io::Error::other(format!("{}: {error}", place.display()));
        let files = std::path::absolute(place).map_err(name_place)?;
        std::fs::create_dir_all(files.join(SHARED)).map_err(name_place)?;
        if keep.is_some() {
            std::os::unix::fs::symlink(&files, &usual_place).map_err(name_place)?;
        }
        quorate_spawn::libraries::choose(cluster, scenario.libraries).map_err(name_place)?;
        let networks = scenario.own_network.as_ref().map(|_| NodeNetworks::new());
        let mut environments = Self {
            files,
            networks: networks
                .transpose()
                .map_err(|error| io::Error::other(format!("own_network: {error}")))?,
            phases: PhaseFiles::default(),
            seed: scenario.seeded_random.then_some(scenario.seed),
            confines: false,
            has_real_daemons: corosync.is_some(),
            variables: BTreeMap::new(),
            private: BTreeMap::new(),
            invariants_share_turn: false,
            syslogs: BTreeMap::new(),
            debugged: None,
        };
        // With real daemons, corosync-qnetd needs a machine of its own too.
        let server = corosync.map(|_| NodeId::QDEVICE);
        for node in scenario.nodes().into_iter().chain(server) {
            let mut private = Private::of_node(&scenario.programs, node);
            // With real daemons, every node is private.
            if let Some(corosync) = corosync {
                let private = private.get_or_insert_default();
                private.paths.extend(corosync.private_paths());
            }
            if let Some(private) = private {
                environments
                    .add_private_node(cluster, node, &private, &scenario.config)
                    .map_err(name_node(node))?;
            } else if let Some(networks) = &mut environments.networks {
                // Until this network exists, `quorate exec` would use that of the machine.
                let network = networks.of(node, &run_dir(cluster, node));
                network.map_err(name_node(node))?;
            }
        }
        Ok(environments)
    }

    /// Gives a private node its own syslog socket, disk and corosync.conf.
    fn add_private_node(
        &mut self,
        cluster: &Path,
        node: NodeId,
        private: &Private,
        config: &ClusterConfig,
    ) -> io::Result<()> {
        let run_dir = run_dir(cluster, node);
        std::fs::create_dir_all(&run_dir)?;
        // Mark the node as private. Otherwise `quorate exec` on a node that has never had power
        // would reach the machine's files and its corosync.
        std::fs::write(run_dir.join(NAMESPACES), "")?;
        let syslog = Syslog::new(&run_dir, private_node::SYSLOG)?;
        self.syslogs.insert(node, syslog);
        let name = host_name(config, node);
        let mut machine = private_node::machine(private, name, &self.node_dir(node), &run_dir)?;
        machine.install(config)?;
        self.private.insert(node, Rc::new(RefCell::new(machine)));
        Ok(())
    }

    /// Creates the cluster of real daemons in the nodes' namespaces. No daemon is started yet.
    pub(crate) fn real_cluster(
        &self,
        scenario: &Scenario,
        cluster: &Path,
        corosync: &Corosync,
    ) -> io::Result<RealCluster> {
        std::fs::write(cluster.join(real::MARK), "")?;
        let agent = vec![std::env::current_exe()?.into(), "agent".into()];
        RealCluster::new(scenario, corosync.clone(), agent, &self.private)
    }

    /// Returns the directory that programs know as `QUORATE_SHARED_DIR`.
    pub(crate) fn shared_dir(&self) -> PathBuf {
        self.files.join(SHARED)
    }

    /// Returns the directory of a node's files, which lasts through the node's power cuts.
    fn node_dir(&self, node: NodeId) -> PathBuf {
        self.files.join(node_dir(node))
    }

    /// Describes a full file system under the nodes' files, the working directory or the temporary
    /// directory. A program may then have failed through no fault of its own.
    pub(crate) fn shortage(&self) -> Option<Shortage> {
        let directories = [
            self.files.clone(),
            std::env::current_dir().unwrap_or_default(),
            std::env::temp_dir(),
        ];
        directories
            .iter()
            .find_map(|directory| Shortage::of_space(directory))
    }

    /// Tells the scheduler that a process is about to start, and returns the environment variables
    /// of the process: those of its node, its own, and the seed of its random numbers.
    fn announce(
        &mut self,
        testbed: &mut Testbed<'_>,
        start: &Start<'_>,
    ) -> io::Result<Vec<Variable>> {
        let mut variables = self.variables(testbed, start.node)?.clone();
        variables.retain(|(name, _)| start.variables.iter().all(|(own, _)| own != name));
        variables.extend_from_slice(&start.variables);
        if let Some(seed) = self.seed {
            let process_seed = start.derive_seed(seed);
            variables.push(("QUORATE_RANDOM_SEED", process_seed.to_string().into()));
        }
        if start.role != Role::Check && self.debugged == Some(start.node) {
            variables.extend(debugging_variables());
        }
        testbed.note(Influence::Starts(Origin {
            key: start.derive_seed(0),
            is_check: start.role == Role::Check,
        }));
        Ok(variables)
    }

    /// Returns the job for a launcher that is reused, and tells the scheduler that a process is
    /// about to start.
    pub(crate) fn prepare_job(
        &mut self,
        testbed: &mut Testbed<'_>,
        start: &Start<'_>,
    ) -> io::Result<Job> {
        let variables = self.announce(testbed, start)?.into_iter();
        let mut network = None;
        self.with_network(testbed, start.node, |_, namespaces| {
            network = Some(namespaces.network_address());
            Ok(())
        })?;
        Ok(Job {
            network,
            variables: variables
                .map(|(name, value)| [name.into(), value].join("=".as_ref()))
                .collect(),
            words: start.words.to_vec(),
        })
    }

    /// Starts a process on a node, under a launcher.
    pub(crate) fn spawn(
        &mut self,
        testbed: &mut Testbed<'_>,
        start: Start<'_>,
    ) -> io::Result<Child> {
        let variables = self.announce(testbed, &start)?;
        let is_private = self.is_private(start.node);
        let options = Options {
            confine: self.confines,
            repeat: start.repeat.is_some(),
            same_addresses: testbed.scheduler().is_in_lockstep(),
            is_private,
            ..start.options
        };
        let mut command = launch::command(options, &variables, start.words);
        if self.debugged.is_some() {
            // The terminal's input and its Ctrl-C are for the debugger.
            command.process_group(0);
        }
        if start.role != Role::Foreground || self.debugged.is_some() {
            command.stdin(start.repeat.map_or_else(Stdio::null, Stdio::from));
        }
        if let Some([stdout, stderr]) = start.output {
            command.stdout(stdout).stderr(stderr);
        }
        self.with_network(testbed, start.node, |_, namespaces| {
            if !is_private {
                namespaces.enter(&mut command, &[Kind::Network]);
            }
            Ok(())
        })?;
        match self.private.get_mut(&start.node) {
            Some(node) => node
                .borrow_mut()
                .spawn(command)
                .map_err(name_node(start.node)),
            None => command.spawn().map(Child::from),
        }
    }

    /// Applies `action` to the namespaces of a simulated node that has its own network, and first
    /// creates them if the node has not booted.
    fn with_network(
        &mut self,
        testbed: &mut Testbed<'_>,
        node: NodeId,
        action: impl FnOnce(&mut Testbed<'_>, &Namespaces) -> io::Result<()>,
    ) -> io::Result<()> {
        if testbed.network().is_none() {
            return Ok(());
        }
        let run_dir = testbed.run_dir(node);
        let act = |namespaces: &Namespaces| {
            testbed.add_network(namespaces)?;
            action(testbed, namespaces)
        };
        let result = match (self.private.get(&node), &mut self.networks) {
            (Some(machine), _) => machine.borrow_mut().booted().and_then(act),
            (None, Some(networks)) => networks.of(node, &run_dir).and_then(act),
            (None, None) => Ok(()),
        };
        result.map_err(name_node(node))
    }

    /// Connects each node that has power and its own network, unless it is connected. `is_on` says
    /// which nodes have power.
    pub(crate) fn connect(
        &mut self,
        testbed: &mut Testbed<'_>,
        is_on: impl Fn(&Testbed<'_>, NodeId) -> bool,
    ) -> io::Result<()> {
        if testbed.network().is_none() {
            return Ok(());
        }
        for node in testbed.nodes().ids() {
            let is_missing = testbed.network().is_some_and(|it| !it.has(node));
            if is_missing && is_on(testbed, node) {
                self.attach(testbed, node)?;
            }
        }
        Ok(())
    }

    /// Lets every account on the private nodes use virtual time. Only root's nodes have several.
    pub(crate) fn share_clock(&self, testbed: &Testbed<'_>) {
        if !self.has_real_daemons && nix::unistd::geteuid().is_root() {
            for machine in self.private.values() {
                private_node::share_clock(&mut machine.borrow_mut().disk, testbed.directory());
            }
        }
    }

    fn attach(&mut self, testbed: &mut Testbed<'_>, node: NodeId) -> io::Result<()> {
        // This creates the directory of a node that a reload has added.
        self.capture_syslog(testbed, node)?;
        self.with_network(testbed, node, |testbed, it| testbed.attach(node, it))
    }

    pub(crate) fn is_private(&self, node: NodeId) -> bool {
        self.private.contains_key(&node)
    }

    /// Cuts the power of a private node by ending its namespaces, which also kills the checks and
    /// the programs of `quorate exec` inside. Another node gets a new, unconnected network if it has
    /// its own.
    pub(crate) fn power_off(&mut self, testbed: &mut Testbed<'_>, node: NodeId) -> io::Result<()> {
        if let Some(network) = testbed.network() {
            network.detach(node);
        }
        if let (Some(networks), false) = (&mut self.networks, self.private.contains_key(&node)) {
            networks.power_off(node);
            self.capture_syslog(testbed, node)?;
            self.with_network(testbed, node, |_, _| Ok(()))?;
        }
        self.with_machine(node, |machine| testbed.backend.follow_power_off(machine))
    }

    /// Replaces the corosync.conf and the hosts file that a private node sees, and gives a connected
    /// network the addresses of the new file.
    pub(crate) fn install(&mut self, testbed: &mut Testbed<'_>, node: NodeId) -> io::Result<()> {
        self.with_machine(node, |machine| {
            machine.install(testbed.nodes().file_of(node))
        })?;
        if testbed.network().is_some_and(|it| it.has(node)) {
            self.attach(testbed, node)?;
        }
        Ok(())
    }

    /// Returns `Some` if a program has called reboot(2) in its node's own PID namespace. The value
    /// says whether the node is to start again.
    pub(crate) fn take_reset(&mut self, node: NodeId) -> io::Result<Option<bool>> {
        self.with_machine(node, Machine::take_reset)
    }

    /// Applies `action` to the disk and the namespaces of a node. Returns the default value if the
    /// node is not private.
    fn with_machine<T: Default>(
        &self,
        node: NodeId,
        action: impl FnOnce(&mut Machine) -> io::Result<T>,
    ) -> io::Result<T> {
        match self.private.get(&node) {
            Some(machine) => action(&mut machine.borrow_mut()).map_err(name_node(node)),
            None => Ok(T::default()),
        }
    }

    /// Makes the programs of a node send their syslog messages to the cluster.
    pub(crate) fn capture_syslog(&mut self, testbed: &Testbed<'_>, node: NodeId) -> io::Result<()> {
        if let Entry::Vacant(entry) = self.syslogs.entry(node) {
            let run_dir = testbed.run_dir(node);
            // A node that a reload adds may have no directory yet.
            std::fs::DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(&run_dir)?;
            let syslog = entry.insert(Syslog::new(&run_dir, SYSLOG)?);
            testbed
                .watch_fd(syslog.socket.as_fd())
                .map_err(io::Error::other)?;
        }
        Ok(())
    }

    /// Returns the environment variables that connect a program to `node`, such as
    /// `QUORATE_RUN_DIR`. The first call for a node also creates its directory and its syslog
    /// socket.
    fn variables(&mut self, testbed: &Testbed<'_>, node: NodeId) -> io::Result<&Vec<Variable>> {
        self.capture_syslog(testbed, node)?;
        let directory = self.node_dir(node);
        let entry = match self.variables.entry(node) {
            Entry::Occupied(known) => return Ok(known.into_mut()),
            Entry::Vacant(entry) => entry,
        };
        std::fs::create_dir_all(&directory)?;
        let mut variables =
            environment::of_program(&testbed.run_dir(node), None).map_err(io::Error::other)?;
        real::adapt(&mut variables, &testbed.run_dir(node));
        let phase_file = self.phases.add(testbed, node)?;
        variables.extend(phase_file.map(|file| ("QUORATE_PHASE_FILE", file.into())));
        Ok(entry.insert(variables))
    }
}

/// Fails if the directory of `--keep` has files that the run would change. That is so if it already
/// has the shared directory, or a non-empty directory of a private node. The directories of other
/// nodes may exist, because only programs write to them.
pub fn validate_keep(directory: &Path, scenario: &Scenario, is_real: bool) -> anyhow::Result<()> {
    let is_private =
        |node: &NodeId| is_real || Private::of_node(&scenario.programs, *node).is_some();
    let nodes = scenario.nodes().into_iter().chain([NodeId::QDEVICE]);
    let has_files = |name: &String| {
        let entries = directory.join(name).read_dir();
        entries.is_ok_and(|mut entries| entries.next().is_some())
    };
    let mut existing = nodes.filter(is_private).map(node_dir).find(has_files);
    if directory.join(SHARED).symlink_metadata().is_ok() {
        existing = Some(SHARED.to_owned());
    }
    let reason = match directory.read_dir() {
        Err(error) if error.kind() != io::ErrorKind::NotFound => error.into(),
        _ => {
            let Some(name) = existing else { return Ok(()) };
            anyhow!("has {name} already, which the run would change; choose a new directory")
        }
    };
    Err(reason.context(format!("--keep {}", directory.display())))
}

fn node_dir(node: NodeId) -> String {
    format!("node{node}")
}

fn host_name(config: &ClusterConfig, node: NodeId) -> String {
    let config = config.node(node);
    config.map_or_else(|| format!("node{node}"), NodeConfig::host_name)
}

/// Returns a function that puts the node's id before an error message.
fn name_node(node: NodeId) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("node {node}: {error}"))
}

/// Returns the variables that make the programs of a node wait for the debugger. They also turn off
/// LeakSanitizer, which fails in a traced process.
fn debugging_variables() -> [Variable; 2] {
    [
        (
            DEBUG_SOCKET.to_str().unwrap_or_default(),
            DEBUGGER_SOCKET.into(),
        ),
        ("LSAN_OPTIONS", "detect_leaks=0".into()),
    ]
}
