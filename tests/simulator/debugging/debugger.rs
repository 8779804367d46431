//! `quorate run --debug`, on a program with threads that steps stop, kill and start again.

use std::process::Command;

use indoc::{formatdoc, indoc};
use quorate_testkit::Shell;
use quorate_testkit::command::executable;

use super::with_workers;
use crate::commands::watch::Terminal;

const NEEDS: &str = "dropin cc gdb corosync/cpg.h corosync/quorum.h";

const RUN: &str = "quorate run -q --scenario s.toml";

/// `keys` are those of the program.
fn prepared(keys: &str) -> Shell {
    let shell = with_workers("cc");
    let scenario = formatdoc! {"
        stalls = true
        libraries = 'quorate'
        date = '2026-01-01T00:00:00Z'
        step = [{{ at = '11m', signal = {{ node = 1, signal = 'STOP' }} }}, {{ at = '21m', signal = {{ node = 1, signal = 'CONT' }} }},{{ at = '22m', power_off = 1 }}, {{ at = '23m', power_on = 1 }}, {{ at = '35m', heal = true }}]
        [cluster]
        nodes = 2
        [[program]]
        name = 'service'
        command = 'mkdir -p made; ./workers'
        {keys}"};
    shell.write("s.toml", scenario);
    shell
}

/// Each of the two senders reaches the breakpoint once in ten minutes.
fn compare(keys: &str, targets: &[(&str, usize)]) {
    let shell = prepared(keys);
    shell.expect(&format!("{RUN} --log plain"), 0, &[]);
    shell.write(
        "commands",
        format!("break ask_for_quorum\nrun\n{}", "continue\n".repeat(10)),
    );
    for (target, hits) in targets {
        let script = format!(
            "{RUN} --log traced --debug {target} --debugger 'gdb -nx -batch -x commands'; diff plain traced"
        );
        let text = shell.expect(&script, 0, &["node 1: workers waits at"]);
        assert_eq!(
            text.matches("Breakpoint 1, ask_for_quorum").count(),
            *hits,
            "{target}: {text}"
        );
    }
}

#[quorate_testkit::test(NEEDS)]
fn run_is_the_same_as_without_debugger() {
    compare(
        "",
        &[
            ("1", 6),
            ("node1:service@5m", 6),
            ("1@15m", 4),
            ("1:workers@22m30s", 2),
        ],
    );
}

#[quorate_testkit::test(NEEDS, "user-namespaces")]
fn private_node_is_debugged() {
    compare("private = ['/run']", &[("1", 6), ("1@30m", 2)]);
}

/// The kernel tells the parent of an exit only after the debugger.
#[quorate_testkit::test("cc corosync/cpg.h corosync/quorum.h")]
fn time_waits_until_debugger_sees_exit() {
    let shell = Shell::new("slow-debugger");
    shell.write("slow.c", include_str!("slow_debugger.c"));
    shell.write(
        "s.toml",
        indoc! {"
            stalls = true
            date = '2026-01-01T00:00:00Z'
            step = [{ at = '5m', heal = true }]
            [cluster]
            nodes = 2
            [[program]]
            name = 'script'
            client = true
            command = 'sleep 60; echo slept'"},
    );
    let script = format!(
        "cc slow.c -o slow && {RUN} --log plain && {RUN} --log traced --debug 1:sleep --debugger './slow {{}}' && diff plain traced"
    );
    shell.expect(&script, 0, &["node 1: sleep waits at", "slept"]);
}

#[quorate_testkit::test(NEEDS)]
fn unseeded_program_waits_at_breakpoint() {
    let gdb = "gdb -nx -batch -ex start -ex 'shell sleep 4' -ex continue";
    let script = format!(
        "quorate run -q --libraries quorate --pace idle --timeout 3 --debug 1 --debugger \"{gdb}\" -- ./workers"
    );
    with_workers("cc").expect(
        &script,
        0,
        &["breakpoint 1, main", "12 messages in 60 minutes"],
    );
}

#[quorate_testkit::test(NEEDS, "strace")]
fn other_debugger_gets_process_id() {
    let script = format!("{RUN} --debug 2 --debugger 'strace --attach={{}} -e connect'");
    prepared("").expect(&script, 0, &["connect(", "node2/cpg"]);
}

#[quorate_testkit::test(NEEDS)]
fn wrong_arguments_are_named() {
    let shell = prepared("nodes = 1");
    for (words, status, message) in [
        ("2", 64, "node 2 has no program"),
        ("7", 64, "7"),
        ("1@soon", 64, "--debug 1@soon: expected a time"),
        ("1 --real", 64, "--real"),
        ("1 --debugger missing", 64, "missing was not found"),
        ("1 --debugger ''", 64, "expected a command"),
        (
            "1 --debugger false",
            125,
            "false has ended before it attached",
        ),
        ("1@9h", 0, "the run has ended at"),
        ("1:other", 0, "no program or executable named other"),
    ] {
        shell.expect(&format!("{RUN} --debug {words}"), status, &[message]);
    }
}

/// Ctrl-C finds a program in an endless loop, and leaves the other one and the run alone.
#[quorate_testkit::test(NEEDS, "tmux")]
fn terminal_belongs_to_debugger() {
    let shell = Shell::new("terminal");
    shell.write(
        "loop.c",
        "#include <stdio.h>\n#include <unistd.h>\nvolatile int spins = 1;\n\
        int main(void) { puts(\"looping\"); while (spins) {} sleep(100); puts(\"finished\"); }",
    );
    shell.expect("cc -g loop.c -o loop", 0, &[]);
    let script = "cd \"$1\"; trap : INT; \"$0\" run -q --pace idle --debug 1 --on 2 -- sleep 1000 -- ./loop; echo status $?; exec cat";
    let mut command = Command::new("sh");
    command
        .args(["-c", script, executable()])
        .arg(shell.path(""));
    let terminal = Terminal::start("debug", (120, 100), &command);
    terminal.shows(&["(gdb)"]);
    for (keys, shown) in [
        (&["run", "Enter"][..], "looping"),
        (&["C-c"], "received signal SIGINT"),
        (&["print spins = 0", "Enter"], "$1 = 0"),
        (&["continue", "Enter"], "the run is over"),
        (&["quit", "Enter"], "status 0"),
    ] {
        terminal.tmux(&[&["send-keys"], keys].concat());
        terminal.shows(&[shown]);
    }
    assert!(terminal.screen().contains("\nfinished"));
}
