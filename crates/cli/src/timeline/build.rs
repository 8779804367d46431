//! Builds the timeline from an event log.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use quorate_sim::{LogEvent, Record, View};

use super::model::{Action, Cell, Kind, Row, State, Timeline, time};
use crate::output::{groups, ranges};

/// Changes within this time are one if they are the same on several nodes, or are made by one program.
const MOMENT: Duration = Duration::from_millis(100);

/// The timeline of a log with at least one record.
pub(super) fn timeline<'a>(
    title: &str,
    records: impl Iterator<Item = &'a Record> + Clone,
) -> Timeline {
    let first = records.clone().next();
    let end = records
        .clone()
        .last()
        .map_or(Duration::ZERO, |record| record.at);
    let mut builder = Builder {
        nodes: nodes(records.clone()).into_iter().collect(),
        ..Builder::default()
    };
    builder.now = vec![Cell::default(); builder.nodes.len()];
    records.for_each(|record| builder.record(record));
    builder.join_repeated();
    let source = match first.map(|record| &record.event) {
        Some(LogEvent::Recording { began, .. }) => format!("recorded since {began}"),
        _ => "simulated".to_owned(),
    };
    let count = builder.nodes.len();
    let plural = if count == 1 { "" } else { "s" };
    let title = format!("{title}: {count} node{plural}, {source}, {}", time(end));
    builder.finish(title)
}

/// All nodes that the log mentions.
fn nodes<'a>(records: impl Iterator<Item = &'a Record>) -> BTreeSet<u32> {
    let mut nodes = BTreeSet::new();
    for record in records {
        nodes.extend(record.node.map(|node| node.0));
        match &record.event {
            LogEvent::Ring { members, .. } => nodes.extend(members),
            LogEvent::Partitioned { groups } => nodes.extend(groups.iter().flatten()),
            LogEvent::View(view) => nodes.extend(view.nodes.iter().map(|node| node.id)),
            LogEvent::Configured { keys } => {
                let ids = keys.iter().filter(|(key, _)| {
                    key.starts_with("nodelist.node.") && key.ends_with(".nodeid")
                });
                nodes.extend(ids.filter_map(|(_, id)| id.parse::<u32>().ok()));
            }
            _ => {}
        }
    }
    nodes.remove(&0);
    nodes
}

/// The cells of its rows are those of nodes, until [`finish`](Self::finish) joins them.
#[derive(Debug, Default)]
struct Builder {
    /// Ascending.
    nodes: Vec<u32>,
    /// The current state of each node.
    now: Vec<Cell>,
    rows: Vec<Row>,
    /// The clients that are programs, by node, and when they sent their last request.
    clients: BTreeMap<(u32, u64), Duration>,
}

impl Builder {
    fn record(&mut self, record: &Record) {
        let (at, event) = (record.at, &record.event);
        let node = record.node.map_or(0, |node| node.0);
        let nodes = record.node.map(|node| node.0);
        let nodes = nodes.as_slice();
        match event {
            LogEvent::Quorum {
                quorate,
                votes,
                expected,
                ..
            } => self.quorum(at, nodes, *quorate, (*votes, *expected)),
            LogEvent::View(view) => self.view(at, view),
            LogEvent::Partitioned { groups: named } => {
                let sides = self.sides(named);
                for side in &sides {
                    self.change(side, |cell| cell.side = side.first().copied());
                }
                let text = format!("network partitioned: {}", groups(&sides));
                self.row(at, Kind::Cluster, &[], text);
            }
            LogEvent::Healed => {
                self.now.iter_mut().for_each(|cell| cell.side = None);
                self.row(at, Kind::Cluster, &[], "network healed".to_owned());
            }
            LogEvent::Recording { .. } => self.unseen(),
            _ => {
                match event {
                    LogEvent::Started => self.change(nodes, |cell| cell.quorum = State::NotQuorate),
                    LogEvent::Killed | LogEvent::Stopped => self.stop(nodes),
                    LogEvent::Disconnected { .. } => {
                        self.unseen();
                        self.stop(nodes);
                    }
                    LogEvent::Paused => self.change(nodes, |cell| cell.paused = true),
                    LogEvent::Resumed => self.change(nodes, |cell| cell.paused = false),
                    _ => {}
                }
                if let Some((verb, object)) = self.action(at, node, event) {
                    self.program(at, node, verb, object);
                } else if let Some(text) = event_text(event) {
                    let failed = matches!(
                        event,
                        LogEvent::Violation { .. }
                            | LogEvent::StartFailed { .. }
                            | LogEvent::Check {
                                failure: Some(_),
                                ..
                            }
                    );
                    let kind = if failed { Kind::Error } else { Kind::Cluster };
                    self.row(at, kind, nodes, text);
                }
            }
        }
    }

    fn change(&mut self, nodes: &[u32], change: impl Fn(&mut Cell)) {
        for node in nodes {
            if let Ok(index) = self.nodes.binary_search(node) {
                change(&mut self.now[index]);
            }
        }
    }

    fn stop(&mut self, nodes: &[u32]) {
        self.change(nodes, |cell| {
            *cell = Cell {
                side: cell.side,
                ..Cell::default()
            };
        });
    }

    /// The recorded node does not see others while its corosync is down.
    fn unseen(&mut self) {
        self.now.fill(Cell {
            quorum: State::Unseen,
            ..Cell::default()
        });
    }

    fn quorum(&mut self, at: Duration, nodes: &[u32], quorate: bool, votes: (u32, u32)) {
        let before = self.now.clone();
        let starts = |(node, cell): (&u32, &Cell)| {
            nodes.contains(node) && cell.quorum == State::NotQuorate && cell.votes.is_none()
        };
        let starts = self.nodes.iter().zip(&before).any(starts) && !quorate;
        let quorum = if quorate {
            State::Quorate
        } else {
            State::NotQuorate
        };
        self.change(nodes, |cell| {
            (cell.quorum, cell.votes) = (quorum, Some(votes));
        });
        if starts {
            // Adds its votes to the row that says so.
            self.row(at, Kind::Cluster, nodes, LogEvent::Started.to_string());
        } else if self.now != before {
            let (votes, expected) = votes;
            let text = format!("{}, {votes} of {expected} votes", quorum.text());
            self.row(at, Kind::Quorum, nodes, text);
        }
    }

    /// Applies the recorded node's view of the cluster.
    fn view(&mut self, at: Duration, view: &View) {
        for (node, cell) in self.nodes.iter().zip(&mut self.now) {
            if !view.members.contains(node) {
                *cell = Cell {
                    quorum: State::Unseen,
                    ..Cell::default()
                };
            }
        }
        let votes = (view.votes, view.expected);
        self.quorum(at, &view.members, view.quorate, votes);
    }

    /// The sides of a partition, each ascending; nodes that are not named form one more.
    fn sides(&self, groups: &[Vec<u32>]) -> Vec<Vec<u32>> {
        let mut sides = groups.to_vec();
        sides.iter_mut().for_each(|side| side.sort_unstable());
        let named: BTreeSet<u32> = groups.iter().flatten().copied().collect();
        let nodes = self.nodes.iter().copied();
        let others: Vec<u32> = nodes.filter(|node| !named.contains(node)).collect();
        sides.extend((!others.is_empty()).then_some(others));
        sides
    }

    /// What a program did or received, as verb and object; `None` for other events.
    fn action(
        &mut self,
        at: Duration,
        node: u32,
        event: &LogEvent,
    ) -> Option<(&'static str, String)> {
        let clients = &mut self.clients;
        Some(match event {
            // What a program reads by iteration, and the end of it.
            LogEvent::Request { request, .. } if request.starts_with("cmap_iter") => return None,
            LogEvent::Reply { reply, .. } if reply == "CS_ERR_NO_SECTIONS" => return None,
            LogEvent::ClientConnected { client, service } => {
                clients.insert((node, *client), at);
                ("connects to", service.to_string())
            }
            LogEvent::ClientDisconnected { client } => {
                clients.remove(&(node, *client))?;
                ("disconnects", String::new())
            }
            LogEvent::Request { client, request } => {
                *clients.get_mut(&(node, *client))? = at;
                ("calls", function(request))
            }
            LogEvent::Reply { client, reply } => {
                let waited = at - *clients.get(&(node, *client))?;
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
                clients.get(&(node, *client))?;
                ("receives", received(notification))
            }
            _ => return None,
        })
    }

    /// Adds an action to the last ones on its node, unless the cluster has changed since.
    fn program(&mut self, at: Duration, node: u32, verb: &'static str, object: String) {
        let last = self.recent(at, |row| row.kind == Kind::Program && row.nodes == [node]);
        let mut actions = last.map_or_else(Vec::new, |last| self.rows.remove(last).actions);
        match actions.last_mut().filter(|action| action.verb == verb) {
            None => actions.push(Action {
                verb,
                objects: vec![object],
            }),
            Some(action) if verb != "receives" && action.objects.contains(&object) => {}
            Some(action) => action.objects.push(object),
        }
        self.row(at, Kind::Program, &[node], String::new());
        if let Some(row) = self.rows.last_mut() {
            row.actions = actions;
        }
    }

    /// The last matching row of this moment and since the last operation on the cluster.
    fn recent(&self, at: Duration, matches: impl Fn(&Row) -> bool) -> Option<usize> {
        let rows = self.rows.iter().enumerate().rev();
        let mut recent = rows.take_while(|(_, row)| at - row.at < MOMENT);
        let found = recent
            .find(|(_, row)| matches(row) || !matches!(row.kind, Kind::Quorum | Kind::Program));
        found
            .filter(|(_, row)| matches(row))
            .map(|(index, _)| index)
    }

    /// Adds a row; the same change of several nodes is one.
    fn row(&mut self, at: Duration, kind: Kind, nodes: &[u32], text: String) {
        let same = |row: &Row| {
            kind != Kind::Program && row.kind == kind && row.text == text && !nodes.is_empty()
        };
        let Some(first) = self.recent(at, same) else {
            self.rows.push(Row {
                at,
                kind,
                nodes: nodes.to_vec(),
                text,
                actions: Vec::new(),
                repeated: None,
                cells: self.now.clone(),
            });
            return;
        };
        join(&mut self.rows[first].nodes, nodes);
        for (index, node) in self.nodes.iter().enumerate() {
            if nodes.contains(node) {
                let rows = self.rows[first..].iter_mut();
                rows.for_each(|row| row.cells[index] = self.now[index]);
            }
        }
    }

    /// Joins rows of programs that did the same, between two changes of the cluster.
    fn join_repeated(&mut self) {
        let mut rows: Vec<Row> = Vec::new();
        // The last row with these nodes and actions since the change.
        let mut last: HashMap<(Vec<u32>, Vec<Action>), usize> = HashMap::new();
        for row in std::mem::take(&mut self.rows) {
            if row.kind != Kind::Program {
                last = HashMap::new();
                rows.push(row);
                continue;
            }
            let recent = rows.iter().enumerate().rev();
            let mut recent = recent.take_while(|(_, before)| {
                before.kind == Kind::Program && row.at - before.at < MOMENT
            });
            let key = (row.nodes.clone(), row.actions);
            let together = recent
                .find(|(_, before)| before.actions == key.1)
                .map(|(index, _)| index);
            let repeated = || {
                last.get(&key)
                    .copied()
                    .filter(|index| rows[*index].nodes == key.0)
            };
            match together.or_else(repeated).map(|index| &mut rows[index]) {
                Some(same) if same.nodes == row.nodes => {
                    let (times, _) = same.repeated.unwrap_or((1, same.at));
                    same.repeated = Some((times + 1, row.at));
                }
                Some(same) => join(&mut same.nodes, &row.nodes),
                None => {
                    let actions = key.1.clone();
                    last.insert(key, rows.len());
                    rows.push(Row { actions, ..row });
                }
            }
        }
        self.rows = rows;
    }

    /// Joins nodes with the same history.
    fn finish(self, title: String) -> Timeline {
        let mut rows = self.rows;
        let mut columns: Vec<(Vec<Cell>, Vec<u32>)> = Vec::new();
        for (index, node) in self.nodes.into_iter().enumerate() {
            let history: Vec<Cell> = rows.iter().map(|row| row.cells[index]).collect();
            match columns.iter_mut().find(|(other, _)| *other == history) {
                Some((_, nodes)) => nodes.push(node),
                None => columns.push((history, vec![node])),
            }
        }
        columns.sort_by_cached_key(|(history, _)| {
            let sides = history.iter().map(|cell| cell.side);
            sides.collect::<Vec<_>>()
        });
        for (number, row) in rows.iter_mut().enumerate() {
            row.cells = columns.iter().map(|(history, _)| history[number]).collect();
        }
        Timeline {
            title,
            columns: columns.into_iter().map(|(_, nodes)| nodes).collect(),
            rows,
        }
    }
}

/// Adds nodes to a sorted list.
fn join(list: &mut Vec<u32>, nodes: &[u32]) {
    list.extend(nodes);
    list.sort_unstable();
    list.dedup();
}

/// A request without the arguments of functions that only read.
fn function(request: &str) -> String {
    let name = request.split(' ').next().unwrap_or_default();
    let reads = ["get", "iter", "track"]
        .iter()
        .any(|word| name.contains(word));
    if reads { name } else { request }.to_owned()
}

/// An event of votequorum in words; other events as they are.
fn received(notification: &str) -> String {
    let (event, text) = notification.split_once(' ').unwrap_or((notification, ""));
    match event {
        "quorum" if text.starts_with('1') => "quorate".to_owned(),
        "quorum" if text.starts_with('0') => "not quorate".to_owned(),
        "expected" => format!("expected votes {text}"),
        "nodelist" => {
            let (_, members) = text.split_once(": ").unwrap_or_default();
            let members = members.split(' ').filter_map(|id| id.parse().ok());
            format!("members {}", ranges(&members.collect::<Vec<_>>()))
        }
        _ => notification.to_owned(),
    }
}

/// The text of an event that concerns nodes or the cluster; `None` for details.
fn event_text(event: &LogEvent) -> Option<String> {
    match event {
        LogEvent::Multicast { message } if message.starts_with("set ") => Some(message.clone()),
        LogEvent::Violation { text } => Some(format!("violation: {text}")),
        LogEvent::Reload => Some("configuration reloaded".to_owned()),
        LogEvent::Ring { .. }
        | LogEvent::Log { .. }
        | LogEvent::Configured { .. }
        | LogEvent::ServiceEvent { .. } => None,
        detail if detail.is_detail() => None,
        other => Some(other.to_string()),
    }
}
