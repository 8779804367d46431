//! Limits of what a client can allocate in the daemon.

use quorate_ipc::Service;
use quorate_proto::CsError::{self, *};
use quorate_proto::{cmap, status, votequorum};
use quorate_testkit::hostile::good_client::{GoodClient, word};
use quorate_testkit::hostile::raw_client::RawClient;
use zerocopy::IntoBytes;

use crate::fixture::TestDaemon;

fn error(reply: Option<Vec<u8>>) -> CsError {
    CsError::from_reply(word(&reply.expect("the connection stays"), 16) as i32)
}

/// The event queue of a client that reads no events is limited, unlike in corosync. Clients that
/// cause them are not blocked.
#[test]
fn tracker_that_reads_no_events_is_disconnected() {
    let daemon = TestDaemon::start();
    let mut good_client = GoodClient::new(&daemon.endpoint());
    let mut idle_client = daemon.hostile(Service::Cmap);
    assert_eq!(
        error(idle_client.ask(cmap::TrackAdd::new(b"", 15, 1).as_bytes())),
        CS_OK
    );
    let mut changer = daemon.hostile(Service::Cmap);
    daemon.wait_for_connections(GoodClient::CONNECTIONS + 2);
    let mut changes = 0u32;
    while daemon.connections() == GoodClient::CONNECTIONS + 2 {
        let value = changes.to_ne_bytes().repeat(4000);
        let reply = changer.ask(&cmap::Set::message(b"a.key", 12, &value));
        assert_eq!(error(reply), CS_OK);
        changes += 1;
        good_client.check_replies();
        assert!(changes < 10_000, "events pile up");
    }
    assert!(idle_client.is_disconnected());
    assert_eq!(
        error(changer.ask(cmap::Get::new(b"a.key", 0).as_bytes())),
        CS_OK
    );
}

/// Unread replies are queued up to a limit.
#[test]
fn client_that_reads_no_replies_is_disconnected() {
    let daemon = TestDaemon::start();
    let mut good_client = GoodClient::new(&daemon.endpoint());
    let mut idle_client = daemon.hostile(Service::Cmap);
    daemon.wait_for_connections(GoodClient::CONNECTIONS + 1);
    let mut requests = 0;
    while daemon.connections() == GoodClient::CONNECTIONS + 1 {
        // The last ones taken may still be counted.
        if idle_client
            .request
            .get(quorate_testkit::hostile::raw_client::SEMAPHORE)
            < 32
        {
            // The reply is as long as the request allows.
            idle_client.put_request(cmap::Get::new(b"totem.version", 60_000).as_bytes());
            idle_client.notify(1);
            requests += 1;
        }
        good_client.check_replies();
        assert!(requests < 10_000, "replies pile up");
    }
    assert!(idle_client.is_disconnected());
}

fn count_until_no_memory(client: &mut RawClient, request: &[u8]) -> usize {
    for n in 0..100_000 {
        match error(client.ask(request)) {
            CS_OK => {}
            CS_ERR_NO_MEMORY => return n,
            other => panic!("{other}"),
        }
    }
    panic!("no limit");
}

#[test]
fn cmap_handles_beyond_limit_return_no_memory() {
    let daemon = TestDaemon::start();
    let mut good_client = GoodClient::new(&daemon.endpoint());
    let mut attacker = daemon.hostile(Service::Cmap);
    let list = cmap::IterInit::new(b"");
    assert_eq!(count_until_no_memory(&mut attacker, list.as_bytes()), 1024);
    let mut other = daemon.hostile(Service::Cmap);
    let tracker = cmap::TrackAdd::new(b"", 15, 1);
    assert_eq!(count_until_no_memory(&mut other, tracker.as_bytes()), 1024);
    // One given back is one more to have.
    assert_eq!(
        error(attacker.ask(cmap::IterFinalize::new(1 << 32 | 1).as_bytes())),
        CS_OK
    );
    assert_eq!(error(attacker.ask(list.as_bytes())), CS_OK);
    good_client.check_replies();
}

/// A longer value would exceed the size of a tracker's event.
#[test]
fn cmap_set_too_long_value_returns_invalid_param() {
    let daemon = TestDaemon::start();
    let mut tracker = daemon.hostile(Service::Cmap);
    assert_eq!(
        error(tracker.ask(cmap::TrackAdd::new(b"", 15, 1).as_bytes())),
        CS_OK
    );
    let mut attacker = daemon.hostile(Service::Cmap);
    for (len, expected) in [
        (16 << 10, CS_OK),
        ((16 << 10) + 1, CS_ERR_INVALID_PARAM),
        (60_000, CS_ERR_INVALID_PARAM),
    ] {
        let request = cmap::Set::message(b"a.key", 12, &vec![7; len]);
        assert_eq!(error(attacker.ask(&request)), expected, "{len}");
    }
    assert_eq!(
        error(tracker.ask(cmap::Get::new(b"a.key", 0).as_bytes())),
        CS_OK
    );
}

#[test]
fn cmap_set_beyond_size_limit_returns_no_memory() {
    let daemon = TestDaemon::start();
    let mut good_client = GoodClient::new(&daemon.endpoint());
    let mut attacker = daemon.hostile(Service::Cmap);
    let value = vec![7; 16 << 10];
    let keys = (0..10_000).find(|n| {
        let name = format!("attack.{n}");
        let reply = attacker.ask(&cmap::Set::message(name.as_bytes(), 12, &value));
        error(reply) == CS_ERR_NO_MEMORY
    });
    assert!((4000..4100).contains(&keys.expect("no limit")), "{keys:?}");
    // Keys can still be shortened and removed.
    good_client.check_replies();
    assert_eq!(
        error(attacker.ask(cmap::Delete::new(b"attack.0").as_bytes())),
        CS_OK
    );
}

/// While programs run, virtual time may stop, and the token with it.
#[test]
fn votequorum_requests_beyond_backlog_return_no_resources() {
    let daemon = TestDaemon::start_with_stopped_time();
    let mut good_client = GoodClient::new(&daemon.endpoint());
    let mut attacker = daemon.hostile(Service::VoteQuorum);
    let request = votequorum::SetVotes::new(1, 2);
    let taken =
        (0..100_000).find(|_| error(attacker.ask(request.as_bytes())) == CS_ERR_NO_RESOURCES);
    assert_eq!(taken, Some(4096));
    let register = votequorum::Register::new(b"Qdevice");
    let refused = status(0, CS_ERR_NO_RESOURCES).to_vec();
    assert_eq!(attacker.ask(register.as_bytes()), Some(refused));
    // Requests that need no message still succeed.
    good_client.check_replies();
}
