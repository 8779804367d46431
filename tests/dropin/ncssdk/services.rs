//! Whole services on real daemons: a server with forked workers, and a crowd of processes.

use std::fs;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Instant;

use quorate_testkit::command::{errors, executable, printed};
use quorate_testkit::random::rounds;
use quorate_testkit::{CProgram, Cluster, Node, Process, Shell, Signal, source_root, wait_until};

use super::program;

const NEEDS: &str = "cluster dropin pkg-config corosync-cpgtool";

/// A running program, such as `examples/ncs_server.c`.
struct Server {
    process: Process,
    output: PathBuf,
}

impl Server {
    fn start(node: &Node, program: &Path) -> Self {
        let output = node.directory().join("server.out");
        let mut command = node.command(program);
        command.write_to(&output, &output.with_extension("err"));
        let process = command.spawn().expect("the server starts");
        Self { process, output }
    }

    fn printed(&self) -> String {
        fs::read_to_string(&self.output).expect("the output is text")
    }

    /// Waits for a line that contains the text, and returns the line.
    fn wait_for(&self, text: &str) -> String {
        wait_until(text, || {
            let printed = self.printed();
            let line = printed.lines().find(|line| line.contains(text));
            line.map(str::to_owned).ok_or(printed)
        })
    }
}

#[quorate_testkit::test(NEEDS)]
fn killed_server_with_workers_fails_over() {
    let shell = Shell::new("ncs-server");
    let root = source_root().display().to_string();
    let compile = format!(
        "export PKG_CONFIG_PATH='{root}/build/pkgconfig'
         cc -Wall -Wextra -Werror '{root}/examples/ncs_server.c' -o server \
             $(pkg-config --cflags --libs ncssdk libvotequorum)"
    );
    shell.expect(&compile, 0, &[]);
    let cluster = Cluster::on_any_transport().nodes(3).start();
    let active = Server::start(cluster.node(1), &shell.path("server"));
    active.wait_for("this node is not the master");
    active.wait_for("has the lock");
    active.wait_for("has quorum");
    let line = active.wait_for("sees 3 votes");
    let worker = line.split(' ').nth(1).expect("the line has a process id");
    let standby = Server::start(cluster.node(3), &shell.path("server"));
    standby.wait_for("this node is the master");
    assert!(!standby.printed().contains("has the lock"));

    let killed = Instant::now();
    active.process.signal(Signal::SIGKILL);
    standby.wait_for("has the lock");
    println!("    the failover took at most {:?}", killed.elapsed());
    let status = output_on(cluster.node(1), "cat", &format!("/proc/{worker}/status"));
    assert!(status.contains("(sleeping)"), "{status}");
}

fn output_on(node: &Node, program: impl AsRef<Path>, argument: &str) -> String {
    let mut command = node.command(program.as_ref()).with_args([argument]);
    printed(&command.output().expect("the program starts"))
}

/// The group has two places for looks. A witness in the group sees each of its sizes.
#[quorate_testkit::test(NEEDS)]
fn simultaneous_looks_never_overfill_group() {
    let cluster = Cluster::on_any_transport().nodes(2).token(20_000).start();
    for _ in 0..4 {
        let result = output_on(cluster.node(1), program("ncs_crowd"), "31");
        assert_eq!(result, "31 accepted, 0 refused\n");
    }
    let source = "tests/dropin/ncssdk/group_size.c";
    let witness = CProgram::new("group_size").source(source).link("cpg");
    let witness = Server::start(cluster.node(2), &witness.build());
    witness.wait_for("125 processes");
    for _ in 0..rounds(10) {
        thread::scope(|scope| {
            for node in cluster.nodes().iter().cycle().take(6) {
                scope.spawn(|| {
                    let command = node.command(Path::new(executable()));
                    let output = command.with_args(["status", "--locks"]).output();
                    let output = output.expect("the command starts");
                    assert!(printed(&output).contains("no lock is held"), "{output:?}");
                });
            }
        });
    }
    witness.wait_for("126 processes");
    let sizes = witness.printed();
    assert!(!sizes.contains("128 processes"), "{sizes}");
}

/// Without the limit, the corosync of node 2 dies when it learns of the processes.
#[quorate_testkit::test(NEEDS)]
fn full_group_refuses_processes_and_lets_node_join() {
    let cluster = Cluster::on_any_transport()
        .nodes(2)
        .votes(&[2, 1])
        .token(20_000)
        .start();
    cluster.node(2).stop();
    cluster.wait_members(&[1], true);
    let register = |node, count| output_on(cluster.node(node), program("ncs_crowd"), count);
    for _ in 0..4 {
        assert_eq!(register(1, "30"), "30 accepted, 0 refused\n");
    }
    assert_eq!(register(1, "20"), "8 accepted, 12 refused\n");
    wait_until("the refused processes to leave", || {
        let list = output_on(cluster.node(1), "corosync-cpgtool", "-d,");
        (list.matches("quorate.ncs").count() == 128)
            .then_some(())
            .ok_or(list)
    });
    let mut look = cluster
        .node(1)
        .command(Path::new(executable()))
        .with_args(["status", "--locks"]);
    let refusal = errors(&look.output().expect("the command starts"));
    assert!(refusal.contains("128 of at most 128"), "{refusal}");
    cluster.node(2).start();
    cluster.wait_all_members();
    let result = register(2, "1");
    assert_eq!(
        result,
        "0 accepted, 1 refused\n",
        "{}",
        cluster.node(2).log()
    );
}
