//! The rings that formed in a real cluster, read from its daemons' logs.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quorate_cluster::RecordedRing;
use quorate_engine::{NodeId, RingId};
use serde::{Deserialize, Serialize};

/// A ring as it formed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Ring {
    /// Milliseconds since the start of the operation.
    after: u64,
    /// The id in corosync's format: representative, hexadecimal sequence number.
    id: String,
    members: Vec<u32>,
    /// Members in the order of their messages in votequorum's sync phase.
    senders: Vec<u32>,
    /// Number of these messages that a late member had received when it ran the phase.
    received: BTreeMap<u32, usize>,
    /// Whether the phase was completed.
    synchronized: bool,
    /// Members of the ring before that still sent there after a reload that removed a node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    senders_before: Vec<u32>,
    /// Whether votes arrived before the sync phase. They were still queued when the previous ring broke in its own sync
    /// phase. A replay cannot break a ring at that point.
    #[serde(skip)]
    pub(crate) has_late_votes: bool,
}

impl Ring {
    pub(crate) fn to_replay(&self) -> RecordedRing {
        let ids = |nodes: &[u32]| nodes.iter().copied().map(NodeId).collect();
        let (node, seq) = self.id.split_once('.').expect("NODE.SEQUENCE");
        RecordedRing {
            after: Duration::from_millis(self.after),
            id: RingId {
                node: NodeId(node.parse().expect("a number")),
                seq: u64::from_str_radix(seq, 16).expect("hexadecimal digits"),
            },
            members: ids(&self.members),
            senders: ids(&self.senders),
            received: self
                .received
                .iter()
                .map(|(&node, &n)| (NodeId(node), n))
                .collect(),
            synchronized: self.synchronized,
            senders_before: ids(&self.senders_before),
        }
    }
}

const DAY: u64 = 24 * 60 * 60 * 1000;

/// Milliseconds since midnight UTC.
pub(crate) fn time_of_day() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    let since = since.expect("a clock that is not before 1970");
    u64::try_from(since.as_millis()).expect("it fits") % DAY
}

/// The time of a line such as `Nov 22 00:16:44.782 notice  [QUORUM] …`.
fn time_of(line: &str) -> Option<u64> {
    let time = line.split_whitespace().nth(2)?;
    let (clock, millis) = time.split_once('.')?;
    let mut seconds = 0;
    for part in clock.split(':') {
        seconds = seconds * 60 + part.parse::<u64>().ok()?;
    }
    Some(seconds * 1000 + millis.parse::<u64>().ok()?)
}

/// The rings that the daemons logged since a time of day, in the order in which they formed. `logs` begins
/// with node 1.
pub(crate) fn rings_in<'a>(logs: impl Iterator<Item = &'a str>, since: u64) -> Vec<Ring> {
    let mut rings: BTreeMap<String, Ring> = BTreeMap::new();
    let of_nodes = (1..).zip(logs);
    for ring in of_nodes.flat_map(|(node, log)| rings_of_node(node, log, since)) {
        match rings.get_mut(&ring.id) {
            None => drop(rings.insert(ring.id.clone(), ring)),
            Some(known) => {
                known.after = known.after.min(ring.after);
                known.synchronized |= ring.synchronized;
                known.has_late_votes |= ring.has_late_votes;
                known.received.extend(ring.received);
                if ring.senders.len() > known.senders.len() {
                    known.senders = ring.senders;
                }
            }
        }
    }
    let mut rings: Vec<Ring> = rings.into_values().collect();
    rings.sort_by_key(|ring| ring.after);
    rings
}

fn rings_of_node(node: u32, log: &str, since: u64) -> Vec<Ring> {
    let mut rings: Vec<Ring> = Vec::new();
    let mut members = Vec::new();
    let mut in_turn = false;
    let mut took_part = false;
    let mut reloaded = false;
    let mut senders_before = Vec::new();
    for line in log.lines() {
        if let Some((_, list)) = line.split_once("Sync members[") {
            let (_, list) = list.split_once(':').unwrap_or_default();
            let ids = list.split_whitespace().map(str::parse);
            members = ids.collect::<Result<_, _>>().expect("a list of node ids");
            in_turn = false;
        } else if let Some((_, id)) = line.split_once("A new membership (") {
            let (id, _) = id.split_once(')').expect("a ring id");
            let at = time_of(line).expect("every line has its time");
            // The daemon's clock may be some milliseconds behind.
            let after = (at + DAY - since) % DAY;
            rings.push(Ring {
                after: if after > DAY / 2 { 0 } else { after },
                id: id.to_owned(),
                members: std::mem::take(&mut members),
                senders: Vec::new(),
                received: BTreeMap::new(),
                synchronized: false,
                senders_before: std::mem::take(&mut senders_before),
                has_late_votes: false,
            });
            reloaded = false;
        } else if line.contains("Config reload requested") {
            reloaded = true;
        } else if line.contains("enter sync process") {
            in_turn = true;
            took_part = false;
        } else if line.contains("Sending nodelist callback") {
            // During the sync phase this marks the node's own turn. Later it answers a client.
            let ring = rings.last_mut().filter(|_| in_turn && !took_part);
            if let Some(ring) = ring.filter(|ring| !ring.senders.is_empty()) {
                ring.received.insert(node, ring.senders.len());
            }
            took_part = in_turn;
        } else if line.contains("Committing synchronization for corosync vote quorum") {
            in_turn = false;
            if let Some(ring) = rings.last_mut() {
                ring.synchronized = true;
            }
        } else if let Some((_, node)) = line.split_once("got nodeinfo message from cluster node ") {
            let sender = node.trim().parse().expect("a node id");
            if reloaded && !senders_before.contains(&sender) {
                senders_before.push(sender);
            }
            let Some(ring) = rings.last_mut() else {
                continue;
            };
            if in_turn && !ring.senders.contains(&sender) {
                ring.senders.push(sender);
            }
            // A node's first ring, in which it is alone, always delivers the votes that it has sent at its start.
            ring.has_late_votes |= !in_turn && !ring.synchronized && ring.members.len() > 1;
        }
    }
    rings
}

/// The log is that of node 1 on a busy machine. Ring 1.9 broke before either member could send its votes.
#[quorate_testkit::test]
fn votes_of_broken_ring_are_recognized() {
    let rings = rings_in([include_str!("late_votes.log")].into_iter(), 0);
    let late = Vec::from_iter(rings.iter().map(|ring| (&*ring.id, ring.has_late_votes)));
    assert_eq!(late, [("1.5", false), ("1.9", false), ("1.d", true)]);
}
