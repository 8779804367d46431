//! Clients that disconnect from the simulated daemon.

use std::thread::spawn;
use std::time::Duration;

use quorate_cluster::Cluster;
use quorate_conf::ClusterConfig;
use quorate_daemon::SimDaemons;
use quorate_engine::{Compat, NodeId};
use quorate_ipc::{Connection, Endpoint, Options, Service};
use quorate_scenario::log::LogEvent;

const LIMIT: Duration = Duration::from_mins(1);

fn connect(daemons: &mut SimDaemons, service: Service) -> Connection {
    let endpoint = Endpoint::RunDir(daemons.run_dir(NodeId(1)));
    let options = Options {
        max_msg_size: 8192,
        timeout: Some(LIMIT),
        busy_poll: true,
    };
    let client = spawn(move || Connection::connect(service, &endpoint, options));
    let others = daemons.server().connections().len();
    while daemons.server().connections().len() == others {
        daemons.serve(Some(LIMIT)).unwrap();
    }
    client.join().unwrap().unwrap()
}

/// The kernel reports closed connections in any order, which must not show in a scenario's log.
#[test]
fn simultaneous_disconnects_are_logged_in_connection_order() {
    let cluster = Cluster::new(ClusterConfig::with_nodes(1..=1), Compat::default(), 1);
    let mut daemons = SimDaemons::new(cluster, "/dev/shm".as_ref()).unwrap();
    daemons.with_cluster(Cluster::start_all).unwrap().unwrap();
    daemons.with_cluster(Cluster::run_until_idle).unwrap();
    use Service::{Cfg, Cmap, Cpg, Quorum};
    for service in [Cfg, Cmap, Cpg, Quorum] {
        let first = connect(&mut daemons, service);
        let second = connect(&mut daemons, Service::VoteQuorum);
        let third = connect(&mut daemons, service);
        daemons.with_cluster(Cluster::take_log).unwrap();
        drop((second, third, first));
        while !daemons
            .cluster()
            .log()
            .iter()
            .any(|record| disconnected(&record.event).is_some())
        {
            assert!(
                daemons.serve(Some(LIMIT)).unwrap(),
                "no client disconnected"
            );
        }
        let log = daemons.with_cluster(Cluster::take_log).unwrap();
        let clients: Vec<_> = log
            .iter()
            .filter_map(|record| disconnected(&record.event))
            .collect();
        assert_eq!(clients.len(), 3, "{service:?}: not reaped together");
        assert!(clients.is_sorted(), "{service:?}: {clients:?}");
    }
}

fn disconnected(event: &LogEvent) -> Option<u64> {
    match event {
        LogEvent::ClientDisconnected { client } => Some(*client),
        _ => None,
    }
}
