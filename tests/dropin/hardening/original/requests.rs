//! Requests that are malformed or truncated, or whose clients disconnect before the reply.

use std::os::unix::fs::FileExt as _;
use std::time::Duration;

use quorate_ipc::Service;
use quorate_proto::votequorum;
use quorate_testkit::Cluster;
use quorate_testkit::hostile::raw_client::{COMMITTED, RawClient, SEMAPHORE};
use zerocopy::IntoBytes as _;

use super::{Attacker, Case, Held, connect, daemon_crashes, send_getinfo};

pub(super) const DEVICE: &str = "8_reply_to_disconnected_qdevice_uses_freed_memory";
pub(super) const CASES: [Case; 4] = [
    (
        "5_short_request_is_read_beyond_its_end",
        short_request,
        |_, attacker| {
            assert_eq!(attacker.output, ["1", "12"]);
        },
    ),
    (
        "5_unterminated_name_crashes_daemon",
        unterminated,
        daemon_crashes,
    ),
    ("6_stack_memory_in_replies", padding, |_, attacker| {
        assert_eq!(attacker.output, ["padding is not zero"]);
    }),
    (
        "10_replies_without_ring_space_are_lost",
        replies_without_room,
        |_, attacker| {
            let Some(replies) = attacker.output[0].parse::<u32>().ok() else {
                panic!("{:?}", attacker.output);
            };
            assert!((1..REQUESTS).contains(&replies), "{replies}");
            println!("    {replies} of {REQUESTS}");
            assert_eq!(attacker.output[1..], ["1 more for 1 more"]);
        },
    ),
];

/// The request's header claims 24 bytes, but its chunk has 16. The daemon reads the node id from the bytes
/// after the chunk.
fn short_request() -> Held {
    let clients = [1_u32, 99].map(|node| {
        let mut client = connect(Service::VoteQuorum);
        let behind = node.to_ne_bytes();
        client
            .request
            .data
            .write_all_at(&behind, 8 + 16)
            .expect("the file is the client's");
        client.put(16, COMMITTED, &votequorum::GetInfo::new(0).as_bytes()[..16]);
        client.notify(1);
        let reply = client.take_reply().expect("an answer");
        println!(
            "{}",
            u32::from_ne_bytes(reply[16..20].try_into().expect("four bytes"))
        );
        client
    });
    Box::new(clients)
}

fn unterminated() -> Held {
    let mut client = connect(Service::VoteQuorum);
    let mut request = votequorum::Register::new(b"Qdevice").as_bytes().to_vec();
    request[16..].fill(b'x');
    client.put_request(&request);
    client.notify(1);
    Box::new(client)
}

fn padding() -> Held {
    let mut client = connect(Service::VoteQuorum);
    let dirty = (0..20).any(|_| {
        let reply = client
            .ask(votequorum::GetInfo::new(1).as_bytes())
            .expect("an answer");
        [4..8, 12..16, 20..24]
            .into_iter()
            .any(|padding| reply[padding] != [0; 4])
    });
    println!("padding is {}", if dirty { "not zero" } else { "zero" });
    Box::new(client)
}

/// The other node is paused, so that the message of the registration is not delivered.
pub(super) fn disconnect_during_register() -> Held {
    let mut client = connect(Service::VoteQuorum);
    client.put_request(votequorum::Register::new(b"Qdevice").as_bytes());
    client.notify(1);
    let is_received = |client: &RawClient| client.request.get(SEMAPHORE) == 0;
    while !is_received(&client) {
        std::thread::sleep(Duration::from_millis(1));
    }
    let directory = client
        .request
        .base
        .parent()
        .expect("a directory")
        .to_owned();
    drop(client);
    while directory.exists() {
        std::thread::sleep(Duration::from_millis(1));
    }
    Box::new(())
}

/// `MALLOC_PERTURB_` overwrites freed memory, so that its use crashes the daemon.
pub(super) fn reply_to_disconnected_qdevice_crashes_daemon() {
    let cluster = Cluster::on_any_transport().nodes(2).prepare();
    for node in cluster.nodes() {
        node.launch_with(&[("MALLOC_PERTURB_", "165")]);
    }
    cluster.wait_all_members();
    cluster.node(2).pause();
    let attacker = Attacker::start(cluster.node(1), DEVICE);
    daemon_crashes(cluster.node(1), &attacker);
}

const REQUESTS: u32 = 5000;

/// The reply ring holds about 3,000 replies.
fn replies_without_room() -> Held {
    let mut client = connect(Service::VoteQuorum);
    for _ in 0..REQUESTS {
        client.put_request(votequorum::GetInfo::new(0).as_bytes());
    }
    client.notify(REQUESTS as usize);
    while client.request.get(SEMAPHORE) > 0 {
        std::thread::sleep(Duration::from_millis(1));
    }
    // The daemon serves another client once it has handled all requests.
    let mut other = connect(Service::VoteQuorum);
    send_getinfo(&mut other);
    other.take_reply().expect("an answer");
    let replies = client.replies();
    println!("{replies}");
    client.take_replies(replies).expect("they are there");
    // The ring is empty again, so the next reply is delivered.
    send_getinfo(&mut client);
    while client.request.get(SEMAPHORE) > 0 {
        std::thread::sleep(Duration::from_millis(1));
    }
    other
        .ask(votequorum::GetInfo::new(0).as_bytes())
        .expect("an answer");
    println!("{} more for 1 more", client.replies());
    Box::new((client, other))
}
