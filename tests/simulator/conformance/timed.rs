//! Histories whose steps are timed by the clock, on real daemons and in the simulation.
//!
//! The recordings in `timed/recorded` decide, so the result is the same in every run. A recording
//! holds three runs of real daemons: a [`History`] as it is, and with shorter and longer outages.
//! Real timing varies, so each run must be like one of [`SEEDS`] simulations. If all three runs
//! have the same outcome, then every seed must have it. `QUORATE_RECORD=1` records them again.
//!
//! The long form also runs new histories on live daemons, each only once, and prints the share
//! that the simulation explains. Run `make check-long-timed` on an idle machine, because under load
//! real daemons start later than the tolerances allow.

mod history;
mod seen;

use std::fs::{self};
use std::os::unix::fs::symlink;
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use quorate_testkit::command::{errors, executable, finish, spawn};
use quorate_testkit::{CProgram, Requirements, Shell, Suite, source_root};

use history::History;
use seen::Seen;

/// The seeds among which a real run is looked for.
const SEEDS: u64 = 24;

/// The seeds that must all have the outcome on which three real runs agree.
const ALL_SEEDS: u64 = 4;

/// The number of histories on live daemons, and how many run at once. They mostly wait.
const LIVE_RUNS: u64 = 100;
const LIVE_AT_ONCE: u64 = 10;

/// The share of live runs that the simulation must explain. It cannot explain all, because it
/// lacks what [`BEYOND_THE_MODEL`] lists.
const FLOOR_PERCENT: u64 = 90;

const NEEDS: &str = "cc corosync/cpg.h corosync/quorum.h corosync/votequorum.h";
const DAEMONS: &str = "user-namespaces corosync corosync-qdevice corosync-qnetd ip";

/// The earliest time at which the first outage begins.
const START: Duration = Duration::from_secs(10);

/// The histories that show limits of docs/model.md. In 26 and 68 links come up one by
/// one while the nodes gather. In 34 a quorum device waits for TCP to retransmit, and in 60 the
/// time that one takes to start decides who wins. Their recordings are expected to fail. Real
/// daemons differ from the model only in some runs of 26, and its recording is one of those.
const BEYOND_THE_MODEL: [&str; 4] = ["26", "34", "60", "68"];

#[quorate_testkit::test_table]
fn recordings(suite: &mut Suite) {
    let directory = source_root().join("tests/simulator/conformance/timed/recorded");
    for file in fs::read_dir(directory).expect("it is there").flatten() {
        let name = file.file_name().to_string_lossy().replace(".txt", "");
        let is_beyond = BEYOND_THE_MODEL.contains(&name.as_str());
        let is_recording = std::env::var_os("QUORATE_RECORD").is_some();
        let needs = Requirements::of(NEEDS).and(if is_recording { DAEMONS } else { "" });
        suite.test_with(&format!("recorded_{name}"), &needs, move || {
            if is_recording {
                record(&file.path());
            }
            match replay(&fs::read_to_string(file.path()).expect("the recording is text")) {
                Ok(()) => assert!(
                    !is_beyond,
                    "the model explains this history now: remove it from BEYOND_THE_MODEL"
                ),
                Err(difference) => assert!(is_beyond, "{difference}"),
            }
        });
    }
}

#[quorate_testkit::test("long", NEEDS, DAEMONS)]
fn live_runs_mostly_agree() {
    let differences = Mutex::new(Vec::new());
    let next = AtomicU64::new(0);
    let work = || {
        let shell = with_probe();
        while let seed @ 0..LIVE_RUNS = next.fetch_add(1, Ordering::Relaxed) {
            let history = History::random(seed);
            let result = explain(&shell, &history, &real_run(&shell, &history));
            differences.lock().unwrap().extend(result.err());
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..LIVE_AT_ONCE {
            scope.spawn(work);
        }
    });
    let differences = differences.into_inner().unwrap();
    let agreed = LIVE_RUNS - differences.len() as u64;
    println!("{}", differences.join("\n"));
    println!("the simulation explains {agreed} of {LIVE_RUNS} live runs");
    assert!(
        100 * agreed >= FLOOR_PERCENT * LIVE_RUNS,
        "fewer than {FLOOR_PERCENT} % agree"
    );
}

/// Runs the history at the top of a file on real daemons, and stores what they did below it.
fn record(file: &Path) {
    let text = fs::read_to_string(file).expect("the recording is text");
    let history = History::parse(text.split("\n\n").next().unwrap_or_default());
    let shell = with_probe();
    let [shorter, same, longer] = history.variants().map(|it| real_run(&shell, &it));
    fs::write(file, format!("{history}\n{shorter}\n{same}\n{longer}")).expect("it can be written");
}

fn replay(recording: &str) -> Result<(), String> {
    let parts = Vec::from_iter(recording.split("\n\n"));
    let history = History::parse(parts[0]);
    let variants = history.variants();
    let real = [0, 1, 2].map(|at| Seen::parse(parts[at + 1]).with_starts(&variants[at].starts()));
    agrees(&with_probe(), &history, &real)
}

/// When the probe first connects. On a real node it starts once corosync answers, and may connect
/// before or after the node joins the others.
#[derive(Clone, Copy, PartialEq)]
enum ProbeStart {
    /// A simulated corosync refuses this attempt, and the next comes after the node has joined.
    AtOnce,
    /// The probe waits for the moment that a simulated corosync needs to start.
    AfterDaemon,
}

/// A directory with the program.
fn with_probe() -> Shell {
    let shell = Shell::open_to_all("timed");
    let probe = CProgram::new("probe").source("tests/simulator/conformance/timed/probe.c");
    let probe = probe.link("cpg").link("quorum").link("votequorum").build();
    symlink(probe, shell.path("probe")).expect("a link");
    shell
}

fn real_run(shell: &Shell, history: &History) -> Seen {
    run(shell, history, START, "--real", ProbeStart::AtOnce)
}

fn agrees(shell: &Shell, history: &History, real: &[Seen; 3]) -> Result<(), String> {
    for (variant, real) in history.variants().iter().zip(real) {
        explain(shell, variant, real)?;
    }
    let starts = history.starts();
    let outcome = real[1].outcome(&starts);
    if real.iter().all(|run| run.outcome(&starts) == outcome) {
        for seed in 0..ALL_SEEDS {
            let simulated = simulate(shell, history, seed, ProbeStart::AtOnce);
            if simulated.outcome(&starts) != outcome {
                return Err(format!(
                    "a seed has another outcome\n{history}real:\n{}seed {seed}:\n{simulated}",
                    real[1]
                ));
            }
        }
    }
    Ok(())
}

/// Looks for a seed with which the simulation does what real daemons did. The seed also chooses
/// two things that vary on real nodes: when the probe connects, and whether a cut lasts until
/// the token is retransmitted. The model lacks the intervals between retransmissions.
fn explain(shell: &Shell, history: &History, real: &Seen) -> Result<(), String> {
    let longer = history.with_wait_for_retransmission();
    let mut tried = String::new();
    for seed in 0..SEEDS {
        let probe = if seed % 3 == 2 {
            ProbeStart::AfterDaemon
        } else {
            ProbeStart::AtOnce
        };
        let played = match &longer {
            Some(longer) if seed % 2 == 1 => longer,
            _ => history,
        };
        let simulated = simulate(shell, played, seed, probe);
        if simulated.is_like(real, history.tolerance()) {
            return Ok(());
        }
        if seed < 2 {
            tried += &format!("seed {seed}:\n{simulated}");
        }
    }
    Err(format!(
        "no seed is like the real run\n{history}real:\n{real}{tried}"
    ))
}

fn simulate(shell: &Shell, history: &History, seed: u64, probe: ProbeStart) -> Seen {
    // When a real outage begins, the heartbeats and polls of quorum devices are in any phase.
    let start = START + Duration::from_millis(seed * 1_670 % 20_000);
    run(shell, history, start, &format!("--seed={seed}"), probe)
}

/// Runs a history from `start`. `daemons` is the option that chooses real ones or a seed.
fn run(
    shell: &Shell,
    history: &History,
    start: Duration,
    daemons: &str,
    probe: ProbeStart,
) -> Seen {
    let path = shell.directory();
    fs::write(path.join("s.toml"), history.scenario(start)).expect("it can be written");
    let mut command = std::process::Command::new(executable());
    if probe == ProbeStart::AfterDaemon {
        command.env("AWAITS_DAEMON", "1");
    }
    command.args([
        "run",
        "--quiet",
        "--timeout=300",
        "--scenario=s.toml",
        "--log=log.jsonl",
        daemons,
    ]);
    let output = super::until_corosync_starts(|| finish(spawn(command.current_dir(path))));
    assert!(
        output.status.success(),
        "{daemons}\n{history}{}",
        errors(&output)
    );
    let log = fs::read_to_string(path.join("log.jsonl")).expect("a log");
    let records = log
        .lines()
        .map(|line| serde_json::from_str(line).expect("a record"));
    Seen::of_log(records).with_starts(&history.starts())
}
