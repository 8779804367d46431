//! Reduces what the programs of each node do and receive to a set of hashes, by which a search tells whether a run has
//! reached something new.
//!
//! Times, ring numbers and the contents of messages are left out, since they differ in every run.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher as _};

use quorate_engine::NodeId;
use quorate_scenario::Behaviour;
use quorate_scenario::api::Argument;
use quorate_scenario::client_event::ClientEvent;

#[derive(Debug, Default)]
pub(crate) struct Behaviours {
    pub(crate) seen: BTreeSet<Behaviour>,
    nodes: BTreeMap<NodeId, Recent>,
}

/// The past of one node, the latest first.
#[derive(Debug, Default)]
struct Recent {
    /// Calls, errors and events, without immediate repetitions.
    order: [u32; 2],
    /// Changes of a membership, of quorum and of the connection.
    changes: [u32; 2],
    /// The number of messages since the last of these.
    messages: u32,
}

impl Behaviours {
    /// Takes a call or an error.
    pub(crate) fn add(&mut self, node: NodeId, what: impl Hash) {
        let (what, order) = (hash(what), &mut self.nodes.entry(node).or_default().order);
        if order[0] != what {
            self.seen.insert(hash((what, *order)));
            *order = [what, order[0]];
        }
    }

    pub(crate) fn event(&mut self, node: NodeId, event: &ClientEvent) {
        let shape = event.arguments.iter().map(|argument| match argument {
            ("from", Argument::Number(from)) => u32::from(*from == u64::from(node.0)),
            ("group", Argument::Text(name)) => hash(name),
            (_, Argument::Flag(flag)) => u32::from(*flag),
            (_, Argument::Nodes(nodes)) => hash((nodes.len(), nodes.iter().min() == Some(&node.0))),
            (_, Argument::Message(_, size)) => size.checked_ilog(4).unwrap_or(0),
            (_, Argument::Number(_) | Argument::Text(_)) => 0,
        });
        let shape = shape.fold(hash((event.service, event.name)), |all, one| {
            hash((all, one))
        });
        let has_nodes = |(_, argument): &_| matches!(argument, Argument::Nodes(_));
        if event.arguments.iter().any(has_nodes) {
            self.change(node, shape);
        } else {
            self.add(node, shape);
            self.nodes.entry(node).or_default().messages += 1;
        }
    }

    /// Takes a change. It is new if it follows other changes than before, or interrupts their messages at another point.
    pub(crate) fn change(&mut self, node: NodeId, what: impl Hash) {
        let what = hash(what);
        self.add(node, what);
        let recent = self.nodes.entry(node).or_default();
        let messages = (std::mem::take(&mut recent.messages) + 1).ilog2().min(4);
        let sequence = hash(("sequence", what, recent.changes));
        for behaviour in [sequence, hash(("round", what, recent.changes[0], messages))] {
            self.seen.insert(behaviour);
        }
        recent.changes = [what, recent.changes[0]];
    }
}

/// The same in all processes of one executable.
fn hash(value: impl Hash) -> u32 {
    let mut hasher = std::hash::DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish() as u32
}
