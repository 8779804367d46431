//! Counts system calls with `strace -c` and instructions with callgrind. Each runs the driver with and
//! without calls and takes the difference.

use std::io::Write;
use std::path::Path;
use std::process::Stdio;

use quorate_testkit::Node;

use crate::driver::{self, Side};
use crate::measure::Both;
use crate::report::{Bound, Row, Unit};

const CALLS: u32 = 10_000;

/// Runs the driver with this number of calls under a tool and returns the tool's output file.
fn under(node: &Node, program: &Path, side: Side, tool: &[&str], calls: u32) -> String {
    let output = node.directory().join("counted");
    let mut command = driver::command(node, "taskset".as_ref(), side);
    command.args(["-c", "0"]);
    for argument in tool {
        command.arg(argument.replace("FILE", &output.to_string_lossy()));
    }
    command.arg(program).stdin(Stdio::piped());
    command.stdout(Stdio::null()).stderr(Stdio::null());
    let mut process = command.spawn().expect("the tool starts");
    let mut input = process.stdin.take().expect("it was piped");
    writeln!(input, "plain {calls}").expect("the driver reads commands");
    drop(input);
    let status = process.wait().expect("the tool ends");
    assert!(status.success(), "{}: {status}", tool[0]);
    std::fs::read_to_string(&output).expect("the tool wrote its file")
}

fn per_call(count: impl Fn(u32) -> f64) -> f64 {
    (count(CALLS) - count(0)) / f64::from(CALLS)
}

/// The count of one system call, or of all, in a table of `strace -c`.
fn calls_of(table: &str, name: &str) -> f64 {
    table
        .lines()
        .map(|line| line.split_whitespace().collect::<Vec<_>>())
        .filter(|fields| fields.len() >= 5 && fields.last() == Some(&name))
        .map(|fields| fields[3].parse::<f64>().expect("a count"))
        .sum()
}

/// Number of these system calls per library call.
fn system_calls_of(node: &Node, program: &Path, side: Side, name: &str) -> f64 {
    let tool = ["strace", "-f", "-c", "-o", "FILE"];
    per_call(|calls| calls_of(&under(node, program, side, &tool, calls), name))
}

pub(crate) fn system_calls(node: &Node, program: &Path) -> Vec<Row> {
    let mut both = Both::default();
    for side in Side::ALL {
        both.push(side, system_calls_of(node, program, side, "total"));
    }
    vec![
        both.row("system calls per getinfo", Unit::Number)
            .target(Bound::AtMost(1.0)),
    ]
}

pub(crate) fn instructions(node: &Node, program: &Path) -> Vec<Row> {
    let mut both = Both::default();
    for side in Side::ALL {
        both.push(
            side,
            per_call(|calls| {
                let tool = ["valgrind", "--tool=callgrind", "--callgrind-out-file=FILE"];
                let profile = under(node, program, side, &tool, calls);
                let total = profile
                    .lines()
                    .find_map(|line| {
                        line.strip_prefix("summary: ")
                            .or(line.strip_prefix("totals: "))
                    })
                    .expect("callgrind counts");
                total.trim().parse().expect("a count")
            }),
        );
    }
    vec![
        both.row("client instructions per getinfo", Unit::Number)
            .target(Bound::AtMost(0.5)),
    ]
}

/// Describes the system calls.
pub(crate) fn by_name(node: &Node, program: &Path) -> String {
    let of = |side, name| system_calls_of(node, program, side, name);
    let mut text = String::new();
    for name in [
        "sendto",
        "rt_sigprocmask",
        "recvfrom",
        "futex",
        "poll",
        "process_vm_readv",
        "pread64",
        "pwrite64",
    ] {
        let (theirs, ours) = (of(Side::Original, name), of(Side::Ours, name));
        if theirs > 0.0 || ours > 0.0 {
            text.push_str(&format!("`{name}` {theirs:.2} and {ours:.2}, "));
        }
    }
    text.trim_end_matches(", ").into()
}
