//! Random vqsim commands, applied to a cluster of engines.

use std::collections::BTreeSet;

use quorate_engine::{Compat, Input, NodeId, QuorumConfig, RingId};
use quorate_random::Rng;
use quorate_testkit::engines::Cluster;
use quorate_testkit::vqsim::State;

use super::configuration::{self, Group};

const PARTITIONS: usize = 4;
/// A scenario follows at most this many results of races.
const MAX_CLUSTERS: usize = 64;

/// A partition of vqsim, with its own ring sequence number and its nodes in the order of joining.
#[derive(Clone, Debug, Default)]
struct Partition {
    seq: u64,
    nodes: Vec<u32>,
}

#[derive(Clone, Debug)]
enum Action {
    Boot(u32),
    Kill(u32),
    Form(RingId, Vec<u32>),
}

/// A run of random commands.
pub(crate) struct Scenario {
    random: Rng,
    config: QuorumConfig,
    /// The results of all races between vqsim's nodes, which are processes. They can differ in what vqsim does not show.
    clusters: Vec<Cluster>,
    partitions: Vec<Partition>,
}

impl Scenario {
    pub(crate) fn new(group: Group, seed: u64) -> Self {
        let mut random = Rng::new(seed);
        let config = configuration::random(group, &mut random);
        let mut scenario = Scenario {
            random,
            config,
            // vqsim has the defects of the installed corosync.
            clusters: vec![Cluster::empty(Compat::default())],
            partitions: vec![Partition::default(); PARTITIONS],
        };
        for node in scenario.all_nodes() {
            let actions = scenario.up(node, 0);
            scenario.apply(&actions);
        }
        scenario
    }

    pub(crate) fn config_file(&self) -> String {
        configuration::file_of(&self.config)
    }

    /// Applies a random command and returns it in vqsim's syntax.
    pub(crate) fn step(&mut self) -> String {
        let up: Vec<_> = self
            .partitions
            .iter()
            .flat_map(|part| part.nodes.clone())
            .collect();
        let down: Vec<_> = self
            .all_nodes()
            .into_iter()
            .filter(|id| !up.contains(id))
            .collect();
        let used: Vec<_> = (0..PARTITIONS)
            .filter(|&part| !self.partitions[part].nodes.is_empty())
            .collect();
        let (actions, command) = match self.random.below(100) {
            0..=24 if up.len() > 1 => {
                let node = self.random.pick(&up);
                (self.down(node), format!("down {node}"))
            }
            25..=49 if !down.is_empty() => {
                let node = self.random.pick(&down);
                let into = self.random.pick(&used);
                (self.up(node, into), format!("up {into}:{node}"))
            }
            50..=69 if used.len() > 1 => {
                let into = self.random.pick(&used);
                let others: Vec<_> = used.into_iter().filter(|&part| part != into).collect();
                let from = self.random.pick(&others);
                let nodes = std::mem::take(&mut self.partitions[from].nodes);
                self.partitions[into].nodes.extend(nodes);
                (self.renew_all(), format!("join {into} {from}"))
            }
            _ => {
                let into = self.random.below(PARTITIONS);
                let mut nodes: Vec<_> = up
                    .iter()
                    .copied()
                    .filter(|_| self.random.chance(40))
                    .collect();
                if nodes.is_empty() {
                    nodes.push(self.random.pick(&up));
                }
                for part in &mut self.partitions {
                    part.nodes.retain(|id| !nodes.contains(id));
                }
                self.partitions[into].nodes.extend(&nodes);
                let list: Vec<_> = nodes.iter().map(u32::to_string).collect();
                (self.renew_all(), format!("move {into}:{}", list.join(",")))
            }
        };
        self.apply(&actions);
        command
    }

    /// The states that the races lead to.
    pub(crate) fn states(&self) -> BTreeSet<State> {
        self.clusters.iter().map(state).collect()
    }

    fn all_nodes(&self) -> Vec<u32> {
        self.config
            .nodelist
            .iter()
            .map(|entry| entry.node.0)
            .collect()
    }

    fn up(&mut self, node: u32, into: usize) -> Vec<Action> {
        self.partitions[into].nodes.push(node);
        [Action::Boot(node)]
            .into_iter()
            .chain(self.renew(into))
            .collect()
    }

    fn down(&mut self, node: u32) -> Vec<Action> {
        let has_it = |part: &Partition| part.nodes.contains(&node);
        let from = self
            .partitions
            .iter()
            .position(has_it)
            .expect("the node is up");
        self.partitions[from].nodes.retain(|&id| id != node);
        [Action::Kill(node)]
            .into_iter()
            .chain(self.renew(from))
            .collect()
    }

    fn renew_all(&mut self) -> Vec<Action> {
        (0..PARTITIONS)
            .filter_map(|part| self.renew(part))
            .collect()
    }

    /// A new ring; vqsim names it after the node that joined the partition first.
    fn renew(&mut self, part: usize) -> Option<Action> {
        let Partition { seq, nodes } = &mut self.partitions[part];
        *seq += 4;
        let ring = RingId {
            node: NodeId(*nodes.first()?),
            seq: *seq,
        };
        Some(Action::Form(ring, nodes.clone()))
    }

    /// Applies actions to every cluster, in every order in which one node runs before or after the others.
    fn apply(&mut self, actions: &[Action]) {
        let mut clusters: Vec<Cluster> = Vec::new();
        for cluster in &self.clusters {
            for race in 0..=2 * self.config.nodelist.len() {
                let mut cluster = cluster.clone();
                for action in actions {
                    act(&mut cluster, action, &self.config, race);
                }
                cluster.settle();
                cluster.forget_events();
                if !clusters.contains(&cluster) {
                    clusters.push(cluster);
                }
            }
        }
        clusters.truncate(MAX_CLUSTERS);
        self.clusters = clusters;
    }
}

fn act(cluster: &mut Cluster, action: &Action, config: &QuorumConfig, race: usize) {
    match action {
        Action::Boot(node) => {
            cluster
                .boot(*node, config.clone())
                .expect("a good configuration");
            let ring = RingId {
                node: NodeId(*node),
                seq: 1,
            };
            cluster.handle(
                *node,
                Input::SyncInit {
                    ring,
                    members: vec![NodeId(*node)],
                },
            );
        }
        Action::Kill(node) => {
            cluster.kill(*node);
        }
        Action::Form(ring, members) => cluster.form(*ring, members, &waves(members, race)),
    }
}

/// Race 0 runs all members together, the others run one member before or after the rest.
fn waves(members: &[u32], race: usize) -> Vec<Vec<u32>> {
    let Some(race) = race.checked_sub(1) else {
        return vec![members.to_vec()];
    };
    let racer = members[race / 2 % members.len()];
    let rest = members.iter().copied().filter(|&id| id != racer).collect();
    if race % 2 == 0 {
        vec![vec![racer], rest]
    } else {
        vec![rest, vec![racer]]
    }
}

fn state(cluster: &Cluster) -> State {
    let view = |node: u32| {
        let engine = cluster.engine(node);
        let members = engine.members().iter().map(|id| id.0).collect();
        (
            engine.is_quorate(),
            engine.ring().node.0,
            engine.ring().seq,
            members,
        )
    };
    cluster
        .nodes()
        .into_iter()
        .map(|node| (node, view(node)))
        .collect()
}
