//! The course of a search.

use crate::campaign::{Campaign, Find};
use crate::explore::{Explored, Found, explore};
use crate::histories::Generator;
use crate::observer::{Event, Observer};
use crate::options::Options;
use crate::reduce::{self, Likeness};
use crate::retry::{Passed, Retried, retry};
use crate::trial::{Failed, LongRuns, Stop, Trial};

/// What every part of a search needs to run histories.
#[derive(Clone, Copy)]
pub(crate) struct Context<'a> {
    pub(crate) options: &'a Options,
    pub(crate) trial: &'a Trial,
    pub(crate) observer: &'a dyn Observer,
    /// The number of parallel runs of one list of histories.
    pub(crate) jobs: usize,
}

impl Context<'_> {
    /// A hang is judged by the wall clock, so its runs must not slow each other down.
    pub(crate) fn for_failure(self, failed: &Failed) -> Self {
        Self {
            jobs: if failed.hung { 1 } else { self.jobs },
            ..self
        }
    }
}

/// A search. Its results are valid however it has stopped.
pub struct Search<'a> {
    cx: Context<'a>,
    generator: Generator,
    /// With a campaign, the search stores each distinct failure and continues.
    campaign: Option<Campaign>,
    /// What the random histories have covered, if they have begun.
    pub explored: Option<Explored>,
    /// Without a campaign: the first failure, as far as it has been shrunk.
    pub found: Option<Found>,
    /// The result of [`Self::retry`], if nothing has failed.
    pub passed: Option<Passed>,
}

impl<'a> Search<'a> {
    /// A search that has not begun.
    pub fn new(
        generator: Generator,
        campaign: Option<Campaign>,
        options: &'a Options,
        trial: &'a Trial,
        observer: &'a dyn Observer,
    ) -> Self {
        let cx = Context {
            options,
            trial,
            observer,
            jobs: options.jobs,
        };
        Self {
            cx,
            generator,
            campaign,
            explored: None,
            found: None,
            passed: None,
        }
    }

    /// The finds of the campaign, stored and new.
    #[must_use]
    pub fn finds(&self) -> &[Find] {
        self.campaign
            .as_ref()
            .map_or(&[], |campaign| &campaign.finds)
    }

    /// The runs that show that `--timeout` is too short.
    #[must_use]
    pub fn long_runs(&self) -> LongRuns {
        self.cx.trial.long_runs()
    }

    /// Whether a history or a stored find has failed.
    #[must_use]
    pub fn has_failure(&self) -> bool {
        self.found.is_some() || self.finds().iter().any(|find| find.failed().is_some())
    }

    /// Runs the history without steps, then the stored finds, then random histories, and reduces what fails.
    ///
    /// # Errors
    ///
    /// If a signal or a fault of the machine ends the search early.
    pub fn run(&mut self) -> Result<(), Stop> {
        let cx = self.cx;
        // This run comes first because it shows a mistyped command.
        let without_steps = self.run_without_steps()?;
        if let Some(campaign) = &mut self.campaign {
            campaign.try_stored(cx, &self.generator)?;
        }
        if let Some(found) = without_steps {
            if let Some(campaign) = &mut self.campaign {
                return campaign.add(cx, found);
            }
            let found = self.found.insert(found);
            if !found.failed.hung {
                reduce::replay(cx, found)?;
            }
            return keep(cx, found);
        }
        self.explore()?;
        let Some(found) = &mut self.found else {
            return Ok(());
        };
        reduce::shrink_and_replay(cx, found, Likeness::Failure)?;
        if cx.options.confirms {
            reduce::confirm(cx, found)?;
        }
        cx.observer.notify(Event::Reduced(&found.failed));
        keep(cx, found)
    }

    /// Adds no steps: runs the scenario itself, and then its variants until one fails.
    ///
    /// # Errors
    ///
    /// As [`Self::run`].
    pub fn retry(&mut self, variants: Option<usize>) -> Result<(), Stop> {
        let cx = self.cx;
        let history = self.generator.own_scenario().map_err(Stop::Usage)?;
        match retry(cx, &history, variants, |_| true)? {
            Retried::Passes(passed) => self.passed = Some(passed),
            Retried::Fails(found) | Retried::VariantFails(found) => {
                if let Some(error) = found.failed.usage_error() {
                    return Err(Stop::Usage(error));
                }
                let found = self.found.insert(found);
                cx.observer.notify(Event::Failed(found));
                if cx.options.confirms {
                    reduce::confirm(cx, found)?;
                }
                keep(cx, found)?;
            }
        }
        Ok(())
    }

    /// If this run passes, the generator learns from it which calls the programs make.
    fn run_without_steps(&mut self) -> Result<Option<Found>, Stop> {
        const ORIGIN: &str = "the history without steps";

        let history = self.generator.nothing();
        let outcome = self.cx.trial.run(&history, &|| false)?;
        if outcome.was_slow {
            self.cx.observer.notify(Event::Slow {
                seed: None,
                origin: ORIGIN,
                history: &history,
            });
        }
        let Some(failed) = outcome.failed else {
            self.generator.learn(&outcome.coverage);
            return Ok(None);
        };
        if let Some(error) = failed.usage_error() {
            return Err(Stop::Usage(error));
        }
        self.cx.observer.notify(Event::FailsWithoutSteps(&failed));
        Ok(Some(Found {
            history,
            failed,
            origin: ORIGIN.to_owned(),
        }))
    }

    fn explore(&mut self) -> Result<(), Stop> {
        let cx = self.cx;
        cx.observer.notify(Event::Exploring);
        let ends_at_failure = self.campaign.is_none();
        let mut explored = explore(cx, &self.generator, ends_at_failure, |new| {
            match &mut self.campaign {
                Some(campaign) => campaign.add(cx, new)?,
                None => _ = self.found.get_or_insert(new),
            }
            Ok(())
        });
        let result = explored.stop.take().map_or(Ok(()), Err);
        if matches!(result, Err(Stop::Broken(_) | Stop::Usage(_))) && explored.failures == 0 {
            return result;
        }
        for kind in self.generator.operations() {
            explored.coverage.operations.add(kind, 0);
        }
        let explored = self.explored.insert(explored);
        cx.observer.notify(Event::Explored(explored));
        cx.observer.notify(match &self.found {
            Some(found) => Event::Failed(found),
            None => Event::Completed(explored, &self.generator),
        });
        result
    }
}

/// Runs the history that was found once more, to save the nodes' files.
fn keep(cx: Context<'_>, found: &Found) -> Result<(), Stop> {
    if let Some(directory) = &cx.options.keep {
        cx.trial.run_once(
            &found.history,
            &["--keep".into(), directory.into()],
            &|| false,
        )?;
    }
    Ok(())
}
