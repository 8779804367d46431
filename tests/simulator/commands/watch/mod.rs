//! `quorate watch` on a terminal and redirected, for simulated clusters and corosync.

use std::ffi::OsString;
use std::path::Path;
use std::process::{Command, ExitStatus};

use quorate_testkit::command::{errors, executable, printed};
use quorate_testkit::{Cluster, wait_until};

use crate::commands::serve::{ServedCluster, directory, quorate};

/// A terminal that runs a program, until this is dropped.
pub(crate) struct Terminal {
    socket: String,
}

impl Terminal {
    pub(crate) fn start(test: &str, size: (u32, u32), program: &Command) -> Self {
        Self::start_with(test, size, program, |words| {
            Command::new("tmux")
                .args(words)
                .status()
                .expect("tmux starts")
        })
    }

    fn start_with(
        test: &str,
        (width, height): (u32, u32),
        program: &Command,
        tmux: impl FnOnce(&[OsString]) -> ExitStatus,
    ) -> Self {
        let socket = format!("quorate-{test}-{}", std::process::id());
        let (width, height) = (width.to_string(), height.to_string());
        let start = ["-f", "/dev/null", "-L", &socket, "new-session", "-d"];
        let size = ["-x", &width, "-y", &height, "env"];
        let mut words: Vec<OsString> = start.iter().chain(&size).map(OsString::from).collect();
        for (name, value) in program.get_envs() {
            let mut word = name.to_owned();
            word.push("=");
            word.push(value.unwrap_or_default());
            words.push(word);
        }
        words.push(program.get_program().to_owned());
        words.extend(program.get_args().map(ToOwned::to_owned));
        assert!(tmux(&words).success());
        Self { socket }
    }

    pub(crate) fn tmux(&self, words: &[&str]) -> std::process::Output {
        let mut tmux = Command::new("tmux");
        tmux.args(["-L", &self.socket])
            .args(words)
            .output()
            .expect("it runs")
    }

    pub(crate) fn screen(&self) -> String {
        String::from_utf8_lossy(&self.tmux(&["capture-pane", "-p"]).stdout).into_owned()
    }

    /// Waits until all these texts are on the screen.
    #[track_caller]
    pub(crate) fn shows(&self, words: &[&str]) {
        wait_until(&format!("{words:?}"), || {
            let screen = self.screen();
            let missing = words.iter().find(|word| !screen.contains(**word));
            missing.map_or(Ok(()), |word| Err(format!("no '{word}' in\n{screen}")))
        });
    }

    /// Waits until the program has ended.
    fn ends(&self) {
        wait_until("the end", || {
            match self.tmux(&["list-sessions"]).status.success() {
                true => Err(self.screen()),
                false => Ok(()),
            }
        });
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        self.tmux(&["kill-server"]);
    }
}

fn watch(arguments: &[&str]) -> Command {
    let mut command = Command::new(executable());
    command
        .arg("watch")
        .args(arguments)
        .env("QUORATE_RUN_DIR", "");
    command
}

#[quorate_testkit::test]
fn redirected_output_is_printed_once() {
    let cluster = ServedCluster::start("paper", &["--pace", "manual"]);
    cluster.run_ctl("partition 1 2,3");
    cluster.run_ctl("wait");
    let text = printed(&quorate(&["watch", "--name", &cluster.name]));
    for line in [
        "2 of 3 nodes quorate, 3 up",
        "partitions: {1} {2 3}",
        "   1 up       NO          1      1/2 -       1.d       1",
        "   3 up       yes         1      2/2 -       2.d       2 3",
    ] {
        assert!(text.lines().any(|found| found == line), "{line}:\n{text}");
    }
    let output = quorate(&["watch", "--once", "--name", "nobody-serves-this"]);
    assert_eq!(output.status.code(), Some(1));
    assert!(
        errors(&output).contains("nobody-serves-this"),
        "{}",
        errors(&output)
    );
    let mut command = watch(&["--once", "--corosync"]);
    let output = command
        .env("QUORATE_RUN_DIR", "/nonexistent")
        .output()
        .expect("it runs");
    assert_eq!(output.status.code(), Some(1));
    assert!(
        errors(&output).contains("corosync: "),
        "{}",
        errors(&output)
    );
}

#[quorate_testkit::test("tmux")]
fn terminal_shows_cluster_changes() {
    let cluster = ServedCluster::start("terminal", &["--speed", "100"]);
    let screen = Terminal::start("terminal", (80, 24), &watch(&["--name", &cluster.name]));
    screen.shows(&["3 of 3 nodes quorate", "3 up       yes", "q quits"]);
    cluster.run_ctl("kill 3");
    screen.shows(&["3 down", "2 of 3 nodes quorate", "node 3     killed"]);
    cluster.run_ctl("partition 1 2");
    screen.shows(&["0 of 3 nodes quorate", "partitions: {1} {2} {3}", "NO"]);
    screen.tmux(&["resize-window", "-x", "120", "-y", "40"]);
    screen.shows(&["programs"]);
    let name = cluster.name.clone();
    drop(cluster);
    screen.shows(&["trying again"]);
    let _again = ServedCluster::named(name, &["--nodes", "2"]);
    screen.shows(&["2 of 2 nodes quorate"]);
    screen.tmux(&["send-keys", "q"]);
    screen.ends();
}

#[quorate_testkit::test("tmux")]
fn closed_terminal_ends_watch() {
    let cluster = ServedCluster::start("gone", &["--pace", "manual"]);
    cluster.run_ctl("partition 1 2,3");
    let screen = Terminal::start("gone", (14, 24), &watch(&["--name", &cluster.name]));
    // An ellipsis marks truncated text.
    screen.shows(&["3 of 3 nodes …", "partitions: {…"]);
    let shown = screen.tmux(&["display-message", "-p", "#{pane_pid}"]);
    let pid = String::from_utf8(shown.stdout).expect("text");
    let process = Path::new("/proc").join(pid.trim());
    assert!(process.is_dir(), "{}", process.display());
    drop(screen);
    wait_until("the end of quorate watch", || match process.exists() {
        true => Err(format!("{} is there", process.display())),
        false => Ok(()),
    });
}

#[quorate_testkit::test("tmux")]
fn many_nodes_are_scrolled() {
    let cluster = ServedCluster::start("many", &["--nodes", "32", "--speed", "100"]);
    let screen = Terminal::start("many", (80, 24), &watch(&["--name", &cluster.name]));
    screen.shows(&["32 nodes\n", "   1 quorate", "  32 quorate"]);
    cluster.run_ctl("kill 17 32");
    screen.shows(&["30 of 32 nodes quorate", "  17 down", "  32 down"]);
    screen.tmux(&["resize-window", "-x", "40", "-y", "12"]);
    screen.shows(&["of 32\n"]);
    screen.tmux(&["send-keys", "End"]);
    screen.shows(&["to 32 of 32\n", "  32 down"]);
    screen.tmux(&["send-keys", "C-c"]);
    screen.ends();
}

#[quorate_testkit::test("tmux")]
fn simulated_node_reconnects() {
    let cluster = ServedCluster::start("lives", &["--speed", "100"]);
    let mut command = watch(&["--corosync"]);
    command.env("QUORATE_RUN_DIR", directory(&cluster.name).join("node1"));
    let screen = Terminal::start("lives", (100, 30), &command);
    screen.shows(&[
        "corosync on node 1",
        "QUORATE: 3 of 3 votes",
        "member",
        "(local)",
    ]);
    cluster.run_ctl("partition 1 2,3");
    screen.shows(&["NOT QUORATE: 1 of 3 votes", "dead", "quorum 0"]);
    cluster.run_ctl("kill 1");
    screen.shows(&["trying again", "disconnected from corosync"]);
    cluster.run_ctl("heal");
    cluster.run_ctl("up 1");
    screen.shows(&["\nQUORATE: 3 of 3 votes", "connected to corosync"]);
    cluster.run_ctl("set-key 1 quorum.some_key 7");
    screen.shows(&["quorum.some_key = 7"]);
    screen.tmux(&["send-keys", "Escape"]);
    screen.ends();
}

#[quorate_testkit::test("cluster tmux")]
fn real_node_reconnects() {
    let cluster = Cluster::on_any_transport().nodes(2).start();
    let node = cluster.node(1);
    let paper = node
        .command(executable())
        .with_args(["watch", "--corosync"])
        .output();
    let text = printed(&paper.expect("it runs"));
    assert!(text.starts_with("cluster quorate, node 1\n"), "{text}");
    assert!(
        text.contains("\nQUORATE: 2 of 2 votes, 2 needed; ring 1."),
        "{text}"
    );
    let screen = Terminal::start_with("real", (100, 30), &watch(&["--corosync"]), |words| {
        let mut tmux = node.command("tmux").with_args(words);
        tmux.status().expect("tmux starts")
    });
    screen.shows(&["\nQUORATE: 2 of 2 votes", "   2 member"]);
    cluster.node(2).kill();
    screen.shows(&["NOT QUORATE: 1 of 2 votes", "   2 dead", "quorum 0"]);
    cluster.node(2).start();
    screen.shows(&["\nQUORATE: 2 of 2 votes", "   2 member"]);
    cluster.node(1).kill();
    screen.shows(&["trying again", "disconnected from corosync"]);
    cluster.node(1).start();
    screen.shows(&["\nQUORATE: 2 of 2 votes", "connected to corosync"]);
    screen.tmux(&["send-keys", "q"]);
    screen.ends();
}
