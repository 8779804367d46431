//! Runs the stages of a search in their order: stored finds, random histories, shrinking and
//! confirming.

use crate::campaign::Campaign;
use crate::confirm::confirm;
use crate::context::Context;
use crate::error::SearchError;
use crate::explore::explore;
use crate::failed_run::FailedRun;
use crate::find::Find;
use crate::histories::{Generator, History};
use crate::observer::{Event, Observer};
use crate::options::Options;
use crate::retry::{self, Passed};
use crate::runner::HistoryRunner;
use crate::shrink_and_replay::{
    Likeness, is_explained_by_load, replay, run_and_rule_out_load, shrink_and_replay,
};
use crate::statistics::Explored;
use crate::time_limit::TimeLimit;

/// One `quorate search` and its results so far, which stay valid after an error or an interrupt.
pub struct Search<'a> {
    cx: Context<'a>,
    /// The directory of `--finds`, if given. The search then stores each distinct failure and
    /// continues.
    campaign: Option<Campaign>,
    /// The statistics of the random histories, or `None` if the search has not got that far.
    pub explored: Option<Explored>,
    /// The failure that has ended a search without `--finds`, as far as it has been shrunk.
    pub found: Option<FailedRun>,
    /// The result of `--retry`, if no run has failed.
    pub passed: Option<Passed>,
}

impl<'a> Search<'a> {
    pub fn new(
        campaign: Option<Campaign>,
        options: &'a Options,
        runner: &'a HistoryRunner,
        observer: &'a dyn Observer,
    ) -> Self {
        let cx = Context {
            options,
            runner,
            observer,
            jobs: options.jobs,
            end: options.time.map(TimeLimit::end_of_overtime),
        };
        Self {
            cx,
            campaign,
            explored: None,
            found: None,
            passed: None,
        }
    }

    /// Returns the stored and the new finds of `--finds`.
    #[must_use]
    pub fn finds(&self) -> &[Find] {
        self.campaign
            .as_ref()
            .map_or(&[], |campaign| &campaign.finds)
    }

    /// Returns whether the search must report a failure: a history has failed, or a stored find
    /// still fails or could not be examined.
    #[must_use]
    pub fn has_failure(&self) -> bool {
        self.found.is_some() || self.finds().iter().any(Find::fails_search)
    }

    /// Says why the random histories give no verdict, if they do not.
    #[must_use]
    pub fn doubt(&self) -> Option<&str> {
        self.explored.as_ref()?.doubt()
    }

    /// Runs the history without random steps, then the stored finds, and then new histories from
    /// `generator`.
    ///
    /// # Errors
    ///
    /// If a signal, a fault of the machine or a command that cannot be executed ends the search
    /// early.
    pub fn run(&mut self, mut generator: Generator) -> Result<(), SearchError> {
        let cx = self.cx;
        // The history without steps runs first, because it reveals a mistyped command at once.
        let without_steps = self.run_without_steps(&mut generator)?;
        if let Some(campaign) = &mut self.campaign {
            campaign.try_stored(cx, &generator)?;
        }
        // If the programs fail without any random step, there is nothing to explore or to shrink.
        if let Some(found) = without_steps {
            if let Some(campaign) = &mut self.campaign {
                return campaign.add(cx, found);
            }
            let found = self.found.insert(found);
            if !found.hangs() {
                replay(cx, found)?;
            }
            return save_node_files(cx, found);
        }
        if cx.options.explores() {
            self.explore_and_shrink(&generator)?;
        }
        let Some(found) = &self.found else {
            return Ok(());
        };
        if cx.options.confirms {
            confirm(cx, found)?;
        }
        cx.observer.notify(Event::Reduced(found));
        save_node_files(cx, found)
    }

    /// Implements `--retry`, which tests a fix: runs a find as it is, and then up to `count`
    /// variants until a run fails. Without `count`, the number depends on the schedule. The result
    /// goes into `found` or `passed`.
    pub fn retry(&mut self, history: &History, count: Option<usize>) -> Result<(), SearchError> {
        let cx = self.cx;
        let own = run_and_rule_out_load(cx, history, retry::OWN_SEED, &|| false)?;
        let found = if let Some(failed) = FailedRun::of(history, &own, retry::OWN_SEED) {
            if let Some(error) = failed.usage_error() {
                return Err(SearchError::Usage(error));
            }
            failed
        } else {
            let count = count.unwrap_or(retry::thorough_count(cx, history));
            let variants = retry::run_variants(cx, history, 0..count, &|_| true)?;
            let Some(found) = variants.wanted else {
                self.passed = Some(Passed {
                    variants: variants.passed,
                    skipped: own.unexamined().collect(),
                });
                return Ok(());
            };
            found
        };
        let found = self.found.insert(found);
        cx.observer.notify(Event::RetryFailed(found));
        if cx.options.confirms {
            confirm(cx, found)?;
        }
        save_node_files(cx, found)
    }

    /// Runs the programs without random steps, and returns the run if it fails. If it passes, the
    /// generator learns which calls the programs make.
    fn run_without_steps(
        &self,
        generator: &mut Generator,
    ) -> Result<Option<FailedRun>, SearchError> {
        const ORIGIN: &str = "the history without steps";

        let history = generator.nothing();
        let scenario = history.base_scenario();
        // There may be nothing to run, because `--finds` with `--runs 0` can take all programs from
        // the finds.
        if scenario.main.is_none() && scenario.programs.is_empty() {
            return Ok(None);
        }
        let verdict = run_and_rule_out_load(self.cx, &history, ORIGIN, &|| false)?;
        let Some(found) = FailedRun::of(&history, &verdict, ORIGIN) else {
            generator.learn(&verdict.coverage);
            if !verdict.observations.has_loaded_corosync {
                generator.spare_corosync(&self.cx.options.named_kinds);
            }
            return Ok(None);
        };
        if let Some(error) = found.usage_error() {
            return Err(SearchError::Usage(error));
        }

        self.cx.observer.notify(Event::FailsWithoutSteps(&found));
        Ok(Some(found))
    }

    /// Runs random histories and shrinks the first failure. Starts over if that failure was only a
    /// timeout on a busy machine.
    fn explore_and_shrink(&mut self, generator: &Generator) -> Result<(), SearchError> {
        loop {
            self.explore(generator)?;
            let Some(found) = &mut self.found else {
                return Ok(());
            };
            let replays = shrink_and_replay(self.cx, found, Likeness::Failure)?;
            if !is_explained_by_load(found, replays) {
                return Ok(());
            }
            self.cx.observer.notify(Event::Slow {
                origin: &found.origin,
                history: &found.history,
            });
            self.found = None;
        }
    }

    /// Runs random histories, and reports their statistics. With `--finds`, every distinct failure
    /// is stored and the runs continue. Otherwise the first failure ends the runs.
    fn explore(&mut self, generator: &Generator) -> Result<(), SearchError> {
        let cx = self.cx;
        cx.observer.notify(Event::Exploring);
        let ends_at_failure = self.campaign.is_none();
        let mut explored = explore(cx, generator, ends_at_failure, |new| {
            match &mut self.campaign {
                Some(campaign) => campaign.add(cx, new)?,
                None => _ = self.found.get_or_insert(new),
            }
            Ok(())
        });
        // Do not count the timeouts that have turned out to be caused by a busy machine.
        let withdrawn = self.campaign.as_ref().map_or(0, |it| it.withdrawn);
        explored.failures = explored.failures.saturating_sub(withdrawn);
        let result = explored.error.take().map_or(Ok(()), Err);
        explored.is_complete = result.is_ok();
        // After a usage error, or a fault of Quorate or the machine, the statistics are shown only
        // if some run has failed.
        if matches!(result, Err(SearchError::Broken(_) | SearchError::Usage(_)))
            && explored.failures == 0
        {
            return result;
        }
        // List each enabled kind of step in the coverage, even if it has never run.
        for kind in generator.operations() {
            explored.coverage.operations.add(kind, 0);
        }
        let explored = self.explored.insert(explored);
        cx.observer.notify(Event::Explored(explored));
        cx.observer.notify(match &self.found {
            Some(found) => Event::Failed(found),
            None => Event::Completed(explored, generator),
        });
        result
    }
}

/// Runs the failing history once more to save the nodes' files, if `--keep` asks for them.
fn save_node_files(cx: Context<'_>, found: &FailedRun) -> Result<(), SearchError> {
    if let Some(directory) = &cx.options.keep {
        let options = ["--keep".into(), directory.into()];
        cx.runner.run_once(&found.history, &options, &|| false)?;
    }
    Ok(())
}
