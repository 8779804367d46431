//! Validates an operation against the state that the previous operations have left.
//!
//! `up = 3` is valid only while node 3 is down, so operations cannot be checked one by one. A
//! [`Situation`] holds what their validity depends on, and each valid operation updates it:
//!
//! ```text
//! operation    node 3 before    result
//! kill = 3     up               valid; node 3 is down
//! pause = 3    down             error: node 3 is down at this point
//! ```
//!
//! A running cluster supplies its own situation to validate an operation from the control socket.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use quorate_conf::{ClusterConfig, NodeConfig, is_on};
use quorate_engine::NodeId;
use toml::Spanned;

use super::source::{ReadFile, Source};
use crate::daemon_state::DaemonState;
use crate::error::{ScenarioError, ScenarioErrorKind};
use crate::fault::Fault;
use crate::network_faults::Link;
use crate::operation::{Operation, Reload, Transition};
use crate::toml_schema::{RawStep, gather_operations};

#[derive(Clone, Debug)]
pub struct Situation {
    pub nodes: BTreeMap<NodeId, DaemonState>,
    /// The corosync.conf that was loaded last.
    pub config: ClusterConfig,
    pub faults: Vec<Fault>,
}

impl Situation {
    /// Parses and validates one operation in the syntax of a scenario, such as `kill = 3`. `file`
    /// is the name that errors use for the text, and `read` loads a file that the operation names.
    ///
    /// # Errors
    ///
    /// If the text is not exactly one operation, or if the operation is impossible in this
    /// situation.
    pub fn parse(
        mut self,
        file: &str,
        text: &str,
        read: ReadFile<'_>,
    ) -> Result<Operation, ScenarioError> {
        let source = Source::new(file, text, read);
        let step: RawStep = source.parse(gather_operations, &[])?;
        self.only_operation(&source, &step, 0..text.len())
    }

    /// Validates a step that may have nothing but an operation, such as a `[[setup]]` table.
    /// `whole` is the step's byte range in the text.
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

    /// Validates the operation of a step, and updates `self` to the situation after it. Returns
    /// `None` if the step has no operation.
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
        let mut operation = written.get_ref().clone();
        match self.apply_transition(&operation.transition()) {
            Ok(()) => self.validate_arguments(source, &mut operation, written)?,
            // The validator cannot foresee that a program fences the node, so this error explains
            // what the user can do about that.
            Err(ScenarioErrorKind::State {
                node,
                state: DaemonState::Up,
            }) if matches!(operation, Operation::PowerOn(_)) => {
                return source.fail(written, ScenarioErrorKind::HasPower(node));
            }
            Err(kind) => return source.fail(written, kind),
        }
        Ok(Some(operation))
    }

    /// Checks an operation's arguments, for example that the link of a `link_down` exists. If the
    /// operation names a corosync.conf, also parses that file and stores it in `operation`. The
    /// states of the nodes are not checked here. Errors point at `written`.
    fn validate_arguments(
        &mut self,
        source: &Source<'_>,
        operation: &mut Operation,
        written: &Spanned<Operation>,
    ) -> Result<(), ScenarioError> {
        let span = written.span();
        let placed = |kind: ScenarioErrorKind| source.error(span.clone(), kind);
        match operation {
            Operation::LinkDown(link) | Operation::LinkUp(link) => {
                self.require_link(*link).map_err(placed)?
            }
            Operation::SetVotes(votes) if votes.node != NodeId::QDEVICE => {
                self.state(votes.node).map_err(placed)?;
            }
            Operation::Reload(reload) => self.apply_reload(source, reload, &span)?,
            Operation::OwnConfig(own) => {
                let text = source.content(&Spanned::new(span.clone(), own.file.clone()))?;
                // A node can start with a file that a running corosync would refuse to reload, so
                // the file is parsed afresh if the reload fails.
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
                    1 => self.require_qnetd().map_err(placed)?,
                    _ => return source.fail(written, "qnetd is named twice"),
                }
            }
            Operation::QnetdDown | Operation::QnetdUp => self.require_qnetd().map_err(placed)?,
            Operation::Heuristics(_) => {
                self.require_qnetd().map_err(placed)?;
                let mode = self.config.keys().str("quorum.device.heuristics.mode");
                if mode.is_none_or(|mode| is_on(mode) == Some(false) || mode == "false") {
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
                let result = losses.validate(&nodes);
                result.or_else(|error| source.fail(written, error.to_string()))?;
            }
            // The conversion is made only to check that the value fits the key's type.
            Operation::SetKey(key) => {
                key.typed().map_err(placed)?;
            }
            Operation::FaultOn(name) | Operation::FaultOff(name) => {
                if name.is_empty() || !self.faults.iter().any(|fault| fault.name == *name) {
                    let reason = "unknown fault; expected the name of a [[fault]]";
                    return source.fail(written, reason);
                }
            }
            // These are listed in full, so that the compiler asks about each new operation.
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
            // The names of programs cannot be checked yet, because the command line may add
            // programs.
            Operation::Signal(_) | Operation::StartProgram(_) => {}
        }
        Ok(())
    }

    /// Returns the state of a node's corosync, or an error if the cluster has no such node.
    pub(super) fn state(&self, node: NodeId) -> Result<DaemonState, ScenarioErrorKind> {
        let state = self.nodes.get(&node).copied();
        state.ok_or(ScenarioErrorKind::UnknownNode(node))
    }

    /// Checks that the nodes' states permit an operation, and updates them: after `kill = 3`, for
    /// example, node 3 counts as down.
    fn apply_transition(&mut self, transition: &Transition) -> Result<(), ScenarioErrorKind> {
        let mut named = BTreeSet::new();
        for &node in &transition.nodes {
            let state = self.state(node)?;
            let is_new = named.insert(node);
            if !is_new {
                return Err(ScenarioErrorKind::Twice(node));
            }
            if !transition.from.contains(&state) {
                return Err(ScenarioErrorKind::State { node, state });
            }
            // A node that a reload has removed from the node list cannot start again.
            let starts = state == DaemonState::Down && transition.to == Some(DaemonState::Up);
            if starts && self.config.node(node).is_none() {
                return Err(ScenarioErrorKind::UnknownNode(node));
            }
            self.nodes.insert(node, transition.to.unwrap_or(state));
        }
        Ok(())
    }

    fn require_qnetd(&self) -> Result<(), ScenarioErrorKind> {
        let is_net = self.config.keys().str("quorum.device.model") == Some("net");
        let reason = "the cluster has no corosync-qnetd; it requires a quorum device of model net";
        if is_net { Ok(()) } else { Err(reason.into()) }
    }

    fn require_link(&self, Link { node, link }: Link) -> Result<(), ScenarioErrorKind> {
        let node_config = self.config.node(node);
        let mut links = node_config.into_iter().flat_map(NodeConfig::links);
        if links.any(|(number, _)| number == usize::from(link)) {
            return Ok(());
        }
        Err(format!("node {node} has no link {link}").into())
    }

    /// Validates a `reload`, and switches `self` to the new corosync.conf and its node list, so
    /// that later steps are checked against them. Also fills in `reload.loaded`.
    fn apply_reload(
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
        // A running node has to follow corosync's rules for a reload. If no node is up, the file is
        // simply replaced, and only has to be valid for a start.
        let up = nodes_in(DaemonState::Up).find(|node| self.config.node(*node).is_some());
        let reloader = up.or(nodes_in(DaemonState::Down).next());
        self.config = match up {
            Some(_) => self.config.reload(&reload.file, text)?,
            None => ClusterConfig::parse_on(self.config.machine(), &reload.file, text)?,
        };
        // A removed node is forgotten unless it still runs, and an added node begins as down.
        self.nodes
            .retain(|node, state| *state != DaemonState::Down || self.config.node(*node).is_some());
        for node in self.config.nodes() {
            self.nodes.entry(node.id).or_insert(DaemonState::Down);
        }
        // No node could be chosen to reload, for example because all nodes are paused.
        let Some(reloader) = reloader else {
            let first = self.nodes.first_key_value();
            let kind = first.map(|(&node, &state)| ScenarioErrorKind::State { node, state });
            return Err(source.error(span.clone(), kind.unwrap_or(ScenarioErrorKind::Nodes)));
        };
        reload.loaded = Some((reloader, Box::new(self.config.clone())));
        Ok(())
    }
}
