//! Implements [`Nodes`] for the simulated cluster. The scenario player uses that trait, so that it
//! can drive simulated and real nodes alike.

use std::time::Duration;

use quorate_conf::ClusterConfig;
use quorate_engine::{Engine, NodeId, NodeInfo};
use quorate_proto::CsError;
use quorate_proto::votequorum::{
    VOTEQUORUM_INFO_QDEVICE_ALIVE, VOTEQUORUM_INFO_QDEVICE_CAST_VOTE,
    VOTEQUORUM_INFO_QDEVICE_REGISTERED,
};
use quorate_scenario::log::Record;
use quorate_scenario::message::{ErrorKind, NodeStatus, Qdevice, Refusal, RingId};
use quorate_scenario::{
    DaemonState, Nodes, NotApplied, Operation, ProgramAction, Situation, Target,
};

use crate::cluster::{Cluster, OperationError, ViolationKind};

// A call such as `self.now()` in `now` is no recursion. It calls `Cluster`'s own method of that
// name, which takes precedence over the trait's.
impl From<OperationError> for NotApplied {
    fn from(error: OperationError) -> Self {
        let refusal = |kind| Refusal::new(kind, error.to_string());
        match error {
            OperationError::KeyName(_) => Self::Refused(refusal(ErrorKind::Invalid)),
            OperationError::NotSimulated(_) => Self::Unmodelled(refusal(ErrorKind::State)),
            _ => Self::Refused(refusal(ErrorKind::State)),
        }
    }
}

impl Nodes for Cluster {
    fn now(&self) -> Duration {
        self.now()
    }

    fn config(&self) -> &ClusterConfig {
        self.config()
    }

    fn file_of(&self, node: NodeId) -> &ClusterConfig {
        self.file_of(node)
    }

    fn ids(&self) -> Vec<NodeId> {
        self.nodes().collect()
    }

    fn daemon_state(&self, node: NodeId) -> Option<DaemonState> {
        self.daemon_state(node)
    }

    fn votequorum(&self, node: NodeId) -> Option<NodeStatus> {
        let engine = self.engine(node)?;
        Some(engine_status(engine, &engine.node_info(node)?))
    }

    fn rings(&self) -> u64 {
        let engines = self.nodes().filter_map(|node| self.engine(node));
        // Every new ring raises a sequence number, and so changes this sum.
        engines.fold(0, |sum, engine| sum.wrapping_add(engine.ring().seq))
    }

    fn groups(&self) -> Vec<Vec<NodeId>> {
        self.groups()
    }

    fn are_cut_apart(&self, one: NodeId, other: NodeId) -> bool {
        self.are_cut_apart(one, other)
    }

    fn is_idle(&self) -> bool {
        self.is_idle()
    }

    fn violations(&self) -> Vec<String> {
        self.violations().iter().map(ToString::to_string).collect()
    }

    fn overlaps(&self) -> Vec<String> {
        let overlaps = self.violations().iter().filter(|it| it.is_device_overlap);
        overlaps.map(ToString::to_string).collect()
    }

    fn synchrony_errors(&self) -> Vec<(Duration, String)> {
        let violations = self.violations().iter();
        let errors = violations.filter_map(|violation| match &violation.kind {
            ViolationKind::Synchrony(error) => Some((violation.at, error.to_string())),
            _ => None,
        });
        errors.collect()
    }

    fn take_log(&mut self) -> Vec<Record> {
        self.take_log()
    }

    fn take_program_actions(&mut self) -> Vec<(Target, ProgramAction)> {
        self.take_program_actions()
    }

    fn take_machine_operations(&mut self) -> Vec<Operation> {
        self.take_machine_operations()
    }

    fn situation(&self) -> Situation {
        self.situation()
    }

    fn apply(&mut self, operation: &Operation) -> Result<CsError, NotApplied> {
        self.operate(operation).map_err(NotApplied::from)
    }

    /// For `link_down` and `link_up`, skips the check that the simulation can model the resulting
    /// network, because another change of a link follows at the same instant.
    fn apply_transient(&mut self, operation: &Operation) -> Result<CsError, NotApplied> {
        let (Operation::LinkDown(link) | Operation::LinkUp(link)) = operation else {
            return self.apply(operation);
        };
        let is_up = matches!(operation, Operation::LinkUp(_));
        let result = self.set_link(link.node, link.link, is_up);
        result.map(|()| CsError::CS_OK).map_err(NotApplied::from)
    }

    fn warn(&mut self, node: NodeId, text: String) {
        self.warn(node, text);
    }

    fn reach(&mut self, time: Duration) -> bool {
        // A step is not late if it had to wait for links, because that wait depends on their pings,
        // which no scenario can foresee.
        let is_on_time = self.now() <= time || self.have_links_just_changed();
        self.run_until(time);
        is_on_time
    }
}

/// Converts a node's votequorum state into the status that expectations and `quorate ctl` use.
fn engine_status(engine: &Engine, info: &NodeInfo) -> NodeStatus {
    let has = |flag| info.flags & flag != 0;
    let (node, seq) = (engine.ring().node.0, engine.ring().seq);
    NodeStatus {
        quorate: engine.is_quorate(),
        ring: RingId { node, seq },
        members: engine.members().iter().map(|member| member.0).collect(),
        votes: info.votes,
        expected_votes: info.expected_votes,
        highest_expected: info.highest_expected,
        total_votes: info.total_votes,
        quorum: info.quorum,
        flags: info.flags,
        qdevice: has(VOTEQUORUM_INFO_QDEVICE_REGISTERED).then(|| Qdevice {
            name: String::from_utf8_lossy(&info.qdevice_name).into_owned(),
            votes: info.qdevice_votes,
            alive: has(VOTEQUORUM_INFO_QDEVICE_ALIVE),
            casts_vote: has(VOTEQUORUM_INFO_QDEVICE_CAST_VOTE),
        }),
        ..NodeStatus::default()
    }
}
