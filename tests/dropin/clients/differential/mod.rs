//! The same seeded random calls give the same results, callbacks and readiness with the original
//! libraries, with ours and with the Rust API, on real daemons. `main.c` describes the program that
//! makes the calls.

use std::io::{BufRead, BufReader, Lines, Write};
use std::path::PathBuf;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::thread;

use quorate_testkit::compile::c_files;
use quorate_testkit::random::is_long;
use quorate_testkit::{Builder, CProgram, Cluster, Requirements, Suite, Transport};

use super::api::Api;

/// How many lines before a difference or a failure are shown.
const CONTEXT: usize = 30;

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = Requirements::of("cluster dropin corosync/cpg.h");
    for ipc_type in ["shm", "socket"] {
        let name = format!("random_calls_give_same_transcript/{ipc_type}");
        suite.test_with(&name, &needs, move || random_calls(ipc_type));
    }
}

/// Each side has its own cluster, because its calls change the votes.
fn random_calls(ipc_type: &str) {
    let sequences = if is_long() { 1000 } else { 60 };
    let run = |api| {
        // No timer of the daemons may expire, however busy the machine is. Corosync reads the
        // timeout of a device only if the device has a model.
        let device = "device {\nmodel: net\nvotes: 0\ntimeout: 100000000\n}";
        let cluster = two_nodes().token(30_000).quorum(device);
        let cluster = cluster.system(&format!("qb_ipc_type: {ipc_type}")).start();
        Side::start(&cluster, api, ["alone", ipc_type], sequences).read_until("end")
    };
    let transcripts = thread::scope(|scope| {
        let sides = Api::ALL.map(|api| scope.spawn(move || run(api)));
        sides.map(|side| side.join().expect("the side runs to its end"))
    });
    let ours = assert_same_lines(transcripts);
    assert_reached(
        &ours,
        &[
            "on_quorum",
            "on_notification",
            "on_message",
            "on_key",
            "on_shutdown",
            "poll after the flood",
            "leave by another name",
            "finalize right after messages",
            "dispatch CS_ERR_BAD_HANDLE",
        ],
    );
}

/// Two clusters can go through different rings in one change, so the sides share a cluster. They
/// take turns, so that no side meets the flow control that another one causes.
#[quorate_testkit::test("cluster dropin corosync/cpg.h")]
fn membership_changes_give_same_transcript() {
    let sequences = if is_long() { 40 } else { 12 };
    let cluster = two_nodes().token(3000).start();
    let mut transcripts = Api::ALL.map(|_| Vec::new());
    let mut sides = Vec::new();
    for (api, transcript) in Api::ALL.into_iter().zip(&mut transcripts) {
        let mut side = Side::start(&cluster, api, ["shared", "shm"], sequences);
        transcript.extend(side.read_until("waiting for a change"));
        sides.push(side);
    }
    for sequence in 1..=sequences {
        let running_nodes = change_membership(&cluster, sequence);
        let last_line = if sequence < sequences {
            "waiting for a change"
        } else {
            "end"
        };
        for (side, transcript) in sides.iter_mut().zip(&mut transcripts) {
            side.resume(running_nodes);
            transcript.extend(side.read_until(last_line));
        }
    }
    let ours = assert_same_lines(transcripts);
    assert_reached(
        &ours,
        &[
            "on_quorum 0",
            "on_nodelist of 1",
            "reason 3",
            "dispatch CS_ERR_LIBRARY",
        ],
    );
}

/// Node 2 is cut off, returns, crashes and restarts, in turn. Returns how many nodes run then.
fn change_membership(cluster: &Cluster, sequence: usize) -> usize {
    match sequence % 4 {
        1 => {
            cluster.partition(&[&[1], &[2]]);
            cluster.wait_members(&[1], false);
            cluster.wait_members(&[2], false);
        }
        2 => {
            cluster.heal();
            cluster.wait_all_members();
        }
        3 => {
            cluster.node(2).kill();
            cluster.wait_members(&[1], false);
            return 1;
        }
        _ => {
            cluster.node(2).start();
            cluster.wait_all_members();
        }
    }
    2
}

/// The token rests after three idle rounds in place of thirty, which makes each barrier cheaper.
fn two_nodes() -> Builder {
    let cluster = Cluster::builder().nodes(2).transport(Transport::Udpu);
    cluster.totem("seqno_unchanged_const: 3")
}

fn program() -> PathBuf {
    const DIRECTORY: &str = "tests/dropin/clients/differential";
    let mut program = CProgram::new("differential").flag("-Wno-unused-parameter");
    for name in c_files(DIRECTORY).keys() {
        program = program.source(&format!("{DIRECTORY}/{name}.c"));
    }
    let libraries = ["votequorum", "quorum", "cmap", "cfg", "cpg"];
    libraries.into_iter().fold(program, CProgram::link).build()
}

/// The running program, with one API.
struct Side {
    api: Api,
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Side {
    fn start(cluster: &Cluster, api: Api, setting: [&str; 2], sequences: usize) -> Self {
        let name_prefix = match api {
            Api::Original => "o",
            Api::C => "x",
            Api::Rust => "y",
        };
        let daemons = cluster.nodes().iter().map(|node| node.daemon_pid());
        let mut command = Command::new(program());
        api.apply(&mut command);
        let mut child = command
            .args(setting)
            .args([name_prefix, &sequences.to_string()])
            .args(daemons.map(|pid| pid.to_string()))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("the program starts");
        let lines = BufReader::new(child.stdout.take().expect("a pipe")).lines();
        let mut side = Self { api, child, lines };
        let errors = BufReader::new(side.child.stderr.as_mut().expect("a pipe"));
        let first_line = errors.lines().next().expect("a line").expect("text");
        api.check_first_line(&first_line);
        side
    }

    fn resume(&mut self, running_nodes: usize) {
        let input = self.child.stdin.as_mut().expect("a pipe");
        writeln!(input, "{running_nodes}").expect("the program reads");
    }

    fn read_until(&mut self, last_line: &str) -> Vec<String> {
        let mut lines = Vec::new();
        for line in &mut self.lines {
            let line = line.expect("the program prints text");
            if line == last_line {
                return lines;
            }
            lines.push(line);
        }
        let status = self.child.wait().expect("the program is a child");
        panic!("{:?} ended with {status} in {}", self.api, tail(&lines));
    }
}

impl Drop for Side {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The current seed and the last lines.
fn tail(lines: &[String]) -> String {
    let seed = lines.iter().rfind(|line| line.starts_with("seed "));
    let last = &lines[lines.len().saturating_sub(CONTEXT)..];
    format!("{}:\n{}", seed.map_or("", String::as_str), last.join("\n"))
}

/// Returns the common transcript.
fn assert_same_lines([original, c, rust]: [Vec<String>; 3]) -> Vec<String> {
    for (api, ours) in [(Api::C, c), (Api::Rust, rust)] {
        let pairs = original.iter().zip(&ours);
        let equal = pairs.take_while(|(a, b)| a == b).count();
        assert!(
            original == ours,
            "{api:?} differs in {}\noriginal: {:?}\nours:     {:?}",
            tail(&ours[..equal]),
            original.get(equal),
            ours.get(equal)
        );
    }
    println!("{} equal lines", original.len());
    original
}

/// Equal transcripts prove nothing about what neither of them contains.
fn assert_reached(lines: &[String], texts: &[&str]) {
    for text in texts {
        let is_reached = lines.iter().any(|line| line.contains(text));
        assert!(is_reached, "no sequence has reached {text:?}");
    }
}
