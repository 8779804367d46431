//! Manages the trackers, which are the clients that have called `votequorum_trackstart`, and builds
//! their notifications.

use crate::effect::{Effect, NodeEntry, Notification};
use crate::engine::Engine;
use crate::ids::{ClientId, NodeId};
use crate::input::track;
use crate::node::{Node, NodeFlags};
use quorate_proto::CsError;

/// A client that has subscribed to changes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Tracker {
    client: ClientId,
    /// The client's own value, which every notification passes back to the client.
    context: u64,
}

impl Engine {
    /// Implements `votequorum_trackstart`. Depending on `flags`, sends the client the current
    /// state, subscribes the client to changes, or does both.
    pub(crate) fn track_start(&mut self, client: ClientId, context: u64, flags: u8) -> CsError {
        if flags & (track::CURRENT | track::CHANGES) != 0 {
            self.notify_current_state(client, context);
        }
        if self.is_tracking(client) {
            // The notifications above had the new context, but later notifications keep the old
            // context.
            return CsError::CS_ERR_EXIST;
        }
        if flags & (track::CHANGES | track::CHANGES_ONLY) != 0 {
            // As in corosync, the newest tracker is notified first.
            self.trackers.insert(0, Tracker { client, context });
        }
        CsError::CS_OK
    }

    pub(crate) fn track_stop(&mut self, client: ClientId) -> CsError {
        if !self.is_tracking(client) {
            return CsError::CS_ERR_NOT_EXIST;
        }
        self.disconnect(client);
        CsError::CS_OK
    }

    /// Stops sending notifications to a client that has closed its connection or called
    /// `votequorum_trackstop`.
    pub(crate) fn disconnect(&mut self, client: ClientId) {
        self.trackers.retain(|tracker| tracker.client != client);
    }

    fn is_tracking(&self, client: ClientId) -> bool {
        self.trackers.iter().any(|tracker| tracker.client == client)
    }

    /// Reports whether the partition is quorate, first to corosync's quorum service and then to the
    /// trackers.
    pub(crate) fn notify_quorum(&mut self) {
        self.effects.push(Effect::QuorumChanged {
            ring: self.membership.ring,
            members: self.membership.members.clone(),
            quorate: self.quorate,
        });
        if !self.trackers.is_empty() {
            let notification = self.quorum_notification();
            self.notify_trackers(&notification);
        }
    }

    pub(crate) fn notify_expected_votes(&mut self) {
        let expected_votes = self.nodes.local.expected_votes;
        self.notify_trackers(&Notification::ExpectedVotes { expected_votes });
    }

    /// Sends one client the ring's members, the quorum state, and the extra info of each node that
    /// has any.
    fn notify_current_state(&mut self, client: ClientId, context: u64) {
        let mut batch = vec![self.node_list_notification(), self.quorum_notification()];
        if self.compat.has_extra_info {
            let has_info = |node: &&Node| node.flags.contains(NodeFlags::QDEVICE_EXTRA_INFO);
            let nodes = self.nodes.iter().filter(has_info);
            batch.extend(nodes.map(extra_info_notification));
        }
        let effects = batch.into_iter().map(|notification| Effect::Notify {
            client,
            context,
            notification,
        });
        self.effects.extend(effects);
    }

    pub(crate) fn notify_trackers(&mut self, notification: &Notification) {
        let effects = self
            .trackers
            .iter()
            .map(|&Tracker { client, context }| Effect::Notify {
                client,
                context,
                notification: notification.clone(),
            });
        self.effects.extend(effects);
    }

    pub(crate) fn node_list_notification(&self) -> Notification {
        Notification::NodeList {
            ring: self.membership.ring,
            members: self.membership.members.clone(),
        }
    }

    pub(crate) fn quorum_notification(&self) -> Notification {
        let entry = |node: &Node| NodeEntry {
            node: node.id,
            state: node.state,
        };
        let mut nodes: Vec<_> = self.nodes.iter().map(entry).collect();
        if self.is_qdevice_registered() {
            nodes.push(entry(&self.nodes.qdevice));
        }
        Notification::Quorum {
            quorate: self.quorate,
            nodes,
        }
    }

    pub(crate) fn notify_extra_info(&mut self, node: NodeId) {
        if let Some(notification) = self.nodes.get(node).map(extra_info_notification) {
            self.notify_trackers(&notification);
        }
    }
}

fn extra_info_notification(node: &Node) -> Notification {
    Notification::ExtraInfo {
        node: node.id,
        data: node.stored_extra_info().to_vec(),
    }
}
