//! Expected events: `received` and `received_exactly` in scenarios.

use std::fs;
use std::process::Output;

use indoc::indoc;
use quorate_testkit::command::{errors, printed, quorate};
use quorate_testkit::{CProgram, Library, Shell};

const NEEDS: &str = "dropin cc corosync-quorumtool corosync-cmapctl corosync/votequorum.h";

fn run_scenario(shell: &Shell, scenario: &str, more: &[&str]) -> Output {
    run_at_pace(shell, "idle", scenario, more)
}

fn run_at_pace(shell: &Shell, pace: &str, scenario: &str, more: &[&str]) -> Output {
    let file = shell.path("scenario.toml");
    fs::write(&file, scenario).expect("a file can be written");
    let paths = ["tap", "xml", "log"].map(|name| shell.path(name));
    let [tap, junit, log] = paths.each_ref().map(|path| path.to_str().expect("text"));
    let file = file.to_str().expect("text");
    let start = [
        "--quiet",
        "--pace",
        pace,
        "--stop-at-end",
        "--scenario",
        file,
    ];
    let files = ["--tap", tap, "--junit", junit, "--log", log];
    quorate(&[&start[..], &files, more].concat())
}

/// The command line of a program of `tests/dropin/votequorum` with a library.
fn program(name: &str, library: Library) -> [String; 3] {
    let program = CProgram::new(&format!("{name}-received"))
        .source(&format!("tests/dropin/votequorum/{name}.c"))
        .link("votequorum")
        .build();
    let directory = library.find().expect("it is there");
    let directory = format!("LD_LIBRARY_PATH={}", directory.display());
    ["env".to_owned(), directory, program.display().to_string()]
}

const HISTORY: &str = r#"
    [cluster]
    nodes = 3
    [[step]]
    pace = "idle"
    expect = { received_exactly = [
        { node = 1, service = "votequorum", event = "nodelist", members = [1, 2, 3], ring = "1.9" },
        { event = "quorum", quorate = true },
    ] }
    [[step]]
    pace = "idle"
    partition = [[1], [2, 3]]
    expect = { node = 1, quorate = false, received = [
        { event = "nodelist", members = [1] },
        { event = "quorum", quorate = false, members = [1], nodes = [1, 2, 3] },
    ] }
    [[step]]
    pace = "idle"
    heal = true
    expect = { node = 1, received = [{ event = "quorum", quorate = true }] }
    [expect]
    received = [{ event = "quorum", quorate = false }, { event = "quorum", quorate = true }]
"#;

#[quorate_testkit::test(NEEDS)]
fn events_match_in_order() {
    for library in Library::BOTH {
        let shell = Shell::new("received");
        let [env, directory, watch] = program("watch", library);
        let words = [
            "--check-determinism",
            "--",
            &env,
            &directory,
            &watch,
            "poll",
        ];
        let output = run_scenario(&shell, HISTORY, &words);
        assert_eq!(
            output.status.code(),
            Some(0),
            "{library:?}: {}",
            errors(&output)
        );
        let tap = shell.read("tap");
        let name = "programs on node 1 received [nodelist members 1] [quorum members 1,";
        assert!(tap.contains(name), "{tap}");
    }
}

/// An idle step also waits with `--pace real` until programs have read the events of the previous
/// step.
#[quorate_testkit::test(NEEDS)]
fn idle_step_waits_in_real_time() {
    let shell = Shell::new("received");
    let [env, directory, watch] = program("watch", Library::Ours);
    let words = ["--", &env, &directory, &watch, "poll"];
    let round = indoc! {r#"
        [[step]]
        pace = "idle"
        leave = 2
        [[step]]
        pace = "idle"
        expect = { node = 1, received = [{ event = "quorum", quorate = false }] }
        [[step]]
        pace = "idle"
        up = 2
        [[step]]
        pace = "idle"
        expect = { node = 1, received = [{ event = "quorum", quorate = true }] }
    "#};
    // Without waiting, a fast program might still read in time.
    let start = indoc! {r#"
        [cluster]
        nodes = 2
        [[step]]
        on_call = { function = "votequorum_trackstart" }
        expect = { quorate = true }
    "#};
    let scenario = start.to_owned() + &round.repeat(10);
    let output = run_at_pace(&shell, "real", &scenario, &words);
    assert_eq!(output.status.code(), Some(0), "{}", errors(&output));
}

/// The program connects to node 1 alone.
#[quorate_testkit::test(NEEDS)]
fn missing_program_is_reported() {
    let shell = Shell::new("received");
    let [env, directory, watch] = program("watch", Library::Ours);
    let words = ["--", &env, &directory, &watch, "poll"];
    let scenario = indoc! {r#"
        [cluster]
        nodes = 2
        [[step]]
        pace = "idle"
        expect = { node = 2, received = [{ event = "quorum", quorate = true }] }
        [[step]]
        pace = "idle"
        expect = { node = 1, received = [{ event = "quorum", quorate = true }] }
    "#};
    let output = run_scenario(&shell, scenario, &words);
    assert_eq!(output.status.code(), Some(123));
    let shown = errors(&output);
    let nobody = "[quorum quorate true] was not received; no program connected to node 2\n";
    assert!(shown.contains(nobody), "{shown}");
    let nothing = "[quorum quorate true] was not received; programs received nothing\n";
    assert!(shown.contains(nothing), "{shown}");
}

#[quorate_testkit::test(NEEDS)]
fn missing_event_is_reported() {
    let shell = Shell::new("received");
    let [env, directory, watch] = program("watch", Library::Ours);
    let words = ["--", &env, &directory, &watch, "poll"];
    let scenario = indoc! {r#"
        [cluster]
        nodes = 2
        [[step]]
        pace = "idle"
        kill = 2
        expect = { node = 1, received = [
        { event = "quorum", quorate = false },
        { event = "nodelist", members = [1] } ] }
    "#};
    let output = run_scenario(&shell, scenario, &words);
    assert_eq!(output.status.code(), Some(123));
    let name = "programs on node 1 received [quorum quorate false] [nodelist members 1]";
    let failure = "[nodelist members 1] was not received after [quorum quorate false]; received: ";
    let found = "node 1: votequorum nodelist ring \"1.d\", members 1; \
        node 1: votequorum quorum quorate false, members 1, nodes 1 2";
    let shown = errors(&output);
    let path = shell.path("scenario.toml");
    let place = format!("{}:6", path.display());
    assert!(
        shown.contains(&format!(": {place}: {name}: {failure}")),
        "{shown}"
    );
    assert!(shown.contains(found), "{shown}");
    let tap = shell.read("tap");
    assert!(
        tap.contains(&format!("not ok 1 - {place}: {name}\n")),
        "{tap}"
    );
    assert!(tap.contains("was not received after"), "{tap}");
    let junit = shell.read("xml");
    assert!(
        junit.contains(&format!("name=\"{place}: {name}\"")),
        "{junit}"
    );
    assert!(
        junit.contains("<failure message=\"[nodelist members 1] was not received"),
        "{junit}"
    );
}

/// The program starts tracking and never dispatches.
#[quorate_testkit::test(NEEDS)]
fn unread_events_do_not_match() {
    for library in Library::BOTH {
        let shell = Shell::new("received");
        let commands = shell.path("commands");
        fs::write(
            &commands,
            "initialize 0\ntrackstart 2\ngetinfo 0\nfinalize 0\n",
        )
        .expect("a file");
        let words = program("client", library).join(" ");
        let script = format!("{words} <{}", commands.display());
        let scenario = indoc! {r#"
            [cluster]
            nodes = 1
            [expect]
            received = [{ event = "quorum", quorate = true }]
        "#};
        let output = run_scenario(&shell, scenario, &["--", "sh", "-c", &script]);
        assert_eq!(output.status.code(), Some(123));
        let shown = errors(&output);
        assert!(
            shown.contains("[quorum quorate true] was not received; received: "),
            "{shown}"
        );
        assert!(
            shown.contains("quorum quorate true, members 1, nodes 1 (not read)"),
            "{shown}"
        );
    }
}

#[quorate_testkit::test(NEEDS)]
fn quorum_service_events_match() {
    let shell = Shell::new("received");
    let scenario = indoc! {r#"
        [cluster]
        nodes = 2
        [[step]]
        pace = "idle"
        kill = 2
        expect = { node = 1, received = [
        { service = "quorum", event = "quorum", quorate = true, members = [1, 2] },
        { service = "quorum", event = "quorum", quorate = false, members = [1] } ] }
    "#};
    let words = ["--", "stdbuf", "-o0", "corosync-quorumtool", "-m"];
    printed(&run_scenario(&shell, scenario, &words));
}

#[quorate_testkit::test(NEEDS)]
fn requests_of_all_services_are_logged() {
    let shell = Shell::new("received");
    let scenario = indoc! {"
        [cluster]
        nodes = 2
    "};
    let script = "corosync-quorumtool -s >/dev/null; corosync-cmapctl -g totem.version; \
        corosync-cmapctl -s a.b u8 3; exit 0";
    let words = ["--check-determinism", "--", "sh", "-c", script];
    let output = run_scenario(&shell, scenario, &words);
    assert_eq!(output.status.code(), Some(0), "{}", errors(&output));
    let log = shell.read("log");
    for part in [
        "\"event\":\"client_connected\"",
        "\"request\":\"quorum_trackstart 1\"",
        "\"notification\":\"quorum quorum quorate true, members 1 2\"",
        "\"request\":\"quorum_getquorate\"",
        "\"request\":\"getinfo ",
        "\"request\":\"cmap_get totem.version\"",
        "\"request\":\"cmap_set a.b\"",
        "\"event\":\"reply\"",
        "\"event\":\"client_disconnected\"",
    ] {
        assert!(log.contains(part), "{part}: {log}");
    }
}
