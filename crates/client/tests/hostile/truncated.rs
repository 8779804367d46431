//! A daemon that truncates the files that it shares.

use crate::leak_check::assert_no_leaks;
use crate::messages::SERVICES;
use crate::sessions::{FUNCTIONS, LONG, SHORT, assert_harmless, options};
use quorate_client::{Cmap, Cpg, Error, IpcError, Options, Quorum, VoteQuorum};
use quorate_ipc::Service;
use quorate_testkit::daemon::{CorrectReplies, FakeConnection, FakeDaemon, IpcType, serve_client};
use quorate_testkit::random::rounds;
use quorate_testkit::{Random, Suite};
use std::assert_matches;
use std::fs::File;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::channel;
use std::time::Duration;

/// Calls while files are truncated.
const CALLS: usize = 1500;

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    for (ipc_type, name) in IpcType::ALL {
        if ipc_type.allows_truncation() {
            suite.test(&format!("{name}/truncated_between_calls"), move || {
                ipc_type.run_isolated(|| assert_no_leaks(|| between_calls(ipc_type)));
            });
            suite.test(&format!("{name}/truncated_while_waiting"), move || {
                ipc_type.run_isolated(|| assert_no_leaks(|| while_waiting(ipc_type)));
            });
            suite.test(&format!("{name}/truncated_continuously"), move || {
                ipc_type.run_isolated(|| assert_no_leaks(|| all_the_time(ipc_type)));
            });
        }
        suite.test_with(
            &format!("{name}/only_rings_of_known_user_are_mapped"),
            &ipc_type.needs(),
            move || {
                ipc_type.run_isolated(|| assert_no_leaks(|| mapped(ipc_type)));
            },
        );
    }
}

/// A repeatable call of one session.
type Call = Box<dyn Fn() -> Result<(), Error> + Send>;

/// A session and its call.
fn session(service: Service, to: &Options) -> Call {
    const GOOD: &str = "nothing is wrong yet";
    match service {
        Service::VoteQuorum => {
            let session = VoteQuorum::connect(to).expect(GOOD);
            Box::new(move || session.info(0).map(drop))
        }
        Service::Quorum => {
            let session = Quorum::connect(to).expect(GOOD);
            Box::new(move || session.quorate().map(drop))
        }
        Service::Cmap => {
            let session = Cmap::connect(to).expect(GOOD);
            Box::new(move || session.get("key").map(drop))
        }
        Service::Cpg => {
            let session = Cpg::connect(to).expect(GOOD);
            Box::new(move || session.local_nodeid().map(drop))
        }
        Service::Cfg => unreachable!("there are no sessions with it"),
    }
}

/// Every file, truncated at every page and in the middle of one.
fn cuts(ipc_type: IpcType) -> Vec<(usize, u64)> {
    let files = if ipc_type.has_rings() { 6 } else { 1 };
    let lens = [0, 1, 4096, 8192, 8193];
    (0..files)
        .flat_map(|file| lens.map(|len| (file, len)))
        .collect()
}

/// Whether a call must fail after this truncation, because the daemon's state or the counts are
/// missing. The daemon may write the other files again before they are read.
fn must_fail(ipc_type: IpcType, (file, len): (usize, u64)) -> bool {
    match ipc_type {
        IpcType::Sockets => len < 24,
        _ => file == 0 && len <= 8193,
    }
}

fn assert_truncated(result: Result<(), Error>, context: &dyn std::fmt::Debug) {
    assert_matches!(
        result,
        Err(Error::Ipc(IpcError::Protocol(_))),
        "{context:?}: {result:?}"
    );
}

/// The daemon's own descriptors of the shared files.
fn kept(connection: &FakeConnection) -> Vec<File> {
    let copy = |file: &File| file.try_clone().expect("a descriptor is free");
    connection.files().into_iter().map(copy).collect()
}

/// The file is truncated between two calls.
fn between_calls(ipc_type: IpcType) {
    for service in SERVICES {
        for cut in cuts(ipc_type) {
            let (give, files) = channel();
            let daemon = FakeDaemon::start(&[service], ipc_type, move |service, mut connection| {
                give.send(kept(&connection))
                    .expect("the test waits for them");
                connection.accept();
                serve_client(&mut connection, service, &mut |_, _| None);
            });
            let call = session(service, &options(&daemon, LONG));
            call().expect("nothing is wrong yet");
            let files = files.recv().expect("the daemon has them");
            files[cut.0].set_len(cut.1).expect("a file can be cut");
            let context = (service, cut);
            if must_fail(ipc_type, cut) {
                assert_truncated(call(), &context);
                let again = call();
                let ended = matches!(again, Err(Error::Ipc(IpcError::Disconnected)));
                assert!(ended, "{context:?}: {again:?}");
            } else if let Err(error) = call() {
                assert_harmless(&error, &context);
            }
        }
    }
}

/// The file with the counts is truncated while the client waits for a reply, which can then only arrive
/// through a socket.
fn while_waiting(ipc_type: IpcType) {
    let (file, lens): (usize, &[u64]) = match ipc_type {
        IpcType::Sockets => (0, &[0]),
        _ => (2, &[0, 4096, 8192]),
    };
    for service in SERVICES {
        for len in lens.iter().copied() {
            let due = Arc::new(AtomicBool::new(false));
            let theirs = Arc::clone(&due);
            let daemon = FakeDaemon::start(&[service], ipc_type, move |service, mut connection| {
                connection.accept();
                let mut replies = CorrectReplies::default();
                while let Some(request) = connection.next_request() {
                    if theirs.swap(false, Ordering::AcqRel) {
                        // Lets the client block first. The call must fail in either case.
                        std::thread::sleep(Duration::from_millis(5));
                        connection.files()[file]
                            .set_len(len)
                            .expect("a file can be cut");
                    }
                    for (message_type, message) in replies.answer(service, &request) {
                        connection.send(message_type, &message);
                    }
                }
            });
            let call = session(service, &options(&daemon, LONG));
            due.store(true, Ordering::Release);
            let result = call();
            assert!(!due.load(Ordering::Acquire), "it was cut");
            assert_truncated(result, &(service, len));
        }
    }
}

/// Files are truncated and extended while all functions use them.
fn all_the_time(ipc_type: IpcType) {
    let cuts = Arc::new(AtomicUsize::new(0));
    let (count, seeds) = (Arc::clone(&cuts), AtomicUsize::new(0));
    let daemon = FakeDaemon::start(&SERVICES, ipc_type, move |service, mut connection| {
        let files = kept(&connection);
        let lens: Vec<u64> = files
            .iter()
            .map(|file| file.metadata().unwrap().len())
            .collect();
        let mut random = Random::new(seeds.fetch_add(1, Ordering::Relaxed) as u64);
        let stop = AtomicBool::new(false);
        connection.accept();
        std::thread::scope(|scope| {
            scope.spawn(|| {
                while !stop.load(Ordering::Acquire) {
                    let which = random.below(files.len());
                    let shorter = random.below(lens[which] as usize / 4096 + 1) as u64 * 4096;
                    for len in [shorter, lens[which]] {
                        files[which].set_len(len).expect("a file can be cut");
                        std::thread::sleep(Duration::from_micros(random.below(500) as u64));
                    }
                    count.fetch_add(1, Ordering::Relaxed);
                }
            });
            serve_client(&mut connection, service, &mut |_, _| None);
            stop.store(true, Ordering::Release);
        });
    });
    let options = options(&daemon, SHORT);
    let (mut random, mut failed) = (Random::new(5), 0);
    let calls = rounds(CALLS);
    for call in 0..calls {
        let function = &FUNCTIONS[random.below(FUNCTIONS.len())];
        if let Err(error) = (function.call)(&options) {
            assert_harmless(&error, &(function.name, call));
            failed += 1;
        }
    }
    drop(daemon);
    let cuts = cuts.load(Ordering::Relaxed);
    println!("{cuts} cuts, {failed} of {calls} calls failed");
    assert!(
        cuts > rounds(1000) && failed > rounds(20),
        "{cuts} cuts, {failed} failed"
    );
}

/// What of the shared files is memory of this process while a session is open. Of header files that
/// are reached by calls, the kernel alone uses it.
fn mapped(ipc_type: IpcType) {
    let daemon = FakeDaemon::start(
        &[Service::VoteQuorum],
        ipc_type,
        |service, mut connection| {
            connection.accept();
            serve_client(&mut connection, service, &mut |_, _| None);
        },
    );
    let call = session(Service::VoteQuorum, &options(&daemon, LONG));
    call().expect("nothing is wrong");
    let maps = std::fs::read_to_string("/proc/self/maps").expect("/proc is there");
    let data = maps.matches("-votequorum-data").count();
    assert_eq!(
        data,
        if matches!(ipc_type, IpcType::SystemRings | IpcType::Rings) {
            3
        } else {
            0
        },
        "{maps}"
    );
}
