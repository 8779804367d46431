//! Sending and handling of the messages that votequorum multicasts to all members.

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
        let changed = self.nodes.update_or_insert(id, |node| {
            let before = (node.flags, node.votes, node.state, node.expected_votes);
            (node.flags, node.votes, node.state, node.expected_votes) = received;
            before != received
        });

        if self.last_man_standing.on && votes > 1 {
            self.warn(ConfigWarning::LastManStandingOff);
            self.disable_last_man_standing();
        }
        if is_local || is_new || changed == Some(true) || flags.contains(NodeFlags::FIRST) {
            self.recalculate(if leaving {
                QuorumChange::ExpectMembersOnly
            } else if joins_quorate {
                QuorumChange::AllowDecrease
            } else {
                QuorumChange::RaiseOnly
            });
        }
        let now = if is_local {
            self.nodes.local.flags
        } else {
            flags
        };
        let quorate_without_waiting =
            now.contains(NodeFlags::QUORATE) && !now.contains(NodeFlags::WFA_STATUS);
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

    fn on_qdevice_register(&mut self, from: NodeId, name: &[u8]) {
        let is_local = from == self.nodes.local.id;
        if !is_local {
            if self.qdevice.name.is_empty() {
                self.qdevice.name = name.to_vec();
            }
            return;
        }
        // sync_process() multicasts the name again after every membership change.
        if self.is_qdevice_registered() {
            return;
        }
        let Some(client) = self.qdevice.registering.take() else {
            self.log(
                LogLevel::Warning,
                "quorum device registration without a client",
            );
            return;
        };
        if self.qdevice.name.is_empty() {
            self.qdevice.name = name.to_vec();
        }
        let status = if self.qdevice.name == name {
            self.nodes
                .local
                .flags
                .assign(NodeFlags::QDEVICE_REGISTERED, true);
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

    fn on_qdevice_unregister(&mut self) {
        let registered = |node: &Node| node.flags.contains(NodeFlags::QDEVICE_REGISTERED);
        if !self.nodes.members().any(registered) {
            self.qdevice.name.clear();
        }
    }

    fn on_extra_info(&mut self, id: NodeId, data: &[u8]) {
        if self.compat.no_extra_info {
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
