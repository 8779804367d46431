//! `corosync-quorumtool` prints the same with both libraries.

use std::fs::{self, File};
use std::os::unix::process::ExitStatusExt as _;

use quorate_testkit::compare::{run_tool_with_both, run_tool_with_mixtures};
use quorate_testkit::library::LoaderTrace;
use quorate_testkit::wait::LIMIT;
use quorate_testkit::{
    Cluster, Library, Load, Node, Process, Requirements, Signal, Suite, add_tests, wait_until,
};

use crate::compare::assert_same;

const TOOL: &str = "corosync-quorumtool";

pub(crate) fn run_all(suite: &mut Suite) {
    let needs = Requirements::cluster()
        .program(TOOL)
        .program("stdbuf")
        .ours();
    add_tests!(
        suite,
        &needs,
        [
            output_of_each_option_is_identical,
            output_with_mixed_libraries_is_identical,
            monitor_output_is_identical
        ]
    );
}

/// Replaces the date, which differs between runs.
fn without_date(text: &str) -> String {
    let date = |line: &str| match line.starts_with("Date:") {
        true => "Date: now\n".to_string(),
        false => format!("{line}\n"),
    };
    text.lines().map(date).collect()
}

fn output_of_each_option_is_identical() {
    let cluster = Cluster::builder().nodes(3).start();
    let node = cluster.node(1);
    let usages: [(&[&str], &str); 14] = [
        (&["-s"], "Quorate:          Yes"),
        (&["-l"], "node2"),
        (&["-i"], "10.77.0.2"),
        (&["-a", "-s"], "node3"),
        (&["-p", "-s"], ""),
        (&["-p", "-l"], ""),
        (&["-H", "-s"], "0x00000003"),
        (&["-o", "i", "-l"], "node2"),
        (&["-V"], "version"),
        (&["-e", "3"], "exit status: 0"),
        (&["-e", "1"], "exit status: 1"),
        (&["-v", "1", "-n", "2"], "exit status: 0"),
        (&["-v", "1", "-n", "99"], "exit status: 1"),
        (&["-f"], "exit status"),
    ];
    let compare = |arguments: &[&str], part: &str| {
        let original = run_tool_with_both(node, TOOL, arguments, without_date);
        assert!(
            original.contains(part),
            "{arguments:?} should print {part:?}:\n{original}"
        );
    };
    for (arguments, part) in usages {
        compare(arguments, part);
    }
    cluster.partition(&[&[1], &[2, 3]]);
    cluster.wait_members(&[1], false);
    for arguments in [["-s"], ["-l"], ["-i"]] {
        compare(&arguments, "");
    }
    compare(&["-s"], "Quorate:          No");
    node.kill();
    compare(&["-s"], "exit status: 1");
}

/// As long as only some of the libraries are replaced.
fn output_with_mixed_libraries_is_identical() {
    let cluster = Cluster::builder().start();
    let libraries = [
        "libcfg.so.7",
        "libcmap.so.4",
        "libquorum.so.5",
        "libvotequorum.so.8",
    ];
    let arguments = ["-s", "-i"];
    run_tool_with_mixtures(cluster.node(1), TOOL, &arguments, &libraries, without_date);
}

/// A running `corosync-quorumtool -m`.
struct Monitor {
    library: Library,
    process: Process,
    trace: LoaderTrace,
    output: std::path::PathBuf,
}

impl Monitor {
    fn start(node: &Node, library: Library) -> Self {
        let trace = LoaderTrace::new(&node.directory().join(format!("monitor-trace-{library:?}")));
        let output = node.directory().join(format!("monitor-{library:?}"));
        // Without line buffering the tool's output is lost when a signal ends it.
        let mut command = node.command("stdbuf").with_args(["-oL", TOOL, "-m"]);
        library.apply(&mut command, Load::Path);
        trace.apply(&mut command);
        command.stdout(File::create(&output).expect("a file can be made"));
        let process = command.spawn().expect("the tool starts");
        Self {
            library,
            process,
            trace,
            output,
        }
    }

    fn blocks(&self) -> Vec<String> {
        let text = without_date(&fs::read_to_string(&self.output).expect("text"));
        text.split("Quorum information\n")
            .skip(1)
            .map(str::to_string)
            .collect()
    }

    /// Waits until the latest block is complete and shows these members.
    fn wait_members(&self, members: &[u32]) {
        wait_until(&format!("{:?} to show {members:?}", self.library), || {
            let blocks = self.blocks();
            let last = blocks.last().cloned().unwrap_or_default();
            let table = last
                .split("Membership information\n")
                .nth(1)
                .unwrap_or_default();
            let shown: Vec<u32> = table
                .lines()
                .filter_map(|line| line.split_whitespace().next()?.parse().ok())
                .collect();
            if shown == members && last.ends_with("\n\n") {
                Ok(())
            } else {
                Err(last)
            }
        });
    }

    fn finish(mut self) -> String {
        self.process.signal(Signal::SIGTERM);
        let status = self
            .process
            .wait_for(LIMIT)
            .expect("a signal ends the tool");
        assert_eq!(
            status.signal(),
            Some(Signal::SIGTERM as i32),
            "{:?}",
            self.library
        );
        self.trace.check(self.library);
        self.blocks().join("---\n")
    }
}

fn monitor_output_is_identical() {
    let cluster = Cluster::builder().nodes(3).start();
    let node = cluster.node(1);
    let monitors = Library::BOTH.map(|library| Monitor::start(node, library));
    let wait = |members: &[u32]| monitors.iter().for_each(|one| one.wait_members(members));
    wait(&[1, 2, 3]);
    cluster.node(3).kill();
    wait(&[1, 2]);
    cluster.node(2).kill();
    wait(&[1]);
    cluster.node(2).start();
    wait(&[1, 2]);
    cluster.node(3).start();
    wait(&[1, 2, 3]);
    let [original, ours] = monitors.map(Monitor::finish);
    assert!(original.contains("Quorate:          No"), "{original}");
    assert_same("corosync-quorumtool -m", &original, &ours);
}
