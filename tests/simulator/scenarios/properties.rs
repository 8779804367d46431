//! `invariant` and `eventually`.

use indoc::indoc;
use quorate_testkit::command::{errors, printed};

use super::service::{
    SERVICE, THREE, assert_fails, life_of, run_scenario, script, steps, with_scenario,
};

const UNTESTED: &str = "expect.allow = ['untested']\n";

#[quorate_testkit::test("cc corosync/cpg.h")]
fn invariant_runs_after_each_step_and_between() {
    let history = steps(&[
        indoc! {"
            at = '20s'
            partition = [[1]]"},
        indoc! {"
            at = '50s'
            heal = true"},
    ]);
    let shell = with_scenario(&["date = '1970-01-01'\n", SERVICE, &history]);
    let moments = |seed| {
        printed(&run_scenario(
            &shell,
            &[
                "--seed",
                seed,
                "--invariant",
                "date +%s.%N >> $QUORATE_SHARED_DIR/moments",
            ],
        ));
        let moments = shell.read("kept/shared/moments");
        Vec::from_iter(
            moments
                .lines()
                .map(|line| line.parse::<f64>().expect("a time")),
        )
    };
    let first = moments("1");
    // Each process of the service has moved the date on by a microsecond.
    let has = |step: f64| first.iter().any(|at| (step..step + 0.000_1).contains(at));
    assert!(has(20.0) && has(50.0), "{first:?}");
    assert!(first.iter().any(|at| 20.0 < *at && *at < 50.0), "{first:?}");
    assert!(first.last() > Some(&50.0), "{first:?}");
    assert_eq!(moments("1"), first);
    assert_ne!(moments("2"), first);
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn invariant_is_not_retried_and_ends_run() {
    let invariant = "invariant = ['true', 'cd $QUORATE_SHARED_DIR; test -e once || { touch once; echo why; false; }']\n";
    let shell = with_scenario(&[
        invariant,
        SERVICE,
        &steps(&[
            indoc! {"
                at = '1s'
                heal = true"},
            "kill = 1",
        ]),
    ]);
    let output = run_scenario(&shell, &["--log", "log", "--tap", "tap"]);
    assert_fails(&output, 123, "s.toml:1: invariant cd $QUORATE_SHARED_DIR;");
    assert_fails(&output, 123, "it ended with 1\nwhy\n");
    assert!(shell.read("log").contains(r#""output":"why\n""#));
    assert_eq!(shell.read("tap").matches("not ok").count(), 1);
    assert_eq!(life_of(&shell, 1), "start");
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn shared_log_equals_event_log() {
    let shell = with_scenario(&["share_log = true\n", SERVICE, &steps(&["pause = 2"])]);
    let property = r#"grep -q '"event":"resumed"' $QUORATE_SHARED_DIR/log.jsonl"#;
    printed(&run_scenario(
        &shell,
        &["--log", "log", "--eventually", property],
    ));
    let shared = shell.read("kept/shared/log.jsonl");
    assert_eq!(shared, shell.read("log"));
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn invariant_that_hangs_fails() {
    let shell = with_scenario(&[SERVICE]);
    printed(&run_scenario(&shell, &["--invariant", "sleep 1"]));
    assert_fails(
        &run_scenario(&shell, &["--invariant", "sleep 3600"]),
        123,
        "it was still running after 10s",
    );
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn properties_share_launcher_but_no_variables_or_output() {
    let shell = with_scenario(&[SERVICE]);
    let record = "echo $PPID $QUORATE_NODE $(hostname) | tee -a $QUORATE_SHARED_DIR/runs";
    let output = run_scenario(
        &shell,
        &["--progress", record, "--eventually", "echo own; false"],
    );
    assert_fails(&output, 123, "was whole again\nown\n");
    let runs = shell.read("kept/shared/runs");
    let (launcher, _) = runs.split_once(' ').expect("the property has run");
    let expected = [1, 2, 3].map(|node| format!("{launcher} {node} node{node}\n"));
    assert_eq!(runs, expected.concat());
}

/// The command computes for longer than the scheduler awaits its exit without examining it.
#[quorate_testkit::test("cc corosync/cpg.h")]
fn invariant_of_one_slow_process_sees_one_moment() {
    let counter = script("i=0; while sleep 1; do i=$((i + 1)); echo $i > count; done");
    let shell = with_scenario(&[
        &counter,
        &steps(&[indoc! {"
            at = '5s'
            heal = true"}]),
    ]);
    let compute = "i=0; while test $i -lt 20000; do i=$((i + 1)); done";
    let invariant = format!("read a < count; {compute}; read b < count; test x$a = x$b");
    printed(&run_scenario(&shell, &["--invariant", &invariant]));
    let fails_late = format!("{compute}; false");
    assert_fails(
        &run_scenario(&shell, &["--invariant", &fails_late]),
        123,
        "it ended with 1",
    );
}

/// With a semicolon, a command needs the shell.
#[quorate_testkit::test("cc corosync/cpg.h")]
fn simple_command_runs_as_with_shell() {
    let shell = with_scenario(&[SERVICE]);
    let output_of = |command: &str| {
        let output = run_scenario(&shell, &["--invariant", command]);
        assert_eq!(output.status.code(), Some(123), "{output:?}");
        let errors = errors(&output);
        let (_, printed) = errors.split_once("it ended with").expect("it has failed");
        printed.to_owned()
    };
    for command in [
        "printenv PWD QUORATE_NODE_DIR missing",
        r#"ls -d "$QUORATE_SHARED_DIR/."'/' "no $QUORATE_NODE""#,
        "missing argument",
        "./s.toml",
    ] {
        assert_eq!(output_of(command), output_of(&format!("{command};")));
    }
    assert!(output_of("sh -c 'kill -SEGV $$'").starts_with(" 139 (SIGSEGV)"));
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn invariant_applies_to_main_program_and_to_none() {
    let shell = with_scenario(&[]);
    let absent = "! test -e $QUORATE_SHARED_DIR/bad";
    let run =
        |script| shell.quorate(&["run", "-q", "--invariant", absent, "--", "sh", "-c", script]);
    printed(&run("true"));
    assert_fails(
        &run("touch $QUORATE_SHARED_DIR/bad"),
        123,
        "invariant ! test -e",
    );
    let shell = with_scenario(&[THREE, &steps(&["kill = 1", "up = 1"])]);
    printed(&run_scenario(
        &shell,
        &["--invariant", "true", "--eventually", "quorate status"],
    ));
    assert_fails(
        &run_scenario(&shell, &["--invariant", "quorate status"]),
        123,
        "invariant quorate status",
    );
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn eventually_follows_repair_of_everything() {
    let history = [
        "fault_on = 'busy'",
        "power_off = 1",
        "signal = { node = 2, signal = 'STOP' }",
        "pause = 2",
        "signal = { node = 3, signal = 'TERM' }",
        "link_down = { node = 2, link = 0 }",
        "partition = [[3]]",
    ];
    let fault = indoc! {"
        [[fault]]
        name = 'busy'
        on = false
        function = 'cpg_join'
        error = 'CS_ERR_TRY_AGAIN'
    "};
    let shell = with_scenario(&[UNTESTED, SERVICE, fault, &steps(&history)]);
    let all = "test $(tail -qn 1 kept/node?/life | grep -c 'members 3') = 3";
    printed(&run_scenario(
        &shell,
        &["--eventually", all, "--eventually", "quorate status"],
    ));
    assert_eq!(
        [1, 2, 3].map(|node| life_of(&shell, node)),
        ["start start", "start", "start start"]
    );
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn progress_holds_on_quorate_nodes_before_healing() {
    let history = [
        "fault_on = 'busy'",
        "signal = { node = 1, signal = 'TERM' }",
        "signal = { node = 2, signal = 'STOP' }",
        "power_off = 5",
        "pause = 6",
        "partition = [[7]]",
    ];
    let fault = indoc! {"
        [[fault]]
        name = 'busy'
        on = false
        function = 'cpg_join'
        error = 'CS_ERR_TRY_AGAIN'
    "};
    let shell = with_scenario(&[
        UNTESTED,
        &SERVICE.replace('3', "7"),
        fault,
        &steps(&history),
    ]);
    let members = |count| format!("tail -n 1 $QUORATE_NODE_DIR/life | grep 'members {count}'");
    let progress = members(4) + " && echo $QUORATE_NODE >> $QUORATE_SHARED_DIR/held";
    printed(&run_scenario(
        &shell,
        &[
            "--progress",
            &progress,
            "--eventually",
            &members(7),
            "--all-nodes",
        ],
    ));
    assert_eq!(shell.read("kept/shared/held"), "1\n2\n3\n4\n");
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn progress_fails_where_healing_would_hide_it() {
    let shell = with_scenario(&[SERVICE, &steps(&["power_off = 1"])]);
    let all = "tail -n 1 $QUORATE_NODE_DIR/life | grep 'members 3'";
    printed(&run_scenario(&shell, &["--eventually", all]));
    let output = run_scenario(&shell, &["--progress", all, "--within", "20s"]);
    assert_fails(&output, 123, "node 2: progress tail");
    assert_fails(&output, 123, "20s after the faults had ended");
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn progress_without_quorate_node_is_not_examined() {
    // Node 3 is then quorate, in a ring with node 1, which is not.
    let disagreement = [
        "set_expected = { node = 1, votes = 5 }",
        "power_off = [2, 3]",
        "power_on = 3",
    ];
    for history in [&["power_off = [1, 2]"][..], &disagreement] {
        let shell = with_scenario(&["progress = 'false'\n", SERVICE, &steps(history)]);
        assert_fails(
            &run_scenario(&shell, &[]),
            125,
            "no verdict: s.toml:1: progress false: none of its nodes was quorate",
        );
    }
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn phase_file_has_name_and_date() {
    let copy = "cat $QUORATE_PHASE_FILE >> $QUORATE_SHARED_DIR/phases";
    let program = script(&format!("{copy}; exec sleep 999"));
    let shell = with_scenario(&[
        "date = '1970-01-02'\n",
        &program,
        &steps(&[indoc! {"
            at = '100s'
            power_off = [2]"}]),
    ]);
    let slow = format!("test $QUORATE_NODE = 1 || {{ {copy}; sleep 7; }}");
    printed(&run_scenario(
        &shell,
        &["--progress", &slow, "--eventually", copy],
    ));
    let text = shell.read("kept/shared/phases");
    let phases = text.lines().filter_map(|line| line.split_once(' '));
    let phases = Vec::from_iter(phases.map(|(name, date)| {
        (
            name,
            date.parse::<f64>().expect("a date is a number") - 86_400.0,
        )
    }));
    let [
        ("steps", steps),
        ("progress", progress),
        ("eventually", eventually),
    ] = phases[..]
    else {
        panic!("{text}");
    };
    assert!(
        steps < 10.0 && (100.0..120.0).contains(&progress) && eventually >= progress + 7.0,
        "{text}"
    );
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn client_need_not_connect() {
    let program = indoc! {"
        [[program]]
        command = 'sleep 999'
    "};
    assert_fails(
        &run_scenario(&with_scenario(&[THREE, program]), &[]),
        123,
        "connects to corosync",
    );
    let output = run_scenario(&with_scenario(&[THREE, program, "client = true\n"]), &[]);
    assert!(
        output.status.success() && !errors(&output).contains("warning"),
        "{output:?}"
    );
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn eventually_fails_after_within() {
    let late = indoc! {"
        [[program]]
        nodes = 1
        command = 'sleep 40; touch $QUORATE_SHARED_DIR/done'
    "};
    let shell = with_scenario(&[
        "eventually = 'ls $QUORATE_SHARED_DIR/done'\n",
        SERVICE,
        late,
    ]);
    printed(&run_scenario(&shell, &[]));
    let output = run_scenario(&shell, &["--within", "30s"]);
    assert_fails(
        &output,
        123,
        "it ended with 2, 30s after the cluster was whole again\nls: ",
    );
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn eventually_is_tried_and_ends_run_when_programs_have_settled() {
    let program = script("touch up; sleep 30; rm up; sleep 1000; exit 3");
    for history in [&[][..], &["kill = 2"]] {
        let shell = with_scenario(&[&program, &steps(history)]);
        printed(&run_scenario(&shell, &["--eventually", "test -e up"]));
    }
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn eventually_gets_programs_that_end_late_or_never_had_power() {
    let slow = "trap 'rm up; for i in $(seq 12); do sleep 1; done; exit' TERM; touch up; while :; do sleep 1; done";
    for (program, history) in [
        (slow, steps(&["signal = { node = 1, signal = 'TERM' }"])),
        (
            "touch up; exec sleep 1000",
            steps(&["up = 1"])
                + indoc! {"
                    [[setup]]
                    power_off = 1
                "},
        ),
    ] {
        let shell = with_scenario(&[&script(program), &history]);
        printed(&run_scenario(&shell, &["--eventually", "test -e up"]));
    }
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn arguments_are_validated() {
    let shell = with_scenario(&[SERVICE]);
    assert_fails(
        &run_scenario(&shell, &["--within", "1s"]),
        64,
        "--within: requires --eventually",
    );
    assert_fails(
        &run_scenario(&shell, &["--invariant", ""]),
        64,
        "expected a shell command",
    );
    let serve = with_scenario(&["invariant = 'true'\n", SERVICE]).quorate(&[
        "serve",
        "--scenario",
        "s.toml",
    ]);
    assert_fails(&serve, 64, "only 'quorate run' and 'quorate search'");
}
