//! Many hostile clients at once do not affect others. "Weakness N" refers to libqb's server. One test
//! at a time, because descriptors and memory are counted per process.

mod fixture;

use fixture::*;
use quorate_ipc::handshake::ConnectionRequest;
use quorate_ipc::server::{ClientInfo, Limits, Server, ServerEvent};
use quorate_ipc::{Connection, Service};
use std::assert_matches;
use std::fs::{self, DirBuilder};
use std::io::{Read, Write};
use std::net::Shutdown;
use std::os::fd::AsRawFd;
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use zerocopy::IntoBytes;

static SERIAL: Mutex<()> = Mutex::new(());

fn descriptors() -> usize {
    fs::read_dir("/proc/self/fd").unwrap().count()
}

/// Anonymous memory of the process in KiB.
fn memory() -> i64 {
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find(|line| line.starts_with("RssAnon:"));
    let number = line.unwrap().split_whitespace().nth(1).unwrap();
    number.parse().unwrap()
}

/// A child process that runs some code and then sleeps.
struct Child(libc::pid_t);

impl Child {
    /// `code` must only make system calls.
    fn start(code: impl FnOnce()) -> Self {
        // SAFETY: the child runs `code`, which needs no lock that another thread of this process
        // may hold, and never returns.
        unsafe {
            let pid = libc::fork();
            assert!(pid >= 0);
            if pid == 0 {
                code();
                loop {
                    libc::pause();
                }
            }
            Self(pid)
        }
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        // SAFETY: the child is ours, and was not waited for before.
        unsafe {
            libc::kill(self.0, libc::SIGKILL);
            libc::waitpid(self.0, std::ptr::null_mut(), 0);
        }
    }
}

fn raise_limit() {
    let mut limit = libc::rlimit {
        rlim_cur: 0,
        rlim_max: 0,
    };
    // SAFETY: the structure is writable, and initialized when it is read.
    unsafe {
        assert_eq!(libc::getrlimit(libc::RLIMIT_NOFILE, &mut limit), 0);
        limit.rlim_cur = limit.rlim_max;
        assert_eq!(libc::setrlimit(libc::RLIMIT_NOFILE, &limit), 0);
    }
}

/// Weakness 1: each half-open connection costs libqb a descriptor. Here another process with a
/// thousand of them uses no more than its share.
#[test]
fn thousand_half_open_connections_do_not_block_clients() {
    const CLIENTS: usize = 1000;
    let _alone = SERIAL.lock();
    raise_limit();
    // No handshake times out.
    let limits = Limits {
        half_open_time: Duration::from_hours(1),
        ..Limits::default()
    };
    let server = TestServer::start(limits);
    let good = server.client();
    let path = server.run_dir().join("votequorum");
    let (mut connected, mut signal) = UnixStream::pair().unwrap();
    let before = descriptors();
    let clients = Child::start(|| {
        for _ in 0..CLIENTS {
            // Blocks while the listen backlog is full.
            std::mem::forget(UnixStream::connect(&path));
        }
        let _ = signal.write_all(&[1]);
    });
    for _ in 0..200 {
        assert!(is_served(&good));
        // New clients are not evicted in place of the other process's.
        assert!(is_served(&server.client()));
    }
    connected.read_exact(&mut [0]).unwrap();
    let room = limits.half_open;
    // The server may not have noticed the last disconnects.
    eventually(|| (descriptors() <= before + room + 1).then_some(()));
    assert!(descriptors() > before, "the other process never connected");
    drop(clients);
    eventually(|| (descriptors() <= before + 1).then_some(()));
    assert!(is_served(&good));
}

/// Weakness 1: a client with a complete handshake is accepted, however many connect after it.
#[test]
fn eviction_accepts_connection_with_complete_handshake() {
    let _alone = SERIAL.lock();
    let dir = private_dir("clients");
    let limits = Limits {
        half_open: 4,
        ..Limits::default()
    };
    let mut server = Server::new(&dir, limits).unwrap();
    server.bind_dir(&dir, Service::Cmap).unwrap();
    let mut clients = vec![raw_client::connect_socket(&dir, Service::Cmap)];
    clients[0]
        .write_all(ConnectionRequest::new(8192).as_bytes())
        .unwrap();
    clients.extend((0..60).map(|_| raw_client::connect_socket(&dir, Service::Cmap)));
    // The server accepts only a few clients per call.
    let events = eventually(|| {
        let limit = Some(Duration::from_mins(1));
        let events = server.poll(limit, |_| Ok(())).unwrap();
        (!events.is_empty()).then_some(events)
    });
    assert_matches!(events[..], [ServerEvent::Connected { .. }], "{events:?}");
    drop(server);
    fs::remove_dir_all(dir).unwrap();
}

/// A paused socket accepts no client, not even one that would be evicted.
#[test]
fn eviction_does_not_accept_on_paused_socket() {
    let _alone = SERIAL.lock();
    let dir = private_dir("clients-paused");
    let limits = Limits {
        half_open: 4,
        ..Limits::default()
    };
    let mut server = Server::new(&dir, limits).unwrap();
    let paused = server.bind_dir(&dir, Service::Cfg).unwrap();
    server.bind_dir(&dir, Service::Cmap).unwrap();
    let mut early = raw_client::connect_socket(&dir, Service::Cfg);
    let refuse = |_: &_| Err(libc::EACCES);
    server.poll(None, refuse).unwrap();
    server.set_paused(paused, true).unwrap();
    early
        .write_all(ConnectionRequest::new(8192).as_bytes())
        .unwrap();
    let mut clients: Vec<_> = (0..8)
        .map(|_| raw_client::connect_socket(&dir, Service::Cmap))
        .collect();
    let mut last = raw_client::connect_socket(&dir, Service::Cmap);
    last.write_all(ConnectionRequest::new(8192).as_bytes())
        .unwrap();
    clients.push(last);
    let events = eventually(|| {
        let limit = Some(Duration::from_mins(1));
        let events = server.poll(limit, |_| Ok(())).unwrap();
        (!events.is_empty()).then_some(events)
    });
    assert_matches!(
        events[..],
        [ServerEvent::Connected {
            client: ClientInfo {
                service: Service::Cmap,
                ..
            },
            ..
        }],
        "{events:?}"
    );
    drop((server, early, clients));
    fs::remove_dir_all(dir).unwrap();
}

fn private_dir(name: &str) -> PathBuf {
    let dir = std::env::temp_dir().join(format!("quorate-{name}-{}", std::process::id()));
    DirBuilder::new().mode(0o700).create(&dir).unwrap();
    dir
}

/// Connects and disconnects at a stage of the handshake that depends on `n`.
fn connect_and_disconnect(run_dir: &Path, n: usize) {
    let mut stream = raw_client::connect_socket(run_dir, Service::VoteQuorum);
    let request = ConnectionRequest::new(8192);
    let request = request.as_bytes();
    match n % 6 {
        0 => {}
        1 => stream.write_all(&request[..n / 6 % 24]).unwrap(),
        2 => stream.write_all(request).unwrap(),
        3 => {
            stream.write_all(request).unwrap();
            stream.shutdown(Shutdown::Write).unwrap();
            let _ = stream.read(&mut [0; 100]);
        }
        4 => drop(handshake(&mut stream, 8192)),
        _ => {
            let mut client = RawClient::connect(run_dir, Service::VoteQuorum, 8192);
            client.put_request(&fixture::request(EVENTS, &3u32.to_ne_bytes()));
            client.notify(1);
        }
    }
}

#[test]
fn ten_thousand_connections_leak_nothing() {
    const ROUNDS: usize = 2500;
    let _alone = SERIAL.lock();
    raise_limit();
    let server = TestServer::start(Limits::default());
    let good = server.client();
    (0..60).for_each(|n| connect_and_disconnect(&server.run_dir(), n));
    eventually(|| (server.ring_dirs().len() == 1).then_some(()));
    let before = (descriptors(), memory());
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let calls = scope.spawn(|| {
            let mut served = 0;
            while !stop.load(Ordering::Acquire) {
                assert!(is_served(&good));
                served += 1;
            }
            served
        });
        let threads = [0, 1, 2, 3].map(|first| {
            let server = &server;
            scope.spawn(move || {
                (0..ROUNDS).for_each(|n| connect_and_disconnect(&server.run_dir(), n * 4 + first));
            })
        });
        let ended = threads.map(std::thread::ScopedJoinHandle::join);
        stop.store(true, Ordering::Release);
        assert!(calls.join().unwrap() > 0);
        assert!(ended.iter().all(Result::is_ok));
    });
    eventually(|| (server.ring_dirs().len() == 1).then_some(()));
    eventually(|| (descriptors() == before.0).then_some(()));
    // A leak per connection would be a hundred times as large.
    assert!(
        memory() - before.1 < 16 << 10,
        "{} KiB",
        memory() - before.1
    );
    server.ended.lock().unwrap().clear();
    assert!(is_served(&good));
}

/// Weakness 9: the limit for all queues together disconnects the client with the longest queue, not
/// the one that exceeds the limit.
#[test]
fn total_queue_limit_disconnects_longest_queue() {
    let _alone = SERIAL.lock();
    let limits = Limits {
        queued_bytes: 1 << 20,
        queued_bytes_in_all: 2 << 20,
        ..Limits::default()
    };
    let server = TestServer::start(limits);
    let good: Vec<Connection> = (0..4).map(|_| server.client()).collect();
    // About 30 KiB for each good client, which reads them late.
    for client in &good {
        let mut answer = [0; 8192];
        client
            .call(&request(EVENTS, &40u32.to_ne_bytes()), &mut answer)
            .unwrap();
    }
    let mut bad: Vec<_> = (0..8).map(|_| server.hostile()).collect();
    for client in &mut bad {
        client.put_request(&request(EVENTS, &900u32.to_ne_bytes()));
        client.notify(1);
    }
    let reasons: Vec<_> = (0..5).map(|_| server.next_disconnect()).collect();
    assert!(
        reasons.iter().all(|why| why.contains("does not receive")),
        "{reasons:?}"
    );
    for client in &good {
        assert!(is_served(client));
    }
}

/// An out-of-band byte (`MSG_OOB`) makes a socket readable, but a normal read does not return it.
#[test]
fn out_of_band_byte_does_not_cause_busy_loop() {
    const LIMIT: Duration = Duration::from_millis(50);
    let _alone = SERIAL.lock();
    let dir = private_dir("urgent");
    let mut server = Server::new(&dir, Limits::default()).unwrap();
    server.bind_dir(&dir, Service::Cmap).unwrap();
    let pending = raw_client::connect_socket(&dir, Service::Cmap);
    let mut client = raw_client::connect_socket(&dir, Service::Cmap);
    let request = ConnectionRequest::new(8192);
    client.write_all(request.as_bytes()).unwrap();
    eventually(|| {
        server.poll(Some(LIMIT), |_| Ok(())).unwrap();
        (server.connections().len() == 1).then_some(())
    });
    for stream in [&pending, &client] {
        // SAFETY: pointer and length describe one byte.
        let sent =
            unsafe { libc::send(stream.as_raw_fd(), [0u8].as_ptr().cast(), 1, libc::MSG_OOB) };
        assert_eq!(sent, 1, "this kernel does not support MSG_OOB");
    }
    // In the end the server is idle and sleeps for the whole timeout.
    eventually(|| {
        let start = Instant::now();
        server.poll(Some(LIMIT), |_| Ok(())).unwrap();
        (start.elapsed() >= LIMIT).then_some(())
    });
    drop(server);
    fs::remove_dir_all(dir).unwrap();
}
