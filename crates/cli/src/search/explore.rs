//! Runs histories in parallel, and hands on their failures in the order of the runs.

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::time::Instant;

use parking_lot::{Condvar, Mutex};
use quorate_cluster::search::{Explorer, History, Novelty, Planned};
use quorate_programs::trial::{Failed, Outcome, Stop, Trial};
use quorate_scenario::Coverage;
use quorate_timeline::text::plural;

use super::arguments::{Arguments, Plan};
use super::conclusion::keep_slow;
use super::progress::Progress;

/// The number of failures that wait while one is shrunk. Then the runs wait too.
const QUEUE: usize = 64;

/// The most histories that are kept because they were slow.
const MAX_SLOW: usize = 10;

/// The part of a search that one job makes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Shard {
    /// From 0.
    index: u64,
    count: u64,
}

impl FromStr for Shard {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let numbers = text
            .split_once('/')
            .map(|(one, all)| (one.parse::<u32>(), all.parse()));
        match numbers {
            Some((Ok(one), Ok(all))) if (1..=all).contains(&one) => Ok(Self {
                index: u64::from(one) - 1,
                count: all.into(),
            }),
            _ => Err("expected a job from 1 and the number of jobs, as in 3/20"),
        }
    }
}

impl Shard {
    /// Its part of this number of runs.
    pub(super) fn share(self, runs: u64) -> u64 {
        runs.saturating_sub(self.index).div_ceil(self.count)
    }

    /// The number that one of its runs has in the whole search.
    fn number(self, run: u64) -> u64 {
        run.wrapping_mul(self.count).wrapping_add(self.index)
    }
}

/// A history that fails.
pub(super) struct Found {
    pub(super) history: History,
    pub(super) failed: Failed,
    /// Its run, for people: `run 3 (seed 1003)`.
    pub(super) origin: String,
}

/// The result of all runs.
#[derive(Default)]
pub(super) struct Explored {
    /// The number of runs that have ended, and how many that were a second.
    pub(super) runs: u64,
    pub(super) rate: f64,
    /// The number of those that were derived, and of those that have passed only alone.
    pub(super) derived: u64,
    slow: usize,
    pub(super) coverage: Coverage,
    pub(super) novelty: Novelty,
    /// What runs have not examined, with the number of those runs.
    pub(super) skipped: BTreeMap<String, u64>,
    pub(super) stop: Option<Stop>,
}

/// What the workers share. Runs have the numbers that they have in this shard.
struct Shared<'a> {
    explorer: Explorer<'a>,
    /// The first run that does not start.
    end: u64,
    explored: Explored,
}

/// The runs whose failures have not been handed on, since earlier ones have not ended.
struct Order {
    next: u64,
    ended: BTreeMap<u64, Option<Found>>,
    failures: SyncSender<Found>,
}

struct Workers<'a> {
    arguments: &'a Arguments,
    plan: &'a Plan,
    trial: &'a Trial,
    deadline: Option<Instant>,
    progress: Progress,
    shared: Mutex<Shared<'a>>,
    has_changed: Condvar,
}

/// Without `--finds`, the search ends at its first failure; `on_failure` may still get later ones.
pub(super) fn explore(
    arguments: &Arguments,
    plan: &Plan,
    trial: &Trial,
    mut on_failure: impl FnMut(Found) -> Result<(), Stop>,
) -> Explored {
    let limit = arguments.runs().map(|runs| arguments.shard.share(runs));
    let workers = Workers {
        arguments,
        plan,
        trial,
        deadline: arguments.duration.map(|time| plan.began + time),
        progress: limit.map_or_else(Progress::spinner, Progress::of_runs),
        shared: Mutex::new(Shared {
            explorer: Explorer::new(&plan.generator),
            end: limit.unwrap_or(u64::MAX),
            explored: Explored::default(),
        }),
        has_changed: Condvar::new(),
    };
    let (failures, received) = sync_channel(QUEUE);
    let order = Mutex::new(Order {
        next: 0,
        ended: BTreeMap::new(),
        failures,
    });
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let order = order;
            std::thread::scope(|scope| {
                for _ in 0..arguments.jobs(plan.generator.scenario().schedule.is_seeded()) {
                    scope.spawn(|| workers.work(&order));
                }
            });
            let Order {
                ended, failures, ..
            } = order.into_inner();
            // After an interrupt, earlier runs may never have ended.
            ended
                .into_values()
                .flatten()
                .for_each(|found| _ = failures.send(found));
        });
        for found in received {
            if let Err(stop) = on_failure(found) {
                workers.stop(stop);
            }
        }
    });
    let Shared {
        explorer, explored, ..
    } = workers.shared.into_inner();
    let mut novelty = explorer.finish();
    novelty.last = novelty.last.map(|run| arguments.shard.number(run));
    Explored {
        rate: workers.progress.rate(),
        novelty,
        ..explored
    }
}

impl Workers<'_> {
    fn work(&self, order: &Mutex<Order>) {
        while let Some(planned) = self.next() {
            let run = planned.run;
            let outcome = self
                .trial
                .run(&planned.history, || run >= self.shared.lock().end);
            let found = match outcome {
                Ok(outcome) => self.count(planned, outcome),
                Err(stop) => return self.stop(stop),
            };
            let order = &mut *order.lock();
            order.ended.insert(run, found);
            while let Some(found) = order.ended.remove(&order.next) {
                order.next += 1;
                if let Some(found) = found {
                    // The receiver outlives the workers.
                    let _ = order.failures.send(found);
                }
            }
        }
    }

    fn seed(&self, run: u64) -> u64 {
        self.plan
            .seed
            .wrapping_add(self.arguments.shard.number(run))
    }

    fn next(&self) -> Option<Planned> {
        let mut shared = self.shared.lock();
        loop {
            let run = shared.explorer.next_run();
            if run >= shared.end || self.deadline.is_some_and(|end| Instant::now() >= end) {
                return None;
            }
            match shared.explorer.plan(self.seed(run)) {
                Some(planned) => return Some(planned),
                None => self.has_changed.wait(&mut shared),
            }
        }
    }

    fn stop(&self, stop: Stop) {
        let mut shared = self.shared.lock();
        shared.end = 0;
        shared.explored.stop.get_or_insert(stop);
        self.has_changed.notify_all();
    }

    /// Adds a run to the result, and returns it if it has failed.
    fn count(&self, planned: Planned, outcome: Outcome) -> Option<Found> {
        let Shared {
            explorer,
            end,
            explored,
        } = &mut *self.shared.lock();
        let (shard, run) = (self.arguments.shard, planned.run);
        let origin = match planned.parent {
            Some(parent) => format!("derived from run {}", shard.number(parent)),
            None => format!("seed {}", self.seed(run)),
        };
        let origin = format!("run {} ({origin})", shard.number(run));
        explored.runs += 1;
        explored.derived += u64::from(planned.parent.is_some());
        explored.slow += usize::from(outcome.was_slow);
        if outcome.was_slow && explored.slow <= MAX_SLOW {
            keep_slow(
                self.arguments,
                &self.seed(run).to_string(),
                &origin,
                &planned.history,
            );
        }
        // A run that fails ends early.
        let skipped = if outcome.failed.is_none() {
            outcome.skipped
        } else {
            Vec::new()
        };
        for skipped in BTreeSet::from_iter(skipped) {
            *explored.skipped.entry(skipped).or_default() += 1;
        }
        explored.coverage.merge(outcome.coverage);
        self.progress
            .advance(|done, rate| match self.arguments.runs() {
                Some(runs) => format!(
                    "{done} of {}, {rate:.1} a second",
                    plural(shard.share(runs), "run")
                ),
                None => format!("{}, {rate:.1} a second", plural(done, "run")),
            });
        let history = planned.history.clone();
        let found = outcome.failed.map(|failed| Found {
            history,
            failed,
            origin,
        });
        if found.is_some() && self.arguments.finds.is_none() {
            // Later runs cannot change the result.
            *end = run.min(*end);
        }
        explorer.end(planned, found.is_none().then_some(outcome.observations));
        self.has_changed.notify_all();
        found
    }
}
