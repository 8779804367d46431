//! Comparisons with `corosync-vqsim`, which runs corosync's own votequorum.
//!
//! `QUORATE_VQSIM_STEPS` sets the number of compared steps and `QUORATE_VQSIM_SEED` selects the scenarios.

mod cluster;
mod configuration;
mod engine;
mod scenario;

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::thread;

/// vqsim mostly sleeps; this many processes keep about one processor busy.
const WORKERS: usize = 6;

struct Settings {
    seed: u64,
    steps: usize,
}

impl Settings {
    fn from_env(default_steps: usize) -> Settings {
        let seed = number("QUORATE_VQSIM_SEED").unwrap_or(0);
        let steps =
            number("QUORATE_VQSIM_STEPS").map_or(default_steps, |steps| steps.try_into().unwrap());
        println!("QUORATE_VQSIM_SEED={seed} QUORATE_VQSIM_STEPS={steps}");
        Settings { seed, steps }
    }
}

fn number(variable: &str) -> Option<u64> {
    let text = std::env::var(variable).ok();
    text.map(|text| text.parse().expect("a number"))
}

/// Runs numbered scenarios in parallel until they have compared `steps` steps. `run` gets the
/// scenario's number and the steps left, and returns the steps compared.
fn run_scenarios(steps: usize, run: impl Fn(u64, usize) -> usize + Sync) {
    let next = AtomicU64::new(0);
    let done = AtomicUsize::new(0);
    thread::scope(|scope| {
        for _ in 0..WORKERS {
            scope.spawn(|| {
                while let Some(left) = steps.checked_sub(done.load(Ordering::Relaxed)) {
                    if left == 0 {
                        return;
                    }
                    let compared = run(next.fetch_add(1, Ordering::Relaxed), left);
                    done.fetch_add(compared.max(1), Ordering::Relaxed);
                }
            });
        }
    });
}
