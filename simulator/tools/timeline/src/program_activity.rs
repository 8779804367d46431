//! Summarizes what programs do between two changes of the cluster, in bounded memory.
//!
//! A program can make thousands of calls and print thousands of lines while the cluster stays the
//! same. [`Activity`] collects them for each node, and hands out a few rows when the next change
//! comes:
//!
//! * Calls and events that follow each other closely form a *burst*, which is one row, such as
//!   `connects to votequorum; calls getinfo; disconnects`.
//! * A row that repeats is counted: `(5 times until 5.000 s)`.
//! * cpg messages are counted by sender, from one membership change to the next.
//! * Of a long sequence of rows, only the first and the last are kept, along with the lines of
//!   output that are [novel](crate::novelty).
//! * Nodes that do the same thing at the same time share a row, so that a difference stands out.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::mem::take;
use std::time::Duration;

use quorate_scenario::log::LogEvent;

use crate::event_text::{self, Received};
use crate::novelty::NoveltyDetector;
use crate::text::plural;
use crate::timeline::{MAX_NODES, MOMENT, Row, RowKind, time};

/// The most calls and events in a burst.
const MAX_OBJECTS: usize = 16;
/// The highest number of connections to corosync that are tracked at a time.
const MAX_CLIENTS: usize = 100_000;
/// Between two changes, each node shows this many first and this many last rows of calls and
/// events.
const CALL_ROWS: usize = 20;
/// Of what a node prints between a change and a failure, this many first and last lines are shown.
const LINES_BEFORE_FAILURE: usize = 10;
/// Of what a node prints between two changes, this many first and last lines are shown.
const LINES_BEFORE_CHANGE: usize = 3;

/// The place of a record in the log: its time, and a sequence number that orders records with equal
/// times.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
struct Position {
    at: Duration,
    number: u64,
}

/// A row for the programs of a single node, before equal rows of several nodes are merged.
#[derive(Debug)]
struct NodeRow {
    /// The position of the first occurrence of the row's output or calls.
    first: Position,
    kind: RowKind,
    text: String,
    /// How often the row's event has happened.
    times: usize,
    /// The time of the last repetition.
    last: Duration,
    is_novel: bool,
}

impl NodeRow {
    fn new(first: Position, kind: RowKind, text: String) -> Self {
        Self {
            first,
            kind,
            text,
            times: 1,
            last: first.at,
            is_novel: false,
        }
    }

    /// Counts a repetition of the row's event at the time `at`.
    fn repeat(&mut self, at: Duration) {
        self.times += 1;
        self.last = at;
    }
}

/// Holds the first `N` rows of a sequence, the last `N` rows, and the last `N`
/// [novel](crate::novelty) rows between them. The other rows are only counted.
#[derive(Debug, Default)]
struct HeadAndTail<const N: usize> {
    /// The rows of the head, followed by those of the tail.
    items: VecDeque<NodeRow>,
    /// The novel rows that are kept from between the head and the tail.
    novel: VecDeque<NodeRow>,
    /// The data for a notice such as `94 lines left out`: the position of the first dropped row,
    /// and the number of dropped rows, including their repetitions. It is `None` if no row was
    /// dropped.
    omitted: Option<(Position, usize)>,
}

impl<const N: usize> HeadAndTail<N> {
    fn push(&mut self, item: NodeRow) {
        self.items.push_back(item);
        self.shorten(N);
    }

    /// Shortens `items` to the first `kept` and the last `kept` rows. A row between them moves to
    /// `novel` if it is novel, and is otherwise only counted.
    fn shorten(&mut self, kept: usize) {
        // The notice about omitted rows takes a row too, so it never replaces a single row.
        let rows_with_notice = self.items.len() + usize::from(self.omitted.is_some());
        if rows_with_notice > 2 * kept + 1 {
            for mut item in self.items.drain(kept..self.items.len() - kept) {
                if item.is_novel {
                    self.novel.push_back(item);
                    let surplus = self.novel.len().saturating_sub(N);
                    let Some(oldest) = self.novel.drain(..surplus).next() else {
                        continue;
                    };
                    // The new row has displaced the oldest novel row, which is omitted instead.
                    item = oldest;
                }
                let (first, number) = self.omitted.unwrap_or((item.first, 0));
                self.omitted = Some((first.min(item.first), number + item.times));
            }
        }
    }

    /// Removes and returns the rows. If rows were dropped, a notice such as `94 lines left out`
    /// follows, in which `line` is the `noun`.
    fn take(&mut self, noun: &str) -> impl Iterator<Item = NodeRow> + use<N> {
        let notice = self.omitted.take().map(|(first, number)| {
            let text = format!("{} left out", plural(number, noun));
            NodeRow::new(first, RowKind::Omitted, text)
        });
        take(&mut self.items)
            .into_iter()
            .chain(take(&mut self.novel))
            .chain(notice)
    }
}

#[derive(Debug)]
struct Burst {
    first: Position,
    last: Duration,
    /// The verbs of the row, each with its objects. For example, `receives` with `members 1 2` and
    /// `quorate` is shown as `receives members 1 2, quorate`.
    actions: Vec<(&'static str, Vec<String>)>,
}

/// The numbers of cpg messages that a node's programs have sent and received since the last
/// membership change.
#[derive(Debug, Default)]
struct MessageCounts {
    /// The position of the latest counted message, where the row with the counts is shown.
    last: Position,
    sent: usize,
    /// The number of received messages, by the id of the sending node.
    received: BTreeMap<u32, usize>,
}

/// What the programs of one node have done since the last change of the cluster.
#[derive(Debug, Default)]
struct NodeActivity {
    /// The burst that is still growing, until there is a pause or it is full.
    burst: Option<Burst>,
    messages: MessageCounts,
    calls: HeadAndTail<CALL_ROWS>,
    output: HeadAndTail<LINES_BEFORE_FAILURE>,
}

impl NodeActivity {
    /// Adds a call or an event to the burst, as a `verb` such as `receives` and an `object` such as
    /// `quorate`. A new burst begins after a pause, or if the old one is full.
    fn add_action(&mut self, now: Position, verb: &'static str, object: &str) {
        let is_over = self.burst.as_ref().is_some_and(|burst| {
            let objects = burst.actions.iter().map(|(_, objects)| objects.len());
            now.at - burst.last >= MOMENT || objects.sum::<usize>() >= MAX_OBJECTS
        });
        if is_over {
            self.end_burst();
        }
        let burst = self.burst.get_or_insert(Burst {
            first: now,
            last: now.at,
            actions: Vec::new(),
        });
        burst.last = now.at;
        let object = event_text::line(object);
        match burst.actions.last_mut().filter(|action| action.0 == verb) {
            None => burst.actions.push((verb, vec![object])),
            // A repeated call is listed once, but each received event counts.
            Some((_, objects)) if verb != "receives" && objects.contains(&object) => {}
            Some((_, objects)) => objects.push(object),
        }
    }

    /// Turns the burst, if there is one, into a row of `calls`.
    fn end_burst(&mut self) {
        let Some(burst) = self.burst.take() else {
            return;
        };
        let actions = burst.actions.iter().map(|(verb, objects)| {
            let action = format!("{verb} {}", objects.join(", "));
            action.trim_end().to_owned()
        });
        self.add_row(burst.first, actions.collect::<Vec<_>>().join("; "));
    }

    /// Adds a row to `calls`, or counts a repetition if any row there has the same text.
    fn add_row(&mut self, first: Position, text: String) {
        match self.calls.items.iter_mut().find(|item| item.text == text) {
            Some(same) => same.repeat(first.at),
            None => self.calls.push(NodeRow::new(first, RowKind::Program, text)),
        }
    }

    /// Adds a row such as `receives 5 messages from node 1, 2 from 3` for the cpg messages counted
    /// so far, and resets the counts. The row mentions sent messages only if the node has not
    /// received all of them back.
    fn end_messages(&mut self, node: u32) {
        let MessageCounts {
            last,
            sent,
            received,
        } = take(&mut self.messages);
        let mut parts = Vec::new();
        if sent > received.get(&node).copied().unwrap_or(0) {
            parts.push(format!("sends {}", plural(sent, "message")));
        }
        let mut senders: Vec<String> = Vec::new();
        for (sender, number) in received {
            senders.push(if senders.is_empty() {
                format!("receives {} from node {sender}", plural(number, "message"))
            } else {
                format!("{number} from {sender}")
            });
        }
        parts.extend((!senders.is_empty()).then(|| senders.join(", ")));
        if !parts.is_empty() {
            self.calls
                .push(NodeRow::new(last, RowKind::Messages, parts.join("; ")));
        }
    }
}

/// A line of output, with its sequence number in the log.
#[derive(Debug, Default)]
struct RecentLine {
    number: u64,
    text: String,
}

/// Collects what the programs of all nodes have done since the last change of the cluster.
#[derive(Debug, Default)]
pub(crate) struct Activity {
    /// The position of the record that is being processed.
    now: Position,
    nodes: BTreeMap<u32, NodeActivity>,
    /// The name of the first program that has printed a line. The lines of all other programs are
    /// prefixed with their program's name.
    first_program: Option<String>,
    /// The last two different lines that programs have printed on any node, newest first. They
    /// reveal whether other output has come between a line and its repetition. Repetitions are not
    /// stored here.
    recent: [RecentLine; 2],
    novelty: NoveltyDetector,
    /// The time of the latest request on each open connection, by node id and client number. Events
    /// of connections that are not listed here are ignored.
    clients: BTreeMap<(u32, u64), Duration>,
}

impl Activity {
    /// Records an event if it is a program's output, or concerns a program's use of corosync.
    /// Ignores all other events.
    pub(crate) fn record(&mut self, at: Duration, node: u32, event: &LogEvent) {
        let number = self.now.number + 1;
        self.now = Position { at, number };
        if let LogEvent::Output { program, text } = event {
            self.record_output(node, program, text);
        } else {
            self.record_client(node, event);
        }
    }

    /// Adds a row for a line that a program has printed, or counts the line as a repetition of the
    /// node's previous line.
    fn record_output(&mut self, node: u32, program: &str, line: &str) {
        let mut text = event_text::line(line);
        let first_program = self.first_program.get_or_insert_with(|| program.to_owned());
        if first_program != program {
            text = format!("{}: {text}", event_text::line(program));
        }
        let is_novel = self.novelty.add(node, &text);
        let node = self.nodes.entry(node).or_default();
        node.end_burst();
        // The latest line of any node whose text differs from this line's.
        let other_line = self.recent.iter().find(|other| other.text != text);
        let previous = node.output.items.back_mut();
        match previous.filter(|previous| previous.text == text) {
            // A repetition is only counted if no other line has appeared since the row began. That
            // a node continues as before after another node has printed something new may be the
            // failure.
            Some(same) if other_line.is_none_or(|other| other.number < same.first.number) => {
                same.repeat(self.now.at);
                return;
            }
            // Otherwise a repetition gets a new row.
            Some(_) => {}
            None => {
                // Move this line to the front of `recent`, and keep the latest different line
                // second.
                if self.recent[0].text != text {
                    self.recent.swap(0, 1);
                }
                self.recent[0].number = self.now.number;
                self.recent[0].text.clone_from(&text);
            }
        }
        node.output.push(NodeRow {
            is_novel,
            ..NodeRow::new(self.now, RowKind::Output, text)
        });
    }

    /// Records an event that concerns a program's use of corosync on node `id`, such as a call,
    /// reply or notification. The result is an `Option` only so that `?` can skip events of unknown
    /// connections.
    fn record_client(&mut self, id: u32, event: &LogEvent) -> Option<()> {
        let (now, clients) = (self.now, &mut self.clients);
        // Word the event as a verb and an object. Events that need no such words return early.
        let (verb, object) = match event {
            // An iteration over cmap makes a request for each key, and always ends with
            // CS_ERR_NO_SECTIONS. Neither is worth showing.
            LogEvent::Request { request, .. } if request.starts_with("cmap_iter") => return None,
            LogEvent::Reply { reply, .. } if reply == "CS_ERR_NO_SECTIONS" => return None,
            // libncssdk has opened this connection for itself. The program sees only the resulting
            // epochs and locks.
            LogEvent::ClientConnected { ncssdk: true, .. } => return None,
            LogEvent::CallRefused { function, error } => {
                let node = self.nodes.entry(id).or_default();
                node.end_burst();
                node.add_row(
                    now,
                    event_text::line(&format!("calls {function}, which is refused with {error}")),
                );
                return Some(());
            }
            LogEvent::Epoch(epoch) => ("receives", epoch.to_string()),
            LogEvent::NcsCall(call) => ("calls", call.to_string()),
            LogEvent::NcsReturn { call, result } => match (call.function.as_str(), result.as_str())
            {
                ("NCS_Lock" | "NCS_TryLock" | "ncs_timed_lock", "NCS_SUCCESS") => {
                    ("gets", format!("the lock \"{}\"", call.key))
                }
                (_, "NCS_SUCCESS") => return None,
                _ => ("gets", result.clone()),
            },
            LogEvent::ClientConnected {
                client, service, ..
            } => {
                if clients.len() >= MAX_CLIENTS {
                    clients.pop_first();
                }
                clients.insert((id, *client), now.at);
                ("connects to", service.to_string())
            }
            LogEvent::ClientDisconnected { client } => {
                clients.remove(&(id, *client))?;
                ("disconnects", String::new())
            }
            LogEvent::Request { client, request } => {
                let last_request = clients.get_mut(&(id, *client))?;
                *last_request = now.at;
                if request == "cpg_mcast_joined" {
                    self.messages(id).sent += 1;
                    return None;
                }
                ("calls", event_text::request(request).to_owned())
            }
            // A reply is shown only if it is an error, or if it was slow.
            LogEvent::Reply { client, reply } => {
                let waited = now.at - *clients.get(&(id, *client))?;
                if reply.starts_with("CS_ERR") {
                    ("gets", reply.clone())
                } else if waited >= MOMENT {
                    ("gets", format!("the reply after {}", time(waited)))
                } else {
                    return None;
                }
            }
            LogEvent::Notification {
                client,
                notification,
            } => {
                // Skip the notifications of an unknown connection.
                clients.get(&(id, *client))?;
                match event_text::received(notification) {
                    Received::Message(sender) => {
                        let received = &mut self.messages(id).received;
                        *received.entry(sender).or_default() += 1;
                        // Bound the memory, even if the log names any number of senders.
                        if received.len() > MAX_NODES {
                            self.nodes.get_mut(&id)?.end_messages(id);
                        }
                        return None;
                    }
                    Received::Membership(text) => {
                        let node = self.nodes.entry(id).or_default();
                        // Messages before and after a membership change are counted separately.
                        if !node.messages.received.is_empty() {
                            node.end_burst();
                            node.end_messages(id);
                        }
                        ("receives", text)
                    }
                    Received::Other(text) => ("receives", text),
                }
            }
            _ => return None,
        };
        let node = self.nodes.entry(id).or_default();
        node.add_action(now, verb, &object);
        Some(())
    }

    /// Returns the counts of `node` for the caller to increment, and moves their row to the current
    /// position.
    fn messages(&mut self, node: u32) -> &mut MessageCounts {
        let messages = &mut self.nodes.entry(node).or_default().messages;
        messages.last = self.now;
        messages
    }

    /// Returns whether anything has been collected for `node` since the last `take_rows`.
    pub(crate) fn has_rows(&self, node: u32) -> bool {
        self.nodes.contains_key(&node)
    }

    /// Removes and returns the collected rows, because a row of the kind `change` follows. The
    /// caller fills in their cells, the nodes' states.
    ///
    /// Before a change of quorum, the events that programs have just received are held back. They
    /// result from that change, and so belong below its row.
    pub(crate) fn take_rows(&mut self, change: RowKind) -> Vec<Row> {
        let now = self.now.at;
        let mut items = Vec::new();
        // Move each node's rows into `items`. A node keeps its entry only if its burst is held
        // back.
        self.nodes.retain(|&id, node| {
            let stays = node.burst.as_ref().is_some_and(|burst| {
                let only_receives = matches!(burst.actions[..], [("receives", _)]);
                change == RowKind::Quorum && only_receives && now - burst.first.at < MOMENT
            });
            if !stays {
                node.end_burst();
            }
            node.end_messages(id);
            items.extend(node.calls.take("row").map(|item| (id, item)));
            if !change.is_failure() {
                node.output.shorten(LINES_BEFORE_CHANGE);
            }
            items.extend(node.output.take("line").map(|item| (id, item)));
            stays
        });
        items.sort_by_key(|(_, item)| item.first);
        join_nodes(items)
    }
}

/// Merges equal rows of different nodes that begin at nearly the same time. `items` contains each
/// row with its node's id, in chronological order. Rows are not merged if that would change the
/// order of a node's rows.
fn join_nodes(items: Vec<(u32, NodeRow)>) -> Vec<Row> {
    let mut rows: Vec<Row> = Vec::new();
    // The index of the latest row with each content, and of the latest row of each node.
    let mut last_of_text: HashMap<(RowKind, String, usize), usize> = HashMap::new();
    let mut last_of_node: HashMap<u32, usize> = HashMap::new();
    for (node, item) in items {
        let key = (item.kind, item.text.clone(), item.times);
        // The node's last row must precede the shared one. `None` is less than any index.
        let same = last_of_text.get(&key).copied().filter(|same| {
            item.first.at - rows[*same].at < MOMENT && last_of_node.get(&node) < Some(same)
        });
        let index = same.unwrap_or_else(|| {
            let text = match item.times {
                1 => item.text,
                times => format!("{} ({times} times until {})", item.text, time(item.last)),
            };
            rows.push(Row::new(item.first.at, item.kind, &[], text));
            last_of_text.insert(key, rows.len() - 1);
            rows.len() - 1
        });
        rows[index].add_nodes(&[node]);
        last_of_node.insert(node, index);
    }
    rows
}
