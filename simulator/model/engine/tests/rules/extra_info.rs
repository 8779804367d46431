//! Extra info of a quorum device (8.1).

use quorate_engine::{Compat, EXTRA_INFO_MAX, NodeId, Notification, QuorumConfig, Reply, Request};
use quorate_proto::CsError;
use quorate_proto::votequorum::VOTEQUORUM_INFO_QDEVICE_HAS_EXTRA_INFO;
use quorate_testkit::engines::Cluster;

use crate::qdevice::{NAME, config, flags, register, unregister};
use crate::track;

fn with_extra_info(config: &QuorumConfig) -> Cluster {
    let compat = Compat {
        has_extra_info: true,
        ..Compat::default()
    };
    Cluster::with_compat(config, compat)
}

#[test]
fn set_extra_info_notifies_all_nodes() {
    let mut cluster = with_extra_info(&config(2));
    let set = |data: &[u8]| Request::SetExtraInfo {
        data: data.to_vec(),
    };
    let get = |cluster: &mut Cluster, node| {
        cluster.request(2, 1, Request::GetExtraInfo { node: NodeId(node) })
    };
    assert_eq!(cluster.status(1, set(b"a")), CsError::CS_ERR_NOT_EXIST);
    assert_eq!(
        cluster.status(1, set(&[0; EXTRA_INFO_MAX + 1])),
        CsError::CS_ERR_INVALID_PARAM
    );
    cluster.status(1, register(NAME));
    cluster.status(2, track(7, 4));
    cluster.events(2);
    assert_eq!(
        cluster.status(1, set(&[0xff; EXTRA_INFO_MAX])),
        CsError::CS_OK
    );
    let big = vec![0xff; EXTRA_INFO_MAX];
    let notification = Notification::ExtraInfo {
        node: NodeId(1),
        data: big.clone(),
    };
    assert_eq!(
        cluster.notifications(2),
        std::slice::from_ref(&notification)
    );
    assert_eq!(get(&mut cluster, 1), Reply::ExtraInfo(Ok(big)));
    assert_eq!(get(&mut cluster, 2), Reply::ExtraInfo(Ok(Vec::new())));
    assert_eq!(
        get(&mut cluster, 9),
        Reply::ExtraInfo(Err(CsError::CS_ERR_NOT_EXIST))
    );
    assert!(flags(&cluster, 2, 1) & VOTEQUORUM_INFO_QDEVICE_HAS_EXTRA_INFO != 0);
    cluster.events(2);
    cluster.request(2, 5, track(8, 1));
    assert_eq!(cluster.notifications(2)[2], notification);
    assert_eq!(cluster.status(1, set(b"")), CsError::CS_OK);
    let gone = Notification::ExtraInfo {
        node: NodeId(1),
        data: Vec::new(),
    };
    assert_eq!(cluster.notifications(2), [gone]);
}

#[test]
fn extra_info_survives_membership_changes() {
    let mut cluster = with_extra_info(&config(3));
    cluster.status(1, register(NAME));
    cluster.status(
        1,
        Request::SetExtraInfo {
            data: b"x".to_vec(),
        },
    );
    cluster.crash(3);
    cluster.start(3, config(3)).unwrap();
    cluster.heal();
    let reply = cluster.request(3, 1, Request::GetExtraInfo { node: NodeId(1) });
    assert_eq!(reply, Reply::ExtraInfo(Ok(b"x".to_vec())));
}

#[test]
fn extra_info_with_compat_3_1_returns_invalid_param() {
    let mut cluster = Cluster::of(&config(2));
    cluster.status(1, register(NAME));
    cluster.status(2, track(7, 4));
    cluster.events(2);
    let set = Request::SetExtraInfo {
        data: b"x".to_vec(),
    };
    assert_eq!(cluster.status(1, set), CsError::CS_ERR_INVALID_PARAM);
    let get = Request::GetExtraInfo { node: NodeId(1) };
    assert_eq!(
        cluster.request(1, 1, get),
        Reply::ExtraInfo(Err(CsError::CS_ERR_INVALID_PARAM))
    );
    cluster.status(1, unregister(NAME));
    assert_eq!(cluster.notifications(2), []);
}
