//! Many threads use many handles and all functions at once.

use std::env;
use std::path::PathBuf;

use quorate_testkit::{Cluster, Ended, Library, Node};

use super::{program, run_program, running};

/// Seconds of the soak; `make check-long` asks for more.
const SOAK: &str = "QUORATE_SOAK_SECONDS";

#[quorate_testkit::test("cluster dropin")]
fn many_handles_get_correct_replies(cluster: &Cluster) {
    soak_of_the_original(running(cluster));
    soak(running(cluster));
}

/// The original is not right for two seconds, so it is not asked for more.
fn soak_of_the_original(node: &Node) {
    let mut command = node.command(soak_program());
    command.arg("2");
    let (ended, printed, errors) = run_program(node, command, Library::Original);
    print!("    {errors}{printed}");
    let is_right = ended == Ended::Normally && printed.starts_with("wrong 0,");
    assert!(!is_right, "{printed}{errors}");
}

/// Where the program for the soak is, to be run with a number of seconds.
fn soak_program() -> PathBuf {
    program("soak").link("votequorum").build()
}

fn soak(node: &Node) {
    let seconds = env::var(SOAK).unwrap_or_else(|_| "1".into());
    let mut command = node.command(soak_program());
    command.arg(seconds);
    let (ended, printed, errors) = run_program(node, command, Library::Ours);
    assert_eq!(ended, Ended::Normally, "{errors}");
    print!("    {errors}");
    let expected = "wrong 0, handles left 0, enough calls 1, \
        lost: descriptors 0, rings 0, memory none\n";
    assert_eq!(printed, expected, "{errors}");
}
