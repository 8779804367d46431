//! sbd receives the same replies in a real and a simulated cluster, with both libraries.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use quorate_testkit::library::LoaderTrace;
use quorate_testkit::setting::{Setting, compare_with};
use quorate_testkit::wait::LIMIT;
use quorate_testkit::{CProgram, Signal};

#[quorate_testkit::test("cluster dropin corosync-quorumtool setpriv sbd")]
fn sbd_receives_same_replies() {
    compare_with(2, "wait_for_all: 0", history);
}

/// Only sbd's cluster watcher, without disk, watchdog and pacemaker. At debug level 2 it logs
/// instead of fencing. It only accepts a corosync that runs as root, so it runs as root of its own
/// user namespace. It forks away, and `quorate exec` would end it with its parent.
fn history(setting: &Setting) -> String {
    let cluster = &setting.cluster;
    let logger = CProgram::new("log_calls.so")
        .source("tests/simulator/programs/log_calls.c")
        .shared()
        .build();
    let calls = cluster.directory().join("calls");
    let traces = cluster.directory().join("trace");
    let trace = LoaderTrace::new(&traces);
    // In a simulated cluster sbd runs as nobody, and the loader writes there.
    fs::set_permissions(&traces, Permissions::from_mode(0o777)).expect("it is ours");
    let tracing = trace.environment();
    let tracing = tracing.map(|(name, value)| format!("{name}={}", value.to_string_lossy()));
    let script = format!(
        "LD_PRELOAD=\"{logger} $LD_PRELOAD\" QUORATE_CALL_LOG={calls} \\
         {tracing} SBD_SYNC_RESOURCE_STARTUP=no SBD_PACEMAKER=no \\
         sbd -w /dev/null -Z -Z -P -P -c -n node1 watch
         trap 'kill $!; exit 0' TERM
         sleep infinity & wait",
        tracing = tracing.join(" "),
        logger = logger.display(),
        calls = calls.display()
    );
    let mut started = setting.start(1, &["unshare", "-r", "sh", "-c", &script]);
    let wait_for_reply = |from: usize, part: &str| {
        quorate_testkit::wait_until(&format!("sbd to receive {part:?}"), || {
            let text = fs::read_to_string(&calls).unwrap_or_default();
            match text.get(from..).unwrap_or_default().contains(part) {
                true => Ok(text.len()),
                false => Err(format!("{text}\n{}", started.text())),
            }
        })
    };
    wait_for_reply(0, "getinfo(0) = CS_OK node=1 state=1 total=2 flags=0x2\n");
    cluster.partition(&[&[1], &[2]]);
    let so_far = wait_for_reply(0, "getinfo(0) = CS_OK node=1 state=1 total=1 flags=0\n");
    cluster.heal();
    wait_for_reply(so_far, "total=2 flags=0x2\n");
    // The number of calls depends on its timer.
    let text = fs::read_to_string(&calls).expect("text");
    let mut lines: Vec<&str> = text.lines().collect();
    lines.dedup();
    let steady = lines.join("\n");
    cluster.kill(1);
    cluster.up(1);
    wait_for_reply(
        text.len(),
        "initialize callbacks=0 = CS_OK\ngetinfo(0) = CS_OK node=1 state=1",
    );
    started.process.signal(Signal::SIGTERM);
    let status = started
        .process
        .wait_for(LIMIT)
        .expect("it ends when asked to");
    trace.check(setting.library);
    format!("{steady}\n{status}\n")
}
