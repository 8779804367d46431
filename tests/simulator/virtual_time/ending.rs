//! Scenarios end although their programs never rest; a run that does not end says what it waits for.

use std::io::{BufRead as _, BufReader, Read as _};

use indoc::{formatdoc, indoc};
use quorate_testkit::command::{errors, printed, spawn};
use quorate_testkit::{CProgram, Process};

use super::member::{command_on_nodes, program, run_on_nodes, with_scenario};

const TO_THE_END: [&str; 3] = ["--stop-at-end", "--timeout", "60"];

const STEPS: &str = r#"[cluster]
nodes = 3
[[step]]
at = "1s"
kill = 3
[[step]]
expect = { node = 1, members = [1, 2] }
"#;

/// A call that `member` does not make.
const NEVER_DUE: &str = r#"[cluster]
nodes = 3
[[step]]
on_call = { function = "cpg_leave" }
kill = 3
"#;

const SCHEDULES: [&str; 2] = ["schedule = \"plain\"\n", "schedule = \"seeded\"\n"];

const NEEDS: &str = "cc corosync/cpg.h corosync/quorum.h";

/// The time in microseconds of the last line that contains a text.
fn last(printed: &str, text: &str) -> u64 {
    let line = printed.lines().rfind(|line| line.contains(text));
    // A seeded run puts a label before it.
    let time = line.and_then(|line| {
        line.rsplit_once(" node ")?
            .0
            .rsplit(' ')
            .next()?
            .parse()
            .ok()
    });
    time.unwrap_or_else(|| panic!("no '{text}' in {printed}"))
}

#[quorate_testkit::test(NEEDS)]
fn heartbeats_end_after_settle_time() {
    for schedule in SCHEDULES {
        let shell = with_scenario(&format!("{schedule}{STEPS}"));
        let printed = printed(&run_on_nodes(
            &shell,
            &TO_THE_END,
            2,
            &[program(), "heartbeat"],
        ));
        // The run settles for five seconds before the last step and after it, and beats are a second apart.
        let lasted = last(&printed, "beat") - last(&printed, "ring of 2");
        assert!((8_000_000..=11_000_000).contains(&lasted), "{printed}");
    }
}

/// A message is in flight whenever the programs are blocked.
#[quorate_testkit::test(NEEDS)]
fn endless_echoes_let_scenario_end() {
    for schedule in SCHEDULES {
        let steps = STEPS.replace("at = \"1s\"\n", "");
        let shell = with_scenario(&formatdoc! {r#"
            settle = "100ms"
            {schedule}{steps}"#});
        let printed = printed(&run_on_nodes(&shell, &TO_THE_END, 2, &[program(), "echo"]));
        assert_eq!(printed.matches("ring of 2").count(), 2, "{printed}");
    }
}

#[quorate_testkit::test(NEEDS)]
fn retries_without_pause_let_time_pass() {
    for schedule in SCHEDULES {
        let shell = with_scenario(&format!("{schedule}{STEPS}"));
        let output = run_on_nodes(&shell, &TO_THE_END, 3, &[program(), "spin"]);
        let text = printed(&output);
        assert!(
            last(&text, "message from") > last(&text, "group of 2"),
            "{text}"
        );
        assert!(
            !errors(&output).contains("real time"),
            "{}",
            errors(&output)
        );
    }
}

#[quorate_testkit::test(NEEDS)]
fn reconnecting_without_pause_lets_time_pass() {
    for schedule in SCHEDULES {
        let shell = with_scenario(&format!("{schedule}{STEPS}"));
        let output = run_on_nodes(&shell, &TO_THE_END, 1, &[program(), "rejoin"]);
        assert!(printed(&output).contains("joined again: 1"));
        assert!(
            !errors(&output).contains("real time"),
            "{}",
            errors(&output)
        );
    }
}

#[quorate_testkit::test(NEEDS)]
fn bursts_without_pause_are_delivered() {
    const SENT: usize = 400;
    for schedule in SCHEDULES {
        let shell = with_scenario(&formatdoc! {"
            {schedule}[cluster]
            nodes = 1
        "});
        let output = run_on_nodes(&shell, &TO_THE_END, 1, &[program(), "burst"]);
        assert_eq!(printed(&output).matches("message from").count(), SENT);
    }
}

#[quorate_testkit::test(NEEDS)]
fn wrapper_that_restarts_its_daemon_is_terminated() {
    let script = format!("while :; do {} silent; sleep 1; done", program());
    let shell = with_scenario(&format!("{}{STEPS}", SCHEDULES[1]));
    let output = run_on_nodes(&shell, &TO_THE_END, 1, &["sh", "-c", &script]);
    assert!(output.status.success(), "{output:?}");
}

#[quorate_testkit::test(NEEDS)]
fn timeout_names_waiting_step() {
    let settles_for_a_day = formatdoc! {r#"
        settle = "86400s"
        {STEPS}"#};
    let cases = [
        (
            NEVER_DUE,
            "the step at scenario.toml:3 is due at call 1 of cpg_leave, and there have been 0",
        ),
        (
            &settles_for_a_day,
            "the step at scenario.toml:7 is due when the cluster is idle and programs have settled",
        ),
        (STEPS, "the scenario is over"),
    ];
    let started = cases.map(|(scenario, expected)| {
        let shell = with_scenario(scenario);
        let child = spawn(&mut command_on_nodes(
            &shell,
            &["--timeout", "4"],
            2,
            &[program(), "heartbeat"],
        ));
        (Process::new(child), shell, expected)
    });
    for (process, _run, expected) in started {
        let output = process.output();
        assert!(!output.status.success());
        assert!(errors(&output).contains(expected), "{}", errors(&output));
    }
}

/// The program fills its pipe, which nobody reads for a real second, and prints how many virtual seconds that took.
#[quorate_testkit::test(NEEDS)]
fn time_waits_for_reader_of_output() {
    let shell = with_scenario(indoc! {"
        [cluster]
        nodes = 1
        [[step]]
        at = '1000s'
        kill = 1
        [expect]
        allow = ['no-connection']"});
    let script = "start=$(date +%s); head -c 1000000 /dev/zero; echo $(($(date +%s) - start)) >&2; sleep 2000";
    let process = Process::new(spawn(&mut command_on_nodes(
        &shell,
        &[],
        1,
        &["sh", "-c", script],
    )));
    std::thread::sleep(std::time::Duration::from_secs(1));
    assert_eq!(errors(&process.output()), "0\n");
}

/// The program repeats `votequorum_getinfo` without a pause until a change has arrived.
#[quorate_testkit::test(NEEDS)]
fn polling_of_corosync_is_no_wait_in_real_time() {
    let program = CProgram::new("votequorum-calls").source("tests/dropin/votequorum/calls.c");
    let program = program.link("votequorum").build();
    let words = [program.to_str().expect("text"), "settle"];
    let output = run_on_nodes(
        &with_scenario(indoc! {"
            [cluster]
            nodes = 3
        "}),
        &[],
        1,
        &words,
    );
    assert!(printed(&output).contains("--- settle\ndispatch(ALL) = CS_OK"));
    assert!(
        !errors(&output).contains("waits in real time"),
        "{output:?}"
    );
}

#[quorate_testkit::test(NEEDS)]
fn endless_run_is_reported() {
    let cases = [(NEVER_DUE, "call 1 of cpg_leave"), (STEPS, "--stop-at-end")];
    let started = cases.map(|(scenario, expected)| {
        let shell = with_scenario(scenario);
        let mut child = spawn(&mut command_on_nodes(
            &shell,
            &["--timeout", "60"],
            1,
            &[program(), "silent"],
        ));
        let errors = child.stderr.take().expect("standard error is a pipe");
        (Process::new(child), shell, BufReader::new(errors), expected)
    });
    for (_process, _run, errors, expected) in started {
        let line = errors
            .lines()
            .next()
            .and_then(Result::ok)
            .unwrap_or_default();
        assert!(
            line.contains("may never end") && line.contains(expected),
            "{line}"
        );
    }
}

/// The attempts take longer than the 5 s of real time after which a run is reported.
#[quorate_testkit::test(NEEDS)]
fn awaited_property_is_no_endless_run() {
    let options = ["--pace=real", "--eventually=false", "--within=7s"];
    let output = run_on_nodes(&with_scenario(STEPS), &options, 1, &[program(), "silent"]);
    assert!(errors(&output).contains("eventually false"), "{output:?}");
    assert!(!errors(&output).contains("may never end"), "{output:?}");
}

#[quorate_testkit::test(NEEDS)]
fn program_that_ignores_sigterm_is_no_endless_run() {
    let words = ["sh", "-c", "trap '' TERM; exec sleep infinity"];
    let output = run_on_nodes(&with_scenario(STEPS), &TO_THE_END, 1, &words);
    assert!(!output.status.success(), "{output:?}");
    assert!(!errors(&output).contains("may never end"), "{output:?}");
}

/// The program needs 3 s of virtual time to end, and the reader of its output stretches them to 12 s of real time.
#[quorate_testkit::test(NEEDS)]
fn program_has_virtual_time_to_follow_sigterm() {
    const CHUNK: usize = 1_000_000;
    let script = format!(
        "trap 'for i in 1 2 3; do sleep 1; head -c {CHUNK} /dev/zero; done; exit 0' TERM; sleep infinity & wait"
    );
    let shell = with_scenario(indoc! {"
        [cluster]
        nodes = 1
        [expect]
        allow = ['no-connection']"});
    let mut child = spawn(&mut command_on_nodes(
        &shell,
        &TO_THE_END,
        1,
        &["sh", "-c", &script],
    ));
    let mut output = child.stdout.take().expect("standard output is a pipe");
    let process = Process::new(child);
    let mut chunk = vec![0; CHUNK];
    for _ in 0..3 {
        output.read_exact(&mut chunk[..1]).expect("a chunk begins");
        std::thread::sleep(std::time::Duration::from_secs(4));
        output.read_exact(&mut chunk[1..]).expect("the chunk ends");
    }
    let ended = process.output();
    assert!(ended.status.success(), "{ended:?}");
}
