//! Ordinary correct programs pass, and the log has the calls that were refused to them.

use indoc::{formatdoc, indoc};

use super::{SEEDED, inputs};

const COMPILE: &str = "cc client.c -lcpg -lquorum -o client";

const NEEDS: &str = "cc corosync-quorumtool corosync/cpg.h";

#[quorate_testkit::test(NEEDS)]
fn daemon_that_exits_without_corosync_survives_slow_start() {
    let shell = inputs(COMPILE);
    let scenario = indoc! {"
        stalls = true
        cluster.nodes = 3
        step = [{ restart = 1 }]
                program = [{ command = './client serve', restart_after = '1s' }]"};
    shell.write("s.toml", scenario);
    let script = "for seed in {1..19}; do quorate run -q --scenario s.toml --seed $seed --log log; cat log; done";
    shell.expect(
        script,
        0,
        &[r#""function":"cpg_initialize","error":"CS_ERR_TRY_AGAIN""#],
    );
    shell.write("s.toml", scenario.replace("serve", "fail"));
    shell.expect("quorate run -q --scenario s.toml", 1, &["ended with 1"]);
}

#[quorate_testkit::test(NEEDS)]
fn loop_without_pause_lets_time_pass_and_repeats() {
    let shell = inputs(&format!(
        "{COMPILE}; quorate export sdk; cc sdk_poll.c -Isdk/include -Lsdk/lib -lncssdk -o sdk_poll"
    ));
    shell.write(
        "loss.toml",
        indoc! {"
            cluster.nodes = 3
            expect.exit_code = 0
            step = [{ at = '1s', leave = [2, 3] }]"},
    );
    for (scenario, program) in [
        ("loss", "./client poll"),
        (
            "loss",
            "sh -c 'while corosync-quorumtool -s > /dev/null; do n=$((n+1)); done; echo $n'",
        ),
        ("loss", "./sdk_poll"),
        ("loss", "./sdk_poll lock"),
        ("outage", "./client reconnect"),
    ] {
        let run = |schedule| {
            let script = format!(
                "echo '{schedule}' | cat - {scenario}.toml > s.toml
                quorate run -q --scenario s.toml -- {program}"
            );
            let output = shell.expect(&script, 0, &[]);
            assert_eq!(output.lines().count(), 1, "{output}");
            output
        };
        run("");
        assert_eq!(run(SEEDED), run(SEEDED));
    }
}

#[quorate_testkit::test(NEEDS)]
fn cut_is_refused_only_while_node_between_runs() {
    let shell = inputs("");
    let cut = "{ leave = [4, 5] }, { cut = { from = 3, to = [1, 2] }, expect.quorate = false }";
    for (more, status, message) in [
        (
            "{ heal = true }, { up = 4, expect.members = [1, 2, 3, 4] }",
            0,
            "",
        ),
        (
            "{ kill = [1, 2] }, { up = [4, 5], expect.members = [3, 4, 5] }",
            0,
            "",
        ),
        (
            "{ cut = { from = 4, to = [1, 2] } }, { up = 4, expect = { node = 3, members = [3, 4] } }",
            0,
            "",
        ),
        ("{ up = 4 }", 125, "both reach node 4; use --real"),
    ] {
        shell.write(
            "s.toml",
            formatdoc! {"
                cluster.nodes = 5
                step = [{cut}, {more}]"},
        );
        shell.expect("quorate run -q --scenario s.toml", status, &[message]);
    }
}

/// The program outlasts the scenario by more than the 5 s after which a run is examined.
#[quorate_testkit::test(NEEDS)]
fn slow_run_is_not_called_endless() {
    let shell = inputs("");
    shell.write(
        "s.toml",
        indoc! {"
            settle = '1ms'
            cluster.nodes = 1
            expect.allow = ['no-connection']
            step = [{ heal = true }]"},
    );
    assert_eq!(
        shell.expect(
            "quorate run -q --pace real --scenario s.toml -- sleep 6",
            0,
            &[]
        ),
        ""
    );
}

/// The program's own count is the judge.
#[quorate_testkit::test(NEEDS)]
fn refused_calls_are_logged_and_folded() {
    let shell = inputs(COMPILE);
    shell.write(
        "busy.toml",
        indoc! {"
            cluster.nodes = 3
            step = [{ at = '1s', flow_control = { node = 1, for = '3s' } }]"},
    );
    for libraries in ["installed", "quorate"] {
        for (scenario, mode, refusal) in [
            (
                "outage",
                "retry",
                "cpg_initialize, which is refused with CS_ERR_LIBRARY",
            ),
            (
                "busy",
                "send",
                "cpg_mcast_joined, which is refused with CS_ERR_TRY_AGAIN",
            ),
        ] {
            let script = format!(
                "quorate run -q --libraries {libraries} --scenario {scenario}.toml --log log -- ./client {mode}"
            );
            let count = shell.expect(&script, 0, &[]);
            assert_eq!(
                count.trim().parse(),
                Ok(shell.read("log").matches("call_refused").count())
            );
            for draw in ["--width 200", "--html page; cat page"] {
                let timeline = shell.expect(
                    &format!("quorate timeline log {draw}"),
                    0,
                    &[" times until "],
                );
                assert_eq!(timeline.matches(refusal).count(), 1, "{timeline}");
            }
        }
    }
}

#[quorate_testkit::test(NEEDS)]
fn counter_that_is_not_simulated_causes_warning() {
    let shell = inputs("");
    let run = |keys| {
        shell.expect(
            &format!("quorate run -q -- corosync-cmapctl -m stats {keys}"),
            0,
            &["stats.srp"],
        )
    };
    assert!(run("-g stats.srp.mtt_rx_token").contains("answers 0; pass --real"));
    assert!(!run("-g stats.srp.mcast_tx").contains("warning"));
    assert!(!run("").contains("warning"));
}
