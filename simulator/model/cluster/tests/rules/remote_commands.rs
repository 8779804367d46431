//! Commands over the ring, service timers, and reloads.

use quorate_cluster::{OperationError, OutputKind};
use quorate_conf::Value;
use quorate_engine::NodeId;
use quorate_scenario::DaemonState;

use crate::{cluster, config, ms, split, view};

/// As `corosync-cfgtool -k`. The node does not announce its stop; the others need the token
/// timeout.
#[test]
fn kill_over_ring_stops_node_without_leave() {
    let mut cluster = cluster(&[1; 3], &[]);
    let start = cluster.now();
    cluster.kill_over_ring(NodeId(1), NodeId(3), "why").unwrap();
    cluster.run_until(start + ms(100));
    assert_eq!(cluster.daemon_state(NodeId(3)), Some(DaemonState::Down));
    assert_eq!(view(&cluster, 1).1, [1, 2, 3], "not detected yet");
    let log: Vec<_> = cluster.log().iter().map(ToString::to_string).collect();
    assert!(
        log.iter()
            .any(|line| line.contains("Killed by node 1 : why")),
        "{log:?}"
    );
    cluster.run_until_idle();
    assert_eq!(view(&cluster, 1).1, [1, 2]);
    // Nodes outside the ring do not receive the command.
    split(&mut cluster, &[&[1], &[2]]);
    cluster.kill_over_ring(NodeId(1), NodeId(2), "why").unwrap();
    cluster.run_until_idle();
    assert_eq!(cluster.daemon_state(NodeId(2)), Some(DaemonState::Up));
    let refused = cluster.kill_over_ring(NodeId(3), NodeId(1), "why");
    assert_eq!(
        refused,
        Err(OperationError::State(NodeId(3), DaemonState::Down))
    );
}

/// As `corosync-cfgtool -H`.
#[test]
fn shut_down_leaves_ring_at_once() {
    let mut cluster = cluster(&[1; 3], &[]);
    let start = cluster.now();
    cluster.shut_down(NodeId(2)).unwrap();
    cluster.run_until(start + ms(100));
    assert_eq!(cluster.daemon_state(NodeId(2)), Some(DaemonState::Down));
    assert_eq!(view(&cluster, 1).1, [1, 3]);
}

/// The numbers of the node's expired timers.
fn expired_timers(cluster: &mut quorate_cluster::Cluster) -> Vec<u64> {
    let outputs = cluster.take_outputs().into_iter();
    let timers = outputs.filter_map(|output| match output.kind {
        OutputKind::TimerExpired(number) => Some(number),
        _ => None,
    });
    timers.collect()
}

#[test]
fn service_timer_expires_late_on_paused_node_and_never_after_kill() {
    let mut cluster = cluster(&[1; 2], &[]);
    let node = NodeId(1);
    cluster.subscribe(node).unwrap();
    let number = cluster.start_timer(node, ms(50)).unwrap();
    cluster.run_until(cluster.now() + ms(49));
    assert!(expired_timers(&mut cluster).is_empty());
    cluster.run_until(cluster.now() + ms(1));
    assert_eq!(expired_timers(&mut cluster), [number]);
    let late = cluster.start_timer(node, ms(50)).unwrap();
    cluster.pause(node).unwrap();
    cluster.run_until(cluster.now() + ms(100));
    assert!(expired_timers(&mut cluster).is_empty());
    cluster.resume(node).unwrap();
    assert_eq!(expired_timers(&mut cluster), [late]);
    cluster.start_timer(node, ms(50)).unwrap();
    cluster.kill(node).unwrap();
    cluster.up(node).unwrap();
    cluster.run_until(cluster.now() + ms(100));
    assert!(expired_timers(&mut cluster).is_empty());
}

/// The timeout of a shutdown request is a service timer.
#[test]
fn is_idle_with_running_timer_is_false() {
    let mut cluster = cluster(&[1; 2], &[]);
    let node = NodeId(1);
    cluster.subscribe(node).unwrap();
    let number = cluster.start_timer(node, ms(5000)).unwrap();
    let start = cluster.now();
    cluster.run_until_idle();
    assert_eq!(expired_timers(&mut cluster), [number]);
    assert_eq!(cluster.now(), start + ms(5000));
    let number = cluster.start_timer(node, ms(5000)).unwrap();
    assert!(!cluster.is_idle());
    cluster.cancel_timer(node, number);
    assert!(cluster.is_idle());
    cluster.run_until(start + ms(20_000));
    assert!(expired_timers(&mut cluster).is_empty());
}

/// As in corosync 3.1.7, a reload removes keys of its own sections only.
#[test]
fn reload_keeps_other_keys_and_cluster_name() {
    let mut cluster = cluster(&[1; 2], &[]);
    let node = NodeId(1);
    for key in ["quorum.other", "some.key"] {
        cluster.set_key(node, key, Some(Value::U32(5))).unwrap();
    }
    let mut new = config(&[1; 2], &[("expected_votes", "3")]);
    new.set_quorum("provider", "other").unwrap();
    cluster.reload(node, new).unwrap();
    cluster.run_until_idle();
    let keys = cluster.keys(node).unwrap();
    assert_eq!(keys.get("quorum.other"), None);
    assert_eq!(keys.u32("some.key"), Some(5));
    assert_eq!(keys.u32("quorum.expected_votes"), Some(3));
    assert_eq!(keys.str("quorum.provider"), Some("corosync_votequorum"));
    let invalid = cluster
        .reload_invalid(node, "line 1".to_owned(), None)
        .unwrap();
    cluster.subscribe(node).unwrap();
    cluster.run_until_idle();
    let refused = |kind: &OutputKind| matches!(kind, OutputKind::Reloaded { number, accepted: false, .. } if *number == invalid);
    assert!(
        cluster
            .take_outputs()
            .iter()
            .any(|output| refused(&output.kind))
    );
}
