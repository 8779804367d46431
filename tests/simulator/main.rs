//! Tests of the simulator, through the command `quorate`.

mod callbacks;
mod commands;
mod conformance;
mod debugging;
mod limits;
mod lives;
mod machines;
mod programs;
mod races;
mod scenarios;
mod virtual_time;

use std::process::ExitCode;

use quorate_testkit::Suite;

fn main() -> ExitCode {
    let mut suite = Suite::from_arguments();
    callbacks::run_all(&mut suite);
    commands::run_all(&mut suite);
    scenarios::run_all(&mut suite);
    conformance::run_all(&mut suite);
    virtual_time::run_all(&mut suite);
    debugging::run_all(&mut suite);
    limits::run_all(&mut suite);
    lives::run_all(&mut suite);
    machines::run_all(&mut suite);
    programs::run_all(&mut suite);
    races::run_all(&mut suite);
    suite.run()
}
