//! Carries out an edit in the simulation, and records it as a scenario.

use std::collections::BTreeSet;

use quorate_conf::{Edit, Procedure};
use quorate_engine::{Compat, NodeId};
use quorate_scenario::log::LogEvent;
use quorate_scenario::{Device, DeviceAction, Nodes, Operation, OwnConfig, Reload};
use quorate_sim::{Cluster, OperationError};

use super::scenarios::CONFIG;

/// What the simulation has shown.
#[derive(Debug)]
pub(super) struct Trial {
    /// The tables `[[step]]`, each with the state that follows it.
    pub(super) steps: String,
    /// The first operation after which the cluster, or a node that runs, is without quorum.
    pub(super) loses_quorum_at: Option<Operation>,
    /// The nodes of the new file that are not quorate members in the end.
    pub(super) missing: Vec<NodeId>,
    /// The number of votes that quorum then requires.
    pub(super) quorum: Option<u32>,
}

/// The operations of a procedure. Each begins when the cluster is idle.
fn operations(edit: &Edit<'_>, procedure: Procedure) -> Vec<Operation> {
    let ids = |nodes: &[quorate_conf::NodeConfig]| Vec::from_iter(nodes.iter().map(|node| node.id));
    let (old, new) = (ids(edit.old.nodes()), ids(edit.new.nodes()));
    let stay = Vec::from_iter(old.iter().copied().filter(|node| new.contains(node)));
    let reload = |node| {
        let (file, loaded) = (CONFIG.to_owned(), Some((node, Box::new(edit.new.clone()))));
        Operation::Reload(Reload { file, loaded })
    };
    let own_config = |&node| {
        let (file, loaded) = (CONFIG.to_owned(), Some(Box::new(edit.new.clone())));
        Operation::OwnConfig(OwnConfig { node, file, loaded })
    };
    let start_devices = (edit.devices() == [false, true] && edit.new.device().is_some())
        .then_some(Operation::QnetdUp);
    let mut all = Vec::new();
    if procedure == Procedure::Stop {
        all.extend([
            Operation::Leave(old.clone()),
            reload(old[0]),
            Operation::Up(new),
        ]);
        all.extend(start_devices);
        return all;
    }
    all.extend(
        edit.removed()
            .into_iter()
            .map(|node| Operation::Leave(vec![node])),
    );
    if edit.is_refused() {
        all.extend(stay.iter().map(own_config));
    } else {
        all.extend(stay.first().copied().map(reload));
        all.extend(start_devices);
    }
    all.extend(
        edit.added()
            .into_iter()
            .map(|node| Operation::Up(vec![node])),
    );
    if procedure == Procedure::Restart {
        all.extend(
            stay.iter()
                .flat_map(|&node| [Operation::Leave(vec![node]), Operation::Up(vec![node])]),
        );
    }
    all
}

pub(super) fn simulate(edit: &Edit<'_>, procedure: Procedure) -> Result<Trial, OperationError> {
    let mut cluster = Cluster::new(edit.old.clone(), Compat::COROSYNC_3_1, 0);
    cluster.add_nodes(edit.added());
    cluster.start_qnetd();
    cluster.start_all()?;
    cluster.run_until_idle();
    let ends_devices = edit.devices() == [true, false];
    let (mut steps, mut loses_quorum_at) = (String::new(), None);
    for operation in operations(edit, procedure) {
        let (before, transition) = (quorate(&cluster), operation.transition());
        cluster.take_log();
        cluster.operate(&operation)?;
        cluster.run_until_idle();
        if ends_devices && matches!(operation, Operation::Reload(_)) {
            end_devices(&mut cluster);
        }
        let stays = |node: NodeId| before.contains(&node) && !transition.nodes.contains(&node);
        // Also for a moment, in which a cluster manager may begin to stop its resources.
        let has_lost = cluster.take_log().iter().any(|record| {
            matches!(record.event, LogEvent::Quorum { quorate: false, .. })
                && record.node.is_some_and(stays)
        });
        if has_lost || quorate(&cluster).is_empty() {
            loses_quorum_at.get_or_insert(operation.clone());
        }
        steps += &format!(
            "\n[[step]]\n{operation}\n{}",
            expectations(&cluster, !ends_devices)
        );
    }
    let (members, new) = (
        quorate(&cluster),
        edit.new.nodes().iter().map(|node| node.id),
    );
    let status = members
        .first()
        .and_then(|node| Nodes::votequorum(&cluster, *node));
    Ok(Trial {
        steps,
        loses_quorum_at,
        missing: new.filter(|node| !members.contains(node)).collect(),
        quorum: status.map(|status| status.quorum),
    })
}

/// Stops corosync-qdevice as its service does. No step does that on real daemons too.
fn end_devices(cluster: &mut Cluster) {
    for node in Vec::from_iter(cluster.nodes()) {
        let action = DeviceAction::Unregister;
        // A node that is down has none.
        let _ = cluster.operate(&Operation::Qdevice(Device { node, action }));
        cluster.run_until_idle();
    }
}

fn quorate(cluster: &Cluster) -> BTreeSet<NodeId> {
    let is_quorate = |node: &NodeId| {
        cluster
            .engine(*node)
            .is_some_and(|engine| engine.is_quorate())
    };
    cluster.nodes().filter(is_quorate).collect()
}

/// The key `expect` for the present state.
fn expectations(cluster: &Cluster, has_votes: bool) -> String {
    let line = |node| {
        let status = Nodes::votequorum(cluster, node)?;
        let votes = format!(
            ", votes = {}, quorum = {}",
            status.total_votes, status.quorum
        );
        Some(format!(
            "    {{ node = {node}, quorate = {}, members = {:?}{} }},\n",
            status.quorate,
            status.members,
            if has_votes { &votes } else { "" }
        ))
    };
    let lines: String = cluster.nodes().filter_map(line).collect();
    if lines.is_empty() {
        lines
    } else {
        format!("expect = [\n{lines}]\n")
    }
}
