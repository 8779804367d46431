//! Whether an operation is possible, and what it leaves behind.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use quorate_conf::{ClusterConfig, NodeConfig};
use quorate_engine::NodeId;
use toml::Spanned;

use super::source::{Read, Source};
use crate::error::{ScenarioError, ScenarioErrorKind};
use crate::fault::Fault;
use crate::network_faults::Link;
use crate::operation::{Operation, Reload, Transition};
use crate::toml_schema::{RawStep, gather_operations};
use crate::daemon_state::DaemonState;

/// A cluster, as far as it decides whether an operation is possible.
#[derive(Clone, Debug)]
pub struct Situation {
    /// The state of each node.
    pub nodes: BTreeMap<NodeId, DaemonState>,
    /// The configuration.
    pub config: ClusterConfig,
    /// The faults.
    pub faults: Vec<Fault>,
}

impl Situation {
    /// Parses an operation as in a scenario, `kill = 3`. `file` is its name in errors; `read` returns the content of
    /// files that it names.
    ///
    /// # Errors
    ///
    /// If it is not exactly one operation, or not possible now.
    pub fn parse(
        mut self,
        file: &str,
        text: &str,
        read: Read<'_>,
    ) -> Result<Operation, ScenarioError> {
        let source = Source::new(file, text, read);
        let step: RawStep = source.parse(gather_operations, &[])?;
        self.only_operation(&source, &step, 0..text.len())
    }

    /// The operation of a step that may have nothing else.
    pub(super) fn only_operation(
        &mut self,
        source: &Source<'_>,
        step: &RawStep,
        whole: Range<usize>,
    ) -> Result<Operation, ScenarioError> {
        let timed = step.at.is_some() || step.after.is_some() || step.pace.is_some();
        let waits = step.connected.is_some() || step.check.is_some();
        let triggered = step.on_call.is_some() || step.on_event.is_some();
        if timed || waits || triggered || step.expect.is_some() {
            let reason = "only an operation is permitted here; remove at, after, pace, on_call, \
                          on_event, expect, connected and check";
            return Err(source.error(whole, reason));
        }
        let operation = self.operation(source, step)?;
        operation.ok_or_else(|| source.error(whole, ScenarioErrorKind::Empty))
    }

    /// Validates the operation of a step, and takes on its result.
    pub(super) fn operation(
        &mut self,
        source: &Source<'_>,
        step: &RawStep,
    ) -> Result<Option<Operation>, ScenarioError> {
        let written = match &step.operations[..] {
            [] => return Ok(None),
            [one] => one,
            [_, second, ..] => {
                let reason = "second operation in one step; move it to a step of its own";
                return source.fail(second, reason);
            }
        };
        let (mut operation, span) = (written.get_ref().clone(), written.span());
        let placed = |kind: ScenarioErrorKind| source.error(span.clone(), kind);
        self.follow(&operation.transition())
            .map_err(|kind| match (kind, &operation) {
                (
                    ScenarioErrorKind::State {
                        node,
                        state: DaemonState::Up,
                    },
                    Operation::PowerOn(_),
                ) => placed(ScenarioErrorKind::HasPower(node)),
                (kind, _) => placed(kind),
            })?;
        match &mut operation {
            Operation::LinkDown(link) | Operation::LinkUp(link) => {
                self.has_link(*link).map_err(placed)?
            }
            Operation::SetVotes(votes) if votes.node != NodeId::QDEVICE => {
                self.state(votes.node).map_err(placed)?;
            }
            Operation::Reload(reload) => self.load(source, reload, &span)?,
            Operation::OwnConfig(own) => {
                let text = source.content(&Spanned::new(span.clone(), own.file.clone()))?;
                // A node may start with a file that it could not reload.
                let config = self.config.reload(&own.file, text.clone());
                let config = config
                    .or_else(|_| ClusterConfig::parse_on(self.config.machine(), &own.file, text))?;
                let reason = format!("node {} is not in the node list of this file", own.node);
                source.require(config.node(own.node), written, reason)?;
                own.loaded = Some(Box::new(config));
            }
            Operation::Partition(groups) => {
                let members = groups.iter().flatten();
                match members.filter(|node| **node == NodeId::QDEVICE).count() {
                    0 => {}
                    1 => self.has_qnetd().map_err(placed)?,
                    _ => return source.fail(written, "qnetd is named twice"),
                }
            }
            Operation::QnetdDown | Operation::QnetdUp => self.has_qnetd().map_err(placed)?,
            Operation::Heuristics(_) => {
                self.has_qnetd().map_err(placed)?;
                let mode = self.config.keys().str("quorum.device.heuristics.mode");
                if matches!(mode, None | Some("off" | "no" | "false" | "0")) {
                    let reason = "the quorum device has no heuristics; they require \
                                  quorum.device.heuristics.mode on or sync";
                    return source.fail(written, reason);
                }
            }
            Operation::PacketLoss(loss) if loss.percent > 100 => {
                return source.fail(written, "expected a percentage from 0 to 100");
            }
            Operation::LoseWrites(losses) => {
                let nodes = Vec::from_iter(self.nodes.keys().copied());
                losses
                    .validate(&nodes)
                    .map_err(|error| placed(error.to_string().into()))?;
            }
            Operation::SetKey(key) => drop(key.typed().map_err(placed)?),
            Operation::FaultOn(name) | Operation::FaultOff(name) => {
                if name.is_empty() || !self.faults.iter().any(|fault| fault.name == *name) {
                    let reason = "unknown fault; expected the name of a [[fault]]";
                    return source.fail(written, reason);
                }
            }
            Operation::Up(_)
            | Operation::Kill(_)
            | Operation::Leave(_)
            | Operation::Restart(_)
            | Operation::PowerOff(_)
            | Operation::PowerOn(_)
            | Operation::Pause(_)
            | Operation::Resume(_)
            | Operation::Cut(_)
            | Operation::PacketLoss(_)
            | Operation::Heal
            | Operation::SetVotes(_)
            | Operation::SetExpected(_)
            | Operation::Qdevice(_)
            | Operation::FlowControl(_)
            | Operation::DiskError(_)
            | Operation::ClockStep(_)
            | Operation::RingSeq(_) => {}
            // The command line may add programs.
            Operation::Signal(_) | Operation::StartProgram(_) => {}
        }
        Ok(Some(operation))
    }

    pub(super) fn state(&self, node: NodeId) -> Result<DaemonState, ScenarioErrorKind> {
        let state = self.nodes.get(&node).copied();
        state.ok_or(ScenarioErrorKind::UnknownNode(node))
    }

    fn follow(&mut self, transition: &Transition) -> Result<(), ScenarioErrorKind> {
        let mut named = BTreeSet::new();
        for &node in &transition.nodes {
            let state = self.state(node)?;
            if !named.insert(node) {
                return Err(ScenarioErrorKind::Twice(node));
            }
            if !transition.from.contains(&state) {
                return Err(ScenarioErrorKind::State { node, state });
            }
            let starts = state == DaemonState::Down && transition.to == Some(DaemonState::Up);
            if starts && self.config.node(node).is_none() {
                return Err(ScenarioErrorKind::UnknownNode(node));
            }
            self.nodes.insert(node, transition.to.unwrap_or(state));
        }
        Ok(())
    }

    fn has_qnetd(&self) -> Result<(), ScenarioErrorKind> {
        let is_net = self.config.keys().str("quorum.device.model") == Some("net");
        let reason = "the cluster has no corosync-qnetd; it requires a quorum device of model net";
        is_net.then_some(()).ok_or_else(|| reason.into())
    }

    fn has_link(&self, Link { node, link }: Link) -> Result<(), ScenarioErrorKind> {
        let mut links = self
            .config
            .node(node)
            .into_iter()
            .flat_map(NodeConfig::links);
        let found = links.any(|(number, _)| number == usize::from(link));
        let missing = || format!("node {node} has no link {link}").into();
        found.then_some(()).ok_or_else(missing)
    }

    /// Reads the file, and chooses the node that reloads it.
    fn load(
        &mut self,
        source: &Source<'_>,
        reload: &mut Reload,
        span: &Range<usize>,
    ) -> Result<(), ScenarioError> {
        let text = source.content(&Spanned::new(span.clone(), reload.file.clone()))?;
        let nodes_in = |wanted| {
            self.nodes
                .iter()
                .filter(move |(_, state)| **state == wanted)
                .map(|(node, _)| *node)
        };
        let up = nodes_in(DaemonState::Up).find(|node| self.config.node(*node).is_some());
        let at = up.or(nodes_in(DaemonState::Down).next());
        self.config = match up {
            Some(_) => self.config.reload(&reload.file, text)?,
            None => ClusterConfig::parse_on(self.config.machine(), &reload.file, text)?,
        };
        self.nodes
            .retain(|node, state| *state != DaemonState::Down || self.config.node(*node).is_some());
        for node in self.config.nodes() {
            self.nodes.entry(node.id).or_insert(DaemonState::Down);
        }
        let Some(at) = at else {
            let first = self.nodes.first_key_value();
            let kind = first.map(|(&node, &state)| ScenarioErrorKind::State { node, state });
            return Err(source.error(span.clone(), kind.unwrap_or(ScenarioErrorKind::Nodes)));
        };
        reload.loaded = Some((at, Box::new(self.config.clone())));
        Ok(())
    }
}
