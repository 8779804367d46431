//! Requests with wrong values in every field, and of wrong sizes.

use quorate_ipc::Service;
use quorate_proto::{cfg, cmap, cpg, quorum, votequorum};
use quorate_testkit::hostile::good_client::{GoodClient, word};
use quorate_testkit::hostile::raw_client::RawClient;
use zerocopy::{Immutable, IntoBytes};

use crate::fixture::TestDaemon;

/// The last but one is libqb's disconnect request.
const VALUES: [u32; 8] = [
    0,
    1,
    7,
    255,
    0x7FFF_FFFF,
    0x8000_0000,
    -3i32 as u32,
    u32::MAX,
];

fn bytes(message: &(impl IntoBytes + Immutable)) -> Vec<u8> {
    message.as_bytes().to_vec()
}

/// One valid request of every kind, except those that stop the node.
fn requests(service: Service) -> Vec<Vec<u8>> {
    let device = b"Qdevice";
    let ring = votequorum::RingId { nodeid: 1, seq: 8 };
    let mut buffer = [0; votequorum::SetExtraInfo::MAX_LEN];
    match service {
        Service::VoteQuorum => vec![
            bytes(&votequorum::GetInfo::new(1)),
            bytes(&votequorum::SetExpected::new(2)),
            bytes(&votequorum::SetVotes::new(1, 1)),
            bytes(&votequorum::TrackStart::new(7, 3)),
            bytes(&votequorum::TrackStop::new()),
            bytes(&votequorum::Register::new(device)),
            bytes(&votequorum::Poll::new(device, 1, ring)),
            bytes(&votequorum::MasterWins::new(device, 1)),
            votequorum::SetExtraInfo::encode(b"extra", &mut buffer)
                .unwrap()
                .to_vec(),
            bytes(&votequorum::GetExtraInfo::new(1)),
            bytes(&votequorum::Update::new(device, b"other")),
            bytes(&votequorum::Unregister::new(b"other")),
        ],
        Service::Quorum => vec![
            bytes(&quorum::GetQuorate::new()),
            bytes(&quorum::TrackStart::new(3)),
            bytes(&quorum::TrackStop::new()),
            bytes(&quorum::GetType::new()),
            bytes(&quorum::ModelGetType::new(1)),
        ],
        Service::Cmap => vec![
            cmap::Set::message(b"a.key", 6, &[1, 2, 3, 4]),
            cmap::Set::message(b"a.text", 11, b"text"),
            bytes(&cmap::Get::new(b"a.key", 4)),
            bytes(&cmap::AdjustInt::new(b"a.key", 1)),
            bytes(&cmap::IterInit::new(b"a.")),
            bytes(&cmap::IterNext::new(1 << 32 | 1)),
            bytes(&cmap::IterFinalize::new(1 << 32 | 1)),
            bytes(&cmap::TrackAdd::new(b"a.", 15, 9)),
            bytes(&cmap::TrackDelete::new(2 << 32 | 2)),
            bytes(&cmap::SetCurrentMap::new(0)),
            bytes(&cmap::Delete::new(b"a.key")),
        ],
        // Without multicasts, which have no reply.
        Service::Cpg => vec![
            bytes(&cpg::Join::new(b"group", 100, 1)),
            bytes(&cpg::Membership::new(b"group")),
            bytes(&cpg::IterInit::new(b"group", cpg::iter_kind::ALL)),
            bytes(&cpg::IterNext::new(1 << 32 | 1)),
            bytes(&cpg::IterFinalize::new(1 << 32 | 1)),
            bytes(&cpg::Leave::new(b"group", 100)),
            bytes(&cpg::LocalGet::new()),
            bytes(&cpg::Finalize::new()),
        ],
        Service::Cfg => vec![
            bytes(&cfg::LocalGet::new()),
            bytes(&cfg::GetNodeAddrs::new(1)),
            bytes(&cfg::NodeStatusGet::new(1, 1)),
            bytes(&cfg::RingStatusGet::new()),
            bytes(&cfg::RingReenable::new()),
            bytes(&cfg::ReopenLogFiles::new()),
            bytes(&cfg::TrackStart::new(1)),
            bytes(&cfg::ReplyToShutdown::new(1)),
            bytes(&cfg::TrackStop::new()),
            bytes(&cfg::ReloadConfig::new()),
        ],
    }
}

/// The request with each word changed, truncated and extended.
fn malformed(valid: &[u8]) -> Vec<Vec<u8>> {
    let mut all = Vec::new();
    let near_an_end = |at: usize| at < 48 || at + 32 > valid.len();
    let offsets = (0..valid.len().saturating_sub(3)).step_by(4);
    for at in offsets.filter(|at| near_an_end(*at) || at % 64 == 0) {
        for value in VALUES {
            let mut changed = valid.to_vec();
            changed[at..at + 4].copy_from_slice(&value.to_ne_bytes());
            all.push(changed);
        }
    }
    all.extend(
        (0..valid.len())
            .filter(|len| near_an_end(*len))
            .map(|len| valid[..len].to_vec()),
    );
    for more in [1, 4, 8, 1000] {
        all.push([valid, &vec![b'x'; more]].concat());
    }
    // No NUL behind the header.
    let mut full = valid.to_vec();
    full[16..].fill(b'x');
    all.push(full);
    all
}

/// Sends a request that may end the connection, and checks the reply.
fn call(
    attacker: &mut Option<RawClient>,
    daemon: &TestDaemon,
    service: Service,
    request: &[u8],
) -> Option<Vec<u8>> {
    let reply = attacker
        .get_or_insert_with(|| daemon.hostile(service))
        .ask(request);
    match &reply {
        Some(reply) => check(reply),
        None => *attacker = None,
    }
    reply
}

/// corosync's replies contain uninitialized memory of the daemon.
fn check(reply: &[u8]) {
    assert!(reply.len() >= 24);
    assert_eq!(
        word(reply, 8) as usize,
        reply.len(),
        "wrong size in the header"
    );
    assert!((1..=100).contains(&word(reply, 16)), "{}", word(reply, 16));
    for padding in [4, 12, 20] {
        assert_eq!(word(reply, padding), 0, "padding at {padding}");
    }
}

fn send_malformed(service: Service) {
    let daemon = TestDaemon::start();
    let mut good_client = GoodClient::new(&daemon.endpoint());
    let (mut accepted, mut rejected, mut closed) = (0, 0, 0);
    let mut attacker = None;
    for good in requests(service) {
        for (n, request) in malformed(&good).into_iter().enumerate() {
            match call(&mut attacker, &daemon, service, &request) {
                Some(reply) if word(&reply, 16) == 1 => accepted += 1,
                Some(_) => rejected += 1,
                None => closed += 1,
            }
            if n % 16 == 0 {
                good_client.check_replies();
            }
        }
    }
    good_client.check_replies();
    println!("{service:?}: {accepted} taken, {rejected} rejected, {closed} connections closed");
    assert!(rejected > 100);
    assert_eq!(
        closed,
        requests(service).len(),
        "only disconnect requests close a connection"
    );
    drop(attacker);
    daemon.wait_for_only(GoodClient::CONNECTIONS);
}

/// corosync aborts on an unterminated name and trusts lengths.
#[test]
fn votequorum_malformed_requests_are_rejected() {
    send_malformed(Service::VoteQuorum);
}

#[test]
fn quorum_malformed_requests_are_rejected() {
    send_malformed(Service::Quorum);
}

#[test]
fn cmap_malformed_requests_are_rejected() {
    send_malformed(Service::Cmap);
}

#[test]
fn cfg_malformed_requests_are_rejected() {
    send_malformed(Service::Cfg);
}

#[test]
fn cpg_malformed_requests_are_rejected() {
    send_malformed(Service::Cpg);
}

/// Replies are the same to the last byte, whatever rings and memory contained before.
#[test]
fn reply_contains_no_data_of_other_clients() {
    let services = [
        Service::VoteQuorum,
        Service::Quorum,
        Service::Cmap,
        Service::Cfg,
    ];
    let answers = |dirty: bool| {
        let daemon = TestDaemon::start();
        let mut all = Vec::new();
        for service in services {
            let mut attacker = Some(daemon.hostile(service));
            if dirty {
                // Longer than any request; fills the ring once.
                for _ in 0..20 {
                    let reply = call(&mut attacker, &daemon, service, &[0xEE; 3001]);
                    assert_eq!(word(&reply.unwrap(), 16), 7);
                }
            }
            for request in requests(service) {
                let mut request = request.clone();
                // Padding of the header, which libqb's clients do not clear.
                request[4..8].fill(if dirty { 0xEE } else { 0 });
                all.push(call(&mut attacker, &daemon, service, &request));
            }
        }
        all
    };
    let clean = answers(false);
    assert!(clean.iter().all(Option::is_some));
    assert_eq!(clean, answers(true));
}
