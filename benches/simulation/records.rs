//! `make bench-files`: the time of a run whose program writes 100,000 small records, as a ratio to
//! the last release. The preload library notes the time of each change of a file.

use std::env;
use std::fs::File;
use std::io::Write as _;
use std::process::Command;
use std::time::Instant;

use quorate_testkit::Scratch;

use crate::figures::Ratio;
use crate::finds::earlier;
use crate::startup::quorate;

/// The argument that selects this measurement. With a style after it, this process is the program.
pub(crate) const MODE: &str = "records";

const RECORDS: usize = 100_000;
const ROUNDS: usize = 21;
const REOPENING: &str = "opened for each record";

pub(crate) fn write(style: &str) {
    let open = || File::options().create(true).append(true).open("records");
    let mut file = open().expect("the file can be created");
    for _ in 0..RECORDS {
        if style == REOPENING {
            file = open().expect("the file can be opened");
        }
        file.write_all(&[b'x'; 50]).expect("the disk has room");
    }
}

fn seconds(mut quorate: Command, style: &str) -> f64 {
    let scratch = Scratch::new("records");
    quorate.current_dir(scratch.path());
    quorate.args(["run", "--quiet", "--pace", "idle", "--"]);
    quorate.arg(env::current_exe().expect("this program has a path"));
    let start = Instant::now();
    let output = quorate.args([MODE, style]).output();
    assert!(output.expect("quorate can be run").status.success());
    start.elapsed().as_secs_f64()
}

pub(crate) fn run() {
    for style in ["kept open", REOPENING] {
        let round = |_| (seconds(quorate(), style), seconds(earlier(), style));
        let (now, before): (Vec<_>, Vec<_>) = (0..ROUNDS).map(round).unzip();
        println!("a file that is {style}: {}", Ratio::of(&now, &before));
    }
}
