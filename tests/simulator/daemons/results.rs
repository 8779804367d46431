//! What a result says first, and what it warns of.

use indoc::{formatdoc, indoc};

use super::inputs;

const RUN: &str = "ulimit -c 0; quorate run -q --timeout 300 --scenario";

/// The lines of the result, without the program's syslog.
fn result(output: &str) -> Vec<&str> {
    output
        .lines()
        .filter(|line| !line.contains(" syslog: "))
        .collect()
}

#[quorate_testkit::test("cc corosync/votequorum.h")]
fn crash_precedes_missing_callbacks() {
    let shell = inputs();
    for (program, event) in [("service", "nodelist"), ("member", "epoch")] {
        shell.write(
            "callbacks.toml",
            shell.read("callbacks.toml").replace("nodelist", event),
        );
        let start = format!("./start.sh preload ./{program} detaches");
        shell.expect(&start, 0, &["2 members"]);
        let output = shell.expect(&format!("{start} -b loss"), 123, &["expectation failed"]);
        assert!(
            result(&output)[0].contains("ended with 134 (SIGABRT)"),
            "{output}"
        );
        let run = format!("{RUN} callbacks.toml --stop-at-end --tap - -- ./{program} detaches");
        shell.expect(&run, 0, &[]);
        let first = format!("not ok 1 - node 1: ./{program}: exits successfully");
        shell.expect(&format!("{run} -b loss"), 123, &[&first]);
    }
}

#[quorate_testkit::test("cc corosync/votequorum.h")]
fn missing_program_fails_no_check() {
    let shell = inputs();
    for way in ["after_dashes", "all_nodes", "on", "main", "program"] {
        for (program, status, cause) in [
            ("member", 127, "write ./member"),
            ("./service.c", 126, "Permission denied"),
        ] {
            let output = shell.expect(&format!("./start.sh {way} {program}"), status, &[cause]);
            assert_eq!(result(&output).len(), 2, "{way}: {output}");
        }
    }
}

#[quorate_testkit::test("cc corosync/votequorum.h")]
fn daemon_that_fails_at_start_has_its_status() {
    let shell = inputs();
    for options in ["--stop-at-end", "--node all"] {
        let script = format!("{RUN} heal.toml {options} -- ./service detaches -b start");
        shell.expect(&script, 3, &["ended with 3"]);
    }
}

#[quorate_testkit::test("cc corosync/votequorum.h")]
fn helpers_neither_fail_program_nor_keep_it_alive() {
    let shell = inputs();
    for (script, status, text) in [
        (
            "(sleep 1; exit 9) & ./service detaches",
            0,
            "counts as a helper",
        ),
        (
            "(trap 'exit 1' TERM; sleep 1000 & wait) & ./service detaches",
            0,
            "counts as a helper",
        ),
        (
            "sleep 1000 & ./service detaches -b quit",
            123,
            "ran without it",
        ),
        ("sleep 1000 & ./service detaches -b loss", 134, "SIGABRT"),
        (
            "sleep 1000 & ./service detaches -b error",
            3,
            "ended with 3",
        ),
        (
            "./service detaches -b error; sleep 1000",
            123,
            "in the background: exits successfully: it ended with 3",
        ),
    ] {
        shell.write("helpers.sh", script);
        shell.expect(
            &format!("{RUN} heal.toml --stop-at-end -- sh helpers.sh"),
            status,
            &[text],
        );
    }
    shell.write("s.toml", "cluster.nodes = 3");
    let script = "./service foreground & sleep 1; kill -9 $!";
    shell.expect(
        &format!("{RUN} s.toml --stop-at-end -- sh -c '{script}'"),
        0,
        &[],
    );
}

#[quorate_testkit::test("cc corosync/votequorum.h")]
fn main_program_is_judged_through_power_cuts() {
    let shell = inputs();
    let run = format!("{RUN} loss.toml --stop-at-end -- ./service detaches");
    for step in ["power_off = 1", "power_on = 1"] {
        shell.write(
            "loss.toml",
            formatdoc! {"
                {}[[step]]
                {step}
            ", shell.read("loss.toml")},
        );
        shell.expect(&run, 0, &[]);
        shell.expect(&format!("{run} -b loss"), 134, &[]);
    }
}

#[quorate_testkit::test("cc corosync/votequorum.h")]
fn daemon_that_is_not_followed_is_untested() {
    let shell = inputs();
    for keys in ["", "expect.exit_code = 0\n"] {
        shell.write(
            "s.toml",
            formatdoc! {"
                {keys}expect.allow = ['unread-events']
                {}", shell.read("heal.toml")},
        );
        shell.expect(
            &format!("{RUN} s.toml -- ./service connects-first"),
            125,
            &["pass --stop-at-end"],
        );
        let script = format!("{RUN} s.toml -- sh -c 'sleep 1000 & quorate status > /dev/null'");
        assert_eq!(shell.expect(&script, 0, &[]), "");
    }
}

#[quorate_testkit::test("cc corosync/votequorum.h")]
fn search_of_ended_program_fails_without_property_or_fault() {
    let shell = inputs();
    shell.write(
        "slow.toml",
        indoc! {"
            cluster.nodes = 3
            expect.exit_code = 0
            fault = [{ delay = '1us', nth = 2, function = 'votequorum_getinfo' }]"},
    );
    // A seeded search would aim its steps at the calls of the short program.
    shell.write(
        "ends.toml",
        "schedule = 'plain'\ncluster.nodes = 3\nexpect.exit_code = 0",
    );
    let search = "quorate search --seed 1 --runs 2 --steps 2 --timeout 300 --operations partition";
    for program in ["quorate status", "sh -c 'sleep 1000 & quorate status'"] {
        shell.expect(
            &format!("{search} --scenario ends.toml --junit r.xml -- {program}"),
            125,
            &["tested nothing"],
        );
        assert!(shell.read("r.xml").contains("failures=\"1\""));
        for options in [
            "ends.toml --invariant true",
            "ends.toml --eventually true",
            "slow.toml",
        ] {
            shell.expect(
                &format!("{search} --scenario {options} -- {program}"),
                0,
                &[],
            );
        }
    }
}

#[quorate_testkit::test]
fn search_has_no_verdict_if_named_disk_error_hits_nothing() {
    let shell = inputs();
    for (directory, operations, allowed, status) in [
        ("$QUORATE_NODE_DIR", "disk_error", "", 0),
        (".", "disk_error", "", 125),
        (".", "kill,disk_error", "", 125),
        (".", "disk_error", "'untested'", 0),
        (".", "all", "", 0),
    ] {
        let scenario = formatdoc! {"
            cluster.nodes = 1
            program = [{{ command = 'while :; do echo x >> {directory}/file; sleep 1; done' }}]
            expect.allow = ['no-connection', {allowed}]"};
        shell.write("s.toml", scenario);
        let search = "quorate search --seed 1 --runs 4 --timeout 300 --scenario s.toml";
        let shown = shell.expect(&format!("{search} --operations {operations}"), status, &[]);
        assert_eq!(shown.contains("failed no call"), status != 0, "{shown}");
    }
}

#[quorate_testkit::test("cc corosync/votequorum.h")]
fn evicted_program_fails_once_node_has_quorum() {
    let shell = inputs();
    let heal = shell.read("heal.toml");
    shell.write("cut.toml", heal.replace("heal = true", "kill = 3"));
    shell.write(
        "allowed.toml",
        formatdoc! {"
            expect.allow = ['lost-connection']
            {heal}"},
    );
    for (scenario, bug, fails) in [
        ("heal", "evicted", true),
        ("heal", "none", false),
        ("cut", "evicted", false),
        ("allowed", "evicted", false),
    ] {
        for options in ["--stop-at-end", "--node all"] {
            let script = format!("{RUN} {scenario}.toml {options} -- ./member detaches -b {bug}");
            let output = shell.expect(&script, if fails { 123 } else { 0 }, &[]);
            assert_eq!(
                output.contains("has not registered again"),
                fails,
                "{script}: {output}"
            );
        }
    }
}
