//! `make bench-sim`: compares the simulated cluster with real daemons, and writes its section of
//! the page on performance. Corosync has real-time priority, and Quorate has none.
//!
//! For each call, a simulated node also reads the FIFO for libncssdk's reports, so that a report is
//! logged before the request that follows it.

mod clients;
mod cpg;
mod examples;
mod finds;
mod records;
mod startup;

use std::env;

use quorate_testkit::Requirements;
use quorate_testkit::bench::{document, figures, report};

fn main() {
    let arguments: Vec<String> = env::args().skip(1).collect();
    match &arguments[..] {
        // This process is a client of a measurement.
        [mode, count] if mode == clients::MODE => {
            return clients::run(count.parse().expect("a number of clients"));
        }
        [mode, ..] if mode == examples::MODE => return examples::run(),
        [mode, ..] if mode == finds::MODE => return finds::run(),
        [mode, style] if mode == records::MODE && style != "--bench" => {
            return records::write(style);
        }
        [mode, ..] if mode == records::MODE => return records::run(),
        _ => {}
    }
    if let Err(why) = Requirements::of("cluster cc corosync/cpg.h").check() {
        eprintln!("nothing was measured: {why}");
        std::process::exit(1);
    }
    let mut rows = vec![startup::measure()];
    rows.extend(clients::measure());
    rows.push(cpg::measure());
    println!("{}", report::table(&rows));
    document::replace("simulation", &report::summary(&rows));
}
