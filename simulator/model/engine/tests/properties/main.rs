//! Properties of random histories.
//!
//! At most one partition is quorate if expected votes are at least the sum of all votes, for any
//! sequence of starts, crashes, partitions and merges, with or without `wait_for_all`.
//!
//! votequorum does not guarantee this
//! - with `auto_tie_breaker`, even with `wait_for_all`: partitions may remember different lowest
//!   nodes (`rules/tie_breaker.rs` has both cases);
//! - with `two_node`, which relies on fencing;
//! - with `last_man_standing`, `allow_downscale`, or expected votes that an administrator changed or
//!   configured too low;
//! - with a quorum above 255.
//!
//! Under the same conditions all nodes agree on quorum after a merge; with `wait_for_all` only if
//! all nodes are up, because an interrupted synchronization can leave a node waiting.

mod changes;
mod operations;

use changes::{Change, NODES, apply, change};
use operations::{any_config, apply_op, node_list, op};
use proptest::collection::vec;
use proptest::prelude::*;
use quorate_engine::{Compat, Effect, Engine, NodeId, Notification, QuorumConfig, RingId};
use quorate_testkit::engines::Cluster;

/// The rings with at least one quorate node.
fn quorate_rings(cluster: &Cluster) -> Vec<RingId> {
    let mut rings: Vec<_> = cluster
        .nodes()
        .into_iter()
        .filter(|&node| cluster.quorate(node))
        .map(|node| cluster.engine(node).ring())
        .collect();
    rings.sort_unstable_by_key(|ring| (ring.node, ring.seq));
    rings.dedup();
    rings
}

/// Configurations in which no vote counts for two partitions, and the quorum is below 256.
fn exclusive_config() -> impl Strategy<Value = QuorumConfig> {
    let votes = vec(
        prop_oneof![3 => Just(1u32), 2 => 0..5u32, 1 => 0..100u32],
        2..=5,
    );
    (votes, 0..4u32, any::<bool>(), any::<bool>()).prop_map(|(votes, more, explicit, wait)| {
        QuorumConfig {
            expected_votes: explicit.then(|| votes.iter().sum::<u32>() + more),
            wait_for_all: Some(wait),
            nodelist: node_list(&votes),
            ..QuorumConfig::default()
        }
    })
}

fn exclusive_case() -> impl Strategy<Value = (QuorumConfig, Vec<Change>)> {
    exclusive_config().prop_flat_map(|config| {
        let nodes = u32::try_from(config.nodelist.len()).expect("a few nodes");
        (Just(config), vec(change(nodes), 0..30))
    })
}

/// Checks the node order of quorum notifications: others ascending, the local node, the device.
fn check_order(local: u32, events: &[Effect]) {
    for event in events {
        let Effect::Notify {
            notification: Notification::Quorum { nodes, .. },
            ..
        } = event
        else {
            continue;
        };
        let ids: Vec<_> = nodes.iter().map(|entry| entry.node).collect();
        let place = ids
            .iter()
            .position(|&id| id == NodeId(local))
            .expect("the local node");
        assert!(ids[..place].is_sorted(), "{ids:?}");
        assert!(
            ids[place + 1..].iter().all(|&id| id == NodeId::QDEVICE),
            "{ids:?}"
        );
    }
}

proptest! {
    #[test]
    fn exclusive_votes_never_give_two_quorate_partitions((config, changes) in exclusive_case()) {
        let mut cluster = Cluster::of(&config);
        for change in &changes {
            apply(&mut cluster, change, &config);
            if cluster.is_stable() {
                let rings = quorate_rings(&cluster);
                prop_assert!(rings.len() <= 1, "{rings:?} after {change:?}");
            }
        }
    }

    #[test]
    fn merged_partitions_agree_on_quorum((config, changes) in exclusive_case()) {
        let mut cluster = Cluster::of(&config);
        for change in &changes {
            apply(&mut cluster, change, &config);
        }
        cluster.heal();
        let waits = config.wait_for_all == Some(true);
        let up = cluster.nodes();
        for &node in &up {
            let view = |node: u32| {
                let engine = cluster.engine(node);
                let quorate = engine.is_quorate() && !waits;
                (quorate, engine.ring(), engine.members().to_vec())
            };
            prop_assert_eq!(view(node), view(up[0]), "node {} of {:?}", node, &up);
        }
        for entry in &config.nodelist {
            if !cluster.is_up(entry.node.0) {
                cluster.start(entry.node.0, config.clone()).unwrap();
            }
        }
        cluster.heal();
        for entry in &config.nodelist {
            let (expected, total, quorum, quorate) = cluster.votes(entry.node.0);
            prop_assert_eq!(quorate, total >= quorum && (!waits || total == expected));
        }
    }

    /// Also checks for panics, that every request gets one reply, and the order of notifications.
    #[test]
    fn random_history_is_deterministic(
        config in any_config(),
        has_extra_info in any::<bool>(),
        ops in vec(op(), 0..40),
    ) {
        let compat = Compat { has_extra_info, ..Compat::default() };
        let run = || {
            let mut cluster = Cluster::empty(compat);
            for node in 1..=NODES {
                apply(&mut cluster, &Change::Up(node), &config);
            }
            cluster.heal();
            let mut history = Vec::new();
            for op in &ops {
                apply_op(&mut cluster, op, &config);
                for node in cluster.nodes() {
                    let events = cluster.events(node);
                    check_order(node, &events);
                    history.push(events);
                }
            }
            (cluster, history)
        };
        prop_assert!(run() == run());
    }

    #[test]
    fn random_configuration_starts_or_error_names_key(
        config in any_config(),
        node in 0..=NODES + 1,
    ) {
        match Engine::start(NodeId(node), config, Compat::default()) {
            Ok((engine, effects)) => {
                prop_assert_eq!(engine.node_id(), NodeId(node));
                let is_multicast = |effect: &Effect| matches!(effect, Effect::Multicast(_));
                prop_assert_eq!(effects.iter().filter(|effect| is_multicast(effect)).count(), 1);
            }
            Err(refused) => prop_assert!(refused.to_string().starts_with(refused.error.key())),
        }
    }
}
