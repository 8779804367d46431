//! The simulated quorum device.

use quorate_cluster::{Cluster, OperationError};
use quorate_engine::{Compat, NodeId, Request};
use quorate_scenario::DeviceAction;
use quorate_scenario::log::LogEvent;

use crate::{cluster_of, config, down, ms, quorate, view, votes};

fn with_device(nodes: usize) -> Cluster {
    let keys = [
        ("device.model", "net"),
        ("device.votes", "1"),
        ("device.timeout", "2000"),
        ("device.sync_timeout", "3000"),
    ];
    cluster_of(config(&vec![1; nodes], &keys), Compat::default())
}

fn start(cluster: &mut Cluster, node: u32) {
    cluster
        .device(NodeId(node), DeviceAction::Start { vote: true })
        .unwrap();
    cluster.run_until(cluster.now() + ms(100));
}

#[test]
fn qdevice_vote_counts_while_it_polls() {
    let mut cluster = with_device(2);
    start(&mut cluster, 1);
    assert_eq!(votes(&cluster, 1), (3, 3, 2));
    down(&mut cluster, 2);
    cluster.run_until(cluster.now() + ms(60_000));
    assert_eq!(votes(&cluster, 1), (3, 2, 2));
    assert_eq!(view(&cluster, 1), (1, vec![1], true));
    cluster
        .device(NodeId(1), DeviceAction::Vote(false))
        .unwrap();
    cluster.run_until_idle();
    cluster.run_until(cluster.now() + ms(100));
    assert_eq!(view(&cluster, 1), (1, vec![1], false));
}

/// The node has the new members and the old quorate flag until the device votes.
#[test]
fn membership_change_waits_for_qdevice_vote() {
    let mut cluster = with_device(2);
    start(&mut cluster, 1);
    cluster.device(NodeId(1), DeviceAction::Stop).unwrap();
    cluster.kill(NodeId(2)).unwrap();
    // The device polled half a second ago at most, and detection takes 6.6 s: its timeout has
    // expired by then, and the change does not wait.
    cluster.run_until_idle();
    assert_eq!(view(&cluster, 1), (1, vec![1], false));

    let mut cluster = with_device(2);
    start(&mut cluster, 1);
    cluster.leave(NodeId(2)).unwrap();
    cluster.run_until(cluster.now() + ms(2));
    cluster.device(NodeId(1), DeviceAction::Stop).unwrap();
    let before = cluster.now();
    cluster.run_until(before + ms(20));
    assert!(cluster.engine(NodeId(1)).unwrap().is_syncing());
    assert_eq!(view(&cluster, 1), (1, vec![1], true), "the old decision");
    cluster.run_until_idle();
    assert_eq!(view(&cluster, 1), (1, vec![1], false));
    let waited = cluster.now() - before;
    assert!(
        waited >= ms(3000) && waited < ms(3020),
        "sync_timeout: {waited:?}"
    );
}

#[test]
fn qdevice_stop_removes_vote_after_timeout() {
    let mut cluster = with_device(2);
    start(&mut cluster, 1);
    down(&mut cluster, 2);
    cluster.run_until(cluster.now() + ms(50));
    cluster.device(NodeId(1), DeviceAction::Stop).unwrap();
    cluster.run_until(cluster.now() + ms(900));
    assert_eq!(quorate(&cluster, &[1]), [true]);
    cluster.run_until(cluster.now() + ms(1200));
    assert_eq!(quorate(&cluster, &[1]), [false]);
    start(&mut cluster, 1);
    assert_eq!(
        quorate(&cluster, &[1]),
        [true],
        "registered under its name still"
    );
}

/// A program can be the quorum device. While it is connected, it may poll again.
#[test]
fn is_idle_with_polling_client_is_false_after_it_disconnects() {
    let mut cluster = with_device(2);
    let client = cluster.connect(NodeId(1)).unwrap();
    let name = b"program".to_vec();
    let register = Request::QdeviceRegister { name: name.clone() };
    cluster.request(client, register).unwrap();
    cluster.run_until_idle();
    let poll = Request::QdevicePoll {
        name,
        cast_vote: true,
        ring: cluster.engine(NodeId(1)).unwrap().ring(),
    };
    cluster.request(client, poll).unwrap();
    cluster.run_until_idle();
    assert_eq!(votes(&cluster, 1).1, 3);
    cluster.disconnect(client);
    assert!(!cluster.is_idle());
    cluster.run_until_idle();
    assert_eq!(votes(&cluster, 1).1, 2);
}

#[test]
fn qdevice_unregister_removes_vote_at_once() {
    let mut cluster = with_device(2);
    start(&mut cluster, 1);
    cluster.device(NodeId(1), DeviceAction::Unregister).unwrap();
    cluster.run_until_idle();
    assert_eq!(votes(&cluster, 1).1, 2);
    let result = cluster.device(NodeId(1), DeviceAction::Stop);
    assert_eq!(result, Err(OperationError::NoDevice(NodeId(1))));
}

#[test]
fn qdevice_survives_pause_and_stops_with_its_node() {
    let mut cluster = with_device(3);
    start(&mut cluster, 1);
    cluster.pause(NodeId(1)).unwrap();
    cluster.run_until(cluster.now() + ms(20_000));
    cluster.resume(NodeId(1)).unwrap();
    cluster.run_until(cluster.now() + ms(2000));
    assert_eq!(votes(&cluster, 1).1, 4);
    cluster.kill(NodeId(1)).unwrap();
    cluster.run_until_idle();
    cluster.up(NodeId(1)).unwrap();
    cluster.run_until_idle();
    assert_eq!(votes(&cluster, 1).1, 3);
}

#[test]
fn qdevice_disabled_by_configuration_stops() {
    let mut cluster = with_device(2);
    let two_node = config(
        &[1, 1],
        &[
            ("two_node", "1"),
            ("device.model", "net"),
            ("device.votes", "1"),
        ],
    );
    cluster.reload(NodeId(1), two_node).unwrap();
    cluster.run_until_idle();
    cluster
        .device(NodeId(1), DeviceAction::Start { vote: true })
        .unwrap();
    let gave_up = |event: &LogEvent| matches!(event, LogEvent::Qdevice { action } if action.contains("refused"));
    assert!(cluster.log().iter().any(|record| gave_up(&record.event)));
}

fn with_qnetd(nodes: usize, seed: u64) -> Cluster {
    let keys = [
        ("device.model", "net"),
        ("device.votes", "1"),
        ("device.net.host", "qnetd"),
        ("device.net.algorithm", "ffsplit"),
    ];
    let mut cluster = Cluster::new(config(&vec![1; nodes], &keys), Compat::default(), seed);
    cluster.start_qnetd();
    cluster.start_all().unwrap();
    cluster.run_until_idle();
    cluster
}

/// The heartbeats come 8 and 16 s after the device has connected, and qnetd gives the device up 12 s after the last one.
#[test]
fn heartbeats_of_restarted_device_count_from_its_start() {
    for seed in 0..50 {
        let mut cluster = with_qnetd(2, seed);
        down(&mut cluster, 2);
        let start = cluster.now() + ms(seed * 300);
        cluster.run_until(start);
        cluster.up(NodeId(2)).unwrap();
        cluster.run_until(start + ms(20_000));
        cluster.device(NodeId(2), DeviceAction::Hang(true)).unwrap();
        cluster.run_until(start + ms(40_000));
        let given_up = cluster.log().iter().rfind(
            |record| matches!(&record.event, LogEvent::Qdevice { action } if action.contains("given up")),
        );
        assert_eq!((given_up.unwrap().at - start).as_secs(), 28, "seed {seed}");
    }
}

#[test]
fn registering_program_replaces_devices_that_follow_qnetd() {
    for seed in 0..50 {
        let mut cluster = with_qnetd(4, seed);
        assert_eq!(votes(&cluster, 3), (5, 5, 3));
        let client = cluster.connect(NodeId(2)).unwrap();
        let name = b"other".to_vec();
        let register = Request::QdeviceRegister { name: name.clone() };
        cluster.request(client, register).unwrap();
        cluster.run_until_quiescent();
        assert_eq!(votes(&cluster, 3), (5, 4, 3));
        let ring = cluster.engine(NodeId(2)).unwrap().ring();
        let cast_vote = true;
        let poll = Request::QdevicePoll {
            name,
            cast_vote,
            ring,
        };
        cluster.request(client, poll).unwrap();
        cluster.run_until(cluster.now() + ms(10));
        assert_eq!(votes(&cluster, 2), (5, 5, 3));
        assert_eq!(votes(&cluster, 3), (5, 4, 3));
    }
}
