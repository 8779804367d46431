//! Judges the lines of `witness.c`: checks virtual synchrony, and sums up what each step has shown to each node.

use std::assert_matches;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;

use indoc::formatdoc;
use quorate_cluster::synchrony::{Checker, Error};
use quorate_engine::{NodeId, RingId};
use quorate_scenario::log::{LogEvent, Record};
use quorate_scenario::{Operation, Scenario};
use quorate_testkit::Shell;

/// The check that ends a step. On a busy machine, a witness may need longer than `settle` to join. The wait ends before
/// the 10 s that a check may take, because a node that a reload has added has no witness, and a paused one keeps its file.
const MARK: &str = "end=$(($(date +%s) + 7)); \
    while ls $QUORATE_SHARED_DIR | grep -q incomplete && test $(date +%s) -lt $end; do sleep 0.2; done";

/// The nodes on which a program starts. A node that a reload adds needs a `power_on` for that.
fn nodes_with_programs(directory: &Shell, scenario: &str) -> Vec<u32> {
    let read = |name: &str| fs::read(directory.path(name)).map_err(|error| error.to_string());
    let scenario = Scenario::parse("test.toml", scenario, &read).expect("the scenario is valid");
    let starts = |node: &NodeId| {
        let gets_power = |operation: &Operation| matches!(operation, Operation::PowerOn(nodes) if nodes.contains(node));
        scenario.config.node(*node).is_some() || scenario.operations().any(gets_power)
    };
    let nodes = scenario.nodes().into_iter().filter(starts);
    nodes.map(|node| node.0).collect()
}

/// The scenario with its witnesses, and a mark before the first step and after each.
pub(super) fn added_to(directory: &Shell, scenario: &str) -> String {
    let nodes = nodes_with_programs(directory, scenario);
    let marked = formatdoc! {"
        [[step]]
        check = '{MARK}'
    "};
    let steps = scenario.replace("[[step]]\n", &marked);
    let steps = steps.replacen("[[step]]\n", &format!("{marked}[[step]]\n"), 1);
    formatdoc! {"
        settle = '1s'
        {steps}
        [[program]]
        command = ['./witness']
        nodes = {nodes:?}
    "}
}

/// A line for each step and node that has received a change.
///
/// Real nodes may reach their last ring by way of others, so the nodes that joined and left are those of all of a step's rings.
pub(super) fn summary(log: &[Record]) -> Result<String, Error> {
    let (mut checker, mut text, mut step) = (Checker::default(), String::new(), 0);
    let mut groups = BTreeMap::<u32, Group>::new();
    let mut changes = BTreeMap::<u32, Changes>::new();
    let is_mark = |record: &Record| matches!(&record.event, LogEvent::Check { check, .. } if check.contains(MARK));
    // Afterwards the witnesses are ended.
    let end = log.iter().rposition(is_mark).expect("it has a mark");
    for record in &log[..=end] {
        if let (Some(NodeId(node)), LogEvent::Output { text, program }) =
            (record.node, &record.event)
        {
            if program == "syslog" {
                continue;
            }
            let words = Vec::from_iter(text.split(' '));
            changes.entry(node).or_default().add(&words);
            let group = groups.entry(node).or_default();
            group.report(&mut checker, node, &words)?;
        } else if is_mark(record) {
            for (node, changes) in &mut changes {
                if let Some(changes) = changes.end_step() {
                    writeln!(text, "step {step}, node {node}: {changes}").expect("a string grows");
                }
            }
            step += 1;
        }
    }
    assert!(groups.values().all(|group| group.messages > 0), "{text}");
    Ok(text)
}

fn nodes(list: &str) -> BTreeSet<u32> {
    let ids = list.split_terminator(',');
    ids.map(|id| id.parse().expect("a node id")).collect()
}

/// A witness's group. Its messages start and end with its membership, so the checker gets each of its views as a ring.
#[derive(Default)]
struct Group {
    ring: Option<RingId>,
    members: BTreeSet<u32>,
    stayed: BTreeSet<u32>,
    messages: usize,
}

impl Group {
    /// The views of a ring are numbered by their size: processes join after a start, and leave as their corosync stops.
    const VIEWS: u64 = 100;

    fn report(&mut self, checker: &mut Checker, node: u32, words: &[&str]) -> Result<(), Error> {
        let number = |word: &str| word.parse::<u64>().expect("a number");
        let view = match *words {
            ["connected"] => {
                checker.stopped(node);
                *self = Self {
                    messages: self.messages,
                    ..Self::default()
                };
                None
            }
            ["message", sender, message] => {
                self.messages += 1;
                return checker.message(node, number(sender) as u32, number(message));
            }
            ["group", members, _, left, cause] => {
                self.members = nodes(members);
                self.stayed = &self.stayed - &nodes(left);
                let size = self.members.len() as u64;
                match (cause, left) {
                    // The ring follows.
                    ("node", _) => None,
                    (_, "") => Some(size),
                    _ => Some(Self::VIEWS - 1 - size),
                }
            }
            ["ring", representative, seq] => {
                let (node, seq) = (NodeId(number(representative) as u32), number(seq));
                self.ring = Some(RingId { node, seq });
                Some(self.members.len() as u64)
            }
            _ => None,
        };
        // The first ring comes with any process's join, so it may precede the first view.
        let view = view.filter(|_| self.members.contains(&node));
        let (Some(view), Some(ring)) = (view, self.ring) else {
            return Ok(());
        };
        let seq = ring.seq * Self::VIEWS + view;
        let stayed = std::mem::replace(&mut self.stayed, self.members.clone());
        let [members, stayed] = [&self.members, &stayed].map(|set| Vec::from_iter(set.clone()));
        checker.ring(node, RingId { seq, ..ring }, &members, &stayed)
    }
}

/// What a witness has received during one step.
#[derive(Default)]
struct Changes {
    /// Each connection (true) and disconnection.
    connections: Vec<bool>,
    quorate: Option<bool>,
    /// Its last state before the step.
    was_quorate: Option<bool>,
    /// The last members, and all that joined and left, by event.
    lists: BTreeMap<String, [BTreeSet<u32>; 3]>,
}

impl Changes {
    fn add(&mut self, words: &[&str]) {
        match *words {
            [word @ ("connected" | "disconnected")] => {
                self.connections.push(word == "connected");
                self.lists.clear();
            }
            ["quorate", value] => self.quorate = Some(value == "1"),
            [event @ ("group" | "nodelist"), members, joined, left, ..] => {
                let lists = self.lists.entry(event.to_owned()).or_default();
                let before = std::mem::replace(&mut lists[0], nodes(members));
                // A node that stops while it joins is reported by the services that have synchronized by then, and cpg
                // may report that its process has left before it reports the join.
                for &node in nodes(left).intersection(&before) {
                    if !lists[1].remove(&node) {
                        lists[2].insert(node);
                    }
                }
                lists[1].extend(nodes(joined));
            }
            _ => {}
        }
    }

    /// Describes the step, and keeps what the next one starts from.
    fn end_step(&mut self) -> Option<String> {
        let text = self.describe();
        self.connections.clear();
        self.was_quorate = self.quorate.take().or(self.was_quorate);
        for [_, joined, left] in self.lists.values_mut() {
            joined.clear();
            left.clear();
        }
        text
    }

    fn describe(&self) -> Option<String> {
        match self.connections[..] {
            // Whether it reaches a corosync that starts and stops within the step is a race.
            [true, .., false] => return None,
            [.., false] => return Some("disconnected".to_owned()),
            _ => {}
        }
        let list = |(event, [members, joined, left]): (&String, &[BTreeSet<u32>; 3])| {
            match self.connections.last() {
                // Whether it connects before or after its node has joined the others is a race.
                Some(_) => Some(format!("{event} {members:?} after connecting")),
                None if joined.is_empty() && left.is_empty() => None,
                None => Some(format!(
                    "{event} {members:?}, joined {joined:?}, left {left:?}"
                )),
            }
        };
        let mut parts = Vec::from_iter(self.lists.iter().filter_map(list));
        let has_changed = |_: &bool| !parts.is_empty() || self.quorate != self.was_quorate;
        let quorate = self.quorate.filter(has_changed);
        parts.extend(quorate.map(|quorate| format!("quorate {quorate}")));
        (!parts.is_empty()).then(|| parts.join("; "))
    }
}

/// The judge itself: two nodes that stay together, and then the same with a message that one of them misses.
#[quorate_testkit::test]
fn missed_message_is_detected() {
    let judge = |second: &str| {
        let lines = |node, lines: String| {
            let record = move |text: &str| Record {
                at: std::time::Duration::ZERO,
                node: Some(NodeId(node)),
                event: match text {
                    "mark" => LogEvent::Check {
                        check: MARK.to_owned(),
                        failure: None,
                        output: None,
                    },
                    _ => LogEvent::Output {
                        program: "witness".to_owned(),
                        text: text.to_owned(),
                    },
                },
            };
            Vec::from_iter(lines.split(';').map(record))
        };
        let start = "connected;group 1, 1,  process;ring 1 8;group 1,2, 2,  process";
        let end = "message 2 1;ring 1 12;mark";
        let log = [
            lines(1, format!("{start};message 1 1;{end}")),
            lines(
                2,
                format!("connected;group 1,2, 2,  process;ring 1 8;{second}{end}"),
            ),
        ];
        summary(&log.concat())
    };
    assert!(judge("message 1 1;").is_ok());
    assert_matches!(judge(""), Err(Error::Atomicity { .. }));
}

/// The lines of `passing` are those of a real node 1, while a node 3 with an older file joins and stops.
#[quorate_testkit::test]
fn passing_states_are_left_out() {
    let mut changes = Changes::default();
    let mut step = |lines: &str| {
        for line in lines.split(';') {
            changes.add(&Vec::from_iter(line.split(' ')));
        }
        changes.end_step()
    };
    step("connected;group 1,2, 1,  process");
    let passing = "group 1,2,  3, process;group 1,2,3, 3,  node;group 1,2,  3, node";
    assert_eq!(step(passing), None);
    assert_eq!(
        step("group 1,  2, node").as_deref(),
        Some("group {1}, joined {}, left {2}")
    );
    assert_eq!(step("disconnected").as_deref(), Some("disconnected"));
    assert_eq!(step("connected;group 1, 1,  process;disconnected"), None);
}
