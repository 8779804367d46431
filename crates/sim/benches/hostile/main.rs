//! Latency of a client while others attack its daemon: the simulated one, with normal and with
//! corosync's scheduling priority, and corosync. Daemon, client and two attackers run in processes
//! of their own.
//!
//! All of them share the machine's processors. For comparison the client also calls a daemon that
//! is not attacked while another one is: that latency is due to the machine.

mod daemons;
mod latencies;
mod processes;

use std::env;

use quorate_testkit::Requirements;
use quorate_testkit::hostile::attacks::{self, Attack};

use daemons::{Class, Daemon, Simulated};
use latencies::Latencies;

/// Measurements of each attack and column.
const ROUNDS: usize = 5;

/// Attacks that corosync survives. Each of the others crashes or blocks it.
const NOT_DEADLY: [&str; 4] = [
    "nothing",
    "half-open connections",
    "connects and disconnects",
    "requests as fast as possible",
];

fn main() {
    let arguments: Vec<String> = env::args().skip(1).collect();
    if processes::run_role(&arguments) {
        return;
    }
    // Arguments other than cargo's select attacks.
    let words: Vec<_> = arguments
        .iter()
        .filter(|word| !word.starts_with('-'))
        .collect();
    let chosen = |(name, _): &&Attack| {
        words.is_empty() || words.iter().any(|word| name.contains(word.as_str()))
    };
    let corosync = match Requirements::cluster().check() {
        Ok(()) => Some(
            quorate_testkit::Cluster::builder()
                .system("sched_rr: yes")
                .nodes(2)
                .start(),
        ),
        Err(why) => {
            eprintln!("without corosync: {why}");
            None
        }
    };
    let corosync = corosync.as_ref().map(|cluster| cluster.node(1));
    let attacked = Simulated::start(Class::Normal);
    let left_alone = Simulated::start(Class::Normal);
    let real_time = daemons::may_be_real_time().then(|| Simulated::start(Class::RealTime));

    println!("Calls; latency in milliseconds: median, 99th percentile, maximum");
    println!();
    println!(
        "| attack | attacked | without waits for a processor | another daemon attacked | attacked, real-time priority | corosync |"
    );
    println!("|---|---|---|---|---|---|");
    for (name, _) in attacks::ALL.iter().filter(chosen) {
        let mut columns: [Latencies; 4] = Default::default();
        for _ in 0..ROUNDS {
            let [first, control, favoured, original] = &mut columns;
            first.extend(processes::measure(name, &attacked, &attacked));
            control.extend(processes::measure(name, &attacked, &left_alone));
            if let Some(daemon) = &real_time {
                favoured.extend(processes::measure(name, daemon, daemon));
            }
            if let Some(node) = corosync.filter(|_| NOT_DEADLY.contains(name)) {
                let daemon: &dyn Daemon = node;
                original.extend(processes::measure(name, daemon, daemon));
            }
        }
        let pure = columns[0].without_waits();
        let [first, others @ ..] = columns.map(|column| column.to_string());
        println!("| {name} | {first} | {pure} | {} |", others.join(" | "));
    }
}
