//! Dispatches the requests of votequorum's clients, and implements `votequorum_getinfo`,
//! `votequorum_setexpected` and `votequorum_setvotes`.
//!
//! The requests of the quorum device are implemented in `qdevice`, and those of trackers in
//! `notifications`.

use crate::effect::{Effect, NodeInfo, Reply};
use crate::engine::Engine;
use crate::ids::{ClientId, NodeId};
use crate::input::Request;
use crate::message::{Message, Reconfigure};
use crate::node::NodeFlags;
use crate::quorum::{self, QuorumRules, VoteCount};
use quorate_proto::CsError;
use quorate_proto::votequorum::*;

impl Engine {
    /// Handles a client's request and replies to it. Only the registration of a quorum device can
    /// defer its reply.
    pub(crate) fn request(&mut self, client: ClientId, request: Request) {
        let status_of = |result: Result<(), CsError>| result.err().unwrap_or(CsError::CS_OK);
        // Most requests are answered with only a status, at the end. The two that return data reply
        // at once.
        let status = match request {
            Request::GetInfo { node } => {
                let info = self.node_info(node).ok_or(CsError::CS_ERR_NOT_EXIST);
                return self.reply(client, Reply::Info(info));
            }
            Request::GetExtraInfo { node } => {
                let data = self.stored_extra_info(node);
                return self.reply(client, Reply::ExtraInfo(data));
            }
            Request::QdeviceRegister { name } => {
                // Without a status, the reply follows when the registration's message is delivered.
                let Some(status) = self.qdevice_register(client, name) else {
                    return;
                };
                status
            }
            Request::SetExpected { expected_votes } => self.set_expected(expected_votes),
            Request::SetVotes { node, votes } => self.set_votes(node, votes),
            Request::TrackStart { context, flags } => self.track_start(client, context, flags),
            Request::TrackStop => self.track_stop(client),
            Request::QdeviceUnregister { name } => status_of(self.qdevice_unregister(name)),
            Request::QdeviceUpdate { old, new } => status_of(self.qdevice_update(old, new)),
            Request::QdevicePoll {
                name,
                cast_vote,
                ring,
            } => status_of(self.qdevice_poll(&name, cast_vote, ring)),
            Request::QdeviceMasterWins { name, allow } => {
                status_of(self.qdevice_master_wins(&name, allow))
            }
            Request::SetExtraInfo { data } => status_of(self.set_extra_info(data)),
        };
        self.reply(client, Reply::Status(status));
    }

    fn reply(&mut self, client: ClientId, reply: Reply) {
        self.effects.push(Effect::Reply { client, reply });
    }

    /// Implements `votequorum_setexpected`. Refuses a value that is below the present votes, or
    /// with which a quorate partition would lose quorum.
    fn set_expected(&mut self, expected_votes: u32) -> CsError {
        // Calculate the new quorum without the barrier of allow_downscale, which would hide a loss
        // of quorum.
        let cast = VoteCount::cast(&self.nodes);
        let rules = QuorumRules {
            expected_votes: (expected_votes > 0).then_some(expected_votes),
            two_node: self.two_node,
            ..QuorumRules::default()
        };
        let quorum = quorum::quorum(cast, rules);
        if expected_votes < cast.votes || (self.quorate && quorum > cast.votes) {
            return CsError::CS_ERR_INVALID_PARAM;
        }
        self.set_members_expected_votes(expected_votes);
        self.reconfigure(Reconfigure::ExpectedVotes(expected_votes))
    }

    /// Implements `votequorum_setvotes`. Changes the local record of the node, and undoes the
    /// change if the resulting quorum is above the present votes or below half of them.
    fn set_votes(&mut self, id: NodeId, votes: u32) -> CsError {
        let replaced = self
            .nodes
            .update(id, |node| std::mem::replace(&mut node.votes, votes));
        let Some(before) = replaced else {
            return CsError::CS_ERR_NAME_NOT_FOUND;
        };
        let cast = VoteCount::cast(&self.nodes);
        let rules = QuorumRules {
            two_node: self.two_node,
            ..QuorumRules::default()
        };
        let quorum = quorum::quorum(cast, rules);
        if quorum < cast.votes / 2 || quorum > cast.votes {
            self.nodes.update(id, |node| node.votes = before);
            return CsError::CS_ERR_INVALID_PARAM;
        }
        self.reconfigure(Reconfigure::NodeVotes { node: id, votes })
    }

    /// Multicasts an administrator's change to all members, and returns the status for the client.
    pub(crate) fn reconfigure(&mut self, change: Reconfigure) -> CsError {
        if self.multicast(Message::Reconfigure(change)) {
            CsError::CS_OK
        } else {
            CsError::CS_ERR_NO_RESOURCES
        }
    }

    /// Returns what `votequorum_getinfo` reports for a node, or `None` if the node is unknown. Id 0
    /// means the local node.
    #[must_use]
    pub fn node_info(&self, id: NodeId) -> Option<NodeInfo> {
        let id = if id == NodeId::QDEVICE {
            self.nodes.local.id
        } else {
            id
        };
        let node = self.nodes.get(id)?;
        let count = VoteCount::members(&self.nodes);
        let qdevice_votes = self.nodes.qdevice.votes;
        let total_votes = if node.flags.contains(NodeFlags::QDEVICE_CAST_VOTE) {
            count.votes.wrapping_add(qdevice_votes)
        } else {
            count.votes
        };
        Some(NodeInfo {
            node: node.id,
            state: node.state,
            votes: node.votes,
            expected_votes: node.expected_votes,
            highest_expected: count.highest_expected,
            total_votes,
            quorum: self.quorum,
            flags: self.info_flags(node.flags),
            qdevice_votes,
            qdevice_name: self.qdevice.name.clone(),
        })
    }

    /// Returns the `flags` of a `votequorum_getinfo` reply. The bits for options and quorum
    /// describe the local node. The bits for the quorum device come from `node`, the flags of the
    /// node that the client has asked about.
    fn info_flags(&self, node: NodeFlags) -> u32 {
        let extra_info = NodeFlags::QDEVICE_EXTRA_INFO;
        let bits = [
            (self.two_node, VOTEQUORUM_INFO_TWONODE),
            (self.quorate, VOTEQUORUM_INFO_QUORATE),
            (self.wait_for_all.on, VOTEQUORUM_INFO_WAIT_FOR_ALL),
            (self.last_man_standing.on, VOTEQUORUM_INFO_LAST_MAN_STANDING),
            (self.tie_breaker.is_on(), VOTEQUORUM_INFO_AUTO_TIE_BREAKER),
            (self.downscale.allowed, VOTEQUORUM_INFO_ALLOW_DOWNSCALE),
            (
                node.contains(NodeFlags::QDEVICE_REGISTERED),
                VOTEQUORUM_INFO_QDEVICE_REGISTERED,
            ),
            (
                node.contains(NodeFlags::QDEVICE_ALIVE),
                VOTEQUORUM_INFO_QDEVICE_ALIVE,
            ),
            (
                node.contains(NodeFlags::QDEVICE_CAST_VOTE),
                VOTEQUORUM_INFO_QDEVICE_CAST_VOTE,
            ),
            (
                node.contains(NodeFlags::QDEVICE_MASTER_WINS),
                VOTEQUORUM_INFO_QDEVICE_MASTER_WINS,
            ),
            (
                node.contains(extra_info) && self.compat.has_extra_info,
                VOTEQUORUM_INFO_QDEVICE_HAS_EXTRA_INFO,
            ),
        ];
        let set = bits.into_iter().filter(|(set, _)| *set);
        set.fold(0, |flags, (_, flag)| flags | flag)
    }
}
