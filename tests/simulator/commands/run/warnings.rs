//! A run that has not examined something fails or warns, and never looks like one that has.

fn with_scenario(text: &str) -> Shell {
    let shell = Shell::new("unexamined");
    shell.write(
        "s.toml",
        formatdoc! {"
            cluster.nodes = 3
            {text}
        "},
    );
    shell
}

use indoc::{formatdoc, indoc};
use quorate_testkit::Shell;

#[quorate_testkit::test("prove")]
fn missing_program_fails_in_spite_of_restart() {
    for (command, status) in [
        ("'./missing'", 127),
        ("['./missing']", 127),
        ("['./s.toml']", 126),
    ] {
        for rest in [
            indoc! {"
                step = [{ kill = 3 }]
                expect.allow = ['restart']"},
            indoc! {"
                setup = [{ kill = [1, 2, 3] }]
                step = [{ up = [1, 2, 3] }]"},
            "step = [{ at = '0s', power_off = [1, 2, 3] }]",
        ] {
            let shell = with_scenario(&formatdoc! {"
                program = [{{ command = {command}, restart_after = '1s' }}]
                {rest}"});
            shell.expect(
                "quorate run -q --scenario s.toml",
                status,
                &[&format!("ended with {status}")],
            );
        }
    }
}

/// Signals quorate, the parent of its `quorate launch`, and exits with 0 at that signal.
const INTERRUPTS: &str = r#"sh -c 'sleep 1000 & trap "exit 0" TERM; quorate status; sleep 1
    kill $(cut -d " " -f 4 /proc/$PPID/stat); wait'"#;

#[quorate_testkit::test("prove")]
fn signal_before_expectations_fails() {
    for (scenario, options, reason) in [
        (
            "step = [{ after = '100s', expect.quorate = false }]",
            "",
            "1 step was not reached",
        ),
        (
            "step = [{ check = 'false', within = '100s', at = '0s' }]",
            "",
            "the last step was not completed",
        ),
        ("eventually = 'false'", "", "eventually had not held"),
    ] {
        let run = format!(
            "quorate run -q --pace real --scenario s.toml --tap tap {options} -- {INTERRUPTS}"
        );
        let shell = with_scenario(scenario);
        shell.expect(
            &run,
            143,
            &["the run is incomplete: SIGTERM has ended it", reason],
        );
        assert!(shell.read("tap").contains("\nnot ok "), "{scenario}");
    }
}

#[quorate_testkit::test("prove")]
fn signal_after_expectations_leaves_status_to_program() {
    let shell = with_scenario("step = [{ at = '0s', expect.quorate = true }]");
    for options in ["", "--scenario s.toml"] {
        let text = shell.expect(
            &format!("quorate run -q --pace real {options} -- {INTERRUPTS}"),
            0,
            &[],
        );
        assert!(!text.contains("quorate: "), "{text}");
    }
}

#[quorate_testkit::test("prove")]
fn empty_check_is_refused() {
    for check in ["''", "' '", "\"\"\"\n# later\n\"\"\""] {
        let shell = with_scenario(&formatdoc! {"
            [[step]]
            check = {check}"});
        shell.expect(
            "quorate run --scenario s.toml",
            64,
            &["s.toml:3:9: check: is empty"],
        );
        shell.expect(
            "quorate search --eventually ' ' -- true",
            64,
            &["--eventually"],
        );
    }
}

#[quorate_testkit::test("prove")]
fn unexamined_parts_are_skipped() {
    let daemon = "quorate status; mkdir $QUORATE_SHARED_DIR/pid || exit 0; exec sleep 1000";
    let run = "run -q --scenario s.toml";
    for (scenario, command, warning) in [
        (
            "step = [{ kill = [1, 2, 3] }, { expect.quorate = true }]",
            run,
            "s.toml:2: expect quorate: it applies to no node",
        ),
        (
            "expect.exit_code = 3",
            run,
            "exit_code = 3: no program has run",
        ),
        (
            &formatdoc! {"
                program = [{{ command = '{daemon}' }}]
                step = [{{ heal = true }}]
                expect.allow = ['lost-connection']"},
            run,
            "it ended with 0 before the first step",
        ),
        (
            indoc! {"
                program = [{ command = 'quorate status' }]
                setup = [{ power_off = 3 }]"},
            run,
            "node 3: quorate: runs during the steps: it was never started",
        ),
        (
            "",
            "run -q --node all JUNIT -- sleep 1",
            "no program connected to corosync, so this run did not test any cluster behaviour",
        ),
        (
            "",
            "run -q JUNIT --on 2 -- true -- true",
            "no program connected to corosync, so this run did not test any cluster behaviour",
        ),
        (
            "",
            "search --runs 0 JUNIT -- quorate status",
            "random histories: none has run",
        ),
    ] {
        let shell = with_scenario(scenario);
        let command = command
            .replace("s.toml", "s.toml --tap tap JUNIT")
            .replace("JUNIT", "--junit xml");
        let is_untested = ["no node", "no program has run", "never started"]
            .iter()
            .any(|it| warning.contains(it));
        let (status, label) = if is_untested {
            (125, "no verdict: ")
        } else {
            (0, "warning: not examined: ")
        };
        shell.expect(&format!("quorate {command}"), status, &[label, warning]);
        let junit = shell.read("xml");
        assert_eq!(junit.contains("<failure"), is_untested, "{junit}");
        assert!(
            junit.contains("<skipped") && !junit.contains("skipped=\"0\""),
            "{junit}"
        );
        if command.contains("--tap") {
            shell.expect(
                "prove --exec cat --directives tap",
                is_untested.into(),
                &["# SKIP"],
            );
        }
    }
}

#[quorate_testkit::test("prove")]
fn complete_runs_do_not_warn() {
    let shell = with_scenario(indoc! {"
        step = [{ kill = 3 }]
        expect = { exit_code = 0, allow = ['no-connection'] }"});
    for command in [
        "run -q --node all -- quorate status",
        "run -q -- true",
        "run -q --scenario s.toml --node all -- sleep 1000",
        "search --runs 2 --scenario s.toml -- sleep 999999",
    ] {
        let text = shell.expect(&format!("quorate {command}"), 0, &[]);
        assert!(!text.contains("warning"), "{command}: {text}");
    }
}

#[quorate_testkit::test("prove")]
fn served_steps_that_are_not_reached_are_untested() {
    let shell = with_scenario(indoc! {"
        step = [{ after = '1m', kill = 3 },
        { expect.quorate = false }]"});
    let script = "mkfifo ready
        quorate serve -q --name late-$$ --owner $$ --pace manual --scenario s.toml > ready 2> served &
        read < ready; quorate ctl --name late-$$ stop || test $? = 125; wait $! || test $? = 125; cat served";
    let output = shell.expect(script, 0, &["no verdict"]);
    // Both the server and `ctl stop` print the verdict.
    let warning = "2 steps were not reached; the step at s.toml:2 is due at 60s";
    assert_eq!(output.matches(warning).count(), 2, "{output}");
}

#[quorate_testkit::test("prove")]
fn search_of_histories_without_program_has_no_verdict() {
    let shell = with_scenario("expect.exit_code = 0\nstep = [{ kill = 3 }]");
    let search = "quorate search --runs 3 --seed 1 --operations partition";
    shell.expect(
        &format!("{search} -- quorate status"),
        123,
        &["exit_code = 0"],
    );
    shell.expect(
        &format!("{search} --scenario s.toml -- quorate status"),
        125,
        &["tested nothing"],
    );
}

#[quorate_testkit::test("prove")]
fn failure_of_second_run_counts() {
    let shell = with_scenario("expect.allow = ['no-connection']");
    for (failure, status) in [("kill -SEGV $$", 139), ("exit 3", 3)] {
        let script = format!("ulimit -c 0; rm -rf once
            quorate run -q --scenario s.toml --check-determinism --junit xml -- sh -c 'mkdir once || {failure}'");
        shell.expect(&script, status, &["only the second run has failed"]);
        assert!(shell.read("xml").contains("<failure"));
    }
}
