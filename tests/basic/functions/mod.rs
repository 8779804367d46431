//! C programs call every exported function on simulated nodes.
//!
//! `cases` lists the programs, `case` runs them, and `bindings` finds out which functions they have called.

mod bindings;
mod case;
mod cases;

use std::collections::BTreeSet;
use std::sync::LazyLock;

use quorate_testkit::Suite;
use quorate_testkit::suite::Outcome;

use self::case::Case;

static CASES: LazyLock<Vec<Case>> = LazyLock::new(cases::all);

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    for case in CASES.iter() {
        suite.test(&case.name, || {
            case.check_originals();
            case.check_ours();
        });
    }
    if let Some(reason) = CASES.iter().find_map(|case| case.find_originals().err()) {
        suite.test("comparison_with_originals", || {
            Outcome::NotInstalled(reason)
        });
    }
}

#[quorate_testkit::test]
fn function_without_call_is_not_counted() {
    let case = cases::uncalled();
    let exported = bindings::exported_functions();
    let called = case.check_ours().intersection(&exported);
    let called = Vec::from_iter(called.map(|function| &function.name));
    assert_eq!(called, ["quorum_finalize"]);
}

/// Runs the cases that have not run in this process yet.
#[quorate_testkit::test]
fn every_exported_function_is_called() {
    let called: BTreeSet<_> = CASES.iter().flat_map(Case::check_ours).cloned().collect();
    let exported = bindings::exported_functions();
    let missing = Vec::from_iter(exported.difference(&called).map(|function| &function.name));
    assert!(
        missing.is_empty(),
        "no test calls {missing:?}; add one to tests/basic/functions/cases.rs"
    );
}
