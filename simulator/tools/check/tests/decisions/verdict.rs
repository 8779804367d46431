//! Tests whether a file is valid, and whether `--strict` accepts the file.

use quorate_check::{CheckError, Effect};
use quorate_testkit::check_files::{DEVICE, File};
use std::assert_matches;

use crate::Check;

#[test]
fn file_with_errors_gets_all_errors_and_no_plan() {
    let good = File::of(3);
    let bad = File::of(3).with("totem.token=soon totem.version=3");
    let verdict = Check::of_edit(&good, &bad).verdict();
    assert!(!verdict.valid);
    assert_eq!(verdict.errors.len(), 2);
    assert!(verdict.rows.is_empty() && verdict.edit.is_none());
    let answer = Check::of_edit(&bad, &good).answer();
    assert_matches!(answer, Err(CheckError::OldFile(_)));
}

#[test]
fn file_with_only_notes_is_safe() {
    let verdict = Check::of(&File::of(3).with("logging.to_sylog=yes")).verdict();
    assert!(!verdict.notes.is_empty());
    assert!(verdict.valid && verdict.is_safe(), "{:?}", verdict.advice);
}

#[test]
fn cluster_split_into_halves_is_safe_only_with_one_winner() {
    for (file, effect) in [
        (File::of(4), Effect::Stop),
        (
            File::of(4).with("quorum.auto_tie_breaker=1 quorum.auto_tie_breaker_node=1"),
            Effect::Part,
        ),
        (File::of(2).with(DEVICE), Effect::Part),
        (File::of(2).with("quorum.two_node=1"), Effect::SplitBrain),
    ] {
        let verdict = Check::of(&file).verdict();
        let mut rows = verdict.rows.iter();
        let halves = rows.find(|row| row.failure.contains("halves")).unwrap();
        assert_eq!(halves.effect, effect, "{file:?}");
        assert_eq!(verdict.is_safe(), effect == Effect::Part, "{file:?}");
    }
}
