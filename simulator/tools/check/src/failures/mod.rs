//! Which failures a cluster survives, found by simulating them.
//!
//! A [`Case`] starts from the cluster as it would really run: without the nodes, links and quorum device that its file keeps
//! from working. Nodes that differ only in their id form a class in large clusters, and each class is represented by its
//! first nodes.

mod case;
mod cold_start;
mod sampling;
mod baseline;
mod tolerance;

pub(crate) use case::{Case, SimulatedFailure};
pub(crate) use cold_start::ColdStart;
pub(crate) use baseline::Subject;
pub(crate) use tolerance::{Limit, Survives};

use std::collections::BTreeSet;

use quorate_cluster::OperationError;
use quorate_conf::ClusterConfig;
use quorate_engine::NodeId;
use quorate_scenario::Operation;
use serde::Serialize;

/// A node of the node list.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct ListedNode {
    /// `nodeid`.
    pub id: u32,
    /// Its name or address.
    pub name: String,
    /// `quorum_votes`.
    pub votes: u32,
    /// Whether it starts and reaches other nodes.
    pub joins: bool,
}

/// The result of [`simulate_failures`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Failures {
    /// The votes of the complete cluster, with those of the quorum device.
    pub votes: u32,
    /// The votes that are required for quorum.
    pub quorum: u32,
    /// The votes of the quorum device; 0 if there is none, or if it can't run.
    pub device_votes: u32,
    /// In the order of the file.
    pub nodes: Vec<ListedNode>,
    /// What has failed before each case. All figures are for the rest of the cluster.
    pub down: Vec<SimulatedFailure>,
    /// The nodes that join, by classes of equal ones.
    pub classes: Vec<Vec<u32>>,
    /// The numbers of the links that work.
    pub links: BTreeSet<u8>,
    /// The number of nodes that may fail; `None` if it was not simulated.
    pub survives: Option<Survives>,
    /// The number that may fail at once while the quorum device's server is down; `None` without a device.
    pub survives_without_device: Option<usize>,
    /// The number of links that may fail, whichever they are, without a node losing another.
    pub survives_links: usize,
    /// What `cases` and `survives` leave out.
    pub not_simulated: BTreeSet<String>,
    /// Whether `cases` has the nodes of every class.
    pub has_all_nodes: bool,
    /// Whether it has every failure of links.
    pub has_all_links: bool,
    /// Whether it has every split.
    pub has_all_splits: bool,
    /// The complete cluster first, which has no failure. Empty if not even that was simulated.
    pub cases: Vec<Case>,
    /// The operations that start the cluster.
    #[serde(skip)]
    pub setup: Vec<Operation>,
    /// Whether what is down would keep the running nodes from getting quorum after their restart.
    #[serde(skip)]
    pub is_restart_fatal: bool,
    /// The nodes that a cold start needs; `None` if something is down, or it was not simulated.
    #[serde(skip)]
    pub cold_start: Option<ColdStart>,
}

/// Simulates the failure of every node, link and quorum device, of every two of them at once and
/// one after another, and every split into two. Finds the number of nodes that may fail.
///
/// # Errors
///
/// If corosync does not start with the configuration.
pub(crate) fn simulate_failures(
    config: &ClusterConfig,
    down: &[SimulatedFailure],
) -> Result<Failures, OperationError> {
    let subject = Subject::start(config, down)?;
    let first = subject.members.keys().map(|id| NodeId(*id));
    let mut ids = first.chain(subject.complete.nodes());
    let info = ids.find_map(|node| subject.complete.engine(node)?.node_info(node));
    let listed = config.nodes().iter().map(|node| ListedNode {
        id: node.id.0,
        name: node.name.clone(),
        votes: config.votes(node),
        joins: subject.members.contains_key(&node.id.0)
            || down.contains(&SimulatedFailure::Node(node.id.0)),
    });
    let mut failures = Failures {
        votes: info.as_ref().map_or(0, |info| info.total_votes),
        quorum: info.as_ref().map_or(0, |info| info.quorum),
        device_votes: info
            .filter(|_| subject.device.is_some())
            .map_or(0, |info| info.qdevice_votes),
        nodes: listed.collect(),
        down: down.to_vec(),
        classes: sampling::classes(&subject),
        links: subject
            .members
            .keys()
            .flat_map(|id| subject.links(*id, &[]))
            .collect(),
        survives: None,
        survives_without_device: None,
        survives_links: 0,
        not_simulated: BTreeSet::new(),
        has_all_nodes: false,
        has_all_links: true,
        has_all_splits: false,
        cases: Vec::new(),
        setup: subject.setup.clone(),
        is_restart_fatal: false,
        cold_start: None,
    };
    if failures.can_simulate(&subject, &[]) {
        failures.cases.push(subject.at_once(Vec::new())?.0);
        if !down.is_empty() {
            failures.is_restart_fatal = !subject.has_quorum_after_start_of(&subject.rest(&[]))?;
        } else if subject.members.len() > 1 && failures.cases[0].quorate.len() == 1 {
            failures.cold_start = Some(cold_start::simulate(&subject, &failures.classes)?);
        }
        failures.add_ones_and_twos(&subject)?;
        failures.add_splits(&subject)?;
        let survives = tolerance::survives(&subject)?;
        if survives.one_after_another.is_none() {
            failures.leave_out("more than 2 nodes one after another");
        }
        failures.survives = Some(survives);
        failures.survives_links = tolerance::links(&subject, &failures.links);
        if subject.device.is_some() {
            let (_, complete) = subject.at_once(vec![SimulatedFailure::Device])?;
            let without = Subject {
                complete,
                device: None,
                ..subject.clone()
            };
            failures.survives_without_device = Some(tolerance::at_once(&without)?.nodes);
        }
    }
    if subject.device.is_some()
        && config.keys().str("quorum.device.net.algorithm") == Some("2nodelms")
    {
        failures.leave_out("the algorithm 2nodelms; lms stands for it");
    }
    Ok(failures)
}

impl Failures {
    fn leave_out(&mut self, what: impl Into<String>) {
        self.not_simulated.insert(what.into());
    }

    fn can_simulate(&mut self, subject: &Subject<'_>, failures: &[SimulatedFailure]) -> bool {
        let obstacle = subject.obstacle(failures);
        self.not_simulated.extend(obstacle.map(str::to_owned));
        self.has_all_links &= obstacle.is_none();
        obstacle.is_none()
    }

    fn add_ones_and_twos(&mut self, subject: &Subject<'_>) -> Result<(), OperationError> {
        let classes = sampling::simulated_classes(subject, &self.classes);
        self.has_all_nodes = classes.len() == self.classes.len();
        if !self.has_all_nodes {
            self.leave_out("in the rows for 1 or 2 failures, the nodes between those with the most and the fewest votes");
        }
        let links = self.links.iter().copied().map(SimulatedFailure::Link);
        let nodes = classes.iter().map(|class| SimulatedFailure::Node(class[0]));
        let singles = Vec::from_iter(
            nodes
                .chain(links)
                .chain(subject.device.map(|_| SimulatedFailure::Device)),
        );
        for (index, first) in singles.iter().enumerate() {
            let one = vec![first.clone()];
            let failed = self
                .can_simulate(subject, &one)
                .then(|| subject.at_once(one))
                .transpose()?;
            self.cases
                .extend(failed.iter().map(|(case, _)| case.clone()));
            for (other, second) in singles.iter().enumerate() {
                let second = match (other == index, classes.get(index)) {
                    (false, _) => second.clone(),
                    (true, Some(class)) if class.len() > 1 => SimulatedFailure::Node(class[1]),
                    (true, _) => continue,
                };
                let both = vec![first.clone(), second.clone()];
                if !self.can_simulate(subject, &both) {
                    continue;
                }
                if let Some(failed) = &failed {
                    self.cases.push(subject.then(failed, second)?.0);
                }
                if other >= index {
                    self.cases.push(subject.at_once(both)?.0);
                }
            }
        }
        Ok(())
    }

    /// Where the file cannot say where the server stands or what heuristics find, each side has its turn.
    fn add_splits(&mut self, subject: &Subject<'_>) -> Result<(), OperationError> {
        let all = sampling::all_splits(&self.classes);
        self.has_all_splits = all.is_some();
        if !self.has_all_splits {
            self.leave_out(
                "splits other than the closest ones and those that leave one node alone",
            );
        }
        for part in all.unwrap_or_else(|| sampling::some_splits(subject)) {
            let split = SimulatedFailure::Split(part.clone());
            let mut cases = vec![vec![split.clone()]];
            for side in [subject.rest(&part), part] {
                if subject.device.is_some_and(|device| device.server.is_none()) {
                    cases.push(vec![
                        split.clone(),
                        SimulatedFailure::CutFromServer(side.clone()),
                    ]);
                }
                if subject.device.is_some_and(|device| device.has_heuristics) {
                    cases.push(vec![SimulatedFailure::Heuristics(side), split.clone()]);
                }
            }
            for failures in cases {
                self.cases.push(subject.at_once(failures)?.0);
            }
        }
        Ok(())
    }
}
