//! Attacks on a daemon. Each function runs one round over connections of its own; the daemon may
//! close them at any time.

use std::fs;
use std::io::Write;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::{FileExt, symlink};
use std::os::unix::net::{SocketAddr, UnixStream};

use quorate_ipc::handshake::ConnectionRequest;
use quorate_ipc::{Endpoint, Service};
use quorate_proto::{cmap, votequorum};
use zerocopy::IntoBytes;

use super::raw_client::{
    COMMITTED, READ_INDEX, RawClient, SEMAPHORE, WORD_SIZE, WRITE_INDEX, connect_socket,
};

/// The attacked services.
const SERVICES: [Service; 4] = [
    Service::VoteQuorum,
    Service::Quorum,
    Service::Cmap,
    Service::Cfg,
];

/// Name and function of an attack.
pub type Attack = (&'static str, fn(&Endpoint, usize));

pub const ALL: [Attack; 10] = [
    ("nothing", |_, _| std::thread::yield_now()),
    ("half-open connections", half_open),
    ("connects and disconnects", reconnect),
    ("ring words rewritten", corrupt_rings),
    ("files truncated", truncate_files),
    ("files replaced by links", replace_files),
    ("notification bytes without requests", excess_notifications),
    ("requests without notification bytes", skip_notifications),
    ("events never taken", ignore_events),
    ("requests as fast as possible", flood),
];

fn connect_stream(endpoint: &Endpoint, service: Service) -> UnixStream {
    if let Endpoint::RunDir(run_dir) = endpoint {
        return connect_socket(run_dir, service);
    }
    let mut name = service.name().as_bytes().to_vec();
    name.resize(107, 0);
    let address = SocketAddr::from_abstract_name(name).unwrap();
    UnixStream::connect_addr(&address).unwrap()
}

fn open(endpoint: &Endpoint, service: Service) -> RawClient {
    RawClient::over(connect_stream(endpoint, service), 8192)
}

fn connect(endpoint: &Endpoint, round: usize) -> RawClient {
    open(endpoint, SERVICES[round % SERVICES.len()])
}

fn half_open(endpoint: &Endpoint, round: usize) {
    let service = SERVICES[round % SERVICES.len()];
    let mut streams: Vec<_> = (0..250)
        .map(|_| connect_stream(endpoint, service))
        .collect();
    let request = ConnectionRequest::new(8192);
    for stream in streams.iter_mut().step_by(3) {
        let _ = stream.write_all(&request.as_bytes()[..round % 24]);
    }
}

fn reconnect(endpoint: &Endpoint, round: usize) {
    drop(connect(endpoint, round));
}

fn corrupt_rings(endpoint: &Endpoint, round: usize) {
    let mut attacker = connect(endpoint, round);
    let value = [0, 1, 3, 2048, u32::MAX / 2, u32::MAX][round / 4 % 6];
    for ring in [&attacker.request, &attacker.reply, &attacker.event] {
        for at in [WRITE_INDEX, READ_INDEX, WORD_SIZE, SEMAPHORE] {
            let _ = ring.header.write_all_at(&value.to_ne_bytes(), at);
        }
        let noise = [value.to_ne_bytes(), COMMITTED.to_ne_bytes()].concat();
        let _ = ring.data.write_all_at(&noise.repeat(512), 0);
    }
    attacker.notify(1);
    drop(attacker.stream);
}

fn truncate_files(endpoint: &Endpoint, round: usize) {
    let mut attacker = connect(endpoint, round);
    attacker.put_request(votequorum::GetInfo::new(0).as_bytes());
    for (n, ring) in [&attacker.request, &attacker.reply, &attacker.event]
        .iter()
        .enumerate()
    {
        if round >> n & 1 == 0 {
            let _ = ring.data.set_len([0, 1, 4096][round % 3]);
        } else {
            let _ = ring.header.set_len([0, 4096, 8210][round % 3]);
        }
    }
    attacker.notify(1);
}

fn replace_files(endpoint: &Endpoint, round: usize) {
    let mut attacker = connect(endpoint, round);
    let dir = attacker.request.base.parent().unwrap().to_owned();
    for entry in fs::read_dir(&dir).into_iter().flatten().flatten() {
        let _ = fs::remove_file(entry.path());
        let _ = symlink("/dev/null", entry.path());
    }
    attacker.put_request(votequorum::GetInfo::new(0).as_bytes());
    attacker.notify(1);
}

fn excess_notifications(endpoint: &Endpoint, round: usize) {
    let mut attacker = connect(endpoint, round);
    for _ in 0..20 {
        attacker.notify(5000);
    }
}

fn skip_notifications(endpoint: &Endpoint, round: usize) {
    let mut attacker = connect(endpoint, round);
    for _ in 0..50 {
        attacker.put_request(votequorum::GetInfo::new(1).as_bytes());
    }
    // One notification byte for all of them.
    attacker.notify(1);
    let _ = attacker.take_reply();
}

fn ignore_events(endpoint: &Endpoint, _: usize) {
    let mut tracker = open(endpoint, Service::Cmap);
    for _ in 0..20 {
        tracker.ask(cmap::TrackAdd::new(b"", 15, 1).as_bytes());
    }
    let mut changer = open(endpoint, Service::Cmap);
    for n in 0..40u32 {
        let value = n.to_ne_bytes().repeat(4000);
        if changer
            .ask(&cmap::Set::message(b"attack.key", 12, &value))
            .is_none()
        {
            break;
        }
    }
}

/// Batches of requests.
fn flood(endpoint: &Endpoint, round: usize) {
    const AT_ONCE: u32 = 20;
    let mut attacker = connect(endpoint, round);
    let request = match SERVICES[round % SERVICES.len()] {
        Service::Cmap => cmap::IterInit::new(b"").as_bytes().to_vec(),
        _ => votequorum::GetInfo::new(0).as_bytes().to_vec(),
    };
    for _ in 0..20 {
        (0..AT_ONCE).for_each(|_| attacker.put_request(&request));
        attacker.notify(AT_ONCE as usize);
        if attacker.take_replies(AT_ONCE).is_none() {
            return;
        }
    }
}
