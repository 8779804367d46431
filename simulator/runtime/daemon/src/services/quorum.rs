//! The quorum service of one node (libquorum).

use std::collections::BTreeMap;

use quorate_engine::{self as engine, NodeId};
use quorate_ipc::server::{ConnId, Server};
use quorate_proto::CsError::*;
use quorate_proto::quorum::{Event, Request, RingId, reply_id};
use quorate_proto::{BadRequest, WordReply, status};
use zerocopy::IntoBytes;

use quorate_cluster::ring_id;

/// `QUORUM_SET`: a quorum provider (votequorum) is configured.
const QUORUM_SET: u32 = 1;
/// `CS_TRACK_CURRENT` or `CS_TRACK_CHANGES`: notify of the current state.
const TRACK_NOW: u32 = 1 | 2;
/// `CS_TRACK_CHANGES` or `CS_TRACK_CHANGES_ONLY`: notify of changes.
const TRACK_CHANGES: u32 = 2 | 4;

/// The quorum service of one node.
#[derive(Debug, Default)]
pub(crate) struct Quorum {
    quorate: bool,
    /// The ring and the members of votequorum's last decision, and of this service's last synchronization.
    ring: RingId,
    members: Vec<u32>,
    node_list: (RingId, Vec<u32>),
    /// corosync notifies the newest first.
    clients: BTreeMap<ConnId, Client>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Client {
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
                if flags & TRACK_NOW != 0 {
                    self.notify_members(server, conn, client, &[], &[]);
                    self.notify_quorum(server, conn, client);
                }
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

    fn trackers(&self) -> impl Iterator<Item = (ConnId, Client)> {
        let all = self
            .clients
            .iter()
            .rev()
            .map(|(conn, client)| (*conn, *client));
        all.filter(|(_, client)| client.tracking)
    }

    /// Notifies tracking clients of a new ring.
    pub(crate) fn synchronized(
        &mut self,
        server: &mut Server,
        ring: engine::RingId,
        members: &[NodeId],
        stayed: &[u32],
    ) {
        let members = members.iter().map(|node| node.0).collect();
        let (_, before) = std::mem::replace(&mut self.node_list, (ring_id(ring), members));
        // A node outside the transitional ring has left, and has joined if it is a member again.
        let has_stayed = |node: &u32| stayed.contains(node) && before.contains(node);
        let others =
            |list: &[u32]| Vec::from_iter(list.iter().copied().filter(|node| !has_stayed(node)));
        let (joined, left) = (others(&self.node_list.1), others(&before));
        for (conn, client) in self.trackers() {
            self.notify_members(server, conn, client, &joined, &left);
        }
    }

    /// Applies votequorum's decision and notifies tracking clients.
    pub(crate) fn update(
        &mut self,
        server: &mut Server,
        ring: engine::RingId,
        members: &[NodeId],
        quorate: bool,
    ) {
        (self.ring, self.quorate) = (ring_id(ring), quorate);
        self.members = members.iter().map(|node| node.0).collect();
        for (conn, client) in self.trackers() {
            self.notify_quorum(server, conn, client);
        }
    }

    fn notify_members(
        &self,
        server: &mut Server,
        conn: ConnId,
        client: Client,
        joined: &[u32],
        left: &[u32],
    ) {
        if client.model == 1 {
            let event = Event::NodeList {
                ring: self.node_list.0,
                members: &self.node_list.1,
                joined,
                left,
            };
            server.event(conn, event.encode());
        }
    }

    fn notify_quorum(&self, server: &mut Server, conn: ConnId, client: Client) {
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
