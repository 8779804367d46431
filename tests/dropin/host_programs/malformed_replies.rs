//! The C libraries with a daemon that refuses sessions or sends lengths beyond the message.

use quorate_proto::CsError;
use std::process::Command;

use quorate_proto::votequorum::ExtraInfoReply;
use quorate_testkit::daemon::{FakeDaemon, IpcType, MessageType};
use quorate_testkit::{Library, Load};

use super::hostile::{SERVICES, program};

/// Makes a program use this library with this daemon.
pub(super) fn lead(command: &mut Command, library: Library, daemon: &FakeDaemon) {
    library.apply(command, Load::Path);
    if library == Library::Original {
        // It connects to the system's corosync only.
        let preload = Library::Ours.file();
        command.env(
            "LD_PRELOAD",
            preload.with_file_name("libquorate_preload.so"),
        );
    }
    daemon.set_run_dir(command);
}

/// `CS_ERR_ACCESS` to the request that `quorum_initialize` makes itself: the session that is there
/// all the same ends only if the program finalizes a handle that it was not given.
#[quorate_testkit::test("dropin cc corosync/quorum.h")]
fn original_refused_quorum_session_leaks_handle() {
    let daemon = FakeDaemon::start(&SERVICES, IpcType::Rings, |_, mut connection| {
        connection.accept();
        while connection.next_request().is_some() {
            connection.send(
                MessageType::Reply,
                &quorate_proto::status(0, CsError::CS_ERR_ACCESS),
            );
        }
    });
    let program = super::program("original_clients").link("quorum").build();
    let mut command = Command::new(program);
    lead(&mut command, Library::Original, &daemon);
    let output = command.output().expect("the program starts");
    let expected = "initialize CS_ERR_ACCESS\nlost: descriptors 1, rings 9, memory none\n\
        finalize CS_OK\nlost: descriptors 0, rings 0, memory none\n";
    assert_eq!(String::from_utf8_lossy(&output.stdout), expected);
}

/// Extra information that is longer than the message, without an error and with one. The original's
/// function is only in the library of corosync 3.2, which `QUORATE_COROSYNC` may name.
#[quorate_testkit::test("dropin cc")]
fn extra_info_longer_than_message_returns_library() {
    let original = std::env::var_os("QUORATE_COROSYNC").map(|_| Library::Original);
    for (error, name) in [(1, "CS_OK"), (12, "CS_ERR_NOT_EXIST")] {
        let daemon = FakeDaemon::start(&SERVICES, IpcType::Rings, move |_, mut connection| {
            connection.accept();
            let mut message = ExtraInfoReply::message(b"extra");
            message[16..20].copy_from_slice(&i32::to_ne_bytes(error));
            message[24..28].copy_from_slice(&8192_u32.to_ne_bytes());
            while connection.next_request().is_some() {
                connection.send(MessageType::Reply, &message);
            }
        });
        for library in original.into_iter().chain([Library::Ours]) {
            let mut command = Command::new(program("extra_length", "votequorum"));
            lead(&mut command, library, &daemon);
            let output = command.output().expect("the program starts");
            let printed = String::from_utf8_lossy(&output.stdout);
            let errors = String::from_utf8_lossy(&output.stderr);
            println!(
                "    {library:?}, {name}: {}; {}{errors}",
                output.status,
                printed.replace('\n', "; ")
            );
            let (result, written) = match (library, name) {
                (Library::Ours, "CS_OK") => ("CS_ERR_LIBRARY", "nothing"),
                (Library::Ours, name) => (name, "nothing"),
                (Library::Original, name) => (name, "more than there is"),
            };
            let expected = format!("initialize CS_OK\nget {result}, {written} written\n");
            assert_eq!(printed, expected, "{library:?}, {name}");
        }
    }
}
