//! Which of the files and directories that a daemon names the libraries remove.

use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_ipc::Service;
use quorate_testkit::daemon::{Channel, FakeConnection, FakeDaemon, IpcType, Rings};
use quorate_testkit::{Library, Scratch};

use super::malformed_replies::lead;

const NOTHING_REMOVED: &str = "initialize CS_OK\ngetinfo CS_ERR_LIBRARY\nfinalize CS_OK\n";

/// The output of `removed_directories.c` with a daemon that ends at the first request. `prepare` changes its handshake,
/// and returns the files that it has created in /dev/shm.
fn output(
    ipc_type: IpcType,
    prepare: impl Fn(&mut FakeConnection) -> Vec<PathBuf> + Send + Sync + 'static,
) -> String {
    let script = move |_, mut connection: FakeConnection| {
        let files = prepare(&mut connection);
        connection.accept();
        connection.next_request();
        let left = files.iter().filter(|file| fs::remove_file(file).is_ok());
        assert_eq!(left.count(), 0, "the client unlinks {files:?}");
    };
    let daemon = FakeDaemon::start(&[Service::VoteQuorum], ipc_type, script);
    let program = super::program("removed_directories").flag("-rdynamic");
    let mut command = Command::new(program.link("votequorum").build());
    lead(&mut command, Library::Ours, &daemon);
    let output = command.output().expect("the program starts");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn set_name(field: &mut [u8], name: &[u8]) {
    field.fill(0);
    field[..name.len()].copy_from_slice(name);
}

#[quorate_testkit::test("dropin cc")]
fn finalize_removes_directory_of_connection() {
    for ipc_type in [IpcType::Rings, IpcType::Sockets] {
        let printed = output(ipc_type, |_| Vec::new());
        let is_removal = |line: &str| line.starts_with("rmdir ") && line.contains("/rings/");
        assert!(printed.lines().any(is_removal), "{ipc_type:?}: {printed}");
    }
}

/// It sends `NAME` for the files `/dev/shm/qb-NAME-header` and `/dev/shm/qb-NAME-data`.
#[quorate_testkit::test("dropin cc")]
fn finalize_with_rings_of_libqb_1_0_3_keeps_dev_shm() {
    let printed = output(IpcType::Rings, |connection| {
        let name = format!("quorate-test-{}", std::process::id());
        let response = &mut *connection.response;
        let rings = Rings::create(Path::new("/dev/shm"), &name, response.max_msg_size);
        let mut files = Vec::new();
        for (field, kind) in [
            (&mut response.request, "request"),
            (&mut response.response, "response"),
            (&mut response.event, "event"),
        ] {
            set_name(field, format!("{kind}-{name}").as_bytes());
            let file = |part| PathBuf::from(format!("/dev/shm/qb-{kind}-{name}-{part}"));
            files.extend(["header", "data"].map(file));
        }
        connection.channel = Channel::Rings(rings);
        files
    });
    assert_eq!(printed, NOTHING_REMOVED);
}

/// It sends `qb-NAME` for the control file `/dev/shm/qb-NAME`.
#[quorate_testkit::test("dropin cc")]
fn finalize_with_sockets_of_libqb_1_0_3_keeps_dev_shm() {
    let printed = output(IpcType::Sockets, |connection| {
        let name = format!("qb-control-quorate-test-{}", std::process::id());
        let file = Path::new("/dev/shm").join(&name);
        fs::write(&file, [0; 24]).expect("/dev/shm is writable");
        set_name(&mut connection.response.request, name.as_bytes());
        vec![file]
    });
    assert_eq!(printed, NOTHING_REMOVED);
}

#[quorate_testkit::test("dropin cc")]
fn initialize_keeps_file_that_is_no_control_file() {
    let scratch = Scratch::new("shared-files");
    let file = scratch.path().join("letter");
    fs::write(&file, "text").expect("the scratch directory is writable");
    let named = file.clone();
    let printed = output(IpcType::Sockets, move |connection| {
        let name = named.as_os_str().as_bytes();
        set_name(&mut connection.response.request, name);
        Vec::new()
    });
    assert_eq!(printed, "initialize CS_ERR_LIBRARY\n");
    assert_eq!(fs::read_to_string(&file).ok().as_deref(), Some("text"));
}
