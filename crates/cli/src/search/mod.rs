//! `quorate search`: searches random histories for one in which a program fails.
//!
//! Every history runs in a `quorate run` of its own: the printed scenario reproduces exactly what the search
//! saw, and a program that damages its host process ends one run only.

mod arguments;
mod base_scenario;
mod conclusion;
mod explore;
mod find;
mod interrupt;
mod progress;
mod reduce;
mod summary;
mod test_run;

use std::sync::Arc;
use std::time::Duration;

pub(crate) use arguments::Arguments;
use arguments::Plan;
use explore::{Explored, Found, explore};
use interrupt::Interrupt;
use quorate_scenario::Check;
use quorate_sim::search::StepKind;
use test_run::{Failed, Stop, Trial};

use crate::exit::{CommandError, Exit};
use crate::files;
use crate::output::{self, report};
use quorate_programs::sweep::Sweeper;

/// The number of lines that are shown of the output of programs on many nodes.
const LAST_LINES: usize = 20;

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
            real,
            ..
        } = &mut arguments;
        files::enter(directory, [output, junit, keep, &mut real.corosync])
            .map_err(CommandError::usage)?;
    }
    let arguments = &arguments;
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
    };
    let broken = match search.run() {
        Err(Stop::Broken(message)) => Some(message),
        Err(Stop::Interrupted) => {
            report("interrupted");
            None
        }
        Ok(()) => None,
    };
    let written = conclusion::write_results(&search, broken.as_deref());
    broken
        .map_or(written, Err)
        .map_err(CommandError::internal)?;
    Ok(match (&search.found, interrupt.take_status()) {
        (Some(_), _) => Exit::Expectation,
        (None, Some(status)) => Exit::Program(status),
        (None, None) => Exit::Success,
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
    found: Option<Found>,
}

impl Search<'_> {
    fn run(&mut self) -> Result<(), Stop> {
        let history = self.plan.generator.nothing();
        let outcome = self.trial.run(&history, || false)?;
        if outcome.was_slow {
            conclusion::keep_slow(self.arguments, "no-steps", &history);
        }
        if let Some(failed) = outcome.failed {
            self.show_output(&failed);
            report(format_args!(
                "the program fails without any steps: {}",
                failed.first()
            ));
            let found = self.found.insert(Found { history, failed });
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
        reduce::shrink_failure(&self.trial, found)?;
        reduce::replay(&self.trial, found)?;
        let failed = found.failed.clone();
        if !(failed.output.is_empty() && failed.check_output.is_empty()) {
            report("output of the last failed run:");
        }
        self.show_output(&failed);
        self.keep()
    }

    fn explore(&mut self) -> Result<(), Stop> {
        let (plan, limit) = (&self.plan, self.arguments.runs);
        report(format_args!("{limit} runs from seed {}", plan.seed));
        let explored = explore(
            &plan.generator,
            &self.trial,
            plan.seed,
            limit,
            self.arguments
                .jobs(plan.generator.scenario().options.lockstep),
            |seed, history| conclusion::keep_slow(self.arguments, &seed.to_string(), history),
        );
        let Explored {
            runs,
            rate,
            mut coverage,
            found,
            skipped,
            stop,
        } = explored;
        if let (Some(Stop::Broken(message)), None) = (&stop, &found) {
            return Err(Stop::Broken(message.clone()));
        }
        for kind in plan.generator.operations() {
            coverage.operations.add(kind, 0);
        }
        (self.runs, self.summary) = (runs, summary::text(&coverage));
        report(format_args!(
            "{runs} runs, {rate:.1} a second, have covered:"
        ));
        output::eprint(&self.summary);
        match &found {
            Some((run, found)) => report(format_args!(
                "run {run} (seed {}) failed: {}",
                plan.seed.wrapping_add(*run),
                found.failed.first()
            )),
            None => {
                report(format_args!("none of {runs} runs failed"));
                self.report_untried();
                let skip = |name, reason| Check::skipped(name, Duration::ZERO, reason);
                let checks = skipped
                    .into_iter()
                    .map(|(what, times)| skip(what, format!("in {times} of {runs} runs")));
                self.skipped.extend(checks);
                if runs == 0 {
                    self.skipped.push(skip(
                        "random histories".to_owned(),
                        "none has run".to_owned(),
                    ));
                }
            }
        }
        self.found = found.map(|(_, found)| found);
        stop.map_or(Ok(()), Err)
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
            report(format_args!(
                "not tried: {names}; add them by --operations all"
            ));
        }
    }

    fn show_output(&self, failed: &Failed) {
        let lines: Vec<_> = failed.output.lines().collect();
        let has_one_program = self.plan.generator.scenario().programs.is_empty();
        let hidden = if has_one_program {
            0
        } else {
            lines.len().saturating_sub(LAST_LINES)
        };
        if hidden > 0 {
            output::eprint(format_args!("({hidden} earlier lines)"));
        }
        output::eprint(lines[hidden..].join("\n"));
        output::eprint(&failed.check_output);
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
