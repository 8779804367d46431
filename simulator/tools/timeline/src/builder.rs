//! Builds the timeline from the records of an event log, one at a time.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::mem::replace;
use std::ops::RangeInclusive;
use std::time::Duration;

use quorate_scenario::log::{LogEvent, Record, View};

use crate::program_activity::Activity;
use crate::named_lines::Clues;
use crate::timeline::{Cell, Kind, Life, MAX_NODES, MOMENT, Row, State, Timeline, time};
use crate::text::{groups, plural};
use crate::event_text;

/// The most bytes of all rows: about 150,000 rows of three nodes.
const MAX_SIZE: usize = 48 << 20;
/// How many rows back a change is joined with the same one of other nodes.
const LOOK_BACK: usize = 64;
/// How many of the last lines of a failed check are shown.
const CHECK_LINES: usize = 20;

/// The limit of a timeline that a log exceeds.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TooLarge {
    #[error("the log has more than the limit of {MAX_NODES} nodes")]
    Nodes,
    #[error(
        "the timeline exceeds the limit of {} MiB at {}; select a part with --since and --until",
        MAX_SIZE >> 20,
        time(*.0)
    )]
    Size(Duration),
}

/// The cells of its rows are those of nodes, until [`finish`](Self::finish) joins them.
///
/// Cell 0 stands for all nodes that the log has not mentioned yet: a row that is older than a node has no other cell
/// for it.
#[derive(Debug)]
pub struct Builder {
    /// The times that get rows.
    shown: RangeInclusive<Duration>,
    /// The date, if the log is a recording.
    began: Option<String>,
    end: Duration,
    /// The number of each node's cell.
    nodes: BTreeMap<u32, usize>,
    /// The current cells.
    now: Vec<Cell>,
    rows: Vec<Row>,
    /// The bytes of the rows.
    size: usize,
    /// The programs that have not ended, by node and name.
    programs: BTreeMap<u32, BTreeMap<String, Life>>,
    activity: Activity,
    clues: Clues,
    /// The node that lost power in the last record.
    powered_off: Option<u32>,
    /// Whether the shown times have begun.
    is_shown: bool,
}

impl Builder {
    /// Only these times get rows.
    pub fn new(shown: RangeInclusive<Duration>) -> Self {
        Self {
            shown,
            began: None,
            end: Duration::ZERO,
            nodes: BTreeMap::new(),
            now: vec![Cell::default()],
            rows: Vec::new(),
            size: 0,
            programs: BTreeMap::new(),
            activity: Activity::default(),
            clues: Clues::default(),
            powered_off: None,
            is_shown: false,
        }
    }

    /// Adds a record that is not earlier than the last one. Fails if the timeline exceeds a limit.
    pub fn add(&mut self, record: &Record) -> Result<(), TooLarge> {
        self.end = record.at;
        if record.at > *self.shown.end() {
            return Ok(());
        }
        if !self.is_shown && record.at >= *self.shown.start() {
            self.activity.take_rows(Kind::Cluster);
            self.is_shown = true;
        }
        for node in mentioned_nodes(record).filter(|node| *node != 0) {
            if !self.nodes.contains_key(&node) {
                self.nodes.insert(node, self.now.len());
                self.now.push(self.now[0]);
            }
        }
        if self.nodes.len() > MAX_NODES {
            return Err(TooLarge::Nodes);
        }
        self.record(record);
        if self.size > MAX_SIZE {
            return Err(TooLarge::Size(record.at));
        }
        Ok(())
    }

    fn record(&mut self, record: &Record) {
        let (at, event) = (record.at, &record.event);
        let node = record.node.map(|node| node.0);
        let has_ended = |node| self.cell(node).programs == Life::Ended;
        if !(matches!(event, LogEvent::ClientDisconnected { .. }) && node.is_some_and(has_ended)) {
            self.activity.record(at, node.unwrap_or(0), event);
        }
        let nodes = node.as_slice();
        let powered_off = replace(
            &mut self.powered_off,
            node.filter(|_| *event == LogEvent::PoweredOff),
        );
        let change: fn(&mut Cell) = match event {
            LogEvent::Quorum {
                quorate,
                votes,
                expected,
                ..
            } => return self.quorum(at, nodes, *quorate, (*votes, *expected), false),
            LogEvent::Output { text, .. } if self.is_shown => {
                return self
                    .clues
                    .add_line(at, node.unwrap_or(0), event_text::line(text));
            }
            LogEvent::View(view) => return self.view(at, view),
            LogEvent::Partitioned { groups } => return self.partition(at, groups),
            LogEvent::Healed => {
                self.row(at, Kind::Cluster, &[], "network healed".to_owned());
                return self.change_all(|cell| cell.side = None);
            }
            LogEvent::Recording { began, .. } => {
                self.began.get_or_insert_with(|| began.clone());
                return self.now.fill(Cell::UNSEEN);
            }
            LogEvent::ProgramStarted { program } => {
                return self.program(record, program, Some(Life::Running));
            }
            LogEvent::ProgramEnded { program, .. } => {
                return self.program(record, program, Some(Life::Ended));
            }
            LogEvent::ProgramSignalled { program, signal } => {
                let life = match signal.as_str() {
                    "SIGSTOP" => Some(Life::Stopped),
                    "SIGCONT" => Some(Life::Running),
                    _ => None,
                };
                return self.program(record, program, life);
            }
            LogEvent::Started => |cell| cell.quorum = State::NotQuorate,
            // By the loss of power, which has a row.
            LogEvent::Killed if node.is_some() && powered_off == node => return,
            LogEvent::Killed
            | LogEvent::PoweredOff
            | LogEvent::Stopped
            | LogEvent::Disconnected { .. } => Cell::stop,
            LogEvent::Paused => |cell| cell.paused = true,
            LogEvent::Resumed => |cell| cell.paused = false,
            _ => |_| (),
        };
        let Some(text) = event_text::event(event) else {
            return;
        };
        let kind = match event {
            LogEvent::Violation { .. }
            | LogEvent::StartFailed { .. }
            | LogEvent::Check {
                failure: Some(_), ..
            } => Kind::Error,
            _ => Kind::Cluster,
        };
        let first = self.row(at, kind, nodes, text);
        if matches!(event, LogEvent::Disconnected { .. }) {
            // The recorded node does not see others while its corosync is down.
            self.change_all(|cell| *cell = Cell::UNSEEN);
        }
        self.change(first, nodes, change);
        if let LogEvent::Check {
            output: Some(output),
            ..
        } = event
        {
            self.check_output(at, output);
        }
    }

    fn check_output(&mut self, at: Duration, output: &str) {
        if !self.is_shown {
            return;
        }
        self.clues.add_failure(output);
        let lines = output.trim_end().lines();
        let omitted = lines.clone().count().saturating_sub(CHECK_LINES);
        if omitted > 0 {
            let text = format!("({} left out)", plural(omitted, "line"));
            self.push(Row::new(at, Kind::Omitted, &[], text));
        }
        for line in lines.skip(omitted) {
            self.push(Row::new(at, Kind::Output, &[], event_text::line(line)));
        }
    }

    /// Adds the row of an event that may change the state of a program.
    fn program(&mut self, record: &Record, name: &str, life: Option<Life>) {
        let node = record.node.map_or(0, |node| node.0);
        let kind = match record.event {
            LogEvent::ProgramEnded { failed: true, .. } => Kind::Crash,
            _ => Kind::Process,
        };
        let first = self.row(record.at, kind, &[node], record.event.to_string());
        let programs = self.programs.entry(node).or_default();
        match (life, programs.get_mut(name)) {
            (None, _) => {}
            (Some(Life::Ended), _) => drop(programs.remove(name)),
            (Some(life), Some(known)) => *known = life,
            (Some(life), None) if matches!(record.event, LogEvent::ProgramStarted { .. }) => {
                self.size += name.len();
                programs.insert(name.to_owned(), life);
            }
            (Some(_), None) => {}
        }
        let life = programs.values().copied().max().unwrap_or(Life::Ended);
        self.change(first, &[node], |cell| cell.programs = life);
    }

    /// Changes the cells of nodes, from a row on.
    fn change(&mut self, first: usize, nodes: &[u32], change: impl Fn(&mut Cell)) {
        for &index in nodes.iter().filter_map(|node| self.nodes.get(node)) {
            change(&mut self.now[index]);
            for row in &mut self.rows[first..] {
                if row.cells.len() <= index {
                    self.size += (index + 1 - row.cells.len()) * size_of::<Cell>();
                    row.cells.resize(index + 1, row.cells[0]);
                }
                change(&mut row.cells[index]);
            }
        }
    }

    /// Changes all cells, from the last row on.
    fn change_all(&mut self, change: impl Fn(&mut Cell)) {
        self.now.iter_mut().for_each(change);
        if let Some(row) = self.rows.last_mut() {
            row.cells.clone_from(&self.now);
        }
    }

    fn cell(&self, node: u32) -> Cell {
        self.now[self.nodes.get(&node).copied().unwrap_or(0)]
    }

    /// `is_new`: gets a row even if the cells of these nodes stay the same.
    fn quorum(
        &mut self,
        at: Duration,
        nodes: &[u32],
        quorate: bool,
        votes: (u32, u32),
        is_new: bool,
    ) {
        let quorum = if quorate {
            State::Quorate
        } else {
            State::NotQuorate
        };
        let states = || {
            nodes
                .iter()
                .map(|node| self.cell(*node))
                .map(|cell| (cell.quorum, cell.votes))
        };
        let first = if !quorate && states().any(|state| state == (State::NotQuorate, None)) {
            // Adds its votes to the row that says so.
            self.row(at, Kind::Cluster, nodes, LogEvent::Started.to_string())
        } else if is_new || states().any(|state| state != (quorum, Some(votes))) {
            let text = format!("{}, {} of {} votes", quorum.text(), votes.0, votes.1);
            self.row(at, Kind::Quorum, nodes, text)
        } else {
            return;
        };
        self.change(first, nodes, |cell| {
            (cell.quorum, cell.votes) = (quorum, Some(votes));
        });
    }

    /// Applies the recorded node's view of the cluster.
    fn view(&mut self, at: Duration, view: &View) {
        let members: BTreeSet<u32> = view.members.iter().copied().collect();
        let mut lost: Vec<u32> = self.nodes.keys().copied().collect();
        lost.retain(|node| !members.contains(node) && self.cell(*node) != Cell::UNSEEN);
        let votes = (view.votes, view.expected);
        self.quorum(at, &view.members, view.quorate, votes, !lost.is_empty());
        let last = self.rows.len().saturating_sub(1);
        self.change(last, &lost, |cell| *cell = Cell::UNSEEN);
    }

    /// Nodes that are not named form one more side.
    fn partition(&mut self, at: Duration, named: &[Vec<u32>]) {
        let mut sides = named.to_vec();
        sides.iter_mut().for_each(|side| side.sort_unstable());
        let named: BTreeSet<&u32> = named.iter().flatten().collect();
        let others = self.nodes.keys().filter(|node| !named.contains(node));
        let others: Vec<u32> = others.copied().collect();
        let other_side = others.first().copied().unwrap_or(u32::MAX);
        sides.extend((!others.is_empty()).then_some(others));
        let text = format!("network partitioned: {}", groups(&sides));
        let first = self.row(at, Kind::Cluster, &[], text);
        self.change_all(|cell| cell.side = Some(other_side));
        for side in &sides {
            self.change(first, side, |cell| cell.side = side.first().copied());
        }
    }

    /// Adds a row after those of the programs, and returns its index. The same change of several nodes is one row.
    fn row(&mut self, at: Duration, kind: Kind, nodes: &[u32], text: String) -> usize {
        if !self.is_shown {
            return 0;
        }
        let is_same = |row: &Row| row.kind == kind && row.text == text && !nodes.is_empty();
        // Nodes that boot together do so one after another.
        let boot = [LogEvent::PoweredOn, LogEvent::Started].map(|event| event.to_string());
        let is_operation = |row: &Row| match row.kind {
            Kind::Cluster if boot.contains(&text) && boot.contains(&row.text) => false,
            Kind::Process => kind == Kind::Process,
            other => other != Kind::Quorum && !other.is_detail(),
        };
        // What a program did stays before the row that ends or starts it.
        let is_due = |node: &u32| {
            matches!(kind, Kind::Process | Kind::Crash) && self.activity.has_rows(*node)
        };
        let recent = self.rows.iter().enumerate().rev().take(LOOK_BACK);
        let mut recent = recent.take_while(|(_, row)| at - row.at < MOMENT);
        match recent.find(|(_, row)| is_same(row) || is_operation(row)) {
            Some((index, row)) if is_same(row) && !nodes.iter().any(is_due) => {
                self.rows[index].add_nodes(nodes);
                index
            }
            _ => {
                self.add_activity(kind);
                self.push(Row::new(at, kind, nodes, text));
                self.rows.len() - 1
            }
        }
    }

    fn add_activity(&mut self, change: Kind) {
        for row in self.activity.take_rows(change) {
            self.push(row);
        }
    }

    fn push(&mut self, mut row: Row) {
        row.at = self.rows.last().map_or(row.at, |last| last.at.max(row.at));
        row.cells.clone_from(&self.now);
        // Twice, for the spare capacity of the list.
        self.size += 2 * size_of::<Row>() + row.text.len() + size_of_val(&row.cells[..]);
        self.rows.push(row);
    }

    /// Joins nodes with the same history.
    pub fn finish(mut self, name: &str) -> Timeline {
        if self.is_shown {
            self.add_activity(Kind::Cluster);
        }
        self.clues.mark(&mut self.rows);
        let cell = |row: &Row, index: usize| *row.cells.get(index).unwrap_or(&row.cells[0]);
        // A history is the rows at which a cell changes.
        let mut histories: HashMap<Vec<(usize, Cell)>, Vec<u32>> = HashMap::new();
        for (&node, &index) in &self.nodes {
            let cells = self.rows.iter().map(|row| cell(row, index));
            let mut history: Vec<_> = cells.enumerate().collect();
            history.dedup_by_key(|(_, cell)| *cell);
            history.shrink_to_fit();
            histories.entry(history).or_default().push(node);
        }
        let mut columns: Vec<Vec<u32>> = histories.into_values().collect();
        columns.sort_by_cached_key(|nodes| {
            let index = self.nodes[&nodes[0]];
            let sides = self.rows.iter().map(|row| cell(row, index).side);
            (sides.collect::<Vec<_>>(), nodes[0])
        });
        let indexes: Vec<usize> = columns.iter().map(|nodes| self.nodes[&nodes[0]]).collect();
        for row in &mut self.rows {
            row.cells = indexes.iter().map(|index| cell(row, *index)).collect();
        }
        let source = match self.began {
            Some(began) => format!("recorded since {began}"),
            None => "simulated".to_owned(),
        };
        let nodes = plural(self.nodes.len(), "node");
        let failure = self.rows.iter().find(|row| row.kind.is_failure());
        let failure =
            failure.map_or_else(String::new, |row| format!(", failed at {}", time(row.at)));
        Timeline {
            title: format!("{name}: {nodes}, {source}, {}{failure}", time(self.end)),
            columns,
            rows: self.rows,
        }
    }
}

fn mentioned_nodes(record: &Record) -> impl Iterator<Item = u32> {
    let others = match &record.event {
        LogEvent::Ring { members, .. } => members.clone(),
        LogEvent::Partitioned { groups } => groups.concat(),
        LogEvent::View(view) => view.nodes.iter().map(|node| node.id).collect(),
        LogEvent::Configured { keys } => {
            let ids = keys
                .iter()
                .filter(|(key, _)| key.starts_with("nodelist.node.") && key.ends_with(".nodeid"));
            ids.filter_map(|(_, id)| id.parse().ok()).collect()
        }
        _ => Vec::new(),
    };
    record.node.map(|node| node.0).into_iter().chain(others)
}
