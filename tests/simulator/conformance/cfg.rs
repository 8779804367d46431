//! libcfg and corosync-cfgtool return the same in a real and a simulated cluster.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use quorate_testkit::command::{config, printed, simulated};
use quorate_testkit::compare::assert_same;
use quorate_testkit::{CProgram, Cluster, Node, Shell, wait_until};

use super::start_steady;

const NEEDS: &str = "cluster corosync-cfgtool setpriv corosync/cfg.h corosync/cmap.h";

fn program() -> PathBuf {
    CProgram::new("cfg")
        .source("tests/dropin/cfg/calls.c")
        .link("cfg")
        .link("cmap")
        .flag("-pthread")
        .build()
}

/// The command line of a shell script with the program as `$cfg`.
fn shell(program: &Path, script: &str) -> [String; 3] {
    let text = format!("cfg={}\n{script}", program.display());
    ["sh".to_owned(), "-c".to_owned(), text]
}

fn real(node: &Node, words: &[String]) -> String {
    let command = node.command(&words[0]).with_args(&words[1..]).output();
    let text = printed(&command.expect("it runs"));
    // The simulation has none of these counters.
    let lines = text
        .lines()
        .filter(|line| !line.contains(" runtime.services."));
    lines.map(|line| format!("{line}\n")).collect()
}

/// A real and a simulated cluster of three nodes.
struct Clusters {
    real: Cluster,
    config: PathBuf,
    _shell: Shell,
    program: PathBuf,
}

impl Clusters {
    fn beside(real: Cluster) -> Self {
        let shell = Shell::new("cfg");
        real.node(1).wait_links_measured(2);
        Self {
            real,
            config: config(&shell, 3),
            _shell: shell,
            program: program(),
        }
    }

    /// Runs a script on node 1 of both. Its output must be the same and contain `part`.
    fn compare(&self, script: &str, part: &str) {
        let words = shell(&self.program, script);
        let real = real(self.real.node(1), &words);
        let simulated = printed(&simulated(&self.config, &words));
        assert!(real.contains(part), "{script} printed\n{real}");
        assert_same(script, &real, &simulated);
    }
}

#[quorate_testkit::test(NEEDS)]
fn calls_return_same() {
    let clusters = Clusters::beside(start_steady(Cluster::builder().nodes(3)));
    for (script, part) in [
        ("$cfg status 0 1 2 3 9", "\"0 10.77.0.1\" \"n33\""),
        ("$cfg addresses 0 1 2 3 9", "local_get = CS_OK 1"),
        ("$cfg tracking", "dispatch = CS_ERR_TRY_AGAIN"),
        ("$cfg reload", "config.reload_status type 5 1 before"),
        (
            "$cfg kill 9 reason; $cfg kill 0 reason",
            "kill_node = CS_ERR_NOT_EXIST",
        ),
    ] {
        clusters.compare(script, part);
    }
}

/// Replies that reject the shutdown.
#[quorate_testkit::test(NEEDS)]
fn rejected_shutdown_returns_same() {
    let clusters = Clusters::beside(start_steady(Cluster::builder().nodes(3)));
    for votes in ["n", "yn", "ny", "sn", "fn", "en", "an"] {
        let script = format!("$cfg shutdown 0 {votes}");
        clusters.compare(&script, "try_shutdown = CS_ERR_BUSY");
    }
    // A missing reply counts as no after the timeout.
    for votes in ["n-", "y-w"] {
        let script =
            format!("corosync-cmapctl -s cfg.shutdown_timeout u32 2000; $cfg shutdown 0 {votes}");
        clusters.compare(&script, "try_shutdown = CS_ERR_BUSY");
    }
}

/// In a script, `gone N` waits until node 1 has lost node N, and no longer refuses calls because it synchronizes.
#[quorate_testkit::test(NEEDS)]
fn killed_and_stopped_nodes_return_same() {
    // The loss of each node takes two token timeouts, so this cluster keeps the short one.
    let clusters = Clusters::beside(Cluster::builder().nodes(3).start());
    for (script, part, ends) in [
        (
            "$cfg kill 3 because; gone 3; $cfg kill 3 again",
            "kill_node = CS_ERR_NOT_EXIST",
            3,
        ),
        ("$cfg kill 1 myself; until_down", "kill_node = CS_OK", 1),
        (
            "$cfg shutdown 0 yy; until_down",
            "try_shutdown = CS_OK\n",
            1,
        ),
        (
            "$cfg shutdown 1 ny; until_down",
            "try_shutdown = CS_OK\n",
            1,
        ),
        (
            "corosync-cfgtool -k 2; gone 2; corosync-cfgtool -k 2; echo $?",
            "NOT_EXIST",
            2,
        ),
        (
            "corosync-cfgtool -H --force; until_down",
            "Shutting down",
            1,
        ),
    ] {
        // A pipe of the script's own is buffered as without Quorate.
        let script = format!(
            "gone() {{ while corosync-cmapctl -g runtime.members.$1.status | grep -q joined
                do sleep 0.02; done
                while $cfg kill 9 unknown 2>&1 | grep -q TRY_AGAIN
                do sleep 0.02; done; echo lost $1; }}
            until_down() {{ while corosync-quorumtool -s >/dev/null 2>&1
                do sleep 0.02; done; echo down; }}
            {{ {script}; }} 2>&1 | cat"
        );
        clusters.compare(&script, part);
        wait_until("the daemon to end", || {
            let node = clusters.real.node(ends);
            (!node.is_running()).then_some(()).ok_or_else(|| node.log())
        });
        clusters.real.recover();
    }
}

/// Reloads changed votes, a read-only key, keys set at runtime, and an invalid file.
#[quorate_testkit::test(NEEDS)]
fn reload_changes_same_keys() {
    let cluster = Cluster::builder().nodes(2).start();
    let shell = Shell::new("cfg");
    let config = config(&shell, 2);
    let script = "
        keys() { corosync-cmapctl | grep -E '^(config|quorum|nodelist|totem|some)[.]' |
            grep -v -E 'votequorum|bindnetaddr'; corosync-quorumtool -s | grep -E 'votes|Quorum:'; }
        corosync-cmapctl -s some.key u32 5
        corosync-cmapctl -s quorum.other u32 5
        keys
        for file in $files; do
            sed -i -e 's/cluster_name:.*/cluster_name: other/' \\
                -e 's/nodeid: 2/nodeid: 2\\nquorum_votes: 3/' $file
        done
        corosync-cfgtool -R; keys
        for file in $files; do echo nonsense >> $file; done
        corosync-cfgtool -R; echo $?; keys";
    let with_files = |files: &[&Path]| {
        let files: Vec<_> = files.iter().map(|file| file.to_string_lossy()).collect();
        let text = format!("files='{}'\n{{ {script}\n}} 2>&1 | cat", files.join(" "));
        ["sh".to_owned(), "-c".to_owned(), text]
    };
    // Each real node has its own file.
    let files = [1, 2].map(|node| cluster.node(node).config_path());
    let files = files.each_ref().map(PathBuf::as_path);
    let real = real(cluster.node(1), &with_files(&files));
    assert!(real.contains("quorum_votes (u32) = 3"), "{real}");
    for path in [shell.directory(), &config] {
        fs::set_permissions(path, Permissions::from_mode(0o777)).expect("it is ours");
    }
    let simulated = printed(&simulated(&config, &with_files(&[&config])));
    assert_same("a file read again", &real, &simulated);
}
