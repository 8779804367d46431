//! Speeds up shrinking by *shortcuts*: a run skips the properties that cannot show the failure,
//! which are often half of its cost.
//!
//! If an invariant has failed, the runs check invariants only from the step of that failure on. For
//! any other failure, such as a crash, the runs skip the invariants. If `progress` has failed, a
//! run also ends as soon as `progress` has held, because that property cannot fail later.

use std::ffi::OsString;

use quorate_scenario::Failure;

use crate::context::Context;
use crate::error::SearchError;
use crate::failed_run::FailedRun;
use crate::histories::History;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shortcuts {
    Off,
    /// Shortcuts are taken, but it is not known yet whether they are harmless. If `are_harmless`
    /// denies that, the runs are repeated without them.
    OnTrial,
    On,
}

/// Returns the options of `quorate run` that take the shortcuts for `history`, which is a shorter
/// version of `known`.
pub(crate) fn options(history: &History, known: &FailedRun) -> Vec<OsString> {
    // Invariants are checked only once this many steps have run, so `usize::MAX` skips them all.
    let invariants_from = |steps: usize| format!("--invariants-from={steps}").into();
    match &known.failure {
        Failure::Property { key, .. } if key == "invariant" => {
            let all_steps = history.first_step() + history.len();
            vec![invariants_from(known.steps_run().min(all_steps))]
        }
        Failure::Property { key, .. } if key == "progress" => {
            vec![invariants_from(usize::MAX), "--ends-after-progress".into()]
        }
        _ => vec![invariants_from(usize::MAX)],
    }
}

/// Repeats `found` with shortcuts, and returns whether the failure and the programs' output stay
/// the same. Both can change, because an invariant can keep state or talk to a program.
pub(crate) fn are_harmless(cx: Context<'_>, found: &FailedRun) -> Result<bool, SearchError> {
    let history = &found.history;
    let verdict = cx
        .runner
        .run_once(history, &options(history, found), &|| cx.is_out_of_time())?;
    let again = FailedRun::of(history, &verdict, &found.origin);
    let fails_alike = again.is_some_and(|again| again.failure.is_like(&found.failure));
    Ok(fails_alike && verdict.output == found.verdict.output)
}
