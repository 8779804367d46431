//! `make bench-client`: compares the client libraries with the originals on one corosync. Writes
//! its section of the page on performance, and the growth with connections, threads and sizes to
//! `build/bench`. `cargo bench --bench client -- published` (or `scale` or `sizes`) measures one part.
//! `make bench-ncssdk` passes `ncssdk`, which measures libncssdk instead. Targets are printed, and
//! are not part of the page. Memory is the client's proportional share (PSS).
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

mod driver;
mod measure;
mod ncssdk;
mod published;
mod rust_driver;
mod scale;
mod sizes;

use quorate_testkit::bench::{document, figures, report};
use quorate_testkit::{Cluster, Library, Requirements};

use measure::Pair;
use report::{table, targets};
use scale::Many;

fn main() {
    let asked = |what: &str| std::env::args().any(|argument| argument == what);
    if asked(rust_driver::ROLE) {
        return rust_driver::run();
    }
    let needs = Requirements::of("cluster dropin taskset");
    if let Err(why) = needs.check().and(Library::Original.find().map(drop)) {
        eprintln!("nothing was measured: {why}");
        std::process::exit(1);
    }
    if asked("ncssdk") {
        ncssdk::run();
        return;
    }
    let program = driver::program();
    let are_all_asked = !["scale", "sizes", "published"].into_iter().any(asked);
    let is_due = |part| are_all_asked || asked(part);
    if is_due("scale") {
        let cluster = Cluster::builder().start();
        let node = cluster.node(1);
        let mut pair = Pair::start(node, &program);
        let threads = table(&pair.threads());
        let many = scale::table(&Many::all(pair, node, &program));
        let text = format!("{threads}\nOriginal, ours and the ratio:\n\n{many}");
        println!("{text}");
        document::save("client.md", &text);
    }
    if is_due("sizes") {
        let text = table(&sizes::run(&program));
        println!("{text}");
        document::save("sizes.md", &text);
    }
    if is_due("published") {
        let rows = published::run(&program);
        println!("{}\n{}", table(&rows), targets(&rows));
    }
}
