//! Decides whether the stored finds still fail.
//!
//! A find runs with the programs and properties that the user gives now. A stored program is
//! replaced by the program after `--`, or by the scenario's program of the same name;
//! `stored/mod.rs` has the whole rule. Whatever has no replacement runs as it was stored. So a find
//! can keep failing because an old build still runs, and its line then says "with its stored
//! program".
//!
//! Each find first runs with its own seed, however little time is left. If that passes, its
//! *variants* follow: the same steps with other seeds and timings, since a fix may only have moved
//! a race. `--runs 0` runs all variants every time. Searches that also try new histories run all
//! variants only once after the find has last failed. If time is short, several searches share that
//! work. Afterwards each search runs only a few fresh variants.

use crate::context::Context;
use crate::error::SearchError;
use crate::failed_run::FailedRun;
use crate::find::description::Description;
use crate::find::overview::PassRecord;
use crate::find::{Find, FindStatus, Passes};
use crate::histories::History;
use crate::observer::Event;
use crate::retry;
use crate::shrink_and_replay::run_and_rule_out_load;
use crate::stored::Given;
use crate::time_limit::TimeLimit;

/// The number of new variants that each search still runs after a find counts as fixed.
const FRESH_VARIANTS: usize = 3;

/// A find that has passed with its own seed, and whose variants have yet to run.
struct Candidate<'a> {
    find: &'a mut Find,
    history: History,
    /// The description of the stored failure. A run that matches it shows that the bug is still
    /// there.
    expected: Description,
    record: PassRecord,
}

/// Runs each find, and sets its status. Returns the runs that have shown another failure than their
/// find's.
pub(super) fn recheck(
    cx: Context<'_>,
    given: &Given,
    finds: &mut [Find],
) -> Result<Vec<FailedRun>, SearchError> {
    let mut others = Vec::new();
    let mut candidates = Vec::new();
    for find in finds {
        candidates.extend(run_own_seed(cx, given, find, &mut others)?);
    }
    // If time is short, the finds that have passed least often go first.
    candidates.sort_by_cached_key(|candidate| candidate.record.passed());
    let cx = cx.within(cx.options.shared_time().map(TimeLimit::for_stored_finds));
    for candidate in candidates {
        candidate.find.status = run_variants(cx, &candidate, &mut others)?;
        cx.observer.notify(Event::Tried(candidate.find));
    }
    Ok(others)
}

/// Runs `find` with its own seed. Returns a candidate if it passes, and otherwise sets its status.
/// A run with another failure than the find's is added to `others`.
fn run_own_seed<'a>(
    cx: Context<'_>,
    given: &Given,
    find: &'a mut Find,
    others: &mut Vec<FailedRun>,
) -> Result<Option<Candidate<'a>>, SearchError> {
    // Records and reports a final status. Such a find needs no variants.
    let decide = |find: &mut Find, status| {
        find.status = status;
        cx.observer.notify(Event::Tried(find));
        Ok(None)
    };
    // Put the present programs and properties into the stored scenario.
    let adopted = match find.stored.adopt_or_keep(given) {
        Ok(adopted) => adopted,
        Err(error) => return decide(find, FindStatus::NotExamined(error.to_string())),
    };
    find.remarks = adopted.remarks;
    let history = adopted.history;
    if let (Some(part), true) = (history.base_scenario().simulated_only(), cx.options.is_real) {
        let reason = format!("only the simulation has {}", part.key);
        return decide(find, FindStatus::NotExamined(reason));
    }
    let expected = find
        .description
        .with_present_commands(&find.stored.scenario, &find.remarks);
    let record = PassRecord::of(&find.directory, &history, cx.options.is_real);
    let verdict = run_and_rule_out_load(cx, &history, retry::OWN_SEED, &|| false)?;
    let Some(found) = FailedRun::of(&history, &verdict, retry::OWN_SEED) else {
        // A pass proves nothing if the run has skipped the command that had failed in the find.
        let command = expected.failed_command(history.base_scenario());
        let is_of_command = |what: &String| command.is_some_and(|it| what.contains(it));
        return match verdict.unexamined().find(is_of_command) {
            Some(reason) => decide(find, FindStatus::NotExamined(reason)),
            None => Ok(Some(Candidate {
                find,
                history,
                expected,
                record,
            })),
        };
    };
    record.forget();

    // The run has failed. Decide whether that is a command that cannot be executed, another bug, or
    // the stored bug.
    let status = match found.usage_error() {
        Some(error) if !expected.describes(&found) => FindStatus::NotExamined(error),
        _ if expected.excludes(&found) && !find.is_of_other_programs() => {
            others.push(found.clone());
            FindStatus::FailsOtherwise(found)
        }
        _ => FindStatus::StillFails(found),
    };
    decide(find, status)
}

/// Runs the variants of a candidate, and returns the find's status. Runs that show another failure
/// than the find's are added to `others`.
fn run_variants(
    cx: Context<'_>,
    candidate: &Candidate<'_>,
    others: &mut Vec<FailedRun>,
) -> Result<FindStatus, SearchError> {
    let Candidate {
        find,
        history,
        expected,
        record,
    } = candidate;
    // Continue after the variants that have passed in earlier searches, up to the number that
    // counts as a fix, but run at least a few new ones.
    let thorough = retry::thorough_count(cx, history);
    let earlier = if cx.options.explores() {
        record.passed()
    } else {
        0
    };
    let numbers = earlier..thorough.max(earlier.saturating_add(FRESH_VARIANTS));
    let is_wanted = |failed: &_| expected.describes(failed) || find.is_of_other_programs();
    let mut variants = retry::run_variants(cx, history, numbers, &is_wanted)?;
    if let Some(found) = variants.wanted {
        record.forget();
        return Ok(FindStatus::Refreshed(found));
    }
    if let Some(first) = variants.others.first().cloned() {
        record.forget();
        others.append(&mut variants.others);
        return Ok(FindStatus::FailsOtherwise(first));
    }
    let now = variants.passed;
    record.remember(earlier + now);
    if variants.is_cut_short && !cx.options.explores() {
        return Ok(FindStatus::NotExamined(format!(
            "it passed with its own seed, but --duration left time for only {now} of {thorough} other seeds"
        )));
    }
    let missing = thorough.saturating_sub(earlier + now);
    Ok(FindStatus::Passes(Passes {
        now,
        earlier,
        missing,
    }))
}
