//! Injected faults cause the same results with the original library and with ours.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

use quorate_testkit::command::{errors, printed, quorate};
use quorate_testkit::compare::assert_same;
use quorate_testkit::{CProgram, Library, Scratch};

const NEEDS: &str =
    "dropin cc corosync-cmapctl corosync-quorumtool corosync/votequorum.h corosync/cpg.h";

struct Fixture {
    scratch: Scratch,
    program: PathBuf,
}

impl Fixture {
    fn new() -> Self {
        Self {
            scratch: Scratch::new("faults"),
            program: CProgram::new("client-sim")
                .source("tests/dropin/votequorum/client.c")
                .link("votequorum")
                .build(),
        }
    }

    fn file(&self, name: &str, text: &str) -> PathBuf {
        let file = self.scratch.path().join(name);
        fs::write(&file, text).expect("a file can be written");
        file
    }

    /// Runs `tests/dropin/votequorum/client.c` with these calls in a cluster of two nodes.
    fn run(&self, library: Library, scenario: &str, commands: &[&str]) -> Output {
        let scenario = format!("[cluster]\nnodes = 2\nseed = 5\n{scenario}");
        let scenario = self.file("scenario.toml", &scenario);
        let commands = self.file("commands", &(commands.join("\n") + "\n"));
        let script = format!(
            "LD_LIBRARY_PATH={} exec {} <{}",
            library.find().expect("it is there").display(),
            self.program.display(),
            commands.display()
        );
        self.quorate(
            &scenario,
            &["--log", &self.log(), "--", "sh", "-c", &script],
        )
    }

    fn quorate(&self, scenario: &Path, more: &[&str]) -> Output {
        let scenario = scenario.to_str().expect("text");
        let start = ["--quiet", "--pace", "idle", "--scenario", scenario];
        quorate(&[&start[..], more].concat())
    }

    fn log(&self) -> String {
        let log = self.scratch.path().join("log");
        log.to_str().expect("text").to_owned()
    }

    /// The results of the calls, which must be equal with both libraries.
    fn results(&self, scenario: &str, commands: &[&str]) -> Vec<String> {
        let [original, ours] = Library::BOTH.map(|library| {
            let output = self.run(library, scenario, commands);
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
}

const GETINFO: &str = "getinfo 0";
const INIT: &str = "initialize 0";
const DISPATCH_ALL: &str = "dispatch 2";
const TRACK: &str = "trackstart 2";

#[quorate_testkit::test(NEEDS)]
fn nth_call_returns_error() {
    let fixture = Fixture::new();
    let fault = "[[fault]]\nfunction = \"votequorum_getinfo\"\nnode = 1\n";
    let commands = [INIT, GETINFO, GETINFO, "setexpected 2", GETINFO, GETINFO];
    for (which, expected) in [
        (
            "nth = 2\nerror = \"CS_ERR_BUSY\"",
            "CS_OK CS_OK CS_ERR_BUSY CS_OK CS_OK CS_OK",
        ),
        (
            "nth = \"2-3\"\nerror = \"CS_ERR_NO_MEMORY\"",
            "CS_OK CS_OK CS_ERR_NO_MEMORY CS_OK CS_ERR_NO_MEMORY CS_OK",
        ),
        (
            "every = 2\nerror = \"CS_ERR_NOT_EXIST\"",
            "CS_OK CS_OK CS_ERR_NOT_EXIST CS_OK CS_OK CS_ERR_NOT_EXIST",
        ),
        (
            "nth = \"3-\"\nerror = \"CS_ERR_TRY_AGAIN\"",
            "CS_OK CS_OK CS_OK CS_OK CS_ERR_TRY_AGAIN CS_ERR_TRY_AGAIN",
        ),
        (
            "node = 2\nerror = \"CS_ERR_TRY_AGAIN\"",
            "CS_OK CS_OK CS_OK CS_OK CS_OK CS_OK",
        ),
    ] {
        let fault = match which.strip_prefix("node = 2\n") {
            Some(rest) => format!("{}{rest}\n", fault.replace("node = 1", "node = 2")),
            None => format!("{fault}{which}\n"),
        };
        assert_eq!(
            fixture.results(&fault, &commands).join(" "),
            expected,
            "{which}"
        );
    }
}

/// The other node is killed during the delay: the reply has the later state.
#[quorate_testkit::test(NEEDS)]
fn delay_uses_virtual_time() {
    let fixture = Fixture::new();
    let scenario = "[[fault]]\nfunction = \"votequorum_getinfo\"\nnth = 2\ndelay = \"2m\"\n\
        [[step]]\nat = \"1m\"\nkill = 2\n";
    for library in Library::BOTH {
        let text = printed(&fixture.run(library, scenario, &[INIT, GETINFO, GETINFO]));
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
    let fixture = Fixture::new();
    let commands = [INIT, "setexpected 3", "finalize 0", INIT, GETINFO];
    for (what, expected) in [("request", 2), ("reply", 3)] {
        let scenario = format!(
            "[[fault]]\nfunction = \"votequorum_setexpected\"\ndrop = \"{what}\"\n\
             [[step]]\non_call = {{ function = \"votequorum_getinfo\" }}\n\
             expect = {{ node = 1, quorate = true }}\n\
             [[step]]\npace = \"idle\"\nexpect = {{ node = 1, expected = {expected} }}\n"
        );
        let results = fixture.results(&scenario, &commands);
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
    let fixture = Fixture::new();
    let scenario = "[[fault]]\nname = \"deaf\"\nfunction = \"votequorum_getinfo\"\nstall = true\n\
        [[step]]\nat = \"10s\"\nkill = 2\n[[step]]\nat = \"1m\"\nfault_off = \"deaf\"\n";
    for library in Library::BOTH {
        let text = printed(&fixture.run(library, scenario, &[INIT, GETINFO, GETINFO]));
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
    let fixture = Fixture::new();
    let fault = "[[fault]]\nnth = \"2-6\"\nerror = \"CS_ERR_TRY_AGAIN\"\n";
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
    let results = fixture.results(fault, &commands).join(" ");
    assert_eq!(
        results,
        "CS_OK CS_ERR_TRY_AGAIN CS_ERR_TRY_AGAIN CS_ERR_TRY_AGAIN CS_OK CS_ERR_TRY_AGAIN CS_ERR_TRY_AGAIN CS_OK CS_OK"
    );
}

#[quorate_testkit::test(NEEDS)]
fn burst_repeats_last_events() {
    let fixture = Fixture::new();
    let fault = "[[fault]]\nfunction = \"votequorum_getinfo\"\nburst = 3\n";
    let results = fixture.results(fault, &[INIT, TRACK, DISPATCH_ALL, GETINFO, DISPATCH_ALL]);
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
    let fixture = Fixture::new();
    let scenario = "[[fault]]\nname = \"late\"\nservice = \"votequorum\"\nhold_events = true\n\
        [[step]]\nat = \"10s\"\nkill = 2\n[[step]]\nat = \"20s\"\nup = 2\n\
        [[step]]\non_call = { function = \"votequorum_getinfo\" }\nfault_off = \"late\"\n";
    let poll = "poll 30000";
    let commands = [INIT, TRACK, DISPATCH_ALL, poll, GETINFO, DISPATCH_ALL];
    let results = fixture.results(scenario, &commands);
    let first_event = results.iter().position(|line| line.starts_with("event"));
    // No events before the second dispatch, then the three states in order.
    assert_eq!(first_event, Some(5), "{results:?}");
    let quorum = results.iter().filter(|line| *line == "event quorum");
    assert_eq!(quorum.count(), 3, "{results:?}");
}

#[quorate_testkit::test(NEEDS)]
fn cmap_and_quorum_calls_return_errors() {
    let fixture = Fixture::new();
    let scenario = "[cluster]\nnodes = 2\n\
        [[fault]]\nfunction = \"cmap_get\"\nerror = \"CS_ERR_ACCESS\"\n\
        [[fault]]\nservice = \"quorum\"\nfunction = \"quorum_getquorate\"\nerror = \"CS_ERR_BUSY\"\n";
    let scenario = fixture.file("scenario.toml", scenario);
    let script = "corosync-cmapctl -g quorum.provider 2>&1; corosync-quorumtool -s 2>&1; true";
    let text = printed(&fixture.quorate(&scenario, &["--", "sh", "-c", script]));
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
    let fixture = Fixture::new();
    let program = CProgram::new("cpg_script-faults")
        .source("tests/dropin/cpg/script.c")
        .link("cpg")
        .build();
    let mcast = "function = \"cpg_mcast_joined\"\n";
    let text = format!(
        "[cluster]\nnodes = 2\n\
         [[fault]]\nfunction = \"cpg_join\"\nnth = 1\nerror = \"CS_ERR_TRY_AGAIN\"\n\
         [[fault]]\n{mcast}nth = 2\ndelay = \"2s\"\n[[fault]]\n{mcast}nth = 4\ndrop = \"request\"\n\
         [[fault]]\nfunction = \"cpg_membership_get\"\nerror = \"CS_ERR_NO_MEMORY\"\n\
         [expect]\nexit_code = 0\nreceived_exactly = [\n\
         {{ service = \"cpg\", event = \"confchg\", group = \"g\", members = [1], joined = [1] }},\n\
         {{ event = \"deliver\", from = 1, message = \"one\" }},\n\
         {{ event = \"deliver\", message = \"two\" }},\n\
         {{ event = \"deliver\", message = \"three\" }} ]\n"
    );
    let scenario = fixture.file("scenario.toml", &text);
    let words = "plain join g join g until confchg members g mcast one mcast two mcast three \
        until three mcast four until never finalize";
    let program = program.to_str().expect("text").to_owned();
    let words: Vec<&str> = words.split(' ').filter(|word| !word.is_empty()).collect();
    let log = fixture.log();
    let more = [&["--log", &log, "--", &program][..], &words].concat();
    let text = printed(&fixture.quorate(&scenario, &more));
    for line in [
        "join g = CS_OK\njoin g = CS_ERR_EXIST\n",
        "members g = CS_ERR_NO_MEMORY ",
        "until never = CS_ERR_LIBRARY\n",
    ] {
        assert!(text.contains(line), "{line}: {text}");
    }
    let refused = "cpg_join returns CS_ERR_TRY_AGAIN";
    assert!(
        fs::read_to_string(&log)
            .expect("it was written")
            .contains(refused)
    );
    // The second message arrives two seconds after the first.
    let log = fs::read_to_string(log).expect("it was written");
    let times = log.lines().filter(|line| line.contains("cpg deliver"));
    let times = times.filter_map(|line| line.split_once(':')?.1.split(',').next()?.parse().ok());
    let times: Vec<u64> = times.collect();
    assert!(
        times.len() == 3 && times[1] - times[0] > 1_990_000,
        "{times:?}"
    );
}

#[quorate_testkit::test(NEEDS)]
fn power_off_kills_programs() {
    let fixture = Fixture::new();
    let scenario = "[cluster]\nnodes = 2\n[[step]]\npace = \"idle\"\npower_off = 1\n\
        [[step]]\npace = \"idle\"\nexpect = { node = 2, quorate = false }\n[expect]\nexit_code = 137\n";
    let scenario = fixture.file("scenario.toml", scenario);
    printed(&fixture.quorate(&scenario, &["--", "sleep", "1000"]));
}

/// The step runs before the call, so that its reply has the new state.
#[quorate_testkit::test(NEEDS)]
fn on_call_step_runs_before_call() {
    let fixture = Fixture::new();
    let scenario = "[[step]]\non_call = { function = \"votequorum_getinfo\", nth = 2, node = 1 }\n\
        set_expected = { node = 1, votes = 3 }\n\
        [[step]]\non_call = { function = \"votequorum_getinfo\" }\nkill = 1\n";
    let commands = [INIT, GETINFO, GETINFO, GETINFO, "finalize 0", INIT];
    assert_eq!(
        fixture.results(scenario, &commands).join(" "),
        "CS_OK CS_OK CS_OK CS_ERR_LIBRARY CS_OK CS_ERR_LIBRARY"
    );
    let text = printed(&fixture.run(Library::Ours, scenario, &commands));
    assert_eq!(text.matches("expected=2 ").count(), 1, "{text}");
    assert_eq!(text.matches("expected=3 ").count(), 1, "{text}");
}

#[quorate_testkit::test(NEEDS)]
fn missing_on_call_is_reported() {
    let fixture = Fixture::new();
    let scenario = "[[step]]\non_call = { function = \"votequorum_getinfo\", nth = 3 }\nkill = 1\n";
    let output = fixture.run(Library::Ours, scenario, &[INIT, GETINFO]);
    assert_eq!(output.status.code(), Some(123));
    let shown = errors(&output);
    let expected = "votequorum_getinfo is called, 3 times: it was called 1 times";
    assert!(shown.contains(expected), "{shown}");
}

/// The same calls fail in every run, also in the log.
#[quorate_testkit::test(NEEDS)]
fn seed_determines_probability() {
    let fixture = Fixture::new();
    let fault = "[[fault]]\nprobability = 0.4\nfunction = \"votequorum_getinfo\"\n\
        error = \"CS_ERR_TRY_AGAIN\"\n";
    let commands = [&[INIT][..], &[GETINFO; 30]].concat();
    let first = fixture.results(fault, &commands);
    let log = fs::read_to_string(fixture.log()).expect("it was written");
    assert_eq!(first, fixture.results(fault, &commands));
    assert_eq!(
        log,
        fs::read_to_string(fixture.log()).expect("it was written")
    );
    let met = first
        .iter()
        .filter(|result| *result == "CS_ERR_TRY_AGAIN")
        .count();
    assert!((3..=25).contains(&met), "{first:?}");
    assert_eq!(log.matches("returns CS_ERR_TRY_AGAIN").count(), met);
}
