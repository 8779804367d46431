//! The host name, random numbers and arguments that a process gets.

use std::collections::BTreeSet;

use quorate_testkit::CProgram;
use quorate_testkit::command::{printed, quorate};

/// Builds `process.c`. The function returns what it prints if `env` starts it with some words before its name.
fn program(name: &str) -> impl Fn(&[&str], &[&str]) -> String {
    let program = CProgram::new(name)
        .source("tests/simulator/scenarios/process.c")
        .build();
    move |before, arguments| {
        let program = [program.to_str().expect("the path is text")];
        printed(&quorate(
            &[&["--quiet", "--", "env"], before, &program, arguments].concat(),
        ))
    }
}

#[quorate_testkit::test("cc")]
fn hostname_follows_variable_also_in_cleared_environment() {
    let output = program("process_hostname");
    for before in [
        &["QUORATE_HOSTNAME=node2"][..],
        &["QUORATE_HOSTNAME=node2", "env", "-i"],
    ] {
        assert_eq!(output(before, &["hostname"]), "node2 node2 node2 Linux\n");
    }
    assert_eq!(output(&[], &["hostname"]), "node1 node1 node1 Linux\n");
}

#[quorate_testkit::test("cc")]
fn seed_gives_each_process_its_own_repeatable_numbers() {
    let output = program("process_random");
    let family = |variable| output(&[variable], &["family"]);
    let first = family("QUORATE_RANDOM_SEED=1");
    assert_eq!(first, family("QUORATE_RANDOM_SEED=1"));
    let sources = output(&[], &["random"]).lines().count();
    assert_eq!(first.lines().count(), 12 * sources);
    let unseeded = "QUORATE_RANDOM_SEED=";
    let all = [
        first,
        family("QUORATE_RANDOM_SEED=2"),
        family(unseeded),
        family(unseeded),
    ]
    .concat();
    assert_eq!(BTreeSet::from_iter(all.lines()).len(), 4 * 12 * sources);
}

#[quorate_testkit::test("cc")]
fn execl_passes_list_of_any_length() {
    let output = program("process_execl");
    for (function, mark) in [
        ("execl", "inherited"),
        ("execlp", "inherited"),
        ("execle", "passed"),
    ] {
        for count in [1, 57, 58, 59, 60, 61, 298] {
            let numbers: String = (0..count).map(|number| format!(" {number}")).collect();
            let printed = output(&[], &["list", function, &count.to_string()]);
            assert_eq!(printed, format!("{mark}{numbers}\n"), "{function}");
        }
    }
}
