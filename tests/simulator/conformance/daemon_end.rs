//! Calls return the same when a simulated or real daemon is killed, stopped, restarted or paused,
//! with the original library and with ours.

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::PathBuf;
use std::process::{ChildStdin, ChildStdout, Command, Stdio};

use indoc::{formatdoc, indoc};
use quorate_testkit::command::{config, executable};
use quorate_testkit::compare::assert_same;
use quorate_testkit::{
    CProgram, Cluster, Library, Load, Node, Process, Requirements, Shell, Suite, wait_until,
};

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = Requirements::of("cluster dropin timeout");
    for (name, calls, steps) in [
        (
            "killed_during_call_returns_same",
            killed as Calls,
            indoc! {r#"
                on_call = { function = "votequorum_getinfo", nth = 2 }
                kill = 1
                [[step]]
                pace = "idle"
                up = 1
            "#},
        ),
        (
            "stopped_between_calls_returns_same",
            stopped,
            indoc! {r#"
                on_call = { function = "votequorum_getinfo" }
                expect = { quorate = true }
                [[step]]
                pace = "idle"
                leave = 1
                [[step]]
                pace = "idle"
                up = 1
            "#},
        ),
        (
            "restarted_during_call_returns_same",
            restarted,
            indoc! {r#"
                on_call = { function = "votequorum_getinfo", nth = 2 }
                restart = 1
            "#},
        ),
        (
            "paused_during_call_returns_same",
            hangs,
            indoc! {r#"
                on_call = { function = "votequorum_getinfo", nth = 2 }
                pause = 1
                [[step]]
                pace = "idle"
                resume = 1
            "#},
        ),
    ] {
        suite.test_with(name, &needs, move || compare(name, calls, steps));
    }
}

/// The calls of a program, with the changes of a real daemon between them.
type Calls = fn(&mut Client, Option<&Node>);

fn compare(name: &str, calls: Calls, steps: &str) {
    let program = CProgram::new("client-daemon")
        .source("tests/dropin/votequorum/client.c")
        .link("votequorum")
        .build();
    let cluster = Cluster::on_any_transport().start();
    let node = cluster.node(1);
    let shell = Shell::new("daemon");
    config(&shell, 1);
    let scenario = shell.path("scenario.toml");
    let text = formatdoc! {r#"
        [cluster]
        config = "corosync.conf"
        [[step]]
        {steps}"#};
    std::fs::write(&scenario, text).expect("a file can be written");
    let results = Library::BOTH.map(|library| {
        let mut command = node.command("timeout").with_args(["60"]);
        command.arg(&program);
        library.apply(&mut command, Load::Path);
        let mut real = Client::start(&mut command, None);
        calls(&mut real, Some(node));
        let mut command = Command::new(executable());
        // In virtual time, a timeout of the program would expire while it waits for this test.
        command.args(["run", "--quiet", "--timeout", "60", "--scenario"]);
        command.arg(&scenario).arg("--").arg(&program);
        let directory = library.find().expect("it is there");
        let mut simulated = Client::start(&mut command, Some(directory));
        calls(&mut simulated, None);
        assert_same(
            &format!("{name}, {library:?}"),
            &real.results,
            &simulated.results,
        );
        real.results
    });
    assert_same(name, &results[0], &results[1]);
    assert!(results[0].ends_with("device=\"\"\n"), "{}", results[0]);
}

/// `tests/dropin/votequorum/client.c`, which reads the calls from standard input.
struct Client {
    process: Process,
    commands: ChildStdin,
    answers: BufReader<ChildStdout>,
    /// Its whole output.
    results: String,
}

impl Client {
    fn start(command: &mut Command, library: Option<PathBuf>) -> Self {
        if let Some(directory) = library {
            command.env("LD_LIBRARY_PATH", directory);
        }
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.stderr(Stdio::null()).spawn().expect("it starts");
        let commands = child.stdin.take().expect("a pipe");
        let answers = BufReader::new(child.stdout.take().expect("a pipe"));
        Self {
            process: Process::new(child),
            commands,
            answers,
            results: String::new(),
        }
    }

    fn begin(&mut self, command: &str) {
        writeln!(self.commands, "{command}").expect("it listens");
    }

    /// Returns the output until the call has returned.
    fn end(&mut self) -> String {
        let mut answer = String::new();
        loop {
            let mut line = String::new();
            let read = self.answers.read_line(&mut line).expect("text");
            assert!(read > 0, "it has ended: {answer}");
            answer += &line;
            if line.starts_with('=') {
                return answer;
            }
        }
    }

    fn ask(&mut self, command: &str) {
        self.begin(command);
        let answer = self.end();
        self.results += &answer;
    }

    /// Makes a call while the daemon is paused, and changes the daemon once the request is sent.
    fn ask_while(&mut self, command: &str, node: Option<&Node>, happens: impl FnOnce(&Node)) {
        if let Some(node) = node {
            node.pause();
        }
        self.begin(command);
        if let Some(node) = node {
            self.wait_asleep();
            happens(node);
        }
        let answer = self.end();
        self.results += &answer;
    }

    /// Waits until the program, a child of `timeout`, blocks in its call.
    fn wait_asleep(&mut self) {
        let pid = self.process.pid();
        let mut line = String::new();
        // It prints the call before it starts.
        self.answers.read_line(&mut line).expect("text");
        self.results += &line;
        wait_until("the client to sleep", || {
            let children = std::fs::read_to_string(format!("/proc/{pid}/task/{pid}/children"));
            let child = children.map_err(|error| error.to_string())?;
            let stat = std::fs::read_to_string(format!("/proc/{}/stat", child.trim()));
            let stat = stat.map_err(|error| error.to_string())?;
            let state = stat.rsplit(')').next().unwrap_or_default().trim_start();
            if state.starts_with('S') {
                Ok(())
            } else {
                Err(stat)
            }
        });
    }

    /// Connects as soon as the daemon accepts it. The number of failed attempts depends on timing.
    fn reconnect(&mut self) {
        let answer = wait_until("the daemon to answer again", || {
            self.begin("initialize 0");
            match self.end() {
                answer if answer.ends_with("= CS_OK\n") => Ok(answer),
                answer => {
                    let expected = ["CS_ERR_LIBRARY", "CS_ERR_TRY_AGAIN"]
                        .iter()
                        .any(|error| answer.ends_with(&format!("= {error}\n")));
                    assert!(expected, "{answer}");
                    Err(answer)
                }
            }
        });
        self.results += &answer;
    }
}

fn killed(client: &mut Client, node: Option<&Node>) {
    client.ask("initialize 0");
    client.ask("getinfo 0");
    client.ask_while("getinfo 0", node, Node::kill);
    client.ask("dispatch 2");
    client.ask("setexpected 1");
    client.ask("finalize 0");
    if let Some(node) = node {
        node.start();
    }
    client.reconnect();
    client.ask("getinfo 0");
}

fn stopped(client: &mut Client, node: Option<&Node>) {
    client.ask("initialize 0");
    client.ask("trackstart 2");
    client.ask("dispatch 2");
    client.ask("getinfo 0");
    if let Some(node) = node {
        node.stop();
    }
    // Waits at most 30 s for the closed connection.
    client.ask("poll 30000");
    client.ask("dispatch 2");
    client.ask("getinfo 0");
    client.ask("finalize 0");
    if let Some(node) = node {
        node.start();
    }
    client.reconnect();
    client.ask("getinfo 0");
}

fn restarted(client: &mut Client, node: Option<&Node>) {
    client.ask("initialize 0");
    client.ask("getinfo 0");
    client.ask_while("getinfo 0", node, |node| {
        node.kill();
        node.start();
    });
    client.ask("trackstart 2");
    client.ask("finalize 0");
    client.reconnect();
    client.ask("getinfo 0");
}

fn hangs(client: &mut Client, node: Option<&Node>) {
    client.ask("initialize 0");
    client.ask("getinfo 0");
    client.ask_while("getinfo 0", node, Node::resume);
    client.ask("getinfo 0");
}
