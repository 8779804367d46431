//! Measures both libraries alternately in one run.

use std::path::Path;
use std::time::Instant;

use quorate_testkit::{CProgram, Node};

use crate::driver::{self, Driver, Side, of_kind};
use crate::figures::{Ratio, digits, median, percentile};
use crate::report::{Bound, Row, Unit};

/// The drivers of all sides on one node.
pub(crate) struct Pair([Driver; 3]);

impl Pair {
    pub(crate) fn start(node: &Node, program: &Path) -> Self {
        Self(Side::ALL.map(|side| Driver::start(node, program, side)))
    }

    /// On one processor: the first, like the daemon, or another one.
    pub(crate) fn start_on(processor: &str, node: &Node, program: &Path) -> Self {
        Self(Side::ALL.map(|side| Driver::start_on(processor, node, program, side)))
    }

    /// The median and the 99th percentile of `getinfo`, and the processor time of client and daemon per call.
    pub(crate) fn placed(
        &mut self,
        node: &Node,
        place: &str,
        [kind, calls]: [&str; 2],
        bounds: [f64; 3],
    ) -> Vec<Row> {
        let daemon = node.daemon_pid().as_raw();
        let mut all = [(); 3].map(|()| Both::default());
        for side in sides(40) {
            let driver = self.driver(side);
            let used = |pid| driver::processor_time(pid) + driver::processor_time(daemon);
            let before = used(driver.pid());
            let times = of_kind(&driver.ask(&format!("{kind} {calls}")), kind);
            let after = used(driver.pid());
            all[0].push(side, median(&times));
            all[1].push(side, percentile(&times, 0.99));
            all[2].push(side, (after - before) / times.len() as f64);
        }
        let what = ["median", "99th percentile", "processor time"];
        let rows = all.iter().zip(what).zip(bounds);
        rows.map(|((both, what), bound)| {
            let row = both.row(&format!("getinfo {place}, {what}"), Unit::Microseconds);
            row.target(Bound::AtMost(bound))
        })
        .collect()
    }

    /// From a request in one thread to the callback in another. The first thread shares the daemon's processor.
    pub(crate) fn event(&mut self) -> Row {
        let what =
            "event on two processors, from the request in one thread to the callback in another";
        self.rounds(20, "event 500", "event", median)
            .row(what, Unit::Microseconds)
            .target(Bound::AtMost(1.0))
    }

    /// Calls of the other libraries.
    pub(crate) fn calls(&mut self, place: &str, bound: f64) -> Vec<Row> {
        let calls = [
            ("getquorate 1000", "quorum_getquorate", bound),
            ("cmap-get 1000", "cmap_get_uint32", bound),
            ("cmap-iterate 3", "iteration over 500 keys", bound),
            // Most of it is the daemon's.
            (
                "cpg-round-trip 200",
                "message of libcpg, until its callback",
                1.0,
            ),
        ];
        let mut rows = Vec::new();
        for (command, what, bound) in calls {
            let kind = command.split(' ').next().unwrap_or_default();
            let both = self.rounds(20, command, kind, median);
            let row = both.row(&format!("{what} {place}"), Unit::Microseconds);
            rows.push(row.target(Bound::AtMost(bound)));
        }
        rows
    }

    /// Connections of the other libraries.
    pub(crate) fn connections(&mut self) -> Vec<Row> {
        let mut rows = Vec::new();
        for service in ["quorum", "cmap", "cfg", "cpg"] {
            let [mut connecting, mut held] = [(); 2].map(|()| Both::default());
            for side in sides(10) {
                let samples = self.driver(side).ask(&format!("{service} 10"));
                connecting.push(side, median(&of_kind(&samples, "connect")));
                held.push(side, median(&of_kind(&samples, "held")));
            }
            let row = connecting.row(&format!("{service}: connect + finalize"), Unit::PerSecond);
            rows.push(row.target(Bound::AtLeast(1.0)));
            let what = format!("{service}: shared memory (tmpfs) per connection");
            rows.push(held.row(&what, Unit::Kibibytes));
        }
        rows
    }

    /// Sends the command to both in this number of rounds, in alternating order, and compares the `summary`
    /// of each round.
    pub(crate) fn rounds(
        &mut self,
        rounds: usize,
        command: &str,
        kind: &str,
        summary: fn(&[f64]) -> f64,
    ) -> Both {
        let mut both = Both::default();
        for side in sides(rounds) {
            let samples = self.driver(side).ask(command);
            both.push(side, summary(&of_kind(&samples, kind)));
        }
        both
    }

    pub(crate) fn driver(&mut self, side: Side) -> &mut Driver {
        &mut self.0[side as usize]
    }

    /// Sends the command to both once.
    fn once(&mut self, command: &str, kinds: &[&str]) -> Vec<Both> {
        let theirs = self.driver(Side::Original).ask(command);
        let ours = self.driver(Side::Ours).ask(command);
        kinds
            .iter()
            .map(|kind| Both {
                theirs: of_kind(&theirs, kind),
                ours: of_kind(&ours, kind),
                unguarded: Vec::new(),
            })
            .collect()
    }

    pub(crate) fn latency(&mut self) -> Vec<Row> {
        // Each run yields a median and a 99th percentile.
        let mut medians = Both::default();
        let mut tails = Both::default();
        for side in sides(40) {
            let times = of_kind(&self.driver(side).ask("getinfo 2000"), "getinfo");
            medians.push(side, median(&times));
            tails.push(side, percentile(&times, 0.99));
        }
        let cycles = self.rounds(20, "cycles 20", "cycle", median);
        let mut rows = vec![
            medians
                .row("getinfo, median", Unit::Microseconds)
                .target(Bound::AtMost(1.0)),
            tails
                .row("getinfo, 99th percentile", Unit::Microseconds)
                .target(Bound::AtMost(1.0)),
            cycles
                .row("initialize + finalize", Unit::PerSecond)
                .target(Bound::AtLeast(1.0)),
        ];
        for (kind, count, what) in [
            ("queued", 1000, "dispatch of a queued event"),
            ("empty", 2000, "dispatch when nothing is queued"),
            ("trackstart", 500, "trackstart that queues two events"),
        ] {
            let both = self.rounds(20, &format!("{kind} {count}"), kind, median);
            rows.push(
                both.row(what, Unit::Microseconds)
                    .target(Bound::AtMost(1.0)),
            );
        }
        for library in ["votequorum", "quorum", "cmap", "cfg", "cpg"] {
            let burst = self.rounds(16, &format!("burst-{library} 2500"), "burst", median);
            let what = format!("{library}: burst of 2,500 events, until the last callback");
            rows.push(
                burst
                    .row(&what, Unit::Microseconds)
                    .target(Bound::AtMost(1.0)),
            );
        }
        rows
    }

    /// The time that the guard's system calls add to each use of a connection.
    pub(crate) fn guard(&mut self) -> String {
        let time = median(&of_kind(
            &self.driver(Side::Ours).ask("guard 10000"),
            "guard",
        ));
        format!(
            "The guard's two system calls take {} µs.",
            digits(time / 1e3)
        )
    }

    pub(crate) fn memory(&mut self) -> Vec<Row> {
        let kinds = ["tmpfs", "address-space", "resident"];
        let both = self.once("memory 50", &kinds);
        let what = [
            "shared memory (tmpfs) per connection",
            "address space per connection",
            "resident memory per connection, once used",
        ];
        let mut rows: Vec<Row> = both
            .iter()
            .zip(what)
            .map(|(both, what)| both.row(what, Unit::Kibibytes))
            .collect();
        let calls = [
            "initialize",
            "getinfo",
            "trackstart",
            "dispatch",
            "finalize",
        ];
        let kinds = calls.map(|call| format!("stack-{call}"));
        let kinds: Vec<&str> = kinds.iter().map(String::as_str).collect();
        for (both, call) in self.once("stack", &kinds).iter().zip(calls) {
            let row = both.row(&format!("stack used by {call}"), Unit::Bytes);
            rows.push(row.target(Bound::OursAtMost(16.0 * 1024.0)));
        }
        rows
    }

    /// Eight threads. The original requires a lock in the program around calls on a shared handle.
    pub(crate) fn threads(&mut self) -> Vec<Row> {
        let mut rows = Vec::new();
        for (handles, lock, what) in [
            (
                1,
                1,
                "8 threads, one handle, a mutex around the original's calls",
            ),
            (8, 0, "8 threads, a handle each"),
        ] {
            let mut both = Both::default();
            for side in sides(10) {
                let lock = if side == Side::Original { lock } else { 0 };
                let command = format!("threads 8 {handles} {lock} 1000");
                let samples = self.driver(side).ask(&command);
                assert_eq!(of_kind(&samples, "threads-wrong"), [0.0], "wrong answers");
                both.push(side, median(&of_kind(&samples, "threads-call")));
            }
            rows.push(both.row(what, Unit::PerSecond).target(Bound::AtLeast(1.0)));
        }
        rows
    }
}

impl Pair {
    /// Messages of libcpg to a group that consists of the driver.
    pub(crate) fn messages(&mut self, node: &Node) -> Vec<Row> {
        let daemon = node.daemon_pid().as_raw();
        let mut rows = Vec::new();
        for (bytes, burst, stream) in [
            (64, 200, 8000),
            (1000, 200, 8000),
            (8000, 40, 2000),
            (1_000_000, 1, 40),
        ] {
            let [mut sending, mut receiving] = [(); 2].map(|()| Both::default());
            for side in sides(20) {
                let samples = self.driver(side).ask(&format!("messages {bytes} {burst}"));
                sending.push(side, median(&of_kind(&samples, "cpg-send")));
                receiving.push(side, median(&of_kind(&samples, "cpg-receive")));
            }
            for (both, what) in [(sending, "sending"), (receiving, "receiving")] {
                let row = both.row(&format!("{bytes} bytes, {what}"), Unit::PerSecond);
                rows.push(row.target(Bound::AtLeast(1.0)));
            }
            if bytes <= 1000 {
                let both = self.rounds(20, &format!("window {bytes} 100"), "cpg-window", median);
                let what = format!("{bytes} bytes, a stream with at most 256 messages in flight");
                rows.push(both.row(&what, Unit::PerSecond).target(Bound::AtLeast(1.0)));
            }
            for (threads, what) in [
                (1, "one thread sends and receives"),
                (
                    4,
                    "four threads send, one receives; a mutex around the original's calls",
                ),
            ] {
                let [mut both, mut load] = [(); 2].map(|()| Both::default());
                for side in sides(20) {
                    let lock = i32::from(side == Side::Original);
                    let command = format!("stream {threads} {lock} {bytes} {stream}");
                    let (start, before) = (Instant::now(), driver::processor_time(daemon));
                    let samples = self.driver(side).ask(&command);
                    let used = driver::processor_time(daemon) - before;
                    load.push(side, 100.0 * used / start.elapsed().as_nanos() as f64);
                    both.push(side, median(&of_kind(&samples, "cpg-stream")));
                }
                let row = both.row(&format!("{bytes} bytes, {what}"), Unit::PerSecond);
                rows.push(row.target(Bound::AtLeast(1.0)));
                rows.push(load.row("corosync's processor use meanwhile", Unit::Percent));
            }
        }
        rows
    }
}

/// Runs all sides in this number of rounds.
pub(crate) fn sides(rounds: usize) -> impl Iterator<Item = Side> {
    // All six orders, so that no side always follows the same one.
    (0..rounds)
        .flat_map(move |round| [0, 1, 2].map(|at| Side::ALL[(round + at * (1 + round % 2)) % 3]))
}

/// A process that loads the library, makes one call and exits.
pub(crate) fn loading(node: &Node) -> Vec<Row> {
    let program = CProgram::new("bench-load")
        .source("benches/client/load.c")
        .build();
    let mut both = Both::default();
    for side in sides(60) {
        let mut command = driver::command(node, &program, side);
        command.arg(side.library().file());
        let output = command.output().expect("the driver starts");
        assert!(output.status.success(), "the driver: {}", output.status);
        let text = String::from_utf8(output.stdout).expect("text");
        let samples: Vec<_> = text.lines().filter_map(driver::parse).collect();
        both.push(side, median(&of_kind(&samples, "load-and-use")));
    }
    vec![
        both.row(
            "dlopen + initialize + getinfo + finalize",
            Unit::Microseconds,
        )
        .target(Bound::AtMost(1.0)),
    ]
}

/// Measurements of both libraries, of equal number.
#[derive(Default)]
pub(crate) struct Both {
    pub(crate) theirs: Vec<f64>,
    pub(crate) ours: Vec<f64>,
    /// Of the same number, or none.
    pub(crate) unguarded: Vec<f64>,
}

impl Both {
    pub(crate) fn push(&mut self, side: Side, number: f64) {
        match side {
            Side::Original => self.theirs.push(number),
            Side::Ours => self.ours.push(number),
            Side::Unguarded => self.unguarded.push(number),
        }
    }

    /// Compares round by round.
    pub(crate) fn row(&self, what: &str, unit: Unit) -> Row {
        let ratio = Ratio::of(&self.ours, &self.theirs);
        let mut row = Row::new(what, unit, median(&self.theirs), median(&self.ours), ratio);
        row.noise = self.noise();
        if !self.unguarded.is_empty() {
            row.set_unguarded(Ratio::of(&self.unguarded, &self.theirs));
        }
        row
    }

    /// The original against itself: the median share by which one of its rounds differs from the next.
    pub(crate) fn noise(&self) -> Option<f64> {
        let difference = |pair: &[f64]| (pair[0] / pair[1]).max(pair[1] / pair[0]) - 1.0;
        let differences: Vec<f64> = self.theirs.windows(2).map(difference).collect();
        (!differences.is_empty()).then(|| median(&differences))
    }
}
