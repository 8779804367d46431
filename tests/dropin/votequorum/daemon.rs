//! Results of calls when the daemon is killed, stopped, paused or restarted.

use std::fs;
use std::io::Write as _;
use std::path::PathBuf;

use quorate_testkit::{Cluster, Library, Load, Node, Process, wait_until};

use super::compare::program;

#[quorate_testkit::test("cluster dropin")]
fn killed_daemon_returns_library_error() {
    exited_daemon_returns_library_error(Node::kill);
}

#[quorate_testkit::test("cluster dropin")]
fn stopped_daemon_returns_library_error() {
    exited_daemon_returns_library_error(Node::stop);
}

/// A running `client` program.
struct Client {
    library: Library,
    process: Process,
    stdout: PathBuf,
    stderr: PathBuf,
    read: usize,
}

impl Client {
    fn start(node: &Node, library: Library, number: usize) -> Self {
        let file = |kind| {
            node.directory()
                .join(format!("client-{number}-{library:?}.{kind}"))
        };
        let (stdout, stderr) = (file("out"), file("err"));
        let mut command = node.command(program("client"));
        library.apply(&mut command, Load::Path);
        command.stdin(std::process::Stdio::piped());
        command.write_to(&stdout, &stderr);
        let process = command.spawn().expect("the program starts");
        let client = Self {
            library,
            process,
            stdout,
            stderr,
            read: 0,
        };
        wait_until("the client to start", || {
            match client.errors().lines().count() {
                0 => Err(String::new()),
                _ => Ok(()),
            }
        });
        let _ = client.library.check_first_line(&client.errors());
        client
    }

    fn errors(&self) -> String {
        fs::read_to_string(&self.stderr).expect("text")
    }

    /// Starts a call and waits until the client is about to make it.
    fn begin(&mut self, command: &str) {
        let stdin = self.process.stdin.as_mut().expect("a pipe");
        writeln!(stdin, "{command}").expect("the client listens");
        self.wait_for(&format!("{command}\n"));
    }

    /// Waits until the pending call blocks in the kernel.
    fn wait_blocked(&self) {
        let stat = format!("/proc/{}/stat", self.process.pid());
        wait_until("the client to block", || {
            let text = fs::read_to_string(&stat).map_err(|why| why.to_string())?;
            let state = text.rsplit(')').next().unwrap_or_default().trim_start();
            if state.starts_with('S') {
                Ok(())
            } else {
                Err(text)
            }
        });
        assert!(!self.unread().contains("= "), "the call should be pending");
    }

    /// Waits for the pending call to return and returns its output.
    fn end(&mut self) -> String {
        self.wait_for("= ");
        let text = self.unread();
        self.read += text.len();
        text
    }

    fn unread(&self) -> String {
        fs::read_to_string(&self.stdout).expect("text")[self.read..].to_string()
    }

    fn wait_for(&self, part: &str) {
        wait_until(&format!("{:?}: {part:?}", self.library), || {
            let text = self.unread();
            if text.contains(part) && text.ends_with('\n') {
                Ok(())
            } else {
                Err(text)
            }
        });
    }
}

/// One client with each library. Both run the same commands.
struct Pair([Client; 2]);

impl Pair {
    fn start(node: &Node, number: usize) -> Self {
        Self(Library::BOTH.map(|library| Client::start(node, library, number)))
    }

    fn run(&mut self, command: &str) -> String {
        self.begin(command);
        self.end(command)
    }

    fn begin(&mut self, command: &str) {
        self.0.iter_mut().for_each(|client| client.begin(command));
    }

    fn wait_blocked(&self) {
        self.0.iter().for_each(Client::wait_blocked);
    }

    fn end(&mut self, command: &str) -> String {
        let [original, ours] = self.0.each_mut().map(Client::end);
        assert_eq!(original, ours, "{command}");
        original
    }

    fn expect(&mut self, command: &str, result: &str) {
        assert_eq!(self.run(command), format!("{command}\n= {result}\n"));
    }
}

/// Checks that the connection reports the loss of its daemon.
fn expect_disconnected(pair: &mut Pair) {
    for command in [
        "getinfo 0",
        "setexpected 1",
        "trackstop 0",
        "register 0",
        "dispatch 2",
    ] {
        pair.expect(command, "CS_ERR_LIBRARY");
    }
    pair.expect("poll 0", "CS_OK readable 1 hung up 1");
    pair.expect("finalize 0", "CS_OK");
    pair.expect("getinfo 0", "CS_ERR_BAD_HANDLE");
}

fn expect_connected(pair: &mut Pair) {
    let answer = pair.run("getinfo 0");
    assert!(
        answer.starts_with("getinfo 0\n= CS_OK node=1 state=1 "),
        "{answer}"
    );
}

fn exited_daemon_returns_library_error(terminate: fn(&Node)) {
    let cluster = Cluster::on_any_transport().start();
    let node = cluster.node(1);
    let mut pair = Pair::start(node, 0);
    pair.expect("initialize 0", "CS_OK");
    pair.expect("trackstart 4", "CS_OK");
    expect_connected(&mut pair);
    terminate(node);
    expect_disconnected(&mut pair);
    pair.expect("initialize 0", "CS_ERR_LIBRARY");
    node.start();
    cluster.wait_all_members();
    pair.expect("initialize 0", "CS_OK");
    expect_connected(&mut pair);

    // The old connection does not work with the new daemon.
    node.restart();
    cluster.wait_all_members();
    expect_disconnected(&mut pair);
    pair.expect("initialize 0", "CS_OK");
    expect_connected(&mut pair);
}

/// Commands for the client, and the beginning of their results.
const CALLS: [(&str, &str); 5] = [
    ("getinfo 1", "CS_OK node=1 state=1"),
    ("setexpected 1", "CS_OK"),
    ("trackstart 2", "CS_OK"),
    ("unregister 0", "CS_ERR_NOT_EXIST"),
    ("trackstop 0", "CS_ERR_NOT_EXIST"),
];

#[quorate_testkit::test("cluster dropin")]
fn pending_call_completes_when_daemon_resumes() {
    let cluster = Cluster::on_any_transport().start();
    let node = cluster.node(1);
    for (number, (command, result)) in CALLS.into_iter().enumerate() {
        let mut pair = Pair::start(node, number);
        pair.expect("initialize 0", "CS_OK");
        node.pause();
        pair.begin(command);
        pair.wait_blocked();
        node.resume();
        let answer = pair.end(command);
        assert!(
            answer.starts_with(&format!("{command}\n= {result}")),
            "{answer}"
        );
        expect_connected(&mut pair);
    }

    // initialize blocks as well.
    let mut pair = Pair::start(node, CALLS.len());
    node.pause();
    pair.begin("initialize 0");
    pair.wait_blocked();
    node.resume();
    pair.end("initialize 0");
    expect_connected(&mut pair);

    // dispatch blocks until the resumed daemon sends an event.
    pair.expect("trackstart 4", "CS_OK");
    node.pause();
    pair.begin("dispatch 1");
    pair.wait_blocked();
    node.resume();
    let mut command = node.command("corosync-quorumtool").with_args(["-e", "1"]);
    Library::Original.apply(&mut command, Load::Path);
    assert!(
        command
            .output()
            .expect("corosync-quorumtool runs")
            .status
            .success()
    );
    let answer = pair.end("dispatch 1");
    assert!(
        answer.contains("event expected context=0xc votes=1\n= CS_OK\n"),
        "{answer}"
    );
}

#[quorate_testkit::test("cluster dropin")]
fn pending_call_fails_when_daemon_is_killed() {
    let cluster = Cluster::on_any_transport().start();
    let node = cluster.node(1);
    let commands = CALLS.map(|(command, _)| command);
    let mut pairs: Vec<(&str, Pair)> = commands
        .into_iter()
        .chain(["dispatch 1", "dispatch 3"])
        .enumerate()
        .map(|(number, command)| (command, Pair::start(node, number)))
        .collect();
    for (_, pair) in &mut pairs {
        pair.expect("initialize 0", "CS_OK");
    }
    let number = pairs.len();
    pairs.push(("initialize 0", Pair::start(node, number)));
    node.pause();
    for (command, pair) in &mut pairs {
        pair.begin(command);
        pair.wait_blocked();
    }
    node.kill();
    for (command, pair) in &mut pairs {
        let answer = pair.end(command);
        assert_eq!(answer, format!("{command}\n= CS_ERR_LIBRARY\n"));
    }
}

#[quorate_testkit::test("cluster dropin")]
fn pending_call_over_sockets_fails_when_daemon_is_killed() {
    let cluster = Cluster::on_any_transport()
        .system("qb_ipc_type: socket")
        .start();
    let node = cluster.node(1);
    let mut pair = Pair::start(node, 0);
    pair.expect("initialize 0", "CS_OK");
    expect_connected(&mut pair);
    node.pause();
    pair.begin("getinfo 0");
    pair.wait_blocked();
    node.kill();
    assert_eq!(pair.end("getinfo 0"), "getinfo 0\n= CS_ERR_LIBRARY\n");
    pair.expect("finalize 0", "CS_OK");
}
