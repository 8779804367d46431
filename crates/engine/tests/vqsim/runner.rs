//! Runs comparisons with `corosync-vqsim`, configured by the environment.
//!
//! `QUORATE_VQSIM_STEPS` sets the number of compared steps and `QUORATE_VQSIM_SEED` selects the scenarios.
//! `QUORATE_REQUIRE_ALL=1` makes a missing `corosync-vqsim` a failure.

use std::io::Write as _;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::thread;

/// vqsim mostly sleeps; this many processes keep about one processor busy.
const WORKERS: usize = 6;

pub(crate) struct Settings {
    /// The path of `corosync-vqsim`.
    pub(crate) vqsim: PathBuf,
    pub(crate) seed: u64,
    pub(crate) steps: usize,
}

impl Settings {
    /// Returns `None` if `corosync-vqsim` is not installed.
    pub(crate) fn from_env(default_steps: usize) -> Option<Settings> {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let vqsim = std::env::split_paths(&path)
            .map(|dir| dir.join("corosync-vqsim"))
            .find(|file| file.is_file());
        let Some(vqsim) = vqsim else {
            // Not println!, whose output the harness hides.
            let line = b"skipped: corosync-vqsim is not installed\n";
            std::io::stdout().write_all(line).unwrap();
            let required = std::env::var_os("QUORATE_REQUIRE_ALL").is_some();
            assert!(!required, "corosync-vqsim is required");
            return None;
        };
        let seed = number("QUORATE_VQSIM_SEED").unwrap_or(0);
        let steps =
            number("QUORATE_VQSIM_STEPS").map_or(default_steps, |steps| steps.try_into().unwrap());
        println!("QUORATE_VQSIM_SEED={seed} QUORATE_VQSIM_STEPS={steps}");
        Some(Settings { vqsim, seed, steps })
    }
}

fn number(variable: &str) -> Option<u64> {
    let text = std::env::var(variable).ok();
    text.map(|text| text.parse().expect("a number"))
}

/// Runs numbered scenarios in parallel until they have compared `steps` steps. `run` gets the
/// scenario's number and the steps left, and returns the steps compared.
pub(crate) fn run_scenarios(steps: usize, run: impl Fn(u64, usize) -> usize + Sync) {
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
