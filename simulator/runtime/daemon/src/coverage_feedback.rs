//! Gives a search its coverage feedback: a set of hashes that tells whether a run has reached
//! something new.
//!
//! The programs are not instrumented, so the search cannot see which of their branches run. It uses
//! what the daemons see instead. Each call, error and event on a node is hashed together with the
//! two before it, and each such hash is a [`Behaviour`]:
//!
//! ```text
//! on one node:  join  confchg  mcast  mcast  deliver
//! behaviours:   (join)  (join, confchg)  (join, confchg, mcast)  (confchg, mcast, deliver)
//! ```
//!
//! An immediate repetition adds nothing. Changes of a membership, of quorum or of a subscription
//! also form a sequence of their own, in which the messages between them count only roughly.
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
    nodes: BTreeMap<NodeId, RecentHistory>,
}

/// What has happened last to the programs of one node. Each array holds hashes, the latest first.
#[derive(Debug, Default)]
struct RecentHistory {
    /// The last two calls, errors or events.
    order: [u32; 2],
    /// The last two changes of a membership, of quorum or of a subscription.
    changes: [u32; 2],
    /// The number of events, such as cpg messages, since the last change.
    messages: u32,
}

impl Behaviours {
    /// Hashes `what`, a call, error or event, together with the two before it on this node, and
    /// adds the hash to `seen`.
    pub(crate) fn add(&mut self, node: NodeId, what: impl Hash) {
        let what = hash(what);
        let order = &mut self.nodes.entry(node).or_default().order;
        if order[0] != what {
            self.seen.insert(hash((what, *order)));
            *order = [what, order[0]];
        }
    }

    /// Adds an event that a node has sent to a program, without the details that differ between
    /// runs, such as a message's content. An event that lists nodes counts as a change.
    pub(crate) fn add_event(&mut self, node: NodeId, event: &ClientEvent) {
        // The shape says whether a message is the node's own, its group and rough size, the flags,
        // and for a list of nodes its length and whether this node is the lowest.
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
            self.add_change(node, shape);
        } else {
            self.add(node, shape);
            self.nodes.entry(node).or_default().messages += 1;
        }
    }

    /// Adds a change of a membership, of quorum or of a subscription, both to the ordinary sequence
    /// and to the sequence of changes.
    pub(crate) fn add_change(&mut self, node: NodeId, what: impl Hash) {
        let what = hash(what);
        self.add(node, what);
        let recent = self.nodes.entry(node).or_default();
        // Tell apart 0, up to 2, up to 6, up to 14, and more messages.
        let messages = (std::mem::take(&mut recent.messages) + 1).ilog2().min(4);
        // One hash covers the last three changes. The other covers the last two, and the number of
        // messages between them. The strings only keep the two kinds apart.
        let sequence = hash(("sequence", what, recent.changes));
        for behaviour in [sequence, hash(("round", what, recent.changes[0], messages))] {
            self.seen.insert(behaviour);
        }
        recent.changes = [what, recent.changes[0]];
    }
}

/// Hashes a value without a random key, so that all processes of one executable get the same
/// result.
fn hash(value: impl Hash) -> u32 {
    let mut hasher = std::hash::DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish() as u32
}
