//! Clients of votequorum: replies, notifications and disconnects.

use quorate_cluster::{Cluster, OutputKind};
use quorate_engine::{ClientId, NodeId, NodeState, Notification, Reply, Request, track};
use quorate_proto::CsError;
use quorate_scenario::DaemonState;
use std::assert_matches;

use crate::{cluster, down, ms};

fn track(cluster: &mut Cluster, node: u32) -> ClientId {
    let client = cluster.connect(NodeId(node)).unwrap();
    let request = Request::TrackStart {
        context: 7,
        flags: track::CHANGES,
    };
    cluster.request(client, request).unwrap();
    client
}

fn notifications(cluster: &mut Cluster) -> Vec<Notification> {
    let event = |kind| match kind {
        OutputKind::Notify {
            notification,
            context,
            ..
        } => {
            assert_eq!(context, 7);
            Some(notification)
        }
        _ => None,
    };
    output_kinds(cluster)
        .into_iter()
        .filter_map(event)
        .collect()
}

fn output_kinds(cluster: &mut Cluster) -> Vec<OutputKind> {
    let outputs = cluster.take_outputs().into_iter();
    outputs.map(|output| output.kind).collect()
}

/// Observed on corosync: the reply follows the notifications of the current state.
#[test]
fn trackstart_notifies_current_state_before_reply() {
    let mut cluster = cluster(&[1; 2], &[]);
    let client = track(&mut cluster, 1);
    let kinds = output_kinds(&mut cluster);
    let [
        OutputKind::Notify {
            notification: Notification::NodeList { .. },
            ..
        },
        OutputKind::Notify {
            notification: Notification::Quorum { .. },
            ..
        },
        OutputKind::Reply {
            client: to,
            reply: Reply::Status(CsError::CS_OK),
        },
    ] = &kinds[..]
    else {
        panic!("{kinds:?}");
    };
    assert_eq!(*to, client);
}

#[test]
fn membership_change_notifies_node_list_then_quorum() {
    let mut cluster = cluster(&[1; 3], &[]);
    track(&mut cluster, 2);
    cluster.take_outputs();
    down(&mut cluster, 3);
    let events = notifications(&mut cluster);
    let [
        Notification::NodeList { ring, members },
        Notification::Quorum {
            quorate: true,
            nodes,
        },
    ] = &events[..]
    else {
        panic!("{events:?}");
    };
    assert_eq!(members, &[NodeId(1), NodeId(2)]);
    assert_eq!(*ring, cluster.engine(NodeId(2)).unwrap().ring());
    let states: Vec<_> = nodes
        .iter()
        .map(|entry| (entry.node.0, entry.state))
        .collect();
    let expected = [
        (1, NodeState::Member),
        (3, NodeState::Dead),
        (2, NodeState::Member),
    ];
    assert_eq!(states, expected);
}

#[test]
fn request_to_paused_node_returns_after_resume() {
    let mut cluster = cluster(&[1; 3], &[]);
    let client = cluster.connect(NodeId(1)).unwrap();
    cluster.pause(NodeId(1)).unwrap();
    let node = NodeId(1);
    cluster.request(client, Request::GetInfo { node }).unwrap();
    cluster.run_until(cluster.now() + ms(20_000));
    assert_eq!(cluster.take_outputs(), []);
    cluster.resume(node).unwrap();
    let outputs = cluster.take_outputs();
    let reply = |kind: &OutputKind| {
        matches!(
            kind,
            OutputKind::Reply {
                reply: Reply::Info(Ok(_)),
                ..
            }
        )
    };
    assert_matches!(&outputs[..], [output] if reply(&output.kind), "{outputs:?}");
}

#[test]
fn qdevice_register_replies_after_delivery() {
    let mut cluster = cluster(&[1; 2], &[("device.model", "net"), ("device.votes", "1")]);
    let client = cluster.connect(NodeId(1)).unwrap();
    let name = b"dev".to_vec();
    cluster
        .request(client, Request::QdeviceRegister { name })
        .unwrap();
    assert_eq!(cluster.take_outputs(), []);
    cluster.run_until_idle();
    let kinds = output_kinds(&mut cluster);
    let reply = Reply::Status(CsError::CS_OK);
    assert_eq!(kinds, [OutputKind::Reply { client, reply }]);
}

#[test]
fn kill_disconnects_clients() {
    let mut cluster = cluster(&[1; 2], &[]);
    let client = track(&mut cluster, 1);
    cluster.subscribe(NodeId(1)).unwrap();
    cluster.take_outputs();
    cluster.kill(NodeId(1)).unwrap();
    let kinds = output_kinds(&mut cluster);
    assert_eq!(kinds, [OutputKind::Stopped]);
    assert!(cluster.request(client, Request::TrackStop).is_err());
    assert_eq!(cluster.daemon_state(NodeId(1)), Some(DaemonState::Down));
    assert!(cluster.connect(NodeId(1)).is_err());
}

#[test]
fn disconnected_client_gets_no_notifications() {
    let mut cluster = cluster(&[1; 3], &[]);
    let client = track(&mut cluster, 1);
    cluster.take_outputs();
    cluster.disconnect(client);
    down(&mut cluster, 3);
    assert_eq!(cluster.take_outputs(), []);
}

#[test]
fn subscribed_node_outputs_membership_and_keys() {
    let mut cluster = cluster(&[1; 2], &[]);
    cluster.subscribe(NodeId(1)).unwrap();
    down(&mut cluster, 2);
    let kinds = output_kinds(&mut cluster);
    let lost = kinds.iter().any(|kind| {
        matches!(kind, OutputKind::Quorum { quorate: false, members, .. } if members == &[NodeId(1)])
    });
    assert!(lost, "{kinds:?}");
    cluster.set_expected(NodeId(1), 1).unwrap();
    cluster.run_until_idle();
    let key = |kind: &OutputKind| {
        matches!(
            kind,
            OutputKind::Key { key, .. } if key == "runtime.votequorum.ev_barrier"
        )
    };
    assert!(output_kinds(&mut cluster).iter().any(key));
}
