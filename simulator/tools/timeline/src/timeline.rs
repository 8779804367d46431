//! The content of a timeline, independent of its form: a row for each change, a column for nodes with the
//! same history.

use std::time::Duration;

use crate::text::{ranges, wrap};

/// Changes within this time are one if they are the same on several nodes, or are made by one program.
pub(crate) const MOMENT: Duration = Duration::from_millis(100);
/// The most nodes in a log.
pub(crate) const MAX_NODES: usize = 4096;

/// The history of a cluster, ready to be drawn.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Timeline {
    pub(crate) title: String,
    /// The nodes of each column. Those on one side of a partition are adjacent if possible.
    pub(crate) columns: Vec<Vec<u32>>,
    /// In chronological order.
    pub(crate) rows: Vec<Row>,
}

impl Timeline {
    /// Whether the log says when programs ran.
    pub(crate) fn has_programs(&self) -> bool {
        let mut cells = self.rows.iter().flat_map(|row| &row.cells);
        cells.any(|cell| cell.programs != Life::NotStarted)
    }

    /// The columns' headings, `node 1` or shorter, and a title for those that do not say that they are nodes.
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
    pub(crate) kind: Kind,
    /// Ascending; empty if it concerns the whole cluster.
    pub(crate) nodes: Vec<u32>,
    pub(crate) text: String,
    /// The state of each column after the change.
    pub(crate) cells: Vec<Cell>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Kind {
    /// A node lost or gained quorum or votes.
    Quorum,
    /// Anything else that happened to nodes or to the network.
    Cluster,
    /// What programs did and received.
    Program,
    /// How many messages programs received from each sender.
    Messages,
    /// A line that a program or a check printed.
    Output,
    /// A line of a program that the output of a failed check speaks of.
    Clue,
    /// A program started or ended, or got a signal.
    Process,
    /// A program ended in a way that fails the run.
    Crash,
    /// How many rows of programs are left out.
    Omitted,
    /// A failed check, a violation of an invariant, or a refused start.
    Error,
}

impl Kind {
    /// Whether rows of this kind are indented below the changes of the cluster.
    pub(crate) fn is_detail(self) -> bool {
        matches!(
            self,
            Kind::Program | Kind::Messages | Kind::Output | Kind::Clue | Kind::Omitted
        )
    }

    pub(crate) fn is_failure(self) -> bool {
        matches!(self, Kind::Error | Kind::Crash)
    }
}

/// The state of a node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Cell {
    pub(crate) quorum: State,
    pub(crate) paused: bool,
    /// Votes present and expected.
    pub(crate) votes: Option<(u32, u32)>,
    /// The lowest node on its side of the partitioned network.
    pub(crate) side: Option<u32>,
    pub(crate) programs: Life,
}

/// The state of a program; for a node, the highest of its programs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub(crate) enum Life {
    #[default]
    NotStarted,
    Ended,
    Running,
    /// By SIGSTOP.
    Stopped,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) enum State {
    #[default]
    Down,
    Quorate,
    NotQuorate,
    Paused,
    /// Not in the ring of the recorded node.
    Unseen,
}

impl State {
    pub(crate) const fn text(self) -> &'static str {
        match self {
            State::Down => "down",
            State::Quorate => "quorate",
            State::NotQuorate => "not quorate",
            State::Paused => "paused",
            State::Unseen => "not seen",
        }
    }
}

impl Cell {
    pub(crate) const UNSEEN: Cell = Cell {
        quorum: State::Unseen,
        paused: false,
        votes: None,
        side: None,
        programs: Life::NotStarted,
    };

    /// Corosync has ended.
    pub(crate) fn stop(&mut self) {
        (self.quorum, self.paused, self.votes) = (State::Down, false, None);
    }

    pub(crate) fn state(&self) -> State {
        if self.paused {
            State::Paused
        } else {
            self.quorum
        }
    }

    /// `not quorate 1/3`, in several lines if necessary; `1/3` or nothing if only that fits.
    pub(crate) fn label(&self, width: usize, lines: usize) -> Vec<String> {
        let word = self.state().text();
        let votes = self.votes.filter(|_| !self.paused);
        let votes = votes.map_or(String::new(), |(votes, expected)| {
            format!("{votes}/{expected}")
        });
        let full = format!("{word} {votes}");
        let labels = [full.trim_end(), &votes].map(|label| wrap(label, width));
        let fits = |label: &Vec<String>| {
            label.len() <= lines && label.iter().all(|line| line.len() <= width)
        };
        labels.into_iter().find(fits).unwrap_or_default()
    }

    /// Whether both look the same, apart from the partition.
    pub(crate) fn looks_like(&self, other: &Cell) -> bool {
        (self.state(), self.votes) == (other.state(), other.votes)
    }

    /// Whether the network is partitioned between two nodes.
    pub(crate) fn is_separated(&self, other: &Cell) -> bool {
        self.side != other.side
    }
}

impl Row {
    /// A row without cells.
    pub(crate) fn new(at: Duration, kind: Kind, nodes: &[u32], text: String) -> Self {
        Self {
            at,
            kind,
            nodes: nodes.to_vec(),
            text,
            cells: Vec::new(),
        }
    }

    pub(crate) fn add_nodes(&mut self, nodes: &[u32]) {
        for node in nodes {
            if let Err(place) = self.nodes.binary_search(node) {
                self.nodes.insert(place, *node);
            }
        }
    }

    /// `nodes 1-3 5 started`, `node 1: program connects to votequorum; calls votequorum_getinfo`
    pub(crate) fn text(&self) -> String {
        let (names, text) = (names(&self.nodes), &self.text);
        match (self.nodes.as_slice(), self.kind) {
            ([], Kind::Output) => format!("> {text}"),
            (_, Kind::Output) => format!("{names}> {text}"),
            (_, Kind::Clue) => format!("{names}> {text} <- named by the failed check"),
            (_, Kind::Process | Kind::Crash) => format!("{names}: {text}"),
            ([], _) => text.clone(),
            ([_], Kind::Program | Kind::Messages) => format!("{names}: program {text}"),
            (_, Kind::Program | Kind::Messages) => format!("{names}: each program {text}"),
            (_, Kind::Omitted) => format!("{names}: ({text})"),
            (_, Kind::Quorum | Kind::Cluster | Kind::Error) => format!("{names} {text}"),
        }
    }
}

/// `node 1`, `nodes 1-3 5`
pub(crate) fn names(nodes: &[u32]) -> String {
    let plural = if nodes.len() == 1 { "" } else { "s" };
    format!("node{plural} {}", ranges(nodes))
}

/// `8.180 s`, `2:05.000`, `1:00:00`
pub(crate) fn time(at: Duration) -> String {
    let (seconds, millis) = (at.as_secs(), at.subsec_millis());
    match (seconds / 3600, seconds / 60 % 60, seconds % 60) {
        (0, 0, seconds) => format!("{seconds}.{millis:03} s"),
        (0, minutes, seconds) => format!("{minutes}:{seconds:02}.{millis:03}"),
        (hours, minutes, seconds) => format!("{hours}:{minutes:02}:{seconds:02}"),
    }
}
