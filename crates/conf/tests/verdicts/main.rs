//! The verdicts on corosync.conf are those of `corosync -t` and of the daemon.

mod errors;
mod judge;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::ExitCode;
use std::{env, fs};

use errors::{ERRORS, with_errors};
use judge::{Judge, simulated_verdict};
use quorate_conf::ConfigError;
use quorate_testkit::conf_files::{valid, write_files};
use quorate_testkit::{Random, Requirements, Scratch, Suite, add_tests, source_root};

fn main() -> ExitCode {
    let mut suite = Suite::from_arguments();
    add_tests!(suite, [recorded_files_get_corosyncs_verdict]);
    let needs = Requirements::cluster().root();
    add_tests!(suite, &needs, [random_files_get_corosyncs_verdict]);
    suite.run()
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
        let count = counts.remove(rule).unwrap_or(0);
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
    source_root().join("crates/conf/tests/verdicts/recorded")
}

fn recorded_files_get_corosyncs_verdict() {
    let bytes = fs::read(recorded()).expect("it is part of the source");
    if env::var("QUORATE_RECORD").is_ok_and(|value| value == "1") {
        fs::write(recorded(), record(&bytes)).expect("the source can be written");
        return;
    }
    let scratch = Scratch::new("recorded");
    write_files(scratch.path());
    let has_key = PathBuf::from("/etc/corosync/authkey").exists();
    let mut files = 0;
    for (name, verdict, text) in judge::parse_recorded(&bytes) {
        if !(has_key && verdict.contains("/etc/corosync/authkey")) {
            let found = simulated_verdict(scratch.path(), text).to_string();
            assert_eq!(found, verdict, "{name}");
        }
        files += 1;
    }
    assert!(files >= 200, "{files} files");
}

/// Judges the named files again, and 200 random ones.
fn record(bytes: &[u8]) -> Vec<u8> {
    let judge = Judge::new();
    let mut recorded = Vec::new();
    let mut add = |name: &str, text: &[u8], hostname: &str| {
        let (_, difference) = judge.compare(text, hostname);
        assert_eq!(difference, None, "{name}");
        let verdict = simulated_verdict(judge.directory(), text);
        recorded.extend(format!("=== {name}: {verdict}\n").as_bytes());
        recorded.extend(text);
    };
    let is_number = |name: &str| name.bytes().all(|byte| byte.is_ascii_digit());
    for (name, _, text) in judge::parse_recorded(bytes) {
        if !is_number(&name) {
            add(&name, text, "n1");
        }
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
