//! Runs random histories in parallel, and passes their failures on in the order of the runs, so
//! that the number of jobs does not change the result.
//!
//! Worker threads ask the `Planner` for the next history, run it, and put the result into a
//! `ReorderBuffer`. The calling thread receives the failures from that buffer one at a time, and
//! may shrink each while the workers continue.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::time::Instant;

use parking_lot::{Condvar, Mutex};
use quorate_scenario::{Operation, Timeliness, Verdict, Voids};

use crate::context::Context;
use crate::error::SearchError;
use crate::failed_run::FailedRun;
use crate::histories::{Generator, Planned, Planner};
use crate::observer::{Activity, Event, Progress};
use crate::statistics::Explored;
use crate::time_limit::TimeLimit;

/// The most histories that are saved for the user as slow: they timed out on a loaded machine, and
/// passed when repeated alone.
const MAX_SLOW: usize = 10;

/// The state that the workers share: what to run next, when to stop, and the statistics. Runs are
/// numbered from 0 within this process's share (`--shard`) of the search.
struct Exploration<'a> {
    planner: Planner<'a>,
    /// Runs with this or a higher number do not start, or are cancelled. An error, or a failure
    /// that ends the search, lowers the number.
    end: u64,
    explored: Explored,
}

/// Holds each result until all earlier runs have ended, and then sends a failed run to `failures`.
struct ReorderBuffer {
    /// The number of the run whose result must be reported next.
    next: u64,
    /// The results that are held, by run number. The value is `None` for a run that has passed.
    ended: BTreeMap<u64, Option<FailedRun>>,
    failures: SyncSender<FailedRun>,
}

struct Workers<'a> {
    cx: Context<'a>,
    ends_at_failure: bool,
    /// The moment after which no further run starts, from `--duration`. The very first run starts
    /// in any case.
    deadline: Option<Instant>,
    progress: Box<dyn Progress>,
    shared: Mutex<Exploration<'a>>,
    /// Signalled when a run ends or an error stops the search. A worker sleeps on it in `next`
    /// while its choice depends on an unfinished run.
    has_changed: Condvar,
}

/// Runs histories until `--runs` or `--duration` is used up, and returns their statistics. Calls
/// `on_failure` for each failed run.
///
/// With `ends_at_failure`, the first failure ends the runs, although runs that had begun may still
/// report further failures.
pub(crate) fn explore(
    cx: Context<'_>,
    generator: &Generator,
    ends_at_failure: bool,
    mut on_failure: impl FnMut(FailedRun) -> Result<(), SearchError>,
) -> Explored {
    let began = Instant::now();
    let limit = cx.options.own_runs();
    let workers = Workers {
        cx,
        ends_at_failure,
        deadline: cx.options.time.map(TimeLimit::end_of_exploring),
        progress: cx.observer.begin(limit),
        shared: Mutex::new(Exploration {
            planner: Planner::new(generator),
            end: limit.unwrap_or(u64::MAX),
            explored: Explored::default(),
        }),
        has_changed: Condvar::new(),
    };
    // The channel has no buffer, so the workers pause at a second failure while the first is being
    // shrunk. A queued failure would be lost if the search were killed.
    let (failures, received) = sync_channel(0);
    let order = Mutex::new(ReorderBuffer {
        next: 0,
        ended: BTreeMap::new(),
        failures,
    });
    std::thread::scope(|scope| {
        scope.spawn(|| {
            // Move the sender into this thread, so that the loop below ends when the thread does.
            let order = order;
            std::thread::scope(|scope| {
                for _ in 0..cx.options.jobs {
                    scope.spawn(|| workers.work(&order));
                }
            });
            let ReorderBuffer {
                ended, failures, ..
            } = order.into_inner();
            // Pass on the failures that are still held back, because after an interrupt earlier
            // runs never end.
            ended
                .into_values()
                .flatten()
                .for_each(|found| _ = failures.send(found));
        });
        for found in received {
            if let Err(error) = on_failure(found) {
                workers.stop(error);
            }
        }
    });
    let Exploration {
        planner, explored, ..
    } = workers.shared.into_inner();
    let mut novelty = planner.finish();
    novelty.last = novelty.last.map(|run| cx.options.shard.number(run));
    Explored {
        rate: explored.runs as f64 / began.elapsed().as_secs_f64(),
        novelty,
        needs_disk_error: cx.options.needs_disk_error,
        ..explored
    }
}

impl Workers<'_> {
    /// Runs one history after another on the calling thread, until no further run may start.
    fn work(&self, order: &Mutex<ReorderBuffer>) {
        while let Some(planned) = self.next() {
            let run = planned.run;
            // The closure cancels the run if a failure or an error has lowered `end` to its number
            // or below.
            let verdict = self
                .cx
                .runner
                .explore(&planned.history, &|| run >= self.shared.lock().end);
            let found = match verdict {
                Ok(verdict) => self.count(planned, verdict),
                Err(SearchError::Cancelled) => return,
                Err(error) => return self.stop(error),
            };
            // Pass on all results that no longer wait for an earlier run.
            let order = &mut *order.lock();
            order.ended.insert(run, found);
            while let Some(found) = order.ended.remove(&order.next) {
                order.next += 1;
                if let Some(found) = found {
                    // Sending cannot fail, because the receiver outlives the workers.
                    let _ = order.failures.send(found);
                }
            }
        }
    }

    fn seed(&self, run: u64) -> u64 {
        let options = self.cx.options;
        options.seed.wrapping_add(options.shard.number(run))
    }

    /// Chooses the history for the next run, or returns `None` if no further run may start. The
    /// choice depends on the results of some earlier runs, so the calling worker sleeps until those
    /// have ended.
    fn next(&self) -> Option<Planned> {
        let mut shared = self.shared.lock();
        loop {
            let run = shared.planner.next_run();
            let is_late = self.deadline.is_some_and(|end| Instant::now() >= end);
            if run >= shared.end || (is_late && run > 0) {
                return None;
            }
            match shared.planner.plan(self.seed(run)) {
                Some(planned) => return Some(planned),
                None => self.has_changed.wait(&mut shared),
            }
        }
    }

    /// Cancels all runs. Only the first error is kept.
    fn stop(&self, error: SearchError) {
        let mut shared = self.shared.lock();
        shared.end = 0;
        shared.explored.error.get_or_insert(error);
        self.has_changed.notify_all();
    }

    /// Adds a run to the search's statistics, and returns the run if it has failed.
    fn count(&self, planned: Planned, verdict: Verdict) -> Option<FailedRun> {
        let Exploration {
            planner,
            end,
            explored,
        } = &mut *self.shared.lock();
        let shard = self.cx.options.shard;
        let run = planned.run;
        let origin = match planned.parent {
            Some(parent) => format!("derived from run {}", shard.number(parent)),
            None => format!("seed {}", self.seed(run)),
        };
        let origin = format!("run {} ({origin})", shard.number(run));
        let found = FailedRun::of(&planned.history, &verdict, &origin);
        let was_slow = verdict.timeliness == Timeliness::Slow;
        explored.runs += 1;
        explored.has_tested_programs |= verdict.has_tested_programs;
        explored.failures += u64::from(found.is_some());
        explored.derived += u64::from(planned.parent.is_some());
        explored.slow += usize::from(was_slow);
        if was_slow && explored.slow <= MAX_SLOW {
            self.cx.observer.notify(Event::Slow {
                origin: &origin,
                history: &planned.history,
            });
        }
        // A failed run ends early, so the checks that it has skipped deserve no warning.
        if found.is_none() {
            let warnings = verdict
                .caveats()
                .filter_map(|it| Some((it.name.clone(), it.skipped.clone()?)));
            explored.warnings.extend(warnings);
            // The faults that a search generates need not hit a call.
            let base = planned.history.base_scenario();
            let has_faults = !base.faults.is_empty()
                || base
                    .operations()
                    .any(|it| matches!(it, Operation::DiskError(_)));
            let doubts = verdict.doubts().zip(verdict.doubt_messages());
            let own = doubts.filter(|(it, _)| has_faults || it.voids != Voids::PassOfOwnFault);
            let untested = BTreeSet::from_iter(own.map(|(_, message)| message));
            let common = explored.untested.get_or_insert_with(|| untested.clone());
            common.retain(|message| untested.contains(message));
        }
        explored.coverage.merge(verdict.coverage);
        self.progress.advance(Activity::Exploring);

        if found.is_some() && self.ends_at_failure {
            // Cancel the later runs, because the search reports only its earliest failure.
            *end = run.min(*end);
        }
        planner.end(planned, found.is_none().then_some(verdict.observations));
        self.has_changed.notify_all();
        found
    }
}
