//! Decides on which nodes the command of a property runs.
//!
//! An `invariant` or `eventually` that names no nodes runs on the *main node*, which is that of the
//! main program or else the default node, and on the *further nodes*, which are the others with a
//! program under test.

use std::collections::BTreeSet;

use quorate_daemon::Caller;
use quorate_event_loop::Testbed;
use quorate_scenario::{DaemonState, NodeId, Property, PropertyNodes};

use super::properties::Goal;
use crate::supervisor::Supervisor;

/// One pending run of a property's command on one node. A property that covers three nodes gives
/// three tasks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Task<'a> {
    pub(super) property: &'a Property,
    /// The goal to which the property belongs, or `None` for an invariant.
    pub(super) goal: Option<Goal>,
    pub(super) node: NodeId,
    pub(super) coverage: Coverage,
}

/// Why a property covers a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Coverage {
    MainNode,
    FurtherNode,
    AllNodes,
    ListedNode,
}

/// The nodes that a property can cover without listing them.
#[derive(Debug)]
pub(super) struct CoveredNodes {
    main: NodeId,
    further: BTreeSet<NodeId>,
    all: Vec<NodeId>,
}

impl CoveredNodes {
    pub(super) fn new(main: NodeId, all: Vec<NodeId>, programs: &Supervisor<'_>) -> Self {
        let further = programs
            .iter()
            .map(|program| &program.spec)
            .filter(|spec| !spec.is_client && spec.node != main)
            .map(|spec| spec.node)
            .collect();
        Self { main, further, all }
    }

    pub(super) fn tasks<'a>(&self, property: &'a Property, goal: Option<Goal>) -> Vec<Task<'a>> {
        let task = |coverage: Coverage| {
            move |&node: &NodeId| Task {
                property,
                goal,
                node,
                coverage,
            }
        };
        match &property.nodes {
            PropertyNodes::Default if goal != Some(Goal::Progress) => {
                let mut tasks = vec![task(Coverage::MainNode)(&self.main)];
                tasks.extend(self.further.iter().map(task(Coverage::FurtherNode)));
                tasks
            }
            PropertyNodes::Default | PropertyNodes::All => {
                self.all.iter().map(task(Coverage::AllNodes)).collect()
            }
            PropertyNodes::Listed(nodes) => nodes.iter().map(task(Coverage::ListedNode)).collect(),
        }
    }
}

impl Task<'_> {
    /// Returns whether the command should run on its node now, and not be skipped. `progress` runs
    /// only where corosync is up and has quorum, and the programs do not stay absent.
    pub(super) fn applies(&self, programs: &Supervisor<'_>, testbed: &Testbed<'_>) -> bool {
        let (nodes, node) = (testbed.nodes(), self.node);
        if self.goal == Some(Goal::Progress) {
            // Members of one ring can disagree about quorum after expected votes were changed. No
            // program can be expected to make progress then.
            let agrees = |member: &u32| {
                nodes
                    .votequorum(NodeId(*member))
                    .is_none_or(|it| it.quorate)
            };
            return nodes.daemon_state(node) == Some(DaemonState::Up)
                && !programs.stays_absent(node, nodes)
                && nodes
                    .votequorum(node)
                    .is_some_and(|status| status.quorate && status.members.iter().all(agrees));
        }
        let has_power = nodes.daemon_state(node).is_some() && !programs.is_powered_off(node);
        // No repair brings back a node that a reload has removed.
        let is_lost = self.goal.is_some() && nodes.config().node(node).is_none();
        match self.coverage {
            // A shared record must be examined even while the whole cluster is off.
            Coverage::MainNode => true,
            Coverage::FurtherNode => has_power && !is_lost && programs.has_started_on(node),
            Coverage::AllNodes => has_power && !is_lost,
            Coverage::ListedNode => has_power,
        }
    }

    pub(super) fn caller(&self) -> Caller {
        match self.goal {
            None => Caller::Invariant,
            Some(_) => Caller::Check,
        }
    }

    pub(super) fn is_in_background(&self) -> bool {
        self.goal.is_none() && self.coverage == Coverage::FurtherNode
    }
}
