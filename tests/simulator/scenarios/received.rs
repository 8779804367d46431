//! Expected events: `received` and `received_exactly` in scenarios.

use std::fs;
use std::path::PathBuf;
use std::process::Output;

use quorate_testkit::command::{errors, printed, quorate};
use quorate_testkit::{CProgram, Library, Scratch};

const NEEDS: &str = "dropin cc corosync-quorumtool corosync-cmapctl corosync/votequorum.h";

struct Fixture(Scratch);

impl Fixture {
    fn new() -> Self {
        Self(Scratch::new("received"))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn text(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).expect("it was written")
    }

    fn run(&self, scenario: &str, more: &[&str]) -> Output {
        self.run_at("idle", scenario, more)
    }

    fn run_at(&self, pace: &str, scenario: &str, more: &[&str]) -> Output {
        let file = self.path("scenario.toml");
        fs::write(&file, scenario).expect("a file can be written");
        let paths = ["tap", "xml", "log"].map(|name| self.path(name));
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
        let fixture = Fixture::new();
        let [env, directory, watch] = program("watch", library);
        let words = [
            "--check-determinism",
            "--",
            &env,
            &directory,
            &watch,
            "poll",
        ];
        let output = fixture.run(HISTORY, &words);
        assert_eq!(
            output.status.code(),
            Some(0),
            "{library:?}: {}",
            errors(&output)
        );
        let tap = fixture.text("tap");
        let name = "programs on node 1 received [nodelist members 1] [quorum members 1,";
        assert!(tap.contains(name), "{tap}");
    }
}

/// An idle step also waits with `--pace real` until programs have read the events of the previous
/// step.
#[quorate_testkit::test(NEEDS)]
fn idle_step_waits_in_real_time() {
    let fixture = Fixture::new();
    let [env, directory, watch] = program("watch", Library::Ours);
    let words = ["--", &env, &directory, &watch, "poll"];
    let round = "[[step]]\npace = \"idle\"\nleave = 2\n[[step]]\npace = \"idle\"\n\
        expect = { node = 1, received = [{ event = \"quorum\", quorate = false }] }\n\
        [[step]]\npace = \"idle\"\nup = 2\n[[step]]\npace = \"idle\"\n\
        expect = { node = 1, received = [{ event = \"quorum\", quorate = true }] }\n";
    // Without waiting, a fast program might still read in time.
    let start = "[cluster]\nnodes = 2\n[[step]]\n\
        on_call = { function = \"votequorum_trackstart\" }\nexpect = { quorate = true }\n";
    let scenario = start.to_owned() + &round.repeat(10);
    let output = fixture.run_at("real", &scenario, &words);
    assert_eq!(output.status.code(), Some(0), "{}", errors(&output));
}

/// The program connects to node 1 alone.
#[quorate_testkit::test(NEEDS)]
fn missing_program_is_reported() {
    let fixture = Fixture::new();
    let [env, directory, watch] = program("watch", Library::Ours);
    let words = ["--", &env, &directory, &watch, "poll"];
    let scenario = "[cluster]\nnodes = 2\n[[step]]\npace = \"idle\"\n\
        expect = { node = 2, received = [{ event = \"quorum\", quorate = true }] }\n\
        [[step]]\npace = \"idle\"\n\
        expect = { node = 1, received = [{ event = \"quorum\", quorate = true }] }\n";
    let output = fixture.run(scenario, &words);
    assert_eq!(output.status.code(), Some(123));
    let shown = errors(&output);
    let nobody = "[quorum quorate true] was not received; no program connected to node 2\n";
    assert!(shown.contains(nobody), "{shown}");
    let nothing = "[quorum quorate true] was not received; programs received nothing\n";
    assert!(shown.contains(nothing), "{shown}");
}

#[quorate_testkit::test(NEEDS)]
fn missing_event_is_reported() {
    let fixture = Fixture::new();
    let [env, directory, watch] = program("watch", Library::Ours);
    let words = ["--", &env, &directory, &watch, "poll"];
    let scenario = "[cluster]\nnodes = 2\n[[step]]\npace = \"idle\"\nkill = 2\n\
        expect = { node = 1, received = [\n\
        { event = \"quorum\", quorate = false },\n{ event = \"nodelist\", members = [1] } ] }\n";
    let output = fixture.run(scenario, &words);
    assert_eq!(output.status.code(), Some(123));
    let name = "programs on node 1 received [quorum quorate false] [nodelist members 1]";
    let failure = "[nodelist members 1] was not received after [quorum quorate false]; received: ";
    let found = "node 1: votequorum nodelist ring \"1.d\", members 1; \
        node 1: votequorum quorum quorate false, members 1, nodes 1 2";
    let shown = errors(&output);
    let path = fixture.path("scenario.toml");
    let place = format!("{}:6", path.display());
    assert!(
        shown.contains(&format!(": {place}: {name}: {failure}")),
        "{shown}"
    );
    assert!(shown.contains(found), "{shown}");
    let tap = fixture.text("tap");
    assert!(
        tap.contains(&format!("not ok 1 - {place}: {name}\n")),
        "{tap}"
    );
    assert!(tap.contains("was not received after"), "{tap}");
    let junit = fixture.text("xml");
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
        let fixture = Fixture::new();
        let commands = fixture.path("commands");
        fs::write(
            &commands,
            "initialize 0\ntrackstart 2\ngetinfo 0\nfinalize 0\n",
        )
        .expect("a file");
        let words = program("client", library).join(" ");
        let script = format!("{words} <{}", commands.display());
        let scenario = "[cluster]\nnodes = 1\n\
            [expect]\nreceived = [{ event = \"quorum\", quorate = true }]\n";
        let output = fixture.run(scenario, &["--", "sh", "-c", &script]);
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
    let fixture = Fixture::new();
    let scenario = "[cluster]\nnodes = 2\n[[step]]\npace = \"idle\"\nkill = 2\n\
        expect = { node = 1, received = [\n\
        { service = \"quorum\", event = \"quorum\", quorate = true, members = [1, 2] },\n\
        { service = \"quorum\", event = \"quorum\", quorate = false, members = [1] } ] }\n";
    let words = ["--", "stdbuf", "-o0", "corosync-quorumtool", "-m"];
    printed(&fixture.run(scenario, &words));
}

#[quorate_testkit::test(NEEDS)]
fn requests_of_all_services_are_logged() {
    let fixture = Fixture::new();
    let scenario = "[cluster]\nnodes = 2\n";
    let script = "corosync-quorumtool -s >/dev/null; corosync-cmapctl -g totem.version; \
        corosync-cmapctl -s a.b u8 3; exit 0";
    let words = ["--check-determinism", "--", "sh", "-c", script];
    let output = fixture.run(scenario, &words);
    assert_eq!(output.status.code(), Some(0), "{}", errors(&output));
    let log = fixture.text("log");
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
