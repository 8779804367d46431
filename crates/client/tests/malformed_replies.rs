//! Daemons with malformed, unexpected and late replies.

use quorate_client::raw::{Event, EventBuffer};
use quorate_client::{Endpoint, Error, IpcError, Options, VoteQuorum, Wait};
use quorate_ipc::header::{RequestHeader, ResponseHeader};
use quorate_proto::CsError;
use quorate_proto::ReplyError;
use quorate_proto::votequorum::{InfoReply, RingId};
use quorate_testkit::daemon::TestServer;
use std::assert_matches;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use zerocopy::{FromBytes, IntoBytes};

fn options(daemon: &TestServer) -> Options {
    Options {
        endpoint: Endpoint::RunDir(daemon.run_dir()),
        timeout: None,
        busy_poll: true,
    }
}

fn session(daemon: &TestServer) -> VoteQuorum {
    VoteQuorum::connect(&options(daemon)).unwrap()
}

fn id(request: &[u8]) -> i32 {
    RequestHeader::read_from_prefix(request).unwrap().0.id
}

/// The reply to GETINFO makes the connection unusable.
fn assert_closes(reply: Vec<u8>) {
    let daemon = TestServer::start(move |server, conn, _| server.reply(conn, reply.clone()));
    let session = session(&daemon);
    let first = session.info(0).unwrap_err();
    assert_matches!(first, Error::Ipc(IpcError::Protocol(_)), "{first}");
    let second = session.info(0).unwrap_err();
    assert_matches!(second, Error::Ipc(IpcError::Disconnected), "{second}");
    // Poll reports it as well.
    let waited = session.wait(None).unwrap_err();
    assert_matches!(waited, Error::Ipc(IpcError::Disconnected), "{waited}");
}

#[test]
fn reply_to_other_request_closes_connection() {
    let mut reply = InfoReply::new(CsError::CS_OK).as_bytes().to_vec();
    reply[..4].copy_from_slice(&6i32.to_ne_bytes());
    assert_closes(reply);
}

#[test]
fn rejection_of_other_request_closes_connection() {
    assert_closes(ResponseHeader::new(6, 24, 7).as_bytes().to_vec());
}

#[test]
fn reply_shorter_than_fields_closes_connection() {
    assert_closes(InfoReply::new(CsError::CS_OK).as_bytes()[..319].to_vec());
}

#[test]
fn reply_longer_than_documented_closes_connection() {
    let mut reply = InfoReply::new(CsError::CS_OK).as_bytes().to_vec();
    reply.push(0);
    assert_closes(reply);
}

#[test]
fn reply_shorter_than_header_closes_connection() {
    assert_closes(vec![1; 23]);
}

#[test]
fn rejection_without_fields_returns_its_error() {
    let bare = ResponseHeader::new(0, 24, 6);
    let daemon = TestServer::start(move |server, conn, _| server.reply(conn, bare.as_bytes()));
    let session = session(&daemon);
    for _ in 0..2 {
        let error = session.info(0).unwrap_err();
        assert_matches!(
            error,
            Error::Reply(ReplyError::Rejected(CsError::CS_ERR_TRY_AGAIN)),
            "{error}"
        );
        let error = session.track_stop().unwrap_err();
        assert_matches!(
            error,
            Error::Reply(ReplyError::Rejected(CsError::CS_ERR_TRY_AGAIN)),
            "{error}"
        );
    }
}

#[test]
fn refused_connection_returns_errno() {
    for errno in [libc::EACCES, libc::EAGAIN, libc::ENOSYS, libc::EMFILE] {
        let daemon = TestServer::start_authorizing(move || Err(errno), |_, _, _| ());
        let error = VoteQuorum::connect(&options(&daemon)).unwrap_err();
        let Error::Ipc(error @ IpcError::Refused(_)) = error else {
            panic!("{error}")
        };
        assert_eq!(error.errno(), Some(errno));
    }
}

fn node_list(context: u64, members: &mut [u32]) -> Vec<u8> {
    let ring = RingId { nodeid: 1, seq: 4 };
    Event::NodeList {
        context,
        ring,
        members,
    }
    .encode()
}

#[test]
fn events_of_unknown_types_are_skipped() {
    let daemon = TestServer::start(|server, conn, _| {
        let mut unknown = node_list(1, &mut [1]);
        unknown[..4].copy_from_slice(&99i32.to_ne_bytes());
        server.event(conn, unknown);
        // Larger than any known event.
        let mut large = ResponseHeader::new(98, 6000, 1).as_bytes().to_vec();
        large.resize(6000, 0);
        server.event(conn, large);
        server.event(conn, node_list(2, &mut [1, 2]));
        server.reply(conn, ResponseHeader::new(0, 24, 1).as_bytes());
    });
    let session = session(&daemon);
    session.track_start(2, 2).unwrap();
    let mut buffer = EventBuffer::new();
    let event = session.next_event(&mut buffer).unwrap();
    assert_matches!(event, Some(Event::NodeList { context: 2, .. }));
    assert_eq!(session.next_event(&mut buffer).unwrap(), None);
    assert_eq!(session.wait(Some(Duration::ZERO)).unwrap(), Wait::Nothing);
}

#[test]
fn event_with_wrong_length_closes_connection() {
    let daemon = TestServer::start(|server, conn, _| {
        let mut event = node_list(1, &mut [1, 2, 3]);
        event.truncate(64);
        server.event(conn, event);
        server.reply(conn, ResponseHeader::new(0, 24, 1).as_bytes());
    });
    let session = session(&daemon);
    session.track_start(1, 2).unwrap();
    let error = session.next_event(&mut EventBuffer::new()).unwrap_err();
    assert_matches!(error, Error::Ipc(IpcError::Protocol(_)), "{error}");
    assert!(session.info(0).is_err());
}

/// More events than fit into the ring and the socket.
#[test]
fn event_flood_arrives_whole_and_in_order() {
    const EVENTS: u64 = 10_000;
    let daemon = TestServer::start(|server, conn, _| {
        for context in 0..EVENTS {
            server.event(conn, node_list(context, &mut [1, 2, 3]));
        }
        server.reply(conn, ResponseHeader::new(0, 24, 1).as_bytes());
    });
    let session = session(&daemon);
    session.track_start(0, 2).unwrap();
    let mut buffer = EventBuffer::new();
    let mut expected = 0;
    while expected < EVENTS {
        match session.next_event(&mut buffer).unwrap() {
            Some(Event::NodeList {
                context, members, ..
            }) => {
                assert_eq!((context, &members[..]), (expected, &[1, 2, 3][..]));
                expected += 1;
            }
            Some(other) => panic!("{other:?}"),
            None => {
                session.wait(None).unwrap();
            }
        }
    }
    assert_eq!(session.wait(Some(Duration::ZERO)).unwrap(), Wait::Nothing);
}

/// The daemon sends the first reply only after the second call has timed out.
#[test]
fn late_reply_is_discarded() {
    let mut first = true;
    let release = Arc::new(AtomicBool::new(false));
    let seen = Arc::clone(&release);
    let daemon = TestServer::start(move |server, conn, request| {
        assert_eq!(id(request), 0);
        let node = u32::from_ne_bytes(request[16..20].try_into().unwrap());
        let mut reply = InfoReply::new(CsError::CS_OK);
        reply.nodeid = node;
        if std::mem::take(&mut first) {
            while !seen.load(Ordering::Acquire) {
                std::thread::yield_now();
            }
        }
        server.reply(conn, reply.as_bytes());
    });
    let options = Options {
        timeout: Some(Duration::from_millis(50)),
        ..options(&daemon)
    };
    // The timeout applies to the handshake as well.
    let session = quorate_testkit::wait_until("a connection", || {
        VoteQuorum::connect(&options).map_err(|error| error.to_string())
    });
    let timed_out = session.info(7).unwrap_err();
    assert_matches!(timed_out, Error::Ipc(IpcError::TimedOut), "{timed_out}");
    // Nothing is sent before the late reply has arrived.
    let again = session.info(8).unwrap_err();
    assert_matches!(again, Error::Ipc(IpcError::TimedOut), "{again}");
    release.store(true, Ordering::Release);
    let node = loop {
        match session.info(9) {
            Ok(info) => break info.node.0,
            // Timeouts on a loaded machine are allowed, wrong replies are not.
            Err(Error::Ipc(IpcError::TimedOut)) => {}
            Err(error) => panic!("{error}"),
        }
    };
    assert_eq!(node, 9);
}
