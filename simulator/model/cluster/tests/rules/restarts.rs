//! Whether a restarted node forms a ring of its own before it joins the others.

use std::collections::BTreeSet;

use quorate_cluster::Cluster;
use quorate_conf::ClusterConfig;
use quorate_engine::{Compat, NodeId};

use crate::ring_races::started_with;
use crate::scenarios::parse;
use crate::{ms, view, votes};

/// A configuration with this transport, and these additional lines in the section `quorum`.
pub(crate) fn with_transport(nodes: usize, transport: &str, quorum: &str) -> ClusterConfig {
    let node = |id| format!("node {{\nnodeid: {id}\nring0_addr: 10.0.0.{id}\n}}\n");
    let nodes = String::from_iter((1..=nodes).map(node));
    let text = format!(
        "[cluster]\nconfig = 'c'\n[files]\nc = '''\ntotem {{\nversion: 2\ncluster_name: c\ntransport: {transport}\n}}\n\
         quorum {{\nprovider: corosync_votequorum\n{quorum}\n}}\nnodelist {{\n{nodes}}}\n'''"
    );
    let scenario = parse(&text).unwrap_or_else(|error| panic!("{}", error.render()));
    scenario.config
}

/// Restarts node 2, and returns by how much the ring's sequence number has risen.
fn restart(cluster: &mut Cluster) -> u64 {
    let seq = |cluster: &Cluster| cluster.engine(NodeId(1)).unwrap().ring().seq;
    let seq_before = seq(cluster);
    let state = |cluster: &Cluster| [1, 2].map(|node| (view(cluster, node), votes(cluster, node)));
    let state_before = state(cluster);
    cluster.restart(NodeId(2)).unwrap();
    cluster.run_until_idle();
    assert_eq!(state(cluster), state_before, "seed {}", cluster.seed());
    assert_eq!(cluster.violations(), []);
    seq(cluster) - seq_before
}

/// Real udpu nodes gave 5 in 3 of 10 restarts, and 9 in the others.
#[test]
fn restart_with_udpu_and_ring_races_may_skip_own_ring() {
    let rises = |transport, has_ring_races| {
        BTreeSet::from_iter((0..30).map(|seed| {
            let config = with_transport(3, transport, "");
            restart(&mut started_with(config, seed, has_ring_races))
        }))
    };
    assert_eq!(rises("udpu", true), [5, 9].into());
    assert_eq!(rises("udpu", false), [9].into());
    assert_eq!(rises("knet", true), [9].into());
}

#[test]
fn restart_without_own_ring_regains_vote_of_device() {
    let device = "device {\nmodel: net\nvotes: 1\nnet {\nhost: 10.0.0.9\nalgorithm: ffsplit\n}\n}";
    let rises = BTreeSet::from_iter((0..30).map(|seed| {
        let mut cluster = Cluster::new(with_transport(2, "udpu", device), Compat::default(), seed);
        cluster.set_ring_races(true);
        cluster.start_qnetd();
        cluster.start_all().unwrap();
        cluster.run_until_idle();
        assert_eq!(votes(&cluster, 2), (3, 3, 2));
        let before = cluster.now();
        let rise = restart(&mut cluster);
        assert!(cluster.now() - before < ms(5000), "seed {seed}");
        rise
    }));
    assert_eq!(rises, [5, 9].into());
}

#[test]
fn restart_while_others_wait_for_lost_member_forms_own_ring() {
    for seed in 0..30 {
        let mut cluster = started_with(with_transport(3, "udpu", ""), seed, true);
        cluster.kill(NodeId(3)).unwrap();
        cluster.restart(NodeId(2)).unwrap();
        cluster.run_until(cluster.now() + ms(1000));
        assert_eq!(view(&cluster, 1).1, [1, 2, 3], "seed {seed}");
        assert_eq!(view(&cluster, 2).1, [2], "seed {seed}");
    }
}
