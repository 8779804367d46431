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

/// How often each order occurs with this number of seeds.
fn orders(nodes: usize, seeds: u64) -> BTreeMap<Vec<u32>, usize> {
    let mut orders = BTreeMap::new();
    for seed in 0..seeds {
        let config = config(&vec![1; nodes], &[]);
        let mut cluster = Cluster::new(config, Compat::default(), seed);
        cluster.start_all().unwrap();
        cluster.run_until_idle();
        *orders.entry(senders(&cluster)).or_default() += 1;
    }
    orders
}

/// The second node sends first on a new ring, and each phase starts one node earlier than the one
/// before. votequorum's is the fifth.
#[test]
fn token_order_without_delay_is_most_frequent() {
    let orders = orders(3, rounds(3000) as u64);
    for first in [2, 3] {
        assert!(orders.keys().any(|order| order[0] == first), "{orders:?}");
    }
    let most = orders.iter().max_by_key(|(_, times)| **times);
    assert_eq!(most.map(|(order, _)| &order[..]), Some(&[1, 2, 3][..]));
    // A delayed node sends after those that follow it.
    assert!(orders.contains_key(&vec![1, 3, 2]), "{orders:?}");
}

#[test]
fn token_order_is_deterministic() {
    assert_eq!(orders(4, 50), orders(4, 50));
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
        ring(700, 17, &[2, 3]),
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
