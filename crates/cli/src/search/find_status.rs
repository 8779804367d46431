//! Describes the status of a find in words, such as "new", "still fails" or "no longer fails". The
//! messages of a search and its HTML overview use the same words.
//!
//! A later search runs a find again to see whether the bug is fixed: first as stored, and if that
//! passes, as *variants* with other seeds and timings.

use quorate_search::{Find, FindStatus, Passes};
use quorate_timeline::text::plural;

use crate::find_overrides;

/// Until a find is shrunk, this note stands where a search would say how reliably the find fails.
pub(super) const NOT_SHRUNK: &str = "not shrunk yet, which the next search will do";

/// Returns the status of a find, such as "still fails", followed by the ways in which the find's
/// run differed from the stored version.
pub(super) fn text(find: &Find) -> String {
    let found_by = format!("found by {}", find.description.release);
    let verdict = match &find.status {
        FindStatus::Untried => format!("was not examined, because the search ended first; {found_by}"),
        FindStatus::OfOtherSearch => "new, from another search in this directory".to_owned(),
        FindStatus::NotExamined(reason) => format!("not examined: {}", reason.trim_end()),
        FindStatus::Passes(passes) if passes.missing > 0 => format!("has not failed so far; {}", counts(*passes)),
        FindStatus::Passes(passes) => format!("no longer fails; {found_by}; {}", counts(*passes)),
        FindStatus::StillFails(_) => format!("still fails; {found_by}"),
        FindStatus::FailsOtherwise(_) => "still fails, but with another failure, which has a find of its own".to_owned(),
        FindStatus::Refreshed(_) => "still fails, but with another seed or timing, which is now stored with the present programs; the previous version is in earlier/".to_owned(),
        FindStatus::New(_) => "new".to_owned(),
    };
    find.remarks.iter().fold(verdict, |text, remark| {
        format!("{text}; it ran {}", find_overrides::text(remark))
    })
}

/// Returns whether this search has tried to replay `find`, which an earlier search has stored. The
/// status of such a find is printed at once, so the summary at the end need not repeat it.
pub(super) fn was_tried(find: &Find) -> bool {
    !matches!(
        find.status,
        FindStatus::Untried | FindStatus::OfOtherSearch | FindStatus::New(_)
    )
}

/// Describes how many variants of a find have passed, in this search and in earlier searches.
fn counts(passes: Passes) -> String {
    match passes.earlier {
        0 => passed(passes.now),
        earlier => format!(
            "{}, after {earlier} in earlier searches",
            passed(passes.now)
        ),
    }
}

/// Returns the message that a find has passed with its own seed, and in `variants` further runs.
pub(super) fn passed(variants: usize) -> String {
    format!(
        "it passed with its own seed, and in {} with other seeds and timings",
        plural(variants, "run")
    )
}

/// Returns the line that a search prints for a find: its directory, its status, and how reliably it
/// fails.
pub(super) fn line(find: &Find) -> String {
    let mut parts = vec![text(find)];
    if find.runs > 0 {
        parts.push(format!("in {}", plural(find.runs, "run")));
    }
    if let FindStatus::New(_) = find.status {
        let replays = find.description.replays.as_deref();
        parts.push(replays.unwrap_or(NOT_SHRUNK).to_owned());
    }
    if find.found().is_some() {
        parts.extend(find.description.real.clone());
    }
    format!("{}: {}", find.directory.display(), parts.join("; "))
}
