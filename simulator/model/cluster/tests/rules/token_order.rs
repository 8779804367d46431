//! The order of senders on a ring, and recorded rings.

use std::collections::BTreeMap;

use quorate_cluster::{Cluster, RecordedRing};
use quorate_engine::{Compat, NodeId, RingId};
use quorate_scenario::log::LogEvent;
use quorate_testkit::random::rounds;

use crate::{config, ids, ms, view};

/// The senders of votequorum's phase in the last synchronization.
fn senders(cluster: &Cluster) -> Vec<u32> {
    let mut senders = Vec::new();
    for record in cluster.log() {
        match (&record.event, record.node) {
            (LogEvent::Ring { .. }, _) => senders.clear(),
            (LogEvent::Multicast { .. }, Some(node)) if !senders.contains(&node.0) => {
                senders.push(node.0);
            }
            _ => {}
        }
    }
    senders
}

/// The order of the senders in a new cluster.
fn order(nodes: usize, seed: u64) -> Vec<u32> {
    let mut cluster = Cluster::new(config(&vec![1; nodes], &[]), Compat::default(), seed);
    cluster.start_all().unwrap();
    cluster.run_until_idle();
    senders(&cluster)
}

fn orders_of_three_nodes() -> impl Iterator<Item = Vec<u32>> {
    (0..rounds(3000) as u64).map(|seed| order(3, seed))
}

/// Without a delay, the five phases of a synchronization begin with the nodes 2, 1, 3, 2 and 1.
/// votequorum's phase is the last.
#[test]
fn order_without_delay_is_most_frequent() {
    let mut counts: BTreeMap<_, u32> = BTreeMap::new();
    for order in orders_of_three_nodes() {
        *counts.entry(order).or_default() += 1;
    }
    let most = counts.iter().max_by_key(|(_, count)| **count);
    assert_eq!(most.unwrap().0, &[1, 2, 3], "{counts:?}");
}

#[test]
fn any_node_can_send_first() {
    for first in 1..=3 {
        assert!(orders_of_three_nodes().any(|order| order[0] == first));
    }
}

#[test]
fn delayed_node_sends_after_its_successor() {
    assert!(orders_of_three_nodes().any(|order| order == [1, 3, 2]));
}

#[test]
fn seed_repeats_its_order() {
    for seed in 0..50 {
        assert_eq!(order(4, seed), order(4, seed), "seed {seed}");
    }
}

fn ring(after: u64, seq: u64, members: &[u32]) -> RecordedRing {
    RecordedRing {
        after: ms(after),
        id: RingId {
            node: NodeId(members[0]),
            seq,
        },
        members: ids(members),
        senders: Vec::new(),
        received: BTreeMap::new(),
        synchronized: true,
        senders_before: Vec::new(),
    }
}

#[test]
fn replay_rings_forms_only_recorded_rings() {
    let mut cluster = Cluster::new(config(&[1, 1, 1], &[]), Compat::default(), 1);
    cluster.replay_rings(vec![
        ring(10, 5, &[1]),
        ring(20, 5, &[2]),
        ring(30, 5, &[3]),
        ring(700, 0x11, &[2, 3]),
    ]);
    cluster.start_all().unwrap();
    cluster.run_until(ms(699));
    assert_eq!(view(&cluster, 2).1, [2]);
    cluster.run_until_idle();
    cluster.run_until(ms(60_000));
    assert_eq!(view(&cluster, 1).1, [1], "no merge");
    assert_eq!(view(&cluster, 2).1, [2, 3]);
    assert_eq!(
        cluster.engine(NodeId(3)).unwrap().ring().to_string(),
        "2.11"
    );
}

/// The second ring forms right after the first one, which was synchronized.
#[test]
fn replay_rings_completes_recorded_synchronization() {
    let mut cluster = Cluster::new(config(&[1, 1], &[]), Compat::default(), 1);
    cluster.replay_rings(vec![
        ring(10, 5, &[1]),
        ring(10, 5, &[2]),
        ring(10, 9, &[1, 2]),
    ]);
    cluster.start_all().unwrap();
    cluster.run_until_idle();
    let log: Vec<String> = cluster.log().iter().map(ToString::to_string).collect();
    let together = log.iter().position(|line| line.contains("ring 1.9"));
    let before = &log[..together.expect("it forms")];
    let alone = before.iter().filter(|line| line.contains("1 members"));
    assert_eq!(alone.count(), 2, "both have synchronized: {log:#?}");
    assert_eq!(view(&cluster, 1).1, [1, 2]);
}
