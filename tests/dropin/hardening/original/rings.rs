//! Rings that are overwritten or truncated while in use, and requests without the notification byte.

use std::fs;
use std::net::Shutdown;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::time::{Duration, Instant};

use quorate_ipc::Service;
use quorate_proto::votequorum;
use quorate_testkit::hostile::raw_client::{DATA_PATH, HEADER_PATH, WORD_SIZE, WRITE_INDEX};
use zerocopy::IntoBytes as _;

use super::{Case, Held, VICTIM, connect, daemon_crashes, send_getinfo};

pub(super) const CASES: [Case; 4] = [
    ("3_rewritten_indexes_crash_daemon", rewrite, daemon_crashes),
    ("3_truncated_files_crash_daemon", truncate, daemon_crashes),
    (
        "3_paths_from_ring_header_are_unlinked",
        paths,
        |_, attacker| {
            assert_eq!(attacker.output, ["removed"]);
        },
    ),
    (
        "4_missing_notification_byte_hangs_daemon",
        omit_notification_byte,
        |_, attacker| {
            assert_eq!(attacker.output, ["not served", "served"]);
        },
    ),
];

fn rewrite() -> Held {
    let mut client = connect(Service::VoteQuorum);
    client.reply.set(WORD_SIZE, 0x1000_0000);
    client.reply.set(WRITE_INDEX, 0x0FFF_0000);
    send_getinfo(&mut client);
    Box::new(client)
}

fn truncate() -> Held {
    let mut client = connect(Service::VoteQuorum);
    client
        .reply
        .data
        .set_len(0)
        .expect("the file is the client's");
    send_getinfo(&mut client);
    Box::new(client)
}

fn paths() -> Held {
    fs::write(VICTIM, b"precious").expect("a file");
    let client = connect(Service::VoteQuorum);
    let path = [VICTIM.as_bytes(), b"\0"].concat();
    for ring in [&client.request, &client.reply, &client.event] {
        let _ = ring.header.write_all_at(&path, DATA_PATH);
        let _ = ring.header.write_all_at(&path, HEADER_PATH);
    }
    let _ = client.stream.shutdown(Shutdown::Both);
    let start = Instant::now();
    while Path::new(VICTIM).exists() && start.elapsed() < Duration::from_secs(30) {
        std::thread::sleep(Duration::from_millis(10));
    }
    println!(
        "{}",
        if Path::new(VICTIM).exists() {
            "there"
        } else {
            "removed"
        }
    );
    Box::new(client)
}

fn omit_notification_byte() -> Held {
    let mut other = connect(Service::VoteQuorum);
    let mut client = connect(Service::VoteQuorum);
    client.put_request(votequorum::GetInfo::new(0).as_bytes());
    send_getinfo(&mut client);
    // The daemon replies to both requests, then waits for the second notification byte.
    while client.replies() < 2 {
        std::thread::sleep(Duration::from_millis(1));
    }
    send_getinfo(&mut other);
    // A reply would take about 2 ms; its absence can only be observed after a time.
    std::thread::sleep(Duration::from_secs(2));
    println!(
        "{}",
        if other.replies() == 0 {
            "not served"
        } else {
            "served"
        }
    );
    client.notify(1);
    println!(
        "{}",
        if other.take_reply().is_some() {
            "served"
        } else {
            "not served"
        }
    );
    Box::new((client, other))
}
