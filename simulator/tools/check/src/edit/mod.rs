//! Plans the steps that give a running cluster a new corosync.conf, for `quorate check --from`.
//!
//! A *stage* takes the cluster from one file to the next, and most edits are a single stage. But
//! corosync applies a file entirely or not at all, so an edit with a change that corosync refuses
//! needs intermediate files. So does an edit that would lose quorum if it were made at once.
//!
//! The planner has no rules about which steps keep quorum. It carries out each proposed step in a
//! simulated cluster, which is called a *dry run*, and prints only steps that have passed.
//!
//! | module | job |
//! |---|---|
//! | `changes`, `settings` | compare two files |
//! | `step`, `preconditions`, `verification` | word the steps |
//! | `cluster_managers` | adds what Pacemaker and Proxmox need |
//! | `stage` | orders the steps between two files |
//! | `dry_run` | simulates the steps, and records those that pass |
//! | `plan`, `candidates` | search for intermediate files |
//! | `config_file`, `config_text` | represent and edit those files |
//! | `verdict` | chooses the recommendation, and says what it promises |

mod candidates;
mod changes;
mod cluster_managers;
mod config_file;
mod config_text;
mod dry_run;
mod plan;
mod preconditions;
mod settings;
mod stage;
mod step;
mod verdict;
mod verification;

pub use changes::ReloadEffect;
pub use verdict::EditVerdict;

use quorate_cluster::{Cluster, OperationError};
use quorate_conf::ClusterConfig;
use quorate_engine::NodeId;
use quorate_scenario::Operation;
use serde::Serialize;

use crate::failures::{Baseline, SimulatedFailure};
use changes::Edit;
use config_file::ConfigFile;
use dry_run::DryRun;

/// The recommended way to apply an edit, from the least to the most disruptive.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Procedure {
    /// The old and the new file have the same settings.
    Nothing,
    Reload,
    /// corosync restarts on one node at a time.
    Restart,
    /// The cluster reloads one or more intermediate files before the new file.
    Stages,
    /// The edit keeps quorum only if the failures that `--down` names are repaired first.
    Repair,
    /// corosync stops on all nodes before it starts again on any.
    Stop,
    /// No procedure has been simulated, so none is recommended.
    #[default]
    Unknown,
}

/// The input of the planner: the old and the new file, what is already down, and the simulated
/// clusters at the start and at the goal.
struct EditTask<'a> {
    old: &'a ConfigFile,
    new: &'a ConfigFile,
    /// The failures that `--down` names, which exist before the edit and during its steps.
    down: &'a [SimulatedFailure],
    /// Whether the quorum device's server is down before the edit.
    is_server_down: bool,
    /// The operations that start the cluster with the old file, and cause the failures of `down`.
    setup: Vec<Operation>,
    /// The simulated cluster that runs the old file, with the user's manual preparations as the
    /// first steps. Each attempt at a plan continues from a copy of it.
    start: DryRun,
    /// A cluster that has started with the new file. The table of failures describes this cluster,
    /// so the edited cluster should behave like it.
    goal: Cluster,
}

impl<'a> EditTask<'a> {
    /// Starts one simulated cluster with the old file and one with the new file.
    fn new(
        old: &'a ConfigFile,
        new: &'a ConfigFile,
        down: &'a [SimulatedFailure],
    ) -> Result<Self, OperationError> {
        let running = Baseline::start(&old.config, down)?;
        let still_down = crate::down::after_edit(down, &old.config, &new.config);
        let mut start = DryRun::new(running.cluster);
        let down_nodes = Vec::from_iter(down.iter().filter_map(SimulatedFailure::node));
        for text in preconditions::of_edit(&Edit::new(&old.config, &new.config), &down_nodes) {
            start.add_manual_step(text);
        }
        Ok(Self {
            old,
            new,
            down,
            is_server_down: running.setup.contains(&Operation::QnetdDown),
            setup: running.setup,
            start,
            goal: Baseline::start(&new.config, &still_down)?.cluster,
        })
    }

    fn is_node_down(&self, node: NodeId) -> bool {
        self.down.contains(&SimulatedFailure::Node(node.0))
    }

    fn is_link_down(&self, link: usize) -> bool {
        self.down.contains(&SimulatedFailure::Link(link as u8))
    }

    /// Returns the link that carries the traffic in knet's passive mode: the working link with the
    /// highest priority, and among equal links the first. Returns `None` in other modes.
    fn link_in_use(&self, config: &ClusterConfig) -> Option<usize> {
        if !config.is_passive() {
            return None;
        }
        let working = config
            .links()
            .into_iter()
            .filter(|link| !self.is_link_down(*link));
        // `max_by_key` returns the last of equal links, so reverse their order.
        working
            .rev()
            .max_by_key(|link| config.pings(*link).map(|pings| pings.priority))
    }

    /// Returns the nodes of a configuration that `--down` does not name.
    fn startable_nodes(&self, config: &ClusterConfig) -> Vec<NodeId> {
        let nodes = config.nodes().iter().map(|node| node.id);
        nodes.filter(|node| !self.is_node_down(*node)).collect()
    }
}
