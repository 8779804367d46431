//! Shrinks a history that fails, and replays the result.
//!
//! `histories::shrink` proposes shorter histories, and this module runs them. A shorter history may
//! fail only by chance, and would then be useless as a find. So the result is always replayed. A
//! history with a seeded schedule nearly always repeats, so it is first shrunk with one run for
//! each proposal. If fewer than half of the replays fail, shrinking starts over from the original
//! history: first without the shortcuts that skip properties, if it has taken any, and then
//! demanding two failures of each proposal.

use std::ffi::OsString;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use quorate_scenario::{Timeliness, Verdict};

use crate::context::Context;
use crate::error::SearchError;
use crate::failed_run::FailedRun;
use crate::histories::{History, shrink, shrink_losses, without_triggers};
use crate::observer::{Activity, Event, Progress};
use crate::parallel;
use crate::runner::IsObsolete;
use crate::shortcuts::{self, Shortcuts};
use crate::statistics::Replays;

const REPLAYS: usize = 10;
/// The number of replays of a run that hangs, and of the runs on real daemons for `--confirm`.
pub(crate) const SLOW_REPLAYS: usize = 3;

/// How closely the failure of a shorter history must match the original failure.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Likeness {
    /// The same invariant, expectation or program must fail. The message may differ.
    Failure,
    /// The signature of the message and the place of any crash must match too.
    Symptom,
}

/// How often a shorter history must fail, and within how many runs, to be accepted. A history that
/// has failed only by chance would not replay.
#[derive(Clone, Copy)]
struct Evidence {
    failures: usize,
    runs: usize,
}

impl Evidence {
    /// The evidence for histories whose runs repeat exactly or take very long.
    const EXACT: Self = Self {
        failures: 1,
        runs: 1,
    };
    /// The evidence for histories that fail reliably but not deterministically.
    const REPEATED: Self = Self {
        failures: 2,
        runs: 2,
    };
    /// The evidence for histories that fail only sometimes.
    const FLAKY: Self = Self {
        failures: 2,
        runs: 5,
    };
}

/// Runs shorter versions of a failing history, and keeps the shortest version that still fails.
struct Shrinker<'a> {
    cx: Context<'a>,
    /// The best result so far. Each simpler history that fails replaces it.
    found: &'a mut FailedRun,
    likeness: Likeness,
    evidence: Evidence,
    shortcuts: Shortcuts,
    progress: Box<dyn Progress>,
    /// The number of histories that have been tried. Parallel runs whose result was not needed are
    /// left out, so the count does not depend on `--jobs`.
    candidates: usize,
    /// The error, such as Ctrl-C, that has ended the shrinking. Once it is set, no further
    /// candidate runs, and each is treated as if it had passed.
    error: Option<SearchError>,
}

impl Shrinker<'_> {
    /// Runs shorter histories, keeps the first that shows the original failure, and returns its
    /// index.
    fn first_failing(&mut self, histories: &[History]) -> Option<usize> {
        if self.error.is_some() {
            return None;
        }
        let result = match self.shortcuts {
            Shortcuts::OnTrial => self.run_and_try_shortcuts(histories),
            Shortcuts::Off | Shortcuts::On => self.run(histories),
        };
        // The callback cannot return an error, so store it for `shrink_failure`.
        let first = result.map_err(|error| self.error = Some(error)).ok()?;
        self.candidates += first
            .as_ref()
            .map_or(histories.len(), |(index, _)| index + 1);
        let (index, failed) = first?;
        *self.found = failed;
        Some(index)
    }

    fn run(&self, histories: &[History]) -> Result<Option<(usize, FailedRun)>, SearchError> {
        parallel::first(self.cx, histories.len(), |index, is_obsolete| {
            self.failure_of(&histories[index], is_obsolete)
        })
    }

    /// Like `run`, with one extra run that tests whether shortcuts change the known failure. If
    /// they do, they are turned off and `histories` run again.
    fn run_and_try_shortcuts(
        &mut self,
        histories: &[History],
    ) -> Result<Option<(usize, FailedRun)>, SearchError> {
        let try_shortcuts = || shortcuts::are_harmless(self.cx, self.found);
        // With `--jobs 1`, runs may share files, and so must never overlap.
        let (first, are_harmless) = if self.cx.jobs == 1 {
            (self.run(histories), try_shortcuts())
        } else {
            std::thread::scope(|scope| {
                let comparison = scope.spawn(try_shortcuts);
                let first = self.run(histories);
                (first, comparison.join().expect("a run does not panic"))
            })
        };
        if are_harmless? {
            self.shortcuts = Shortcuts::On;
            return first;
        }
        self.shortcuts = Shortcuts::Off;
        self.run(histories)
    }

    /// Returns the last failed run if `history` shows the original failure as often as
    /// `self.evidence` demands.
    fn failure_of(
        &self,
        history: &History,
        is_obsolete: IsObsolete<'_>,
    ) -> Result<Option<FailedRun>, SearchError> {
        let known = &*self.found;
        let has_symptom =
            |failed: &FailedRun| self.likeness == Likeness::Failure || failed.has_symptom_of(known);
        let Evidence {
            mut failures,
            mut runs,
        } = self.evidence;
        let options = match self.shortcuts {
            Shortcuts::Off => Vec::new(),
            Shortcuts::OnTrial | Shortcuts::On => shortcuts::options(history, known),
        };
        // Give up as soon as the remaining runs cannot supply the missing failures.
        while runs >= failures {
            runs -= 1;
            let failed =
                fails_like(self.cx, history, &options, known, is_obsolete)?.filter(has_symptom);
            self.progress
                .advance(Activity::Shrinking(self.found.history.len()));
            failures -= usize::from(failed.is_some());
            if failures == 0 {
                return Ok(failed);
            }
        }
        Ok(None)
    }
}

/// Replaces `found` by the shortest history that still fails in the same way, as `likeness` defines
/// it, and replays it. Returns how often it has failed again. After an error, `found` is the
/// shortest history so far.
pub(crate) fn shrink_and_replay(
    cx: Context<'_>,
    found: &mut FailedRun,
    likeness: Likeness,
) -> Result<Replays, SearchError> {
    if found.history.is_empty() {
        return replay(cx, found);
    }
    // Try each shorter history only once if the run is seeded, and so nearly always repeats, or if
    // it hangs, and so takes the whole timeout.
    if found.hangs() || (found.history.is_seeded() && !cx.options.is_real) {
        let original = found.clone();
        // Shrink with shortcuts first, if there are invariants to skip. If the result does not
        // replay well, shrink the original again without them.
        let may_skip = found.history.has_invariants() && !found.hangs();
        let trial = may_skip.then_some(Shortcuts::OnTrial);
        for shortcuts in trial.into_iter().chain([Shortcuts::Off]) {
            let taken = shrink_failure(cx, found, likeness, Evidence::EXACT, shortcuts)?;
            let replays = replay(cx, found)?;
            if is_explained_by_load(found, replays) {
                // Return to the original history, which may really hang although the shorter
                // history only timed out under load.
                found.clone_from(&original);
                return replay(cx, found);
            }
            if found.hangs() || 2 * replays.failed >= replays.runs {
                return Ok(replays);
            }
            found.clone_from(&original);
            if taken == Shortcuts::Off {
                break;
            }
        }
    }
    // Demand two failures of each shorter history. If even the original history does not fail
    // again at once, allow more runs for these failures.
    let again = fails_like(cx, &found.history, &[], found, &|| cx.is_out_of_time())?;
    let evidence = again.map_or(Evidence::FLAKY, |_| Evidence::REPEATED);
    shrink_failure(cx, found, likeness, evidence, Shortcuts::Off)?;
    replay(cx, found)
}

/// Returns whether a failure is a timeout that no replay has shown again. A busy machine explains
/// such a timeout, so the search does not report it as a find.
pub(crate) fn is_explained_by_load(found: &FailedRun, replays: Replays) -> bool {
    found.verdict.may_be_load() && replays.failed == 0
}

/// Runs `history`. A timeout that a busy machine may have caused counts as a failure only if a
/// repetition fails too. If all repetitions pass, the user is told that the history is slow, in a
/// message that calls it `origin`.
///
/// This is for callers that take the verdict as final. A failure that is shrunk is replayed anyway.
pub(crate) fn run_and_rule_out_load(
    cx: Context<'_>,
    history: &History,
    origin: &str,
    is_obsolete: IsObsolete<'_>,
) -> Result<Verdict, SearchError> {
    let mut verdict = cx.runner.run(history, is_obsolete)?;
    if verdict.may_be_load() {
        for _ in 0..SLOW_REPLAYS {
            verdict = cx.runner.run_once(history, &[], is_obsolete)?;
            if !verdict.is_success() {
                return Ok(verdict);
            }
        }
        verdict.timeliness = Timeliness::Slow;
    }
    if verdict.timeliness == Timeliness::Slow {
        cx.observer.notify(Event::Slow { origin, history });
    }
    Ok(verdict)
}

/// Replaces `found` by a simpler run that still fails. Removes needless steps, lets fewer files
/// lose writes, and replaces waits for calls or events by fixed delays if it can. Returns the final
/// state of `shortcuts`.
fn shrink_failure(
    mut cx: Context<'_>,
    found: &mut FailedRun,
    likeness: Likeness,
    evidence: Evidence,
    shortcuts: Shortcuts,
) -> Result<Shortcuts, SearchError> {
    // Simulate with no more jobs than processors. Each further job tries a history that an earlier
    // result may make obsolete, which pays only on an idle processor.
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    if !cx.options.is_real {
        cx.jobs = cx.jobs.min(processors);
    }
    let from = found.history.len();
    let mut shrinker = Shrinker {
        cx: cx.for_failure(found),
        found,
        likeness,
        evidence,
        shortcuts,
        progress: cx.observer.begin(None),
        candidates: 0,
        error: None,
    };
    // In each of the three passes, `first_failing` stores every success in `shrinker.found`.
    let shortest = shrink(
        &shrinker.found.history.clone(),
        shrinker.found.steps_run(),
        &mut |all| shrinker.first_failing(all),
    );
    shrink_losses(
        &shortest,
        &shrinker.found.verdict.coverage.losses.clone(),
        &mut |all| shrinker.first_failing(all),
    );
    let timed = without_triggers(
        &shrinker.found.history,
        &shrinker.found.verdict.observations.waits,
    );
    shrinker.first_failing(timed.as_slice());
    // Shrinking has tried to switch stalls and slow children off, so any that remain are needed.
    shrinker.found.needs_delays =
        shrinker.error.is_none() && shrinker.found.history.has_added_delays();
    drop(shrinker.progress);
    cx.observer.notify(Event::Shrunk {
        from,
        to: shrinker.found.history.len(),
        runs: shrinker.candidates,
    });
    shrinker.error.map_or(Ok(shrinker.shortcuts), Err)
}

/// Runs a history, and returns the run if one of its failures is like the `known` failure.
fn fails_like(
    cx: Context<'_>,
    history: &History,
    options: &[OsString],
    known: &FailedRun,
    is_obsolete: IsObsolete<'_>,
) -> Result<Option<FailedRun>, SearchError> {
    let verdict = cx.runner.run_once(history, options, is_obsolete)?;
    Ok(known.recurrence(history, verdict))
}

/// Replays a failing history several times, and counts how often the same failure appears.
pub(crate) fn replay(cx: Context<'_>, found: &FailedRun) -> Result<Replays, SearchError> {
    let runs = if found.hangs() { SLOW_REPLAYS } else { REPLAYS };
    let progress = cx.observer.begin(None);
    let failures = AtomicUsize::new(0);
    // No attempt yields a value, so all `runs` take place.
    parallel::first(cx.for_failure(found), runs, |_, is_obsolete| {
        // A replay that a busy machine has made time out says nothing about the failure.
        let verdict = if found.hangs() {
            cx.runner.run_once(&found.history, &[], is_obsolete)?
        } else {
            cx.runner.run(&found.history, is_obsolete)?
        };
        let failed = found.recurrence(&found.history, verdict);
        failures.fetch_add(failed.is_some().into(), Relaxed);
        progress.advance(Activity::Replaying(runs));
        Ok(None::<()>)
    })?;
    drop(progress);
    let replays = Replays {
        failed: failures.into_inner(),
        runs,
    };
    cx.observer.notify(Event::Replayed(replays));
    Ok(replays)
}
