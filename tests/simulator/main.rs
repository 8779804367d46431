//! Tests of the simulator, through the command `quorate`.

mod callbacks;
mod commands;
mod conformance;
mod daemons;
mod debugging;
mod disk_and_clock;
mod libquorate;
mod limits;
mod programs;
mod races;
mod scenarios;
mod test_files;
mod virtual_time;

use std::process::ExitCode;

use quorate_testkit::Suite;

fn main() -> ExitCode {
    Suite::declared().run()
}

#[quorate_testkit::test_table]
fn files(suite: &mut Suite) {
    for test in test_files::TestFile::below("".as_ref()) {
        suite.test_with(&test.name(), &test.needs(), move || test.run());
    }
}
