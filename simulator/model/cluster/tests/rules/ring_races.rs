//! What the seed decides when a ring breaks, and what it can't change.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use proptest::collection::vec;
use proptest::prelude::*;
use quorate_cluster::{Cluster, OutputKind};
use quorate_conf::ClusterConfig;
use quorate_engine::{ClientId, Compat, NodeId};
use quorate_proto::cpg::{Event, Request};
use quorate_scenario::DaemonState;
use quorate_scenario::log::LogEvent;
use quorate_testkit::random::rounds;

use crate::histories::{Op, apply, op, restore};
use crate::restarts::with_transport;
use crate::{config, ids, ms, split, view};

fn started(nodes: usize, seed: u64, has_ring_races: bool) -> Cluster {
    started_with(config(&vec![1; nodes], &[]), seed, has_ring_races)
}

pub(crate) fn started_with(config: ClusterConfig, seed: u64, has_ring_races: bool) -> Cluster {
    let mut cluster = Cluster::new(config, Compat::default(), seed);
    cluster.set_ring_races(has_ring_races);
    cluster.start_all().unwrap();
    cluster.run_until_idle();
    cluster.take_log();
    cluster
}

/// The time and the members of the rings in the log.
fn rings(cluster: &Cluster) -> Vec<(Duration, Vec<u32>)> {
    let rings = cluster
        .log()
        .iter()
        .filter_map(|record| match &record.event {
            LogEvent::Ring { members, .. } => Some((record.at, members.clone())),
            _ => None,
        });
    rings.collect()
}

/// A cpg member on every running node.
struct Group {
    cluster: Cluster,
    clients: BTreeMap<NodeId, ClientId>,
    sent: u32,
    /// The senders and numbers of the messages that each node's members have received.
    received: BTreeMap<u32, Vec<(u32, u32)>>,
}

impl Group {
    fn new(cluster: Cluster) -> Self {
        let (clients, received) = Default::default();
        let mut group = Group {
            cluster,
            clients,
            sent: 0,
            received,
        };
        group.send_and_wait(ms(100));
        group
    }

    /// Every member multicasts, or joins if it is new.
    fn send_and_wait(&mut self, time: Duration) {
        for node in self.cluster.nodes().collect::<Vec<_>>() {
            self.cluster.subscribe(node).unwrap();
            if self.cluster.daemon_state(node) != Some(DaemonState::Up) {
                continue;
            }
            self.sent += 1;
            let mcast = Request::Mcast {
                guarantee: 2,
                data: &self.sent.to_ne_bytes(),
            };
            let client = self.clients.get(&node);
            if client.is_none_or(|&client| self.cluster.request_cpg(client, &mcast).is_err()) {
                let client = self.cluster.connect_cpg(node).unwrap();
                let join = Request::Join {
                    group: b"g",
                    pid: self.sent,
                    flags: 0,
                };
                self.cluster.request_cpg(client, &join).unwrap();
                self.clients.insert(node, client);
            }
        }
        self.cluster.run_until(self.cluster.now() + time);
        self.collect();
    }

    fn collect(&mut self) {
        for output in self.cluster.take_outputs() {
            let OutputKind::Event { message, .. } = output.kind else {
                continue;
            };
            if let Some(Event::Deliver { nodeid, data, .. }) = Event::decode(&message).unwrap() {
                let number = u32::from_ne_bytes(data.try_into().unwrap());
                self.received
                    .entry(output.node.0)
                    .or_default()
                    .push((nodeid, number));
            }
        }
    }

    fn only_on(&self, node: u32, other: u32) -> Vec<(u32, u32)> {
        let messages = self.received[&node].iter().copied();
        messages
            .filter(|message| !self.received[&other].contains(message))
            .collect()
    }
}

/// Breaks a ring of three under traffic, and stops long before the token timeout.
fn broken_under_traffic(seed: u64, has_ring_races: bool, fail: fn(&mut Cluster)) -> Group {
    let mut group = Group::new(started(3, seed, has_ring_races));
    (0..20).for_each(|_| group.send_and_wait(ms(1)));
    fail(&mut group.cluster);
    (0..300).for_each(|_| group.send_and_wait(ms(1)));
    group.cluster.run_until(group.cluster.now() + ms(100));
    group.collect();
    assert_eq!(group.received[&1], group.received[&2], "seed {seed}");
    assert_eq!(group.cluster.violations(), []);
    group
}

#[test]
fn partition_seed_decides_which_side_gets_last_messages() {
    let outcomes = |has_ring_races| {
        BTreeSet::from_iter((0..60).map(|seed| {
            let cut = |cluster: &mut Cluster| cluster.partition(&[ids(&[3])]).unwrap();
            let group = broken_under_traffic(seed, has_ring_races, cut);
            [(1, 3), (3, 1)].map(|(node, other)| !group.only_on(node, other).is_empty())
        }))
    };
    assert_eq!(outcomes(false), [[false, false]].into());
    assert_eq!(
        outcomes(true),
        [[false, false], [true, false], [false, true]].into()
    );
}

#[test]
fn power_off_sender_may_be_alone_with_its_last_message() {
    let alone = |has_ring_races| {
        BTreeSet::from_iter((0..rounds(100) as u64).map(|seed| {
            let off = |cluster: &mut Cluster| cluster.power_off(NodeId(3)).unwrap();
            let mut group = broken_under_traffic(seed, has_ring_races, off);
            group.cluster.run_until_idle();
            group.collect();
            group.only_on(3, 1).iter().any(|(sender, _)| *sender == 3)
        }))
    };
    assert_eq!(alone(false), [false].into());
    assert_eq!(alone(true), [false, true].into());
}

#[test]
fn leave_loses_no_message_of_the_leaving_node() {
    for seed in 0..rounds(50) as u64 {
        let group = broken_under_traffic(seed, true, |cluster| cluster.leave(NodeId(3)).unwrap());
        assert_eq!(group.only_on(3, 1), [], "seed {seed}");
    }
}

#[test]
fn partition_either_side_may_notice_first() {
    let first = BTreeSet::from_iter((0..30).map(|seed| {
        let mut cluster = started(3, seed, true);
        let timing = cluster.config().timing();
        let latest = cluster.now() + timing.token + timing.consensus;
        split(&mut cluster, &[&[3]]);
        let [(one, members), (other, _)] = &rings(&cluster)[..] else {
            panic!("two rings form");
        };
        assert!(latest - timing.hold <= *one && one < other && *other <= latest);
        members.clone()
    }));
    assert_eq!(first, [vec![1, 2], vec![3]].into());
}

#[test]
fn heal_may_form_intermediate_rings() {
    let first = |has_ring_races| {
        BTreeSet::from_iter((0..150).map(|seed| {
            let mut cluster = started(3, seed, has_ring_races);
            split(&mut cluster, &[&[1], &[2]]);
            cluster.take_log();
            crate::heal(&mut cluster);
            assert_eq!(view(&cluster, 3).1, [1, 2, 3]);
            rings(&cluster).remove(0).1
        }))
    };
    assert_eq!(first(false), [vec![1, 2, 3]].into());
    assert_eq!(
        first(true),
        [vec![1, 2], vec![1, 3], vec![2, 3], vec![1, 2, 3]].into()
    );
}

/// With a token timeout of 1 s and a consensus timeout of 1.2 s, node 3 of a real cluster dropped
/// node 2 after 2.1 to 3.7 s, and node 1 first formed a ring of its own.
#[test]
fn resume_with_stale_ring_does_not_hasten_a_drop() {
    let mut first = BTreeSet::new();
    for seed in 0..20 {
        let mut cluster = started(3, seed, seed > 0);
        cluster.pause(NodeId(1)).unwrap();
        cluster.run_until_idle();
        cluster.take_log();
        let (cut, timing) = (cluster.now(), cluster.config().timing());
        cluster.partition(&[ids(&[1, 3]), ids(&[2])]).unwrap();
        cluster.run_until(cut + ms(1));
        cluster.resume(NodeId(1)).unwrap();
        cluster.run_until(cut + timing.token + timing.consensus - timing.hold);
        assert_eq!(view(&cluster, 3).1, [2, 3], "seed {seed}");
        cluster.run_until_idle();
        assert_eq!(view(&cluster, 3).1, [1, 3]);
        first.extend(
            rings(&cluster)
                .into_iter()
                .map(|(_, members)| members)
                .find(|members| members.contains(&1)),
        );
    }
    assert_eq!(first, [vec![1], vec![1, 3]].into());
}

#[test]
fn resume_after_drop_may_form_ring_of_one() {
    let first = |has_ring_races| {
        BTreeSet::from_iter((0..20).map(|seed| {
            let mut cluster = started(3, seed, has_ring_races);
            cluster.pause(NodeId(3)).unwrap();
            cluster.run_until_idle();
            cluster.take_log();
            cluster.resume(NodeId(3)).unwrap();
            cluster.run_until_idle();
            rings(&cluster).remove(0).1
        }))
    };
    assert_eq!(first(false), [vec![1, 2, 3]].into());
    assert_eq!(first(true), [vec![3], vec![1, 2, 3]].into());
}

#[test]
fn progress_counts_over_restarts() {
    let mut group = Group::new(started(3, 1, true));
    let before = group.cluster.progress(NodeId(1));
    assert_eq!(before.deliveries, 3, "one join for each node");
    group.send_and_wait(ms(100));
    group.cluster.restart(NodeId(1)).unwrap();
    group.cluster.run_until_idle();
    let after = group.cluster.progress(NodeId(1));
    assert_eq!(after.deliveries, 6);
    assert_eq!(after.membership_changes, before.membership_changes + 2);
    assert_eq!(after.sync_phases, before.sync_phases + 6);
}

/// Tracks from the outside when nodes last reached each other, to judge when one drops another.
#[derive(Default)]
struct Contacts {
    last: BTreeMap<(u32, u32), Duration>,
    rings: BTreeMap<u32, Vec<u32>>,
    leaving: BTreeSet<u32>,
    /// With knet, nodes that reach each other may still have their links down.
    has_knet: bool,
}

impl Contacts {
    /// Must be called before every operation.
    fn update(&mut self, cluster: &mut Cluster) {
        let consensus = cluster.config().timing().consensus;
        for record in cluster.take_log() {
            let node = record.node.map_or(0, |node| node.0);
            match record.event {
                LogEvent::Started => drop(self.rings.remove(&node)),
                LogEvent::Leaving => drop(self.leaving.insert(node)),
                LogEvent::Ring { members, .. } => {
                    for &node in &members {
                        let old = self.rings.insert(node, members.clone()).unwrap_or_default();
                        let dropped = old
                            .iter()
                            .filter(|m| !members.contains(m) && !self.leaving.contains(m));
                        for &other in dropped {
                            let since = record.at - self.last[&(node, other)];
                            assert!(since >= consensus, "{node} dropped {other} after {since:?}");
                        }
                    }
                }
                _ => {}
            }
        }
        for mut group in cluster.groups() {
            group.retain(|&node| {
                cluster
                    .daemon_state(node)
                    .is_some_and(DaemonState::is_reachable)
            });
            for (one, other) in group
                .iter()
                .flat_map(|one| group.iter().map(move |other| (one.0, other.0)))
            {
                // Links that have just come up may not work yet.
                let is_up =
                    !self.has_knet || cluster.is_idle() || !self.last.contains_key(&(one, other));
                if is_up && self.rings.get(&one) == self.rings.get(&other) {
                    self.last.insert((one, other), cluster.now());
                }
            }
        }
    }
}

/// What happens between two operations.
#[derive(Clone, Debug)]
enum Gap {
    Traffic {
        rounds: u32,
        micros: u64,
    },
    /// Runs until the n-th phase of a synchronization has ended on any node.
    Phases(u64),
}

fn gap() -> impl Strategy<Value = Gap> {
    prop_oneof![
        (0..6u32, 0..600u64).prop_map(|(rounds, micros)| Gap::Traffic { rounds, micros }),
        (1..12u64).prop_map(Gap::Phases),
    ]
}

fn run(nodes: usize, seed: u64, has_ring_races: bool, steps: &[(Op, Gap)]) -> Group {
    let has_knet = seed.is_multiple_of(2);
    let config = with_transport(nodes, if has_knet { "knet" } else { "udpu" }, "");
    let mut group = Group::new(started_with(config, seed, has_ring_races));
    let all: Vec<u32> = (1..).take(nodes).collect();
    let rings = all.iter().map(|&node| (node, all.clone())).collect();
    let mut contacts = Contacts {
        rings,
        has_knet,
        ..Contacts::default()
    };
    let phases = |cluster: &Cluster| {
        cluster
            .nodes()
            .map(|node| cluster.progress(node).sync_phases)
            .sum::<u64>()
    };
    for (op, gap) in steps {
        contacts.update(&mut group.cluster);
        apply(&mut group.cluster, op);
        match *gap {
            Gap::Traffic { rounds, micros } => {
                (0..rounds).for_each(|_| group.send_and_wait(Duration::from_micros(micros)));
            }
            Gap::Phases(count) => {
                let end = phases(&group.cluster) + count;
                while phases(&group.cluster) < end && group.cluster.run_event() {}
            }
        }
    }
    contacts.update(&mut group.cluster);
    restore(&mut group.cluster);
    group.send_and_wait(ms(100));
    group.send_and_wait(ms(100));
    group
}

fn steps(nodes: u32) -> impl Strategy<Value = (usize, Vec<(Op, Gap)>)> {
    (Just(nodes as usize), vec((op(nodes), gap()), 0..25))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(rounds(512) as u32))]

    /// No node drops another early, no invariant is violated, and the group works at the end.
    #[test]
    fn random_history_under_traffic_keeps_all_guarantees(
        (nodes, steps) in (2..=5u32).prop_flat_map(steps),
        seed in any::<u64>(),
        has_ring_races in prop::bool::weighted(0.8),
    ) {
        let group = run(nodes, seed, has_ring_races, &steps);
        prop_assert_eq!(group.cluster.violations(), []);
        let last = BTreeSet::from_iter(group.received.values().map(|all| &all[all.len() - nodes..]));
        prop_assert_eq!((group.received.len(), last.len()), (nodes, 1));
        let senders = BTreeSet::from_iter(last.first().unwrap().iter().map(|(sender, _)| sender));
        prop_assert_eq!(senders.len(), nodes);
    }

    #[test]
    fn random_history_repeats_with_its_seed((nodes, steps) in steps(3), seed in any::<u64>()) {
        let [one, other] = [(); 2].map(|()| run(nodes, seed, true, &steps));
        prop_assert_eq!(one.received, other.received);
        prop_assert_eq!(one.cluster.log(), other.cluster.log());
    }
}
