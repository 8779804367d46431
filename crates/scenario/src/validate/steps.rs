//! Validates the steps.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use quorate_engine::NodeId;
use toml::{Spanned, Value};

use super::cluster::plain_text;
use super::faults::FaultChecker;
use super::{Source, State, States};
use crate::error::{ScenarioError, ScenarioErrorKind};
use crate::fault::Fault;
use crate::operation::DeviceAction;
use crate::raw::{RawDevice, RawKey, RawStep};
use crate::values::{Groups, Word, ids};
use crate::{Operation, Step, When, time};
use quorate_conf::{ClusterConfig, NodeConfig, key_value};

pub(super) struct Checker<'a> {
    pub(super) source: Source<'a>,
    faults: &'a [Fault],
    states: States,
    /// The configuration after the steps checked so far.
    config: ClusterConfig,
    /// The earliest possible time of the next step.
    earliest: Duration,
}

/// Validates the setup and the steps.
pub(super) fn steps(
    source: Source<'_>,
    (setup, steps): (&[Spanned<RawStep>], &[Spanned<RawStep>]),
    faults: &[Fault],
    states: States,
    config: &ClusterConfig,
) -> Result<(Vec<Operation>, Vec<Step>), ScenarioError> {
    let mut checker = Checker {
        source,
        faults,
        states,
        config: config.clone(),
        earliest: Duration::ZERO,
    };
    let setup = setup.iter();
    let setup = setup.map(|step| checker.only_operation(step.get_ref(), step.span()));
    let setup = setup.collect::<Result<_, _>>()?;
    let mut all = Vec::new();
    for step in steps {
        let mut step = checker.step(step)?;
        // Programs receive the events of an operation after it; a second step checks what they did.
        let first = (step.when == When::Idle && step.operation.is_some()).then(|| Step {
            received: Vec::new(),
            conditions: Vec::new(),
            ..step.clone()
        });
        let concerns_programs = !(step.received.is_empty() && step.conditions.is_empty());
        if let Some(first) = first.filter(|_| concerns_programs) {
            all.push(first);
            step.operation = None;
            step.expect.clear();
        }
        all.push(step);
    }
    Ok((setup, all))
}

/// Validates a single operation that runs now.
pub(super) fn operation(
    source: Source<'_>,
    step: &RawStep,
    faults: &[Fault],
    states: States,
    config: &ClusterConfig,
) -> Result<Operation, ScenarioError> {
    let mut checker = Checker {
        source,
        faults,
        states,
        config: config.clone(),
        earliest: Duration::ZERO,
    };
    checker.only_operation(step, 0..source.text.len())
}

impl Checker<'_> {
    pub(super) fn error<T>(
        &self,
        span: Range<usize>,
        kind: ScenarioErrorKind,
    ) -> Result<T, ScenarioError> {
        Err(self.source.error(span, kind))
    }

    /// An operation without time and expectations.
    fn only_operation(
        &mut self,
        step: &RawStep,
        whole: Range<usize>,
    ) -> Result<Operation, ScenarioError> {
        let timed = step.at.is_some() || step.after.is_some() || step.pace.is_some();
        let waits = step.connected.is_some() || step.check.is_some();
        if timed || waits || step.on_call.is_some() || step.expect.is_some() {
            return self.error(whole, ScenarioErrorKind::OnlyOperation);
        }
        match self.operation(step)? {
            Some(operation) => Ok(operation),
            None => self.error(whole, ScenarioErrorKind::Empty),
        }
    }

    fn step(&mut self, raw: &Spanned<RawStep>) -> Result<Step, ScenarioError> {
        let step = raw.get_ref();
        let when = self.when(raw)?;
        let operation = self.operation(step)?;
        let (mut expect, mut received) = (Vec::new(), Vec::new());
        if let Some(raw) = &step.expect {
            for one in &raw.get_ref().0 {
                let (state, events) = self.expectation(one, raw.span())?;
                expect.extend(state);
                received.extend(events);
            }
        }
        let conditions = self.conditions(step)?;
        let checks = !(expect.is_empty() && received.is_empty() && conditions.is_empty());
        if operation.is_none() && !checks {
            return self.error(raw.span(), ScenarioErrorKind::Empty);
        }
        let line = self.source.line(&raw.span());
        Ok(Step {
            line,
            when,
            operation,
            expect,
            received,
            conditions,
        })
    }

    fn when(&mut self, raw: &Spanned<RawStep>) -> Result<When, ScenarioError> {
        let step = raw.get_ref();
        let time = |text: &Spanned<Word>| {
            time::parse(text.get_ref())
                .ok_or_else(|| self.source.error(text.span(), ScenarioErrorKind::Time))
        };
        if let Some(call) = &step.on_call {
            if step.at.is_some() || step.after.is_some() || step.pace.is_some() {
                return self.error(raw.span(), ScenarioErrorKind::When);
            }
            let (source, nodes) = (self.source, &self.states);
            let checker = FaultChecker { source, nodes };
            return checker.trigger(call).map(When::Call);
        }
        match (&step.at, &step.after, &step.pace) {
            (Some(at), None, None) => {
                let time = time(at)?;
                if time < self.earliest {
                    return self.error(at.span(), ScenarioErrorKind::Backwards);
                }
                self.earliest = time;
                Ok(When::At(time))
            }
            (None, Some(after), None) => {
                let wait = time(after)?;
                self.earliest = self.earliest.saturating_add(wait);
                Ok(When::After(wait))
            }
            (None, None, None) => Ok(When::Idle),
            (None, None, Some(pace)) if &**pace.get_ref() == "idle" => Ok(When::Idle),
            (None, None, Some(pace)) => self.error(pace.span(), ScenarioErrorKind::Pace),
            _ => self.error(raw.span(), ScenarioErrorKind::When),
        }
    }

    fn operation(&mut self, step: &RawStep) -> Result<Option<Operation>, ScenarioError> {
        self.only_one(step)?;
        let nodes = |to: State, from: &'static [State], value: &Option<Spanned<Value>>| {
            value
                .as_ref()
                .map(|value| (to, from, value.span(), ids(value.get_ref())))
        };
        let running: &[State] = &[State::Up, State::Paused];
        type Make = fn(Vec<NodeId>) -> Operation;
        let changes: [(Make, _); 7] = [
            (Operation::Up, nodes(State::Up, &[State::Down], &step.up)),
            (Operation::Kill, nodes(State::Down, running, &step.kill)),
            (
                Operation::Leave,
                nodes(State::Down, &[State::Up], &step.leave),
            ),
            (Operation::Restart, nodes(State::Up, running, &step.restart)),
            (
                Operation::PowerOff,
                nodes(State::Down, running, &step.power_off),
            ),
            (
                Operation::Pause,
                nodes(State::Paused, &[State::Up], &step.pause),
            ),
            (
                Operation::Resume,
                nodes(State::Up, &[State::Paused], &step.resume),
            ),
        ];
        for (make, change) in changes {
            if let Some((to, from, span, ids)) = change {
                let ids =
                    ids.ok_or_else(|| self.source.error(span.clone(), ScenarioErrorKind::Ids))?;
                self.change(&ids, from, to, &span)?;
                return Ok(Some(make(ids)));
            }
        }
        if let Some(groups) = &step.partition {
            return self.partition(groups).map(Some);
        }
        if let Some(heal) = &step.heal {
            return match heal.get_ref() {
                true => Ok(Some(Operation::Heal)),
                false => self.error(heal.span(), ScenarioErrorKind::OnlyTrue),
            };
        }
        for (raw, up) in [(&step.link_down, false), (&step.link_up, true)] {
            if let Some(raw) = raw {
                let (node, link) = (raw.get_ref().node.0, raw.get_ref().link);
                self.known(node, &raw.span())?;
                let own = self.config.node(node).into_iter();
                let mut links = own.flat_map(NodeConfig::links);
                if !links.any(|(number, _)| number == usize::from(link)) {
                    return self.error(raw.span(), ScenarioErrorKind::Link(node, link));
                }
                return Ok(Some(Operation::Link { node, link, up }));
            }
        }
        self.administration(step)
    }

    fn only_one(&self, step: &RawStep) -> Result<(), ScenarioError> {
        fn span<T>(value: &Option<Spanned<T>>) -> Option<Range<usize>> {
            value.as_ref().map(Spanned::span)
        }
        let mut spans: Vec<_> = [
            span(&step.up),
            span(&step.kill),
            span(&step.leave),
            span(&step.restart),
            span(&step.power_off),
            span(&step.pause),
            span(&step.resume),
            span(&step.partition),
            span(&step.heal),
            span(&step.link_down),
            span(&step.link_up),
            span(&step.set_votes),
            span(&step.set_expected),
            span(&step.qdevice),
            span(&step.reload),
            span(&step.set_key),
            span(&step.ring_seq),
            span(&step.fault_on),
            span(&step.fault_off),
        ]
        .into_iter()
        .flatten()
        .collect();
        spans.sort_unstable_by_key(|span| span.start);
        match spans.into_iter().nth(1) {
            Some(second) => self.error(second, ScenarioErrorKind::SecondOperation),
            None => Ok(()),
        }
    }

    fn administration(&mut self, step: &RawStep) -> Result<Option<Operation>, ScenarioError> {
        if let Some(raw) = &step.set_votes {
            let votes = raw.get_ref();
            let node = votes.node.0;
            if node != NodeId::QDEVICE {
                self.known(node, &raw.span())?;
            }
            let on = votes.on.unwrap_or(votes.node).0;
            self.running(on, &raw.span())?;
            let votes = votes.votes;
            return Ok(Some(Operation::SetVotes { on, node, votes }));
        }
        if let Some(raw) = &step.set_expected {
            let on = raw.get_ref().node.0;
            self.running(on, &raw.span())?;
            let votes = raw.get_ref().votes;
            return Ok(Some(Operation::SetExpected { on, votes }));
        }
        if let Some(raw) = &step.qdevice {
            self.running(raw.get_ref().node.0, &raw.span())?;
            return self.device(raw).map(Some);
        }
        if let Some(file) = &step.reload {
            let text = self.source.content(file)?;
            let is_up = |(node, state): &(&NodeId, &State)| {
                **state == State::Up && self.config.node(**node).is_some()
            };
            let up = self.states.iter().find(is_up);
            let config = match up {
                Some(_) => self.config.reload(file.get_ref(), text)?,
                None => ClusterConfig::parse_on(self.config.machine(), file.get_ref(), text)?,
            };
            self.config = config.clone();
            let down = self.states.iter().find(|(_, state)| **state == State::Down);
            let at = up.or(down).map(|(&node, _)| node);
            let listed = |node: NodeId| config.node(node).is_some();
            self.states
                .retain(|node, state| *state != State::Down || listed(*node));
            for node in config.nodes() {
                self.states.entry(node.id).or_insert(State::Down);
            }
            return match (at, self.states.first_key_value()) {
                (Some(node), _) => Ok(Some(Operation::Reload(node, Box::new(config)))),
                (None, Some((&node, state))) => {
                    let state = state.text();
                    self.error(file.span(), ScenarioErrorKind::State { node, state })
                }
                (None, None) => self.error(file.span(), ScenarioErrorKind::Nodes),
            };
        }
        if let Some(raw) = &step.ring_seq {
            let ring = raw.get_ref();
            let node = ring.node.0;
            self.known(node, &raw.span())?;
            let seq = ring.seq;
            return Ok(Some(Operation::RingSeq { node, seq }));
        }
        for (name, on) in [(&step.fault_on, true), (&step.fault_off, false)] {
            if let Some(name) = name {
                let mut faults = self.faults.iter();
                if !faults.any(|f| !f.name.is_empty() && f.name == **name.get_ref()) {
                    return self.error(name.span(), ScenarioErrorKind::UnknownFault);
                }
                let name = name.get_ref().to_string();
                return Ok(Some(Operation::Fault { name, on }));
            }
        }
        match &step.set_key {
            Some(raw) => self.set_key(raw).map(Some),
            None => Ok(None),
        }
    }

    fn device(&self, raw: &Spanned<RawDevice>) -> Result<Operation, ScenarioError> {
        let device = raw.get_ref();
        let asked = (
            device.vote,
            device.master_wins,
            device.stop,
            device.unregister,
        );
        let action = match asked {
            (Some(vote), None, None, None) => DeviceAction::Start { vote },
            (None, Some(allow), None, None) => DeviceAction::MasterWins(allow),
            (None, None, Some(true), None) => DeviceAction::Stop,
            (None, None, None, Some(true)) => DeviceAction::Unregister,
            _ => return self.error(raw.span(), ScenarioErrorKind::Device),
        };
        Ok(Operation::Device(device.node.0, action))
    }

    fn set_key(&self, raw: &Spanned<RawKey>) -> Result<Operation, ScenarioError> {
        let key = raw.get_ref();
        let node = key.node.0;
        self.running(node, &raw.span())?;
        let value = match (&key.value, key.delete) {
            (None, Some(true)) => None,
            (Some(value), None) => {
                let is_number = !value.is_str();
                let text = plain_text(value).ok_or("expected a number or a text".to_owned());
                let value = text.and_then(|text| key_value(&key.key, &text, is_number));
                let fail = |text| self.source.error(raw.span(), ScenarioErrorKind::Key(text));
                Some(value.map_err(fail)?)
            }
            _ => return self.error(raw.span(), ScenarioErrorKind::ValueOrDelete),
        };
        Ok(Operation::SetKey {
            node,
            key: key.key.clone(),
            value,
        })
    }

    fn partition(&self, raw: &Spanned<Groups>) -> Result<Operation, ScenarioError> {
        let Groups(groups) = raw.get_ref();
        let mut named = BTreeSet::new();
        for &node in groups.iter().flatten() {
            self.known(node, &raw.span())?;
            if !named.insert(node) {
                return self.error(raw.span(), ScenarioErrorKind::Twice(node));
            }
        }
        Ok(Operation::Partition(groups.clone()))
    }

    pub(super) fn states(&self) -> &States {
        &self.states
    }

    pub(super) fn known(&self, node: NodeId, span: &Range<usize>) -> Result<State, ScenarioError> {
        let state = self.states.get(&node).copied();
        state.ok_or_else(|| {
            self.source
                .error(span.clone(), ScenarioErrorKind::UnknownNode(node))
        })
    }

    fn running(&self, node: NodeId, span: &Range<usize>) -> Result<(), ScenarioError> {
        match self.known(node, span)? {
            State::Up => Ok(()),
            state => {
                let state = state.text();
                self.error(span.clone(), ScenarioErrorKind::State { node, state })
            }
        }
    }

    fn change(
        &mut self,
        nodes: &[NodeId],
        from: &[State],
        to: State,
        span: &Range<usize>,
    ) -> Result<(), ScenarioError> {
        let mut named = BTreeSet::new();
        for &node in nodes {
            if !named.insert(node) {
                return self.error(span.clone(), ScenarioErrorKind::Twice(node));
            }
            let state = self.known(node, span)?;
            if !from.contains(&state) {
                let state = state.text();
                return self.error(span.clone(), ScenarioErrorKind::State { node, state });
            }
            if to == State::Up && state == State::Down && self.config.node(node).is_none() {
                return self.error(span.clone(), ScenarioErrorKind::UnknownNode(node));
            }
            self.states.insert(node, to);
        }
        Ok(())
    }
}
