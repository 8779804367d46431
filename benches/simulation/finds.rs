//! `make bench-search`: the time from the start of a search to its shrunk find, for each planted
//! bug of `examples/replicated`.
//!
//! Both releases search for each planted bug of `examples/replicated` with the same two seeds. Bugs
//! whose patch has a line `Operations:` or `Deep:` are left out, because they need other options or
//! hundreds of runs. To measure one bug, set `QUORATE_BUG=NAME`.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;
use std::{env, fs};

use quorate_testkit::bench::document;
use quorate_testkit::{Scratch, source_root};

use crate::startup::quorate;

/// The argument that selects this measurement.
pub(crate) const MODE: &str = "finds";

/// Names the only bug to measure.
const ONLY: &str = "QUORATE_BUG";

/// Names the command of the earlier release, which `make bench-search` builds.
const EARLIER: &str = "QUORATE_EARLIER";

const BUGS: &str = "examples/replicated/bugs";
const SEEDS: usize = 2;

/// Sums over searches. The times are seconds from the start.
#[derive(Clone, Copy, Default)]
struct Effort {
    runs: f64,
    steps: f64,
    until_failure: f64,
    until_shrunk: f64,
    until_end: f64,
}

impl Effort {
    fn rows(self) -> [(&'static str, f64); 5] {
        [
            ("runs until the first failure", self.runs),
            ("seconds until the first failure", self.until_failure),
            ("seconds until the shrunk find", self.until_shrunk),
            ("seconds until the end of its ten replays", self.until_end),
            ("steps in the shrunk find", self.steps),
        ]
    }
}

/// Prints a table for the bugs and one for their sums, and writes the means to the page.
pub(crate) fn run() {
    let only = env::var(ONLY).ok();
    let mut text = String::from(
        "| planted bug | seed | seconds of the last release | now |\n|---|---|---|---|\n",
    );
    let mut before = Effort::default();
    let mut now = Effort::default();
    let mut searches = 0.0;
    for (index, (bug, patch)) in bugs().into_iter().enumerate() {
        // These bugs need options of their own, or hundreds of runs.
        let has_header = ["\nOperations: ", "\nDeep: "]
            .iter()
            .any(|header| patch.contains(header));
        if has_header || only.as_ref().is_some_and(|only| *only != bug) {
            continue;
        }
        let service = build(&bug);
        for seed in (1..=SEEDS).map(|round| (index * SEEDS + round) * 100_000) {
            let old = search(earlier(), service.path(), seed, &mut before);
            let new = search(quorate(), service.path(), seed, &mut now);
            text += &format!("| {bug} | {seed} | {old:.1} | {new:.1} |\n");
            searches += 1.0;
        }
    }
    text += "\n| sum | last release | now | ratio |\n|---|---|---|---|\n";
    let mut means = format!("| mean of {searches} searches | |\n|---|---|\n");
    for ((name, old), (_, new)) in before.rows().into_iter().zip(now.rows()) {
        text += &format!("| {name} | {old:.0} | {new:.0} | {:.2} |\n", new / old);
        means += &format!("| {name} | {:.1} |\n", new / searches);
    }
    println!("{text}");
    if only.is_none() {
        document::save("search.md", &text);
        document::replace("search", &means);
    }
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
    let script = r#"cp -r "$0"/examples/replicated/* . && patch --silent -i "$0/$1.patch" && make --silent --always-make"#;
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
    service
}

/// Adds a search to the sums, and returns the seconds until its find was shrunk.
fn search(mut command: Command, directory: &Path, seed: usize, sums: &mut Effort) -> f64 {
    command.args([
        "search",
        "--scenario=replicated.toml",
        &format!("--seed={seed}"),
    ]);
    command.current_dir(directory).env_remove("LD_LIBRARY_PATH");
    let start = Instant::now();
    let mut search = command
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .expect("quorate starts");
    let errors = BufReader::new(search.stderr.take().expect("standard error is a pipe"));
    let mut until_shrunk = None;
    for line in errors.lines().map_while(Result::ok) {
        let number_after = |text| {
            line.split_once(text)?
                .1
                .split(' ')
                .next()?
                .parse::<f64>()
                .ok()
        };
        if let Some(run) = number_after("quorate: run ") {
            sums.runs += run + 1.0;
            sums.until_failure += start.elapsed().as_secs_f64();
        } else if let Some(steps) = number_after(", shrunk to ") {
            sums.steps += steps;
            until_shrunk = Some(start.elapsed().as_secs_f64());
        }
    }
    let status = search.wait().expect("the search ends");
    sums.until_end += start.elapsed().as_secs_f64();
    let until_shrunk = until_shrunk
        .unwrap_or_else(|| panic!("{command:?} has ended with {status} and without a find"));
    sums.until_shrunk += until_shrunk;
    until_shrunk
}

pub(crate) fn earlier() -> Command {
    Command::new(env::var_os(EARLIER).expect("the variable names the earlier command"))
}
