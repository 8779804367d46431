//! The times to send and to receive one message, from a byte to 8 MB, in C and in Rust. The client
//! and corosync (udpu) have a CPU each.

use std::path::Path;

use quorate_testkit::{Cluster, Transport};

use crate::driver::{self, of_kind};
use crate::figures::median;
use crate::measure::{Both, Pair, sides};
use crate::report::{Bound, Row, Unit};

/// A size in bytes, the number of rounds, and the messages in each. Above 8 KiB libcpg needs the heap,
/// and above a megabyte a message travels in fragments.
const SIZES: [(usize, usize, usize); 9] = [
    (1, 120, 20),
    (1_000, 120, 20),
    (8_000, 120, 20),
    (20_000, 120, 10),
    (100_000, 60, 5),
    (1_000_000, 60, 3),
    (1_100_000, 30, 2),
    (3_000_000, 18, 1),
    (8_000_000, 18, 1),
];

pub(crate) fn run(program: &Path) -> Vec<Row> {
    let cluster = Cluster::builder().transport(Transport::Udpu).start();
    let node = cluster.node(1);
    driver::pin(node, "0");
    let mut rows = Vec::new();
    for (bytes, rounds, count) in SIZES {
        // New processes, because malloc adapts to the largest block that it has seen.
        for (language, mut pair) in [
            ("C", Pair::start_on("1", node, program)),
            ("Rust", Pair::start_rust_on("1", node, program)),
        ] {
            let (mut sending, mut receiving) = (Both::default(), Both::default());
            for side in sides(rounds) {
                let samples = pair.driver(side).ask(&format!("receipt {bytes} {count}"));
                sending.push(side, median(&of_kind(&samples, "send")));
                receiving.push(side, median(&of_kind(&samples, "receipt")));
            }
            for (verb, both) in [("sending", sending), ("receiving", receiving)] {
                let what = format!("{verb} {bytes} B, in {language}");
                rows.push(
                    both.row(&what, Unit::Microseconds)
                        .target(Bound::AtMost(1.1)),
                );
            }
        }
    }
    rows
}
