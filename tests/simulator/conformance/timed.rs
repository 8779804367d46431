//! Histories whose steps are timed by the clock, on real daemons and in the simulation.
//!
//! Real daemons run a [`History`] three times: as it is, and with shorter and with longer outages.
//! Each of these runs must be like the simulation's for some seed. If all three have the same
//! outcome, then every seed must have it.
//!
//! The long form runs real daemons, and with `QUORATE_RECORD=1` stores what they did in
//! `timed/recorded`. The short form compares with these files.
//!
//! Run `make check-long-timed` on an idle machine, because under load real daemons start later than
//! the tolerances allow. The model lacks the intervals between retransmissions of the token. With
//! udpu, a cut that ends shortly before the token timeout may therefore match a simulated cut that
//! is longer by a tenth of that timeout.

mod history;
mod seen;

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::PathBuf;
use std::time::Duration;

use quorate_testkit::command::{errors, executable, finish, spawn};
use quorate_testkit::random::is_long;
use quorate_testkit::{CProgram, Requirements, Scratch, Suite, source_root};

use history::History;
use seen::Seen;

/// The seeds among which a real run is looked for, and those that must all have its outcome.
const SOME_SEEDS: u64 = 24;
const ALL_SEEDS: u64 = 4;

/// How often real daemons run a history until the simulation can explain it. On a busy machine they
/// are late.
const ATTEMPTS: usize = 2;

/// The same for runs with a brief split. If knet's links come up one by one while the nodes gather,
/// the commit token can be lost on the last one. The model lacks that. History 77 shows it in a
/// third of its runs, and in most of those that begin in certain phases of knet's pings. Each of
/// these attempts therefore takes another phase than the one before.
const ATTEMPTS_AFTER_BRIEF_SPLIT: usize = 10;

/// The earliest time at which the first outage begins.
const START: Duration = Duration::from_secs(10);

/// The histories that show limits of docs/reference/limits.md. In 26 and 68 links come up one by
/// one while the nodes gather. In 34 a quorum device waits for TCP to retransmit, and in 60 the
/// time that one takes to start decides who wins. Their recordings are expected to fail. Real
/// daemons differ from the model only in some runs of 26, and its recording is one of those.
const BEYOND_THE_MODEL: [u64; 4] = [26, 34, 60, 68];

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let headers = [
        "corosync/cpg.h",
        "corosync/quorum.h",
        "corosync/votequorum.h",
    ];
    let needs = Requirements::of("cc");
    let needs = headers.into_iter().fold(needs, Requirements::and);
    for file in fs::read_dir(recorded()).expect("it is there").flatten() {
        let name = format!(
            "recorded_{}",
            file.file_name().to_string_lossy().replace(".txt", "")
        );
        let is_beyond = BEYOND_THE_MODEL
            .iter()
            .any(|seed| name == format!("recorded_{seed}"));
        // A failure takes all seeds.
        if is_beyond && !is_long() {
            continue;
        }
        suite.test_with(&name, &needs, move || {
            match replay(&fs::read_to_string(file.path()).expect("the recording is text")) {
                Ok(()) => assert!(
                    !is_beyond,
                    "the model explains this history now: remove it from BEYOND_THE_MODEL"
                ),
                Err(difference) => assert!(is_beyond, "{difference}"),
            }
        });
    }
    let daemons = ["corosync", "corosync-qdevice", "corosync-qnetd", "ip", "cc"];
    let needs = needs.and("user-namespaces").programs(&daemons);
    let seeds = (0..).filter(|seed| is_recording() || !BEYOND_THE_MODEL.contains(seed));
    for seed in seeds.take(if is_long() { 100 } else { 0 }) {
        suite.test_with(&format!("random_{seed:02}"), &needs, move || {
            compare(&format!("{seed:02}"), &History::random(seed))
        });
    }
    let algorithms: &[&str] = if is_long() { &["ffsplit", "lms"] } else { &[] };
    for algorithm in algorithms {
        for (steps, node) in [
            (["kill", "up"], 1),
            (["kill", "up"], 2),
            (["power_off", "power_on"], 1),
        ] {
            let name = format!("{algorithm}_{}_{node}", steps[0]);
            let history = History::of_restart(algorithm, steps, node);
            suite.test_with(&format!("restart_{name}"), &needs, move || {
                compare(&name, &history)
            });
        }
    }
}

fn is_recording() -> bool {
    std::env::var_os("QUORATE_RECORD").is_some()
}

fn recorded() -> PathBuf {
    source_root().join("tests/simulator/conformance/timed/recorded")
}

fn compare(name: &str, history: &History) {
    let judge = Judge::new();
    let real = history.variants().map(|variant| judge.real_run(&variant));
    if is_recording() {
        let text = format!("{history}\n{}\n{}\n{}", real[0], real[1], real[2]);
        fs::write(recorded().join(format!("{name}.txt")), text).expect("it can be written");
    }
    judge
        .agrees(history, &real)
        .unwrap_or_else(|difference| panic!("{difference}"));
}

fn replay(recording: &str) -> Result<(), String> {
    let parts = Vec::from_iter(recording.split("\n\n"));
    let history = History::parse(parts[0]);
    let variants = history.variants();
    let real = [0, 1, 2].map(|at| Seen::parse(parts[at + 1]).with_starts(&variants[at].starts()));
    Judge::new().agrees(&history, &real)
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
struct Judge(Scratch);

impl Judge {
    fn new() -> Self {
        let scratch = Scratch::new("timed");
        fs::set_permissions(scratch.path(), Permissions::from_mode(0o777)).expect("it is ours");
        let probe = CProgram::new("probe").source("tests/simulator/conformance/timed/probe.c");
        let probe = probe.link("cpg").link("quorum").link("votequorum").build();
        symlink(probe, scratch.path().join("probe")).expect("a link");
        Self(scratch)
    }

    /// The first run on real daemons that the simulation explains, or the last attempt.
    fn real_run(&self, history: &History) -> Seen {
        let (mut attempts, mut start) = (0, START);
        loop {
            let real = self.run(history, start, "--real", ProbeStart::AtOnce);
            attempts += 1;
            let limit = if real.has_brief_split() {
                ATTEMPTS_AFTER_BRIEF_SPLIT
            } else {
                ATTEMPTS
            };
            if attempts >= limit {
                return real;
            }
            match self.explain(history, &real) {
                Ok(()) => return real,
                Err(difference) => println!("again: {difference}"),
            }
            if real.has_brief_split() {
                // Five steps of this size cover the interval evenly, and the first leaves the phase
                // well behind.
                start += history.ping_interval() * 2 / 5;
            }
        }
    }

    fn agrees(&self, history: &History, real: &[Seen; 3]) -> Result<(), String> {
        for (variant, real) in history.variants().iter().zip(real) {
            self.explain(variant, real)?;
        }
        let starts = history.starts();
        let outcome = real[1].outcome(&starts);
        if real.iter().all(|run| run.outcome(&starts) == outcome) {
            for seed in 0..ALL_SEEDS {
                let simulated = self.simulate(history, seed, ProbeStart::AtOnce);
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

    /// Whether the simulation does what real daemons did. Its cuts may last until the token is
    /// retransmitted.
    fn explain(&self, history: &History, real: &Seen) -> Result<(), String> {
        let longer = history.with_wait_for_retransmission();
        if longer.is_some_and(|longer| self.find_seed(&longer, real, ProbeStart::AtOnce).is_ok()) {
            return Ok(());
        }
        self.find_seed(history, real, ProbeStart::AtOnce)
            .or_else(|_| self.find_seed(history, real, ProbeStart::AfterDaemon))
    }

    /// Looks for a seed with which the simulation does what real daemons did.
    fn find_seed(&self, history: &History, real: &Seen, probe: ProbeStart) -> Result<(), String> {
        let mut tried = String::new();
        for seed in 0..SOME_SEEDS {
            let simulated = self.simulate(history, seed, probe);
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

    fn simulate(&self, history: &History, seed: u64, probe: ProbeStart) -> Seen {
        // When a real outage begins, the heartbeats and polls of quorum devices are in any phase.
        let start = START + Duration::from_millis(seed * 1_670 % 20_000);
        self.run(history, start, &format!("--seed={seed}"), probe)
    }

    /// Runs a history from `start`. `daemons` is the option that chooses real ones or a seed.
    fn run(&self, history: &History, start: Duration, daemons: &str, probe: ProbeStart) -> Seen {
        let path = self.0.path();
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
}
