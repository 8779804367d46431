//! Builds a timeline from the records of an event log, one record at a time.
//!
//! A *cell* is the state of one node at one row: its quorum and votes, its side of a partition, and
//! whether its programs run. A *change* is an event that gets a row of its own, such as the start
//! of a node, a partition or the end of a program.
//!
//! The log has a record for each node and for each call of a program, which is too much to read.
//! The builder condenses the log in three ways:
//!
//! * The same change on several nodes at nearly the same time becomes one row, such as `nodes 1-3
//!   started`.
//! * What programs do between two changes of the cluster is collected in an [`Activity`], which
//!   summarizes it in a few rows.
//! * At the end, nodes that have gone through the same states are merged into one column.
//!
//! Until then, each row has a cell for each node. The builder learns of a node only when the log
//! first mentions it, so an older row may lack the node's cell. Cell 0 therefore stands for all
//! nodes that the log has not mentioned yet, and takes the place of any missing cell.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::RangeInclusive;
use std::time::Duration;

use quorate_scenario::log::{LogEvent, Record, View};

use crate::event_text;
use crate::named_lines::NamedLines;
use crate::program_activity::Activity;
use crate::text::{groups, plural};
use crate::timeline::{
    Cell, MAX_NODES, MOMENT, NodeState, ProgramState, Row, RowKind, Timeline, time,
};

/// The memory that all rows may take, in bytes: enough for about 150,000 rows of three nodes.
const MAX_SIZE: usize = 48 << 20;
/// The number of recent rows that are searched for the same change on other nodes.
const LOOK_BACK: usize = 64;
/// The number of lines that are shown from the end of a failed check's output.
const CHECK_LINES: usize = 20;

#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TooLarge {
    #[error("the log has more than the limit of {MAX_NODES} nodes")]
    Nodes,
    #[error(
        "the timeline exceeds the limit of {} MiB at {}; select a part with --since and --until",
        MAX_SIZE >> 20,
        time(*.0)
    )]
    /// The rows need too much memory. The value is the time in the log at which the limit was
    /// exceeded.
    Size(Duration),
}

/// Condenses an event log into a [`Timeline`], a table with a row for each change of the cluster.
/// Pass each record of the log to [`Self::add`], and then call [`Self::finish`].
#[derive(Debug)]
pub struct Builder {
    /// The period whose events get rows. Earlier events only change the state of the nodes.
    shown: RangeInclusive<Duration>,
    /// The date and time at which the recording began, if the log comes from a real node.
    began: Option<String>,
    /// The time of the latest record, which the title gives as the length of the log.
    end: Duration,
    /// The index of each node's cell, both in `current` and in every row.
    nodes: BTreeMap<u32, usize>,
    /// The cells after the latest record.
    current: Vec<Cell>,
    rows: Vec<Row>,
    /// An estimate of the memory that the rows take, in bytes.
    size: usize,
    /// The state of each program that has not ended, by node id and program name.
    programs: BTreeMap<u32, BTreeMap<String, ProgramState>>,
    activity: Activity,
    named_lines: NamedLines,
    /// The node whose power cut was the previous record. The kill of its corosync that follows is
    /// part of the power cut, and gets no row of its own.
    powered_off: Option<u32>,
    /// Whether the records have reached the start of `shown`.
    is_shown: bool,
}

impl Builder {
    pub fn new(shown: RangeInclusive<Duration>) -> Self {
        Self {
            shown,
            began: None,
            end: Duration::ZERO,
            nodes: BTreeMap::new(),
            current: vec![Cell::default()],
            rows: Vec::new(),
            size: 0,
            programs: BTreeMap::new(),
            activity: Activity::default(),
            named_lines: NamedLines::default(),
            powered_off: None,
            is_shown: false,
        }
    }

    /// Adds the next record, which must not be earlier than the previous record.
    ///
    /// # Errors
    ///
    /// If the log has too many nodes, or the rows take too much memory.
    pub fn add(&mut self, record: &Record) -> Result<(), TooLarge> {
        self.end = record.at;
        if record.at > *self.shown.end() {
            return Ok(());
        }
        if !self.is_shown && record.at >= *self.shown.start() {
            // Discard what programs have done before the shown period.
            self.activity.take_rows(RowKind::Cluster);
            self.is_shown = true;
        }
        // Give each new node a cell, as a copy of cell 0. The id 0 is no node.
        for node in mentioned_nodes(record).filter(|node| *node != 0) {
            if !self.nodes.contains_key(&node) {
                self.nodes.insert(node, self.current.len());
                self.current.push(self.current[0]);
            }
        }
        if self.nodes.len() > MAX_NODES {
            return Err(TooLarge::Nodes);
        }
        self.apply(record);
        if self.size > MAX_SIZE {
            return Err(TooLarge::Size(record.at));
        }
        Ok(())
    }

    /// Updates the cells from one record, and adds the rows for its event, if it has any.
    fn apply(&mut self, record: &Record) {
        let (at, event) = (record.at, &record.event);
        let node = record.node.map(|node| node.0);
        // That a program disconnects is not worth a row once the program's end has been shown.
        let has_ended = |node| self.cell(node).programs == ProgramState::Ended;
        if !(matches!(event, LogEvent::ClientDisconnected { .. }) && node.is_some_and(has_ended)) {
            self.activity.record(at, node.unwrap_or(0), event);
        }
        let nodes = node.as_slice();
        // Remember a power cut for exactly one record, to recognize the kill of corosync that it
        // causes.
        let powered_off = self.powered_off.take();
        if *event == LogEvent::PoweredOff {
            self.powered_off = node;
        }
        // Events with a method of their own return here. The others yield the change of a cell.
        let change: fn(&mut Cell) = match event {
            LogEvent::Quorum {
                quorate,
                votes,
                expected,
                ..
            } => return self.set_quorum(at, nodes, *quorate, (*votes, *expected), false),
            LogEvent::Output { text, .. } if self.is_shown => {
                let text = event_text::line(text);
                return self.named_lines.add_line(at, node.unwrap_or(0), text);
            }
            LogEvent::View(view) => return self.apply_view(at, view),
            LogEvent::Partitioned { groups } => return self.apply_partition(at, groups),
            LogEvent::Healed => {
                self.add_row(at, RowKind::Cluster, &[], "network healed".to_owned());
                return self.change_all(|cell| cell.side = None);
            }
            LogEvent::Recording { began, .. } => {
                self.began.get_or_insert_with(|| began.clone());
                return self.current.fill(Cell::UNSEEN);
            }
            LogEvent::ProgramStarted { program } => {
                return self.program_event(record, program, Some(ProgramState::Running));
            }
            LogEvent::ProgramEnded { program, .. } => {
                return self.program_event(record, program, Some(ProgramState::Ended));
            }
            LogEvent::ProgramSignalled { program, signal } => {
                let state = match signal.as_str() {
                    "SIGSTOP" => Some(ProgramState::Stopped),
                    "SIGCONT" => Some(ProgramState::Running),
                    _ => None,
                };
                return self.program_event(record, program, state);
            }
            LogEvent::Started => |cell| cell.quorum = NodeState::NotQuorate,
            // The power cut has killed corosync, and already has a row.
            LogEvent::Killed if node.is_some() && powered_off == node => return,
            LogEvent::Killed
            | LogEvent::PoweredOff
            | LogEvent::Stopped
            | LogEvent::Disconnected { .. } => Cell::stop,
            LogEvent::Paused => |cell| cell.paused = true,
            LogEvent::Resumed => |cell| cell.paused = false,
            _ => |_| (),
        };
        let Some(text) = event_text::describe(event) else {
            return;
        };
        let first = self.add_row(at, event_text::kind_of(event), nodes, text);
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
            self.add_check_output(at, output);
        }
    }

    /// Adds rows for the last lines of a failed check's `output`, and notes which lines of the
    /// programs it names, so that they are highlighted later.
    fn add_check_output(&mut self, at: Duration, output: &str) {
        if !self.is_shown {
            return;
        }
        self.named_lines.add_failure(output);
        let lines = output.trim_end().lines();
        let omitted = lines.clone().count().saturating_sub(CHECK_LINES);
        if omitted > 0 {
            let text = format!("({} left out)", plural(omitted, "line"));
            self.push(Row::new(at, RowKind::Omitted, &[], text));
        }
        for line in lines.skip(omitted) {
            self.push(Row::new(at, RowKind::Output, &[], event_text::line(line)));
        }
    }

    /// Adds the row for a program's start, end or signal. `state` is the new state of the program
    /// `name`, or `None` if the event does not change that state.
    fn program_event(&mut self, record: &Record, name: &str, state: Option<ProgramState>) {
        let node = record.node.map_or(0, |node| node.0);
        let kind = match record.event {
            LogEvent::ProgramEnded { failed: true, .. } => RowKind::Crash,
            _ => RowKind::Process,
        };
        let first = self.add_row(record.at, kind, &[node], record.event.to_string());
        let programs = self.programs.entry(node).or_default();
        match (state, programs.get_mut(name)) {
            (None, _) => {}
            (Some(ProgramState::Ended), _) => drop(programs.remove(name)),
            (Some(state), Some(known)) => *known = state,
            (Some(state), None) if matches!(record.event, LogEvent::ProgramStarted { .. }) => {
                self.size += name.len();
                programs.insert(name.to_owned(), state);
            }
            // A signal to a program that is not running changes nothing.
            (Some(_), None) => {}
        }
        let state = programs
            .values()
            .copied()
            .max()
            .unwrap_or(ProgramState::Ended);
        self.change(first, &[node], |cell| cell.programs = state);
    }

    /// Changes the current cells of `nodes`, and their cells in the rows from index `first` on.
    /// That is more than the last row if the event was merged into an earlier row.
    fn change(&mut self, first: usize, nodes: &[u32], change: impl Fn(&mut Cell)) {
        for &index in nodes.iter().filter_map(|node| self.nodes.get(node)) {
            change(&mut self.current[index]);
            for row in &mut self.rows[first..] {
                if row.cells.len() <= index {
                    self.size += (index + 1 - row.cells.len()) * size_of::<Cell>();
                    row.cells.resize(index + 1, row.cells[0]);
                }
                change(&mut row.cells[index]);
            }
        }
    }

    /// Changes the current cell of every node, as for a healed network, and makes the last row show
    /// the result.
    fn change_all(&mut self, change: impl Fn(&mut Cell)) {
        self.current.iter_mut().for_each(change);
        if let Some(row) = self.rows.last_mut() {
            row.cells.clone_from(&self.current);
        }
    }

    fn cell(&self, node: u32) -> Cell {
        self.current[self.nodes.get(&node).copied().unwrap_or(0)]
    }

    /// Applies a report of `nodes` on whether they are `quorate`. `votes` are the total and the
    /// expected votes. The report gets a row only if it changes a node's state, or if `force_row`
    /// is set.
    fn set_quorum(
        &mut self,
        at: Duration,
        nodes: &[u32],
        quorate: bool,
        votes: (u32, u32),
        force_row: bool,
    ) {
        let quorum = if quorate {
            NodeState::Quorate
        } else {
            NodeState::NotQuorate
        };
        let states = || {
            nodes
                .iter()
                .map(|node| self.cell(*node))
                .map(|cell| (cell.quorum, cell.votes))
        };
        let first = if !quorate && states().any(|state| state == (NodeState::NotQuorate, None)) {
            // A node that has just started is always without quorum. Its first report only adds the
            // votes to the row of its start.
            self.add_row(at, RowKind::Cluster, nodes, LogEvent::Started.to_string())
        } else if force_row || states().any(|state| state != (quorum, Some(votes))) {
            let text = format!("{}, {} of {} votes", quorum.text(), votes.0, votes.1);
            self.add_row(at, RowKind::Quorum, nodes, text)
        } else {
            return;
        };
        self.change(first, nodes, |cell| {
            (cell.quorum, cell.votes) = (quorum, Some(votes));
        });
    }

    /// Updates the cells from `view`, the membership and quorum that the recorded node reports. The
    /// members get its quorum and votes, and the state of all other nodes becomes unknown.
    fn apply_view(&mut self, at: Duration, view: &View) {
        let members: BTreeSet<u32> = view.members.iter().copied().collect();
        let mut lost: Vec<u32> = self.nodes.keys().copied().collect();
        lost.retain(|node| !members.contains(node) && self.cell(*node) != Cell::UNSEEN);
        let votes = (view.votes, view.expected);
        self.set_quorum(at, &view.members, view.quorate, votes, !lost.is_empty());
        let last = self.rows.len().saturating_sub(1);
        self.change(last, &lost, |cell| *cell = Cell::UNSEEN);
    }

    /// Adds the row of a network partition, and assigns each node to its side. The nodes that are
    /// in none of the `named` groups form one more side.
    fn apply_partition(&mut self, at: Duration, named: &[Vec<u32>]) {
        let mut sides = named.to_vec();
        sides.iter_mut().for_each(|side| side.sort_unstable());
        let named: BTreeSet<&u32> = named.iter().flatten().collect();
        let others = self.nodes.keys().filter(|node| !named.contains(node));
        let others: Vec<u32> = others.copied().collect();
        // A side is identified by its lowest node id. `u32::MAX` stands in if it has no node yet.
        let other_side = others.first().copied().unwrap_or(u32::MAX);
        sides.extend((!others.is_empty()).then_some(others));
        let text = format!("network partitioned: {}", groups(&sides));
        let first = self.add_row(at, RowKind::Cluster, &[], text);
        self.change_all(|cell| cell.side = Some(other_side));
        for side in &sides {
            self.change(first, side, |cell| cell.side = side.first().copied());
        }
    }

    /// Adds a row for a change on `nodes`, after the rows of the pending activity, and returns the
    /// row's index.
    ///
    /// If other nodes have just had the same change, `nodes` join that row instead. Before the
    /// shown period, nothing is added and the result is 0.
    fn add_row(&mut self, at: Duration, kind: RowKind, nodes: &[u32], text: String) -> usize {
        if !self.is_shown {
            return 0;
        }
        let is_same = |row: &Row| row.kind == kind && row.text == text && !nodes.is_empty();
        // A change is not merged into a row beyond a barrier, because that would hide the order of
        // events. Nodes that boot together do so one after another, so their rows are no barriers
        // to each other.
        let boot = [LogEvent::PoweredOn, LogEvent::Started].map(|event| event.to_string());
        let is_barrier = |row: &Row| match row.kind {
            RowKind::Cluster if boot.contains(&text) && boot.contains(&row.text) => false,
            RowKind::Process => kind == RowKind::Process,
            other => other != RowKind::Quorum && !other.is_detail(),
        };
        // What a program has done must stay before the row that ends or starts a program there.
        let has_pending = |node: &u32| {
            matches!(kind, RowKind::Process | RowKind::Crash) && self.activity.has_rows(*node)
        };
        // Search backwards through the rows of the last moment, up to the same change or a barrier.
        let recent = self.rows.iter().enumerate().rev().take(LOOK_BACK);
        let mut recent = recent.take_while(|(_, row)| at - row.at < MOMENT);
        match recent.find(|(_, row)| is_same(row) || is_barrier(row)) {
            Some((index, row)) if is_same(row) && !nodes.iter().any(has_pending) => {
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

    /// Appends the rows of the pending activity. `change` is the kind of the row that will follow.
    /// More output is kept before a failure.
    fn add_activity(&mut self, change: RowKind) {
        for row in self.activity.take_rows(change) {
            self.push(row);
        }
    }

    /// Appends `row` with the current cells. A row that is earlier than the previous row gets that
    /// row's time, so that the rows stay in chronological order.
    fn push(&mut self, mut row: Row) {
        row.at = self.rows.last().map_or(row.at, |last| last.at.max(row.at));
        row.cells.clone_from(&self.current);
        // A row counts twice, to allow for the spare capacity of the vector.
        self.size += 2 * size_of::<Row>() + row.text.len() + size_of_val(&row.cells[..]);
        self.rows.push(row);
    }

    /// Completes the timeline, and merges nodes that have gone through the same states into one
    /// column. `name` is the name of the log, with which the title begins.
    pub fn finish(mut self, name: &str) -> Timeline {
        if self.is_shown {
            self.add_activity(RowKind::Cluster);
        }
        self.named_lines.mark(&mut self.rows);
        let cell = |row: &Row, index: usize| *row.cells.get(index).unwrap_or(&row.cells[0]);
        // A node's history lists each row at which the node's cell changes, with the new cell.
        let mut histories: HashMap<Vec<(usize, Cell)>, Vec<u32>> = HashMap::new();
        for (&node, &index) in &self.nodes {
            let cells = self.rows.iter().map(|row| cell(row, index));
            let mut history: Vec<_> = cells.enumerate().collect();
            history.dedup_by_key(|(_, cell)| *cell);
            history.shrink_to_fit();
            histories.entry(history).or_default().push(node);
        }
        let mut columns: Vec<Vec<u32>> = histories.into_values().collect();
        // Sorting by the side in each row puts the columns of one side next to each other.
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
        let failure = failure.map_or_default(|row| format!(", failed at {}", time(row.at)));
        Timeline {
            title: format!("{name}: {nodes}, {source}, {}{failure}", time(self.end)),
            columns,
            rows: self.rows,
        }
    }
}

/// Returns the node of a record, and the ids of all nodes that the record's event lists.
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
