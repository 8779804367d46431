//! ThreadSanitizer and valgrind find nothing in a correct program.

use quorate_testkit::{CProgram, Cluster, NodeCommand};

use super::{built, program};

#[quorate_testkit::test("cluster dropin")]
fn thread_sanitizer_finds_no_race(cluster: &Cluster) {
    let program = CProgram::new("ncs_correct-tsan")
        .source("tests/dropin/ncssdk/ncs_correct.c")
        .flag("-fsanitize=thread");
    // gcc's runtime does not start with the wider address randomization of newer kernels.
    let mut command = cluster.node(1).command("setarch");
    command.arg("--addr-no-randomize").arg(built(program));
    assert_clean(cluster, command);
}

#[quorate_testkit::test("cluster dropin valgrind")]
fn valgrind_finds_no_leak_after_deregister(cluster: &Cluster) {
    let mut command = cluster.node(1).command("valgrind");
    command
        .args([
            "-q",
            "--error-exitcode=99",
            "--leak-check=full",
            "--show-leak-kinds=all",
            "--errors-for-leak-kinds=all",
        ])
        .arg(program("ncs_correct"));
    assert_clean(cluster, command);
}

fn assert_clean(cluster: &Cluster, mut command: NodeCommand) {
    cluster.recover();
    command.arg("count_and_deregister");
    let output = command.output().expect("the program starts");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    assert_eq!(output.stdout, b"40\n");
}
