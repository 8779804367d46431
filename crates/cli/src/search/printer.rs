//! Puts the events of a search into words.

use quorate_search::histories::{Generator, StepKind};
use quorate_search::trial::Failed;
use quorate_search::{Event, Find, Observer, Options, Progress, Standing, find_text};
use quorate_timeline::text::{plural, wrap};

use super::arguments::Arguments;
use super::progress::{Bar, above_bars, failure, report};
use super::{conclusion, page, summary};
use crate::output;

const NOT_DETERMINISTIC: &str = "the failure is not deterministic: `quorate run --check-determinism` names the first wake-up that differs";

pub(super) struct Printer<'a> {
    pub(super) arguments: &'a Arguments,
    pub(super) options: &'a Options,
}

impl Observer for Printer<'_> {
    fn notify(&self, event: Event<'_>) {
        match event {
            Event::Tried(find) => report(standing_line(find)),
            Event::FailsWithoutSteps(failed) => {
                show_output(failed);
                failure(format_args!(
                    "the program fails without any steps: {}",
                    failed.first()
                ));
            }
            Event::Exploring => self.report_extent(),
            Event::Slow {
                seed,
                origin,
                history,
            } => conclusion::keep_slow(self, seed, origin, history),
            Event::Explored(explored) => {
                let runs = plural(explored.runs, "run");
                report(format_args!(
                    "covered by {runs}, {:.1} a second:",
                    explored.rate
                ));
                output::eprint(summary::text(explored, output::width()));
            }
            Event::Completed(explored, generator) => {
                let runs = plural(explored.runs, "run");
                match explored.failures {
                    0 if explored.runs == 1 => report("the only run passed"),
                    0 => report(format_args!("none of {runs} failed")),
                    failures => failure(format_args!("{failures} of {runs} failed")),
                }
                self.report_untried(generator);
            }
            Event::Failed(found) => {
                conclusion::save_early(self, found);
                failure(format_args!(
                    "{} failed: {}",
                    found.origin,
                    found.failed.first()
                ));
                above_bars(|| output::eprint(found.failed.cause()));
            }
            // The end of the search writes the page again, and reports an error.
            Event::Changed(finds) => _ = page::write(self, finds, &page::Stage::Running),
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
            Event::Reduced(failed) => show_output(failed),
            Event::Incomplete(reason) => report(reason),
            Event::Saved(find) => report(find_text::whereabouts(self.options, &find.scenario())),
        }
    }

    fn begin(&self, runs: Option<u64>) -> Box<dyn Progress> {
        Box::new(runs.map_or_else(Bar::spinner, Bar::of_runs))
    }
}

impl Printer<'_> {
    fn report_extent(&self) {
        let runs = self
            .options
            .own_runs()
            .map_or("runs".to_owned(), |runs| plural(runs, "run"));
        let limit = self.arguments.duration.map(humantime::format_duration);
        let limit = limit.map_or(String::new(), |time| format!(" for at most {time}"));
        report(format_args!(
            "{runs} from seed {}{limit}",
            self.options.seed
        ));
    }

    /// Names the kinds of steps that the search has left out.
    fn report_untried(&self, generator: &Generator) {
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
}

/// What has become of a find.
pub(super) fn standing(find: &Find) -> String {
    let found_by = format!("found by {}", find.description.release);
    match &find.standing {
        Standing::Untried => format!("was not tried; {found_by}"),
        Standing::NotExamined(reason) => format!("not examined: {reason}"),
        Standing::NoLongerFails(variants) => {
            format!("no longer fails; {found_by}; {}", passed(*variants))
        }
        Standing::StillFails(_) => format!("still fails; {found_by}"),
        Standing::FailsOtherwise(_) => {
            "still fails, but with another failure, which has a find of its own".to_owned()
        }
        Standing::Refreshed(_) => {
            "still fails, but with another seed or timing, which is now stored".to_owned()
        }
        Standing::New(_) => "new".to_owned(),
    }
}

/// How often a stored history has passed.
pub(super) fn passed(variants: usize) -> String {
    format!(
        "it passed with its own seed, and in {} with other seeds and timings",
        plural(variants, "run")
    )
}

pub(super) const NOT_SHRUNK: &str = "not shrunk yet, which the next search will do";

/// One line for a find.
pub(super) fn standing_line(find: &Find) -> String {
    let mut parts = vec![standing(find)];
    if find.runs > 0 {
        parts.push(format!("in {}", plural(find.runs, "run")));
    }
    if let Standing::New(_) = find.standing {
        parts.push(
            find.description
                .replays
                .as_deref()
                .unwrap_or(NOT_SHRUNK)
                .to_owned(),
        );
    }
    if find.failed().is_some() {
        parts.extend(find.description.real.clone());
    }
    format!("{}: {}", find.directory.display(), parts.join("; "))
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
