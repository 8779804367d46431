//! The C functions with a daemon that sends random faults.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use quorate_ipc::Service;
use quorate_testkit::daemon::{FakeConnection, FakeDaemon, Fault, IpcType, serve_client};
use quorate_testkit::random::rounds;
use quorate_testkit::{Library, Load, Random, Suite, source_root, wait, wait_until};

pub(super) const SERVICES: [Service; 4] = [
    Service::VoteQuorum,
    Service::Quorum,
    Service::Cmap,
    Service::Cpg,
];

/// What a program prints that has lost nothing, but has met with refusals.
const NOTHING_LOST: &str = "some failed, lost: descriptors 0, rings 0, memory none\n";

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = |ipc_type: IpcType| ipc_type.needs().and("dropin cc");
    for (ipc_type, name) in IpcType::ALL {
        let mut test = |what, of: &'static str, library: &'static str, all: usize| {
            suite.test_with(&format!("{what}{name}"), &needs(ipc_type), move || {
                ipc_type.run_isolated(|| by_chance(ipc_type, program(of, library), all));
            });
        };
        test("hostile_daemon_with_", "hostile", "votequorum", 1500);
        test("hostile_services_with_", "hostile_ncs", "ncssdk", 300);
    }
}

#[quorate_testkit::test("dropin cc")]
fn ring_truncated_by_daemon_does_no_harm() {
    let rings = IpcType::UnknownUserRings;
    rings.run_isolated(|| cut_short(rings, 150, program("hostile", "votequorum"), 500));
}

#[quorate_testkit::test("dropin cc")]
fn ring_truncated_by_daemon_does_ncssdk_no_harm() {
    let rings = IpcType::UnknownUserRings;
    rings.run_isolated(|| cut_short(rings, 1500, program("hostile_ncs", "ncssdk"), 200));
}

#[quorate_testkit::test("dropin cc")]
fn control_file_truncated_by_daemon_does_no_harm() {
    cut_short(IpcType::Sockets, 150, program("hostile", "votequorum"), 500);
}

#[quorate_testkit::test("dropin cc")]
fn dispatch_all_returns_after_16384_events() {
    let many = "dispatch CS_OK after 16384 events, more to come 1";
    flood(None, many);
}

#[quorate_testkit::test("dropin cc")]
fn dispatch_all_skips_unknown_events() {
    flood(Some(99), "dispatch CS_OK after 1 events, then CS_OK");
}

pub(super) fn program(name: &str, library: &str) -> PathBuf {
    let directory = Library::Ours.find().expect("checked before");
    super::program(name)
        .include(&source_root().join("include"))
        .flag(&format!("-L{}", directory.display()))
        .flag("-rdynamic")
        .link(library)
        .build()
}

/// Runs the program to its end with this daemon, and with this timeout for replies.
fn output(daemon: &FakeDaemon, program: &Path, argument: &str, timeout: Duration) -> String {
    let mut command = Command::new(program);
    Library::Ours.apply(&mut command, Load::Path);
    daemon.set_run_dir(&mut command);
    command
        .arg(argument)
        .env("QUORATE_TIMEOUT_MS", timeout.as_millis().to_string());
    let output = command.output().expect("the program starts");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{}: {errors}", output.status);
    println!("    {}", errors.trim_end().replace('\n', "; "));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// A fault in every fourth message and every eighth handshake.
fn by_chance(ipc_type: IpcType, program: PathBuf, all: usize) {
    let (committed, links) = (Arc::new(AtomicU64::new(0)), AtomicU64::new(0));
    let count = Arc::clone(&committed);
    let daemon = FakeDaemon::start(&SERVICES, ipc_type, move |service, mut connection| {
        let mut random = Random::new(links.fetch_add(1, Ordering::Relaxed));
        if random.below(8) == 0 {
            count.fetch_add(1, Ordering::Relaxed);
            if !spoilt_handshake(&mut connection, &mut random) {
                return;
            }
        } else if !connection.accept() {
            return;
        }
        serve_client(&mut connection, service, &mut |_, message| {
            if random.below(4) != 0 {
                return None;
            }
            count.fetch_add(1, Ordering::Relaxed);
            Some(Fault::any(&mut random, message, ipc_type))
        });
    });
    survives(&daemon, &program, all, &committed);
}

/// Runs the program for `all` rounds, again and again until the daemon has injected more than 100 faults: on a busy
/// machine many calls time out before it reacts. Every run must pass.
fn survives(daemon: &FakeDaemon, program: &Path, all: usize, faults: &AtomicU64) {
    wait_until("more than 100 faults", || {
        let timeout = Duration::from_millis(20);
        let printed = output(daemon, program, &rounds(all).to_string(), timeout);
        assert_eq!(printed, NOTHING_LOST);
        match faults.load(Ordering::Relaxed) {
            101.. => Ok(()),
            few => Err(format!("{few} faults")),
        }
    });
}

/// The daemon has kept descriptors of all files and truncates one after the other, each within this many
/// microseconds.
fn cut_short(ipc_type: IpcType, within_us: usize, program: PathBuf, all: usize) {
    let (cuts, links) = (Arc::new(AtomicU64::new(0)), AtomicU64::new(0));
    let count = Arc::clone(&cuts);
    let daemon = FakeDaemon::start(&SERVICES, ipc_type, move |service, mut connection| {
        let copy = |file: &File| file.try_clone().expect("a descriptor is free");
        let files: Vec<File> = connection.files().into_iter().map(copy).collect();
        let mut random = Random::new(links.fetch_add(1, Ordering::Relaxed));
        let over = AtomicBool::new(false);
        connection.accept();
        std::thread::scope(|scope| {
            scope.spawn(|| {
                while !over.load(Ordering::Acquire) {
                    let file = random.below(files.len());
                    std::thread::sleep(Duration::from_micros(random.below(within_us) as u64));
                    let len = random.pick(&[0, 4096, 8192]);
                    files[file].set_len(len).expect("a file can be cut");
                    count.fetch_add(1, Ordering::Relaxed);
                }
            });
            serve_client(&mut connection, service, &mut |_, _| None);
            over.store(true, Ordering::Release);
        });
    });
    survives(&daemon, &program, all, &cuts);
}

/// One byte of the answer is wrong, or the answer is not whole; false if that was all.
fn spoilt_handshake(connection: &mut FakeConnection, random: &mut Random) -> bool {
    let mut bytes = zerocopy::IntoBytes::as_bytes(&*connection.response).to_vec();
    let whole = bytes.len();
    match random.below(3) {
        0 => bytes.truncate(random.below(whole)),
        1 => bytes[random.below(40)] = random.next_u64() as u8,
        _ => bytes[random.below(whole)] = random.next_u64() as u8,
    }
    connection.write_stream(&bytes) && bytes.len() == whole
}

/// The daemon sends events without end, of a known or an unknown type: calls that do not wait for events
/// return.
fn flood(id: Option<i32>, expected: &str) {
    let stop = Arc::new(AtomicBool::new(false));
    let daemon = FakeDaemon::start(&SERVICES, IpcType::Rings, {
        let stop = Arc::clone(&stop);
        move |service, mut connection| {
            connection.accept();
            let mut event = None;
            // The first request is answered; its events then come again and again.
            if let Some(request) = connection.next_request() {
                for (message_type, message) in
                    quorate_testkit::daemon::CorrectReplies::default().answer(service, &request)
                {
                    connection.send(message_type, &message);
                    let (_, event) = event.get_or_insert((message_type, message));
                    if let Some(id) = id {
                        event[..4].copy_from_slice(&id.to_ne_bytes());
                    }
                }
            }
            let (message_type, message) = event.expect("an answer has messages");
            while !stop.load(Ordering::Acquire) {
                if !connection.has_room(message_type, message.len()) {
                    std::thread::yield_now();
                } else if connection.stream_is_open() {
                    connection.send(message_type, &message);
                } else {
                    return;
                }
            }
        }
    });
    let printed = output(
        &daemon,
        &program("flood", "votequorum"),
        id.map_or("", |_| "unknown"),
        wait::LIMIT,
    );
    stop.store(true, Ordering::Release);
    drop(daemon);
    assert_eq!(
        printed,
        format!("trackstart CS_OK, {expected}, finalize CS_OK\n")
    );
}
