//! The verdicts on corosync.conf are those of `corosync -t` and of the daemon.

mod errors;
mod judge;
mod recording;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::ExitCode;
use std::{env, fs};

use errors::{ERRORS, with_errors};
use judge::{Judge, simulated_verdict};
use quorate_conf::ConfigError;
use quorate_testkit::conf_files::{valid, write_files};
use quorate_testkit::{Random, Scratch, Suite, source_root};
use recording::Recorded;

fn main() -> ExitCode {
    Suite::declared().run()
}

/// The number of files with each error. With 20 or more, at least five files must have
/// each error of corosync.
const COUNT: &str = "QUORATE_CONFIGURATIONS";

fn files_each() -> usize {
    env::var(COUNT).map_or(1, |text| text.parse().expect("a number"))
}

fn seed() -> u64 {
    env::var("QUORATE_SIMULATION_SEED").map_or(1, |text| text.parse().expect("a number"))
}

#[quorate_testkit::test("cluster")]
fn random_files_get_corosyncs_verdict() {
    let (files_each, seed) = (files_each(), seed());
    let mut errors: Vec<Vec<usize>> = Vec::new();
    for _ in 0..files_each {
        errors.extend((0..ERRORS).map(|error| vec![error]));
        errors.extend((0..ERRORS / 4).map(|_| vec![]));
    }
    let mut random = Random::new(seed);
    for _ in 0..(files_each - 1) * ERRORS {
        errors.push(vec![random.below(ERRORS), random.below(ERRORS)]);
    }
    let halves = errors.split_at(errors.len() / 2);
    let judge_all = |errors: &[Vec<usize>], seed| {
        let judge = Judge::new();
        let mut random = Random::new(seed);
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        let mut differences = Vec::new();
        for errors in errors {
            let file = match &errors[..] {
                [] => valid(&mut random),
                errors => with_errors(&mut random, errors),
            };
            let (rule, difference) = judge.compare(file.text().as_bytes(), &file.hostname());
            *counts.entry(rule).or_default() += 1;
            differences.extend(difference);
        }
        (counts, differences)
    };
    let (mut counts, mut differences) = std::thread::scope(|scope| {
        let other = scope.spawn(|| judge_all(halves.1, seed ^ 1));
        let (mut counts, mut differences) = judge_all(halves.0, seed);
        let (more, others) = other.join().expect("it does not panic");
        for (rule, count) in more {
            *counts.entry(rule).or_default() += count;
        }
        differences.extend(others);
        (counts, differences)
    });
    println!(
        "{} files, {} accepted",
        errors.len(),
        counts.remove("").unwrap_or(0)
    );
    for rule in ConfigError::rules() {
        let count = counts.get(rule).copied().unwrap_or(0);
        println!("{count:6} {rule}");
        if files_each >= 20 && count < 5 && count_required(rule) {
            differences.push(format!("only {count} files with the error: {rule}"));
        }
    }
    let shown = differences.iter().take(20).cloned().collect::<Vec<_>>();
    assert!(
        shown.is_empty(),
        "{} differences:\n{}",
        differences.len(),
        shown.join("\n")
    );
}

/// Errors that a single file can't have.
fn count_required(rule: &str) -> bool {
    let others = [
        "Can't read file",
        "To reconfigure an interface",
        // `corosync -t` finds the missing node list first.
        "configuration error: nodelist or quorum.expected_votes",
    ];
    !others.iter().any(|start| rule.starts_with(start))
}

fn recorded() -> PathBuf {
    source_root().join("simulator/model/conf/tests/verdicts/recorded")
}

#[quorate_testkit::test]
fn recorded_files_get_corosyncs_verdict() {
    let files = recording::read(&fs::read(recorded()).expect("it is part of the source"));
    if env::var("QUORATE_RECORD").is_ok_and(|value| value == "1") {
        let recording = recording::write(&record(&files));
        fs::write(recorded(), recording).expect("the source can be written");
        return;
    }
    assert!(files.len() >= 200, "{} files", files.len());
    let scratch = Scratch::new("recorded");
    write_files(scratch.path());
    let has_key = PathBuf::from("/etc/corosync/authkey").exists();
    for file in files {
        if !(has_key && file.verdict.contains("/etc/corosync/authkey")) {
            let found = simulated_verdict(scratch.path(), &file.text).to_string();
            assert_eq!(found, file.verdict, "{}", file.name);
        }
    }
}

/// Judges the named files again, and 200 random ones.
fn record(files: &[Recorded]) -> Vec<Recorded> {
    let judge = Judge::new();
    let mut recorded = Vec::new();
    let mut add = |name: &str, text: &[u8], hostname: &str| {
        let (_, difference) = judge.compare(text, hostname);
        assert_eq!(difference, None, "{name}");
        recorded.push(Recorded {
            name: name.to_owned(),
            verdict: simulated_verdict(judge.directory(), text).to_string(),
            text: text.to_vec(),
        });
    };
    let is_number = |name: &str| name.bytes().all(|byte| byte.is_ascii_digit());
    for file in files.iter().filter(|file| !is_number(&file.name)) {
        add(&file.name, &file.text, "n1");
    }
    let mut random = Random::new(7);
    for number in 1..=200 {
        let file = match number % 5 {
            0 => valid(&mut random),
            _ => with_errors(&mut random, &[number % ERRORS]),
        };
        add(
            &number.to_string(),
            file.text().as_bytes(),
            &file.hostname(),
        );
    }
    recorded
}
