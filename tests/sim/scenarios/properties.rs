//! `invariant` and `eventually`.

use quorate_testkit::command::{errors, printed};
use quorate_testkit::{Suite, add_tests};

use super::service::{Directory, SERVICE, THREE, assert_fails, requirements, script, steps};

pub(crate) fn run_all(suite: &mut Suite) {
    add_tests!(
        suite,
        &requirements(),
        [
            invariant_runs_after_each_step_and_between,
            invariant_is_not_retried_and_ends_run,
            invariant_that_hangs_fails,
            simple_command_runs_as_with_shell,
            invariant_applies_to_main_program_and_to_none,
            eventually_follows_repair_of_everything,
            eventually_fails_after_within,
            eventually_is_tried_and_ends_run_when_programs_have_settled,
            eventually_gets_programs_that_end_late_or_never_had_power,
            arguments_are_validated
        ]
    );
}

fn invariant_runs_after_each_step_and_between() {
    let history = steps(&["at = '20s'\npartition = [[1]]", "at = '50s'\nheal = true"]);
    let directory = Directory::new(&["date = '1970-01-01'\n", SERVICE, &history]);
    let moments = |seed| {
        printed(&directory.run(&[
            "--seed",
            seed,
            "--invariant",
            "date +%s.%N >> $QUORATE_SHARED_DIR/moments",
        ]));
        let moments = directory.read("kept/shared/moments");
        Vec::from_iter(
            moments
                .lines()
                .map(|line| line.parse::<f64>().expect("a time")),
        )
    };
    let first = moments("1");
    assert!(first.contains(&20.0) && first.contains(&50.0), "{first:?}");
    assert!(first.iter().any(|at| 20.0 < *at && *at < 50.0), "{first:?}");
    assert!(first.last() > Some(&50.0), "{first:?}");
    assert_eq!(moments("1"), first);
    assert_ne!(moments("2"), first);
}

fn invariant_is_not_retried_and_ends_run() {
    let invariant = "invariant = ['true', 'cd $QUORATE_SHARED_DIR; test -e once || { touch once; echo why; false; }']\n";
    let directory = Directory::new(&[
        invariant,
        SERVICE,
        &steps(&["at = '1s'\nheal = true", "kill = 1"]),
    ]);
    let output = directory.run(&["--log", "log", "--tap", "tap"]);
    assert_fails(&output, 123, "s.toml:1: invariant cd $QUORATE_SHARED_DIR;");
    assert_fails(&output, 123, "it ended with 1\nwhy\n");
    assert!(directory.read("log").contains(r#""output":"why\n""#));
    assert_eq!(directory.read("tap").matches("not ok").count(), 1);
    assert_eq!(directory.life(1), "start");
}

fn invariant_that_hangs_fails() {
    let directory = Directory::new(&[SERVICE]);
    printed(&directory.run(&["--invariant", "sleep 1"]));
    assert_fails(
        &directory.run(&["--invariant", "sleep 3600"]),
        123,
        "it was still running after 10s",
    );
}

/// With a semicolon, a command needs the shell.
fn simple_command_runs_as_with_shell() {
    let directory = Directory::new(&[SERVICE]);
    let output_of = |command: &str| {
        let output = directory.run(&["--invariant", command]);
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

fn invariant_applies_to_main_program_and_to_none() {
    let directory = Directory::new(&[]);
    let absent = "! test -e $QUORATE_SHARED_DIR/bad";
    let run =
        |script| directory.quorate(&["run", "-q", "--invariant", absent, "--", "sh", "-c", script]);
    printed(&run("true"));
    assert_fails(
        &run("touch $QUORATE_SHARED_DIR/bad"),
        123,
        "invariant ! test -e",
    );
    let directory = Directory::new(&[THREE, &steps(&["kill = 1", "up = 1"])]);
    printed(&directory.run(&["--invariant", "true", "--eventually", "quorate status"]));
    assert_fails(
        &directory.run(&["--invariant", "quorate status"]),
        123,
        "invariant quorate status",
    );
}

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
    let fault =
        "[[fault]]\nname = 'busy'\non = false\nfunction = 'cpg_join'\nerror = 'CS_ERR_TRY_AGAIN'\n";
    let directory = Directory::new(&[SERVICE, fault, &steps(&history)]);
    let all = "test $(tail -qn 1 kept/node?/life | grep -c 'members 3') = 3";
    printed(&directory.run(&["--eventually", all, "--eventually", "quorate status"]));
    assert_eq!(
        [1, 2, 3].map(|node| directory.life(node)),
        ["start start", "start", "start start"]
    );
}

fn eventually_fails_after_within() {
    let late = "[[program]]\nnodes = 1\ncommand = 'sleep 40; touch $QUORATE_SHARED_DIR/done'\n";
    let directory = Directory::new(&[
        "eventually = 'ls $QUORATE_SHARED_DIR/done'\n",
        SERVICE,
        late,
    ]);
    printed(&directory.run(&[]));
    let output = directory.run(&["--within", "30s"]);
    assert_fails(
        &output,
        123,
        "it ended with 2, 30s after the cluster was whole again\nls: ",
    );
}

fn eventually_is_tried_and_ends_run_when_programs_have_settled() {
    let program = script("touch up; sleep 30; rm up; sleep 1000; exit 3");
    for history in [&[][..], &["kill = 2"]] {
        let directory = Directory::new(&[&program, &steps(history)]);
        printed(&directory.run(&["--eventually", "test -e up"]));
    }
}

fn eventually_gets_programs_that_end_late_or_never_had_power() {
    let slow = "trap 'rm up; for i in $(seq 12); do sleep 1; done; exit' TERM; touch up; while :; do sleep 1; done";
    for (program, history) in [
        (slow, steps(&["signal = { node = 1, signal = 'TERM' }"])),
        (
            "touch up; exec sleep 1000",
            steps(&["up = 1"]) + "[[setup]]\npower_off = 1\n",
        ),
    ] {
        let directory = Directory::new(&[&script(program), &history]);
        printed(&directory.run(&["--eventually", "test -e up"]));
    }
}

fn arguments_are_validated() {
    let directory = Directory::new(&[SERVICE]);
    assert_fails(
        &directory.run(&["--within", "1s"]),
        64,
        "--within: requires --eventually",
    );
    assert_fails(
        &directory.run(&["--invariant", ""]),
        64,
        "expected a shell command",
    );
    let serve = Directory::new(&["invariant = 'true'\n", SERVICE]).quorate(&[
        "serve",
        "--scenario",
        "s.toml",
    ]);
    assert_fails(&serve, 64, "only 'quorate run' and 'quorate search'");
}
