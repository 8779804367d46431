//! The time of `quorate check`.

use std::fmt::Write as _;
use std::fs;
use std::process::Stdio;
use std::time::Instant;

use quorate_testkit::Scratch;

use crate::figures::{digits, median};
use crate::startup::quorate;

/// The argument that selects this measurement.
pub(crate) const MODE: &str = "check";

const ROUNDS: usize = 11;
const SIZES: [usize; 5] = [2, 4, 8, 16, 32];

/// The size of the cluster in which each node has as many votes as its id says.
const UNEQUAL: usize = 100;

/// A cluster with two links; with equal votes it has a quorum device with the algorithm ffsplit.
fn config(nodes: usize) -> String {
    let mut text = String::from("totem {\nversion: 2\ncluster_name: bench\n}\nnodelist {\n");
    for node in 1..=nodes {
        let votes = if nodes == UNEQUAL { node } else { 1 };
        write!(
            text,
            "node {{\nnodeid: {node}\nname: n{node}\nring0_addr: 10.0.0.{node}\n\
             ring1_addr: 10.0.1.{node}\nquorum_votes: {votes}\n}}\n"
        )
        .expect("a string can be extended");
    }
    if nodes == UNEQUAL {
        return text + "}\nquorum {\nprovider: corosync_votequorum\n}\n";
    }
    text + "}\nquorum {\nprovider: corosync_votequorum\ndevice {\nmodel: net\nvotes: 1\n\
            net {\nhost: 10.0.2.1\nalgorithm: ffsplit\n}\n}\n}\n"
}

/// A table of milliseconds by number of nodes.
pub(crate) fn measure() -> String {
    let scratch = Scratch::new("bench");
    let file = scratch.path().join("corosync.conf");
    let mut text = String::from("| nodes | `quorate check` |\n|---|---|\n");
    for nodes in SIZES.into_iter().chain([UNEQUAL]) {
        fs::write(&file, config(nodes)).expect("a file can be written");
        let times: Vec<f64> = (0..ROUNDS)
            .map(|_| {
                let start = Instant::now();
                let mut command = quorate();
                command.args(["check", "--other-machine"]).arg(&file);
                let status = command.stdout(Stdio::null()).status();
                assert!(status.expect("quorate can be run").success());
                start.elapsed().as_secs_f64()
            })
            .collect();
        let milliseconds = digits(median(&times) * 1e3);
        let votes = if nodes == UNEQUAL {
            ", unequal votes"
        } else {
            ""
        };
        writeln!(text, "| {nodes}{votes} | {milliseconds} ms |").expect("a string can be extended");
    }
    text
}
