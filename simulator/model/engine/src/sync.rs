//! Handles a membership change, in the phases of corosync's synchronization.
//!
//! When a new ring forms, a node knows the members but not their current votes. So the members
//! exchange their state before they report the new quorum to clients:
//!
//! 1. *Init* marks the nodes that have left as dead.
//! 2. *Process* multicasts the local node's state and notifies clients of the new members. If a
//!    quorum device is alive, this phase lasts until the device polls or times out.
//! 3. *Activate* follows when all members' messages are delivered. It recalculates quorum and
//!    notifies the clients, even if nothing has changed.
//!
//! Another membership change can abort the synchronization, which then begins again with init.

use crate::effect::{Effect, LogLevel};
use crate::engine::Engine;
use crate::ids::{NodeId, RingId};
use crate::message::Message;
use crate::node::{NodeFlags, NodeState};
use crate::quorum::QuorumChange;

/// The node's newest ring with its members, and the members of the ring before it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Membership {
    pub(crate) ring: RingId,
    pub(crate) members: Vec<NodeId>,
    pub(crate) previous: Vec<NodeId>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct SyncState {
    pub(crate) in_progress: bool,
    /// Whether this node has already multicast its votes and flags to the new ring. It keeps a
    /// repeated `Input::SyncProcess` from multicasting them again.
    announced: bool,
    /// Whether the synchronization is held up until the quorum device calls
    /// `votequorum_qdevice_poll` for the new ring.
    pub(crate) awaits_qdevice: bool,
}

impl Engine {
    pub(crate) fn sync_init(&mut self, ring: RingId, members: Vec<NodeId>) {
        self.sync = SyncState {
            in_progress: true,
            ..SyncState::default()
        };
        if members.len() > 1 {
            self.assign_local_flags(NodeFlags::FIRST, false);
        }
        let nodes_left = self.update_node_table(&members);
        self.start_last_man_standing_window(members.len(), nodes_left);
        let previous = std::mem::replace(&mut self.membership.members, members);
        self.membership.previous = previous;
        self.membership.ring = ring;
        self.await_qdevice();
    }

    /// Makes room for the new ring's `members` in the node table, and marks the nodes that have
    /// left as dead. Returns whether any node has left.
    fn update_node_table(&mut self, members: &[NodeId]) -> bool {
        let mut present = members.to_vec();
        present.sort_unstable();
        self.nodes.reserve(&present);
        let mut before = self.membership.members.clone();
        before.sort_unstable();
        // Both lists are sorted, so one pass finds the old members that the new ring lacks.
        let mut present = present.into_iter().peekable();
        let mut nodes_left = false;
        for id in before {
            // Skip the new members that are lower than `id`.
            while present.next_if(|&other| other < id).is_some() {}
            if present.peek() != Some(&id) {
                nodes_left = true;
                self.nodes.update(id, |node| node.state = NodeState::Dead);
            }
        }
        nodes_left
    }

    /// Holds up the synchronization until the quorum device polls for the new ring, or until
    /// `quorum.device.sync_timeout` expires. Does nothing unless a device is registered and alive.
    fn await_qdevice(&mut self) {
        let polled = NodeFlags::QDEVICE_REGISTERED | NodeFlags::QDEVICE_ALIVE;
        if self.nodes.local.flags.contains(polled) {
            let after_ms = self.qdevice.sync_timeout;
            self.arm_qdevice_timer(after_ms);
            self.sync.awaits_qdevice = true;
            let name = String::from_utf8_lossy(&self.qdevice.name).into_owned();
            let text = format!("waiting up to {after_ms} ms for a poll of quorum device {name}");
            self.log(LogLevel::Info, text);
        }
    }

    /// Multicasts the local node's state on the first call for a ring, and reports whether the
    /// process phase is done or must wait for the quorum device's poll.
    pub(crate) fn sync_process(&mut self) {
        if !std::mem::replace(&mut self.sync.announced, true) {
            self.announce_local_state();
        }
        let result = if self.is_waiting_for_qdevice() {
            Effect::SyncWait
        } else {
            Effect::SyncDone
        };
        self.effects.push(result);
    }

    /// Multicasts this node's votes and flags, and its quorum device's votes, name and extra info.
    /// Then sends the new list of members to the trackers.
    fn announce_local_state(&mut self) {
        self.multicast_local_info();
        let flags = self.nodes.local.flags;
        if flags.contains(NodeFlags::QDEVICE_EXTRA_INFO) {
            self.multicast_extra_info();
        }
        self.multicast_qdevice_votes();
        if !self.qdevice.name.is_empty() {
            self.multicast(Message::QdeviceRegister {
                name: self.qdevice.name.clone(),
            });
        }
        let notification = self.node_list_notification();
        self.notify_trackers(&notification);
    }

    pub(crate) fn is_waiting_for_qdevice(&self) -> bool {
        self.sync.awaits_qdevice && self.is_qdevice_registered()
    }

    pub(crate) fn sync_activate(&mut self) {
        self.recalculate(QuorumChange::RaiseOnly);
        self.notify_quorum();
        self.sync.in_progress = false;
    }
}
