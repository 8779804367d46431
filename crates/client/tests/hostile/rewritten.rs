//! Rings whose indexes, lengths, magic numbers, semaphores and payload are overwritten while in use.

use crate::leak_check::assert_no_leaks;
use crate::sessions::{LONG, SHORT, assert_harmless, options};
use quorate_client::raw::EventBuffer;
use quorate_client::{Options, VoteQuorum};
use quorate_ipc::Service;
use quorate_testkit::daemon::{BAD_WORDS, Channel, FakeDaemon, IpcType, header, serve_client};
use quorate_testkit::random::rounds;
use quorate_testkit::{Random, Suite};
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

const SESSIONS: usize = 400;
const STEPS: u32 = 50;

/// Magic numbers of chunks.
const MARKS: [u32; 3] = [0xA110_CED0, 0xA1A1_A1A1, 0xD0D0_D0D0];

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    for (ipc_type, name) in IpcType::ALL {
        if ipc_type.has_rings() {
            let mut test = |what: &str, act: fn(IpcType)| {
                suite.test_with(&format!("{name}/{what}"), &ipc_type.needs(), move || {
                    ipc_type.run_isolated(|| assert_no_leaks(|| act(ipc_type)));
                });
            };
            test("rings_rewritten_while_in_use", rewritten);
            // A seccomp filter hides that daemon's user, and under a filter the names stay.
            if ipc_type != IpcType::UnknownUserRings {
                test("truncation_by_name_is_impossible", truncate_by_name);
            }
        }
    }
}

/// Overwrites a random word of a ring, preferably an index, a semaphore or a chunk header.
fn scribble(files: &[[File; 2]; 3], random: &mut Random) {
    let [header, data] = &files[random.below(3)];
    let value = match random.below(3) {
        0 => random.pick(&MARKS),
        _ => random.pick(&BAD_WORDS),
    };
    let bytes = value.to_ne_bytes();
    let written = match random.below(2) {
        0 => header.write_all_at(&bytes, random.pick(&header::WORDS) as u64),
        _ => data.write_all_at(&bytes, random.below(256) as u64 * 4),
    };
    written.expect("the files stay as long as they are");
}

fn rewritten(ipc_type: IpcType) {
    let words = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&words);
    let seeds = AtomicUsize::new(0);
    let daemon = FakeDaemon::start(
        &[Service::VoteQuorum],
        ipc_type,
        move |service, mut connection| {
            let Channel::Rings(rings) = &connection.channel else {
                unreachable!("asked for rings");
            };
            let copy = |file: &File| file.try_clone().expect("a descriptor is free");
            let files = rings
                .each()
                .map(|ring| [copy(&ring.header), copy(&ring.data)]);
            let seed = seeds.fetch_add(1, Ordering::Relaxed) as u64;
            let stop = AtomicBool::new(false);
            std::thread::scope(|scope| {
                scope.spawn(|| {
                    let mut random = Random::new(seed);
                    while !stop.load(Ordering::Acquire) {
                        scribble(&files, &mut random);
                        count.fetch_add(1, Ordering::Relaxed);
                        std::thread::sleep(Duration::from_micros(random.below(200) as u64));
                    }
                });
                connection.accept();
                serve_client(&mut connection, service, &mut |_, _| None);
                stop.store(true, Ordering::Release);
            });
        },
    );
    let options = options(&daemon, SHORT);
    let mut random = Random::new(11);
    let sessions = rounds(SESSIONS);
    let spoiled: usize = (0..sessions)
        .map(|_| usize::from(use_up(&options, &mut random) < STEPS))
        .sum();
    drop(daemon);
    let words = words.load(Ordering::Relaxed);
    println!("{words} words rewritten, {spoiled} of {sessions} sessions spoiled");
    assert!(spoiled > sessions / 4, "{spoiled} of {sessions}");
}

/// Uses a session until it fails with an allowed error.
fn use_up(options: &Options, random: &mut Random) -> u32 {
    let session = match VoteQuorum::connect(options) {
        Ok(session) => session,
        Err(error) => {
            assert_harmless(&error, &"connect");
            return 0;
        }
    };
    let mut buffer = EventBuffer::new();
    for step in 0..STEPS {
        let result = match random.below(5) {
            0 => session.wait(Some(Duration::from_millis(1))).map(drop),
            1 => session.next_event(&mut buffer).map(drop),
            2 => session.info(0).map(drop),
            3 => session.track_start(1, 2),
            _ => session.track_stop(),
        };
        if let Err(error) = result {
            assert_harmless(&error, &step);
            return step;
        }
    }
    STEPS
}

/// The client removes the names of its files, so that no other process can truncate them.
fn truncate_by_name(ipc_type: IpcType) {
    let daemon = FakeDaemon::start(
        &[Service::VoteQuorum],
        ipc_type,
        |service, mut connection| {
            let directory = connection.directory.clone();
            let names = || std::fs::read_dir(&directory).expect("it is there").count();
            assert_eq!(names(), 6, "before the client has seen them");
            connection.accept();
            serve_client(&mut connection, service, &mut |_, _| {
                assert_eq!(names(), 0, "while the client uses them");
                None
            });
        },
    );
    let session = VoteQuorum::connect(&options(&daemon, LONG)).expect("nothing is wrong");
    session.track_start(1, 2).expect("nothing is wrong");
}
