//! Starts the simulated cluster to which failures are applied, and simulates each case on a copy.
//!
//! A valid corosync.conf can describe a cluster that does not fully work: two nodes may have the
//! same address, a link may use a loopback address, or corosync-qdevice may refuse its settings.
//! The *baseline* is the cluster as it would really run, without such parts and without those that
//! `--down` names. Its *members* are the nodes that run and have a working link.
//!
//! Which nodes keep quorum after a failure comes from the simulation. How long the cluster stalls
//! is calculated from the timeouts instead, for the worst case of a machine or network that falls
//! silent.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_cluster::{Cluster, OperationError};
use quorate_conf::{Addresses, ClusterConfig, Device, quorum_config};
use quorate_engine::{Compat, Engine, NodeId, NodeInfo};
use quorate_scenario::{Heuristics, Link, Nodes as _, Operation};

use super::case::{Case, SimulatedFailure};

#[derive(Clone)]
pub(crate) struct Baseline<'a> {
    pub(super) config: &'a ClusterConfig,
    /// The defects that follow from the file's addresses: nodes that cannot start, and dead links.
    /// The dead links include those that `--down` names.
    pub(super) addresses: Addresses,
    /// The quorum device, or `None` if there is none, or if the device or its server does not run.
    pub(super) device: Option<Device>,
    /// The votes of each member, by node id. A node whose links fail only because of `--down` stays
    /// a member.
    pub(super) members: BTreeMap<u32, u32>,
    /// The operations that have brought the cluster into this state, for use in scenarios.
    pub(crate) setup: Vec<Operation>,
    pub(crate) cluster: Cluster,
}

/// Applies operations at the same instant, and runs the cluster until it is idle.
pub(super) fn operate(
    cluster: &mut Cluster,
    operations: &[Operation],
) -> Result<(), OperationError> {
    for operation in operations {
        match operation {
            // `Cluster::operate` would refuse the intermediate states, in which a link has failed
            // on only some of the nodes.
            Operation::LinkDown(link) => cluster.set_link(link.node, link.link, false)?,
            _ => _ = cluster.operate(operation)?,
        }
    }
    cluster.run_until_idle();
    // Discard the log and the outputs, so that copies of the cluster stay small.
    cluster.take_log();
    cluster.take_outputs();
    Ok(())
}

impl<'a> Baseline<'a> {
    /// Starts the whole cluster, and then causes the failures that `down` names.
    pub(crate) fn start(
        config: &'a ClusterConfig,
        down: &[SimulatedFailure],
    ) -> Result<Self, OperationError> {
        let mut baseline = Self::start_whole(config, 1)?;
        if down.is_empty() {
            return Ok(baseline);
        }
        if let Some(obstacle) = baseline.obstacle(down) {
            return Err(OperationError::NotSimulated(obstacle.to_owned()));
        }
        // A quorum device that does not run anyway cannot fail.
        let mut down = down.to_vec();
        down.retain(|failure| *failure != SimulatedFailure::Device || baseline.device.is_some());
        // The nodes fail at once, which gives last_man_standing the least room to lower the quorum.
        let nodes = Vec::from_iter(down.iter().filter_map(SimulatedFailure::node));
        let mut operations = Vec::new();
        if !nodes.is_empty() {
            operations.push(Operation::PowerOff(nodes));
        }
        let others = (0..down.len()).flat_map(|index| baseline.operations(&down, index));
        operations.extend(others.filter(|operation| !matches!(operation, Operation::PowerOff(_))));
        for operation in operations {
            operate(&mut baseline.cluster, std::slice::from_ref(&operation))?;
            if let Operation::LinkDown(Link { node, link }) = operation {
                baseline.addresses.dead_links.push((node, link));
            }
            baseline.setup.push(operation);
        }
        if baseline.loses_server(&down) {
            baseline.device = None;
        }
        baseline
            .members
            .retain(|node, _| !down.contains(&SimulatedFailure::Node(*node)));
        Ok(baseline)
    }

    /// Starts all nodes and links, and the quorum device, as far as the configuration lets them
    /// work. `seed` decides the order of simultaneous events.
    pub(crate) fn start_whole(
        config: &'a ClusterConfig,
        seed: u64,
    ) -> Result<Self, OperationError> {
        let addresses = config.addresses();
        let device = config.device();
        let mut cluster = Cluster::new(config.clone(), Compat::default(), seed);
        cluster.start_qnetd();
        let mut started = Vec::from_iter(config.nodes());
        started.retain(|node| !addresses.absent.contains(&node.id));
        let cut = |&(node, link)| Operation::LinkDown(Link { node, link });
        let mut setup = Vec::from_iter(addresses.dead_links.iter().map(cut));
        let is_there = |node: NodeId| !addresses.absent.contains(&node);
        let device = device.filter(|device| device.server.is_none_or(is_there));
        if device.is_none() && cluster.has_qnetd() {
            setup.push(Operation::QnetdDown);
        }
        if !started.is_empty() {
            setup.push(Operation::Up(started.iter().map(|node| node.id).collect()));
        }
        operate(&mut cluster, &setup)?;
        // A node that runs without any working link is no member.
        let is_dead = |node, link: usize| addresses.dead_links.contains(&(node, link as u8));
        started.retain(|node| node.links().any(|(link, _)| !is_dead(node.id, link)));
        Ok(Baseline {
            members: started
                .iter()
                .map(|node| (node.id.0, config.votes(node)))
                .collect(),
            config,
            addresses,
            device,
            setup,
            cluster,
        })
    }

    /// Returns whether any of `nodes` gets quorum if corosync is killed on all members, and then
    /// starts again only on `nodes`.
    pub(super) fn has_quorum_after_start_of(&self, nodes: &[u32]) -> Result<bool, OperationError> {
        let mut cluster = self.cluster.clone();
        let all_members = ids(&self.rest(&[]));
        operate(&mut cluster, &[Operation::Kill(all_members)])?;
        if self.server().is_some_and(|server| !nodes.contains(&server)) {
            operate(&mut cluster, &[Operation::QnetdDown])?;
        }
        operate(&mut cluster, &[Operation::Up(ids(nodes))])?;
        let mut states = nodes
            .iter()
            .filter_map(|node| cluster.votequorum(NodeId(*node)));
        Ok(states.any(|status| status.quorate))
    }

    /// Returns the votes and options of a member of the cluster, or else of any node that runs.
    pub(crate) fn node_info(&self) -> Option<NodeInfo> {
        let first = self.members.keys().map(|id| NodeId(*id));
        let mut ids = first.chain(self.cluster.nodes());
        ids.find_map(|node| self.cluster.engine(node)?.node_info(node))
    }

    /// Applies operations to a copy of the baseline, each once the cluster is idle. Returns the
    /// quorate nodes of each side that has any, or nothing if an operation is impossible.
    pub(crate) fn quorate_sides(&self, history: &[Operation]) -> Vec<Vec<u32>> {
        let mut cluster = self.cluster.clone();
        for operation in history {
            if operate(&mut cluster, std::slice::from_ref(operation)).is_err() {
                return Vec::new();
            }
        }
        nodes_by_part(&cluster, true)
    }

    /// Returns the node that runs the quorum device's server, if a node of the cluster does.
    pub(super) fn server(&self) -> Option<u32> {
        self.device?.server.map(|node| node.0)
    }

    /// Returns the members that are not in `part`.
    pub(super) fn rest(&self, part: &[u32]) -> Vec<u32> {
        self.members
            .keys()
            .copied()
            .filter(|node| !part.contains(node))
            .collect()
    }

    /// Returns the links that work on the node `id` after `failures`. Links that share a network
    /// interface fail together.
    pub(super) fn links(&self, id: u32, failures: &[SimulatedFailure]) -> BTreeSet<u8> {
        let node = self.config.node(NodeId(id));
        let all = Vec::from_iter(node.iter().flat_map(|node| node.links()));
        let has_failed = |address| {
            let mut same = all
                .iter()
                .filter(|(_, other)| Addresses::share_interface(*other, address));
            same.any(|(link, _)| failures.contains(&SimulatedFailure::Link(*link as u8)))
        };
        let works = all.iter().filter(|(_, address)| !has_failed(*address));
        let works = works.map(|(link, _)| *link as u8);
        works
            .filter(|link| !self.addresses.dead_links.contains(&(NodeId(id), *link)))
            .collect()
    }

    /// Returns the distinct sets of links that work on the members after `failures`.
    fn link_sets(&self, failures: &[SimulatedFailure]) -> BTreeSet<BTreeSet<u8>> {
        self.members
            .keys()
            .map(|id| self.links(*id, failures))
            .collect()
    }

    /// Returns whether the cluster certainly stays connected after the link `failures`: every two
    /// members share a working link, and the link to the quorum device's server still works.
    pub(super) fn stays_whole(&self, failures: &[SimulatedFailure]) -> bool {
        !has_disjoint(self.link_sets(failures).iter()) && !self.loses_server_link(failures)
    }

    /// Describes why the simulation cannot tell how corosync reacts to `failures`, or returns
    /// `None` if it can.
    pub(super) fn obstacle(&self, failures: &[SimulatedFailure]) -> Option<&'static str> {
        let sets = self.link_sets(failures);
        // A node with the links `middle` is a bridge if it reaches two nodes that do not reach each
        // other.
        let is_bridge = |middle: &BTreeSet<u8>| {
            has_disjoint(sets.iter().filter(|set| !set.is_disjoint(middle)))
        };
        if sets.iter().any(is_bridge) {
            return Some("networks in which two nodes without a common link both reach a third");
        }
        (self.loses_server_link(failures) && sets.iter().any(|set| !set.is_empty()))
            .then_some("the loss of the link with the address of the quorum device's server")
    }

    fn loses_server_link(&self, failures: &[SimulatedFailure]) -> bool {
        let link = self.device.and_then(|device| device.server_link);
        link.is_some_and(|link| failures.contains(&SimulatedFailure::Link(link)))
    }

    /// Returns whether `failures` stop the quorum device's server, directly or with the node that
    /// runs the server.
    fn loses_server(&self, failures: &[SimulatedFailure]) -> bool {
        let server = self.server().map(SimulatedFailure::Node);
        failures
            .iter()
            .any(|failure| *failure == SimulatedFailure::Device || Some(failure) == server.as_ref())
    }

    /// Returns the operations, such as powering a node off, that cause `failures[index]`, after the
    /// failures before `index` have happened.
    fn operations(&self, failures: &[SimulatedFailure], index: usize) -> Vec<Operation> {
        let before = &failures[..index];
        let after = &failures[..=index];
        let mut operations = match &failures[index] {
            SimulatedFailure::Node(node) => vec![Operation::PowerOff(vec![NodeId(*node)])],
            SimulatedFailure::Link(_) => {
                let cuts = |&id: &u32| {
                    let lost = &self.links(id, before) - &self.links(id, after);
                    let node = NodeId(id);
                    lost.into_iter()
                        .map(move |link| Operation::LinkDown(Link { node, link }))
                };
                self.members.keys().flat_map(cuts).collect()
            }
            SimulatedFailure::Split(part) => vec![self.partition(part, failures)],
            SimulatedFailure::Heuristics(side) => {
                let fails = |node| Operation::Heuristics(Heuristics { node, pass: false });
                ids(side).into_iter().map(fails).collect()
            }
            // The server is stopped below, and a cut from the server is part of the partition.
            SimulatedFailure::Device | SimulatedFailure::CutFromServer(_) => Vec::new(),
        };
        if self.loses_server(after) && !self.loses_server(before) {
            operations.push(Operation::QnetdDown);
        }
        if self.loses_server_link(after) && !self.loses_server_link(before) {
            operations.extend(self.server().map(|server| self.partition(&[server], &[])));
        }
        operations
    }

    /// Returns the operation that separates `part` from the other members.
    ///
    /// If a node runs the quorum device's server, the server goes to that node's side. If
    /// `failures` cut one side off from the server, it goes to the other side. Otherwise the
    /// operation does not mention the server.
    fn partition(&self, part: &[u32], failures: &[SimulatedFailure]) -> Operation {
        let group = |side: &[u32]| {
            let cuts_other_side = |failure: &SimulatedFailure| match failure {
                SimulatedFailure::CutFromServer(cut) => cut != side,
                _ => false,
            };
            let has_server = self.server().is_some_and(|server| side.contains(&server))
                || failures.iter().any(cuts_other_side);
            let mut group = ids(side);
            group.extend(has_server.then_some(NodeId::QDEVICE));
            group
        };
        let mut groups = vec![group(part), group(&self.rest(part))];
        groups.retain(|group| !group.is_empty());
        Operation::Partition(groups)
    }

    /// Applies simultaneous failures to a copy of the baseline. Returns the outcome, and the
    /// cluster in its new state.
    pub(super) fn at_once(
        &self,
        failures: Vec<SimulatedFailure>,
    ) -> Result<(Case, Cluster), OperationError> {
        self.simulate(&self.cluster, failures, 0)
    }

    /// Applies `failure` to a copy of `cluster`, in which the failures of `case` have happened.
    /// Returns the same pair for the longer sequence.
    pub(super) fn then(
        &self,
        (case, cluster): &(Case, Cluster),
        failure: SimulatedFailure,
    ) -> Result<(Case, Cluster), OperationError> {
        let failures = [&case.failures[..], &[failure]].concat();
        self.simulate(cluster, failures, case.failures.len())
    }

    /// Applies the failures from index `from` on, all at once, to a copy of `cluster`. The failures
    /// before `from` must already have happened in `cluster`.
    fn simulate(
        &self,
        cluster: &Cluster,
        failures: Vec<SimulatedFailure>,
        from: usize,
    ) -> Result<(Case, Cluster), OperationError> {
        let operations =
            Vec::from_iter((0..failures.len()).map(|index| self.operations(&failures, index)));
        let mut cluster = cluster.clone();
        operate(&mut cluster, &operations[from..].concat())?;
        let case = Case {
            at_once: from == 0 && failures.len() > 1,
            quorate: nodes_by_part(&cluster, true),
            inquorate: nodes_by_part(&cluster, false),
            stall_ms: u64::try_from(self.stall(&failures).as_millis()).ok(),
            failures,
            operations,
        };
        Ok((case, cluster))
    }

    /// Calculates for how long `failures` stall the cluster (keep corosync from delivering
    /// messages) in the worst case.
    fn stall(&self, failures: &[SimulatedFailure]) -> Duration {
        let has = |predicate: fn(&SimulatedFailure) -> bool| failures.iter().any(predicate);
        let loses_node = has(SimulatedFailure::is_node);
        let splits = has(|failure| matches!(failure, SimulatedFailure::Split(_)));
        let loses_link = has(SimulatedFailure::is_link);
        let is_cut =
            loses_link && self.members.len() > 1 && has_disjoint(self.link_sets(failures).iter());
        // If the membership stays the same, the cluster only waits for knet to switch links.
        if !(loses_node || splits || is_cut) {
            return failures
                .iter()
                .map(|failure| self.link_stall(failure))
                .max()
                .unwrap_or_default();
        }
        let timing = self.config.timing();
        let membership = timing.token + timing.consensus;
        let device = quorum_config(self.config.keys()).device;
        // Only a device that runs can prolong the stall.
        let Some(device) = device.filter(|_| self.device.is_some()) else {
            return membership;
        };
        let heartbeat = self.config.heartbeat();
        let misses_server = self.loses_server(failures)
            || has(|failure| matches!(failure, SimulatedFailure::CutFromServer(_)))
            || (self.server().is_some() && (splits || is_cut));
        // The new membership also waits for the device's vote, but at most for `sync_timeout`. The
        // vote is delayed until the device has given up a lost server, or the server a lost node.
        let vote_delay = if misses_server {
            heartbeat.device_timeout()
        } else if loses_node {
            heartbeat.server_timeout()
        } else {
            Duration::ZERO
        };
        let sync_timeout = Duration::from_millis(device.sync_timeout.into());
        vote_delay.clamp(membership, membership + sync_timeout)
    }

    /// Returns for how long the failure of a link stalls the cluster, or zero for other failures.
    /// In passive mode, knet keeps using a failed link until its pings time out. In the other modes
    /// the stall counts as zero.
    fn link_stall(&self, failure: &SimulatedFailure) -> Duration {
        match failure {
            SimulatedFailure::Link(link) if self.config.is_passive() => {
                let pings = self.config.pings((*link).into());
                pings.map_or(Duration::ZERO, |pings| pings.timeout)
            }
            _ => Duration::ZERO,
        }
    }
}

/// Lists, for each part of the network, the running nodes that have quorum if `is_quorate`, and
/// otherwise those that lack it. Parts without such nodes are left out.
pub(super) fn nodes_by_part(cluster: &Cluster, is_quorate: bool) -> Vec<Vec<u32>> {
    let mut parts = Vec::new();
    for mut group in cluster.groups() {
        group.retain(|node| cluster.engine(*node).map(Engine::is_quorate) == Some(is_quorate));
        if !group.is_empty() {
            parts.push(group.iter().map(|node| node.0).collect());
        }
    }
    parts
}

pub(super) fn ids(nodes: &[u32]) -> Vec<NodeId> {
    nodes.iter().copied().map(NodeId).collect()
}

/// Returns whether two of the nodes' `sets` of links have no link in common, so that these nodes
/// cannot reach each other directly. An empty set always makes the answer true.
fn has_disjoint<'a>(sets: impl Iterator<Item = &'a BTreeSet<u8>> + Clone) -> bool {
    let mut ones = sets.clone();
    ones.any(|one| sets.clone().any(|other| one.is_disjoint(other)))
}
