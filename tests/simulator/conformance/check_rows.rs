//! The rows of `quorate check`, as scenarios on real daemons.

use std::ffi::OsStr;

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
        suite.test_with(&name, &qnetd::requirements(), move || confirm(&file));
    }
}

/// The short form confirms the first two rows.
fn confirm(file: &File) {
    let shell = Shell::new("rows");
    let rows = if is_long() { usize::MAX } else { 2 };
    let mut contradicted = Vec::new();
    for scenario in file.scenarios(&shell).iter().take(rows) {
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
