//! Clients that corrupt their rings: only their own connection ends. "Weakness N" refers to libqb's
//! server. `handshake.rs` tests the handshake.

mod fixture;

use fixture::*;
use quorate_ipc::Error;
use quorate_ipc::server::Limits;
use std::fs;
use std::io::Write;
use std::net::Shutdown;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt, symlink};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Weakness 3: libqb trusts sizes and indexes in shared memory.
#[test]
fn forged_ring_header_is_ignored() {
    for offset in [WRITE_INDEX, READ_INDEX, WORD_SIZE, REFERENCES] {
        for value in [1, 7, 2048, 0x7FFF_FFFF, u32::MAX] {
            let server = TestServer::start(Limits::default());
            let good = server.client();
            let mut bad = server.hostile();
            for ring in [&bad.request, &bad.reply, &bad.event] {
                ring.set(offset, value);
            }
            // More than the ring holds, so that the server must read the client's index.
            let events = request(EVENTS, &40u32.to_ne_bytes());
            bad.put_request(&events);
            bad.notify(1);
            assert!(is_served(&good), "{offset} {value}");
        }
    }
}

/// Weakness 3: a reader's index must be at the end of a chunk.
#[test]
fn forged_read_index_disconnects() {
    let server = TestServer::start(Limits::default());
    let good = server.client();
    let mut bad = server.hostile();
    bad.event.set(READ_INDEX, 3);
    bad.put_request(&request(EVENTS, &40u32.to_ne_bytes()));
    bad.notify(1);
    assert!(server.next_disconnect().contains("read index"));
    assert!(bad.is_disconnected());
    assert!(is_served(&good));
}

/// Weakness 3: a truncated file kills libqb's server with SIGBUS.
#[test]
fn truncated_ring_file_does_not_crash_server() {
    for which in 0..6 {
        for len in [0, 1, 4096, 8208] {
            let server = TestServer::start(Limits::default());
            let good = server.client();
            let mut bad = server.hostile();
            bad.put_request(&request(EVENTS, &4u32.to_ne_bytes()));
            bad.put_request(&request(ECHO, &[7; 4000]));
            let rings = [&bad.request, &bad.reply, &bad.event];
            let files = rings.map(|ring| [&ring.header, &ring.data]).concat();
            files[which].set_len(len).unwrap();
            bad.notify(2);
            assert!(is_served(&good), "file {which} cut to {len}");
            assert!(is_served(&server.client()));
        }
    }
}

/// The same while requests and replies are exchanged.
#[test]
fn repeatedly_truncated_ring_files_do_not_crash_server() {
    let server = TestServer::start(Limits::default());
    let good = server.client();
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        for seed in 0..2 {
            let (server, stop) = (&server, &stop);
            scope.spawn(move || {
                let mut round = seed;
                while !stop.load(Ordering::Acquire) {
                    round += 2;
                    truncate_during_calls(server, round);
                }
            });
        }
        let start = Instant::now();
        while start.elapsed() < Duration::from_millis(800) {
            assert!(is_served(&good));
        }
        stop.store(true, Ordering::Release);
    });
    assert!(is_served(&good));
}

fn truncate_during_calls(server: &TestServer, round: usize) {
    let bad = server.hostile();
    let talk = request(EVENTS, &3u32.to_ne_bytes());
    let rings = [&bad.request, &bad.reply, &bad.event];
    let ring = rings[round / 2 % 3];
    let file = if (round / 6).is_multiple_of(2) {
        &ring.header
    } else {
        &ring.data
    };
    let full = file.metadata().unwrap().len();
    let mut chunk = [talk.len() as u32, COMMITTED]
        .map(u32::to_ne_bytes)
        .concat();
    chunk.extend_from_slice(&talk);
    for n in 0..40 {
        // Errors are expected: the other thread truncates the files.
        let at = n * chunk.len() as u64 % 4096;
        let _ = bad.request.data.write_all_at(&chunk, at);
        let _ = bad
            .request
            .header
            .write_all_at(&1u32.to_ne_bytes(), SEMAPHORE);
        let _ = (&bad.stream).write_all(&[0]);
        let _ = file.set_len(0);
        std::thread::yield_now();
        let _ = file.set_len(full);
    }
}

/// Weakness 3: libqb unlinks the path in the ring's header on disconnect.
#[test]
fn paths_in_ring_header_are_ignored() {
    let server = TestServer::start(Limits::default());
    let victim = server.dir.join("victim");
    fs::write(&victim, b"precious").unwrap();
    let bad = server.hostile();
    let mut path = victim.to_str().unwrap().as_bytes().to_vec();
    path.push(0);
    for ring in [&bad.request, &bad.reply, &bad.event] {
        for offset in [HEADER_PATH, DATA_PATH] {
            ring.header.write_all_at(&path, offset).unwrap();
        }
    }
    drop(bad);
    server.next_disconnect();
    assert_eq!(fs::read(&victim).unwrap(), b"precious");
    assert_eq!(server.ring_dirs().len(), 0);
}

/// Weakness 4: libqb blocks until all notification bytes have arrived.
#[test]
fn missing_notification_bytes_do_not_block_server() {
    let server = TestServer::start(Limits::default());
    let good = server.client();
    let mut bad = server.hostile();
    bad.put_request(&request(ECHO, b"one"));
    bad.put_request(&request(ECHO, b"two"));
    assert!(is_served(&good));
    // One byte wakes the server; the ring knows the number of requests.
    bad.notify(1);
    eventually(|| (bad.replies() == 2).then_some(()));
    assert!(is_served(&good));
}

/// More requests than one batch.
#[test]
fn one_notification_byte_serves_many_requests() {
    const REQUESTS: u32 = 100;
    let server = TestServer::start(Limits::default());
    let mut bad = server.hostile();
    for n in 0..REQUESTS {
        bad.put_request(&request(ECHO, &n.to_ne_bytes()));
    }
    bad.notify(1);
    eventually(|| (bad.replies() == REQUESTS).then_some(()));
}

#[test]
fn excess_notification_bytes_are_ignored() {
    let server = TestServer::start(Limits::default());
    let good = server.client();
    let mut bad = server.hostile();
    for _ in 0..50 {
        bad.notify(10_000);
        assert!(is_served(&good));
    }
    bad.put_request(&request(ECHO, b"one"));
    bad.notify(1);
    eventually(|| (bad.replies() == 1).then_some(()));
}

/// Weakness 5: libqb parses requests without checks.
#[test]
fn malformed_chunk_disconnects() {
    let server = TestServer::start(Limits::default());
    let good = server.client();
    type Put = fn(&mut RawClient);
    let lies: [(Put, &str); 4] = [
        (|bad| bad.put(24, 0xA110_CED0, &[0; 24]), "not committed"),
        (
            |bad| bad.put(8193, COMMITTED, &[0; 24]),
            "longer than agreed",
        ),
        (
            |bad| bad.put(u32::MAX, COMMITTED, &[0; 24]),
            "longer than agreed",
        ),
        (|bad| bad.request.set(SEMAPHORE, 5), "not committed"),
    ];
    for (lie, why) in lies {
        let mut bad = server.hostile();
        lie(&mut bad);
        bad.notify(1);
        let end = server.next_disconnect();
        assert!(end.contains(why), "{end}");
        assert!(bad.is_disconnected());
        assert!(is_served(&good));
    }
    // The service checks the length of short requests.
    let mut short = server.hostile();
    short.put_request(&[1, 0, 0, 0]);
    short.put_request(&[]);
    short.notify(1);
    eventually(|| (short.replies() == 2).then_some(()));
}

/// A client can write into its ring after it has disconnected.
#[test]
fn requests_written_after_disconnect_are_bounded() {
    let server = TestServer::start(Limits::default());
    let mut bad = server.hostile();
    let chunk = [8u32.to_ne_bytes(), COMMITTED.to_ne_bytes(), [0; 4], [0; 4]].concat();
    let words = 12288 / 4;
    for at in (0..words).step_by(4) {
        let offset = at as u64 * 4;
        bad.request.data.write_all_at(&chunk, offset).unwrap();
    }
    bad.request.set(SEMAPHORE, u32::MAX);
    bad.stream.shutdown(Shutdown::Both).unwrap();
    assert!(bad.is_disconnected());
    server.next_disconnect();
    assert!(is_served(&server.client()));
}

#[test]
fn disconnect_request_closes_connection() {
    let server = TestServer::start(Limits::default());
    let mut bad = server.hostile();
    bad.put_request(&request(-3, &[]));
    bad.notify(1);
    assert_eq!(server.next_disconnect(), Error::Disconnected.to_string());
    assert!(bad.is_disconnected());
}

/// Weakness 7: libqb changes owners by path in a directory that belongs to the client.
#[test]
fn symlinks_in_connection_directory_are_not_followed() {
    let server = TestServer::start(Limits::default());
    let victim = server.dir.join("victim");
    fs::write(&victim, b"precious").unwrap();
    fs::set_permissions(&victim, fs::Permissions::from_mode(0o640)).unwrap();
    let before = fs::metadata(&victim).unwrap();
    let mut bad = server.hostile();
    let dir = bad.request.base.parent().unwrap().to_owned();
    let meta = fs::metadata(&dir).unwrap();
    assert_eq!(meta.mode() & 0o777, 0o700);
    for entry in fs::read_dir(&dir).unwrap() {
        let path = entry.unwrap().path();
        assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o600);
        fs::remove_file(&path).unwrap();
        symlink(&victim, &path).unwrap();
    }
    // The server keeps using its descriptors.
    bad.put_request(&request(ECHO, b"one"));
    bad.notify(1);
    eventually(|| (bad.replies() == 1).then_some(()));
    drop(bad);
    server.next_disconnect();
    assert!(!dir.exists());
    let after = fs::metadata(&victim).unwrap();
    assert_eq!(fs::read(&victim).unwrap(), b"precious");
    assert_eq!((after.mode(), after.uid()), (before.mode(), before.uid()));
}

/// Removing a million files on disconnect would block the server.
#[test]
fn files_created_by_client_are_removed_with_server() {
    let server = TestServer::start(Limits::default());
    let bad = server.hostile();
    let dir = bad.request.base.parent().unwrap().to_owned();
    fs::write(dir.join("own"), b"x").unwrap();
    drop(bad);
    server.next_disconnect();
    let left: Vec<_> = fs::read_dir(&dir)
        .unwrap()
        .map(|entry| entry.unwrap().file_name())
        .collect();
    assert_eq!(left, ["own"]);
    // The test server checks that the file is gone in the end.
}

/// Weakness 9: libqb queues events without limit.
#[test]
fn client_that_reads_no_events_is_disconnected() {
    let limits = Limits {
        queued_bytes: 64 << 10,
        ..Limits::default()
    };
    let server = TestServer::start(limits);
    let good = server.client();
    let mut bad = server.hostile();
    bad.put_request(&request(EVENTS, &1000u32.to_ne_bytes()));
    bad.notify(1);
    assert!(server.next_disconnect().contains("does not receive"));
    assert!(bad.is_disconnected());
    assert!(is_served(&good));
}

/// Weakness 10: libqb drops a reply that does not fit into the ring.
#[test]
fn replies_are_queued_while_ring_is_full() {
    let server = TestServer::start(Limits::default());
    let good = server.client();
    let mut bad = server.hostile();
    // Replies of 1,024 bytes to a ring of three pages that the client does not read.
    for n in 0..40 {
        bad.put_request(&request(ECHO, &[n; 984]));
        bad.notify(1);
        // Afterwards the server has taken the request. Until then it may change the semaphore at the same time.
        assert!(is_served(&good));
    }
    let (mut at, words) = (0, bad.reply.words());
    for n in 0..40 {
        // Counted without taking them, because the server may change the semaphore meanwhile.
        eventually(|| (bad.replies() > u32::from(n)).then_some(()));
        let mut chunk = [0; 1032];
        for (i, word) in chunk.chunks_mut(4).enumerate() {
            let offset = (at + i) % words * 4;
            bad.reply.data.read_exact_at(word, offset as u64).unwrap();
        }
        assert_eq!(chunk[..4], 1024u32.to_ne_bytes());
        assert_eq!(chunk[8..], reply(ECHO, &request(ECHO, &[n; 984])));
        at = (at + 258) % words;
        bad.reply.set(READ_INDEX, at as u32);
    }
}

/// Weakness 9: libqb queues unread events without limit.
#[test]
fn connection_queue_limit_disconnects() {
    let limits = Limits {
        queued_bytes: 100 * EVENT_LEN,
        ..Limits::default()
    };
    let server = TestServer::start(limits);
    let good = server.client();
    let mut bad = server.hostile();
    bad.put_request(&request(EVENTS, &200u32.to_ne_bytes()));
    bad.notify(1);
    let why = server.next_disconnect();
    assert!(why.contains("does not receive"), "{why}");
    assert!(is_served(&good));
}
