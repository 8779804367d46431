//! A simulated cluster behaves as a real one: each test runs both and compares them.

mod both;
mod cfg;
mod check_edits;
mod check_rows;
mod check_statements;
mod cpg;
mod daemon_end;
mod generated_edits;
mod growth;
mod histories;
mod incidents;
mod join_count;
mod keys;
mod links;
mod ncssdk;
mod qdevice_extra_info;
mod synchronization;
mod timed;
mod tools;
mod users;
pub(crate) mod votequorum;
mod vqsim;

use quorate_testkit::{Builder, Cluster};

/// Starts a real cluster with a token timeout that a busy machine does not reach. Otherwise the daemons could form a new ring
/// in the middle of a test, and refuse calls while they do so.
fn start_steady(cluster: Builder) -> Cluster {
    cluster.token(10_000).start()
}

/// Repeats a run in which corosync 3.1.7 aborts at its start, by the defect that docs/real-clusters.md lists.
fn until_corosync_starts(run: impl FnMut() -> std::process::Output) -> std::process::Output {
    const DEFECT: &str = "Assertion `sender_node != NULL' failed";
    let mut outputs = std::iter::repeat_with(run).take(5);
    outputs
        .find(|output| !quorate_testkit::command::errors(output).contains(DEFECT))
        .expect("real corosync starts at last")
}
