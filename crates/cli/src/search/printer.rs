//! Tells the user what happens during a search.
//!
//! `quorate-search` prints nothing itself, but sends an [`Event`] for each result. This module
//! prints the events, and writes the files that must survive if the search is killed.
//!
//! A failed run usually causes `Failed` at once, `Shrunk` when its unneeded steps are removed,
//! `Replayed` when it is known how reliably it fails, and with `--finds` also `Saved`.

use quorate_search::histories::{Generator, StepKind};
use quorate_search::{Event, Explored, FailedRun, Observer, Options, Progress, find_text};
use quorate_timeline::Synopsis;
use quorate_timeline::text::{plural, wrap};

use super::arguments::Arguments;
use super::progress::{Bar, above_bars, failure, report};
use super::{coverage, find_status, html_overview, results};
use crate::output;

/// The hint that is printed if a failure has recurred in only some of its replays.
const NOT_DETERMINISTIC: &str = "the failure is not deterministic: `quorate run --check-determinism` names the first wake-up that differs";

/// Prints the events of a search, which reports them through the trait [`Observer`].
pub(super) struct Printer<'a> {
    pub(super) arguments: &'a Arguments,
    pub(super) options: &'a Options,
}

impl Observer for Printer<'_> {
    fn notify(&self, event: Event<'_>) {
        match event {
            Event::Tried(find) => {
                report(find_status::line(find));
                if let Some(found) = find.found() {
                    show_synopsis(&found.synopsis());
                    show_cause(found);
                }
            }
            Event::FailsWithoutSteps(found) => {
                show_output(found);
                failure(format_args!(
                    "the program fails without any steps: {}",
                    found.failure
                ));
            }
            Event::Exploring => self.report_extent(),
            Event::Slow { origin, history } => {
                results::keep_slow(self.arguments, self.options, origin, history)
            }
            Event::Explored(explored) => {
                let runs = plural(explored.runs, "run");
                report(format_args!(
                    "covered by {runs}, {:.1} a second:",
                    explored.rate
                ));
                output::eprint(coverage::text(explored, output::width()));
            }
            Event::Completed(explored, generator) => {
                let runs = plural(explored.runs, "run");
                match explored.failures {
                    0 if explored.doubt().is_some() => {
                        explored.doubt().into_iter().for_each(failure)
                    }
                    0 if explored.runs == 1 => report("the only run passed"),
                    0 => report(format_args!("none of {runs} failed")),
                    failures => failure(format_args!("{failures} of {runs} failed")),
                }
                self.report_untried(explored, generator);
            }
            Event::Failed(found) | Event::RetryFailed(found) => {
                results::save_early(self.arguments, self.options, found);
                failure(format_args!("{} failed: {}", found.origin, found.failure));
                if let Event::RetryFailed(_) = event {
                    show_synopsis(&found.synopsis());
                    show_cause(found);
                } else if self.arguments.finds.is_none() {
                    // With --finds, the cause is shown beside the steps, once they are shrunk.
                    show_cause(found);
                }
            }
            // Ignore an error, because the end of the search writes the overview again and reports
            // errors then.
            Event::Changed(finds) => {
                _ = html_overview::write(
                    self.arguments,
                    self.options,
                    finds,
                    &html_overview::Stage::Running,
                )
            }
            Event::Shrunk { from, to, runs } => {
                report(format_args!(
                    "{}, shrunk to {to} in {}",
                    plural(from, "step"),
                    plural(runs, "run")
                ));
            }
            Event::Replayed(replays) => {
                report(replays);
                if replays.failed < replays.runs {
                    report(NOT_DETERMINISTIC);
                }
            }
            Event::Confirmed(confirmation) => report(confirmation),
            Event::Reduced(found) => show_output(found),
            Event::Incomplete(reason) => report(reason),
            Event::Saved(find) => {
                show_synopsis(&find.synopsis());
                if let Some(found) = find.found() {
                    failure(format_args!("these steps fail: {}", found.failure));
                    show_cause(found);
                }
                report(find_text::replay_hint(self.options, &find.scenario()));
            }
        }
    }

    fn begin(&self, runs: Option<u64>) -> Box<dyn Progress> {
        Box::new(runs.map_or_else(Bar::spinner, Bar::of_runs))
    }
}

impl Printer<'_> {
    /// Prints how many runs the search will make, from which seed, and for how long at most.
    fn report_extent(&self) {
        let runs = self
            .options
            .own_runs()
            .map_or("runs".to_owned(), |runs| plural(runs, "run"));
        let limit = self.arguments.duration.map(humantime::format_duration);
        let limit = limit.map_or_default(|time| format!(" for at most {time}"));
        report(format_args!(
            "{runs} from seed {}{limit}",
            self.options.seed
        ));
    }

    /// Prints the kinds of steps, such as `pause`, that the search could have generated but has
    /// not. This keeps the user from overrating a search that has found nothing.
    fn report_untried(&self, explored: &Explored, generator: &Generator) {
        let mut untried = self.arguments.possible_kinds(generator.scenario());
        // A kind that is not enabled also counts as tried if it has run among the random steps
        // anyway. The coverage does not count the scenario's own steps.
        let counts = &explored.coverage.operations.0;
        let has_run = |kind: &StepKind| {
            counts
                .get(&kind.to_string())
                .is_some_and(|times| *times > 0)
        };
        untried.retain(|kind| !generator.kinds().contains(kind) && !has_run(kind));
        // If the scenario itself turns lost writes on, every generated power cut has tried them.
        if generator.nothing().loses_writes() && generator.kinds().contains(&StepKind::PowerOff) {
            untried.retain(|kind| *kind != StepKind::LoseWrites);
        }
        let is_spared =
            |kind: &StepKind| generator.spares_corosync() && kind.touches_only_corosync();
        let (spared, others): (Vec<_>, Vec<_>) = untried.into_iter().partition(is_spared);
        for (kinds, advice) in [
            (
                spared,
                "the programs have not used corosync at first; add them by their names",
            ),
            (others, "add them by --operations all"),
        ] {
            if !kinds.is_empty() {
                let names = Vec::from_iter(kinds.iter().map(ToString::to_string)).join(", ");
                let text = format!("not tried: {names}; {advice}");
                report(wrap(&text, output::width() - "quorate: ".len()).join("\n         "));
            }
        }
    }
}

/// Prints the artificial delays of a scenario, such as stalls, and its numbered steps.
pub(super) fn show_steps(synopsis: &Synopsis) {
    synopsis.delays.iter().for_each(report);
    if !synopsis.steps.is_empty() {
        let steps = (1..).zip(&synopsis.steps);
        let lines = steps.map(|(number, step)| format!("\n{number:4}. {}", step.text));
        report(format_args!("the steps:{}", String::from_iter(lines)));
    }
}

/// Prints the steps of a scenario that has failed, and the last lines that its programs have
/// printed.
fn show_synopsis(synopsis: &Synopsis) {
    show_steps(synopsis);
    if !synopsis.last_words.is_empty() {
        let lines = synopsis
            .last_words
            .lines()
            .map(|line| format!("\n   {line}"));
        report(format_args!("the last words:{}", String::from_iter(lines)));
    }
}

/// Prints what explains a failed run, such as a sanitizer's report or the output of a check.
fn show_cause(found: &FailedRun) {
    above_bars(|| output::eprint(found.cause()));
}

/// Prints the steps of a failed run, and all output that leads to the failure.
fn show_output(found: &FailedRun) {
    show_steps(&found.synopsis());
    let verdict = &found.verdict;
    let check_output = found.check_output();
    if !(verdict.output.is_empty() && check_output.is_empty()) {
        report("output of the last failed run:");
    }
    // With labels, prefer the excerpt, which has the lines that lead up to the failure,
    // each labelled with its origin.
    if verdict.excerpt.is_empty() || !found.history.base_scenario().has_labels {
        output::eprint(&verdict.output);
    } else {
        output::eprint(&verdict.excerpt);
        output::eprint(found.sanitizer_report());
    }
    output::eprint(&check_output);
    found.messages().iter().for_each(output::failure);
}
