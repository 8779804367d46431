//! `sbd`, which watches the cluster with `votequorum_getinfo`, gets the same results from both libraries.

use std::fs;
use std::path::PathBuf;
use std::process::Stdio;

use quorate_testkit::library::LoaderTrace;
use quorate_testkit::wait::LIMIT;
use quorate_testkit::{
    CProgram, Cluster, Library, Load, Process, Requirements, Signal, Suite, wait_until,
};

use crate::compare::assert_same;

pub(crate) fn run_all(suite: &mut Suite) {
    let needs = Requirements::cluster().program("sbd").ours();
    suite.test_with("results_of_its_calls_are_identical", &needs, || {
        let [original, ours] = Library::BOTH.map(history);
        assert_same("results of sbd's calls", &original, &ours);
    });
}

/// A running `sbd` with only its cluster watcher: no disk, watchdog or pacemaker.
struct Sbd {
    process: Process,
    trace: LoaderTrace,
    /// Calls and results, written by `log_calls.c`.
    calls: PathBuf,
}

impl Sbd {
    fn start(cluster: &Cluster, library: Library) -> Self {
        let logger = CProgram::new("log_calls.so")
            .source("tests/votequorum/log_calls.c")
            .shared()
            .build();
        let directory = cluster.scratch().path();
        let calls = directory.join("calls");
        fs::write(&calls, "").expect("a file can be made");
        let trace = LoaderTrace::new(&directory.join("trace"));
        let mut command = cluster.node(1).command("sbd");
        library.apply(&mut command, Load::Path);
        trace.apply(&mut command);
        // -Z -Z: sbd logs that it would fence instead of fencing.
        command.args([
            "-w",
            "/dev/null",
            "-Z",
            "-Z",
            "-P",
            "-P",
            "-c",
            "-n",
            "node1",
            "watch",
        ]);
        command
            .env("SBD_SYNC_RESOURCE_STARTUP", "no")
            .env("SBD_PACEMAKER", "no");
        command
            .env("LD_PRELOAD", logger)
            .env("QUORATE_CALL_LOG", &calls);
        command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        let process = command.spawn().expect("sbd starts");
        Self {
            process,
            trace,
            calls,
        }
    }

    fn calls(&self) -> String {
        fs::read_to_string(&self.calls).expect("text")
    }

    /// Waits until the log of calls contains `part` after its first `from` bytes.
    fn wait_after(&self, from: usize, part: &str) {
        wait_until(&format!("a call of sbd to return {part:?}"), || {
            let text = self.calls();
            if text[from..].contains(part) {
                Ok(())
            } else {
                Err(text)
            }
        });
    }
}

fn history(library: Library) -> String {
    let cluster = Cluster::builder()
        .nodes(2)
        .quorum("wait_for_all: 0")
        .start();
    let mut sbd = Sbd::start(&cluster, library);
    // sbd first calls getinfo with an invalid handle, and connects after the error.
    sbd.wait_after(0, "getinfo(0) = CS_OK node=1 state=1 total=2 flags=0x2\n");
    cluster.partition(&[&[1], &[2]]);
    sbd.wait_after(0, "getinfo(0) = CS_OK node=1 state=1 total=1 flags=0\n");
    cluster.heal();
    let so_far = sbd.calls().len();
    sbd.wait_after(so_far, "total=2 flags=0x2\n");
    let steady = without_repetitions(&sbd.calls());

    // From here on the number and order of failed calls depend on sbd's timers, so only the final
    // result is compared.
    let node = cluster.node(1);
    node.kill();
    let so_far = sbd.calls().len();
    node.start();
    cluster.wait_all_members();
    sbd.wait_after(
        so_far,
        "initialize callbacks=0 = CS_OK\ngetinfo(0) = CS_OK node=1 state=1",
    );

    let so_far = sbd.calls().len();
    sbd.process.signal(Signal::SIGTERM);
    let status = sbd.process.wait_for(LIMIT).expect("SIGTERM ends sbd");
    sbd.trace.check(library);
    let last: Vec<String> = sbd.calls()[so_far..].lines().map(str::to_string).collect();
    format!(
        "{steady}...\n{status}, finalized {}\n",
        last.iter().any(|l| l == "finalize = CS_OK")
    )
}

/// The number of repeated calls depends on sbd's timer, not on the library.
fn without_repetitions(text: &str) -> String {
    let mut lines: Vec<&str> = text.lines().collect();
    lines.dedup();
    lines.join("\n") + "\n"
}
