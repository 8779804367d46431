//! The tests of `tests/dropin/host_programs` with a simulated daemon.

use quorate_testkit::command::{as_nobody, config, executable};
use quorate_testkit::compile::declared_output;
use quorate_testkit::{HostTest, Library, Requirements, Shell, Suite};

/// The tests that concern the connection and require no changes of the cluster.
const HERE: [&str; 20] = [
    "connection_maps_three_rings",
    "initialize_with_file_size_limit_0_succeeds",
    "cpg_parts_of_odd_lengths_arrive_as_one_message",
    "getinfo_from_two_threads_answers_each",
    "finalize_ends_blocking_dispatch",
    "finalize_in_callback_ends_dispatch",
    "callback_may_call_every_function",
    "calls_work_on_64_kib_stack",
    "calls_use_at_most_16_kib_of_stack",
    "cancelled_dispatch_loses_nothing",
    "forked_child_exit_leaves_parent_usable",
    "forked_child_finalize_leaves_parent_usable",
    "forked_child_call_on_inherited_handle",
    "forked_child_opens_own_connection",
    "fork_while_threads_call_never_blocks_child",
    "fork_in_callback_child_returns_to_dispatch",
    "initialize_interrupted_by_signals_succeeds",
    "calls_interrupted_by_signals_succeed",
    "initialize_without_descriptors_returns_library",
    "initialize_without_address_space_returns_no_memory",
];

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = Requirements::of("dropin cc");
    for name in HERE {
        suite.test_with(name, &needs, move || run(name));
    }
}

/// Runs a test as nobody. It must print what it declares.
fn run(name: &str) {
    let test = HostTest::named(name, None);
    let program = test.program().ours().build();
    let declared = declared_output(&program, name, Library::Ours);
    let shell = Shell::new("hosts");
    let libraries = Library::Ours.find().expect("checked before");
    let output = as_nobody(executable())
        .args(["run", "--quiet", "--config"])
        .arg(config(&shell, 1))
        .args([
            "--",
            "env",
            &format!("LD_LIBRARY_PATH={}", libraries.display()),
        ])
        .arg(program)
        .arg(name)
        .output()
        .expect("it runs");
    let errors = String::from_utf8_lossy(&output.stderr);
    let errors = Library::Ours.check_first_line(&errors);
    assert!(output.status.success(), "{}: {errors}", output.status);
    let printed = String::from_utf8_lossy(&output.stdout);
    assert_eq!(Some(&*printed), declared.as_deref());
}
