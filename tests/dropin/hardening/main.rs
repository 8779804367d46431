//! Sanitizers and valgrind under C programs, and attacks on the original daemon.

use std::process::ExitCode;

use quorate_testkit::Suite;

mod memory;
mod original;

fn main() -> ExitCode {
    let mut arguments = std::env::args().skip(1);
    if arguments.next().as_deref() == Some(original::ATTACK) {
        return original::attack(&arguments.next().unwrap_or_default());
    }
    let mut suite = Suite::from_arguments();
    memory::run_all(&mut suite);
    original::run_all(&mut suite);
    suite.run()
}
