//! Clusters that start from a corosync.conf.

use quorate_conf::ClusterConfig;
use quorate_engine::{Compat, NodeId};

use crate::{cluster_of, votes};

#[test]
fn votes_of_nodes_and_device_are_expected() {
    let file = "totem {\nversion: 2\ncluster_name: prod\n}\nnodelist {\n\
        node {\nname: alpha\nnodeid: 10\nring0_addr: 10.0.0.1\n}\n\
        node {\nname: beta\nnodeid: 7\nring0_addr: 10.0.0.2\nquorum_votes: 3\n}\n}\n\
        quorum {\nprovider: corosync_votequorum\ndevice {\nmodel: net\nvotes: 1\n}\n}\n";
    let config = ClusterConfig::parse("corosync.conf", file).unwrap();
    let cluster = cluster_of(config, Compat::default());
    assert_eq!(votes(&cluster, 7), (5, 4, 3));
    assert_eq!(cluster.nodes().collect::<Vec<_>>(), [NodeId(7), NodeId(10)]);
}
