//! A cluster of real daemons, and what they report.

mod network_faults;
mod operations;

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
use quorate_scenario::message::{Connection, ErrorKind, NodeStatus, Refusal};
use quorate_scenario::{
    DaemonState, NodeId, Nodes, Operation, ProgramAction, Scenario, Situation, Target,
};

use crate::agent::Observation;
use crate::config_files;
use crate::machine::Machine;
use crate::network::{Network, Rules, SERVER};
use crate::node::Node;
use crate::executables::{Corosync, find_program};
use crate::stability::{Shape, Stability};

/// Private corosync daemons, each on a [`Machine`] of its own.
#[derive(Debug)]
pub struct RealCluster {
    corosync: Corosync,
    /// The command line of the agent.
    agent: Vec<OsString>,
    config: ClusterConfig,
    nodes: BTreeMap<NodeId, Node>,
    /// The machine of the quorum device's server.
    server: Node,
    is_server_up: bool,
    network: Network,
    now: Duration,
    stability: Stability,
    /// The rings that the log has.
    rings: BTreeSet<String>,
    /// When each node's corosync last began to answer.
    answered: BTreeMap<NodeId, Duration>,
    violations: Vec<String>,
    is_violating: bool,
    overlaps: Vec<String>,
    overlap_since: Option<Duration>,
    has_warned: bool,
    log: Vec<Record>,
    actions: Vec<(Target, ProgramAction)>,
}

impl RealCluster {
    /// A cluster whose nodes are down. `machines` has one for each node of the scenario, and that of the quorum device's
    /// server as node 0.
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
        if config_files::server(&config).is_some() {
            find_program("corosync-qdevice", "corosync-qdevice")?;
            find_program("corosync-qnetd", "corosync-qnetd")?;
        }
        let mut key = [0; 256];
        File::open("/dev/urandom")?.read_exact(&mut key)?;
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
            answered: BTreeMap::new(),
            violations: Vec::new(),
            is_violating: false,
            overlaps: Vec::new(),
            overlap_since: None,
            has_warned: false,
            log: Vec::new(),
            actions: Vec::new(),
        })
    }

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

    fn observed(&mut self, id: NodeId, observation: Observation) -> io::Result<()> {
        let before = self.node(id)?.observed.replace(observation.clone());
        self.stability.changed(self.now);
        if before.is_none() {
            self.answered.insert(id, self.now);
        }
        let status = &observation.status;
        let ring = format!("{:x}.{:x}", status.ring.node, status.ring.seq);
        if status.ring.seq != 0 && self.rings.insert(ring.clone()) {
            let members = status.members.clone();
            self.record(None, LogEvent::Ring { ring, members });
        }
        let quorum = |observation: &Observation| {
            let status = &observation.status;
            let event = LogEvent::Quorum {
                quorate: status.quorate,
                members: status.members.len(),
                votes: status.total_votes,
                expected: status.highest_expected,
                quorum: status.quorum,
            };
            observation.is_synchronized.then_some((status.ring, event))
        };
        if let Some((_, event)) = quorum(&observation)
            .filter(|new| before.as_ref().and_then(quorum).as_ref() != Some(new))
        {
            self.record(Some(id), event);
        }
        Ok(())
    }

    /// The members of the quorate rings, if two of those have no node in common.
    fn quorate_sides(&self) -> Vec<Vec<u32>> {
        let observed = self
            .running()
            .filter_map(|(_, node)| node.observed.as_ref());
        let quorate = observed.filter(|it| it.is_synchronized && it.status.quorate);
        let sides = BTreeSet::from_iter(quorate.map(|it| it.status.members.clone()));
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

    /// Takes note of two quorate sides that end before the cluster is idle, and so are no violation.
    fn follow_overlap(&mut self, sides: &[Vec<u32>]) {
        /// The reports of two nodes may arrive this far apart.
        const SHORTEST: Duration = Duration::from_millis(200);

        if !sides.is_empty() {
            self.overlap_since.get_or_insert(self.now);
        } else if let Some(since) = self.overlap_since.take() {
            if !self.is_violating && self.now > since + SHORTEST {
                let text = format!(
                    "two partitions were quorate at once for {:.1?}",
                    self.now - since
                );
                self.overlaps.push(text.clone());
                self.record(
                    None,
                    LogEvent::Log {
                        level: "warning".into(),
                        text,
                    },
                );
            }
        }
    }

    /// Reports two quorate rings that last, and a cluster that does not come to rest.
    fn examine(&mut self) {
        self.stability.observe(self.now, self.shape(), &self.config);
        let sides = self.quorate_sides();
        let is_violating = !sides.is_empty();
        self.follow_overlap(&sides);
        if !self.is_idle() {
            return;
        }
        if !std::mem::replace(&mut self.is_violating, is_violating) && is_violating {
            let text = format!("two partitions are quorate: {sides:?}");
            self.violations.push(text.clone());
            self.record(None, LogEvent::Violation { text });
        }
        let is_whole = self.network.rules() == Rules::default() && self.is_server_up;
        if is_whole
            && self.shape() == Shape::Unexpected
            && !std::mem::replace(&mut self.has_warned, true)
        {
            let text = "the network is whole, but the nodes form no common ring or lack their device's vote; \
                --keep saves the daemons' logs";
            let (level, text) = ("warning".into(), text.to_owned());
            self.record(None, LogEvent::Log { level, text });
        }
        if self
            .stability
            .is_restless(self.now, self.shape(), &self.config)
            && !std::mem::replace(&mut self.has_warned, true)
        {
            let (level, text) = (
                "warning".into(),
                "the cluster does not come to rest; the scenario continues".to_owned(),
            );
            self.record(None, LogEvent::Log { level, text });
        }
    }

    fn running(&self) -> impl Iterator<Item = (&NodeId, &Node)> {
        self.nodes
            .iter()
            .filter(|(_, node)| node.state.is_reachable())
    }

    fn shape(&self) -> Shape {
        let rules = self.network.rules();
        let mut shape = match rules.cuts.is_empty() && rules.loss.is_empty() {
            true => Shape::Expected,
            false => Shape::Leaky,
        };
        let is_whole = rules.groups.is_empty() && rules.cuts.is_empty() && self.is_server_up;
        for (&id, node) in self.running() {
            let observed = node
                .observed
                .as_ref()
                .filter(|observed| observed.is_synchronized);
            let Some(Observation { status, .. }) =
                observed.filter(|_| node.state == DaemonState::Up)
            else {
                return Shape::Changing;
            };
            let reached = self
                .running()
                .filter(|(other, _)| self.reach_each_other(&rules, id, **other));
            let reached = Vec::from_iter(reached);
            let is_member = |(other, node): &(&NodeId, &Node)| {
                status.members.contains(&other.0)
                    && node
                        .observed
                        .as_ref()
                        .is_some_and(|its| its.status.ring == status.ring)
            };
            let lacks_vote = node.has_qdevice()
                && is_whole
                && status
                    .qdevice
                    .as_ref()
                    .is_none_or(|device| !device.casts_vote);
            if lacks_vote || reached.len() != status.members.len() || !reached.iter().all(is_member)
            {
                shape = Shape::Unexpected;
            }
        }
        shape
    }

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

    fn record(&mut self, node: Option<NodeId>, event: LogEvent) {
        self.log.push(Record {
            at: self.now,
            node,
            event,
        });
    }
}

impl RealCluster {
    /// Takes note of the time, and of what the daemons have done.
    ///
    /// # Errors
    ///
    /// If corosync-qdevice cannot be started.
    pub fn poll(&mut self, now: Duration) -> io::Result<()> {
        self.now = now;
        for id in Vec::from_iter(self.nodes.keys().copied()) {
            for observation in self.node(id)?.observe()? {
                self.observed(id, observation)?;
            }
            let node = self.node(id)?;
            let (has_run, was_leaving) =
                (node.observed.is_some(), node.state == DaemonState::Leaving);
            if node.take_exit()?.is_some() {
                let reason = node.last_words("corosync");
                self.stability.changed(now);
                if has_run && !was_leaving {
                    self.warn(id, format!("corosync has exited: {reason}"));
                }
                self.record(
                    Some(id),
                    if has_run || was_leaving {
                        LogEvent::Stopped
                    } else {
                        LogEvent::StartFailed { reason }
                    },
                );
            } else if node.take_qdevice_exit() && !was_leaving {
                let reason = node.last_words("corosync-qdevice");
                self.warn(id, format!("corosync-qdevice has exited: {reason}"));
            }
        }
        self.examine();
        Ok(())
    }

    /// Whether the nodes have quorum devices of model net.
    #[must_use]
    pub fn has_devices(&self) -> bool {
        config_files::server(&self.config).is_some()
    }

    /// Starts the quorum devices of all nodes, or keeps them from running.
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

    /// The last errors of a node's corosync.
    #[must_use]
    pub fn last_words(&self, node: NodeId) -> String {
        self.nodes
            .get(&node)
            .map(|node| node.last_words("corosync"))
            .unwrap_or_default()
    }

    /// The logs of the daemons that have run, with names such as `node1-corosync.log`.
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

    /// Since when a node's corosync has been up and answering, if it is.
    #[must_use]
    pub fn serves_since(&self, id: NodeId) -> Option<Duration> {
        let node = self
            .nodes
            .get(&id)
            .filter(|node| node.state == DaemonState::Up);
        node?.observed.as_ref().and(self.answered.get(&id).copied())
    }

    /// When the last step ran, or a node last changed.
    #[must_use]
    pub fn changed_at(&self) -> Duration {
        self.stability.changed_at()
    }

    /// The connections of programs, with the process ids that they have on their nodes.
    #[must_use]
    pub fn connections(&self) -> Vec<Connection> {
        let of_node = |(id, node): (&NodeId, &Node)| {
            let (id, clients) = (id.0, node.clients().into_iter());
            clients.map(move |(service, process, program)| Connection {
                node: id,
                service,
                process,
                program,
            })
        };
        self.nodes.iter().flat_map(of_node).collect()
    }

    /// The directory of a connection's process in the `/proc` of its node.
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
        let (rules, mut groups) = (self.network.rules(), Vec::<Vec<NodeId>>::new());
        for id in self.ids() {
            match groups.iter_mut().find(|group| {
                group
                    .iter()
                    .any(|other| self.reach_each_other(&rules, id, *other))
            }) {
                Some(group) => group.push(id),
                None => groups.push(vec![id]),
            }
        }
        groups
    }

    fn is_idle(&self) -> bool {
        self.stability.is_idle(self.now, self.shape(), &self.config)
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

    fn apply(&mut self, operation: &Operation) -> Result<CsError, Refusal> {
        let transition = operation.transition();
        for node in transition.nodes.into_iter().filter(|node| *node != SERVER) {
            match self.daemon_state(node) {
                Some(state) if transition.from.contains(&state) => {}
                Some(state) => {
                    return Err(Refusal::new(
                        ErrorKind::State,
                        format!("node {node} is {state}"),
                    ));
                }
                None => {
                    return Err(Refusal::new(
                        ErrorKind::Invalid,
                        format!("node {node} is not in the scenario, which names all real nodes"),
                    ));
                }
            }
        }
        if operation.is_simulated_only() {
            return Err(Refusal::new(
                ErrorKind::Invalid,
                format!("only the simulation can do '{operation}'"),
            ));
        }
        let was_idle = self.is_idle();
        self.stability
            .step(self.now, operations::has_timeouts(operation), was_idle);
        self.has_warned = false;
        self.operate(operation)
            .map_err(|error| Refusal::new(ErrorKind::System, error.to_string()))
    }

    fn warn(&mut self, node: NodeId, text: String) {
        let level = "warning".into();
        self.record(Some(node), LogEvent::Log { level, text });
    }

    fn reach(&mut self, _: Duration) -> bool {
        true
    }
}
