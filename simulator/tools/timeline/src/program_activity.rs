//! Summarizes what programs do between two changes of the cluster, in bounded memory.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::mem::take;
use std::time::Duration;

use quorate_scenario::log::LogEvent;

use crate::timeline::{Kind, MAX_NODES, MOMENT, Row, time};
use crate::novelty::News;
use crate::text::plural;
use crate::event_text::{self, Received};

/// The most objects in a row of calls and events.
const OBJECTS: usize = 16;
/// The most connections that are followed.
const CLIENTS: usize = 100_000;
/// How many of a node's first and of its last rows are shown.
const CALL_ROWS: usize = 20;
/// The same for its lines of output, before a failure and before any other change.
const LINES_BEFORE_FAILURE: usize = 10;
const LINES: usize = 3;

/// A time, and the number of a record, which orders those of one time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
struct Position {
    at: Duration,
    number: u64,
}

/// A row of one node.
#[derive(Debug)]
struct Item {
    first: Position,
    kind: Kind,
    text: String,
    /// How often it happened, and when last.
    times: usize,
    last: Duration,
    is_news: bool,
}

impl Item {
    fn new(first: Position, kind: Kind, text: String) -> Self {
        Self {
            first,
            kind,
            text,
            times: 1,
            last: first.at,
            is_news: false,
        }
    }
}

/// The first and the last `N` items of a sequence, and the last `N` between them that are [`News`].
#[derive(Debug, Default)]
struct Excerpt<const N: usize> {
    items: VecDeque<Item>,
    news: VecDeque<Item>,
    /// The first item that is left out, and the number of them.
    omitted: Option<(Position, usize)>,
}

impl<const N: usize> Excerpt<N> {
    fn push(&mut self, item: Item) {
        self.items.push_back(item);
        self.shorten(N);
    }

    /// Keeps this number of the first and of the last items.
    fn shorten(&mut self, kept: usize) {
        // The notice takes a row too.
        if self.items.len() + usize::from(self.omitted.is_some()) > 2 * kept + 1 {
            for mut item in self.items.drain(kept..self.items.len() - kept) {
                if item.is_news {
                    self.news.push_back(item);
                    let surplus = self.news.len().saturating_sub(N);
                    let Some(oldest) = self.news.drain(..surplus).next() else {
                        continue;
                    };
                    item = oldest;
                }
                let (first, number) = self.omitted.unwrap_or((item.first, 0));
                self.omitted = Some((first.min(item.first), number + item.times));
            }
        }
    }

    fn take(&mut self, noun: &str) -> impl Iterator<Item = Item> + use<N> {
        let notice = self.omitted.take().map(|(first, number)| {
            let text = format!("{} left out", plural(number, noun));
            Item::new(first, Kind::Omitted, text)
        });
        take(&mut self.items)
            .into_iter()
            .chain(take(&mut self.news))
            .chain(notice)
    }
}

/// Calls and events that follow each other closely.
#[derive(Debug)]
struct Burst {
    first: Position,
    last: Duration,
    /// Verbs with their objects: `receives members 1 2, quorate`.
    actions: Vec<(&'static str, Vec<String>)>,
}

/// Messages of cpg since the last membership change.
#[derive(Debug, Default)]
struct Messages {
    last: Position,
    sent: usize,
    /// By sender.
    received: BTreeMap<u32, usize>,
}

/// The programs of a node.
#[derive(Debug, Default)]
struct Node {
    burst: Option<Burst>,
    messages: Messages,
    calls: Excerpt<CALL_ROWS>,
    output: Excerpt<LINES_BEFORE_FAILURE>,
}

impl Node {
    fn act(&mut self, now: Position, verb: &'static str, object: &str) {
        let is_over = self.burst.as_ref().is_some_and(|burst| {
            let objects = burst.actions.iter().map(|(_, objects)| objects.len());
            now.at - burst.last >= MOMENT || objects.sum::<usize>() >= OBJECTS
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
            Some((_, objects)) if verb != "receives" && objects.contains(&object) => {}
            Some((_, objects)) => objects.push(object),
        }
    }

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

    /// A row that has occurred before is counted there.
    fn add_row(&mut self, first: Position, text: String) {
        match self.calls.items.iter_mut().find(|item| item.text == text) {
            Some(same) => (same.times, same.last) = (same.times + 1, first.at),
            None => self.calls.push(Item::new(first, Kind::Program, text)),
        }
    }

    /// What the node has sent is left out if it has received as many messages of its own.
    fn end_messages(&mut self, node: u32) {
        let Messages {
            last,
            sent,
            received,
        } = take(&mut self.messages);
        let mut parts = Vec::new();
        if sent > received.get(&node).copied().unwrap_or(0) {
            parts.push(format!("sends {}", plural(sent, "message")));
        }
        let senders = received
            .iter()
            .enumerate()
            .map(|(place, (sender, number))| match place {
                0 => format!("receives {} from node {sender}", plural(*number, "message")),
                _ => format!("{number} from {sender}"),
            });
        let senders: Vec<String> = senders.collect();
        parts.extend((!senders.is_empty()).then(|| senders.join(", ")));
        if !parts.is_empty() {
            self.calls
                .push(Item::new(last, Kind::Messages, parts.join("; ")));
        }
    }
}

/// What programs have done since the last change of the cluster.
#[derive(Debug, Default)]
pub(crate) struct Activity {
    now: Position,
    nodes: BTreeMap<u32, Node>,
    /// The first program that printed. Only the lines of others have their program's name.
    first_program: Option<String>,
    /// The last two different lines that a node has printed and not just repeated, each with the number of its record.
    news: [(u64, String); 2],
    kinds: News,
    /// The clients that are programs, by node, and when they sent their last request.
    clients: BTreeMap<(u32, u64), Duration>,
}

impl Activity {
    /// Adds an event if it is a program's output or concerns its connection.
    pub(crate) fn record(&mut self, at: Duration, node: u32, event: &LogEvent) {
        let number = self.now.number + 1;
        self.now = Position { at, number };
        if let LogEvent::Output { program, text } = event {
            self.record_output(node, program, text);
        } else {
            self.record_client(node, event);
        }
    }

    fn record_output(&mut self, node: u32, program: &str, line: &str) {
        let mut text = event_text::line(line);
        if self.first_program.get_or_insert_with(|| program.to_owned()) != program {
            text = format!("{}: {text}", event_text::line(program));
        }
        let is_news = self.kinds.add(node, &text);
        let node = self.nodes.entry(node).or_default();
        node.end_burst();
        let news = self.news.iter().find(|(_, other)| *other != text);
        match node
            .output
            .items
            .back_mut()
            .filter(|last| last.text == text)
        {
            // That a node continues as before after another one has said something new may be the failure.
            Some(same) if news.is_none_or(|(number, _)| *number < same.first.number) => {
                (same.times, same.last) = (same.times + 1, self.now.at);
                return;
            }
            Some(_) => {}
            None => {
                if self.news[0].1 != text {
                    self.news.swap(0, 1);
                }
                self.news[0] = (self.now.number, text.clone());
            }
        }
        node.output.push(Item {
            is_news,
            ..Item::new(self.now, Kind::Output, text)
        });
    }

    fn record_client(&mut self, id: u32, event: &LogEvent) -> Option<()> {
        let (now, clients) = (self.now, &mut self.clients);
        let (verb, object) = match event {
            // What a program reads by iteration, and the end of it.
            LogEvent::Request { request, .. } if request.starts_with("cmap_iter") => return None,
            LogEvent::Reply { reply, .. } if reply == "CS_ERR_NO_SECTIONS" => return None,
            // The program sees only the epochs and locks that libncssdk makes of such a connection.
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
                if clients.len() >= CLIENTS {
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
                *clients.get_mut(&(id, *client))? = now.at;
                if request == "cpg_mcast_joined" {
                    self.messages(id).sent += 1;
                    return None;
                }
                ("calls", event_text::request(request).to_owned())
            }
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
                clients.get(&(id, *client))?;
                match event_text::received(notification) {
                    Received::Message(sender) => {
                        let received = &mut self.messages(id).received;
                        *received.entry(sender).or_default() += 1;
                        if received.len() > MAX_NODES {
                            self.nodes.get_mut(&id)?.end_messages(id);
                        }
                        return None;
                    }
                    Received::Membership(text) => {
                        let node = self.nodes.entry(id).or_default();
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
        self.nodes.entry(id).or_default().act(now, verb, &object);
        Some(())
    }

    fn messages(&mut self, node: u32) -> &mut Messages {
        let messages = &mut self.nodes.entry(node).or_default().messages;
        messages.last = self.now;
        messages
    }

    /// Whether a node has done anything since the last change.
    pub(crate) fn has_rows(&self, node: u32) -> bool {
        self.nodes.contains_key(&node)
    }

    /// The rows up to a change, without cells. Before a change of quorum, the events that programs have just received
    /// stay: they belong to it.
    pub(crate) fn take_rows(&mut self, change: Kind) -> Vec<Row> {
        let now = self.now.at;
        let mut items = Vec::new();
        self.nodes.retain(|&id, node| {
            let stays = node.burst.as_ref().is_some_and(|burst| {
                let only_receives = matches!(burst.actions[..], [("receives", _)]);
                change == Kind::Quorum && only_receives && now - burst.first.at < MOMENT
            });
            if !stays {
                node.end_burst();
            }
            node.end_messages(id);
            items.extend(node.calls.take("row").map(|item| (id, item)));
            if !change.is_failure() {
                node.output.shorten(LINES);
            }
            items.extend(node.output.take("line").map(|item| (id, item)));
            stays
        });
        items.sort_by_key(|(_, item)| item.first);
        join_nodes(items)
    }
}

/// Makes one row of what several nodes did at the same moment, as far as that keeps the order of each.
fn join_nodes(items: Vec<(u32, Item)>) -> Vec<Row> {
    let mut rows: Vec<Row> = Vec::new();
    let mut last_of_text: HashMap<(Kind, String, usize), usize> = HashMap::new();
    let mut last_of_node: HashMap<u32, usize> = HashMap::new();
    for (node, item) in items {
        let key = (item.kind, item.text.clone(), item.times);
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
