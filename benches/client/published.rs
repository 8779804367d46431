//! The rows of the page on performance: what programs commonly do with the libraries.
//!
//! Each row has 240 rounds, or 12 for the memory and for 32 nodes. The stream uses knet on any CPU.
//! For the small messages and the backlogs, the client and corosync (udpu) have a CPU each.

use std::path::Path;

use quorate_testkit::bench::document;
use quorate_testkit::{Cluster, Transport};

use crate::driver;
use crate::figures::median;
use crate::measure::Pair;
use crate::report::{Bound, Row, Unit, summary};

/// Most rounds take milliseconds, so that many of them even out the noise.
const ROUNDS: usize = 240;

/// Rounds that take tenths of a second.
const SLOW_ROUNDS: usize = 12;

/// Measures the rows, and writes them to the page.
pub(crate) fn run(program: &Path) -> Vec<Row> {
    let mut rows = with_knet(program);
    rows.extend(with_udpu(program));
    rows.extend(single_messages(program));
    rows.extend(bursts_of_32_nodes(program));
    rows.extend(memory(program));
    document::replace("client", &summary(&rows));
    rows
}

/// The time of a command of the driver, whose samples have this `kind`.
fn time(pair: &mut Pair, [command, kind]: [&str; 2], what: &str, target: f64) -> Row {
    let both = pair.rounds(ROUNDS, command, kind, median);
    both.row(what, Unit::Microseconds)
        .target(Bound::AtMost(target))
}

fn with_knet(program: &Path) -> Vec<Row> {
    let cluster = Cluster::builder().start();
    let node = cluster.node(1);
    let free = &mut Pair::start(node, program);
    let stream = time(
        free,
        ["stream 1 0 1000 8000", "cpg-stream"],
        "sending and receiving 1,000 bytes, in a stream",
        1.15,
    );
    let call = ["getinfo 500", "getinfo"];
    let unpinned = time(free, call, "a call, on any CPU", 0.62);
    let short_bursts = time(
        free,
        ["getinfo 20", "getinfo"],
        "a call in a burst of 20, on any CPU",
        0.62,
    );
    driver::pin(node, "0");
    let same = &mut Pair::start_on("0", node, program);
    let apart = &mut Pair::start_on("1", node, program);
    vec![
        time(
            same,
            ["cycles 5", "cycle"],
            "connecting and disconnecting, libvotequorum",
            0.45,
        ),
        unpinned,
        short_bursts,
        time(apart, call, "a call, with corosync on another CPU", 0.62),
        time(same, call, "a call, with corosync on the same CPU", 1.12),
        time(
            same,
            ["burst-votequorum 2500", "burst"],
            "receiving a burst of 2,500 events",
            0.25,
        ),
        stream,
        // On any CPU, the kernel's placement of each client changes this ratio by up to a third.
        time(
            same,
            ["parts 32768 30", "parts"],
            "sending and receiving 32 KiB in nine parts, on one CPU",
            1.05,
        ),
    ]
}

/// With knet, corosync has several busy threads, so only udpu leaves the client a CPU of its own.
fn with_udpu(program: &Path) -> Vec<Row> {
    let cluster = Cluster::builder().transport(Transport::Udpu).start();
    driver::pin(cluster.node(1), "0");
    let pair = &mut Pair::start_on("1", cluster.node(1), program);
    vec![
        time(
            pair,
            ["delivery 64 200", "queued"],
            "sending 200 small messages, until they are queued",
            1.77,
        ),
        time(
            pair,
            ["delivery 64 200", "delivered"],
            "sending 200 small messages, until they are delivered",
            1.04,
        ),
        time(
            pair,
            ["backlog-all 200 200", "backlog"],
            "a backlog of 200 messages, with `cpg_context_get`",
            0.5,
        ),
        time(
            pair,
            ["backlog-one 2000 200", "backlog"],
            "a backlog of 200 messages, with poll and `CS_DISPATCH_ONE`",
            0.75,
        ),
    ]
}

/// The time to take one queued message, in the settings in which a buffer is most expensive.
fn single_messages(program: &Path) -> [Row; 4] {
    let [rings, sockets] = ["shm", "socket"].map(|ipc_type| {
        let builder = Cluster::builder().transport(Transport::Udpu);
        let cluster = builder.system(&format!("qb_ipc_type: {ipc_type}")).start();
        driver::pin(cluster.node(1), "0");
        cluster
    });
    let large = ["receipt 9000 20", "receipt"];
    [
        time(
            &mut Pair::start_on("1", rings.node(1), program).with_locked_memory(),
            large,
            "receiving 9,000 bytes, with locked memory",
            1.2,
        ),
        time(
            &mut Pair::start_rust_on("1", rings.node(1), program).with_locked_memory(),
            large,
            "receiving 9,000 bytes, with locked memory, in Rust",
            1.1,
        ),
        time(
            &mut Pair::start_rust_on("1", rings.node(1), program),
            ["receipt 500000 3", "receipt"],
            "receiving 500,000 bytes, in Rust",
            1.1,
        ),
        time(
            &mut Pair::start_on("1", sockets.node(1), program),
            ["receipt 64 20", "receipt"],
            "receiving a small message, with `qb_ipc_type: socket`",
            1.1,
        ),
    ]
}

/// Events list all nodes. The bursts overflow no ring, only ours, and the original's too.
fn bursts_of_32_nodes(program: &Path) -> [Row; 3] {
    // With so many daemons on a few CPUs, the token takes longer than usual.
    let cluster = Cluster::builder()
        .transport(Transport::Udpu)
        .nodes(32)
        .token(10_000)
        .start();
    let mut pair = Pair::start(cluster.node(1), program);
    ["1,000", "2,500", "10,000"].map(|events| {
        let command = format!("burst-votequorum {}", events.replace(',', ""));
        let both = pair.rounds(SLOW_ROUNDS, &command, "burst", median);
        both.row(
            &format!("a burst of {events} events in a cluster of 32 nodes"),
            Unit::Microseconds,
        )
    })
}

fn memory(program: &Path) -> [Row; 2] {
    let cluster = Cluster::builder().start();
    let mut pair = Pair::start(cluster.node(1), program);
    [
        ("quorum 1", "libvotequorum, libquorum or libcfg"),
        ("cpg 1", "libcmap or libcpg"),
    ]
    .map(|(command, libraries)| {
        let both = pair.rounds(SLOW_ROUNDS, command, "held", median);
        both.row(
            &format!("shared memory of a connection, {libraries}"),
            Unit::Kibibytes,
        )
    })
}
