//! Wrong values in every field of the handshake, wrong files, and streams that end at every byte.

use crate::leak_check::assert_no_leaks;
use crate::sessions::{LONG, SHORT, assert_harmless, options};
use quorate_client::{Error, IpcError, VoteQuorum};
use quorate_ipc::Service;
use quorate_ipc::handshake::ConnectionResponse;
use quorate_testkit::daemon::{
    BAD_WORDS, Channel, FakeConnection, FakeDaemon, IpcType, header, serve_client,
};
use quorate_testkit::random::{is_long, rounds};
use quorate_testkit::{Random, Scratch, Suite, wait_until};
use std::assert_matches;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, symlink};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use zerocopy::IntoBytes;

/// Offsets and length of the three paths in the response.
const PATHS: [usize; 3] = [40, 4136, 8232];
const PATH_LEN: usize = 4096;
const RESPONSE_LEN: usize = size_of::<ConnectionResponse>();

/// Values of the response's errno field.
const ERRNOS: [i32; 6] = [-1, -11, -13, -24, -28, -38];

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    for (ipc_type, name) in IpcType::ALL {
        let mut test = |what: &str, act: fn(IpcType)| {
            suite.test_with(&format!("{what}{name}"), &ipc_type.needs(), move || {
                ipc_type.run_isolated(|| assert_no_leaks(|| act(ipc_type)));
            });
        };
        test("invalid_fields_with_", invalid_fields);
        test("random_faults_with_", random_faults);
        test("damaged_files_with_", damaged_files);
        if ipc_type.has_rings() {
            test("damaged_ring_headers_with_", damaged_headers);
        }
    }
}

#[quorate_testkit::test]
fn closed_at_every_byte_leaks_nothing() {
    assert_no_leaks(closed_at_every_byte);
}

#[quorate_testkit::test]
fn never_answered_leaks_nothing() {
    assert_no_leaks(never_answered);
}

/// In a rootless container, any user can be such a daemon.
#[quorate_testkit::test]
fn daemon_of_unknown_user_cannot_name_files_of_program() {
    let home = Scratch::new("home");
    let shm = Scratch::in_shm("trap");
    let link = shm.path().join("link");
    symlink(home.path(), &link).unwrap();
    let entries = Scratch::in_shm("entry");
    let entry = entries.path();
    fs::remove_dir(entry).unwrap();
    symlink(home.path(), entry).unwrap();
    let bases = [
        entry.join("qb-entry"),
        home.path().join("db"),
        home.path().join("qb-db"),
        link.join("qb-linked"),
        shm.path().join("db"),
    ];
    for base in bases {
        let files = ["-header", "-data"].map(|end| format!("{}{end}", base.display()));
        files
            .iter()
            .for_each(|file| fs::write(file, "kept").unwrap());
        IpcType::UnknownUserRings.run_isolated(|| {
            let (daemon, _) = spoiling(IpcType::UnknownUserRings, move |_, connection| {
                let mut bytes = connection.response.as_bytes().to_vec();
                let path = [base.as_os_str().as_bytes(), b"\0"].concat();
                bytes[PATHS[0]..][..path.len()].copy_from_slice(&path);
                bytes
            });
            let result = connect_and_ask(&daemon, LONG);
            assert_matches!(result, Err(Error::Ipc(IpcError::Untrusted(_))));
        });
        assert_eq!(files.map(|file| fs::read(file).unwrap()), [b"kept"; 2]);
    }
}

/// Passes the response to each client through `spoil`; the counter is the number of the next client.
fn spoiling(
    ipc_type: IpcType,
    spoil: impl Fn(usize, &mut FakeConnection) -> Vec<u8> + Send + Sync + 'static,
) -> (FakeDaemon, Arc<AtomicUsize>) {
    let done = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&done);
    let daemon = FakeDaemon::start(
        &[Service::VoteQuorum],
        ipc_type,
        move |service, mut connection| {
            let bytes = spoil(count.load(Ordering::Acquire), &mut connection);
            count.fetch_add(1, Ordering::AcqRel);
            if connection.write_stream(&bytes) && bytes.len() >= RESPONSE_LEN {
                serve_client(&mut connection, service, &mut |_, _| None);
            }
        },
    );
    (daemon, done)
}

fn connect_and_ask(daemon: &FakeDaemon, limit: Duration) -> Result<(), Error> {
    let session = VoteQuorum::connect(&options(daemon, limit))?;
    session.info(0).map(drop)
}

fn invalid_fields(ipc_type: IpcType) {
    // The five numbers, their paddings, and the daemon's own address.
    let mut faults: Vec<(usize, u32)> = (0..40)
        .step_by(4)
        .flat_map(|at| BAD_WORDS.map(|value| (at, value)))
        .collect();
    faults.extend(ERRNOS.map(|errno| (16, errno as u32)));
    let all = faults.clone();
    let (daemon, done) = spoiling(ipc_type, move |number, connection| {
        let (at, value) = all[number];
        let mut bytes = connection.response.as_bytes().to_vec();
        bytes[at..at + 4].copy_from_slice(&value.to_ne_bytes());
        bytes
    });
    for (number, (at, value)) in faults.iter().copied().enumerate() {
        let result = connect_and_ask(&daemon, LONG);
        assert_eq!(done.load(Ordering::Acquire), number + 1);
        let context = format!("{value:#x} at {at}");
        let own_kind = u32::from(ipc_type.has_rings());
        match result {
            // Padding and the daemon's own field are ignored.
            Ok(()) => assert!(
                matches!(at, 4 | 8 | 12 | 20 | 32 | 36)
                    || (at == 0 && value == u32::MAX)
                    || (at == 16 && value == 0)
                    || (at == 24 && value == own_kind)
                    || (at == 28 && (ipc_type == IpcType::Sockets || value == 8193)),
                "{context}"
            ),
            Err(error) => {
                assert_harmless(&error, &context);
                if let Error::Ipc(IpcError::Refused(_)) = error {
                    assert!(at == 16 && value as i32 <= 0, "{context}");
                }
            }
        }
    }
    drop(daemon);
    paths(ipc_type);
}

/// Paths that do not exist or are not allowed.
fn paths(ipc_type: IpcType) {
    let home = std::env::temp_dir();
    let bad = |text: &[u8]| [text, b"\0"].concat();
    let contents: Vec<Vec<u8>> = vec![
        vec![b'x'; PATH_LEN],
        vec![b'/'; PATH_LEN],
        bad(b""),
        bad(b"/"),
        bad(b"name"),
        bad(b"below/name"),
        bad(b"/dev/shm/../shm/name"),
        bad(b"/nowhere/name"),
        bad(home.as_os_str().as_bytes()),
        bad(b"/proc/self/mem"),
        bad(b"/dev/null"),
        bad(&[0xFF; 300]),
        bad(&vec![b'a'; PATH_LEN - 1]),
    ];
    let used = if ipc_type.has_rings() { 3 } else { 2 };
    let faults: Vec<(usize, Vec<u8>)> = PATHS[..used]
        .iter()
        .flat_map(|at| contents.iter().map(|content| (*at, content.clone())))
        .collect();
    let all = faults.clone();
    let (daemon, done) = spoiling(ipc_type, move |number, connection| {
        let (at, content) = &all[number];
        let mut bytes = connection.response.as_bytes().to_vec();
        bytes[*at..at + content.len()].copy_from_slice(content);
        bytes
    });
    for (number, (at, content)) in faults.iter().enumerate() {
        let context = format!("path at {at}: {:?}", String::from_utf8_lossy(content));
        let error = connect_and_ask(&daemon, LONG).expect_err(&context);
        assert_harmless(&error, &context);
        assert_eq!(done.load(Ordering::Acquire), number + 1);
    }
}

fn random_faults(ipc_type: IpcType) {
    let connections = rounds(1000);
    let (daemon, done) = spoiling(ipc_type, |number, connection| {
        let mut random = Random::new(number as u64);
        let mut bytes = connection.response.as_bytes().to_vec();
        for _ in 0..=random.below(4) {
            // Half of them in the numbers, which are short compared to the paths.
            let at = match random.below(2) {
                0 => random.below(40),
                _ => random.below(bytes.len()),
            };
            let byte = random.next_u64() as u8;
            bytes[at] = byte;
        }
        bytes
    });
    let mut failed = 0;
    for number in 0..connections {
        if let Err(error) = connect_and_ask(&daemon, LONG) {
            assert_harmless(&error, &number);
            failed += 1;
        }
        assert_eq!(done.load(Ordering::Acquire), number + 1);
    }
    assert!(failed > connections / 5, "{failed} of {connections}");
}

/// At every 16th byte in the short form.
fn closed_at_every_byte() {
    let step = if is_long() { 1 } else { 16 };
    let (daemon, done) = spoiling(IpcType::Nothing, move |number, connection| {
        connection.response.as_bytes()[..number * step].to_vec()
    });
    let lens = (0..RESPONSE_LEN).step_by(step);
    let count = lens.len();
    for number in lens {
        let error = connect_and_ask(&daemon, LONG).expect_err("the answer was cut");
        assert_matches!(
            error,
            Error::Ipc(IpcError::Disconnected),
            "{number}: {error}"
        );
    }
    assert_eq!(done.load(Ordering::Acquire), count);
}

fn never_answered() {
    for len in [0, 1, 24, RESPONSE_LEN - 1] {
        let connections = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&connections);
        let script = move |_, mut connection: FakeConnection| {
            count.fetch_add(1, Ordering::AcqRel);
            let bytes = connection.response.as_bytes()[..len].to_vec();
            connection.write_stream(&bytes);
            assert_eq!(connection.next_request(), None);
        };
        let daemon = FakeDaemon::start(&[Service::VoteQuorum], IpcType::Rings, script);
        let error = connect_and_ask(&daemon, SHORT).expect_err("there is no answer");
        assert_matches!(error, Error::Ipc(IpcError::TimedOut), "{len}: {error}");
        wait_connections(&connections, 1);
        drop(daemon);
    }
}

/// A client may give up before the daemon accepts its connection.
fn wait_connections(accepted: &AtomicUsize, expected: usize) {
    wait_until(&format!("{expected} connections"), || {
        match accepted.load(Ordering::Acquire) {
            found if found == expected => Ok(()),
            found => Err(format!("{found} connections")),
        }
    });
}

/// Replacements for a shared file.
#[derive(Clone, Copy, Debug)]
enum Instead {
    Missing,
    Directory,
    Symlink,
    Pipe,
    Foreign,
    Short(u64),
    Long,
}

fn damaged_files(ipc_type: IpcType) {
    use Instead::*;
    let mut insteads = vec![Missing, Directory, Symlink, Pipe, Long];
    // Only root can give a file away.
    insteads.extend(
        quorate_testkit::Requirements::of("root")
            .check()
            .map(|()| Foreign),
    );
    insteads.extend([0, 1, 23, 4095, 4096, 8192, 8207, 8243].map(Short));
    let which = if ipc_type.has_rings() { 6 } else { 1 };
    let faults: Vec<(usize, Instead)> = (0..which)
        .flat_map(|file| insteads.iter().map(move |instead| (file, *instead)))
        .collect();
    let all = faults.clone();
    let (daemon, done) = spoiling(ipc_type, move |number, connection| {
        let (file, instead) = all[number];
        replace(&shared_files(connection)[file], instead);
        connection.response.as_bytes().to_vec()
    });
    for (number, (file, instead)) in faults.iter().enumerate() {
        let result = connect_and_ask(&daemon, LONG);
        let context = format!("file {file}: {instead:?}");
        match result {
            // Of a file only the beginning counts; a ring's data file of 12 KiB is whole at 8,243. The
            // system's daemon may name files of any user.
            Ok(()) => assert!(
                ipc_type.has_rings() && matches!(instead, Long)
                    || matches!((ipc_type, instead), (IpcType::SystemRings, Foreign)),
                "{context}"
            ),
            Err(error) => assert_harmless(&error, &context),
        }
        assert_eq!(done.load(Ordering::Acquire), number + 1);
    }
}

fn shared_files(connection: &FakeConnection) -> Vec<PathBuf> {
    match &connection.channel {
        Channel::Rings(rings) => rings
            .bases
            .iter()
            .flat_map(|base| ["-header", "-data"].map(|end| format!("{}{end}", base.display())))
            .map(PathBuf::from)
            .collect(),
        Channel::Sockets(sockets) => vec![sockets.control_path.clone()],
        Channel::Nothing => Vec::new(),
    }
}

fn replace(path: &Path, instead: Instead) {
    let elsewhere = path.with_file_name("elsewhere");
    let open = || fs::File::options().write(true).open(path).unwrap();
    match instead {
        Instead::Short(len) => open()
            .set_len(len.min(path.metadata().unwrap().len() - 1))
            .unwrap(),
        Instead::Long => open().set_len(1 << 20).unwrap(),
        Instead::Foreign => std::os::unix::fs::lchown(path, Some(65534), None).unwrap(),
        Instead::Symlink => {
            fs::rename(path, &elsewhere).unwrap();
            symlink(&elsewhere, path).unwrap();
        }
        Instead::Missing | Instead::Directory | Instead::Pipe => {
            fs::remove_file(path).unwrap();
            match instead {
                Instead::Directory => fs::create_dir(path).unwrap(),
                Instead::Pipe => {
                    let made = std::process::Command::new("mkfifo").arg(path).status();
                    assert!(made.is_ok_and(|status| status.success()));
                }
                _ => {}
            }
        }
    }
}

/// Words of the rings' headers that are wrong from the beginning.
fn damaged_headers(ipc_type: IpcType) {
    let faults: Vec<(usize, usize, u32)> = (0..3)
        .flat_map(|ring| header::WORDS.map(|offset| (ring, offset)))
        .flat_map(|(ring, offset)| BAD_WORDS.map(|value| (ring, offset, value)))
        .collect();
    let all = faults.clone();
    let (daemon, done) = spoiling(ipc_type, move |number, connection| {
        let (ring, offset, value) = all[number];
        let Channel::Rings(rings) = &connection.channel else {
            unreachable!("asked for rings");
        };
        let file = &rings.each()[ring].header;
        file.write_all_at(&value.to_ne_bytes(), offset as u64)
            .unwrap();
        connection.response.as_bytes().to_vec()
    });
    let mut failed = 0;
    for (number, fault) in faults.iter().enumerate() {
        // Some faults hide the reply, so that the call ends with its timeout.
        if let Err(error) = connect_and_ask(&daemon, Duration::from_secs(2)) {
            assert_harmless(&error, fault);
            failed += 1;
        }
        wait_connections(&done, number + 1);
    }
    assert!(failed > 30, "{failed}");
}
