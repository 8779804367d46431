//! Endless replies, flow control and full sockets.

use crate::leak_check::assert_no_leaks;
use crate::sessions::{LONG, SHORT, options};
use quorate_client::raw::CallbackSet;
use quorate_client::{Cmap, Cpg, Error, IpcError, VoteQuorum};
use quorate_ipc::Service;
use quorate_proto::CsError;
use quorate_proto::HandleReply;
use quorate_proto::cmap::{Entry, NextReply, reply_id};
use quorate_testkit::daemon::{FakeDaemon, IpcType, MessageType};
use std::assert_matches;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::channel;
use std::sync::{Arc, Mutex};
use zerocopy::IntoBytes;

#[quorate_testkit::test]
fn endless_key_list_ends_with_error() {
    assert_no_leaks(endless_key_list);
}

#[quorate_testkit::test]
fn permanent_flow_control_returns_error() {
    assert_no_leaks(flow_control);
}

#[quorate_testkit::test]
fn full_socket_returns_timeout() {
    assert_no_leaks(full_socket);
}

/// A list of keys that never ends.
fn endless_key_list() {
    let listed = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&listed);
    let daemon = FakeDaemon::start(
        &[Service::Cmap],
        IpcType::Rings,
        move |_, mut connection| {
            connection.accept();
            let entry = Entry {
                name: b"key",
                value_len: 4,
                value_type: 6,
            };
            let next = NextReply::new(Ok(entry));
            let first = HandleReply::new(reply_id::ITER_INIT, CsError::CS_OK, 1);
            if connection.next_request().is_some() {
                connection.send(MessageType::Reply, first.as_bytes());
            }
            while connection.next_request().is_some() {
                count.fetch_add(1, Ordering::Relaxed);
                connection.send(MessageType::Reply, next.as_bytes());
            }
        },
    );
    let session = Cmap::connect(&options(&daemon, LONG)).expect("nothing is wrong yet");
    let error = session.keys("").expect_err("the list never ends");
    assert_matches!(error, Error::Ipc(IpcError::Protocol(_)), "{error}");
    drop(session);
    drop(daemon);
    assert!(listed.load(Ordering::Relaxed) > 10_000);
}

/// A daemon that never accepts requests.
fn flow_control() {
    let daemon = FakeDaemon::start(
        &[Service::VoteQuorum],
        IpcType::Rings,
        |_, mut connection| {
            if let quorate_testkit::daemon::Channel::Rings(rings) = &connection.channel {
                rings
                    .request
                    .set(quorate_testkit::daemon::header::FLOW_CONTROL, 1);
            }
            connection.accept();
            assert_eq!(connection.next_request(), None, "nothing was to be sent");
        },
    );
    let session = VoteQuorum::connect(&options(&daemon, LONG)).expect("nothing is wrong yet");
    for _ in 0..3 {
        let error = session.info(0).expect_err("the daemon accepts no requests");
        assert_matches!(error, Error::Ipc(IpcError::FlowControl), "{error}");
    }
}

/// A daemon with datagram sockets that reads nothing, like a stopped one.
fn full_socket() {
    let (be_over, over) = channel::<()>();
    let over = Mutex::new(over);
    let (has_accepted, accepted) = channel();
    let daemon = FakeDaemon::start(
        &[Service::Cpg],
        IpcType::Sockets,
        move |_, mut connection| {
            has_accepted.send(connection.accept()).unwrap();
            // Until the test ends.
            let _ = over.lock().unwrap().recv();
        },
    );
    // Dropped before the daemon, which waits for its script, also if the test fails.
    let _be_over = be_over;
    let mut connecting = options(&daemon, SHORT)
        .start(Service::Cpg, CallbackSet::UNKNOWN)
        .expect("nothing is wrong yet");
    // The timeout applies to the handshake as well, but not to an answer that is there already.
    assert_eq!(accepted.recv(), Ok(true));
    let session = Cpg::from(connecting.advance().expect("nothing is wrong yet"));
    let error = (0..100_000).find_map(|_| session.multicast(b"to all").err());
    let error = error.expect("the socket is full");
    assert_matches!(error, Error::Ipc(IpcError::TimedOut), "{error}");
}
