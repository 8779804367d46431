//! Plays new random histories in parallel.

use std::env;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

use super::configurations::CONFIGURATIONS;
use super::history::generate;
use super::play::{differences, recording};
use super::{play_live, simulate};

/// Number of clusters that run at the same time.
const WORKERS: usize = 4;

fn number(variable: &str) -> Option<u64> {
    let text = env::var(variable).ok()?;
    let number = text.parse();
    Some(number.unwrap_or_else(|_| panic!("{variable}={text}: not a number")))
}

pub(crate) fn seed() -> u64 {
    number("QUORATE_SIMULATION_SEED").unwrap_or(0)
}

/// Number of new histories to play.
pub(crate) fn histories() -> Option<u64> {
    number("QUORATE_SIMULATION_HISTORIES")
}

pub(crate) fn play(histories: u64) {
    let seed = seed();
    let next = AtomicU64::new(0);
    let wrong = Mutex::new(Vec::new());
    thread::scope(|scope| {
        for _ in 0..WORKERS {
            scope.spawn(|| {
                loop {
                    let number = next.fetch_add(1, Ordering::Relaxed);
                    if number >= histories {
                        return;
                    }
                    one(number, seed + number, &wrong);
                }
            });
        }
    });
    let wrong = wrong.into_inner().expect("no thread failed");
    assert!(
        wrong.is_empty(),
        "{} differ:\n{}",
        wrong.len(),
        wrong.join("\n")
    );
}

fn one(number: u64, seed: u64, wrong: &Mutex<Vec<String>>) {
    let turn = usize::try_from(number).expect("few histories") % CONFIGURATIONS.len();
    let configuration = &CONFIGURATIONS[turn];
    let history = generate(configuration, seed);
    let played = panic::catch_unwind(AssertUnwindSafe(|| {
        let real = play_live(configuration, &history);
        let report = differences(&real, &simulate(configuration, &real));
        (real, report)
    }));
    let mut wrong = wrong.lock().expect("no thread failed");
    let name = configuration.name;
    match played {
        Ok((real, report)) => {
            let result = if report.is_empty() { "same" } else { "differs" };
            println!("{name}, seed {seed}: {result}");
            if !report.is_empty() {
                let text = recording(&real);
                wrong.push(format!("{name}, seed {seed}:\n{report}{text}"));
            }
        }
        Err(_) => {
            println!("{name}, seed {seed}: could not be played");
            let steps = Vec::from_iter(history.iter().flatten().map(ToString::to_string));
            wrong.push(format!(
                "{name}, seed {seed}: could not be played:\n{}",
                steps.join("\n")
            ));
        }
    }
}
