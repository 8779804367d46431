//! `make bench-client`: compares the client libraries with the originals on one corosync. Writes
//! its section of the page on performance, and the full tables and a chart to `build/bench`.
//! `cargo bench --bench client -- instructions` (or `latency`, `calls`, `loading`, `processors`,
//! `scale`, `messages`, `published`) measures only that. `make bench-ncssdk` passes `ncssdk`, which
//! measures libncssdk instead. Targets are printed, and are not part of the page.
//!
//! CPU time includes both processes, and memory is the client's proportional share (PSS). Callgrind
//! counts the instructions, and `strace -c` the system calls.
//!
//! The column "noise" compares the original with itself, from one round to the next. The summary
//! and the targets ignore a difference that is smaller than the noise, up to a tenth. The last
//! column repeats the ratio with `QUORATE_BLOCK_SIGNALS=0`.
//!
//! Before you tune a row, know what bounds it:
//!
//! * **Calls on one CPU, small messages and single events** are bound by the two system calls of
//!   the guard in `crates/ffi`.
//! * **Connecting** is bound by corosync, which allocates and clears three rings.
//! * **Large messages** are bound by corosync's CPU time. If client and daemon compete for CPUs,
//!   the kernel's scheduler decides: a client that is preempted after each message pays for a whole
//!   token round each time.
//! * **Memory** is one page higher for each connection, because that page holds the state that is
//!   shared with forked children.
//! * **A message's round trip on one CPU, and calls on very many connections,** stay up to a fifth
//!   slower even without the guard. The cause is not known; the library's own code is only a small
//!   part of their CPU time.

mod chart;
mod count;
mod driver;
mod measure;
mod ncssdk;
mod published;
mod scale;

use quorate_testkit::bench::{document, figures, report};
use quorate_testkit::{Cluster, Library, Node, Requirements, Transport};
use std::path::Path;
use std::process::{Child, Command};

use measure::Pair;
use report::{Row, table, targets};
use scale::Many;

fn main() {
    let needs = Requirements::of("cluster dropin strace taskset valgrind");
    if let Err(why) = needs.check().and(Library::Original.find().map(drop)) {
        eprintln!("nothing was measured: {why}");
        std::process::exit(1);
    }
    let asked = |what: &str| std::env::args().any(|argument| argument == what);
    if asked("ncssdk") {
        ncssdk::run();
        return;
    }
    let program = driver::program();
    if asked("published") {
        print(&published::run(&program));
        return;
    }
    let cluster = Cluster::builder().start();
    let node = cluster.node(1);
    if asked("instructions") {
        driver::pin(node, "0");
        print(&count::instructions(node, &program));
        return;
    }
    if asked("latency") {
        driver::pin(node, "0");
        let mut pair = Pair::start_on("0", node, &program);
        print(&pair.latency());
        println!("{}", pair.guard());
        return;
    }
    if asked("calls") {
        driver::pin(node, "0");
        print(&Pair::start_on("0", node, &program).calls("on one processor", 1.0));
        return;
    }
    if asked("loading") {
        print(&measure::loading(node));
        return;
    }
    if asked("processors") {
        print(&across_processors(node, &program));
        return;
    }
    if asked("messages") {
        for (place, rows) in messages(node, &program) {
            println!("{place}:\n");
            print(&rows);
        }
        return;
    }
    if asked("scale") {
        let many = Many::all(Pair::start(node, &program), node, &program);
        println!("{}", scale::table(&many));
        return;
    }

    driver::pin(node, "0");
    let mut pair = Pair::start_on("0", node, &program);
    let mut rows = pair.latency();
    rows.extend(pair.calls("on one processor", 1.0));
    rows.extend(count::instructions(node, &program));
    rows.extend(count::system_calls(node, &program));
    let guard = pair.guard();
    let by_name = count::by_name(node, &program);
    rows.extend(across_processors(node, &program));
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    driver::pin(node, &format!("0-{}", processors - 1));
    let mut pair = Pair::start(node, &program);
    rows.extend(measure::loading(node));
    rows.extend(pair.memory());
    rows.extend(pair.connections());

    let (threads, messages) = (pair.threads(), messages(node, &program));
    let many = scale::table(&Many::all(pair, node, &program));

    let mut text = table(&rows);
    text.push_str(&format!(
        "\nSystem calls per getinfo, original and ours: {by_name}. {guard}\n\n![Every ratio of the table](client.svg)\n\n"
    ));
    text.push_str("### Many connections, many threads\n\n");
    text.push_str(&table(&threads));
    text.push_str("\nOriginal, ours and the ratio:\n\n");
    text.push_str(&many);
    text.push_str("\n### Messages of libcpg\n");
    let mut verdicts = format!("{}\n{}", targets(&rows), targets(&threads));
    for (place, rows) in &messages {
        text.push_str(&format!("\n{place}:\n\n{}", table(rows)));
        verdicts.push_str(&format!("\n{place}:\n\n{}", targets(rows)));
    }
    println!("{text}\n### Targets\n\n{verdicts}");
    document::save("client.md", &text);
    document::save("client.svg", &chart::svg(&rows));
    drop(cluster);
    print(&published::run(&program));
}

fn print(rows: &[Row]) {
    println!("{}\n{}", table(rows), targets(rows));
}

/// The rows of libcpg's messages, by placement. With knet, corosync has several busy threads, so
/// the client can have its own processor only with udpu.
fn messages(knet: &Node, program: &Path) -> [(&'static str, Vec<Row>); 2] {
    let shared = Pair::start(knet, program).messages(knet);
    let cluster = Cluster::builder().transport(Transport::Udpu).start();
    let udpu = cluster.node(1);
    driver::pin(udpu, "0");
    let separate = Pair::start_on("1", udpu, program).messages(udpu);
    [
        ("Client and corosync (udpu) have a processor each", separate),
        (
            "Client and corosync (knet) compete for both processors",
            shared,
        ),
    ]
}

/// `getinfo` with client and daemon on two processors, with few calls, and on a busy machine.
fn across_processors(node: &Node, program: &Path) -> Vec<Row> {
    driver::pin(node, "0");
    let often = ["getinfo", "2000"];
    let mut pair = Pair::start_on("1", node, program);
    let mut rows = pair.placed(node, "on two processors", often, [0.4, 1.0, 1.0]);
    rows.extend(pair.calls("on two processors", 0.5));
    rows.push(Pair::start(node, program).event());
    rows.extend(pair.placed(node, "on two processors, 500/s", ["rare", "100"], [1.0; 3]));
    let _busy = BusyProcessors::start();
    rows.extend(pair.placed(node, "on two busy processors", often, [1.0; 3]));
    rows
}

/// A program per processor that never waits.
struct BusyProcessors(Vec<Child>);

impl BusyProcessors {
    fn start() -> Self {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        let spawn = |_| {
            Command::new("sh")
                .args(["-c", "while :; do :; done"])
                .spawn()
        };
        Self((0..processors).filter_map(|n| spawn(n).ok()).collect())
    }
}

impl Drop for BusyProcessors {
    fn drop(&mut self) {
        for program in &mut self.0 {
            let _ = program.kill().and_then(|()| program.wait());
        }
    }
}
