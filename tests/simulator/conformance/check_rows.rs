//! The rows of `quorate check` and its histories of split brains, as scenarios on real daemons.

use std::ffi::OsStr;
use std::path::PathBuf;

use quorate_testkit::check_files::{File, incidents};
use quorate_testkit::command::{errors, quorate};
use quorate_testkit::random::is_long;
use quorate_testkit::{Random, Shell, Suite};

use crate::programs::qnetd;

const GENERATED: usize = 10;

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let mut files = incidents();
    if is_long() {
        let mut random = Random::new(3);
        let generated = std::iter::repeat_with(|| File::random(&mut random));
        files.extend(
            generated
                .filter(|file| file.json()["valid"] == true)
                .take(GENERATED),
        );
    } else {
        files.truncate(1);
    }
    for (number, file) in files.into_iter().enumerate() {
        let name = format!("file_{number:02}_holds_on_real_daemons");
        suite.test_with(&name, &qnetd::requirements(), move || confirm_rows(&file));
    }
}

/// Each kind of split brain, with its settings and the numbers of nodes on which it is confirmed.
/// The short form takes the first number.
const SPLIT_BRAINS: [(&str, &str, &[usize]); 7] = [
    ("two_node", "quorum.two_node=1", &[3, 2, 4]),
    ("expected_votes", "quorum.expected_votes=2", &[4, 5, 6]),
    ("tie_breaker", "quorum.auto_tie_breaker=1", &[4, 6, 8]),
    (
        "tie_breaker_list",
        "quorum.auto_tie_breaker=1 quorum.auto_tie_breaker_node=3+1",
        &[4, 6, 8],
    ),
    (
        "last_man_standing",
        "quorum.last_man_standing=1 quorum.wait_for_all=1",
        &[5, 6, 7],
    ),
    // These histories restart a node within the timeouts, which takes 2.5 s on a busy machine. Those
    // of other sizes also depend on the order of messages, which one run cannot choose.
    (
        "downscale",
        "quorum.allow_downscale=1 totem.token=4000",
        &[5, 7],
    ),
    (
        "device_lms",
        "quorum.device.model=net quorum.device.net.host=10.0.0.100 quorum.device.net.tls=off \
         quorum.device.net.algorithm=lms",
        &[3, 4, 5],
    ),
];

#[quorate_testkit::test_table]
fn split_brains(suite: &mut Suite) {
    for (kind, settings, sizes) in SPLIT_BRAINS {
        for &nodes in sizes.iter().take(if is_long() { 3 } else { 1 }) {
            let name = format!("{kind}_splits_{nodes}_real_daemons");
            suite.test_with(&name, &qnetd::requirements(), move || {
                let (shell, file) = (Shell::new("rows"), File::of(nodes).with(settings));
                let mut scenarios = file.scenarios(&shell);
                scenarios.retain(|path| path.to_string_lossy().contains("/split-brain-"));
                assert!(!scenarios.is_empty(), "{}", file.text());
                confirm(&file, &scenarios);
            });
        }
    }
}

/// The short form confirms the first two rows.
fn confirm_rows(file: &File) {
    let shell = Shell::new("rows");
    let mut scenarios = file.scenarios(&shell);
    scenarios.retain(|path| !path.to_string_lossy().contains("/split-brain-"));
    scenarios.truncate(if is_long() { usize::MAX } else { 2 });
    confirm(file, &scenarios);
}

fn confirm(file: &File, scenarios: &[PathBuf]) {
    let mut contradicted = Vec::new();
    for scenario in scenarios {
        let output = quorate(&[
            OsStr::new("--real"),
            "--scenario".as_ref(),
            scenario.as_ref(),
        ]);
        println!("{}: {}", scenario.display(), output.status);
        contradicted.extend((!output.status.success()).then(|| errors(&output)));
    }
    assert!(
        contradicted.is_empty(),
        "{}{}",
        file.text(),
        contradicted.concat()
    );
}
