//! Flow control and large ring numbers reach a program, with the original libraries and with ours.

use std::fs;

use indoc::{formatdoc, indoc};
use quorate_testkit::command::{errors, printed, quorate};
use quorate_testkit::compare::assert_same;
use quorate_testkit::{CProgram, Library, Shell};

/// The output of `multicaster.c` on node 1 of three.
fn output(steps: &str, argument: &str) -> String {
    let program = CProgram::new("multicaster")
        .source("tests/simulator/scenarios/multicaster.c")
        .link("cpg")
        .link("quorum")
        .link("votequorum")
        .build();
    let shell = Shell::new("totem");
    let scenario = shell.path("scenario.toml");
    fs::write(
        &scenario,
        formatdoc! {"
            cluster = {{ nodes = 3 }}
            {steps}"},
    )
    .expect("the scenario can be written");
    let [original, ours] = Library::BOTH.map(|library| {
        let path = library.find().expect("the library is installed");
        let path = format!("LD_LIBRARY_PATH={}", path.display());
        let [scenario, program] = [&scenario, &program].map(|path| path.to_string_lossy());
        let output = quorate(&[
            "-q",
            // A program that spins for ever must fail the test, with what the run waits for.
            "--timeout=120",
            "--scenario",
            &scenario,
            "--",
            "env",
            &path,
            &program,
            argument,
        ]);
        assert!(
            output.status.success(),
            "{}{}",
            printed(&output),
            errors(&output)
        );
        printed(&output)
    });
    // With a seeded schedule, the extra request of Quorate's `cpg_join` takes some microseconds.
    let without_times = |output: &str| {
        let lines = output.split_inclusive('\n');
        String::from_iter(lines.filter_map(|line| line.rsplit("env: ").next()))
    };
    assert_same(steps, &without_times(&original), &without_times(&ours));
    ours
}

fn flow_control(node: u32) -> String {
    formatdoc! {r#"
        [[step]]
        at = "2900ms"
        flow_control = {{ node = {node}, for = "10s" }}
    "#}
}

#[quorate_testkit::test("dropin cc corosync/cpg.h")]
fn flow_control_refuses_multicasts_for_its_time() {
    for schedule in ["schedule = \"plain\"\n", "schedule = \"seeded\"\n"] {
        let output = output(&(schedule.to_owned() + &flow_control(1)), "sleep");
        let lines = output
            .lines()
            .filter_map(|line| line.rsplit("env: ").next());
        assert_eq!(Vec::from_iter(lines), ["refused for 10 s", "delivered 20"]);
    }
}

#[quorate_testkit::test("dropin cc corosync/cpg.h")]
fn flow_control_ends_while_program_spins() {
    assert_eq!(
        output(&flow_control(1), "spin"),
        "refused for 10 s\ndelivered 20\n"
    );
}

#[quorate_testkit::test("dropin cc corosync/cpg.h")]
fn flow_control_of_other_node_refuses_nothing() {
    assert_eq!(output(&flow_control(2), "sleep"), "delivered 20\n");
}

#[quorate_testkit::test("dropin cc corosync/cpg.h")]
fn ring_numbers_pass_32_bits() {
    let steps = indoc! {r#"
        [[step]]
        at = "1s"
        ring_seq = { node = 2, seq = 4294967288 }
        [[step]]
        at = "2500ms"
        leave = 3
        [[step]]
        at = "4500ms"
        up = 3
        [[step]]
        at = "9500ms"
        leave = 2
        [[step]]
        at = "11s"
        expect = { node = 1, members = [1, 3] }
    "#};
    let output = output(steps, "sleep");
    for service in ["cpg ", "quorum ", "votequorum "] {
        let mut rings: Vec<_> = output
            .lines()
            .filter_map(|line| line.strip_prefix(service))
            .collect();
        rings.dedup();
        assert_eq!(rings, ["fffffffc", "100000000", "100000004"], "{output}");
    }
    assert!(output.ends_with("delivered 20\n"), "{output}");
}
