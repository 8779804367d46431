//! Measures both libraries alternately in one run.

use std::path::Path;

use quorate_testkit::Node;

use crate::driver::{Driver, Side, of_kind};
use crate::figures::{Ratio, median};
use crate::report::{Bound, Row, Unit};

/// The drivers of all sides on one node.
pub(crate) struct Pair([Driver; 3]);

impl Pair {
    pub(crate) fn start(node: &Node, program: &Path) -> Self {
        Self(Side::ALL.map(|side| Driver::start(node, program, side)))
    }

    /// On one processor: the first, like the daemon, or another one.
    pub(crate) fn start_on(processor: &str, node: &Node, program: &Path) -> Self {
        Self(Side::ALL.map(|side| Driver::start_on(processor, node, program, side)))
    }

    /// [`Self::start_on`] with the Rust API in place of our C libraries. That API has no guard.
    pub(crate) fn start_rust_on(processor: &str, node: &Node, program: &Path) -> Self {
        Self(Side::ALL.map(|side| match side {
            Side::Original => Driver::start_on(processor, node, program, side),
            Side::Ours | Side::Unguarded => Driver::start_rust_on(processor, node),
        }))
    }

    /// Makes each driver lock its memory, and fix the threshold of malloc.
    pub(crate) fn with_locked_memory(mut self) -> Self {
        for driver in &mut self.0 {
            driver.ask("lock");
        }
        self
    }

    /// Sends the command to both in this number of rounds, in alternating order, and compares the `summary`
    /// of each round.
    pub(crate) fn rounds(
        &mut self,
        rounds: usize,
        command: &str,
        kind: &str,
        summary: fn(&[f64]) -> f64,
    ) -> Both {
        let mut both = Both::default();
        for side in sides(rounds) {
            let samples = self.driver(side).ask(command);
            both.push(side, summary(&of_kind(&samples, kind)));
        }
        both
    }

    pub(crate) fn driver(&mut self, side: Side) -> &mut Driver {
        &mut self.0[side as usize]
    }

    /// Eight threads. The original requires a lock in the program around calls on a shared handle.
    pub(crate) fn threads(&mut self) -> Vec<Row> {
        let mut rows = Vec::new();
        for (handles, lock, what) in [
            (
                1,
                1,
                "8 threads, one handle, a mutex around the original's calls",
            ),
            (8, 0, "8 threads, a handle each"),
        ] {
            let mut both = Both::default();
            for side in sides(10) {
                let lock = if side == Side::Original { lock } else { 0 };
                let command = format!("threads 8 {handles} {lock} 1000");
                let samples = self.driver(side).ask(&command);
                assert_eq!(of_kind(&samples, "threads-wrong"), [0.0], "wrong answers");
                both.push(side, median(&of_kind(&samples, "threads-call")));
            }
            rows.push(both.row(what, Unit::PerSecond).target(Bound::AtLeast(1.0)));
        }
        rows
    }
}

/// Runs all sides in this number of rounds.
pub(crate) fn sides(rounds: usize) -> impl Iterator<Item = Side> {
    // All six orders, so that no side always follows the same one.
    (0..rounds)
        .flat_map(move |round| [0, 1, 2].map(|at| Side::ALL[(round + at * (1 + round % 2)) % 3]))
}

/// Measurements of both libraries, of equal number.
#[derive(Default)]
pub(crate) struct Both {
    pub(crate) theirs: Vec<f64>,
    pub(crate) ours: Vec<f64>,
    /// Of the same number, or none.
    pub(crate) unguarded: Vec<f64>,
}

impl Both {
    pub(crate) fn push(&mut self, side: Side, number: f64) {
        match side {
            Side::Original => self.theirs.push(number),
            Side::Ours => self.ours.push(number),
            Side::Unguarded => self.unguarded.push(number),
        }
    }

    /// Compares round by round.
    pub(crate) fn row(&self, what: &str, unit: Unit) -> Row {
        let ratio = Ratio::of(&self.ours, &self.theirs);
        let mut row = Row::new(what, unit, median(&self.theirs), median(&self.ours), ratio);
        row.noise = self.noise();
        if !self.unguarded.is_empty() {
            row.set_unguarded(Ratio::of(&self.unguarded, &self.theirs));
        }
        row
    }

    /// The original against itself: the median share by which one of its rounds differs from the next.
    pub(crate) fn noise(&self) -> Option<f64> {
        let difference = |pair: &[f64]| (pair[0] / pair[1]).max(pair[1] / pair[0]) - 1.0;
        let differences: Vec<f64> = self.theirs.windows(2).map(difference).collect();
        (!differences.is_empty()).then(|| median(&differences))
    }
}
