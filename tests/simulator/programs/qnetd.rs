//! `corosync-qdevice` with `corosync-qnetd`: the same history in a real cluster and in a simulated
//! one, where both run unprivileged.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::TcpListener;
use std::panic::resume_unwind;
use std::process::Stdio;

use quorate_conf::ClusterConfig;
use quorate_engine::{Compat, NodeFlags, NodeId};
use quorate_testkit::any_cluster::{AnyCluster, RunningProgram};
use quorate_testkit::cluster::SERVER_ADDRESS;
use quorate_testkit::command::{as_nobody, config_with, printed, simulated};
use quorate_testkit::compare::assert_same;
use quorate_testkit::wait::LIMIT;
use quorate_testkit::{
    Builder, Cluster, Library, Node, Process, Random, Requirements, Shell, Signal,
};

const NEEDS: &str = "cluster corosync-qdevice corosync-qnetd corosync-quorumtool setpriv";

#[quorate_testkit::test(NEEDS, "dropin")]
fn ffsplit_votes_the_same() {
    both(2, "ffsplit", &Library::BOTH, ffsplit);
}

#[quorate_testkit::test(NEEDS)]
fn lms_votes_the_same() {
    both(3, "lms", &[Library::Original], lms);
}

#[quorate_testkit::test(NEEDS)]
fn heuristics_decide_the_same() {
    ["ffsplit", "lms"].into_iter().for_each(failed_heuristics);
}

#[quorate_testkit::test(NEEDS)]
fn simulated_qnetd_decides_the_same() {
    std::thread::scope(|scope| {
        let histories: Vec<_> = (seed()..)
            .zip(["ffsplit", "lms", "ffsplit", "lms"])
            .map(|(seed, algorithm)| scope.spawn(move || random_history(seed, algorithm)))
            .collect();
        // The scope's own panic would not tell the reason.
        for history in histories {
            history.join().unwrap_or_else(|panic| resume_unwind(panic));
        }
    });
}

/// `quorate run` with a configuration that has a quorum device, and no program that replaces it.
#[quorate_testkit::test("corosync-quorumtool")]
fn cluster_with_device_has_its_vote() {
    let shell = Shell::new("qnetd");
    let config = config_with(&shell, 2, &Address::local().device("ffsplit"));
    let text = printed(&simulated(&config, &["corosync-quorumtool", "-s"]));
    for part in ["Total votes:      3\n", " A,V,NMW node1", " A,V,NMW node2"] {
        assert!(text.contains(part), "{text}");
    }
}

pub(crate) fn requirements() -> Requirements {
    Requirements::of("cluster corosync-qdevice corosync-qnetd corosync-quorumtool setpriv")
}

/// `QUORATE_SIMULATION_SEED`, or 1.
fn seed() -> u64 {
    let seed = std::env::var("QUORATE_SIMULATION_SEED");
    seed.map_or(1, |seed| seed.parse().expect("a number"))
}

/// Where `corosync-qnetd` listens.
struct Address {
    host: String,
    port: u16,
}

impl Address {
    fn device(&self, algorithm: &str) -> String {
        let votes = if algorithm == "lms" { 2 } else { 1 };
        let Self { host, port } = self;
        format!(
            "device {{\nmodel: net\nvotes: {votes}\ntimeout: 3000\nsync_timeout: 5000\n\
             net {{\nhost: {host}\nport: {port}\ntls: off\nalgorithm: {algorithm}\n}}\n}}"
        )
    }

    /// A port of this machine without a listener.
    fn local() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
        let port = listener.local_addr().expect("it has one").port();
        let host = "127.0.0.1".to_owned();
        Self { host, port }
    }
}

/// A cluster with `corosync-qnetd`, and the recorded output of `corosync-quorumtool`.
pub(crate) struct QnetdCluster {
    pub(crate) cluster: AnyCluster,
    /// The client libraries of `corosync-qdevice`.
    library: Library,
    address: Address,
    qnetd: Option<Process>,
    text: String,
}

impl QnetdCluster {
    fn new(cluster: AnyCluster, address: Address) -> Self {
        let mut test = Self {
            cluster,
            library: Library::Original,
            address,
            qnetd: None,
            text: String::new(),
        };
        test.start_qnetd();
        test
    }

    /// A real cluster; without an algorithm it has no quorum device.
    pub(crate) fn real(builder: Builder, algorithm: &str) -> Self {
        Self::real_with(builder, algorithm, "")
    }

    /// As [`real`](Self::real), with more lines in the section of the device.
    pub(crate) fn real_with(builder: Builder, algorithm: &str, lines: &str) -> Self {
        let host = SERVER_ADDRESS.to_string();
        let address = Address { host, port: 5403 };
        let builder = match algorithm {
            "" => builder,
            algorithm => {
                let device = address.device(algorithm);
                // The last value counts.
                builder.quorum(&format!("{device}\ndevice {{\n{lines}\n}}"))
            }
        };
        let cluster = builder.prepare();
        let nodes = cluster.nodes();
        nodes.iter().for_each(Node::launch);
        for node in nodes {
            // With wait_for_all it is not quorate without the device.
            node.wait_state("a complete ring", |state| {
                state.members.len() == nodes.len()
            });
        }
        Self {
            cluster: AnyCluster::Real(cluster),
            library: Library::Original,
            address,
            qnetd: None,
            text: String::new(),
        }
    }

    /// On a machine that no partition cuts off. Does nothing if it runs.
    pub(crate) fn start_qnetd(&mut self) {
        if self.qnetd.is_some() {
            return;
        }
        let directory = self.cluster.directory();
        let own = |name: &str| directory.join(name).display().to_string();
        let settings = format!(
            "lock_file={},local_socket_file={}",
            own("qnetd.pid"),
            own("qnetd.socket")
        );
        let port = self.address.port.to_string();
        let arguments = [
            "-f",
            "-s",
            "off",
            "-c",
            "off",
            "-l",
            &self.address.host,
            "-p",
            &port,
            "-S",
            &settings,
        ];
        let process = match &self.cluster {
            AnyCluster::Real(cluster) => {
                let space = cluster.server();
                let mut command = space.command("corosync-qnetd").with_args(arguments);
                command.stdout(Stdio::null()).stderr(Stdio::null());
                command.spawn()
            }
            AnyCluster::Simulated { .. } => {
                let mut command = as_nobody("corosync-qnetd");
                command.args(arguments);
                command.stdout(Stdio::null()).stderr(Stdio::null());
                command.spawn().map(Process::new)
            }
        };
        self.qnetd = Some(process.expect("corosync-qnetd starts"));
    }

    pub(crate) fn kill_qnetd(&mut self) {
        if let Some(mut qnetd) = self.qnetd.take() {
            qnetd.signal(Signal::SIGKILL);
            qnetd.wait_for(LIMIT).expect("a killed process ends");
        }
    }

    pub(crate) fn start_device(&self, node: u32) -> RunningProgram {
        let directory = self.cluster.directory();
        let own = |name: &str| {
            directory
                .join(format!("{name}.{node}"))
                .display()
                .to_string()
        };
        let settings = format!(
            "lock_file={},local_socket_file={}",
            own("qdevice.pid"),
            own("qdevice.socket")
        );
        self.cluster.start_with(
            self.library,
            node,
            &["corosync-qdevice", "-f", "-S", &settings],
        )
    }

    /// Waits until a node says so, these states of nodes' devices among it, and writes down all
    /// that it says.
    pub(crate) fn expect(&mut self, node: u32, quorate: bool, total: u32, devices: &[(u32, &str)]) {
        let quorate = if quorate { "Yes" } else { "No" };
        let mut parts = vec![
            format!("Nodes:            {}\n", devices.len()),
            format!("Quorate:          {quorate}\n"),
            format!("Total votes:      {total}\n"),
        ];
        parts.extend(
            devices
                .iter()
                .map(|(id, state)| format!("{state} node{id}")),
        );
        let state = self
            .cluster
            .wait_status(node, &parts.iter().map(String::as_str).collect::<Vec<_>>());
        self.text.push_str(&format!("node {node}:\n{state}"));
    }
}

/// As corosync-quorumtool shows a device that is alive, and casts its vote or does not.
pub(crate) const VOTES: &str = " A,V,NMW";
pub(crate) const VOTES_NOT: &str = " A,NV,NMW";

/// Plays a history in a simulated cluster and in a real one for each of these libraries, and compares.
fn both(nodes: usize, algorithm: &str, libraries: &[Library], play: fn(&mut QnetdCluster)) {
    let shell = Shell::new("qnetd");
    let simulated = || {
        let address = Address::local();
        let config = config_with(&shell, nodes, &address.device(algorithm));
        let cluster = AnyCluster::simulated(algorithm, &config);
        let mut test = QnetdCluster::new(cluster, address);
        play(&mut test);
        test.text
    };
    let real = |library| {
        let mut test = QnetdCluster::real(Cluster::builder().nodes(nodes), algorithm);
        test.library = library;
        test.start_qnetd();
        play(&mut test);
        test.text
    };
    std::thread::scope(|scope| {
        let threads = libraries
            .iter()
            .map(|library| scope.spawn(|| real(*library)));
        let threads = Vec::from_iter(threads);
        let simulated = simulated();
        for (library, thread) in libraries.iter().zip(threads) {
            let real = thread.join().unwrap_or_else(|panic| resume_unwind(panic));
            assert_same(&format!("{algorithm}, {library:?}"), &real, &simulated);
        }
    });
}

fn ffsplit(test: &mut QnetdCluster) {
    let both = |state| [(1, state), (2, state)];
    let mut devices = [1, 2].map(|node| test.start_device(node));
    test.expect(1, true, 3, &both(VOTES));
    test.expect(2, true, 3, &both(VOTES));
    for device in &devices {
        device.wait_loaded(test.library, &["libcmap.so.4", "libvotequorum.so.8"]);
    }

    // corosync-qnetd gives its vote to the half with the lowest node id.
    test.cluster.partition(&[&[1], &[2]]);
    test.expect(1, true, 2, &[(1, VOTES)]);
    test.expect(2, false, 1, &[(2, VOTES_NOT)]);

    // Without it no node has a majority.
    test.kill_qnetd();
    test.expect(1, false, 1, &[(1, VOTES_NOT)]);
    test.expect(2, false, 1, &[(2, VOTES_NOT)]);

    test.cluster.heal();
    test.expect(1, true, 2, &both(VOTES_NOT));
    test.expect(2, true, 2, &both(VOTES_NOT));

    test.start_qnetd();
    test.expect(1, true, 3, &both(VOTES));
    test.expect(2, true, 3, &both(VOTES));

    test.cluster.kill(2);
    test.expect(1, true, 2, &[(1, VOTES)]);

    // A device that is asked to end unregisters.
    let device = &mut devices[0].process;
    device.signal(Signal::SIGTERM);
    let status = device.wait_for(LIMIT).expect("it ends when asked to");
    assert!(status.success(), "{status}");
    test.expect(1, false, 1, &[(1, "")]);
}

fn lms(test: &mut QnetdCluster) {
    let all = [1, 2, 3].map(|node| (node, VOTES));
    let _devices = [1, 2, 3].map(|node| test.start_device(node));
    for node in [1, 2, 3] {
        test.expect(node, true, 5, &all);
    }

    // The larger side has the votes of corosync-qnetd.
    test.cluster.partition(&[&[1], &[2, 3]]);
    test.expect(2, true, 4, &all[1..]);
    test.expect(3, true, 4, &all[1..]);
    test.expect(1, false, 1, &[(1, VOTES_NOT)]);

    test.cluster.heal();
    test.expect(1, true, 5, &all);
    test.expect(2, true, 5, &all);

    // last_man_standing: the remaining node keeps quorum.
    test.cluster.kill(1);
    test.expect(2, true, 4, &all[1..]);
    test.cluster.kill(3);
    test.expect(2, true, 3, &all[1..2]);

    test.kill_qnetd();
    test.expect(2, false, 1, &[(2, VOTES_NOT)]);
    test.start_qnetd();
    test.expect(2, true, 3, &all[1..2]);
}

const STEPS: usize = 12;

/// Plays a random history with the real programs and with the simulated ones, and compares the votes
/// after every step.
fn random_history(seed: u64, algorithm: &str) {
    let mut random = Random::new(seed);
    let nodes = random.pick(&[2, 3, 4, 4, 6]);
    let shell = Shell::new("qnetd");
    let address = Address::local();
    let config = config_with(&shell, nodes, &address.device(algorithm));
    let text = fs::read_to_string(&config).expect("it was written");
    // Shorter than the default, so that nodes notice changes sooner.
    let text = text.replace("token: 1000", "token: 200");
    let text = text.replace("votes: 2", &format!("votes: {}", nodes - 1));
    let tie_breaker = random.pick(&["lowest", "highest", "2"]);
    let text = text.replace("tls: off", &format!("tls: off\ntie_breaker: {tie_breaker}"));
    // With wait_for_all, the order of messages can decide on quorum after a momentary loss of votes.
    let waits = if algorithm == "lms" {
        random.below(2)
    } else {
        0
    };
    let text = text.replace("device {", &format!("wait_for_all: {waits}\ndevice {{"));
    fs::write(&config, &text).expect("it can be written");
    let cluster = AnyCluster::simulated(algorithm, &config);
    let mut real = QnetdCluster::new(cluster, address);
    let parsed = ClusterConfig::parse("corosync.conf", &text).expect("it is valid");
    let mut model = quorate_cluster::Cluster::new(parsed, Compat::default(), seed);
    model.start_qnetd();
    model.start_all().expect("the configuration is valid");
    let all: Vec<u32> = (1..=nodes as u32).collect();
    let mut devices: BTreeMap<u32, RunningProgram> = BTreeMap::new();
    let mut history = format!(
        "seed {seed}, {algorithm}, tie_breaker {tie_breaker}, wait_for_all {waits}, {nodes} nodes"
    );
    for node in &all {
        devices.insert(*node, real.start_device(*node));
    }
    for _ in 0..STEPS {
        model.run_until_idle();
        compare(&mut real, &model, &history);
        let node = random.pick(&all);
        let is_up = model.engine(NodeId(node)).is_some();
        let step = random.below(6);
        // With lms, the order of the nodes' reports can decide on the votes after a start of
        // corosync-qnetd in a split cluster, and on a momentary loss of votes.
        let qnetd_runs = real.qnetd.is_some();
        let is_race = match step {
            5 => !qnetd_runs && (waits == 1 || model.groups().len() > 1),
            _ => qnetd_runs && waits == 1,
        };
        if algorithm == "lms" && is_race {
            continue;
        }
        // If corosync-qnetd 3.0.3 starts in a split cluster, ffsplit sometimes gives no side its vote.
        if step == 5 && !qnetd_runs && model.groups().len() > 1 {
            history += "; healed";
            real.cluster.heal();
            model.heal();
            model.run_until_idle();
            compare(&mut real, &model, &history);
        }
        match step {
            0 | 1 => {
                let others = all.iter().copied().filter(|_| random.below(2) == 0);
                let side: BTreeSet<u32> = others.chain([node]).collect();
                let side: Vec<u32> = side.into_iter().collect();
                history += &format!("; {side:?} separated");
                real.cluster.partition(&[&side]);
                let side = side.into_iter().map(NodeId).collect();
                model.partition(&[side]).expect("the nodes exist");
            }
            2 => {
                history += "; healed";
                real.cluster.heal();
                model.heal();
            }
            3 | 4 if is_up => {
                history += &format!("; {node} killed");
                real.cluster.kill(node);
                model.kill(NodeId(node)).expect("it is up");
                let device = devices.remove(&node).expect("it has one");
                // The next one needs its lock.
                let mut process = device.process;
                process.wait_for(LIMIT).expect("it ends with corosync");
            }
            3 | 4 => {
                history += &format!("; {node} started");
                real.cluster.up(node);
                model.up(NodeId(node)).expect("it is down");
                devices.insert(node, real.start_device(node));
            }
            _ => {
                let is_running = real.qnetd.is_some();
                history += if is_running {
                    "; qnetd killed"
                } else {
                    "; qnetd started"
                };
                match is_running {
                    true => real.kill_qnetd(),
                    false => real.start_qnetd(),
                }
                model.set_qnetd_reachable(!is_running);
            }
        }
    }
}

/// Node 1, which would win the tie, fails its heuristics.
fn failed_heuristics(algorithm: &str) {
    let (shell, address) = (Shell::new("heuristics"), Address::local());
    let device = address.device(algorithm).replace("votes: 2", "votes: 1");
    let heuristics = "wait_for_all: 0\ndevice {\nheuristics {\nmode: sync\nexec_a: /bin/true\n}";
    let config = config_with(&shell, 2, &device.replace("device {", heuristics));
    let mut real = QnetdCluster::new(AnyCluster::simulated(algorithm, &config), address);
    let fail = "corosync-cmapctl -s quorum.device.heuristics.exec_a str /bin/false";
    printed(&real.cluster.run(1, &["sh", "-c", fail]));
    let _devices = [1, 2].map(|node| real.start_device(node));
    let text = fs::read(&config).expect("it was written");
    let parsed = ClusterConfig::parse("corosync.conf", text).expect("it is valid");
    let mut model = quorate_cluster::Cluster::new(parsed, Compat::default(), 1);
    model.start_qnetd();
    model
        .set_heuristics(NodeId(1), false)
        .expect("the node has a device");
    model.start_all().expect("the configuration is valid");
    model.run_until_idle();
    compare(&mut real, &model, algorithm);
    real.cluster.partition(&[&[1]]);
    model
        .partition(&[vec![NodeId(1)]])
        .expect("the node exists");
    model.run_until_idle();
    compare(&mut real, &model, algorithm);
    assert!(
        model
            .engine(NodeId(2))
            .is_some_and(|engine| engine.is_quorate())
    );
}

/// Waits until all nodes of the real programs' cluster have the model's votes.
fn compare(real: &mut QnetdCluster, model: &quorate_cluster::Cluster, history: &str) {
    println!("{history}");
    for engine in model.nodes().filter_map(|node| model.engine(node)) {
        let info = engine.node_info(NodeId::QDEVICE).expect("the local node");
        let devices = engine.members().iter().map(|member| {
            let node = engine.nodes().find(|node| node.id == *member);
            let flags = node.expect("a member is known").flags;
            let votes = flags.contains(NodeFlags::QDEVICE_CAST_VOTE);
            let state = if votes { VOTES } else { VOTES_NOT };
            (member.0, state)
        });
        let devices: Vec<_> = devices.collect();
        let node = engine.node_id().0;
        real.expect(node, engine.is_quorate(), info.total_votes, &devices);
    }
}
