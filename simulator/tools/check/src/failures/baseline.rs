//! A cluster as it would really run, and what a failure does to it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_cluster::{Cluster, OperationError};
use quorate_conf::{Addresses, ClusterConfig, Device, quorum_config};
use quorate_engine::{Compat, Engine, NodeId};
use quorate_scenario::{Heuristics, Link, Nodes as _, Operation};

use super::case::{Case, SimulatedFailure};

/// The cluster whose failures are simulated.
#[derive(Clone)]
pub(crate) struct Subject<'a> {
    pub(super) config: &'a ClusterConfig,
    pub(super) addresses: Addresses,
    pub(super) device: Option<Device>,
    /// The nodes that start and reach others, with their votes.
    pub(super) members: BTreeMap<u32, u32>,
    /// The operations that start it.
    pub(crate) setup: Vec<Operation>,
    /// Before the failures of any case.
    pub(crate) complete: Cluster,
}

/// Runs operations at once, and waits until nothing changes without a further one.
fn operate(cluster: &mut Cluster, operations: &[Operation]) -> Result<(), OperationError> {
    for operation in operations {
        match operation {
            // It would refuse the moments at which a link has failed on only some of the nodes.
            Operation::LinkDown(link) => cluster.set_link(link.node, link.link, false)?,
            _ => _ = cluster.operate(operation)?,
        }
    }
    cluster.run_until_idle();
    cluster.take_log();
    cluster.take_outputs();
    Ok(())
}

impl<'a> Subject<'a> {
    /// Starts the whole cluster, and then causes the failures that `down` names.
    pub(crate) fn start(
        config: &'a ClusterConfig,
        down: &[SimulatedFailure],
    ) -> Result<Self, OperationError> {
        let mut subject = Self::start_whole(config)?;
        if down.is_empty() {
            return Ok(subject);
        }
        if let Some(obstacle) = subject.obstacle(down) {
            return Err(OperationError::NotSimulated(obstacle.to_owned()));
        }
        let mut down = down.to_vec();
        down.retain(|failure| *failure != SimulatedFailure::Device || subject.device.is_some());
        // The nodes fail at once, which gives last_man_standing the least room to lower the quorum.
        let nodes = Vec::from_iter(down.iter().filter_map(SimulatedFailure::node));
        let mut operations =
            Vec::from_iter((!nodes.is_empty()).then_some(Operation::PowerOff(nodes)));
        let others = (0..down.len()).flat_map(|index| subject.operations(&down, index));
        operations.extend(others.filter(|operation| !matches!(operation, Operation::PowerOff(_))));
        for operation in operations {
            operate(&mut subject.complete, std::slice::from_ref(&operation))?;
            if let Operation::LinkDown(Link { node, link }) = operation {
                subject.addresses.dead_links.push((node, link));
            }
            subject.setup.push(operation);
        }
        if subject.loses_server(&down) {
            subject.device = None;
        }
        subject
            .members
            .retain(|node, _| !down.contains(&SimulatedFailure::Node(*node)));
        Ok(subject)
    }

    fn start_whole(config: &'a ClusterConfig) -> Result<Self, OperationError> {
        let (addresses, device) = (config.addresses(), config.device());
        let mut complete = Cluster::new(config.clone(), Compat::COROSYNC_3_1, 1);
        complete.start_qnetd();
        let mut started = Vec::from_iter(config.nodes());
        started.retain(|node| !addresses.absent.contains(&node.id));
        let cut = |&(node, link)| Operation::LinkDown(Link { node, link });
        let mut setup = Vec::from_iter(addresses.dead_links.iter().map(cut));
        let is_there = |node: NodeId| !addresses.absent.contains(&node);
        let device = device.filter(|device| device.server.is_none_or(is_there));
        if device.is_none() && complete.has_qnetd() {
            setup.push(Operation::QnetdDown);
        }
        if !started.is_empty() {
            setup.push(Operation::Up(started.iter().map(|node| node.id).collect()));
        }
        operate(&mut complete, &setup)?;
        let is_dead = |node, link: usize| addresses.dead_links.contains(&(node, link as u8));
        started.retain(|node| node.links().any(|(link, _)| !is_dead(node.id, link)));
        Ok(Subject {
            members: started
                .iter()
                .map(|node| (node.id.0, config.votes(node)))
                .collect(),
            config,
            addresses,
            device,
            setup,
            complete,
        })
    }

    /// Whether these members get quorum if all members stop, and only these start again.
    pub(super) fn has_quorum_after_start_of(&self, nodes: &[u32]) -> Result<bool, OperationError> {
        let mut cluster = self.complete.clone();
        operate(&mut cluster, &[Operation::Kill(ids(&self.rest(&[])))])?;
        if self.server().is_some_and(|server| !nodes.contains(&server)) {
            operate(&mut cluster, &[Operation::QnetdDown])?;
        }
        operate(&mut cluster, &[Operation::Up(ids(nodes))])?;
        let mut states = nodes
            .iter()
            .filter_map(|node| cluster.votequorum(NodeId(*node)));
        Ok(states.any(|status| status.quorate))
    }

    /// The member on which the quorum device's server runs.
    pub(super) fn server(&self) -> Option<u32> {
        self.device?.server.map(|node| node.0)
    }

    /// The other members.
    pub(super) fn rest(&self, part: &[u32]) -> Vec<u32> {
        self.members
            .keys()
            .copied()
            .filter(|node| !part.contains(node))
            .collect()
    }

    /// The links that work on a node after these failures. Links on one interface fail together.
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

    /// The different sets of links that the members have after these failures.
    fn link_sets(&self, failures: &[SimulatedFailure]) -> BTreeSet<BTreeSet<u8>> {
        self.members
            .keys()
            .map(|id| self.links(*id, failures))
            .collect()
    }

    /// Whether all members certainly reach each other and the quorum device's server after these failures of links.
    pub(super) fn stays_whole(&self, failures: &[SimulatedFailure]) -> bool {
        !has_disjoint(self.link_sets(failures).iter()) && !self.loses_server_link(failures)
    }

    /// What keeps the simulation from giving corosync's answer to these failures.
    pub(super) fn obstacle(&self, failures: &[SimulatedFailure]) -> Option<&'static str> {
        let sets = self.link_sets(failures);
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

    fn loses_server(&self, failures: &[SimulatedFailure]) -> bool {
        let server = self.server().map(SimulatedFailure::Node);
        failures
            .iter()
            .any(|failure| *failure == SimulatedFailure::Device || Some(failure) == server.as_ref())
    }

    /// The operations of one of these failures.
    fn operations(&self, failures: &[SimulatedFailure], index: usize) -> Vec<Operation> {
        let (before, with) = (&failures[..index], &failures[..=index]);
        let mut operations = match &failures[index] {
            SimulatedFailure::Node(node) => vec![Operation::PowerOff(vec![NodeId(*node)])],
            SimulatedFailure::Link(_) => {
                let cuts = |&id: &u32| {
                    let lost = &self.links(id, before) - &self.links(id, with);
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
            SimulatedFailure::Device | SimulatedFailure::CutFromServer(_) => Vec::new(),
        };
        if self.loses_server(with) && !self.loses_server(before) {
            operations.push(Operation::QnetdDown);
        }
        if self.loses_server_link(with) && !self.loses_server_link(before) {
            operations.extend(self.server().map(|server| self.partition(&[server], &[])));
        }
        operations
    }

    fn partition(&self, part: &[u32], failures: &[SimulatedFailure]) -> Operation {
        let group = |side: &[u32]| {
            let is_cut = |failure: &SimulatedFailure| matches!(failure, SimulatedFailure::CutFromServer(cut) if cut != side);
            let has_server = self.server().is_some_and(|server| side.contains(&server))
                || failures.iter().any(is_cut);
            Vec::from_iter(
                ids(side)
                    .into_iter()
                    .chain(has_server.then_some(NodeId::QDEVICE)),
            )
        };
        let mut groups = vec![group(part), group(&self.rest(part))];
        groups.retain(|group| !group.is_empty());
        Operation::Partition(groups)
    }

    /// The complete cluster after failures at once.
    pub(super) fn at_once(
        &self,
        failures: Vec<SimulatedFailure>,
    ) -> Result<(Case, Cluster), OperationError> {
        self.simulate(&self.complete, failures, 0)
    }

    /// The cluster of a case after one more failure.
    pub(super) fn then(
        &self,
        (case, cluster): &(Case, Cluster),
        failure: SimulatedFailure,
    ) -> Result<(Case, Cluster), OperationError> {
        let failures = [&case.failures[..], &[failure]].concat();
        self.simulate(cluster, failures, case.failures.len())
    }

    /// Applies the failures from this index on to a cluster that has had those before it.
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
        let parts = |is_quorate| {
            let has_it =
                |node: &NodeId| cluster.engine(*node).map(Engine::is_quorate) == Some(is_quorate);
            let part = |group: Vec<NodeId>| {
                Vec::from_iter(group.into_iter().filter(has_it).map(|node| node.0))
            };
            cluster
                .groups()
                .into_iter()
                .map(part)
                .filter(|part| !part.is_empty())
                .collect()
        };
        let case = Case {
            at_once: from == 0 && failures.len() > 1,
            quorate: parts(true),
            inquorate: parts(false),
            stall_ms: u64::try_from(self.stall(&failures).as_millis()).ok(),
            failures,
            operations,
        };
        Ok((case, cluster))
    }

    /// The longest stall, for a machine or network that falls silent.
    fn stall(&self, failures: &[SimulatedFailure]) -> Duration {
        let has = |is_it: fn(&SimulatedFailure) -> bool| failures.iter().any(is_it);
        let loses_node = has(SimulatedFailure::is_node);
        let splits = has(|failure| matches!(failure, SimulatedFailure::Split(_)));
        let loses_link = has(SimulatedFailure::is_link);
        let is_cut =
            loses_link && self.members.len() > 1 && has_disjoint(self.link_sets(failures).iter());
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
        let Some(device) = device.filter(|_| self.device.is_some()) else {
            return membership;
        };
        let heartbeat = self.config.heartbeat();
        let misses_server = self.loses_server(failures)
            || has(|failure| matches!(failure, SimulatedFailure::CutFromServer(_)))
            || self.server().is_some() && (splits || is_cut);
        let decided = match (misses_server, loses_node) {
            (true, _) => heartbeat.device_timeout(),
            (false, true) => heartbeat.server_timeout(),
            (false, false) => Duration::ZERO,
        };
        decided.clamp(
            membership,
            membership + Duration::from_millis(device.sync_timeout.into()),
        )
    }

    /// Unless knet sends on all links, it uses one until its pings time out.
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

fn ids(nodes: &[u32]) -> Vec<NodeId> {
    nodes.iter().copied().map(NodeId).collect()
}

/// Whether there are nodes without a common link, given the links of each.
fn has_disjoint<'a>(sets: impl Iterator<Item = &'a BTreeSet<u8>> + Clone) -> bool {
    let mut ones = sets.clone();
    ones.any(|one| sets.clone().any(|other| one.is_disjoint(other)))
}
