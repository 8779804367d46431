//! `quorate search`: searches random histories for one in which a program fails.
//!
//! Every history runs in a `quorate run` of its own: the printed scenario reproduces exactly what the search
//! saw, and a program that damages its host process ends one run only.

mod arguments;
mod base_scenario;
mod conclusion;
mod explore;
mod interrupt;
mod progress;
mod reduce;
mod summary;
mod test_run;

use std::sync::Arc;

pub(crate) use arguments::Arguments;
use arguments::Plan;
use explore::{Explored, Found, explore};
use interrupt::Interrupt;
use test_run::{Failed, Stop, Trial};

use crate::exit::{CommandError, Exit};
use crate::output::{self, report};

/// The number of lines that are shown of the output of programs on many nodes.
const LAST_LINES: usize = 20;

pub(crate) fn run(arguments: &Arguments) -> Result<Exit, CommandError> {
    let plan = arguments.plan().map_err(CommandError::usage)?;
    if !arguments.real.real {
        arguments.confinement.apply();
    }
    let interrupt = Interrupt::catch().map_err(CommandError::internal)?;
    let trial = Trial::new(
        [arguments.real.run_options(), plan.program.clone()].concat(),
        arguments.timeout,
        Arc::clone(&interrupt),
    );
    let mut search = Search {
        arguments,
        plan,
        trial,
        runs: 0,
        summary: String::new(),
        found: None,
    };
    match search.run() {
        Err(Stop::Broken(message)) => return Err(CommandError::internal(message)),
        Err(Stop::Interrupted) => report("interrupted"),
        Ok(()) => {}
    }
    let (found, covered) = (
        search.found.as_ref(),
        (search.runs, search.summary.as_str()),
    );
    conclusion::write_results((arguments, &search.plan), covered, found)
        .map_err(CommandError::internal)?;
    Ok(match (found, interrupt.take_status()) {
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
    found: Option<Found>,
}

impl Search<'_> {
    fn run(&mut self) -> Result<(), Stop> {
        let history = self.plan.generator.nothing();
        let outcome = self.trial.run(&history)?;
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
            self.arguments.jobs(plan.generator.scenario().seeded),
        );
        let Explored {
            runs,
            rate,
            mut coverage,
            found,
            stop,
        } = explored;
        if let Some(Stop::Broken(message)) = stop {
            return Err(Stop::Broken(message));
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
            None => report(format_args!("none of {runs} runs failed")),
        }
        self.found = found.map(|(_, found)| found);
        stop.map_or(Ok(()), Err)
    }

    fn show_output(&self, failed: &Failed) {
        let lines: Vec<_> = failed.output.lines().collect();
        let hidden = match self.plan.program.is_empty() {
            true => lines.len().saturating_sub(LAST_LINES),
            false => 0,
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
