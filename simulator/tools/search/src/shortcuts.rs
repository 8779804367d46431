//! Leaves out the parts of a run that cannot show the failure which is being shrunk. They are often half of its cost.
//!
//! A failed invariant is examined only from the last step on, and any other failure needs no invariants. After `progress` has
//! held, it cannot fail any more.

use std::ffi::OsString;

use quorate_scenario::Failure;

use crate::context::Context;
use crate::found::Found;
use crate::histories::History;
use crate::trial::{Failed, Stop};

/// Whether the candidates for a shorter history take shortcuts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shortcuts {
    Off,
    /// They do, but their results count only if the shortcuts [are harmless](are_harmless).
    OnTrial,
    On,
}

/// The options of `quorate run` for a candidate.
pub(crate) fn options(history: &History, known: &Failed) -> Vec<OsString> {
    let invariants_from = |steps: usize| format!("--invariants-from={steps}").into();
    match known.first() {
        Failure::Property { key, .. } if key == "invariant" => {
            vec![invariants_from(
                known.steps_run.min(history.first_step() + history.len()),
            )]
        }
        Failure::Property { key, .. } if key == "progress" => {
            vec![invariants_from(usize::MAX), "--ends-after-progress".into()]
        }
        _ => vec![invariants_from(usize::MAX)],
    }
}

/// Whether the failure and the programs' output are the same with the shortcuts. An invariant may keep a state, or talk to a
/// program.
pub(crate) fn are_harmless(cx: Context<'_>, found: &Found) -> Result<bool, Stop> {
    let Found {
        history, failed, ..
    } = found;
    let again = cx
        .trial
        .run_once(history, &options(history, failed), &|| cx.is_out_of_time())?
        .failed;
    Ok(again.is_some_and(|again| {
        again.first().is_like(failed.first()) && again.output == failed.output
    }))
}
