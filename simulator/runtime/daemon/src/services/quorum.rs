//! The quorum service of one node, which clients use through libquorum.
//!
//! The service decides nothing itself. It repeats votequorum's decisions, and reports the changes
//! of the ring. A client chooses one of two *models*, which are versions of the API. Model 0 has a
//! single callback for quorum. Model 1 adds a callback that lists the nodes that have joined and
//! left.

use std::collections::BTreeMap;

use quorate_engine::{self as engine, NodeId};
use quorate_ipc::server::{ConnId, Server};
use quorate_proto::CsError::*;
use quorate_proto::quorum::{Event, Request, RingId, reply_id};
use quorate_proto::{
    BadRequest, CS_TRACK_CHANGES, CS_TRACK_CHANGES_ONLY, CS_TRACK_CURRENT, WordReply, status,
};
use zerocopy::IntoBytes;

use quorate_cluster::ring_id;

/// The quorum type that tells a client that a quorum provider (votequorum) is configured.
const QUORUM_SET: u32 = 1;
/// The flags of `quorum_trackstart` that ask for an immediate notification of the current state.
const TRACK_NOW: u32 = CS_TRACK_CURRENT | CS_TRACK_CHANGES;
/// The flags of `quorum_trackstart` that ask for a notification of each later change.
const TRACK_CHANGES: u32 = CS_TRACK_CHANGES | CS_TRACK_CHANGES_ONLY;

#[derive(Debug, Default)]
pub(crate) struct Quorum {
    quorate: bool,
    /// The ring for which votequorum last decided on quorum. `quorate` and `members` belong to that
    /// decision.
    ring: RingId,
    members: Vec<u32>,
    /// The node's latest ring, which clients are told with the nodes that have joined and left.
    /// This service learns of a ring before votequorum decides whether it is quorate, so this ring
    /// can be newer than `ring`.
    synchronized_ring: RingId,
    synchronized_members: Vec<u32>,
    /// The clients that have sent a request.
    clients: BTreeMap<ConnId, QuorumClient>,
}

#[derive(Clone, Copy, Debug, Default)]
struct QuorumClient {
    model: u32,
    tracking: bool,
}

impl Quorum {
    pub(crate) fn disconnect(&mut self, conn: ConnId) {
        self.clients.remove(&conn);
    }

    pub(crate) fn handle_request(
        &mut self,
        server: &mut Server,
        conn: ConnId,
        bytes: &[u8],
    ) -> Result<(), BadRequest> {
        let request = Request::decode(bytes)?;
        // Work on a copy of the client's state, which is stored at the end. A new client uses model
        // 0 and tracks nothing.
        let mut client = self.clients.get(&conn).copied().unwrap_or_default();
        match request {
            Request::GetQuorate => {
                let reply = WordReply::new(reply_id::GET_QUORATE, CS_OK, self.quorate.into());
                server.reply(conn, reply.as_bytes());
            }
            Request::GetType => {
                let reply = WordReply::new(reply_id::GET_TYPE, CS_OK, QUORUM_SET);
                server.reply(conn, reply.as_bytes());
            }
            Request::ModelGetType { model } => {
                // With this request, the client also chooses its model.
                let error = if model > 1 {
                    CS_ERR_INVALID_PARAM
                } else {
                    client.model = model;
                    CS_OK
                };
                let reply = WordReply::new(reply_id::MODEL_GET_TYPE, error, QUORUM_SET);
                server.reply(conn, reply.as_bytes());
            }
            Request::TrackStart { flags } => {
                // Send the current state first, even if the request then fails.
                if flags & TRACK_NOW != 0 {
                    self.notify_members(server, conn, client, &[], &[]);
                    self.notify_quorum(server, conn, client);
                }
                // Subscribing to changes a second time is an error.
                let changes = flags & TRACK_CHANGES != 0;
                let error = if changes && client.tracking {
                    CS_ERR_EXIST
                } else {
                    CS_OK
                };
                client.tracking |= changes;
                server.reply(conn, status(reply_id::TRACK_START, error));
            }
            Request::TrackStop => {
                client.tracking = false;
                // Succeeds without trackstart as well (observed on corosync 3.1.7).
                server.reply(conn, status(reply_id::TRACK_STOP, CS_OK));
            }
        }
        self.clients.insert(conn, client);
        Ok(())
    }

    /// Returns the clients that track changes, in the order in which corosync notifies them.
    fn trackers(&self) -> impl Iterator<Item = (ConnId, QuorumClient)> {
        let newest_first = self.clients.iter().rev();
        let all = newest_first.map(|(conn, client)| (*conn, *client));
        all.filter(|(_, client)| client.tracking)
    }

    /// Notifies tracking clients of a new ring. `stayed` lists the members that come directly from
    /// this node's previous ring, which corosync calls the transitional ring.
    pub(crate) fn synchronized(
        &mut self,
        server: &mut Server,
        ring: engine::RingId,
        members: &[NodeId],
        stayed: &[u32],
    ) {
        let members = members.iter().map(|node| node.0).collect();
        self.synchronized_ring = ring_id(ring);
        let before = std::mem::replace(&mut self.synchronized_members, members);
        // A node outside the transitional ring has left, and has also joined if it is a member
        // again.
        let has_stayed = |node: &u32| stayed.contains(node) && before.contains(node);
        let others =
            |list: &[u32]| Vec::from_iter(list.iter().copied().filter(|node| !has_stayed(node)));
        let (joined, left) = (others(&self.synchronized_members), others(&before));
        for (conn, client) in self.trackers() {
            self.notify_members(server, conn, client, &joined, &left);
        }
    }

    /// Stores votequorum's decision whether the `members` of a ring are quorate, and notifies the
    /// clients that track changes.
    pub(crate) fn update(
        &mut self,
        server: &mut Server,
        ring: engine::RingId,
        members: &[NodeId],
        quorate: bool,
    ) {
        self.ring = ring_id(ring);
        self.quorate = quorate;
        self.members = members.iter().map(|node| node.0).collect();
        for (conn, client) in self.trackers() {
            self.notify_quorum(server, conn, client);
        }
    }

    fn notify_members(
        &self,
        server: &mut Server,
        conn: ConnId,
        client: QuorumClient,
        joined: &[u32],
        left: &[u32],
    ) {
        if client.model == 1 {
            let event = Event::NodeList {
                ring: self.synchronized_ring,
                members: &self.synchronized_members,
                joined,
                left,
            };
            server.event(conn, event.encode());
        }
    }

    /// Tells a client whether the node is quorate, in the event format of the client's model.
    fn notify_quorum(&self, server: &mut Server, conn: ConnId, client: QuorumClient) {
        let event = match client.model {
            0 => Event::Notification {
                quorate: self.quorate,
                ring_seq: self.ring.seq,
                members: &mut self.members.clone(),
            },
            _ => Event::Quorum {
                quorate: self.quorate,
                ring: self.ring,
                members: &self.members,
            },
        };
        server.event(conn, event.encode());
    }
}
