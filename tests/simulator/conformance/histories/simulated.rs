//! Plays histories in a simulated cluster.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use quorate_cluster::Cluster;
use quorate_conf::ClusterConfig;
use quorate_engine::{Compat, NodeId};
use quorate_scenario::Operation;

use super::configurations::{Configuration, TOKEN};
use super::history::reloaded;
use super::play::{Answers, Step};
use super::rings::Ring;

pub(crate) struct Simulated {
    cluster: Cluster,
    configuration: Configuration,
}

/// The corosync.conf with these nodes.
fn file(configuration: &Configuration, nodes: &[u32]) -> String {
    let mut text = format!(
        "totem {{\nversion: 2\ntransport: knet\ntoken: {TOKEN}\ntoken_coefficient: 0\n}}\n\
         quorum {{\nprovider: corosync_votequorum\n{}\n}}\nnodelist {{\n",
        configuration.quorum_section(nodes.len())
    );
    for node in nodes {
        let votes = configuration.votes[*node as usize - 1];
        let _ = writeln!(
            text,
            "node {{\nname: node{node}\nnodeid: {node}\nring0_addr: 10.77.0.{node}\n\
             quorum_votes: {votes}\n}}"
        );
    }
    text.push_str("}\n");
    text
}

impl Simulated {
    pub(crate) fn new(configuration: &Configuration) -> Self {
        let text = file(configuration, &configuration.first_nodes());
        let config = ClusterConfig::parse(configuration.name, text).expect("a good configuration");
        let mut cluster = Cluster::new(config, Compat::default(), 0);
        // Partitions name nodes that are not in the list yet.
        cluster.add_nodes((1..=configuration.nodes()).map(NodeId));
        Simulated {
            cluster,
            configuration: *configuration,
        }
    }

    fn answers(&self) -> Answers {
        let all: Vec<NodeId> = (1..=self.configuration.nodes()).map(NodeId).collect();
        let engines = all.iter().filter_map(|&node| self.cluster.engine(node));
        let answers = engines.map(|engine| {
            let mut members = String::new();
            for member in engine.members() {
                let _ = write!(members, " {}", member.0);
            }
            let quorate = u32::from(engine.is_quorate());
            let mut lines = vec![format!("quorate {quorate}, members{members}")];
            lines.extend(all.iter().map(|&node| match engine.node_info(node) {
                None => format!("{}: unknown", node.0),
                Some(info) => format!(
                    "{}: state {}, votes {}, expected {}, highest {}, total {}, quorum {}, \
                     flags {}, device {} {}",
                    info.node.0,
                    info.state as u32,
                    info.votes,
                    info.expected_votes,
                    info.highest_expected,
                    info.total_votes,
                    info.quorum,
                    info.flags,
                    info.qdevice_votes,
                    String::from_utf8_lossy(&info.qdevice_name)
                ),
            }));
            (engine.node_id().0, lines)
        });
        answers.collect::<BTreeMap<_, _>>()
    }

    /// Plays a step in which exactly these rings form.
    pub(crate) fn step(&mut self, operations: &[Operation], rings: &[Ring]) -> Step {
        let rings = rings.iter().map(Ring::to_replay).collect();
        self.cluster.replay_rings(rings);
        let mut step = Step::default();
        for operation in operations {
            step.result = self.perform(operation.clone());
        }
        step.answers = self.settled(operations);
        step
    }

    fn perform(&mut self, mut operation: Operation) -> String {
        if let Operation::Reload(reload) = &mut operation {
            let (on, nodes) = reloaded(reload);
            let text = file(&self.configuration, &nodes);
            let Ok(config) = self.cluster.config().reload(self.configuration.name, text) else {
                return "refused".to_owned();
            };
            reload.loaded = Some((NodeId(on), Box::new(config)));
        }
        let status = self.cluster.operate(&operation);
        let status = status.expect("the operation fits the state");
        match operation {
            Operation::SetExpected(_) | Operation::SetVotes(_) => (status as u32).to_string(),
            _ => "done".to_owned(),
        }
    }

    fn settled(&mut self, operations: &[Operation]) -> Answers {
        let settle = Duration::from_millis(self.configuration.settle(operations));
        self.cluster.run_until_idle();
        let mut last = self.answers();
        loop {
            self.cluster.run_until(self.cluster.now() + settle);
            self.cluster.run_until_idle();
            let answers = self.answers();
            if answers == last {
                return answers;
            }
            last = answers;
        }
    }
}
