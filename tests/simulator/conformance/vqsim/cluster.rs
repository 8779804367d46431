//! Compares the simulated cluster with `corosync-vqsim`: quorate flag and members of every node after
//! every step of random scenarios, from the same corosync.conf.
//!
//! The engine's comparison covers more configurations, and ring ids. Those differ here: vqsim names a
//! ring after the node that joined its partition first, and starts nodes within a partition.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use quorate_cluster::Cluster;
use quorate_conf::ClusterConfig;
use quorate_engine::{Compat, NodeId, QuorumConfig};
use quorate_random::Rng;
use quorate_scenario::DaemonState;
use quorate_testkit::vqsim::{Simulator, State};

use super::configuration::{self, GROUPS};
use super::{Settings, run_scenarios};

const STEPS_PER_SCENARIO: usize = 20;
const PARTITIONS: usize = 3;

/// Quorate and members, by node.
type Views = BTreeMap<u32, (bool, Vec<u32>)>;

/// A list decides by the previous ring. vqsim forms all rings again with every `move`; totem and the
/// simulated cluster only those that change.
fn has_tie_breaker_list(config: &QuorumConfig) -> bool {
    let node = config.auto_tie_breaker_node.as_deref();
    node.is_some_and(|text| text.contains(|c: char| c.is_ascii_digit()))
}

struct Scenario {
    random: Rng,
    cluster: Cluster,
    partition_of: BTreeMap<u32, usize>,
}

impl Scenario {
    fn new(seed: u64) -> (Self, String) {
        let mut random = Rng::new(seed);
        let quorum = loop {
            let group = random.pick(&GROUPS);
            let quorum = configuration::random(group, &mut random);
            if !has_tie_breaker_list(&quorum) {
                break quorum;
            }
        };
        let file = configuration::file_of(&quorum);
        let config = ClusterConfig::parse("corosync.conf", &file).expect("a valid file");
        let mut cluster = Cluster::new(config, Compat::default(), seed);
        let partition_of = cluster.nodes().map(|node| (node.0, 0)).collect();
        // vqsim's nodes join one by one.
        for node in cluster.nodes().collect::<Vec<_>>() {
            cluster.up(node).expect("it starts");
            cluster.run_until_idle();
        }
        let scenario = Scenario {
            random,
            cluster,
            partition_of,
        };
        (scenario, file)
    }

    fn nodes(&self, running: DaemonState) -> Vec<u32> {
        let is = |node: &NodeId| self.cluster.daemon_state(*node) == Some(running);
        self.cluster.nodes().filter(is).map(|node| node.0).collect()
    }

    /// Applies a random command and returns it in vqsim's syntax.
    fn step(&mut self) -> String {
        let (up, down) = (self.nodes(DaemonState::Up), self.nodes(DaemonState::Down));
        let used: BTreeSet<_> = up.iter().map(|node| self.partition_of[node]).collect();
        let used: Vec<_> = used.into_iter().collect();
        let command = match self.random.below(100) {
            0..=24 if up.len() > 1 => {
                let node = self.random.pick(&up);
                self.cluster.kill(NodeId(node)).expect("it is up");
                format!("down {node}")
            }
            25..=54 if !down.is_empty() => {
                let (node, into) = (self.random.pick(&down), self.random.pick(&used));
                self.partition_of.insert(node, into);
                self.partition();
                self.cluster.up(NodeId(node)).expect("it is down");
                format!("up {into}:{node}")
            }
            _ => {
                let into = self.random.below(PARTITIONS);
                let node = self.random.pick(&up);
                self.partition_of.insert(node, into);
                self.partition();
                format!("move {into}:{node}")
            }
        };
        self.cluster.run_until_idle();
        command
    }

    fn partition(&mut self) {
        let group = |partition| {
            let here = self
                .partition_of
                .iter()
                .filter(move |(_, at)| **at == partition);
            here.map(|(&node, _)| NodeId(node)).collect()
        };
        let groups: Vec<_> = (0..PARTITIONS).map(group).collect();
        self.cluster.partition(&groups).expect("known nodes");
    }

    fn views(&self) -> Views {
        let view = |node| {
            let engine = self.cluster.engine(NodeId(node)).expect("it is up");
            let members = engine.members().iter().map(|id| id.0).collect();
            (node, (engine.is_quorate(), members))
        };
        self.nodes(DaemonState::Up).into_iter().map(view).collect()
    }
}

/// vqsim lists members in the order of joining.
fn views(state: &State) -> Views {
    let mut views = Views::new();
    for (&node, (quorate, _, _, members)) in state {
        let mut members = members.clone();
        members.sort_unstable();
        views.insert(node, (*quorate, members));
    }
    views
}

/// The number of steps that agreed, and the first difference.
fn run(seed: u64) -> (usize, Option<String>) {
    let (mut scenario, file) = Scenario::new(seed);
    let mut simulator = Simulator::start(&file);
    let mut history = format!("seed {seed}\n{file}");
    for step in 0..=STEPS_PER_SCENARIO {
        if step > 0 {
            let command = scenario.step();
            history += &format!("> {command}\n");
            simulator.command(&command);
        }
        let ours = scenario.views();
        let theirs = views(&simulator.settled_state(|state| views(state) == ours));
        if ours != theirs {
            return (
                step,
                Some(format!("{history}ours   {ours:?}\nvqsim  {theirs:?}")),
            );
        }
    }
    (STEPS_PER_SCENARIO, None)
}

#[quorate_testkit::test("corosync-vqsim")]
fn cluster_equals_corosync_vqsim() {
    let settings = Settings::from_env(300);
    let differences = Mutex::new(Vec::new());
    run_scenarios(settings.steps, |number, _| {
        let (compared, difference) = run(settings.seed.wrapping_add(number));
        differences.lock().expect("no panic").extend(difference);
        compared
    });
    let differences = differences.into_inner().expect("no panic");
    assert!(differences.is_empty(), "{}", differences.join("\n\n"));
}
