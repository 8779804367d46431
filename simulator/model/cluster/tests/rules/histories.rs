//! Properties of random histories of the simulated cluster.

use proptest::collection::vec;
use proptest::prelude::*;
use quorate_cluster::{Cluster, Violation};
use quorate_conf::ClusterConfig;
use quorate_engine::{Compat, NodeId, Request};
use quorate_scenario::{DaemonState, DeviceAction};
use quorate_testkit::random::rounds;

use crate::{config, ids, ms};

#[derive(Clone, Debug)]
pub(crate) enum Op {
    Up(u32),
    Kill(u32),
    Leave(u32),
    Pause(u32),
    Resume(u32),
    Partition(Vec<usize>),
    Heal,
    Wait(u64),
    Settle,
}

pub(crate) fn op(nodes: u32) -> impl Strategy<Value = Op> {
    let node = || 1..=nodes;
    prop_oneof![
        3 => node().prop_map(Op::Up),
        2 => node().prop_map(Op::Kill),
        1 => node().prop_map(Op::Leave),
        1 => node().prop_map(Op::Pause),
        2 => node().prop_map(Op::Resume),
        3 => vec(0..3usize, nodes as usize).prop_map(Op::Partition),
        2 => Just(Op::Heal),
        3 => (0..9000u64).prop_map(Op::Wait),
        2 => Just(Op::Settle),
    ]
}

/// Operations that are not possible in the current state are ignored.
pub(crate) fn apply(cluster: &mut Cluster, op: &Op) {
    match op {
        Op::Up(node) => drop(cluster.up(NodeId(*node))),
        Op::Kill(node) => drop(cluster.kill(NodeId(*node))),
        Op::Leave(node) => drop(cluster.leave(NodeId(*node))),
        Op::Pause(node) => drop(cluster.pause(NodeId(*node))),
        Op::Resume(node) => drop(cluster.resume(NodeId(*node))),
        Op::Partition(group_of) => {
            let group = |group| {
                let here = |&node: &u32| group_of[node as usize - 1] == group;
                ids(&(1..).take(group_of.len()).filter(here).collect::<Vec<_>>())
            };
            cluster
                .partition(&[group(0), group(1), group(2)])
                .expect("known nodes");
        }
        Op::Heal => cluster.heal(),
        Op::Wait(wait) => cluster.run_until(cluster.now() + ms(*wait)),
        Op::Settle => cluster.run_until_idle(),
    }
}

pub(crate) fn restore(cluster: &mut Cluster) {
    for node in cluster.nodes().collect::<Vec<_>>() {
        if cluster.daemon_state(node) == Some(DaemonState::Paused) {
            cluster.resume(node).expect("it is paused");
        }
    }
    cluster.run_until_idle();
    cluster.heal();
    cluster.start_all().expect("a valid configuration");
    cluster.run_until_idle();
}

fn run(config: &ClusterConfig, compat: Compat, seed: u64, ops: &[Op]) -> Cluster {
    let mut cluster = Cluster::new(config.clone(), compat, seed);
    cluster.start_all().expect("a valid configuration");
    for op in ops {
        apply(&mut cluster, op);
    }
    restore(&mut cluster);
    cluster
}

/// Configurations in which no vote counts for two partitions.
/// The quorum stays below 256, above which corosync truncates it.
fn exclusive() -> impl Strategy<Value = ClusterConfig> {
    let votes = vec(prop_oneof![3 => Just(1u32), 1 => 0..80u32], 2..=6);
    (votes, any::<bool>(), 0..3u32).prop_map(|(votes, wait, more)| {
        let expected = (votes.iter().sum::<u32>() + more).to_string();
        let wait = if wait { "1" } else { "0" };
        let mut keys = vec![("wait_for_all", wait)];
        if more > 0 {
            keys.push(("expected_votes", &expected));
        }
        config(&votes, &keys)
    })
}

fn with_ops(config: ClusterConfig) -> impl Strategy<Value = (ClusterConfig, Vec<Op>)> {
    let nodes = u32::try_from(config.nodes().len()).expect("few nodes");
    (Just(config), vec(op(nodes), 0..25))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(rounds(256) as u32))]

    #[test]
    fn exclusive_votes_violate_no_invariant(
        (config, ops) in exclusive().prop_flat_map(with_ops),
        seed in any::<u64>(),
    ) {
        let cluster = run(&config, Compat::default(), seed, &ops);
        let none: &[Violation] = &[];
        prop_assert_eq!(cluster.violations(), none);
        let all: Vec<_> = cluster.nodes().collect();
        for &node in &all {
            let engine = cluster.engine(node).expect("it is up");
            prop_assert_eq!(engine.members(), &all[..]);
        }
    }

    #[test]
    fn random_history_is_deterministic(
        ops in vec(op(4), 0..25),
        seed in any::<u64>(),
        tie_breaker in any::<bool>(),
    ) {
        let tie_breaker = if tie_breaker { "1" } else { "0" };
        let config = config(&[1; 4], &[("auto_tie_breaker", tie_breaker)]);
        let log = || {
            let cluster = run(&config, Compat::default(), seed, &ops);
            cluster.log().iter().map(|record| format!("{record}\n{}\n", record.to_json())).collect::<String>()
        };
        let first = log();
        prop_assert!(first.contains("ring 1."));
        prop_assert_eq!(first, log());
    }

    /// With any option, device and administrative change.
    #[test]
    fn random_history_after_heal_ends_in_one_ring(
        ops in vec(prop_oneof![4 => op(4).prop_map(Ok), 1 => (1..=4u32, 0..6u32).prop_map(Err)], 0..25),
        options in vec(any::<bool>(), 5),
        seed in any::<u64>(),
    ) {
        let names = ["two_node", "last_man_standing", "auto_tie_breaker", "allow_downscale"];
        let mut keys: Vec<_> = names.iter().zip(&options).filter(|(_, on)| **on).map(|(&name, _)| (name, "1")).collect();
        if options[4] {
            keys = vec![("device.model", "net"), ("device.timeout", "1000")];
        }
        let mut cluster = Cluster::new(config(&[1; 4], &keys), Compat::default(), seed);
        cluster.start_all().expect("a valid configuration");
        for op in &ops {
            match op {
                Ok(op) => apply(&mut cluster, op),
                Err((node, 0)) => drop(cluster.device(NodeId(*node), DeviceAction::Start { vote: true })),
                Err((node, 1)) => drop(cluster.device(NodeId(*node), DeviceAction::Stop)),
                Err((node, 2)) => drop(cluster.device(NodeId(*node), DeviceAction::Unregister)),
                Err((node, number)) => {
                    if let Ok(client) = cluster.connect(NodeId(*node)) {
                        let request = Request::SetExpected { expected_votes: *number };
                        cluster.request(client, request).expect("it is attached");
                    }
                }
            }
        }
        restore(&mut cluster);
        let all: Vec<_> = cluster.nodes().collect();
        for &node in &all {
            prop_assert_eq!(cluster.engine(node).expect("it is up").members(), &all[..]);
        }
    }
}

#[test]
fn different_seeds_give_different_detection_times() {
    let log = |seed| run(&config(&[1; 3], &[]), Compat::default(), seed, &[]).take_log();
    assert_eq!(log(5), log(5));
    assert_ne!(log(5), log(6));
}
