//! `make bench-search`: the number of runs that a search takes to each planted bug of `examples/replicated`.

use std::fmt::Write as _;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::{env, fs};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate_testkit::{Scratch, source_root};

use crate::figures::median;
use crate::search::without_progress;
use crate::startup::quorate;
use crate::turns::earlier;

/// The argument that selects this measurement.
pub(crate) const MODE: &str = "finds";

/// Names the only bug to measure.
const ONLY: &str = "QUORATE_BUG";

const BUGS: &str = "tests/simulator/programs/replicated";
const SEEDS: u32 = 10;

/// A search that has found nothing after this many runs counts with this number.
const LIMIT: u32 = 60;

/// A table, and whether it has all bugs.
pub(crate) fn measure() -> (String, bool) {
    let only = env::var(ONLY).ok();
    let mut text = String::from("| planted bug | d12952db | now |\n|---|---|---|\n");
    let mut row = |name: &str, [before, now]: [f64; 2]| {
        // Writing to a string does not fail.
        let _ = writeln!(text, "| {name} | {before} | {now} |");
    };
    let mut sums = [0.0; 2];
    for (bug, patch) in bugs() {
        // Disks, dates and a number of nodes need options that d12952db lacks, and deep bugs more runs.
        let has_header = ["\nOperations: ", "\nDeep: "]
            .iter()
            .any(|header| patch.contains(header));
        if has_header || only.as_ref().is_some_and(|only| *only != bug) {
            continue;
        }
        let service = build(&bug);
        let runs = |command: fn() -> Command, words: &str| {
            let of_seed = |seed| runs_to_find(command(), service.path(), words, seed * 100_000);
            median(&Vec::from_iter((1..=SEEDS).map(of_seed)))
        };
        let medians = [
            runs(earlier, "--scenario=earlier.toml"),
            runs(quorate, "--scenario=replicated.toml"),
        ];
        sums = [0, 1].map(|at| sums[at] + medians[at]);
        row(&bug, medians);
    }
    row("**sum**", sums);
    (text, only.is_none())
}

/// The names and texts of the patches.
fn bugs() -> Vec<(String, String)> {
    let files = fs::read_dir(source_root().join(BUGS)).expect("the patches have a directory");
    let patch = |file: fs::DirEntry| {
        let name = file
            .file_name()
            .to_str()?
            .strip_suffix(".patch")?
            .to_owned();
        Some((name, fs::read_to_string(file.path()).ok()?))
    };
    let mut bugs = Vec::from_iter(files.flatten().filter_map(patch));
    bugs.sort();
    bugs
}

fn build(bug: &str) -> Scratch {
    let service = Scratch::new("finds");
    let script = r#"cp "$0"/examples/replicated/* . && patch --silent -i "$0/$1.patch" && make --silent --always-make"#;
    let mut command = Command::new("sh");
    command
        .args(["-c", script])
        .arg(source_root())
        .arg(format!("{BUGS}/{bug}"));
    let status = command
        .env_remove("MAKEFLAGS")
        .current_dir(service.path())
        .status();
    assert!(
        status.is_ok_and(|status| status.success()),
        "{bug} does not build"
    );
    let scenario = fs::read_to_string(service.path().join("replicated.toml"))
        .expect("the example has a scenario");
    fs::write(
        service.path().join("earlier.toml"),
        without_progress(&scenario),
    )
    .expect("the scenario can be written");
    service
}

/// Ends the search before it shrinks its find.
fn runs_to_find(mut search: Command, directory: &Path, words: &str, seed: u32) -> f64 {
    search.arg("search").args(words.split(' '));
    search.args([format!("--seed={seed}"), format!("--runs={LIMIT}")]);
    search.current_dir(directory).env_remove("LD_LIBRARY_PATH");
    let mut search = search
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .expect("quorate starts");
    let errors = BufReader::new(search.stderr.take().expect("standard error is a pipe"));
    let mut found = None;
    for line in errors.lines().map_while(Result::ok) {
        let run = line
            .strip_prefix("quorate: run ")
            .filter(|rest| rest.contains(" failed: "));
        if let (None, Some((run, _))) = (found, run.and_then(|rest| rest.split_once(' '))) {
            found = run.parse::<u32>().ok();
            kill(Pid::from_raw(search.id() as i32), Signal::SIGTERM)
                .expect("a child can be signalled");
        }
    }
    let status = search.wait().expect("the search ends");
    assert!(
        found.is_some() || status.success(),
        "the search has ended with {status}"
    );
    f64::from(found.map_or(LIMIT, |run| run + 1))
}
