//! `quorate serve`, `quorate ctl`, `quorate env`, `quorate exec`.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::PathBuf;
use std::process::{Command, Output};

use indoc::indoc;
use nix::sys::signal::kill;
use nix::unistd::Pid;
use quorate_client::raw::{Event, EventBuffer};
use quorate_client::{Endpoint, Options, VoteQuorum};
use quorate_control_protocol::ClusterName;
use quorate_testkit::command::{errors, executable, finish, printed, spawn};
use quorate_testkit::{Outcome, Process, Shell, Signal, wait_until};
use serde_json::Value;

/// A cluster served in the background, until this is dropped or the test ends.
pub(crate) struct ServedCluster {
    pub(crate) name: String,
}

impl ServedCluster {
    /// The server's process.
    pub(crate) fn pid(&self) -> Pid {
        Pid::from_raw(self.status()["process"].as_i64().expect("a number") as i32)
    }

    pub(crate) fn start(test: &str, arguments: &[&str]) -> Self {
        Self::named(format!("{test}-{}", std::process::id()), arguments)
    }

    pub(crate) fn named(name: String, arguments: &[&str]) -> Self {
        let owner = std::process::id().to_string();
        let mut all = vec!["serve", "--detach", "--owner", &owner, "--name", &name];
        all.extend(arguments);
        printed(&quorate(&all));
        Self { name }
    }

    pub(crate) fn directory(&self) -> PathBuf {
        directory(&self.name)
    }

    pub(crate) fn ctl(&self, arguments: &[&str]) -> Output {
        quorate(&[&["ctl", "--name", &self.name], arguments].concat())
    }

    #[track_caller]
    pub(crate) fn run_ctl(&self, words: &str) {
        printed(&self.ctl(&words.split(' ').collect::<Vec<_>>()));
    }

    pub(crate) fn status(&self) -> Value {
        let text = printed(&self.ctl(&["status", "--json"]));
        serde_json::from_str(&text).expect("JSON")
    }

    pub(crate) fn node(&self, id: u32) -> Value {
        let status = self.status();
        let nodes = status["nodes"].as_array().expect("a list");
        let node = nodes.iter().find(|node| node["id"] == id);
        node.expect("the node is listed").clone()
    }

    pub(crate) fn exec(&self, node: &str, program: &[&str]) -> Output {
        let start = ["exec", "--name", &self.name, "--node", node, "--"];
        quorate(&[&start, program].concat())
    }
}

impl Drop for ServedCluster {
    fn drop(&mut self) {
        if self.directory().exists() {
            self.ctl(&["stop"]);
        }
    }
}

/// The directory of a cluster.
pub(crate) fn directory(name: &str) -> PathBuf {
    name.parse::<ClusterName>().expect("a name").directory()
}

pub(crate) fn quorate(arguments: &[&str]) -> Output {
    let mut command = Command::new(executable());
    finish(spawn(command.args(arguments).env_remove("QUORATE_RUN_DIR")))
}

#[quorate_testkit::test("corosync-quorumtool")]
fn programs_see_their_own_node() {
    let cluster = ServedCluster::start("programs", &["--pace", "manual"]);
    let name = &cluster.name;
    cluster.run_ctl("partition 1 2,3");
    cluster.run_ctl("wait");
    // The exit status of quorumtool is 2 on a node that is not quorate.
    let alone = cluster.exec("1", &["corosync-quorumtool", "-s"]);
    assert_eq!(alone.status.code(), Some(2), "{}", errors(&alone));
    let script = format!(
        "eval \"$({quorate} env --name {name} 2)\"; corosync-quorumtool -s",
        quorate = executable()
    );
    let output = Command::new("sh")
        .args(["-c", &script])
        .output()
        .expect("sh runs");
    let text = printed(&output);
    assert!(text.contains("Node ID:          2\n"), "{text}");
    assert!(text.contains("Quorate:          Yes\n"), "{text}");
    // Programs on a node find their cluster by the environment.
    let inside = cluster.exec("2", &[executable(), "ctl", "status"]);
    let text = printed(&inside);
    assert!(text.starts_with(&format!("cluster {name}, ")), "{text}");
}

/// Users who may connect to the nodes cannot control the cluster.
#[quorate_testkit::test("setpriv")]
fn other_users_cannot_control_cluster() -> Outcome {
    if !is_root() {
        return Outcome::Skipped("only root can let others in".to_owned());
    }
    let cluster = ServedCluster::start("others", &["--allow-users"]);
    assert_eq!(cluster.node(1)["running"], "up");
    let directory = cluster.directory();
    let home = directory.join("node1");
    let mut command = Command::new("setpriv");
    command.args([
        "--reuid",
        "65534",
        "--regid",
        "65534",
        "--clear-groups",
        executable(),
    ]);
    let output = finish(spawn(
        command
            .args(["ctl", "kill", "1"])
            .env("QUORATE_RUN_DIR", home),
    ));
    assert_ne!(output.status.code(), Some(0), "{}", errors(&output));
    assert_eq!(cluster.node(1)["running"], "up");
    Outcome::Passed
}

fn is_root() -> bool {
    use std::os::unix::fs::MetadataExt as _;
    fs::metadata("/proc/self").is_ok_and(|own| own.uid() == 0)
}

#[quorate_testkit::test]
fn clusters_have_unique_names() {
    let [one, other] =
        ["one", "other"].map(|name| ServedCluster::start(name, &["--pace", "manual"]));
    let again = quorate(&["serve", "--name", &one.name]);
    assert_eq!(again.status.code(), Some(125));
    assert!(
        errors(&again).contains("already served"),
        "{}",
        errors(&again)
    );
    one.run_ctl("kill 3");
    assert_eq!(one.node(3)["running"], "down");
    assert_eq!(other.node(3)["running"], "up");
    for bad in ["", "a/b", "../x"] {
        let output = quorate(&["serve", "--name", bad]);
        assert_eq!(output.status.code(), Some(64), "{bad}");
    }
}

#[quorate_testkit::test]
fn time_advances_at_given_pace() {
    let fast = ServedCluster::start("fast", &["--speed", "1000"]);
    fast.run_ctl("kill 3");
    fast.run_ctl("wait");
    assert_eq!(fast.node(1)["members"], serde_json::json!([1, 2]));
    let manual = ServedCluster::start("manual", &["--pace", "manual"]);
    let time = || manual.status()["time_us"].as_u64().expect("a number");
    let start = time();
    manual.run_ctl("advance 1500ms");
    assert_eq!(time(), start + 1_500_000);
    manual.run_ctl("kill 3");
    assert_eq!(time(), start + 1_500_000);
    manual.run_ctl("step");
    assert!(time() > start + 1_500_000);
    manual.run_ctl("wait");
    // The cluster is idle: there is no next event.
    assert_eq!(manual.ctl(&["step"]).status.code(), Some(1));
}

#[quorate_testkit::test]
fn scenario_failures_set_exit_status() {
    let shell = Shell::new("scenario");
    let file = shell.path("s.toml");
    let text = indoc! {r#"
        [cluster]
        nodes = 3
        [[fault]]
        name = "busy"
        on = false
        function = "votequorum_getinfo"
        error = "CS_ERR_ACCESS"
        [[step]]
        at = "5s"
        kill = 3
        [[step]]
        at = "60s"
        expect = { members = [1, 2, 3] }
    "#};
    fs::write(&file, text).expect("it can be written");
    let file = file.to_str().expect("text");
    let name = format!("scenario-{}", std::process::id());
    let server = [
        "serve",
        "--scenario",
        file,
        "--pace",
        "manual",
        "--name",
        &name,
    ];
    let mut server = Process::new(spawn(Command::new(executable()).args(server)));
    ready(&mut server);
    let cluster = ServedCluster { name };
    cluster.run_ctl("advance 4s");
    assert_eq!(cluster.status()["steps_left"], 2);
    cluster.run_ctl("advance 20s");
    assert_eq!(cluster.node(1)["members"], serde_json::json!([1, 2]));
    let asked = || cluster.exec("1", &[executable(), "status"]).status.code();
    cluster.run_ctl("fault busy on");
    assert_eq!(asked(), Some(1));
    cluster.run_ctl("fault busy off");
    assert_eq!(asked(), Some(0));
    assert_eq!(
        cluster.ctl(&["fault", "other", "on"]).status.code(),
        Some(64)
    );
    cluster.run_ctl("flow-control 1,2 5s");
    let of_unknown_node = cluster.ctl(&["flow-control", "9", "5s"]);
    assert_eq!(of_unknown_node.status.code(), Some(64));
    cluster.run_ctl("advance 1m");
    let status = cluster.status();
    assert_eq!(status["steps_left"], 0);
    assert_eq!(
        status["failures"].as_array().map(Vec::len),
        Some(2),
        "{status}"
    );
    let line = 1 + text
        .lines()
        .position(|line| line.starts_with("expect"))
        .unwrap_or(0);
    let failure = format!("{file}:{line}: node 1: members [1, 2, 3]: ");
    let shown = printed(&cluster.ctl(&["status"]));
    assert!(shown.contains(&format!("FAILED: {failure}")), "{shown}");
    assert_eq!(cluster.ctl(&["stop"]).status.code(), Some(123));
    let output = server.output();
    assert_eq!(output.status.code(), Some(123));
    let shown = errors(&output);
    assert!(shown.contains(&format!(": {failure}")), "{shown}");
    assert!(
        shown.contains("expected [1, 2, 3], found [1, 2]"),
        "{shown}"
    );
}

/// Waits until the cluster is ready.
fn ready(server: &mut Process) {
    let stdout = server.stdout.as_mut().expect("it is piped");
    let last = |line: &String| line.contains("quorate watch");
    let mut lines = BufReader::new(stdout)
        .lines()
        .map(|line| line.expect("text"));
    assert!(lines.any(|line| last(&line)), "it says so");
}

#[quorate_testkit::test]
fn wait_returns_after_notifications() {
    let cluster = ServedCluster::start("waits", &["--pace", "manual"]);
    let options = Options {
        endpoint: Endpoint::RunDir(cluster.directory().join("node1")),
        timeout: None,
        busy_poll: true,
    };
    let session = VoteQuorum::connect(&options).expect("it is served");
    session.track_start(0, 2).expect("CS_TRACK_CHANGES");
    let mut members = Vec::new();
    for (verb, expected) in [("kill 3", vec![1, 2]), ("up 3", vec![1, 2, 3])] {
        cluster.run_ctl(verb);
        // This process is connected, and blocked while it waits for ctl.
        cluster.run_ctl("wait");
        let mut buffer = EventBuffer::new();
        while let Some(event) = session.next_event(&mut buffer).expect("it lives") {
            if let Event::NodeList { members: list, .. } = event {
                members = list.to_vec();
            }
        }
        assert_eq!(members, expected, "{verb}");
    }
}

#[quorate_testkit::test]
fn signal_stops_server() {
    for signal in [Signal::SIGTERM, Signal::SIGINT, Signal::SIGHUP] {
        let name = format!("signals-{}", std::process::id());
        let mut command = Command::new(executable());
        let mut server = Process::new(spawn(command.args(["serve", "--name", &name])));
        ready(&mut server);
        let cluster = ServedCluster { name };
        assert!(cluster.directory().join("control").exists());
        server.signal(signal);
        assert_eq!(server.output().status.code(), Some(0), "{signal}");
        assert!(!cluster.directory().exists(), "{signal}");
    }
}

#[quorate_testkit::test]
fn name_of_killed_server_is_reusable() {
    let cluster = ServedCluster::start("killed", &[]);
    kill(cluster.pid(), Signal::SIGKILL).expect("it runs");
    // The name is free once the kernel has ended the process.
    wait_until("the end of the server", || {
        match cluster.ctl(&["status"]).status.code() {
            Some(69) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    });
    wait_until("the name to be free", || {
        let name = cluster.name.as_str();
        let output = quorate(&["serve", "--detach", "--name", name, "--pace", "manual"]);
        output
            .status
            .success()
            .then_some(())
            .ok_or_else(|| errors(&output))
    });
    assert_eq!(cluster.node(3)["running"], "up");
    cluster.run_ctl("stop");
}

#[quorate_testkit::test]
fn server_stops_with_owner() {
    let name = format!("owner-{}", std::process::id());
    let serve = format!(
        "{quorate} serve --detach --owner $$ --name {name}",
        quorate = executable()
    );
    let script = format!(
        "{serve} >/dev/null && {quorate} ctl --name {name} kill 3; kill -9 $$",
        quorate = executable()
    );
    let output = Command::new("sh")
        .args(["-c", &script])
        .output()
        .expect("sh runs");
    assert_eq!(errors(&output), "");
    let directory = directory(&name);
    wait_until("the cluster's end", || match directory.exists() {
        true => Err("it is there".to_owned()),
        false => Ok(()),
    });
    // The owner must be a process of the same user.
    let output = quorate(&["serve", "--owner", "1", "--name", &name]);
    assert_eq!(output.status.code(), Some(125));
    assert!(errors(&output).contains("--owner 1"), "{}", errors(&output));
}

#[quorate_testkit::test("user-namespaces dropin cc corosync/votequorum.h")]
fn finalize_ends_dispatch_while_time_stands_still() {
    let program = quorate_testkit::CProgram::new("joins_dispatcher")
        .source("tests/simulator/virtual_time/joins_dispatcher.c");
    let script = format!(
        "quorate serve --detach --owner $$ --name join-$$ --pace manual --libraries quorate
        quorate exec --name join-$$ -- '{}'",
        program
            .flag("-pthread")
            .link("votequorum")
            .build()
            .display()
    );
    Shell::new("join").expect(&script, 0, &[]);
}
