//! Turns the records of a log into the lines of a web page, and decides which lines are folded.
//!
//! A page has a line for each event, but a reader should first see only the steps, the changes of
//! the cluster, failures, refused calls, and unusual output or cpg messages. All other lines,
//! including those of changes of quorum, are *routine*, and consecutive routine lines are folded.
//! Beside its text, each line has a *lane* for each node: a colored stripe that shows the node's
//! state.
//!
//! A browser cannot open a page of any length. So the page keeps a window of lines that slides
//! along the log until the first failure, and then grows by a limited number of lines. The lines of
//! steps never leave the window, and a line of output returns to it if a failed check names that
//! line.

use std::cmp::Ordering;
use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;
use std::time::Duration;

use quorate_scenario::log::{LogEvent, Record};

use super::cpg_messages::{MessageId, MessageTracker};
use super::votequorum_text;
use crate::event_text::{self, Received};
use crate::novelty::NoveltyDetector;
use crate::synopsis::ListedStep;
use crate::text::truncate;
use crate::timeline::{Cell, NodeState, RowKind, time};

/// The number of lines that a page keeps before the first failure. A browser opens a page of this
/// size within a few seconds.
const MAX_BEFORE_FAILURE: usize = 20_000;
/// The number of further lines that a full page accepts after the first failure, to show what
/// follows it. Later lines are left out.
const MAX_AFTER_FAILURE: usize = 2000;

/// The number of dropped lines of output that are remembered, in case a failed check names them:
/// quotes them, or mentions one of their identifiers.
const MAX_EARLIER_OUTPUT: usize = 50_000;

/// The highest number of lanes. In a larger cluster, the nodes that the log mentions first get
/// them.
const MAX_LANES: usize = 16;

/// The length at which the text of an event is truncated.
const MAX_CHARACTERS: usize = 2000;

/// The number of each node's last lines of output before the first failure that are never folded.
const UNFOLDED_LINES: usize = 3;

/// One line of the page: an event of the log, or the mark of a scenario's step.
#[derive(Debug)]
pub(super) struct PageLine {
    pub(super) at: Duration,
    pub(super) node: Option<u32>,
    pub(super) kind: RowKind,
    /// The program that has printed the text. The name is empty unless the line is output.
    pub(super) program: String,
    pub(super) text: String,
    pub(super) is_routine: bool,
    /// The number of the scenario's step, counted from 1, if the line marks a step.
    pub(super) step: Option<usize>,
    /// The event of a refused call, and how often it has occurred. Equal refusals raise the count
    /// instead of getting lines of their own.
    refusals: Option<(LogEvent, usize)>,
    pub(super) message: Option<(Direction, MessageId)>,
    /// The state of each lane after the event, by node id.
    pub(super) states: Vec<(u32, NodeState)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Direction {
    Sends,
    Receives,
}

/// A web page under construction. Pass each record to [`Self::add`], and then call [`Self::draw`].
#[derive(Debug)]
pub struct Page {
    /// The period whose events get lines.
    shown: RangeInclusive<Duration>,
    pub(super) lines: VecDeque<PageLine>,
    /// The lines of output that have left the window. They are put back if a failed check names
    /// them.
    earlier_output: VecDeque<PageLine>,
    /// The number of lines that have been dropped because the page is full.
    pub(super) left_out: usize,
    has_failed: bool,
    /// The current state, such as quorate or down, of each node that has a lane, by node id.
    pub(super) lanes: BTreeMap<u32, Cell>,
    pub(super) messages: MessageTracker,
    /// Decides which lines of output are routine, because they only repeat earlier lines with other
    /// numbers. The detector starts anew at each change of the cluster.
    novelty: NoveltyDetector,
    /// The lines of steps that are not on the page yet. Each is inserted once the log reaches the
    /// time of its step.
    steps: VecDeque<PageLine>,
}

impl Page {
    /// Creates a page that has lines only for the events in the period `shown`.
    #[must_use]
    pub fn new(shown: RangeInclusive<Duration>) -> Self {
        Self {
            shown,
            lines: VecDeque::new(),
            earlier_output: VecDeque::new(),
            left_out: 0,
            has_failed: false,
            lanes: BTreeMap::new(),
            messages: MessageTracker::default(),
            novelty: NoveltyDetector::default(),
            steps: VecDeque::new(),
        }
    }

    /// Gives each step that has run a line of its own. Call this before the first record is added.
    pub fn mark_steps(&mut self, steps: &[ListedStep]) {
        let lines = (1..).zip(steps).filter_map(|(number, step)| {
            Some(PageLine {
                at: step.at?,
                node: None,
                kind: RowKind::Cluster,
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

    /// Inserts the lines of the steps that ran before `record`, or of all remaining steps if
    /// `record` is `None`.
    ///
    /// Steps are not logged, so they are placed by their times. Among the events of the same
    /// microsecond, a step goes just before the first one that it can have caused.
    pub(super) fn push_steps_before(&mut self, record: Option<&Record>) {
        let precedes = |step: &PageLine| {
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
            self.push(PageLine { states, ..step });
        }
    }

    fn states(&self) -> Vec<(u32, NodeState)> {
        let lanes = self.lanes.iter();
        lanes.map(|(node, lane)| (*node, lane.state())).collect()
    }

    /// Adds a record, usually as a line of its own. Records must come in chronological order.
    pub fn add(&mut self, record: &Record) {
        self.push_steps_before(Some(record));
        self.update_lane(record);
        let Some(mut line) = self.line_of(record) else {
            return;
        };
        if !self.shown.contains(&record.at) {
            return;
        }
        if line.kind.is_failure() && !self.has_failed {
            self.has_failed = true;
            self.unfold_last_output();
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

    /// Adds the line of a refused call. If the same call was refused on that node since the cluster
    /// last changed, only raises the count in the earlier line.
    fn push_refusal(&mut self, mut line: PageLine, event: &LogEvent) {
        let newest_first = self.lines.iter_mut().rev();
        let recent = newest_first.take_while(|earlier| earlier.kind != RowKind::Cluster);
        for earlier in recent.filter(|earlier| earlier.node == line.node) {
            let refusals = earlier.refusals.as_mut();
            if let Some((_, times)) = refusals.filter(|(first, _)| first == event) {
                *times += 1;
                earlier.text = format!("{} ({times} times until {})", line.text, time(line.at));
                return;
            }
        }
        line.refusals = Some((event.clone(), 1));
        line.is_routine = false;
        self.push(line);
    }

    /// Updates the lane of the record's node. A new node gets a lane if one is free.
    fn update_lane(&mut self, record: &Record) {
        let Some(node) = record.node.map(|node| node.0) else {
            return;
        };
        if self.lanes.len() == MAX_LANES && !self.lanes.contains_key(&node) {
            return;
        }
        let lane = self.lanes.entry(node).or_default();
        match &record.event {
            LogEvent::Quorum { quorate: true, .. } => lane.quorum = NodeState::Quorate,
            LogEvent::View(view) if view.quorate => lane.quorum = NodeState::Quorate,
            LogEvent::Started | LogEvent::Quorum { .. } | LogEvent::View(_) => {
                lane.quorum = NodeState::NotQuorate
            }
            LogEvent::Killed
            | LogEvent::PoweredOff
            | LogEvent::Stopped
            | LogEvent::Disconnected { .. } => lane.stop(),
            LogEvent::Paused => lane.paused = true,
            LogEvent::Resumed => lane.paused = false,
            _ => {}
        }
    }

    /// Returns the line for `record`, or `None` if the record is not shown. Also updates `messages`
    /// and `novelty`, on which later lines depend.
    fn line_of(&mut self, record: &Record) -> Option<PageLine> {
        let node = record.node.map_or(0, |node| node.0);
        let kind = event_text::kind_of(&record.event);
        // Begin with the event's general text. Calls, notifications and quorum reports are routine.
        let mut line = PageLine {
            at: record.at,
            node: record.node.map(|node| node.0),
            kind,
            program: String::new(),
            text: truncate(&votequorum_text::describe(&record.event), MAX_CHARACTERS),
            is_routine: matches!(kind, RowKind::Program | RowKind::Quorum),
            step: None,
            message: None,
            refusals: None,
            states: self.states(),
        };
        // After a change of the cluster, even familiar output shows how a program reacts.
        if !line.is_routine && kind != RowKind::Output {
            self.novelty = NoveltyDetector::default();
        }
        // Adjust the lines of program output, and follow cpg messages from sender to receivers.
        match &record.event {
            LogEvent::Output { program, text } => {
                line.program.clone_from(program);
                line.text = truncate(text, MAX_CHARACTERS);
                line.is_routine = !self.novelty.add(node, &line.text);
            }
            LogEvent::Ring { ring, members } => self.messages.form_ring(ring, members),
            &LogEvent::CpgSent { number } => {
                let id = MessageId { node, number };
                self.messages.send(id);
                line.text = format!("sends message {id}");
                line.message = Some((Direction::Sends, id));
            }
            // corosync has only queued the message. The line comes when the program receives it.
            &LogEvent::CpgDelivered {
                client,
                from,
                number,
            } => {
                let id = MessageId { node: from, number };
                self.messages.queue(node, client, id);
                return None;
            }
            // The notification lacks the message's number, so take it from the client's queue.
            LogEvent::Notification {
                client,
                notification,
            } if matches!(event_text::received(notification), Received::Message(_)) => {
                if let Some(id) = self.messages.receive(node, *client) {
                    line.text =
                        format!("receives message {id}: {}", event_text::line(notification));
                    line.message = Some((Direction::Receives, id));
                }
            }
            _ => {}
        }
        Some(line)
    }

    /// Appends a line. Before the first failure, a full page drops its oldest line that marks no
    /// step. After the failure, it drops the new line instead.
    fn push(&mut self, line: PageLine) {
        if self.lines.len() >= MAX_BEFORE_FAILURE + MAX_AFTER_FAILURE {
            self.left_out += 1;
            return;
        }
        if self.lines.len() >= MAX_BEFORE_FAILURE && !self.has_failed {
            self.left_out += 1;
            let oldest = self.lines.iter().position(|line| line.step.is_none());
            let oldest = oldest.and_then(|index| self.lines.remove(index));
            self.earlier_output
                .extend(oldest.filter(|line| line.kind == RowKind::Output));
            if self.earlier_output.len() > MAX_EARLIER_OUTPUT {
                self.earlier_output.pop_front();
            }
        }
        self.lines.push_back(line);
    }

    /// Unfolds the last few lines of each node's output, because they immediately precede the first
    /// failure.
    fn unfold_last_output(&mut self) {
        let mut counts = BTreeMap::<_, usize>::new();
        let newest_first = self.lines.iter_mut().rev();
        for line in newest_first.filter(|line| line.kind == RowKind::Output) {
            let count = counts.entry(line.node).or_default();
            *count += 1;
            line.is_routine &= *count > UNFOLDED_LINES;
        }
    }

    /// Highlights the lines that `message`, the output of a failed check, names. Puts those that
    /// have left the window back.
    fn mark_named(&mut self, message: &str) {
        let all = self.earlier_output.iter_mut().chain(&mut self.lines);
        let mut output = Vec::from_iter(all.filter(|line| line.kind == RowKind::Output));
        let texts = output.iter().map(|line| &*line.text).enumerate();
        for index in crate::named_lines::named(message, texts) {
            output[index].kind = RowKind::NamedOutput;
            output[index].is_routine = false;
        }
        // The dropped lines are older than all remaining lines, except for those of steps.
        let newest_first = self.earlier_output.drain(..).rev();
        for line in newest_first.filter(|line| line.kind == RowKind::NamedOutput) {
            self.left_out -= 1;
            let is_earlier_step = |other: &&PageLine| other.step.is_some() && other.at <= line.at;
            let index = self.lines.iter().take_while(is_earlier_step).count();
            self.lines.insert(index, line);
        }
    }
}

/// Returns whether a step can have caused `event` directly, as it causes a power cut. A later
/// consequence, such as a change of quorum, does not count.
fn is_effect_of_step(event: &LogEvent) -> bool {
    let is_consequence = matches!(
        event,
        LogEvent::Quorum { .. } | LogEvent::ProgramStarted { .. }
    );
    !is_consequence && event_text::describe(event).is_some()
}
