//! Malformed, incomplete and refused handshakes. "Weakness N" refers to libqb's server.

mod fixture;

use fixture::*;
use quorate_ipc::server::Limits;
use quorate_ipc::{Error, Service};
use std::assert_matches;
use std::io::{Read, Write};
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

fn connect_socket(server: &TestServer) -> UnixStream {
    raw_client::connect_socket(&server.run_dir(), Service::VoteQuorum)
}

/// Weakness 1: libqb keeps any number of half-open connections.
#[test]
fn half_open_limit_evicts_oldest_connections() {
    let limits = Limits {
        half_open: 8,
        ..Limits::default()
    };
    let server = TestServer::start(limits);
    let mut silent: Vec<_> = (0..50).map(|_| connect_socket(&server)).collect();
    assert!(is_served(&server.client()));
    // All but the newest are evicted.
    for stream in &mut silent[..50 - 8] {
        assert_eq!(stream.read(&mut [0; 1]).unwrap(), 0);
    }
    assert!(is_served(&server.client()));
}

/// Weakness 1: libqb keeps half-open connections without a timeout.
#[test]
fn handshake_timeout_closes_half_open_connection() {
    let limits = Limits {
        half_open_time: Duration::from_millis(100),
        ..Limits::default()
    };
    let server = TestServer::start(limits);
    let start = Instant::now();
    let mut mute = connect_socket(&server);
    let mut slow = connect_socket(&server);
    // On a busy machine, the timeout can come first: here, and for the last client.
    let _ = slow.write_all(&[0xFF; 10]);
    for stream in [&mut mute, &mut slow] {
        assert_eq!(stream.read(&mut [0; 1]).unwrap(), 0);
    }
    assert!(start.elapsed() >= Duration::from_millis(100));
    assert!(is_served(&eventually(|| server.try_client().ok())));
}

/// Weakness 1: libqb creates files and allocates memory before it checks access.
#[test]
fn refused_client_creates_no_files() {
    let server = TestServer::start_with(Limits::default(), |_| Err(libc::EACCES));
    let mut streams: Vec<_> = (0..20).map(|_| connect_socket(&server)).collect();
    for stream in &mut streams {
        let response = handshake(stream, 1 << 20).unwrap();
        assert_eq!(response.header.error, -libc::EACCES);
        assert_eq!(server.ring_dirs().len(), 0);
        assert_eq!(stream.read(&mut [0; 1]).unwrap(), 0);
    }
    let error = server.try_client().unwrap_err();
    assert_matches!(&error, Error::Refused(why) if why.raw_os_error() == Some(libc::EACCES));
}

/// Weakness 2: libqb allocates whatever message size a client requests.
#[test]
fn message_size_is_clamped_to_limits() {
    let server = TestServer::start(Limits::default());
    for (asked, granted) in [
        (0, 8192),
        (8191, 8192),
        (10000, 10000),
        (1 << 20, 65536),
        (u32::MAX, 65536),
    ] {
        let client = RawClient::connect(&server.run_dir(), Service::VoteQuorum, asked);
        assert_eq!(client.response.max_msg_size, granted);
        let len = (u64::from(granted) + 13).next_multiple_of(4096);
        for ring in [&client.request, &client.reply, &client.event] {
            assert_eq!(ring.data.metadata().unwrap().len(), len);
            assert_eq!(u64::from(ring.get(WORD_SIZE)) * 4, len);
        }
    }
}

#[test]
fn connection_limit_refuses_with_emfile() {
    let limits = Limits {
        connections: 3,
        ..Limits::default()
    };
    let server = TestServer::start(limits);
    let mut clients: Vec<_> = (0..3).map(|_| server.client()).collect();
    let error = server.try_client().unwrap_err();
    assert_eq!(error.errno(), Some(libc::EMFILE));
    clients.pop();
    server.next_disconnect();
    assert!(is_served(&server.client()));
    assert!(clients.iter().all(is_served));
}

#[test]
fn handshake_with_wrong_id_closes_without_response() {
    let server = TestServer::start(Limits::default());
    let mut stream = connect_socket(&server);
    stream.write_all(&[1; 24]).unwrap();
    assert_eq!(stream.read(&mut [0; 1]).unwrap(), 0);
    assert!(is_served(&server.client()));
}
