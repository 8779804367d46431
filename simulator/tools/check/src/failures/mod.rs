//! Finds out which failures a cluster survives, by simulating them.
//!
//! The simulation first starts the [`Baseline`]: the cluster as it would really run, without the
//! nodes, links and quorum device that its file keeps from working. Each [`Case`] then applies one
//! or more failures to a copy of the baseline, and records which nodes are still quorate.
//!
//! A large cluster has too many combinations of failures. Its nodes are therefore divided into
//! *classes* of nodes that differ only in their id, and the first nodes of a class stand for the
//! whole class. The result lists whatever else was left out.

mod baseline;
mod case;
mod cold_start;
pub(crate) mod histories;
mod random_history;
mod sampling;
mod tolerance;

pub(crate) use baseline::Baseline;
pub(crate) use case::{Case, SimulatedFailure};
pub(crate) use cold_start::ColdStart;
pub(crate) use sampling::tie_break_order;
pub(crate) use tolerance::{Limit, Survives};

use std::collections::BTreeSet;

use quorate_cluster::OperationError;
use quorate_conf::ClusterConfig;
use quorate_scenario::Operation;
use serde::Serialize;

/// A node in the `nodelist` of corosync.conf.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct ListedNode {
    /// The node's `nodeid`.
    pub id: u32,
    /// The node's name, or its address if it has no name.
    pub name: String,
    /// The node's `quorum_votes`.
    pub votes: u32,
    /// Whether corosync starts on the node, and reaches other nodes. The value is also true for a
    /// node that `--down` names.
    pub joins: bool,
}

/// The results of simulating a cluster's failures: the outcome of each case, and how many nodes and
/// links may fail. `--json` prints this structure as `failures`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Failures {
    /// The total votes before any simulated failure, including those of the quorum device.
    pub votes: u32,
    /// The votes that are required for quorum.
    pub quorum: u32,
    /// The votes of the quorum device, or 0 if there is no device or the device cannot run.
    pub device_votes: u32,
    /// All nodes of the node list, in the order of the file.
    pub nodes: Vec<ListedNode>,
    /// The failures that `--down` names, which precede each case. All figures describe the rest of
    /// the cluster.
    pub down: Vec<SimulatedFailure>,
    /// The ids of the members, by class. In a small cluster, each node is a class of its own.
    pub classes: Vec<Vec<u32>>,
    /// The numbers of the links that work.
    pub links: BTreeSet<u8>,
    /// How many nodes may fail without stopping the cluster, or `None` if that was not simulated.
    pub survives: Option<Survives>,
    /// How many nodes may fail at once while the quorum device's server is down, or `None` without
    /// a working device.
    pub survives_without_device: Option<usize>,
    /// How many links may fail, whichever they are, while all nodes still reach each other and the
    /// quorum device's server.
    pub survives_links: usize,
    /// Descriptions, for the user, of the failures that `cases` and `survives` leave out.
    pub not_simulated: BTreeSet<String>,
    /// Whether `cases` includes the loss of a node from every class.
    pub has_all_nodes: bool,
    /// Whether `cases` includes every failure of one or two links.
    pub has_all_links: bool,
    /// Whether `cases` includes every split of the network into two sides.
    pub has_all_splits: bool,
    /// The outcome of each simulated combination of failures. The first case has no failure. The
    /// list is empty if not even that case could be simulated.
    pub cases: Vec<Case>,
    /// The operations that start the cluster and cause the failures of `down`.
    #[serde(skip)]
    pub setup: Vec<Operation>,
    /// Whether the failures of `down` would keep the running nodes from regaining quorum if they
    /// all restarted.
    #[serde(skip)]
    pub is_restart_fatal: bool,
    /// The nodes that must boot before the cluster has quorum. `None` if something is down, or if a
    /// cold start was not simulated.
    #[serde(skip)]
    pub cold_start: Option<ColdStart>,
}

/// Simulates the failures of nodes, links and the quorum device, alone and in pairs, and the splits
/// into two sides. Also finds the number of nodes that may fail. The failures in `down` have
/// happened before.
///
/// # Errors
///
/// If corosync does not start with the configuration, or if `down` cannot be simulated.
pub(crate) fn simulate_failures(
    config: &ClusterConfig,
    down: &[SimulatedFailure],
) -> Result<Failures, OperationError> {
    let baseline = Baseline::start(config, down)?;
    let info = baseline.node_info();
    let listed = config.nodes().iter().map(|node| ListedNode {
        id: node.id.0,
        name: node.name.clone(),
        votes: config.votes(node),
        joins: baseline.members.contains_key(&node.id.0)
            || down.contains(&SimulatedFailure::Node(node.id.0)),
    });
    // Describe the cluster before any simulated failure. `add_cases` fills in the results.
    let mut failures = Failures {
        votes: info.as_ref().map_or(0, |info| info.total_votes),
        quorum: info.as_ref().map_or(0, |info| info.quorum),
        device_votes: match (baseline.device, info) {
            (Some(_), Some(info)) => info.qdevice_votes,
            _ => 0,
        },
        nodes: listed.collect(),
        down: down.to_vec(),
        classes: sampling::classes(&baseline),
        links: baseline
            .members
            .keys()
            .flat_map(|id| baseline.links(*id, &[]))
            .collect(),
        // This holds until `admit` meets failures that cannot be simulated.
        has_all_links: true,
        setup: baseline.setup.clone(),
        ..Failures::default()
    };
    // Simulate the failures, unless the simulator cannot even model the cluster without them.
    if failures.admit(&baseline, &[]) {
        failures.add_cases(&baseline)?;
    }
    if baseline.device.is_some()
        && config.keys().str("quorum.device.net.algorithm") == Some("2nodelms")
    {
        failures.leave_out("the algorithm 2nodelms; lms stands for it");
    }
    Ok(failures)
}

impl Failures {
    /// Records, for the user, a kind of failure that is not simulated.
    fn leave_out(&mut self, what: impl Into<String>) {
        self.not_simulated.insert(what.into());
    }

    /// Returns whether `failures` can be simulated. If they cannot, adds the reason to
    /// `not_simulated`, and clears `has_all_links`.
    fn admit(&mut self, baseline: &Baseline<'_>, failures: &[SimulatedFailure]) -> bool {
        let obstacle = baseline.obstacle(failures);
        self.not_simulated.extend(obstacle.map(str::to_owned));
        self.has_all_links &= obstacle.is_none();
        obstacle.is_none()
    }

    /// Runs all simulations, each on a copy of the baseline. Besides the cases, they cover a
    /// restart or cold start, and how many nodes and links may fail.
    fn add_cases(&mut self, baseline: &Baseline<'_>) -> Result<(), OperationError> {
        self.cases.push(baseline.at_once(Vec::new())?.0);
        if !self.down.is_empty() {
            self.is_restart_fatal = !baseline.has_quorum_after_start_of(&baseline.rest(&[]))?;
        } else if baseline.members.len() > 1 && self.cases[0].quorate.len() == 1 {
            self.cold_start = Some(cold_start::simulate(baseline, &self.classes)?);
        }
        self.add_singles_and_pairs(baseline)?;
        self.add_splits(baseline)?;
        let survives = tolerance::survives(baseline)?;
        if survives.one_after_another.is_none() {
            self.leave_out("more than 2 nodes one after another");
        }
        self.survives = Some(survives);
        self.survives_links = tolerance::links(baseline, &self.links);
        if baseline.device.is_some() {
            let (_, cluster) = baseline.at_once(vec![SimulatedFailure::Device])?;
            let without = Baseline {
                cluster,
                device: None,
                ..baseline.clone()
            };
            self.survives_without_device = Some(tolerance::at_once(&without)?.nodes);
        }
        Ok(())
    }

    /// Simulates the failures of nodes, links and the quorum device, alone and in pairs. A pair
    /// fails at once, and one after another in both orders.
    fn add_singles_and_pairs(&mut self, baseline: &Baseline<'_>) -> Result<(), OperationError> {
        let classes = sampling::simulated_classes(baseline, &self.classes);
        self.has_all_nodes = classes.len() == self.classes.len();
        if !self.has_all_nodes {
            self.leave_out("in the rows for 1 or 2 failures, the nodes between those with the most and the fewest votes");
        }
        let links = self.links.iter().copied().map(SimulatedFailure::Link);
        let nodes = classes.iter().map(|class| SimulatedFailure::Node(class[0]));
        let device = baseline.device.map(|_| SimulatedFailure::Device);
        let singles = Vec::from_iter(nodes.chain(links).chain(device));
        for (index, first) in singles.iter().enumerate() {
            let one = vec![first.clone()];
            // The outcome and the cluster after the first failure alone, from which a later second
            // failure continues.
            let mut failed = None;
            if self.admit(baseline, &one) {
                let (case, cluster) = baseline.at_once(one)?;
                self.cases.push(case.clone());
                failed = Some((case, cluster));
            }
            for (other, second) in singles.iter().enumerate() {
                // A node that is paired with itself stands for two nodes of its class.
                let second = match (other == index, classes.get(index)) {
                    (false, _) => second.clone(),
                    (true, Some(class)) if class.len() > 1 => SimulatedFailure::Node(class[1]),
                    (true, _) => continue,
                };
                let both = vec![first.clone(), second.clone()];
                if !self.admit(baseline, &both) {
                    continue;
                }
                if let Some(failed) = &failed {
                    self.cases.push(baseline.then(failed, second)?.0);
                }
                // Failures at once have no order, so each pair is needed only once.
                if other >= index {
                    self.cases.push(baseline.at_once(both)?.0);
                }
            }
        }
        Ok(())
    }

    /// Simulates the splits of the network into two sides. The file does not say where a quorum
    /// device's external server is located, or what its heuristics return. So each split is also
    /// simulated with either side cut off from the server, and with failing heuristics on either
    /// side.
    fn add_splits(&mut self, baseline: &Baseline<'_>) -> Result<(), OperationError> {
        let all = sampling::all_splits(&self.classes);
        self.has_all_splits = all.is_some();
        if !self.has_all_splits {
            self.leave_out(
                "splits other than the closest ones and those that leave one node alone",
            );
        }
        for part in all.unwrap_or_else(|| sampling::some_splits(baseline)) {
            let split = SimulatedFailure::Split(part.clone());
            let mut cases = vec![vec![split.clone()]];
            for side in [baseline.rest(&part), part] {
                if baseline
                    .device
                    .is_some_and(|device| device.server.is_none())
                {
                    cases.push(vec![
                        split.clone(),
                        SimulatedFailure::CutFromServer(side.clone()),
                    ]);
                }
                if baseline.device.is_some_and(|device| device.has_heuristics) {
                    cases.push(vec![SimulatedFailure::Heuristics(side), split.clone()]);
                }
            }
            for failures in cases {
                self.cases.push(baseline.at_once(failures)?.0);
            }
        }
        Ok(())
    }
}
