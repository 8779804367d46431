//! A relay between client and daemon that interferes with the stream socket.

use quorate_client::raw::EventBuffer;
use quorate_client::{Endpoint, Error, IpcError, Options, VoteQuorum, Wait};
use quorate_ipc::header::ResponseHeader;
use quorate_ipc::{Connection, Service};
use quorate_proto::votequorum::Event;
use quorate_testkit::daemon::{Relay, Stream};
use std::assert_matches;
use std::io::Write;
use std::net::Shutdown;
use std::time::Duration;
use zerocopy::IntoBytes;

/// A daemon behind a relay, which sends one event with each reply.
fn relay() -> Relay {
    Relay::start(|server, conn, _| {
        let event = Event::ExpectedVotes {
            context: 7,
            expected_votes: 3,
        };
        server.event(conn, event.encode());
        server.reply(conn, ResponseHeader::new(0, 24, 1).as_bytes());
    })
}

/// A session and its stream to the relay.
fn session(relay: &Relay) -> (VoteQuorum, Stream) {
    let options = Options {
        endpoint: Endpoint::RunDir(relay.run_dir()),
        timeout: None,
        busy_poll: true,
    };
    relay.connect(|| VoteQuorum::connect(&options).unwrap())
}

fn assert_disconnected<T: std::fmt::Debug>(result: Result<T, Error>) {
    let error = result.unwrap_err();
    assert_matches!(error, Error::Ipc(IpcError::Disconnected), "{error}");
}

#[test]
fn half_closed_stream_ends_wait() {
    let relay = relay();
    let (session, stream) = session(&relay);
    stream.client.shutdown(Shutdown::Write).unwrap();
    assert_disconnected(session.wait(None));
    assert_disconnected(session.track_stop());
}

#[test]
fn half_closed_stream_ends_call() {
    let relay = relay();
    let (session, stream) = session(&relay);
    std::thread::scope(|scope| {
        // The relay drops the request's notification byte.
        let call = scope.spawn(|| session.track_stop());
        stream.client.shutdown(Shutdown::Write).unwrap();
        assert_disconnected(call.join().unwrap());
    });
}

#[test]
fn notification_bytes_without_events_cause_no_busy_loop() {
    let relay = relay();
    let (session, mut stream) = session(&relay);
    stream.client.write_all(&[0; 5]).unwrap();
    let mut woken = 0;
    while session.wait(Some(Duration::ZERO)).unwrap() == Wait::Ready {
        woken += 1;
        assert_eq!(session.next_event(&mut EventBuffer::new()).unwrap(), None);
    }
    assert!(woken <= 5, "{woken}");
    // They do not count for the next event, whose own byte the relay holds back at first.
    std::thread::scope(|scope| {
        let call = scope.spawn(|| session.track_start(7, 2));
        stream.forward(1);
        call.join().unwrap().unwrap();
    });
    let mut buffer = EventBuffer::new();
    assert_eq!(session.next_event(&mut buffer).unwrap(), None);
    stream.client.write_all(&[0]).unwrap();
    let event = session.next_event(&mut buffer).unwrap();
    assert_eq!(
        event,
        Some(Event::ExpectedVotes {
            context: 7,
            expected_votes: 3
        })
    );
}

#[test]
fn close_during_event_check_returns_closed() {
    let relay = relay();
    let endpoint = Endpoint::RunDir(relay.run_dir());
    let limits = quorate_ipc::client::Options {
        max_msg_size: 8192,
        timeout: None,
        busy_poll: true,
    };
    let connect = || Connection::connect(Service::VoteQuorum, &endpoint, limits).unwrap();
    let (connection, mut stream) = relay.connect(connect);
    stream.client.write_all(&[0]).unwrap();
    let polled = connection.event_pause().wait(Duration::MAX);
    connection.close();
    let error = connection.examine(polled).unwrap_err();
    assert_matches!(error, IpcError::Closed, "{error}");
}
