//! The content of a timeline, which `builder` produces and which `terminal` and `svg` draw.
//!
//! A timeline is a table. Each row is a change in the cluster, or something that programs have
//! done. Each column stands for the nodes that have gone through the same states at the same times.
//! A cell is the state of a column's nodes after the row's event.
//!
//! ```text
//!           nodes 1 2    node 3
//! 0.000 s   quorate 3/3  quorate 3/3  nodes 1-3 quorate, 3 of 3 votes
//! 1.000 s   quorate 3/3  down         node 3 killed
//! 9.000 s   quorate 2/3  down         nodes 1 2 quorate, 2 of 3 votes
//! ```

use std::time::Duration;

use crate::text::{ranges, wrap};

/// Events that are less than this time apart count as simultaneous. They share a row if they are
/// the same event on several nodes, or if they are calls and events of one node's programs.
pub(crate) const MOMENT: Duration = Duration::from_millis(100);
/// The highest number of nodes that a log may mention.
pub(crate) const MAX_NODES: usize = 4096;

/// A table of what has happened in a cluster, ready to be drawn.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Timeline {
    pub(crate) title: String,
    /// The node ids of each column. The columns on one side of a partition are adjacent if
    /// possible.
    pub(crate) columns: Vec<Vec<u32>>,
    /// The rows, in chronological order.
    pub(crate) rows: Vec<Row>,
}

impl Timeline {
    /// Returns whether the log has recorded the start or the end of any program.
    pub(crate) fn has_programs(&self) -> bool {
        let mut cells = self.rows.iter().flat_map(|row| &row.cells);
        cells.any(|cell| cell.programs != ProgramState::NotStarted)
    }

    /// Returns a caption for the line of column headings, and the heading of each column.
    ///
    /// If all headings such as `nodes 1-3` fit into `width` characters, the caption is empty.
    /// Otherwise the headings are only the ids, such as `1-3`, and the caption is `node`.
    pub(crate) fn headings(&self, width: usize) -> (&'static str, Vec<String>) {
        let full = self.columns.iter().map(|nodes| names(nodes));
        let full: Vec<String> = full.collect();
        if full.iter().all(|name| name.len() <= width) {
            return ("", full);
        }
        let ids = self.columns.iter().map(|nodes| ranges(nodes));
        ("node", ids.collect())
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Row {
    pub(crate) at: Duration,
    pub(crate) kind: RowKind,
    /// The ids of the nodes that the event concerns, ascending. The list is empty if the event
    /// concerns the whole cluster.
    pub(crate) nodes: Vec<u32>,
    /// The description of the event, without the names of the nodes.
    pub(crate) text: String,
    /// The state of each column after the event.
    pub(crate) cells: Vec<Cell>,
}

/// What a row reports. The kind decides the row's wording, color and indentation.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum RowKind {
    /// A node lost or gained quorum or votes.
    Quorum,
    /// A change of nodes or of the network, such as a start of corosync, a power cut or a
    /// partition. Changes of quorum and errors have kinds of their own.
    Cluster,
    /// Calls that programs have made, and events that they have received.
    Program,
    /// The number of cpg messages that programs have sent, and have received from each sender.
    Messages,
    /// A line that a program or a check printed.
    Output,
    /// A line of output that a failed check names, by a quotation or an identifier.
    NamedOutput,
    /// A program started or ended, or got a signal.
    Process,
    /// A program ended in a way that fails the run.
    Crash,
    /// A notice that says how many rows or lines of output are left out at this place.
    Omitted,
    /// A check failed, an invariant was violated, or corosync refused to start.
    Error,
}

impl RowKind {
    /// Returns whether rows of this kind are details, such as a program's calls or output, which
    /// are drawn indented below the preceding change of the cluster.
    pub(crate) fn is_detail(self) -> bool {
        matches!(
            self,
            RowKind::Program
                | RowKind::Messages
                | RowKind::Output
                | RowKind::NamedOutput
                | RowKind::Omitted
        )
    }

    pub(crate) fn is_failure(self) -> bool {
        matches!(self, RowKind::Error | RowKind::Crash)
    }
}

/// The state of a node's corosync, network and programs at one row of the timeline.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Cell {
    /// The state of the node's corosync. A paused corosync keeps its earlier value here;
    /// `Cell::state` also considers `paused`.
    pub(crate) quorum: NodeState,
    pub(crate) paused: bool,
    /// The total and the expected votes, or `None` if the node has not reported any since its
    /// start.
    pub(crate) votes: Option<(u32, u32)>,
    /// The lowest node id on this node's side of a partition, or `None` without a partition.
    pub(crate) side: Option<u32>,
    pub(crate) programs: ProgramState,
}

/// The state of a program. The state of a node with several programs is the maximum of their
/// states, so the order of the variants matters.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub(crate) enum ProgramState {
    #[default]
    NotStarted,
    Ended,
    Running,
    /// The program is suspended by SIGSTOP.
    Stopped,
}

/// The state of corosync on a node, as the timeline shows it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) enum NodeState {
    #[default]
    Down,
    Quorate,
    NotQuorate,
    Paused,
    /// The state is unknown, because the log was recorded on another node whose ring does not
    /// include this node.
    Unseen,
}

impl NodeState {
    pub(crate) const fn text(self) -> &'static str {
        match self {
            NodeState::Down => "down",
            NodeState::Quorate => "quorate",
            NodeState::NotQuorate => "not quorate",
            NodeState::Paused => "paused",
            NodeState::Unseen => "not seen",
        }
    }

    /// Returns the CSS class that colors this state in SVG and HTML, such as `not-quorate`.
    pub(crate) fn css_class(self) -> String {
        self.text().replace(' ', "-")
    }
}

impl Cell {
    pub(crate) const UNSEEN: Cell = Cell {
        quorum: NodeState::Unseen,
        paused: false,
        votes: None,
        side: None,
        programs: ProgramState::NotStarted,
    };

    /// Marks the node's corosync as down. The state of the network and of the programs stays.
    pub(crate) fn stop(&mut self) {
        (self.quorum, self.paused, self.votes) = (NodeState::Down, false, None);
    }

    /// Returns the state as it is drawn: `Paused` while corosync is paused, and otherwise `quorum`.
    pub(crate) fn state(&self) -> NodeState {
        if self.paused {
            NodeState::Paused
        } else {
            self.quorum
        }
    }

    /// Returns a label such as `not quorate 1/3`, wrapped into at most `lines` lines of `width`
    /// characters. If that does not fit, the label is only the votes, `1/3`, or else empty.
    pub(crate) fn label(&self, width: usize, lines: usize) -> Vec<String> {
        let word = self.state().text();
        let votes = match self.votes {
            Some((votes, expected)) if !self.paused => format!("{votes}/{expected}"),
            _ => String::new(),
        };
        let full = format!("{word} {votes}");
        let labels = [full.trim_end(), &votes].map(|label| wrap(label, width));
        let fits = |label: &Vec<String>| {
            label.len() <= lines && label.iter().all(|line| line.len() <= width)
        };
        labels.into_iter().find(fits).unwrap_or_default()
    }

    /// Returns whether two cells are drawn alike, with the same state and votes. Partitions and
    /// programs are drawn separately.
    pub(crate) fn looks_like(&self, other: &Cell) -> bool {
        (self.state(), self.votes) == (other.state(), other.votes)
    }

    pub(crate) fn is_separated(&self, other: &Cell) -> bool {
        self.side != other.side
    }
}

impl Row {
    /// Creates a row whose `cells` the caller must fill in.
    pub(crate) fn new(at: Duration, kind: RowKind, nodes: &[u32], text: String) -> Self {
        Self {
            at,
            kind,
            nodes: nodes.to_vec(),
            text,
            cells: Vec::new(),
        }
    }

    /// Adds nodes to the row, and keeps the list sorted and free of duplicates.
    pub(crate) fn add_nodes(&mut self, nodes: &[u32]) {
        for node in nodes {
            if let Err(place) = self.nodes.binary_search(node) {
                self.nodes.insert(place, *node);
            }
        }
    }

    /// Returns the row's description with the names of its nodes, such as `nodes 1-3 5 started` or
    /// `node 1: program connects to votequorum; calls getinfo`.
    pub(crate) fn text(&self) -> String {
        let (names, text) = (names(&self.nodes), &self.text);
        match (self.nodes.as_slice(), self.kind) {
            ([], RowKind::Output) => format!("> {text}"),
            (_, RowKind::Output) => format!("{names}> {text}"),
            (_, RowKind::NamedOutput) => format!("{names}> {text} <- named by the failed check"),
            (_, RowKind::Process | RowKind::Crash) => format!("{names}: {text}"),
            ([], _) => text.clone(),
            ([_], RowKind::Program | RowKind::Messages) => format!("{names}: program {text}"),
            (_, RowKind::Program | RowKind::Messages) => format!("{names}: each program {text}"),
            (_, RowKind::Omitted) => format!("{names}: ({text})"),
            (_, RowKind::Quorum | RowKind::Cluster | RowKind::Error) => format!("{names} {text}"),
        }
    }
}

/// Formats ascending node ids as `node 1` or `nodes 1-3 5`.
pub(crate) fn names(nodes: &[u32]) -> String {
    let plural = if nodes.len() == 1 { "" } else { "s" };
    format!("node{plural} {}", ranges(nodes))
}

/// Formats a time as `8.180 s`, from one minute on as `2:05.000`, and from one hour on as
/// `1:00:00`.
pub(crate) fn time(at: Duration) -> String {
    let (seconds, millis) = (at.as_secs(), at.subsec_millis());
    match (seconds / 3600, seconds / 60 % 60, seconds % 60) {
        (0, 0, seconds) => format!("{seconds}.{millis:03} s"),
        (0, minutes, seconds) => format!("{minutes}:{seconds:02}.{millis:03}"),
        (hours, minutes, seconds) => format!("{hours}:{minutes:02}:{seconds:02}"),
    }
}
