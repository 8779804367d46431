//! The votequorum session and the crate's own server, with constant replies.

use quorate_client::raw::{Event, EventBuffer, Node, RingId};
use quorate_client::votequorum::{self, NodeState};
use quorate_client::{Endpoint, NodeId, Options, TrackFlags, VoteQuorum, Wait};
use quorate_ipc::server::{ConnId, Server};
use quorate_proto::CsError;
use quorate_proto::votequorum::{EXTRA_INFO_MAX, ExtraInfoReply, InfoReply, Request};
use quorate_testkit::daemon::TestServer;
use std::time::Duration;
use zerocopy::IntoBytes;

const RING: RingId = RingId { nodeid: 1, seq: 8 };
const CONTEXT: u64 = 0x1122_3344_5566_7788;

fn daemon() -> TestServer {
    let mut info = Vec::new();
    TestServer::start(move |server, conn, bytes| answer(server, conn, bytes, &mut info))
}

fn connect(daemon: &TestServer) -> VoteQuorum {
    let options = Options {
        endpoint: Endpoint::RunDir(daemon.run_dir()),
        timeout: Some(Duration::from_secs(20)),
        busy_poll: true,
    };
    VoteQuorum::connect(&options).unwrap()
}

fn answer(server: &mut Server, conn: ConnId, bytes: &[u8], info: &mut Vec<u8>) {
    let request = match Request::decode(bytes) {
        Ok(request) => request,
        Err(bad) => return server.reply(conn, bad.reply().unwrap()),
    };
    let error = match request {
        Request::GetInfo { nodeid } if nodeid > 2 => {
            return server.reply(conn, InfoReply::new(CsError::CS_ERR_NOT_EXIST).as_bytes());
        }
        Request::GetInfo { nodeid } => {
            let mut reply = InfoReply::new(CsError::CS_OK);
            reply.nodeid = nodeid.max(1);
            reply.quorum = 300;
            reply.set_qdevice_name(b"Qdevice");
            return server.reply(conn, reply.as_bytes());
        }
        Request::TrackStart { context, .. } => {
            for event in &mut initial(context, info) {
                server.event(conn, event.encode());
            }
            CsError::CS_OK
        }
        Request::SetVotes { nodeid: 9, .. } => CsError::CS_ERR_NAME_NOT_FOUND,
        Request::SetExtraInfo { info: new } => {
            *info = new.to_vec();
            CsError::CS_OK
        }
        Request::GetExtraInfo { nodeid } if nodeid > 2 => {
            return server.reply(conn, ExtraInfoReply::refusal(CsError::CS_ERR_NOT_EXIST));
        }
        Request::GetExtraInfo { .. } => return server.reply(conn, ExtraInfoReply::message(info)),
        Request::Poll { ring, .. } if ring != RING => CsError::CS_ERR_MESSAGE_ERROR,
        _ => CsError::CS_OK,
    };
    server.reply(conn, quorate_proto::status(0, error));
}

fn initial(context: u64, info: &[u8]) -> [Event<'static>; 4] {
    let nodes = [(1, 1), (2, 2)].map(|(nodeid, state)| Node { nodeid, state });
    [
        Event::NodeList {
            context,
            ring: RING,
            members: Vec::leak(vec![1]),
        },
        Event::Quorum {
            context,
            quorate: 1,
            nodes: Vec::leak(nodes.to_vec()),
        },
        Event::ExpectedVotes {
            context,
            expected_votes: 5,
        },
        Event::ExtraInfo {
            context,
            nodeid: 1,
            info: Vec::leak(info.to_vec()),
        },
    ]
}

#[test]
fn every_request_returns_its_reply() {
    let daemon = daemon();
    let session = connect(&daemon);
    let info = session.info(2).unwrap();
    assert_eq!((info.node, info.quorum), (NodeId(2), 300));
    assert_eq!(info.qdevice_name, "Qdevice");
    assert_eq!(
        session.info(3).unwrap_err().code(),
        CsError::CS_ERR_NOT_EXIST
    );
    session.set_expected_votes(5).unwrap();
    session.set_votes(2, 7).unwrap();
    assert_eq!(
        session.set_votes(9, 7).unwrap_err().code(),
        CsError::CS_ERR_NAME_NOT_FOUND
    );
    session.track_stop().unwrap();
    session.qdevice_register(b"Qdevice").unwrap();
    session.qdevice_update(b"Qdevice", b"other").unwrap();
    let ring = votequorum::RingId::from(RING);
    session.qdevice_poll("other", true, ring).unwrap();
    let past = votequorum::RingId { seq: 4, ..ring };
    assert_eq!(
        session
            .qdevice_poll("other", true, past)
            .unwrap_err()
            .code(),
        CsError::CS_ERR_MESSAGE_ERROR
    );
    session.qdevice_master_wins("other", true).unwrap();
    session.qdevice_unregister(b"other").unwrap();
    for info in [&b""[..], b"x", &[7; EXTRA_INFO_MAX]] {
        session.set_qdevice_extra_info(info).unwrap();
        assert_eq!(session.qdevice_extra_info(1).unwrap(), info);
    }
    assert_eq!(
        session.qdevice_extra_info(3).unwrap_err().code(),
        CsError::CS_ERR_NOT_EXIST
    );
}

#[test]
fn events_arrive_unchanged() {
    let daemon = daemon();
    let session = connect(&daemon);
    session
        .set_qdevice_extra_info(&[7; EXTRA_INFO_MAX])
        .unwrap();
    for _ in 0..100 {
        session.track_start(CONTEXT, 2).unwrap();
        let mut buffer = EventBuffer::new();
        for expected in initial(CONTEXT, &[7; EXTRA_INFO_MAX]) {
            while session.wait(None).unwrap() != Wait::Ready {}
            let event = session.next_event(&mut buffer).unwrap();
            assert_eq!(event, Some(expected));
        }
        assert!(session.next_event(&mut buffer).unwrap().is_none());
    }
}

#[test]
fn events_iterates_until_close_or_daemon_end() {
    let mut daemon = daemon();
    let session = connect(&daemon);
    session.set_qdevice_extra_info(b"extra").unwrap();
    session.track(TrackFlags::CHANGES).unwrap();
    let ring = votequorum::RingId::from(RING);
    let nodes = [(NodeId(1), NodeState::Member), (NodeId(2), NodeState::Dead)];
    let expected = [
        votequorum::Event::NodeList {
            ring,
            members: vec![NodeId(1)],
        },
        votequorum::Event::Quorum {
            quorate: true,
            nodes: nodes.to_vec(),
        },
        votequorum::Event::ExpectedVotes(5),
        votequorum::Event::ExtraInfo {
            node: NodeId(1),
            info: b"extra".to_vec(),
        },
    ];
    let taken: Vec<_> = session.events().take(4).map(Result::unwrap).collect();
    assert_eq!(taken, expected);
    assert!(session.queued_events().next().is_none());

    let other = connect(&daemon);
    std::thread::scope(|scope| {
        let waiting = scope.spawn(|| other.events().count());
        other.close();
        assert_eq!(waiting.join().unwrap(), 0);
    });
    daemon.stop();
    let mut events = session.events();
    let error = events.next().unwrap().unwrap_err();
    assert_eq!(error.code(), CsError::CS_ERR_LIBRARY);
    assert!(events.next().is_none());
}

#[test]
fn threads_sharing_a_session_get_their_own_replies() {
    let daemon = daemon();
    let session = connect(&daemon);
    std::thread::scope(|scope| {
        for nodeid in [1, 2, 1, 2] {
            let session = &session;
            scope.spawn(move || {
                for _ in 0..500 {
                    assert_eq!(session.info(nodeid).unwrap().node, NodeId(nodeid));
                }
            });
        }
    });
}

#[test]
fn daemon_end_fails_calls_and_waits() {
    let mut daemon = daemon();
    let session = connect(&daemon);
    session.info(0).unwrap();
    daemon.stop();
    let error = session.info(0).unwrap_err();
    let gone = quorate_ipc::Error::Disconnected.to_string();
    assert_eq!(error.to_string(), gone);
    assert_eq!(session.wait(None).unwrap_err().to_string(), gone);
}

#[test]
fn events_before_daemon_end_are_delivered() {
    let mut daemon = daemon();
    let session = connect(&daemon);
    session.track_start(CONTEXT, 2).unwrap();
    daemon.stop();
    // A call notices the end first.
    assert!(session.info(0).is_err());
    let mut buffer = EventBuffer::new();
    for expected in initial(CONTEXT, &[]) {
        let event = session.next_event(&mut buffer).unwrap();
        assert_eq!(event, Some(expected));
    }
    let error = session.next_event(&mut buffer).unwrap_err();
    let gone = quorate_ipc::Error::Disconnected.to_string();
    assert_eq!(error.to_string(), gone);
}
