//! Turns the records of a log into the lines of a page, and decides which of them are folded.

use std::cmp::Ordering;
use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;
use std::time::Duration;

use quorate_scenario::log::{LogEvent, Record};

use super::cpg_messages::{MessageId, Messages};
use super::votequorum_text;
use crate::timeline::{Kind, State, time};
use crate::novelty::News;
use crate::synopsis::ListedStep;
use crate::text::truncate;
use crate::event_text::{self, Received};

/// The most lines up to the first failure, and after it. A browser opens so many within a few seconds.
const BEFORE_FAILURE: usize = 20_000;
const AFTER_FAILURE: usize = 2000;

/// The most earlier lines of output that are kept in case the failure names them.
const EARLIER_OUTPUT: usize = 50_000;

/// A larger cluster has lanes for its first nodes only.
const MAX_LANES: usize = 16;

const CHARACTERS: usize = 2000;

/// The number of each node's last lines before the failure that are not folded.
const LAST_WORDS: usize = 3;

#[derive(Debug)]
pub(super) struct Line {
    pub(super) at: Duration,
    pub(super) node: Option<u32>,
    pub(super) kind: Kind,
    /// The program that has printed the text, if the line is output.
    pub(super) program: String,
    pub(super) text: String,
    pub(super) is_routine: bool,
    /// The number of the step, if the line marks one.
    pub(super) step: Option<usize>,
    /// The event, if it is a refused call, and how often it has happened.
    refusals: Option<(LogEvent, usize)>,
    pub(super) message: Option<(End, MessageId)>,
    /// The state of each lane after the event.
    pub(super) states: Vec<(u32, State)>,
}

/// An end of a message's way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    Sends,
    Receives,
}

/// Builds the page from the records of a log, one at a time.
#[derive(Debug)]
pub struct Page {
    shown: RangeInclusive<Duration>,
    pub(super) lines: VecDeque<Line>,
    earlier_output: VecDeque<Line>,
    pub(super) left_out: usize,
    has_failed: bool,
    /// The state of each node with a lane, and whether its corosync is paused.
    pub(super) lanes: BTreeMap<u32, (State, bool)>,
    pub(super) messages: Messages,
    /// The kinds of output since the last change of the cluster.
    news: News,
    /// The lines of the steps that the log has not reached yet.
    steps: VecDeque<Line>,
}

impl Page {
    /// Only these times get lines.
    #[must_use]
    pub fn new(shown: RangeInclusive<Duration>) -> Self {
        Self {
            shown,
            lines: VecDeque::new(),
            earlier_output: VecDeque::new(),
            left_out: 0,
            has_failed: false,
            lanes: BTreeMap::new(),
            messages: Messages::default(),
            news: News::default(),
            steps: VecDeque::new(),
        }
    }

    /// Gives each step that has run a line of its own. Call this before the first record.
    pub fn mark_steps(&mut self, steps: &[ListedStep]) {
        let lines = (1..).zip(steps).filter_map(|(number, step)| {
            Some(Line {
                at: step.at?,
                node: None,
                kind: Kind::Cluster,
                program: String::new(),
                text: step.text.clone(),
                is_routine: false,
                step: Some(number),
                refusals: None,
                message: None,
                states: Vec::new(),
            })
        });
        self.steps = lines.collect();
    }

    /// Adds the lines of the steps that precede a record, or without a record all that are left.
    ///
    /// The log has no event for a step. Among the events of its microsecond, a step comes just
    /// before the first one that an operation can have caused.
    pub(super) fn push_steps_before(&mut self, record: Option<&Record>) {
        let precedes = |step: &Line| {
            record.is_none_or(
                |record| match step.at.as_micros().cmp(&record.at.as_micros()) {
                    Ordering::Less => true,
                    Ordering::Equal => is_effect_of_step(&record.event),
                    Ordering::Greater => false,
                },
            )
        };
        let count = self.steps.iter().take_while(|step| precedes(step)).count();
        for step in Vec::from_iter(self.steps.drain(..count)) {
            let states = self.states();
            self.push(Line { states, ..step });
        }
    }

    fn states(&self) -> Vec<(u32, State)> {
        let lanes = self.lanes.iter();
        lanes
            .map(|(node, (state, is_paused))| {
                (*node, if *is_paused { State::Paused } else { *state })
            })
            .collect()
    }

    /// Adds a record that is not earlier than the last one.
    pub fn add(&mut self, record: &Record) {
        self.push_steps_before(Some(record));
        self.follow_state(record);
        let Some(mut line) = self.line_of(record) else {
            return;
        };
        if !self.shown.contains(&record.at) {
            return;
        }
        if line.kind.is_failure() && !self.has_failed {
            self.has_failed = true;
            self.unfold_last_words();
        }
        if let LogEvent::Check {
            output: Some(output),
            ..
        } = &record.event
        {
            line.text = format!("{}\n{}", line.text, output.trim_end());
            self.mark_named(output);
        }
        if let LogEvent::CallRefused { .. } = record.event {
            return self.push_refusal(line, &record.event);
        }
        self.push(line);
    }

    /// Counts a refused call in the line of its first refusal since the last change of the cluster.
    fn push_refusal(&mut self, mut line: Line, event: &LogEvent) {
        let recent = self
            .lines
            .iter_mut()
            .rev()
            .take_while(|earlier| earlier.kind != Kind::Cluster);
        for earlier in recent.filter(|earlier| earlier.node == line.node) {
            if let Some((_, times)) = earlier
                .refusals
                .as_mut()
                .filter(|(first, _)| first == event)
            {
                *times += 1;
                earlier.text = format!("{} ({times} times until {})", line.text, time(line.at));
                return;
            }
        }
        line.refusals = Some((event.clone(), 1));
        line.is_routine = false;
        self.push(line);
    }

    fn follow_state(&mut self, record: &Record) {
        let Some(node) = record.node.map(|node| node.0) else {
            return;
        };
        if self.lanes.len() == MAX_LANES && !self.lanes.contains_key(&node) {
            return;
        }
        let lane = self.lanes.entry(node).or_default();
        match &record.event {
            LogEvent::Quorum { quorate: true, .. } => lane.0 = State::Quorate,
            LogEvent::View(view) if view.quorate => lane.0 = State::Quorate,
            LogEvent::Started | LogEvent::Quorum { .. } | LogEvent::View(_) => {
                lane.0 = State::NotQuorate
            }
            LogEvent::Killed
            | LogEvent::PoweredOff
            | LogEvent::Stopped
            | LogEvent::Disconnected { .. } => *lane = (State::Down, false),
            LogEvent::Paused => lane.1 = true,
            LogEvent::Resumed => lane.1 = false,
            _ => {}
        }
    }

    fn line_of(&mut self, record: &Record) -> Option<Line> {
        let node = record.node.map_or(0, |node| node.0);
        let kind = kind_of(&record.event);
        let mut line = Line {
            at: record.at,
            node: record.node.map(|node| node.0),
            kind,
            program: String::new(),
            text: truncate(&votequorum_text::of(&record.event), CHARACTERS),
            is_routine: matches!(kind, Kind::Program | Kind::Quorum),
            step: None,
            message: None,
            refusals: None,
            states: self.states(),
        };
        if !line.is_routine && kind != Kind::Output {
            self.news = News::default();
        }
        match &record.event {
            LogEvent::Output { program, text } => {
                line.program.clone_from(program);
                line.text = truncate(text, CHARACTERS);
                line.is_routine = !self.news.add(node, &line.text);
            }
            LogEvent::Ring { ring, members } => self.messages.form_ring(ring, members),
            &LogEvent::CpgSent { number } => {
                let id = MessageId(node, number);
                self.messages.send(id);
                line.text = format!("sends message {id}");
                line.message = Some((End::Sends, id));
            }
            &LogEvent::CpgDelivered {
                client,
                from,
                number,
            } => {
                self.messages.queue(node, client, MessageId(from, number));
                return None;
            }
            LogEvent::Notification {
                client,
                notification,
            } if matches!(event_text::received(notification), Received::Message(_)) => {
                if let Some(id) = self.messages.receive(node, *client) {
                    line.text = format!("receives message {id}: {}", event_text::line(notification));
                    line.message = Some((End::Receives, id));
                }
            }
            _ => {}
        }
        Some(line)
    }

    fn push(&mut self, line: Line) {
        if self.lines.len() >= BEFORE_FAILURE + AFTER_FAILURE {
            self.left_out += 1;
            return;
        }
        if self.lines.len() >= BEFORE_FAILURE && !self.has_failed {
            self.left_out += 1;
            let oldest = self.lines.iter().position(|line| line.step.is_none());
            let oldest = oldest.and_then(|index| self.lines.remove(index));
            self.earlier_output
                .extend(oldest.filter(|line| line.kind == Kind::Output));
            if self.earlier_output.len() > EARLIER_OUTPUT {
                self.earlier_output.pop_front();
            }
        }
        self.lines.push_back(line);
    }

    fn unfold_last_words(&mut self) {
        let mut counts = BTreeMap::<_, usize>::new();
        for line in self
            .lines
            .iter_mut()
            .rev()
            .filter(|line| line.kind == Kind::Output)
        {
            let count = counts.entry(line.node).or_default();
            *count += 1;
            line.is_routine &= *count > LAST_WORDS;
        }
    }

    fn mark_named(&mut self, message: &str) {
        let all = self.earlier_output.iter_mut().chain(&mut self.lines);
        let mut output = Vec::from_iter(all.filter(|line| line.kind == Kind::Output));
        for index in crate::named_lines::named(message, output.iter().map(|line| &*line.text).enumerate())
        {
            output[index].kind = Kind::Clue;
            output[index].is_routine = false;
        }
        for line in self
            .earlier_output
            .drain(..)
            .rev()
            .filter(|line| line.kind == Kind::Clue)
        {
            self.left_out -= 1;
            let is_earlier_step = |other: &&Line| other.step.is_some() && other.at <= line.at;
            let index = self.lines.iter().take_while(is_earlier_step).count();
            self.lines.insert(index, line);
        }
    }
}

fn is_effect_of_step(event: &LogEvent) -> bool {
    let is_consequence = matches!(
        event,
        LogEvent::Quorum { .. } | LogEvent::ProgramStarted { .. }
    );
    !is_consequence && event_text::event(event).is_some()
}

fn kind_of(event: &LogEvent) -> Kind {
    match event {
        LogEvent::Violation { .. }
        | LogEvent::StartFailed { .. }
        | LogEvent::Check {
            failure: Some(_), ..
        } => Kind::Error,
        LogEvent::ProgramEnded { failed: true, .. } => Kind::Crash,
        LogEvent::Output { .. } => Kind::Output,
        LogEvent::Quorum { .. } => Kind::Quorum,
        LogEvent::Ring { .. } | LogEvent::Epoch(_) => Kind::Cluster,
        other if event_text::event(other).is_some() => Kind::Cluster,
        _ => Kind::Program,
    }
}
