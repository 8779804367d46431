//! Runs a scenario's cluster on real corosync daemons, for the option `--real`.
//!
//! [`RealCluster`] implements the same trait [`Nodes`] as the simulated cluster, so the same
//! scenarios run on both. But real daemons act by themselves, in real time. The event loop
//! therefore calls [`RealCluster::poll`] regularly. That function collects what the agent on each
//! node has reported, and derives from the reports what the simulation would simply know: the
//! events of the log, whether the cluster is idle, and whether two partitions are quorate.
//!
//! Two quorate partitions can be a normal transition, because nodes notice a failure at different
//! times. Such a period is an *overlap*, and causes only a warning. It becomes a *violation* if it
//! still lasts when the cluster is idle.
//!
//! The module `stability` decides when the cluster is idle. `operations` carries out the steps of a
//! scenario, and `network_faults` those that affect the network.

mod agent;
mod network_faults;
mod node;
mod operations;
mod stability;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Read as _};
use std::rc::Rc;
use std::time::Duration;

use quorate_conf::ClusterConfig;
use quorate_proto::CsError;
use quorate_scenario::log::{LogEvent, Record};
use quorate_scenario::message::{Connection, ErrorKind, NodeStatus, Refusal, RingId};
use quorate_scenario::{
    DaemonState, NodeId, Nodes, NotApplied, Operation, ProgramAction, Scenario, Situation, Target,
};

use crate::config_files;
use crate::executables::{Corosync, find_program};
use crate::machine::Machine;
use crate::network::{Network, Rules, SERVER};
pub use agent::Observation;
use node::Node;
use stability::{RingState, Stability};

/// A cluster of real corosync daemons, each on its own [`Machine`], connected by a private network.
#[derive(Debug)]
pub struct RealCluster {
    corosync: Corosync,
    /// The command line of `quorate agent`, which runs on a node to query its corosync and to send
    /// it requests.
    agent: Vec<OsString>,
    /// The corosync.conf of the scenario or of the last reload. A single node may have a different
    /// file.
    config: ClusterConfig,
    nodes: BTreeMap<NodeId, Node>,
    /// The separate machine for corosync-qnetd.
    server: Node,
    /// Whether corosync-qnetd should run. The step `qnetd_down` makes this false.
    is_server_up: bool,
    network: Network,
    /// The real time from the start of the cluster to the last poll.
    now: Duration,
    stability: Stability,
    /// The ids of the rings that have been logged. Each ring is logged once, although all its
    /// members report it.
    rings: BTreeSet<String>,
    /// For each node, the time at which its corosync first answered after its latest start.
    up_since: BTreeMap<NodeId, Duration>,
    violations: Vec<String>,
    /// Whether two partitions were quorate when the cluster was last idle. This flag keeps the same
    /// violation from being reported again at every poll.
    is_violating: bool,
    overlaps: Vec<String>,
    /// The time since which two partitions have been quorate, if they are now.
    overlap_since: Option<Duration>,
    /// Whether the log has had a warning since the last step that the nodes form no common ring or
    /// never stop changing.
    has_warned: bool,
    /// The new records for the log, until the event loop takes them.
    log: Vec<Record>,
    /// What steps have requested for the programs. The requests wait here for the event loop,
    /// because the cluster controls only the daemons.
    actions: Vec<(Target, ProgramAction)>,
}

impl RealCluster {
    /// Creates a cluster whose nodes are all down. `machines` has a machine for each node of the
    /// scenario, and the machine for corosync-qnetd as node 0.
    ///
    /// # Errors
    ///
    /// If a daemon is not installed, or the nodes' files cannot be written.
    pub fn new(
        scenario: &Scenario,
        corosync: Corosync,
        agent: Vec<OsString>,
        machines: &BTreeMap<NodeId, Rc<RefCell<Machine>>>,
    ) -> io::Result<Self> {
        let config = scenario.config.clone();
        // Fail now, rather than in the middle of the scenario, if the daemons of the quorum device
        // are not installed.
        if config_files::server(&config).is_some() {
            find_program("corosync-qdevice", "corosync-qdevice")?;
            find_program("corosync-qnetd", "corosync-qnetd")?;
        }
        // Each node's authkey is derived from this secret.
        let mut key = [0; 256];
        File::open("/dev/urandom")?.read_exact(&mut key)?;
        // Install corosync.conf and the key on each machine. That of corosync-qnetd is then kept
        // apart from the cluster nodes.
        let nodes = machines
            .iter()
            .map(|(id, machine)| Ok((*id, Node::new(Rc::clone(machine), &config, &key)?)));
        let mut nodes: BTreeMap<_, _> = nodes.collect::<io::Result<_>>()?;
        Ok(Self {
            corosync,
            agent,
            config,
            server: nodes.remove(&SERVER).ok_or(io::ErrorKind::InvalidInput)?,
            is_server_up: true,
            nodes,
            network: Network::new(scenario.seed)?,
            now: Duration::ZERO,
            stability: Stability::default(),
            rings: BTreeSet::new(),
            up_since: BTreeMap::new(),
            violations: Vec::new(),
            is_violating: false,
            overlaps: Vec::new(),
            overlap_since: None,
            has_warned: false,
            log: Vec::new(),
            actions: Vec::new(),
        })
    }

    /// Returns the node with this id, or the machine of corosync-qnetd for [`SERVER`].
    fn node(&mut self, id: NodeId) -> io::Result<&mut Node> {
        let unknown = || {
            io::Error::other(format!(
                "node {id} has no machine: with --real, a node that joins later must be in a reload step of the scenario"
            ))
        };
        match id {
            SERVER => Ok(&mut self.server),
            id => self.nodes.get_mut(&id).ok_or_else(unknown),
        }
    }

    /// Stores a state that a node's agent has reported, and logs a new ring or a change of quorum.
    fn record_observation(&mut self, id: NodeId, observation: Observation) -> io::Result<()> {
        let before = self.node(id)?.observed.replace(observation.clone());
        self.stability.changed(self.now);
        if before.is_none() {
            self.up_since.insert(id, self.now);
        }
        let status = &observation.status;
        let ring = format!("{:x}.{:x}", status.ring.node, status.ring.seq);
        // The sequence number 0 means that the node has no ring yet.
        if status.ring.seq != 0 && !self.rings.contains(&ring) {
            self.rings.insert(ring.clone());
            let members = status.members.clone();
            self.record(None, LogEvent::Ring { ring, members });
        }
        // Log a node's quorum only if the ring or the votes have changed.
        let previous = before.as_ref().and_then(quorum_event);
        let changed = quorum_event(&observation).filter(|new| previous.as_ref() != Some(new));
        if let Some((_, event)) = changed {
            self.record(Some(id), event);
        }
        Ok(())
    }

    /// Logs the exit of a node's corosync or corosync-qdevice since the last poll.
    fn record_exits(&mut self, id: NodeId) -> io::Result<()> {
        let node = self.node(id)?;
        // A corosync that exits without ever having answered has failed to start. An exit is
        // expected only after the step `leave`.
        let has_run = node.observed.is_some();
        let was_leaving = node.state == DaemonState::Leaving;
        if node.take_exit()?.is_some() {
            let reason = node.last_errors("corosync");
            self.stability.changed(self.now);
            if has_run && !was_leaving {
                self.warn(id, format!("corosync has exited: {reason}"));
            }
            let event = if has_run || was_leaving {
                LogEvent::Stopped
            } else {
                LogEvent::StartFailed { reason }
            };
            self.record(Some(id), event);
        } else if node.take_qdevice_exit() && !was_leaving {
            let reason = node.last_errors("corosync-qdevice");
            self.warn(id, format!("corosync-qdevice has exited: {reason}"));
        }
        Ok(())
    }

    /// Returns the members of each quorate ring if two of these rings have no node in common.
    /// Otherwise returns an empty list.
    fn quorate_sides(&self) -> Vec<Vec<u32>> {
        let observed = self
            .running()
            .filter_map(|(_, node)| node.observed.as_ref());
        let quorate = observed.filter(|seen| seen.is_synchronized && seen.status.quorate);
        let sides = BTreeSet::from_iter(quorate.map(|seen| seen.status.members.clone()));
        let is_apart = |one: &Vec<u32>| {
            sides
                .iter()
                .any(|other| one.iter().all(|node| !other.contains(node)))
        };
        if sides.iter().any(is_apart) {
            sides.into_iter().collect()
        } else {
            Vec::new()
        }
    }

    /// Measures for how long two partitions are quorate at once. `sides` is the result of
    /// [`Self::quorate_sides`]. An overlap is logged when it ends, unless it has become a
    /// violation.
    fn track_overlap(&mut self, sides: &[Vec<u32>]) {
        /// The shortest overlap that causes a warning. The reports of two nodes about the same
        /// change may arrive this far apart, so a shorter overlap proves nothing.
        const SHORTEST: Duration = Duration::from_millis(200);

        if !sides.is_empty() {
            self.overlap_since.get_or_insert(self.now);
        } else if let Some(since) = self.overlap_since.take()
            && !self.is_violating
            && self.now > since + SHORTEST
        {
            let text = format!(
                "two partitions were quorate at once for {:.1?}",
                self.now - since
            );
            self.overlaps.push(text.clone());
            self.record_warning(None, text);
        }
    }

    /// Updates whether the cluster is idle. If it is, reports a violation if two partitions are
    /// quorate, and warns if the nodes form no common ring or never stop changing.
    fn check_health(&mut self) {
        self.stability
            .observe(self.now, self.ring_state(), &self.config);
        let sides = self.quorate_sides();
        let is_violating = !sides.is_empty();
        self.track_overlap(&sides);
        if !self.is_idle() {
            return;
        }
        let was_violating = std::mem::replace(&mut self.is_violating, is_violating);
        if is_violating && !was_violating {
            let text = format!("two partitions are quorate: {sides:?}");
            self.violations.push(text.clone());
            self.record(None, LogEvent::Violation { text });
        }
        self.warn_of_instability();
    }

    /// Warns, at most once after each step, if the nodes form no common ring on an intact network
    /// or never stop changing.
    fn warn_of_instability(&mut self) {
        if self.has_warned {
            return;
        }
        let is_whole = self.network.rules() == Rules::default() && self.is_server_up;
        let rings = self.ring_state();
        let text = if is_whole && rings == RingState::Mismatched {
            "the network is whole, but the nodes form no common ring or lack their device's vote; \
                --keep saves the daemons' logs"
        } else if self.stability.has_given_up(self.now, rings, &self.config) {
            "the cluster does not come to rest; the scenario continues"
        } else {
            return;
        };
        self.has_warned = true;
        self.record_warning(None, text.to_owned());
    }

    /// Returns the nodes whose corosync can answer other nodes, because it is neither down nor
    /// paused.
    fn running(&self) -> impl Iterator<Item = (&NodeId, &Node)> {
        self.nodes
            .iter()
            .filter(|(_, node)| node.state.is_reachable())
    }

    /// Compares the ring that each running node reports with the nodes that the network lets it
    /// reach. The result decides how long the nodes must stay unchanged before the cluster counts
    /// as idle.
    fn ring_state(&self) -> RingState {
        let rules = self.network.rules();
        let mut ring_state = if rules.cuts.is_empty() && rules.loss.is_empty() {
            RingState::Matching
        } else {
            RingState::Lossy
        };
        let is_whole = rules.groups.is_empty() && rules.cuts.is_empty() && self.is_server_up;
        for (&id, node) in self.running() {
            let status = match &node.observed {
                Some(seen) if seen.is_synchronized && node.state == DaemonState::Up => &seen.status,
                _ => return RingState::Changing,
            };
            // A node's ring matches if it has exactly the nodes that this node reaches, and all of
            // them report the same ring.
            let reached = self
                .running()
                .filter(|(other, _)| self.reach_each_other(&rules, id, **other));
            let reached = Vec::from_iter(reached);
            let is_member = |(other, node): &(&NodeId, &Node)| {
                status.members.contains(&other.0)
                    && node
                        .observed
                        .as_ref()
                        .is_some_and(|seen| seen.status.ring == status.ring)
            };
            // On an intact network, a running quorum device will cast its vote sooner or later.
            let lacks_vote = node.has_qdevice()
                && is_whole
                && status
                    .qdevice
                    .as_ref()
                    .is_none_or(|device| !device.casts_vote);
            if lacks_vote || reached.len() != status.members.len() || !reached.iter().all(is_member)
            {
                ring_state = RingState::Mismatched;
            }
        }
        ring_state
    }

    /// Returns whether two nodes have a link on which packets pass in both directions.
    fn reach_each_other(&self, rules: &Rules, one: NodeId, other: NodeId) -> bool {
        let mut links = self
            .config
            .node(one)
            .into_iter()
            .flat_map(|node| node.links());
        one == other
            || links.any(|(link, _)| {
                rules.permits(one, other, Some(link)) && rules.permits(other, one, Some(link))
            })
    }

    fn record_warning(&mut self, node: Option<NodeId>, text: String) {
        let level = "warning".into();
        self.record(node, LogEvent::Log { level, text });
    }

    fn record(&mut self, node: Option<NodeId>, event: LogEvent) {
        self.log.push(Record {
            at: self.now,
            node,
            event,
        });
    }
}

/// Returns the log event for the quorum that a node has reported, along with the ring in which it
/// holds. Returns `None` while the node is still synchronizing.
fn quorum_event(observation: &Observation) -> Option<(RingId, LogEvent)> {
    let status = &observation.status;
    let event = LogEvent::Quorum {
        quorate: status.quorate,
        members: status.members.len(),
        votes: status.total_votes,
        expected: status.highest_expected,
        quorum: status.quorum,
    };
    observation.is_synchronized.then_some((status.ring, event))
}

impl RealCluster {
    /// Advances the cluster's time to `now`, and logs what the daemons have done since the last
    /// call: changes of rings and quorum, and exits.
    ///
    /// # Errors
    ///
    /// If corosync-qdevice cannot be started.
    pub fn poll(&mut self, now: Duration) -> io::Result<()> {
        self.now = now;
        for id in Vec::from_iter(self.nodes.keys().copied()) {
            for observation in self.node(id)?.observe()? {
                self.record_observation(id, observation)?;
            }
            self.record_exits(id)?;
        }
        self.check_health();
        Ok(())
    }

    /// Returns whether the nodes have quorum devices of the model `net`, which need corosync-qnetd.
    #[must_use]
    pub fn has_devices(&self) -> bool {
        config_files::server(&self.config).is_some()
    }

    /// Enables and starts corosync-qdevice on all nodes, or stops it and keeps it from starting.
    /// The start of a cluster uses this to hold the quorum devices back until the nodes have met.
    ///
    /// # Errors
    ///
    /// If corosync-qdevice cannot be started.
    pub fn set_devices_enabled(&mut self, is_enabled: bool) -> io::Result<()> {
        self.stability.step(self.now, false, self.is_idle());
        self.nodes
            .values_mut()
            .try_for_each(|node| node.set_qdevice_enabled(is_enabled))
    }

    /// Returns the last errors in the log of a node's corosync, as one line that explains why the
    /// daemon has exited.
    #[must_use]
    pub fn last_words(&self, node: NodeId) -> String {
        self.nodes
            .get(&node)
            .map_or_default(|node| node.last_errors("corosync"))
    }

    /// Returns a file name, such as `node1-corosync.log`, and the log's content for each daemon
    /// that has run.
    #[must_use]
    pub fn logs(&self) -> Vec<(String, Vec<u8>)> {
        let mut logs = Vec::new();
        for (id, node) in self.nodes.iter().chain([(&SERVER, &self.server)]) {
            for daemon in ["corosync", "corosync-qdevice", "corosync-qnetd"] {
                let text = std::fs::read(node.log_file(daemon));
                logs.extend(text.map(|text| (format!("node{id}-{daemon}.log"), text)));
            }
        }
        logs
    }

    /// Returns the time since which a node's corosync has answered clients, or `None` if the daemon
    /// is not up or has not answered yet.
    #[must_use]
    pub fn serves_since(&self, id: NodeId) -> Option<Duration> {
        let node = self
            .nodes
            .get(&id)
            .filter(|node| node.state == DaemonState::Up);
        node?.observed.as_ref().and(self.up_since.get(&id).copied())
    }

    /// Returns the time of the last step, or of the last change in a node's state.
    #[must_use]
    pub fn changed_at(&self) -> Duration {
        self.stability.changed_at()
    }

    /// Returns the connections of programs to corosync, with the process ids that the programs have
    /// on their nodes.
    #[must_use]
    pub fn connections(&self) -> Vec<Connection> {
        let of_node = |(id, node): (&NodeId, &Node)| node.connections(*id);
        self.nodes.iter().flat_map(of_node).collect()
    }

    /// Returns the `/proc/PID` directory of the program that has this connection to corosync, as a
    /// path that works from outside the program's node.
    #[must_use]
    pub fn process_directory(&self, connection: &Connection) -> Option<std::path::PathBuf> {
        let node = self.nodes.get(&NodeId(connection.node))?;
        let root = node.machine.borrow().root()?;
        Some(root.join(format!("proc/{}", connection.process)))
    }
}

impl Nodes for RealCluster {
    fn now(&self) -> Duration {
        self.now
    }

    fn config(&self) -> &ClusterConfig {
        &self.config
    }

    fn ids(&self) -> Vec<NodeId> {
        // A node that joins by a later reload already has a machine, but does not count until a
        // file lists it.
        let exists = |(id, node): &(&NodeId, &Node)| {
            node.state != DaemonState::Down || node.config.node(**id).is_some()
        };
        self.nodes
            .iter()
            .filter(exists)
            .map(|(id, _)| *id)
            .collect()
    }

    fn daemon_state(&self, node: NodeId) -> Option<DaemonState> {
        self.nodes.get(&node).map(|node| node.state)
    }

    fn votequorum(&self, node: NodeId) -> Option<NodeStatus> {
        Some(self.nodes.get(&node)?.observed.as_ref()?.status.clone())
    }

    fn rings(&self) -> u64 {
        self.rings.len() as u64
    }

    fn groups(&self) -> Vec<Vec<NodeId>> {
        let rules = self.network.rules();
        let mut groups = Vec::<Vec<NodeId>>::new();
        for id in self.ids() {
            let is_reached = |other: &NodeId| self.reach_each_other(&rules, id, *other);
            match groups.iter_mut().find(|group| group.iter().any(is_reached)) {
                Some(group) => group.push(id),
                None => groups.push(vec![id]),
            }
        }
        groups
    }

    fn is_idle(&self) -> bool {
        self.stability
            .is_idle(self.now, self.ring_state(), &self.config)
    }

    fn overlaps(&self) -> Vec<String> {
        let is_unfinished = self.overlap_since.is_some() && !self.is_violating;
        let unfinished = is_unfinished.then(|| "two partitions are quorate at once".to_owned());
        self.overlaps.iter().cloned().chain(unfinished).collect()
    }

    fn violations(&self) -> Vec<String> {
        self.violations.clone()
    }

    fn take_log(&mut self) -> Vec<Record> {
        std::mem::take(&mut self.log)
    }

    fn take_program_actions(&mut self) -> Vec<(Target, ProgramAction)> {
        std::mem::take(&mut self.actions)
    }

    fn situation(&self) -> Situation {
        // A node that is leaving already counts as down.
        let state = |id| match self.daemon_state(id)? {
            DaemonState::Leaving => Some((id, DaemonState::Down)),
            state => Some((id, state)),
        };
        let nodes = self.ids().into_iter().filter_map(state).collect();
        Situation {
            nodes,
            config: self.config.clone(),
            faults: Vec::new(),
        }
    }

    fn apply(&mut self, operation: &Operation) -> Result<CsError, NotApplied> {
        // Refuse the operation before anything changes, if one of its nodes is unknown or in the
        // wrong state.
        let transition = operation.transition();
        for node in transition.nodes.into_iter().filter(|node| *node != SERVER) {
            match self.daemon_state(node) {
                Some(state) if transition.from.contains(&state) => {}
                Some(state) => {
                    return Err(
                        Refusal::new(ErrorKind::State, format!("node {node} is {state}")).into(),
                    );
                }
                None => {
                    return Err(Refusal::new(
                        ErrorKind::Invalid,
                        format!("node {node} is not in the scenario, which names all real nodes"),
                    )
                    .into());
                }
            }
        }
        if operation.is_simulated_only() {
            return Err(Refusal::new(
                ErrorKind::Invalid,
                format!("only the simulation can do '{operation}'"),
            )
            .into());
        }
        let was_idle = self.is_idle();
        self.stability
            .step(self.now, operations::has_timeouts(operation), was_idle);
        self.has_warned = false;
        self.operate(operation)
            .map_err(|error| Refusal::new(ErrorKind::System, error.to_string()).into())
    }

    fn warn(&mut self, node: NodeId, text: String) {
        self.record_warning(Some(node), text);
    }

    fn reach(&mut self, _: Duration) -> bool {
        // Real time cannot be skipped or stopped, so a step is never too late.
        true
    }
}
