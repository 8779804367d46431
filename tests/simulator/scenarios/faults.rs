//! Injected faults cause the same results with the original library and with ours.

use std::process::Output;

use indoc::{formatdoc, indoc};
use quorate_testkit::command::{errors, printed};
use quorate_testkit::compare::assert_same;
use quorate_testkit::{CProgram, Library, Shell};

const NEEDS: &str =
    "dropin cc corosync-cmapctl corosync-quorumtool corosync/votequorum.h corosync/cpg.h";

/// Runs `tests/dropin/votequorum/client.c` with these calls in a cluster of two nodes.
fn run_client(shell: &Shell, library: Library, scenario: &str, commands: &[&str]) -> Output {
    let scenario = formatdoc! {"
        [cluster]
        nodes = 2
        seed = 5
        {scenario}"};
    shell.write("scenario.toml", &scenario);
    shell.write("commands", &(commands.join("\n") + "\n"));
    let client = CProgram::new("client-sim")
        .source("tests/dropin/votequorum/client.c")
        .link("votequorum")
        .build();
    let script = format!(
        "LD_LIBRARY_PATH={} exec {} <commands",
        library.find().expect("it is there").display(),
        client.display()
    );
    run_scenario(shell, &["--log", "log", "--", "sh", "-c", &script])
}

fn run_scenario(shell: &Shell, more: &[&str]) -> Output {
    let start = [
        "run",
        "--quiet",
        "--pace",
        "idle",
        "--scenario",
        "scenario.toml",
    ];
    shell.quorate(&[&start[..], more].concat())
}

/// The results of the calls, which must be equal with both libraries.
fn results_of(shell: &Shell, scenario: &str, commands: &[&str]) -> Vec<String> {
    let [original, ours] = Library::BOTH.map(|library| {
        let output = run_client(shell, library, scenario, commands);
        let _ = library.check_first_line(&errors(&output));
        printed(&output)
    });
    assert_same(scenario, &original, &ours);
    let first_word = |line: &str| line.split(' ').take(2).collect::<Vec<_>>().join(" ");
    let shown = ours.lines().filter(|line| line.starts_with(['=', ' ']));
    shown
        .map(|line| match line.strip_prefix("= ") {
            Some(result) => first_word(result)
                .split(' ')
                .next()
                .unwrap_or("")
                .to_owned(),
            None => first_word(line.trim_start()),
        })
        .collect()
}

const GETINFO: &str = "getinfo 0";
const INIT: &str = "initialize 0";
const DISPATCH_ALL: &str = "dispatch 2";
const TRACK: &str = "trackstart 2";

#[quorate_testkit::test(NEEDS)]
fn nth_call_returns_error() {
    let shell = Shell::new("faults");
    let fault = indoc! {r#"
        [[fault]]
        function = "votequorum_getinfo"
        node = 1
    "#};
    let commands = [INIT, GETINFO, GETINFO, "setexpected 2", GETINFO, GETINFO];
    for (which, expected) in [
        (
            indoc! {r#"
                nth = 2
                error = "CS_ERR_BUSY""#},
            "CS_OK CS_OK CS_ERR_BUSY CS_OK CS_OK CS_OK",
        ),
        (
            indoc! {r#"
                nth = "2-3"
                error = "CS_ERR_NO_MEMORY""#},
            "CS_OK CS_OK CS_ERR_NO_MEMORY CS_OK CS_ERR_NO_MEMORY CS_OK",
        ),
        (
            indoc! {r#"
                every = 2
                error = "CS_ERR_NOT_EXIST""#},
            "CS_OK CS_OK CS_ERR_NOT_EXIST CS_OK CS_OK CS_ERR_NOT_EXIST",
        ),
        (
            indoc! {r#"
                nth = "3-"
                error = "CS_ERR_TRY_AGAIN""#},
            "CS_OK CS_OK CS_OK CS_OK CS_ERR_TRY_AGAIN CS_ERR_TRY_AGAIN",
        ),
        (
            indoc! {r#"
                node = 2
                error = "CS_ERR_TRY_AGAIN""#},
            "CS_OK CS_OK CS_OK CS_OK CS_OK CS_OK",
        ),
    ] {
        let fault = match which.strip_prefix("node = 2\n") {
            Some(rest) => format!(
                "{}{rest}\n[expect]\nallow = ['untested']\n",
                fault.replace("node = 1", "node = 2")
            ),
            None => format!("{fault}{which}\n"),
        };
        assert_eq!(
            results_of(&shell, &fault, &commands).join(" "),
            expected,
            "{which}"
        );
    }
}

/// The other node is killed during the delay: the reply has the later state.
#[quorate_testkit::test(NEEDS)]
fn delay_uses_virtual_time() {
    let shell = Shell::new("faults");
    let scenario = indoc! {r#"
        [[fault]]
        function = "votequorum_getinfo"
        nth = 2
        delay = "2m"
        [[step]]
        at = "1m"
        kill = 2
    "#};
    for library in Library::BOTH {
        let text = printed(&run_client(
            &shell,
            library,
            scenario,
            &[INIT, GETINFO, GETINFO],
        ));
        let totals = text.lines().filter_map(|line| {
            let (_, rest) = line.split_once("total=")?;
            rest.split(' ').next()
        });
        assert_eq!(
            totals.collect::<Vec<_>>(),
            ["2", "1"],
            "{library:?}: {text}"
        );
    }
}

/// The last call shows whether the request was executed.
#[quorate_testkit::test(NEEDS)]
fn drop_closes_connection() {
    let shell = Shell::new("faults");
    let commands = [INIT, "setexpected 3", "finalize 0", INIT, GETINFO];
    for (what, expected) in [("request", 2), ("reply", 3)] {
        let scenario = formatdoc! {r#"
            [[fault]]
            function = "votequorum_setexpected"
            drop = "{what}"
            [[step]]
            on_call = {{ function = "votequorum_getinfo" }}
            expect = {{ node = 1, quorate = true }}
            [[step]]
            pace = "idle"
            expect = {{ node = 1, expected = {expected} }}
        "#};
        let results = results_of(&shell, &scenario, &commands);
        assert_eq!(
            results,
            ["CS_OK", "CS_ERR_LIBRARY", "CS_OK", "CS_OK", "CS_OK"],
            "{what}"
        );
    }
}

/// The request is executed at once.
#[quorate_testkit::test(NEEDS)]
fn stalled_reply_arrives_after_fault() {
    let shell = Shell::new("faults");
    let scenario = indoc! {r#"
        [[fault]]
        name = "deaf"
        function = "votequorum_getinfo"
        stall = true
        [[step]]
        at = "10s"
        kill = 2
        [[step]]
        at = "1m"
        fault_off = "deaf"
    "#};
    for library in Library::BOTH {
        let text = printed(&run_client(
            &shell,
            library,
            scenario,
            &[INIT, GETINFO, GETINFO],
        ));
        let totals: Vec<_> = text
            .matches("total=2")
            .chain(text.matches("total=1"))
            .collect();
        assert_eq!(totals, ["total=2", "total=1"], "{library:?}: {text}");
    }
}

/// All calls return it, including connect.
#[quorate_testkit::test(NEEDS)]
fn repeated_try_again_is_retried() {
    let shell = Shell::new("faults");
    let fault = indoc! {r#"
        [[fault]]
        nth = "2-6"
        error = "CS_ERR_TRY_AGAIN"
    "#};
    let commands = [
        INIT,
        GETINFO,
        TRACK,
        "setvotes 1",
        "finalize 0",
        INIT,
        INIT,
        INIT,
        GETINFO,
    ];
    let results = results_of(&shell, fault, &commands).join(" ");
    assert_eq!(
        results,
        "CS_OK CS_ERR_TRY_AGAIN CS_ERR_TRY_AGAIN CS_ERR_TRY_AGAIN CS_OK CS_ERR_TRY_AGAIN CS_ERR_TRY_AGAIN CS_OK CS_OK"
    );
}

#[quorate_testkit::test(NEEDS)]
fn burst_repeats_last_events() {
    let shell = Shell::new("faults");
    let fault = indoc! {r#"
        [[fault]]
        function = "votequorum_getinfo"
        burst = 3
    "#};
    let results = results_of(
        &shell,
        fault,
        &[INIT, TRACK, DISPATCH_ALL, GETINFO, DISPATCH_ALL],
    );
    let calls: Vec<_> = results
        .iter()
        .filter(|line| !line.starts_with("event"))
        .collect();
    assert_eq!(calls, ["CS_OK"; 5], "{results:?}");
    for event in ["event nodes", "event quorum"] {
        let received = results.iter().filter(|line| *line == event);
        assert_eq!(received.count(), 1 + 3, "{event}: {results:?}");
    }
}

#[quorate_testkit::test(NEEDS)]
fn held_events_arrive_in_order() {
    let shell = Shell::new("faults");
    let scenario = indoc! {r#"
        [[fault]]
        name = "late"
        service = "votequorum"
        hold_events = true
        [[step]]
        at = "10s"
        kill = 2
        [[step]]
        at = "20s"
        up = 2
        [[step]]
        on_call = { function = "votequorum_getinfo" }
        fault_off = "late"
    "#};
    let poll = "poll 30000";
    let commands = [INIT, TRACK, DISPATCH_ALL, poll, GETINFO, DISPATCH_ALL];
    let results = results_of(&shell, scenario, &commands);
    let first_event = results.iter().position(|line| line.starts_with("event"));
    // No events before the second dispatch, then the three states in order.
    assert_eq!(first_event, Some(5), "{results:?}");
    let quorum = results.iter().filter(|line| *line == "event quorum");
    assert_eq!(quorum.count(), 3, "{results:?}");
}

#[quorate_testkit::test(NEEDS)]
fn cmap_and_quorum_calls_return_errors() {
    let shell = Shell::new("faults");
    let scenario = indoc! {r#"
        [cluster]
        nodes = 2
        [[fault]]
        function = "cmap_get"
        error = "CS_ERR_ACCESS"
        [[fault]]
        service = "quorum"
        function = "quorum_getquorate"
        error = "CS_ERR_BUSY"
    "#};
    shell.write("scenario.toml", scenario);
    let script = "corosync-cmapctl -g quorum.provider 2>&1; corosync-quorumtool -s 2>&1; true";
    let text = printed(&run_scenario(&shell, &["--", "sh", "-c", script]));
    assert!(text.contains("CS_ERR_ACCESS"), "{text}");
    assert!(
        text.contains("CS_ERR_BUSY") || text.contains("quorum_getquorate FAILED: 10"),
        "{text}"
    );
}

/// The first join is retried, one message is delayed with its successors, another is lost with its
/// connection.
#[quorate_testkit::test(NEEDS)]
fn cpg_calls_return_errors() {
    let shell = Shell::new("faults");
    let program = CProgram::new("cpg_script-faults")
        .source("tests/dropin/cpg/script.c")
        .link("cpg")
        .build();
    let mcast = "function = \"cpg_mcast_joined\"\n";
    let text = formatdoc! {r#"
        [cluster]
        nodes = 2
        [[fault]]
        function = "cpg_join"
        nth = 1
        error = "CS_ERR_TRY_AGAIN"
        [[fault]]
        {mcast}nth = 2
        delay = "2s"
        [[fault]]
        {mcast}nth = 4
        drop = "request"
        [[fault]]
        function = "cpg_membership_get"
        error = "CS_ERR_NO_MEMORY"
        [expect]
        exit_code = 0
        received_exactly = [
        {{ service = "cpg", event = "confchg", group = "g", members = [1], joined = [1] }},
        {{ event = "deliver", from = 1, message = "one" }},
        {{ event = "deliver", message = "two" }},
        {{ event = "deliver", message = "three" }} ]
    "#};
    shell.write("scenario.toml", &text);
    let words = "plain join g join g until confchg members g mcast one mcast two mcast three \
        until three mcast four until never finalize";
    let program = program.to_str().expect("text").to_owned();
    let words: Vec<&str> = words.split(' ').filter(|word| !word.is_empty()).collect();
    let more = [&["--log", "log", "--", &program][..], &words].concat();
    let text = printed(&run_scenario(&shell, &more));
    for line in [
        "join g = CS_OK\njoin g = CS_ERR_EXIST\n",
        "members g = CS_ERR_NO_MEMORY members=\n",
        "until never = CS_ERR_LIBRARY\n",
    ] {
        assert!(text.contains(line), "{line}: {text}");
    }
    let refused = "cpg_join returns CS_ERR_TRY_AGAIN";
    assert!(shell.read("log").contains(refused));
    // The second message arrives two seconds after the first.
    let log = shell.read("log");
    let times = log.lines().filter(|line| line.contains("cpg deliver"));
    let times = times.filter_map(|line| line.split_once(':')?.1.split(',').next()?.parse().ok());
    let times: Vec<u64> = times.collect();
    assert!(
        times.len() == 3 && times[1] - times[0] > 1_990_000,
        "{times:?}"
    );
}

/// The step runs before the call, so that its reply has the new state.
#[quorate_testkit::test(NEEDS)]
fn on_call_step_runs_before_call() {
    let shell = Shell::new("faults");
    let scenario = indoc! {r#"
        [[step]]
        on_call = { function = "votequorum_getinfo", nth = 2, node = 1 }
        set_expected = { node = 1, votes = 3 }
        [[step]]
        on_call = { function = "votequorum_getinfo" }
        kill = 1
    "#};
    let commands = [INIT, GETINFO, GETINFO, GETINFO, "finalize 0", INIT];
    assert_eq!(
        results_of(&shell, scenario, &commands).join(" "),
        "CS_OK CS_OK CS_OK CS_ERR_LIBRARY CS_OK CS_ERR_LIBRARY"
    );
    let text = printed(&run_client(&shell, Library::Ours, scenario, &commands));
    assert_eq!(text.matches("expected=2 ").count(), 1, "{text}");
    assert_eq!(text.matches("expected=3 ").count(), 1, "{text}");
}

#[quorate_testkit::test(NEEDS)]
fn missing_on_call_is_reported() {
    let shell = Shell::new("faults");
    let scenario = indoc! {r#"
        [[step]]
        on_call = { function = "votequorum_getinfo", nth = 3 }
        kill = 1
    "#};
    let output = run_client(&shell, Library::Ours, scenario, &[INIT, GETINFO]);
    assert_eq!(output.status.code(), Some(123));
    let shown = errors(&output);
    let expected = "votequorum_getinfo is called, 3 times: it was called 1 times";
    assert!(shown.contains(expected), "{shown}");
}

/// The same calls fail in every run, also in the log.
#[quorate_testkit::test(NEEDS)]
fn seed_determines_probability() {
    let shell = Shell::new("faults");
    let fault = indoc! {r#"
        [[fault]]
        probability = 0.4
        function = "votequorum_getinfo"
        error = "CS_ERR_TRY_AGAIN"
    "#};
    let commands = [&[INIT][..], &[GETINFO; 30]].concat();
    let first = results_of(&shell, fault, &commands);
    let log = shell.read("log");
    assert_eq!(first, results_of(&shell, fault, &commands));
    assert_eq!(log, shell.read("log"));
    let met = first
        .iter()
        .filter(|result| *result == "CS_ERR_TRY_AGAIN")
        .count();
    assert!((3..=25).contains(&met), "{first:?}");
    assert_eq!(log.matches("returns CS_ERR_TRY_AGAIN").count(), met);
}

#[quorate_testkit::test]
fn power_off_kills_programs() {
    let shell = Shell::new("faults");
    let scenario = indoc! {"
        [cluster]
        nodes = 2
        [[step]]
        pace = 'idle'
        power_off = 1
        [[step]]
        pace = 'idle'
        expect = { node = 2, quorate = false }
        [expect]
        exit_code = 137
    "};
    shell.write("scenario.toml", scenario);
    printed(&run_scenario(&shell, &["--", "sleep", "1000"]));
}
