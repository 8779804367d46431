//! `--from`: the steps that give a running cluster a new file.
//!
//! A *stage* takes the cluster from one file to the next. Most edits are a single stage. corosync applies a file entirely or
//! not at all, so an edit with a change that it refuses needs intermediate files. So does an edit that would lose quorum.
//!
//! | module | job |
//! |---|---|
//! | `changes`, `settings` | compare two files |
//! | `step`, `preconditions`, `verification` | word the steps |
//! | `managers` | adds what Pacemaker and Proxmox need |
//! | `stage` | orders the steps between two files |
//! | `trial` | simulates and records steps; a step exists only as part of a trial |
//! | `plan`, `candidates`, `draft` | search for intermediate files |
//! | `verdict` | chooses the recommendation, and says what it promises |

mod candidates;
mod changes;
mod config_text;
mod config_file;
mod cluster_managers;
mod plan;
mod preconditions;
mod settings;
mod stage;
mod step;
mod dry_run;
mod verdict;
mod verification;

pub use changes::ReloadEffect;
pub use verdict::EditVerdict;

use quorate_cluster::{Cluster, OperationError};
use quorate_conf::ClusterConfig;
use quorate_engine::NodeId;
use quorate_scenario::Operation;
use serde::Serialize;

use crate::failures::{SimulatedFailure, Subject};
use changes::Edit;
use config_file::File;
use dry_run::Trial;

/// The kind of a recommendation, from the least to the most disruptive.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Procedure {
    /// The files have the same keys.
    Nothing,
    /// The cluster reloads the new file.
    Reload,
    /// corosync restarts on one node at a time.
    Restart,
    /// The cluster reloads intermediate files first.
    Stages,
    /// The edit keeps quorum only if what `--down` names is repaired first.
    Repair,
    /// corosync stops on all nodes before it starts again on any.
    Stop,
    /// No procedure has been simulated, so none is recommended.
    Unknown,
}

/// An edit to plan.
struct Task<'a> {
    old: &'a File,
    new: &'a File,
    /// What has failed before the edit, and stays so.
    down: &'a [SimulatedFailure],
    is_server_down: bool,
    /// The operations that start the old cluster and cause those failures.
    setup: Vec<Operation>,
    /// The old cluster, with the preconditions of the edit as its first steps.
    start: Trial,
    /// A cluster that has started with the new file. The table of failures describes it.
    goal: Cluster,
}

impl<'a> Task<'a> {
    fn new(
        old: &'a File,
        new: &'a File,
        down: &'a [SimulatedFailure],
    ) -> Result<Self, OperationError> {
        let running = Subject::start(&old.config, down)?;
        let still_down = crate::down::after_edit(down, &old.config, &new.config);
        let mut start = Trial::new(running.complete);
        let down_nodes = Vec::from_iter(down.iter().filter_map(SimulatedFailure::node));
        for text in preconditions::of_edit(&Edit::new(&old.config, &new.config), &down_nodes) {
            start.instruct(text);
        }
        Ok(Self {
            old,
            new,
            down,
            is_server_down: running.setup.contains(&Operation::QnetdDown),
            setup: running.setup,
            start,
            goal: Subject::start(&new.config, &still_down)?.complete,
        })
    }

    fn is_node_down(&self, node: NodeId) -> bool {
        self.down.contains(&SimulatedFailure::Node(node.0))
    }

    fn is_link_down(&self, link: usize) -> bool {
        self.down.contains(&SimulatedFailure::Link(link as u8))
    }

    /// The one link that carries the traffic in knet's passive mode: the first with the highest priority.
    fn link_in_use(&self, config: &ClusterConfig) -> Option<usize> {
        if !config.is_passive() {
            return None;
        }
        let working = config
            .links()
            .into_iter()
            .filter(|link| !self.is_link_down(*link));
        working
            .rev()
            .max_by_key(|link| config.pings(*link).map(|pings| pings.priority))
    }

    fn startable_nodes(&self, config: &ClusterConfig) -> Vec<NodeId> {
        let nodes = config.nodes().iter().map(|node| node.id);
        nodes.filter(|node| !self.is_node_down(*node)).collect()
    }
}
