//! `[[program]]`: programs on all nodes that die and return.

use std::collections::BTreeSet;
use std::process::Output;

use indoc::{formatdoc, indoc};
use quorate_testkit::command::printed;

use super::service::{
    SERVICE, THREE, assert_fails, life_of, run_scenario, script, steps, with_scenario,
};

const NO_CONNECTION: &str = indoc! {"
    [expect]
    allow = ['no-connection']
"};

#[quorate_testkit::test("cc corosync/cpg.h")]
fn each_node_has_variables_host_name_and_labels() {
    let shell = with_scenario(&[]);
    let script = "sleep 2; echo $QUORATE_NODE >> $QUORATE_SHARED_DIR/all; uname -n > $QUORATE_NODE_DIR/name; printf done >&2";
    let run = [
        "run", "-q", "--node", "all", "--keep", "kept", "--", "sh", "-c", script,
    ];
    let output = printed(&shell.quorate(&run));
    let labels = output
        .lines()
        .map(|line| Vec::from_iter(line.split_whitespace()));
    let labels = labels.inspect(|words| assert!(words[0].starts_with("2."), "{output}"));
    let labels = BTreeSet::from_iter(labels.map(|words| words[1..].join(" ")));
    assert_eq!(
        Vec::from_iter(labels),
        ["node 1 sh: done", "node 2 sh: done", "node 3 sh: done"]
    );
    let all = shell.read("kept/shared/all");
    assert_eq!(BTreeSet::from_iter(all.lines()), ["1", "2", "3"].into());
    assert_eq!(shell.read("kept/node2/name"), "node2\n");
    assert_fails(&shell.quorate(&run), 64, "--keep kept: has shared already");
    let some = [
        "run",
        "-q",
        "--node",
        "2,3",
        "--",
        "sh",
        "-c",
        "exit $((QUORATE_NODE - 2))",
    ];
    assert_fails(&shell.quorate(&some), 1, "node 3: sh: ended with 1");
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn single_node_keeps_bare_output_and_has_its_host_name() {
    let run = [
        "run",
        "-q",
        "--node",
        "2",
        "--",
        "sh",
        "-c",
        "uname -n; echo $QUORATE_NODE; ls $QUORATE_NODE_DIR",
    ];
    assert_eq!(printed(&with_scenario(&[]).quorate(&run)), "node2\n2\n");
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn power_off_is_not_seen_by_programs() {
    let on_call = indoc! {"
        on_call = { function = 'cpg_join', node = 2 }
        power_off = 2"};
    for step in ["power_off = 2", on_call] {
        let shell = with_scenario(&[THREE, &steps(&[step])]);
        for _ in 0..5 {
            printed(&run_scenario(
                &shell,
                &[
                    "--stop-at-end",
                    "--on",
                    "2",
                    "--",
                    "./service",
                    "--",
                    "./service",
                ],
            ));
            assert_eq!(life_of(&shell, 2), "start", "{step}");
        }
        printed(&run_scenario(&shell, &["--node", "all", "--", "./service"]));
        assert_eq!(life_of(&shell, 2), "start", "{step}");
    }
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn restart_follows_kill_but_not_term_or_power_off() {
    let history = [
        indoc! {"
            at = '10s'
            signal = { node = 1, signal = 'KILL' }"},
        "signal = { node = 2, signal = 'TERM' }",
        "power_off = 3",
    ];
    let shell = with_scenario(&[SERVICE, "restart_after = '1500ms'\n", &steps(&history)]);
    let output = printed(&run_scenario(&shell, &[]));
    assert!(
        output
            .lines()
            .any(|line| line.contains(" 11.500") && line.ends_with("node 1     service: start 0")),
        "{output}"
    );
    assert_eq!(
        [1, 2, 3].map(|node| life_of(&shell, node)),
        ["start start", "start", "start"]
    );
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn program_that_exits_without_corosync_is_restarted() {
    let history = steps(&[
        "kill = 2",
        indoc! {"
            after = '2500ms'
            up = 2"},
    ]);
    let shell = with_scenario(&[SERVICE, &history]);
    printed(&run_scenario(&shell, &[]));
    assert_eq!(life_of(&shell, 2), "start lost start");
    let shell = with_scenario(&[SERVICE, "restart_after = '1s'\n", &history]);
    printed(&run_scenario(&shell, &[]));
    assert_eq!(life_of(&shell, 2), "start lost start lost start lost start");
}

/// The last phase of the synchronization ends on each node at another time, and starts its program.
/// With about one seed in five, another program starts while the step waits for the first one.
#[quorate_testkit::test("cc corosync/cpg.h")]
fn step_between_starts_of_programs_is_not_late() {
    let steps = steps(&[
        "power_off = [1, 2, 3]",
        "power_on = [1, 2, 3]",
        "on_event = { event = 'sync_phase', nth = 3, node = 1 }\npartition = [[1, 2], [3]]",
        "after = '0s'\nheal = true",
        "expect = { members = [1, 2, 3] }",
    ]);
    let shell = with_scenario(&["schedule = 'seeded'\n", SERVICE, &steps]);
    for seed in 1..=40 {
        printed(&run_scenario(
            &shell,
            &["--stop-at-end", "--seed", &seed.to_string()],
        ));
    }
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn failure_is_not_excused_by_restart() {
    let run = |mode: &str, step, expect| {
        let program = formatdoc! {"
            [[program]]
            command = './service {mode}'
            restart_after = '1s'
        "};
        run_scenario(
            &with_scenario(&[THREE, &program, &steps(&[step]), expect]),
            &[],
        )
    };
    let (partition, allow) = (
        "partition = [[1], [2, 3]]",
        indoc! {"
            [expect]
            allow = ['restart']
        "},
    );
    assert_fails(
        &run("crash", "restart = 2", allow),
        134,
        "node 2: service: ended with 134 (SIGABRT)",
    );
    assert_fails(
        &run("quit", partition, ""),
        3,
        "node 1: service: ended with 3",
    );
    assert_fails(
        &run(
            "quit",
            partition,
            indoc! {"
                [expect]
                exit_code = 0
            "},
        ),
        123,
        "ends with 0: it ended with 3",
    );
    printed(&run("quit", partition, allow));
}

const TERMINATED_BY_STEP: &[&str] = &[
    indoc! {"
        at = '5s'
        signal = { node = 1, signal = 'TERM' }"},
    indoc! {"
        at = '60s'
        heal = true"},
];
const TERMINATED_AT_END: &[&str] = &[indoc! {"
    at = '5s'
    heal = true"}];

/// Runs a script that handles SIGTERM with `handler`, in the foreground and as a daemon. Its helper runs `last_words`
/// when the script has ended.
fn run_with_helper(handler: &str, last_words: &str, history: &[&str]) -> [Output; 2] {
    let script = format!(
        "coproc {{ trap '' TERM; read; sleep 0.1; {last_words}; }}; trap '{handler}' TERM; \
         for _ in {{1..1000}}; do read -t 0.5 -u $COPROC; done; exit 0"
    );
    [format!("({script}) &"), script].map(|script| run_in_bash(&script, history))
}

fn run_in_bash(script: &str, history: &[&str]) -> Output {
    let expect = indoc! {"
        [expect]
        allow = ['no-connection']
    "};
    let program = formatdoc! {"
        [[program]]
        nodes = [1]
        command = ['bash', '-c', {script:?}]
    "};
    run_scenario(
        &with_scenario(&[THREE, expect, &program, &steps(history)]),
        &[],
    )
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn helper_of_terminated_program_may_die_of_sigpipe() {
    for history in [TERMINATED_BY_STEP, TERMINATED_AT_END] {
        for output in run_with_helper("exit 0", "echo late", history) {
            printed(&output);
        }
    }
    // Without SIGTERM, the process could be a daemon.
    for output in run_with_helper(
        "exit 0",
        "echo late",
        &[indoc! {"
            at = '600s'
            heal = true"}],
    ) {
        assert_fails(&output, 141, "ended with 141 (SIGPIPE)");
    }
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn sigterm_excuses_no_other_death() {
    for history in [TERMINATED_BY_STEP, TERMINATED_AT_END] {
        for output in run_with_helper("kill -PIPE $BASHPID", "exit 0", history) {
            assert_fails(&output, 141, "ended with 141 (SIGPIPE)");
        }
        for output in run_with_helper("exit 0", "kill -ABRT $BASHPID", history) {
            assert_fails(&output, 134, "ended with 134 (SIGABRT)");
        }
    }
}

/// The first daemon starts the second when no process of the launcher ends.
#[quorate_testkit::test("cc corosync/cpg.h")]
fn daemon_of_daemon_is_no_helper() {
    let serve = "for _ in {1..100}; do sleep 0.5; done";
    let second = format!("trap 'kill -PIPE $BASHPID' TERM; {serve}");
    let script = format!("(trap 'exit 0' TERM; sleep 1; ( ({second}) & ); {serve}) &");
    for history in [TERMINATED_BY_STEP, TERMINATED_AT_END] {
        assert_fails(
            &run_in_bash(&script, history),
            141,
            "ended with 141 (SIGPIPE)",
        );
    }
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn main_program_returns_with_its_node() {
    let shell = with_scenario(&[THREE, &steps(&["power_off = 1", "power_on = 1"])]);
    printed(&run_scenario(&shell, &["--stop-at-end", "--", "./service"]));
    assert_eq!(life_of(&shell, 1), "start start");
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn failure_is_not_hidden_by_step_or_starter() {
    let helper = "(trap 'sleep 3; exit' TERM; while :; do sleep 1; done) & sleep 2;";
    let power_off = steps(&[indoc! {"
        at = '3s'
        power_off = 1"}]);
    let signal = |name| steps(&[&format!("signal = {{ node = 1, signal = '{name}' }}")]);
    let later = steps(&[indoc! {"
        at = '60s'
        heal = true"}]);
    for (program, rest, status) in [
        (&*format!("{helper} kill -SEGV $$"), power_off.clone(), 139),
        (&*format!("{helper} exit 3"), power_off, 3),
        ("sh -c 'kill -40 $$'", later.clone(), 168),
        ("trap '' TERM; sleep 30; exit 3", signal("TERM") + &later, 3),
        (
            "( (sleep 1; exec sh -c 'kill -SEGV $$') & ); sleep 2; sleep 1000 &",
            later.clone(),
            139,
        ),
        (
            "test -e once && kill -SEGV $$; touch once; exec sleep 1000",
            "restart_after = '10s'\n".to_owned() + &signal("KILL"),
            139,
        ),
    ] {
        let output = run_scenario(&with_scenario(&[&script(program), &rest]), &[]);
        assert_fails(&output, status, &format!("ended with {status}"));
    }
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn error_after_sigterm_is_not_restarted() {
    let program = script("echo start; trap 'exit 1' TERM; while :; do sleep 1; done");
    let history = [
        "signal = { node = 1, signal = 'TERM' }",
        indoc! {"
            after = '9s'
            heal = true"},
    ];
    let shell = with_scenario(&[&program, "restart_after = '1s'\n", &steps(&history)]);
    assert_eq!(printed(&run_scenario(&shell, &[])).lines().count(), 1);
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn call_that_meets_pause_is_answered_after_it() {
    let pause = indoc! {"
        on_call = { function = 'cpg_join', node = 3 }
        pause = 3"};
    let delay = indoc! {"
        [[fault]]
        node = 3
        function = 'cpg_join'
        delay = '2s'
    "};
    for (fault, pause) in [
        ("", pause),
        (
            delay,
            indoc! {"
                at = '1s'
                pause = 3"},
        ),
    ] {
        let steps = steps(&[
            pause,
            indoc! {"
                after = '20s'
                resume = 3"},
        ]);
        let shell = with_scenario(&[SERVICE, fault, &steps]);
        let output = printed(&run_scenario(&shell, &[]));
        let mut of_third = output.lines().filter(|line| line.contains("node 3"));
        let joined = of_third.find(|line| line.contains("members"));
        let joined = joined.unwrap_or_else(|| panic!("{output}"));
        assert!(joined.trim_start().starts_with('2'), "{output}");
    }
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn call_that_cannot_come_fails_step() {
    let step = steps(&[indoc! {"
        on_call = { function = 'cpg_join' }
        kill = 1"}]);
    let shell = with_scenario(&[
        THREE,
        indoc! {"
            [[program]]
            command = 'true'
        "},
        &step,
        NO_CONNECTION,
    ]);
    assert_fails(&run_scenario(&shell, &[]), 123, "it was called 0 times");
    let unconnected = with_scenario(&[
        THREE,
        indoc! {"
            [[program]]
            command = 'true'
        "},
    ]);
    assert_fails(
        &run_scenario(&unconnected, &[]),
        123,
        "connects to corosync",
    );
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn limit_of_queued_events_is_named() {
    let program = indoc! {"
        [[program]]
        command = ['./service', 'flood']
    "};
    let history = [
        indoc! {"
            at = '5s'
            signal = { node = 2, signal = 'STOP' }"},
        indoc! {"
            after = '20s'
            signal = { node = 2, signal = 'CONT' }"},
    ];
    let shell = with_scenario(&[THREE, program, &steps(&history)]);
    let limit = "node 2 closed a connection to cpg at 1";
    assert_fails(&run_scenario(&shell, &[]), 125, limit);
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn seed_repeats_log_output_and_random_numbers() {
    let head = indoc! {"
        date = 2030-01-31T12:00:00Z
        random = 'seeded'
        invariant = 'true'
        eventually = 'true'
    "};
    let helper = indoc! {"
        restart_after = '1s'
        [[program]]
        command = 'date -u +%F; head -c 8 /dev/urandom | od -An -tx8'
    "};
    let history = [
        "power_off = [1, 2]",
        indoc! {"
            after = '1s'
            power_on = [1, 2]"},
        "kill = 3",
        "partition = [[1]]",
    ];
    let shell = with_scenario(&[head, SERVICE, helper, &steps(&history)]);
    let run = |seed| {
        (
            printed(&run_scenario(&shell, &["--seed", seed, "--log", "log"])),
            shell.read("log"),
        )
    };
    let first = run("1");
    assert!(first.0.contains("date: 2030-01-31"), "{}", first.0);
    let numbers = first
        .0
        .lines()
        .filter_map(|line| line.split_once("date:  "));
    assert_eq!(
        BTreeSet::from_iter(numbers.map(|(_, number)| number)).len(),
        5,
        "{}",
        first.0
    );
    for _ in 0..quorate_testkit::random::rounds(50) {
        assert_eq!(run("1"), first);
    }
    assert_ne!(run("2"), first);
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn errors_name_line_and_cause() {
    for (more, message) in [
        (
            "nodes = [1, 4]\n",
            "s.toml:5:9: nodes: node 4 is not in the cluster",
        ),
        ("nodes = 'some'\n", "s.toml:5:9: nodes: expected \"all\""),
        (
            "restart_after = '0s'\n",
            "s.toml:5:17: restart_after: expected a time of at least 1ms",
        ),
        (
            indoc! {"
                [[program]]
                command = []
            "},
            "s.toml:6:11: command: expected a shell command",
        ),
        (
            indoc! {"
                [[program]]
                command = 'exec ./service'
            "},
            "s.toml:5:1: program: node 1 has another program 'service'",
        ),
        (
            indoc! {"
                [[step]]
                signal = { node = 1, signal = 'HUP' }
            "},
            "s.toml:6:31: signal: expected \"KILL\"",
        ),
        (
            indoc! {"
                [[step]]
                start_program = { node = 1, program = 'x' }
            "},
            "s.toml:5: node 1 has no program 'x'; expected service",
        ),
        (
            indoc! {"
                [[step]]
                power_on = 1
            "},
            "s.toml:6:12: power_on: node 1 is up at this point",
        ),
    ] {
        assert_fails(
            &run_scenario(&with_scenario(&[SERVICE, more]), &[]),
            64,
            message,
        );
    }
    assert_fails(
        &run_scenario(&with_scenario(&["date = 'soon'\n", SERVICE]), &[]),
        64,
        "s.toml:1:8: date: expected a date",
    );
    let missing = with_scenario(&[
        THREE,
        indoc! {"
            [[program]]
            command = ['./missing']
        "},
    ]);
    assert_fails(&run_scenario(&missing, &[]), 127, "missing: ended with 127");
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn ctl_acts_on_served_programs() {
    let shell = with_scenario(&[SERVICE]);
    let (name, owner) = (
        format!("programs-{}", std::process::id()),
        std::process::id().to_string(),
    );
    let serve = [
        "serve",
        "--detach",
        "--pace",
        "manual",
        "--scenario",
        "s.toml",
        "--name",
        &name,
        "--owner",
        &owner,
    ];
    printed(&shell.quorate(&serve));
    let ctl = |words: &str| {
        shell.quorate(&Vec::from_iter(
            ["ctl", "--name", &name].into_iter().chain(words.split(' ')),
        ))
    };
    for (words, expected) in [
        ("wait", &[1, 2, 3][..]),
        ("power-off 1", &[2, 3]),
        ("signal KILL 2 service", &[3]),
        ("power-on 1", &[1, 3]),
        ("start-program node2", &[1, 2, 3]),
        ("signal term 3", &[1, 2]),
    ] {
        printed(&ctl(words));
        printed(&ctl("wait"));
        let status: serde_json::Value =
            serde_json::from_str(&printed(&ctl("status --json"))).expect("JSON");
        let connections = status["connections"].as_array().expect("a list").iter();
        let nodes =
            BTreeSet::from_iter(connections.filter_map(|connection| connection["node"].as_u64()));
        assert_eq!(Vec::from_iter(nodes), expected, "{words}");
    }
    assert_fails(
        &ctl("signal KILL 1 other"),
        64,
        "node 1 has no program 'other'",
    );
    printed(&ctl("kill 1"));
    printed(&ctl("wait"));
    assert!(!printed(&ctl("status")).contains("exits successfully"));
    printed(&ctl("stop"));
}
