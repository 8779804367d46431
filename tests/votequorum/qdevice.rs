//! `corosync-qdevice` with `corosync-qnetd` votes the same with both libraries.

use std::fs::File;
use std::path::Path;
use std::process::Stdio;

use quorate_testkit::library::LoaderTrace;
use quorate_testkit::network::side_host_address;
use quorate_testkit::wait::LIMIT;
use quorate_testkit::{Cluster, Library, Load, Process, Requirements, Signal, State, Suite};

use crate::compare::assert_same;

const REGISTERED: u32 = 64;
const ALIVE: u32 = 128;
const CAST: u32 = 256;
const CONNECTED: u32 = REGISTERED | ALIVE;
const VOTING: u32 = CONNECTED | CAST;

pub(crate) fn run_all(suite: &mut Suite) {
    let needs = Requirements::cluster()
        .program("corosync-qdevice")
        .program("corosync-qnetd")
        .ours();
    suite.test_with(
        "votes_after_partition_and_heal_are_identical",
        &needs,
        || {
            let [original, ours] = Library::BOTH.map(history);
            assert_same("node states with a quorum device", &original, &ours);
        },
    );
}

/// Starts qnetd on the side network, which is never partitioned.
fn start_qnetd(cluster: &Cluster) -> Process {
    let log = cluster.scratch().path().join("qnetd.log");
    let log = File::options()
        .create(true)
        .append(true)
        .open(log)
        .expect("a file can be made");
    let script = format!(
        "mkdir -p /run/corosync-qnetd\n\
         exec corosync-qnetd -f -d -s off -c off -l {}",
        side_host_address()
    );
    let mut command = cluster
        .switch()
        .space()
        .command("sh")
        .with_args(["-c", &script]);
    command
        .stdin(Stdio::null())
        .stdout(log.try_clone().expect("a descriptor"))
        .stderr(log);
    command.spawn().expect("corosync-qnetd starts")
}

/// A running `corosync-qdevice`.
struct Device {
    process: Process,
    trace: LoaderTrace,
}

impl Device {
    fn start(cluster: &Cluster, node: u32, library: Library, directory: &Path) -> Self {
        let node = cluster.node(node);
        let trace = LoaderTrace::new(&directory.join(format!("trace{}", node.id())));
        let log = directory.join(format!("qdevice{}.log", node.id()));
        let log = File::create(log).expect("a file can be made");
        let script = "mkdir -p /run/corosync-qdevice; exec corosync-qdevice -f -d";
        let mut command = node.command("sh").with_args(["-c", script]);
        library.apply(&mut command, Load::Path);
        trace.apply(&mut command);
        command
            .stdin(Stdio::null())
            .stdout(log.try_clone().expect("a descriptor"))
            .stderr(log);
        Self {
            process: command.spawn().expect("corosync-qdevice starts"),
            trace,
        }
    }
}

/// Records the states that the nodes reach.
struct StateLog<'a> {
    cluster: &'a Cluster,
    text: String,
}

impl StateLog<'_> {
    /// Waits until a node reaches this state and records it.
    fn expect(&mut self, node: u32, members: &[u32], quorate: bool, total: u32, device: u32) {
        let wanted = format!("{members:?} quorate {quorate} total {total} device {device:#x}");
        let seen = self.cluster.node(node).wait_state(&wanted, |state| {
            state.members == members
                && state.settled()
                && state.quorate == quorate
                && state.total == total
                && state.flags & !2 == device
        });
        let State {
            members,
            voting,
            quorate,
            expected,
            total,
            quorum,
            flags,
            ..
        } = seen;
        self.text.push_str(&format!(
            "node {node}: {members:?} {voting:?} quorate {quorate} expected {expected} \
             total {total} quorum {quorum} flags {flags:#x}\n"
        ));
    }
}

fn history(library: Library) -> String {
    let device = format!(
        "device {{\nmodel: net\nvotes: 1\ntimeout: 3000\nsync_timeout: 5000\n\
         net {{\nhost: {}\ntls: off\nalgorithm: ffsplit\n}}\n}}",
        side_host_address()
    );
    let cluster = Cluster::builder().nodes(2).quorum(&device).start();
    let directory = cluster.scratch().path().to_path_buf();
    let mut qnetd = start_qnetd(&cluster);
    let mut devices = [1, 2].map(|node| Device::start(&cluster, node, library, &directory));
    let mut log = StateLog {
        cluster: &cluster,
        text: String::new(),
    };

    log.expect(1, &[1, 2], true, 3, VOTING);
    log.expect(2, &[1, 2], true, 3, VOTING);

    // ffsplit votes for the partition with the lowest node id.
    cluster.partition(&[&[1], &[2]]);
    log.expect(1, &[1], true, 2, VOTING);
    log.expect(2, &[2], false, 1, CONNECTED);

    // Without qnetd neither node has a majority.
    qnetd.signal(Signal::SIGKILL);
    qnetd.wait_for(LIMIT).expect("a killed process ends");
    log.expect(1, &[1], false, 1, CONNECTED);
    log.expect(2, &[2], false, 1, CONNECTED);

    cluster.heal();
    log.expect(1, &[1, 2], true, 2, CONNECTED);
    log.expect(2, &[1, 2], true, 2, CONNECTED);

    let _qnetd = start_qnetd(&cluster);
    log.expect(1, &[1, 2], true, 3, VOTING);
    log.expect(2, &[1, 2], true, 3, VOTING);

    cluster.node(2).kill();
    log.expect(1, &[1], true, 2, VOTING);

    // The device unregisters on SIGTERM.
    let device = &mut devices[0];
    device.process.signal(Signal::SIGTERM);
    let status = device
        .process
        .wait_for(LIMIT)
        .expect("SIGTERM ends the device");
    assert!(status.success(), "{status}");
    log.expect(1, &[1], false, 1, 0);
    for device in &devices {
        device.trace.check(library);
    }
    log.text
}
