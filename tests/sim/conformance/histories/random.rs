//! Plays new random histories in parallel.

use std::env;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

use super::configurations::CONFIGURATIONS;
use super::history::generate;
use super::play::{Step, differences, recording};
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

#[derive(Default)]
struct Tally {
    steps: usize,
    rings: usize,
    /// Rings whose message order can vary, and those in token order.
    ordered: usize,
    in_token_order: usize,
    wrong: Vec<String>,
}

pub(crate) fn play(histories: u64) {
    let seed = seed();
    let next = AtomicU64::new(0);
    let tally = Mutex::new(Tally::default());
    thread::scope(|scope| {
        for _ in 0..WORKERS {
            scope.spawn(|| {
                loop {
                    let number = next.fetch_add(1, Ordering::Relaxed);
                    if number >= histories {
                        return;
                    }
                    one(number, seed + number, &tally);
                }
            });
        }
    });
    let tally = tally.into_inner().expect("no thread failed");
    println!(
        "seeds {} to {}: {} steps, {} rings, {} of {} sent in token order",
        seed,
        seed + histories - 1,
        tally.steps,
        tally.rings,
        tally.in_token_order,
        tally.ordered
    );
    let wrong = &tally.wrong;
    assert!(
        wrong.is_empty(),
        "{} differ:\n{}",
        wrong.len(),
        wrong.join("\n")
    );
}

fn one(number: u64, seed: u64, tally: &Mutex<Tally>) {
    let turn = usize::try_from(number).expect("few histories") % CONFIGURATIONS.len();
    let configuration = &CONFIGURATIONS[turn];
    let played = panic::catch_unwind(AssertUnwindSafe(|| {
        let real = play_live(configuration, &generate(configuration, seed));
        let report = differences(&real, &simulate(configuration, &real));
        (real, report)
    }));
    let mut tally = tally.lock().expect("no thread failed");
    let name = configuration.name;
    match played {
        Ok((real, report)) => {
            tally.count(&real);
            let result = if report.is_empty() { "same" } else { "differs" };
            println!("{name}, seed {seed}: {result}");
            if !report.is_empty() {
                let text = recording(&real);
                tally
                    .wrong
                    .push(format!("{name}, seed {seed}:\n{report}{text}"));
            }
        }
        Err(_) => {
            println!("{name}, seed {seed}: could not be played");
            tally
                .wrong
                .push(format!("{name}, seed {seed}: could not be played"));
        }
    }
}

impl Tally {
    fn count(&mut self, real: &[Step]) {
        self.steps += real.len();
        for ring in real.iter().flat_map(|step| &step.rings) {
            self.rings += 1;
            if let Some(expected) = ring.is_in_token_order() {
                self.ordered += 1;
                self.in_token_order += usize::from(expected);
            }
        }
    }
}
