//! `make bench-sim`: compares the simulated cluster with real daemons.
//! Writes its section of the page on performance, and the full tables to `build/bench`.
//!
//! The tables measure the following:
//!
//! * **Growth:** the time of a membership change. Every member sends its table of members to all
//!   others, so the work grows with the square of the cluster's size.
//! * **Programs:** calls on three real daemons and under `quorate run`. Corosync has real-time
//!   priority; Quorate has it only in the rows that say so.
//! * **Turns:** the CPU time of seeded runs with all their processes, with and without
//!   `lose_writes`, and with ten times as many nodes, programs or synced records.
//! * **CPG messages:** the rate at which a program can multicast through corosync's own libcpg.
//! * **Check:** the time of `quorate check` for clusters with two links and a quorum device.
//! * **Files:** the CPU time of a replay, a timeline and a scenario, for one file and for a file
//!   ten times as long.
//!
//! For each call, a simulated node also reads the FIFO for libncssdk's reports, so that a report is
//! logged before the request that follows it.
//!
//! If 32 real daemons do not stay together, the benchmark prints a panic
//! message, notes the failure in its tables, and continues.

mod check;
mod clients;
mod cpg;
mod files;
mod finds;
mod growth;
mod startup;
mod turns;

use std::env;

use quorate_testkit::Requirements;
use quorate_testkit::bench::{document, figures, report};

use report::{Row, summary, table};

fn main() {
    let arguments: Vec<String> = env::args().skip(1).collect();
    // This process is a client of a measurement.
    match &arguments[..] {
        [mode, count] if mode == clients::MODE && count != "--bench" => {
            return clients::run(count.parse().expect("a number of clients"));
        }
        _ => {}
    }
    let needs = Requirements::of("cluster cc pacemakerd corosync/cpg.h");
    // A single measurement is printed, not written to the document.
    if arguments.iter().any(|argument| argument == "cpg") {
        return println!("{}", cpg::measure().0);
    }
    if arguments.iter().any(|argument| argument == clients::MODE) {
        return println!("{}", table(&clients::measure()));
    }
    if arguments.iter().any(|argument| argument == check::MODE) {
        return println!("{}", check::measure());
    }
    if arguments.iter().any(|argument| argument == files::MODE) {
        return println!("{}", files::measure());
    }
    if arguments.iter().any(|argument| argument == finds::MODE) {
        return finds::run();
    }
    if arguments.iter().any(|argument| argument == turns::MODE) {
        return println!("{}", turns::measure());
    }
    if let Err(why) = needs.check() {
        eprintln!("nothing was measured: {why}");
        std::process::exit(1);
    }
    let mut text = String::new();
    let mut section = |title: &str, tables: &str| {
        let section = format!("### {title}\n\n{tables}\n");
        print!("{section}");
        text += &section;
    };
    // First, because it measures the process's peak memory.
    section("Growth with the number of nodes", &growth::measure());
    let mut rows = startup::measure();
    rows.extend(clients::measure());
    section("Programs", &table(&rows));
    section("CPU time of turns", &turns::measure());
    let (cpg_table, cpg_rows) = cpg::measure();
    section("CPG messages", &cpg_table);
    section("Check of a corosync.conf", &check::measure());
    section("Growth with the length of a file", &files::measure());
    document::save("simulation.md", &text);
    document::replace("simulation", &for_users(&rows, &cpg_rows));
}

fn for_users(rows: &[Row], cpg: &[Row]) -> String {
    summary(&[
        (
            "starting three nodes, until they are quorate",
            rows,
            "start of three nodes until quorate",
        ),
        ("a call of one client", rows, "1 client: getinfo, median"),
        (
            "a call on a simulated node, with each client library",
            rows,
            "1 client: each library on a simulated node",
        ),
        (
            "calls of 1,000 clients",
            rows,
            "1000 clients: getinfo, total",
        ),
        (
            "three nodes all send messages of 1,000 bytes",
            cpg,
            "3 nodes, all send, messages of 1000 bytes",
        ),
    ])
}
