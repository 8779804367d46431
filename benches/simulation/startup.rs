//! Time from the start to a quorate cluster of three nodes: `quorate run` with and without `--real`.

use std::env;
use std::process::{Command, Stdio};
use std::time::Instant;

use crate::clients;
use crate::figures::{Ratio, median};
use crate::report::{Row, Unit};

const ROUNDS: usize = 7;

/// The command `quorate`, built with the benches.
pub(crate) fn quorate() -> Command {
    let path = quorate_testkit::compile::profile_directory().join("quorate");
    assert!(path.exists(), "{} is not built", path.display());
    Command::new(path)
}

/// Nanoseconds.
fn start(options: &[&str]) -> f64 {
    let start = Instant::now();
    let status = quorate()
        .args(["run", "--quiet", "--nodes", "3"])
        .args(options)
        .arg("--")
        .arg(env::current_exe().expect("this program has a path"))
        .args([clients::MODE, "0"])
        .stdout(Stdio::null())
        .status();
    assert!(status.expect("quorate can be run").success());
    start.elapsed().as_secs_f64() * 1e9
}

pub(crate) fn measure() -> Row {
    let (mut ours, mut theirs) = (Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        theirs.push(start(&["--real"]));
        ours.push(start(&[]));
    }
    Row::new(
        "starting three nodes, until they are quorate",
        Unit::Microseconds,
        median(&theirs),
        median(&ours),
        Ratio::of(&ours, &theirs),
    )
}
