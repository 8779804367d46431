//! Sends and handles the messages by which the members of a ring share their votes and flags.
//!
//! Each node keeps its own table of all nodes, and decides from that table whether it is quorate.
//! The tables are updated by multicast messages, which all members receive in the same order. The
//! sender receives its own messages too, and usually recalculates quorum only then.

use crate::config::ConfigWarning;
use crate::effect::{Effect, LogLevel, Reply};
use crate::engine::Engine;
use crate::ids::NodeId;
use crate::message::{Message, Reconfigure};
use crate::node::{Node, NodeFlags, NodeState};
use crate::quorum::QuorumChange;
use quorate_proto::CsError;
use quorate_proto::votequorum::EXTRA_INFO_MAX;

impl Engine {
    pub(crate) fn multicast_local_info(&mut self) {
        let local = &self.nodes.local;
        let message = Message::NodeInfo {
            node: local.id,
            votes: local.votes,
            expected_votes: local.expected_votes,
            flags: local.flags,
        };
        self.multicast(message);
    }

    pub(crate) fn multicast_qdevice_votes(&mut self) {
        let message = Message::NodeInfo {
            node: NodeId::QDEVICE,
            votes: self.nodes.qdevice.votes,
            expected_votes: 0,
            flags: NodeFlags::default(),
        };
        self.multicast(message);
    }

    pub(crate) fn multicast_extra_info(&mut self) {
        let local = &self.nodes.local;
        let message = Message::ExtraInfo {
            node: local.id,
            data: local.stored_extra_info().to_vec(),
        };
        self.multicast(message);
    }

    /// Handles a message that the node `from` has multicast.
    pub(crate) fn deliver(&mut self, from: NodeId, message: &Message) {
        match *message {
            Message::NodeInfo {
                node: NodeId::QDEVICE,
                votes,
                ..
            } => {
                self.on_qdevice_votes(from, votes);
            }
            Message::NodeInfo {
                node,
                votes,
                expected_votes,
                flags,
            } => {
                self.on_node_info(node, votes, expected_votes, flags);
            }
            Message::Reconfigure(change) => self.on_reconfigure(change),
            Message::QdeviceRegister { ref name } => self.on_qdevice_register(from, name),
            Message::QdeviceUnregister { .. } => self.on_qdevice_unregister(),
            Message::QdeviceRename { ref old, ref new } => {
                if *old == self.qdevice.name {
                    self.qdevice.name.clone_from(new);
                }
            }
            Message::ExtraInfo { node, ref data } => self.on_extra_info(node, data),
        }
    }

    /// Updates how many votes the quorum device has, from a message of the node `from`, and
    /// recalculates quorum if that changes. An inquorate node adopts the number from a quorate
    /// sender. Otherwise the higher of the two numbers is kept.
    fn on_qdevice_votes(&mut self, from: NodeId, votes: u32) {
        let Some(sender) = self.nodes.get(from) else {
            self.log(
                LogLevel::Error,
                format!("quorum device votes from unknown node {from}"),
            );
            return;
        };
        let joins_quorate = !self.quorate && sender.flags.contains(NodeFlags::QUORATE);
        let known = self.nodes.qdevice.votes;
        let votes = if joins_quorate {
            votes
        } else {
            votes.max(known)
        };
        if votes != known {
            self.nodes.qdevice.votes = votes;
            self.recalculate(QuorumChange::RaiseOnly);
        }
    }

    /// Records the votes and flags that a node has announced, and recalculates quorum if they can
    /// affect it.
    fn on_node_info(&mut self, id: NodeId, votes: u32, expected_votes: u32, flags: NodeFlags) {
        let is_local = id == self.nodes.local.id;
        let is_new = self.nodes.get(id).is_none();
        let leaving = flags.contains(NodeFlags::LEAVING);
        let is_quorate = flags.contains(NodeFlags::QUORATE);
        // A node that joins a quorate partition adopts its expected votes.
        let joins_quorate = is_quorate && !self.quorate;
        if joins_quorate {
            self.nodes.local.expected_votes = expected_votes;
        }
        // An inquorate sender's expected votes count only with expected_votes_tracking. Otherwise
        // its record gets the local node's value.
        let recorded_expected = if is_quorate || self.downscale.tracking {
            expected_votes
        } else {
            self.nodes.local.expected_votes
        };
        let state = if leaving {
            NodeState::Leaving
        } else {
            NodeState::Member
        };
        let received = (flags, votes, state, recorded_expected);
        // Store the announcement in the sender's record, and note whether it differs.
        let changed = self.nodes.update_or_insert(id, |node| {
            let before = (node.flags, node.votes, node.state, node.expected_votes);
            (node.flags, node.votes, node.state, node.expected_votes) = received;
            before != received
        });

        // last_man_standing sets the expected votes to a number of nodes, so it needs one vote per
        // node.
        if self.last_man_standing.on && votes > 1 {
            self.warn(ConfigWarning::LastManStandingOff);
            self.disable_last_man_standing();
        }
        // A message that only repeats another node's record needs no recalculation, unless that
        // node has just started (`FIRST`). The local record is changed before its message is sent,
        // so an own message always counts.
        if is_local || is_new || changed == Some(true) || flags.contains(NodeFlags::FIRST) {
            self.recalculate(if leaving {
                QuorumChange::ExpectMembersOnly
            } else if joins_quorate {
                QuorumChange::AllowDecrease
            } else {
                QuorumChange::RaiseOnly
            });
        }
        // A member that is quorate and not waiting ends the wait for all nodes. For the local node,
        // use the flags after the recalculation above instead of the flags in the message.
        let current = if is_local {
            self.nodes.local.flags
        } else {
            flags
        };
        let quorate_without_waiting =
            current.contains(NodeFlags::QUORATE) && !current.contains(NodeFlags::WFA_STATUS);
        if self.wait_for_all.on && quorate_without_waiting {
            self.set_wait_for_all_status(false);
        }
    }

    fn on_reconfigure(&mut self, change: Reconfigure) {
        match change {
            Reconfigure::ExpectedVotes(expected_votes) => {
                self.set_members_expected_votes(expected_votes);
                self.notify_expected_votes();
                self.set_barrier(expected_votes);
                if self.downscale.tracking {
                    let local = &mut self.nodes.local;
                    local.expected_votes =
                        local.expected_votes.max(self.downscale.tracking_barrier);
                }
                self.recalculate(QuorumChange::AllowDecrease);
            }
            Reconfigure::NodeVotes { node, votes } => {
                if self.nodes.update(node, |node| node.votes = votes).is_some() {
                    self.recalculate(QuorumChange::AllowDecrease);
                }
            }
            Reconfigure::CancelWaitForAll { node } => {
                self.set_wait_for_all_status(false);
                let text = format!("wait_for_all: cancelled on node {node}");
                self.log(LogLevel::Info, text);
                self.recalculate(QuorumChange::RaiseOnly);
            }
        }
    }

    /// Handles the message by which the node `from` registers a quorum device. The first name that
    /// is delivered becomes the device's name. The local node's own registration succeeds only with
    /// that name, and its client gets the reply here.
    fn on_qdevice_register(&mut self, from: NodeId, name: &[u8]) {
        let is_local = from == self.nodes.local.id;
        if !is_local {
            if self.qdevice.name.is_empty() {
                self.qdevice.name = name.to_vec();
            }
            return;
        }
        // This is no new registration: sync_process() repeats the name at every membership change.
        if self.is_qdevice_registered() {
            return;
        }
        // This is the local node's own registration, whose client is waiting for its reply.
        let Some(client) = self.qdevice.registering.take() else {
            self.log(
                LogLevel::Warning,
                "quorum device registration without a client",
            );
            return;
        };
        // The registration succeeds unless another node's message has set a different name first.
        if self.qdevice.name.is_empty() {
            self.qdevice.name = name.to_vec();
        }
        let status = if self.qdevice.name == name {
            self.assign_local_flags(NodeFlags::QDEVICE_REGISTERED, true);
            self.multicast_qdevice_votes();
            self.multicast_local_info();
            CsError::CS_OK
        } else {
            self.log(
                LogLevel::Warning,
                "a quorum device with another name is registered on another node",
            );
            CsError::CS_ERR_EXIST
        };
        self.effects.push(Effect::Reply {
            client,
            reply: Reply::Status(status),
        });
    }

    /// Forgets the quorum device's name once no member has a registered device.
    fn on_qdevice_unregister(&mut self) {
        let registered = |node: &Node| node.flags.contains(NodeFlags::QDEVICE_REGISTERED);
        if !self.nodes.members().any(registered) {
            self.qdevice.name.clear();
        }
    }

    fn on_extra_info(&mut self, id: NodeId, data: &[u8]) {
        if !self.compat.has_extra_info {
            return;
        }
        if data.len() > EXTRA_INFO_MAX {
            self.log(
                LogLevel::Error,
                format!("oversized extra info of node {id}"),
            );
            return;
        }
        let stored = self.nodes.update(id, |node| {
            node.flags
                .assign(NodeFlags::QDEVICE_EXTRA_INFO, !data.is_empty());
            node.extra_info = data.to_vec();
        });
        if stored.is_none() {
            self.log(LogLevel::Error, format!("extra info of unknown node {id}"));
            return;
        }
        self.notify_extra_info(id);
    }
}
