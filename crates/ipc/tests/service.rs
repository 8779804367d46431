//! Requests, replies, events and flow control between a client and the test server.

mod fixture;

use fixture::*;
use quorate_ipc::client::Wait;
use quorate_ipc::server::Limits;
use quorate_ipc::{Connection, Error};
use quorate_testkit::{Outcome, Suite};
use std::assert_matches;
use std::io::Read;
use std::os::unix::fs::FileExt;
use std::process::ExitCode;
use std::sync::atomic::Ordering;
use std::time::Duration;

fn main() -> ExitCode {
    Suite::declared().run()
}

fn events_request(count: u32) -> Vec<u8> {
    request(EVENTS, &count.to_ne_bytes())
}

fn ask(client: &Connection, bytes: &[u8]) -> Vec<u8> {
    let mut answer = vec![0; 8192];
    let len = client.call(bytes, answer.as_mut_slice()).unwrap();
    answer.truncate(len);
    answer
}

fn take_events(client: &Connection, count: u32) {
    let mut buffer = [0; EVENT_LEN];
    for n in 0..count {
        while client.wait_event(Some(Duration::from_secs(10))).unwrap() != Wait::Ready {}
        let len = client.take_event(&mut buffer).unwrap().unwrap();
        assert_eq!((len, &buffer[..]), (EVENT_LEN, &event(n)[..]));
    }
}

#[quorate_testkit::test]
fn requests_of_all_sizes_get_reply() {
    let server = TestServer::start(Limits::default());
    let client = server.client();
    for len in (0..700).chain([1000, 4095, 4096, 8000, 8192 - 40]) {
        let request = request(ECHO, &vec![len as u8; len]);
        assert_eq!(ask(&client, &request), reply(ECHO, &request));
    }
}

#[quorate_testkit::test]
fn events_arrive_in_order_before_reply() {
    let server = TestServer::start(Limits::default());
    let client = server.client();
    for _ in 0..20 {
        ask(&client, &events_request(5));
        take_events(&client, 5);
        assert!(client.take_event(&mut [0; EVENT_LEN]).unwrap().is_none());
    }
}

#[quorate_testkit::test]
fn events_beyond_ring_size_all_arrive() {
    let server = TestServer::start(Limits::default());
    let client = server.client();
    ask(&client, &events_request(3000));
    take_events(&client, 3000);
    // The socket is no longer readable: an extra notification byte would announce an event.
    let wait = client.wait_event(Some(Duration::from_millis(20))).unwrap();
    assert_eq!(wait, Wait::Nothing);
}

#[quorate_testkit::test]
fn server_is_drained_after_client_received_everything() {
    let server = TestServer::start(Limits::default());
    let client = server.client();
    let idle = || server.idle.load(Ordering::Acquire).then_some(());
    eventually(idle);
    ask(&client, &events_request(1));
    eventually(|| (!server.idle.load(Ordering::Acquire)).then_some(()));
    std::thread::sleep(Duration::from_millis(30));
    assert!(idle().is_none());
    take_events(&client, 1);
    eventually(idle);
}

#[quorate_testkit::test]
fn event_with_unread_notification_is_not_idle() {
    let server = TestServer::start(Limits::default());
    let mut client = server.hostile();
    let idle = || server.idle.load(Ordering::Acquire).then_some(());
    client.put_request(&events_request(1));
    client.notify(1);
    eventually(|| (client.replies() == 1).then_some(()));
    // One chunk each: two words and the payload.
    for ring in [&client.reply, &client.event] {
        let mut len = [0; 4];
        ring.data.read_exact_at(&mut len, 0).unwrap();
        ring.set(READ_INDEX, 2 + u32::from_ne_bytes(len).div_ceil(4));
    }
    std::thread::sleep(Duration::from_millis(50));
    assert!(idle().is_none());
    client.stream.read_exact(&mut [0; 1]).unwrap();
    eventually(idle);
}

#[quorate_testkit::test]
fn flow_control_stops_and_resumes_requests() {
    let server = TestServer::start(Limits::default());
    let (client, controller) = (server.client(), server.client());
    let control = |value: u32| ask(&controller, &request(FLOW, &value.to_ne_bytes()));
    assert!(is_served(&client));
    control(1);
    let refused = client.call(&request(ECHO, b"x"), &mut [0; 256]);
    assert_matches!(refused, Err(Error::FlowControl));
    // The server reads later requests only after flow control is off.
    let mut urgent = server.hostile();
    control(2);
    urgent.put_request(&request(ECHO, b"x"));
    urgent.notify(1);
    assert!(is_served(&controller));
    assert_eq!((urgent.request.get(FLOW_WORD), urgent.replies()), (2, 0));
    control(0);
    eventually(|| (urgent.replies() == 1).then_some(()));
    assert!(is_served(&client));
}

#[quorate_testkit::test]
fn call_after_server_close_returns_disconnected() {
    let server = TestServer::start(Limits::default());
    let (client, closer) = (server.client(), server.client());
    assert!(is_served(&client));
    ask(&closer, &request(CLOSE_OTHERS, &[]));
    let error = client
        .call(&request(ECHO, b"x"), &mut [0; 256])
        .unwrap_err();
    assert_matches!(error, Error::Disconnected, "{error}");
    assert!(is_served(&closer));
    eventually(|| (server.ring_dirs().len() == 1).then_some(()));
}

#[quorate_testkit::test]
fn requests_sent_before_disconnect_are_handled() {
    let server = TestServer::start(Limits::default());
    for n in 1..=50 {
        let mut client = server.hostile();
        client.put_request(&request(SILENT, b"last words"));
        client.notify(1);
        drop(client);
        assert_eq!(server.next_disconnect(), Error::Disconnected.to_string());
        assert_eq!(server.silent.load(Ordering::Acquire), n);
    }
}

/// Each connection needs one descriptor of the client and seven of the server.
#[quorate_testkit::test]
fn thousand_clients_get_replies() -> Outcome {
    const CLIENTS: usize = 1000;
    if !enough_descriptors(CLIENTS as u64 * 8 + 200) {
        return Outcome::Skipped("this process may not open 8,200 files".into());
    }
    let server = TestServer::start(Limits::default());
    let clients: Vec<_> = (0..CLIENTS).map(|_| server.client()).collect();
    for client in &clients {
        ask(client, &events_request(1));
    }
    for client in &clients {
        take_events(client, 1);
        assert!(is_served(client));
    }
    assert_eq!(server.ring_dirs().len(), CLIENTS);
    drop(clients);
    eventually(|| server.ring_dirs().is_empty().then_some(()));
    Outcome::Passed
}

/// Raises the soft limit to the hard limit.
fn enough_descriptors(needed: u64) -> bool {
    let mut limit = libc::rlimit {
        rlim_cur: 0,
        rlim_max: 0,
    };
    // SAFETY: the structure is writable.
    if unsafe { libc::getrlimit(libc::RLIMIT_NOFILE, &mut limit) } != 0 {
        return false;
    }
    limit.rlim_cur = limit.rlim_cur.max(needed.min(limit.rlim_max));
    // SAFETY: the structure is initialized.
    unsafe { libc::setrlimit(libc::RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur >= needed }
}
