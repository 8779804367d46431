//! Takes a find through its life, and counts the runs of each search.
//!
//! The directories `0.1.0d` and `0.1.1` hold what those releases have stored for [`FIRST_SEARCH`],
//! without the log and the pages.

use quorate_testkit::{Requirements, Shell, Suite, source_root};

const SEARCH: &str = "quorate search --seed 1 --jobs 1 --timeout 5m --steps 1 --finds finds";
const FIRST_SEARCH: &str = "--scenario service.toml --operations partition --runs 1";
const REGRESSION: &str = "--scenario service.toml --runs 0";
const NIGHTLY: &str = "--scenario service.toml --operations partition --runs 2";

/// Every search runs the history without steps, and the find with its own seed.
const FIRST: usize = 2;
const THOROUGH: usize = 100;
const FRESH: usize = 3;
const HISTORIES: usize = 2;

/// A variant that fails, ten replays, and the run for the timeline.
const REFRESH: usize = 12;

/// What the user does, the options of the next search, its exit status, its runs, and its words.
#[rustfmt::skip]
const LIFE: [(&str, &str, i32, usize, &str); 14] = [
    ("true", REGRESSION, 123, FIRST, "2. partition the network"),
    ("true", "--runs 0 -- ./service", 123, FIRST, "with its stored eventually 'sh safe.sh'"),
    ("echo half-fixed > build", REGRESSION, 123, FIRST + REFRESH, "with another seed"),
    ("true", REGRESSION, 123, FIRST, "service: serving without quorum"),
    ("echo fixed > build", NIGHTLY, 0, FIRST + THOROUGH + HISTORIES, "in 100 runs"),
    ("true", NIGHTLY, 0, FIRST + FRESH + HISTORIES, "in 3 runs with other seeds and timings, after 100"),
    ("mkdir t; mv safe.sh t", "--runs 0 -- ./service", 123, FIRST - 1, "not examined"),
    ("sed -i 's|safe.sh|t/&|' service.toml", REGRESSION, 0, FIRST + THOROUGH, "'sh t/safe.sh' in place of"),
    ("echo broken > build", NIGHTLY, 123, FIRST + HISTORIES, "still fails; found by"),
    ("sed -i 's/breaker: 0/breaker: 1/' corosync.conf", NIGHTLY, 0, FIRST + THOROUGH + HISTORIES, "with the present cluster"),
    ("true", REGRESSION, 0, FIRST + THOROUGH, "no longer fails"),
    ("sed -i 's/breaker: 1/breaker: 0/' corosync.conf", NIGHTLY, 123, FIRST + HISTORIES, "still fails; found by"),
    ("echo fixed > build", NIGHTLY, 0, FIRST + THOROUGH + HISTORIES, "in 100 runs"),
    // The stored expectation of two votes would now fail.
    ("sed -i 's/votes = 2/votes = 4/; /^config/a votes = 2' service.toml", REGRESSION, 0, FIRST + THOROUGH, "present steps"),
];

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = Requirements::of("cc corosync/quorum.h");
    for release in [None, Some("0.1.0d"), Some("0.1.1")] {
        let name = format!("find_gets_true_verdicts/{}", release.unwrap_or("new"));
        suite.test_with(&name, &needs, move || find_gets_true_verdicts(release));
    }
}

fn find_gets_true_verdicts(release: Option<&str>) {
    let shell = Shell::new("life");
    let inputs = source_root().join("tests/simulator/commands/search/stored_finds");
    shell.expect(
        &format!("cp -r {inputs:?}/* .; cc -w -o service service.c -lquorum; echo broken > build"),
        0,
        &[],
    );
    let first = match release {
        Some(release) => format!("mv {release} finds; {SEARCH} {REGRESSION}"),
        None => format!("{SEARCH} {FIRST_SEARCH}"),
    };
    shell.expect(&first, 123, &[]);
    for (change, options, status, runs, words) in LIFE {
        let script = format!("{change}; rm runs; {SEARCH} {options}");
        let shown = shell.expect(&script, status, &[words]);
        assert_eq!(
            shell.read("runs").lines().count(),
            runs,
            "{script}\n{shown}"
        );
        shell.expect(
            "set -- finds/*; test $# = 1 && ! grep stalls $1/scenario.toml",
            0,
            &[],
        );
    }
}
