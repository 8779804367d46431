//! `quorate search`: searches random histories for one in which a program fails.
//!
//! Every history runs in a `quorate run` of its own: the printed scenario reproduces exactly what the search
//! saw, and a program that damages its host process ends one run only.

mod arguments;
mod base_scenario;
mod campaign;
mod conclusion;
mod explore;
mod find;
mod progress;
mod reduce;
mod summary;

use std::sync::Arc;
use std::time::Duration;

pub(crate) use arguments::Arguments;
use arguments::Plan;
use campaign::Campaign;
use explore::{Found, explore};
use quorate_cluster::search::StepKind;
use quorate_programs::trial::{Failed, Interrupt, Stop, Trial};
use quorate_scenario::Check;
use quorate_timeline::text::{plural, wrap};

use crate::exit::{CommandError, Exit};
use crate::files;
use crate::output::{self, report};
use quorate_programs::sweep::Sweeper;

pub(crate) fn run(mut arguments: Arguments) -> Result<Exit, CommandError> {
    let plan = arguments.plan().map_err(CommandError::usage)?;
    arguments
        .examine_outputs()
        .map_err(CommandError::internal)?;
    if let Some(directory) = &plan.directory {
        let Arguments {
            output,
            junit,
            keep,
            finds,
            real,
            ..
        } = &mut arguments;
        files::enter(directory, [output, junit, keep, finds, &mut real.corosync])
            .map_err(CommandError::usage)?;
    }
    let arguments = &arguments;
    let campaign = arguments
        .finds
        .as_ref()
        .map(|finds| Campaign::open(arguments, finds));
    let campaign = campaign.transpose().map_err(CommandError::usage)?;
    let _sweeper = Sweeper::start().map_err(CommandError::internal)?;
    if !arguments.real.real {
        arguments.confinement.apply();
    }
    let interrupt = Interrupt::catch().map_err(CommandError::internal)?;
    let trial = Trial::new(
        [
            arguments.real.run_options(),
            arguments.cluster.run_options(),
        ]
        .concat(),
        arguments.timeout,
        Arc::clone(&interrupt),
    );
    let mut search = Search {
        arguments,
        plan,
        trial,
        runs: 0,
        summary: String::new(),
        skipped: Vec::new(),
        found: None,
        campaign,
    };
    let broken = match search.run() {
        Err(Stop::Broken(message)) => Some(message),
        Err(Stop::Interrupted) => {
            report("interrupted");
            None
        }
        Ok(()) => None,
    };
    let finds = search.campaign.iter().flat_map(|campaign| &campaign.finds);
    finds.for_each(|find| report(find.summary()));
    let written = conclusion::write_results(&search, broken.as_deref());
    broken
        .map_or(written, Err)
        .map_err(CommandError::internal)?;
    Ok(match interrupt.take_status() {
        _ if search.has_failure() => Exit::Expectation,
        Some(status) => Exit::Program(status),
        None => Exit::Success,
    })
}

/// A search, and what it has found when it stops.
struct Search<'a> {
    arguments: &'a Arguments,
    plan: Plan,
    trial: Trial,
    /// The number of random histories that have run, and what they covered.
    runs: u64,
    summary: String,
    /// What they have not examined.
    skipped: Vec<Check>,
    /// The first failure, or with `--finds` all of them.
    found: Option<Found>,
    campaign: Option<Campaign<'a>>,
}

impl Search<'_> {
    fn has_failure(&self) -> bool {
        let mut finds = self.campaign.iter().flat_map(|campaign| &campaign.finds);
        self.found.is_some() || finds.any(|find| find.failed.is_some())
    }

    fn run(&mut self) -> Result<(), Stop> {
        if let Some(campaign) = &mut self.campaign {
            campaign.try_stored(&self.trial)?;
        }
        let history = self.plan.generator.nothing();
        let outcome = self.trial.run(&history, || false)?;
        if outcome.was_slow {
            conclusion::keep_slow(
                self.arguments,
                "no-steps",
                "the history without steps",
                &history,
            );
        }
        if let Some(failed) = outcome.failed {
            show_output(&failed);
            output::failure(format_args!(
                "the program fails without any steps: {}",
                failed.first()
            ));
            let origin = "the history without steps".to_owned();
            let found = Found {
                history,
                failed,
                origin,
            };
            if let Some(campaign) = &mut self.campaign {
                return campaign.add(&self.trial, found);
            }
            let found = self.found.insert(found);
            if !found.failed.hung {
                reduce::replay(&self.trial, found)?;
            }
            return self.keep();
        }
        self.plan.generator.learn(&outcome.coverage);
        self.explore()?;
        let Some(found) = &mut self.found else {
            return Ok(());
        };
        reduce::shrink_failure(&self.trial, found, false)?;
        reduce::replay(&self.trial, found)?;
        if self.arguments.confirm {
            reduce::confirm(&self.trial, found, self.arguments.timeout)?;
        }
        show_output(&found.failed);
        self.keep()
    }

    fn explore(&mut self) -> Result<(), Stop> {
        let Self {
            arguments,
            plan,
            trial,
            found,
            campaign,
            ..
        } = self;
        let runs = arguments
            .runs()
            .map(|runs| plural(arguments.shard.share(runs), "run"));
        let time = arguments
            .duration
            .map(|time| format!(" for at most {}", humantime::format_duration(time)));
        let (runs, time) = (runs.unwrap_or("runs".to_owned()), time.unwrap_or_default());
        report(format_args!("{runs} from seed {}{time}", plan.seed));
        let mut failures = 0;
        let mut explored = explore(arguments, plan, trial, |new| {
            failures += 1;
            match campaign {
                Some(campaign) => campaign.add(trial, new)?,
                None => _ = found.get_or_insert(new),
            }
            Ok(())
        });
        if let (Some(Stop::Broken(message)), 0) = (&explored.stop, failures) {
            return Err(Stop::Broken(message.clone()));
        }
        for kind in plan.generator.operations() {
            explored.coverage.operations.add(kind, 0);
        }
        self.runs = explored.runs;
        self.summary = summary::text(&explored, output::width());
        let runs = plural(self.runs, "run");
        report(format_args!(
            "covered by {runs}, {:.1} a second:",
            explored.rate
        ));
        output::eprint(&self.summary);
        if let Some(found) = &self.found {
            output::failure(format_args!(
                "{} failed: {}",
                found.origin,
                found.failed.first()
            ));
            return explored.stop.map_or(Ok(()), Err);
        }
        match failures {
            0 if self.runs == 1 => report("the only run passed"),
            0 => report(format_args!("none of {runs} failed")),
            _ => output::failure(format_args!("{failures} of {runs} failed")),
        }
        self.report_untried();
        let skip = |name, reason| Check::skipped(name, Duration::ZERO, reason);
        let checks = explored.skipped.into_iter();
        self.skipped
            .extend(checks.map(|(what, times)| skip(what, format!("in {times} of {runs}"))));
        if self.runs == 0 {
            self.skipped.push(skip(
                "random histories".to_owned(),
                "none has run".to_owned(),
            ));
        }
        explored.stop.map_or(Ok(()), Err)
    }

    /// Names the kinds of steps that the search has left out.
    fn report_untried(&self) {
        let generator = &self.plan.generator;
        let mut untried = self.arguments.possible_kinds(generator.scenario());
        untried.retain(|kind| !generator.kinds().contains(kind));
        if generator.nothing().loses_writes() && generator.kinds().contains(&StepKind::PowerOff) {
            untried.retain(|kind| *kind != StepKind::LoseWrites);
        }
        if !untried.is_empty() {
            let names = Vec::from_iter(untried.iter().map(ToString::to_string)).join(", ");
            let text = format!("not tried: {names}; add them by --operations all");
            report(wrap(&text, output::width() - "quorate: ".len()).join("\n         "));
        }
    }

    /// Runs the history that was found once more, for `--keep`.
    fn keep(&self) -> Result<(), Stop> {
        if let (Some(directory), Some(found)) = (&self.arguments.keep, &self.found) {
            self.trial
                .run_with(&found.history, &["--keep".into(), directory.into()])?;
        }
        Ok(())
    }
}

fn show_output(failed: &Failed) {
    if !(failed.output.is_empty() && failed.check_output.is_empty()) {
        report("output of the last failed run:");
    }
    if failed.excerpt.is_empty() {
        output::eprint(&failed.output);
    } else {
        output::eprint(&failed.excerpt);
        output::eprint(&failed.sanitizer_report);
    }
    output::eprint(&failed.check_output);
    failed.programs.iter().for_each(output::failure);
}
