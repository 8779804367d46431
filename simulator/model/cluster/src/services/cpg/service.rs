//! Holds the state of cpg on one node, and handles connections, new rings and delivered messages.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_engine::ClientId;
use quorate_proto::cpg::{Event, RingId, fragment_kind as kind};

use super::iteration::Iterators;
use super::{Content, CpgMessage, CpgOutbox, reason};

/// The name of a cpg group, which may contain any bytes.
pub(super) type GroupName = Arc<[u8]>;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct GroupMember {
    pub(super) node: u32,
    pub(super) pid: u32,
    pub(super) group: GroupName,
}

/// How far a connection to cpg has got in joining and leaving its group. A connection can join only
/// one group, and only once.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum JoinState {
    #[default]
    Unjoined,
    /// The client has called `cpg_join`, but its join message has not been delivered yet.
    Joining,
    Joined,
    /// The client has called `cpg_leave`. Its connection stays in this state until it closes, and
    /// never returns to `Unjoined`. As in corosync, it still receives the group's events.
    Leaving,
}

/// The progress of a large message that a client sends in fragments, in bytes. It serves to reject
/// fragments that exceed the announced size.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Fragments {
    total: u32,
    sent: u32,
}

/// The state of one connection to a node's cpg service.
#[derive(Clone, Debug, Default)]
pub(super) struct CpgClient {
    pub(super) state: JoinState,
    pub(super) group: GroupName,
    pub(super) pid: u32,
    /// Whether the client has joined with `CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF`, which asks for
    /// an event with the current ring.
    pub(super) initial_ring_requested: bool,
    pub(super) initial_ring_sent: bool,
    /// Whether the client has called `cpg_finalize`, after which it receives no more events.
    pub(super) finalized: bool,
    /// How many changes of its group's membership this client has been sent. If the count rises
    /// while the client sends a large message in fragments, the next fragment fails with
    /// `CS_ERR_INTERRUPT`.
    pub(super) changes: u64,
    pub(super) changes_at_first_fragment: u64,
    fragments: Fragments,
    pub(super) iterators: Iterators,
}

impl CpgClient {
    pub(super) fn receives(&self, group: &[u8]) -> bool {
        !self.finalized
            && matches!(self.state, JoinState::Joined | JoinState::Leaving)
            && *self.group == *group
    }

    /// Counts a fragment of `len` bytes. Returns false if the fragment neither begins nor continues
    /// a message of `total` bytes, or would exceed that size.
    pub(super) fn accept_fragment(&mut self, fragment_kind: u32, total: u32, len: usize) -> bool {
        let before = match fragment_kind {
            kind::FIRST => Fragments { total, sent: 0 },
            kind::CONTINUED | kind::LAST => self.fragments,
            _ => return false,
        };
        let sent = u32::try_from(len)
            .ok()
            .and_then(|len| before.sent.checked_add(len));
        let Some(sent) = sent.filter(|sent| before.total == total && *sent <= total) else {
            return false;
        };
        self.fragments = match fragment_kind {
            kind::LAST => Fragments::default(),
            _ => Fragments { total, sent },
        };
        true
    }
}

/// The cpg service of one node: its clients, and its copy of the members of all groups.
#[derive(Clone, Debug, Default)]
pub(crate) struct CpgService {
    /// The id of this node.
    pub(super) id: u32,
    pub(super) clients: BTreeMap<ClientId, CpgClient>,
    /// The members of all groups on all nodes, in ascending order of node id and process id.
    pub(super) processes: Vec<GroupMember>,
    /// The node's latest ring, which may still be synchronizing.
    pub(super) ring: RingId,
    /// The nodes of `ring`.
    pub(super) members: Vec<u32>,
    /// The nodes of the last ring for which cpg has synchronized.
    pub(super) synced_members: Vec<u32>,
    /// The nodes that have left or restarted since cpg last synchronized: those of `synced_members`
    /// that have not come into the latest ring together with this node. Their processes are removed
    /// from all groups when that ring has synchronized.
    pub(super) lost: Vec<u32>,
    /// The processes that the nodes have listed so far during the synchronization of `ring`. They
    /// are applied to `processes` once all nodes have sent their lists.
    pub(super) listed: Vec<GroupMember>,
}

impl CpgService {
    pub(crate) fn new(id: u32) -> Self {
        CpgService {
            id,
            ring: RingId { nodeid: id, seq: 0 },
            ..CpgService::default()
        }
    }

    pub(crate) fn connect(&mut self, client: ClientId) {
        self.clients.insert(client, CpgClient::default());
    }

    /// Removes a client whose connection has closed, and multicasts a leave for its process.
    ///
    /// As in corosync, no leave is sent if the group's name is empty, or if the client has called
    /// `cpg_leave`. So a process stays a member until its node leaves if the name is empty, or if
    /// its `cpg_leave` named another group.
    pub(crate) fn disconnect(&mut self, client: ClientId, outbox: &mut CpgOutbox) {
        let Some(client) = self.clients.remove(&client) else {
            return;
        };
        let in_group = matches!(client.state, JoinState::Joining | JoinState::Joined);
        if in_group && !client.group.is_empty() {
            let reason = reason::PROCESS_DOWN;
            outbox.multicast(&client.group, client.pid, Content::Leave { reason });
        }
    }

    /// Closes all connections, the newest first. A stopping corosync does this first, so its
    /// processes leave their groups before the node leaves the ring.
    pub(crate) fn disconnect_all(&mut self, outbox: &mut CpgOutbox) {
        for client in self.clients.keys().rev().copied().collect::<Vec<_>>() {
            self.disconnect(client, outbox);
        }
    }

    /// Records that the node has entered a new ring. `stayed` lists the members that come from the
    /// same ring as this node. The groups change only when the ring has synchronized.
    pub(crate) fn ring_changed(&mut self, ring: RingId, members: &[u32], stayed: &[u32]) {
        self.ring = ring;
        self.members = members.to_vec();
        self.listed.clear();
        let lost = self.synced_members.iter().copied();
        self.lost = lost.filter(|node| !stayed.contains(node)).collect();
    }

    /// Handles a cpg message that totem has delivered from the node `from`.
    pub(crate) fn deliver(&mut self, from: u32, message: &CpgMessage, outbox: &mut CpgOutbox) {
        let CpgMessage {
            group,
            pid,
            content,
        } = message;
        let (nodeid, pid) = (from, *pid);
        match content {
            Content::Join => self.on_join(from, pid, group, outbox),
            Content::Leave { reason } => self.on_leave(from, pid, group, *reason, outbox),
            // The listed processes are applied together, once all nodes have sent their lists.
            Content::Process { ring } => {
                // Ignore a list that is left over from an earlier ring.
                if *ring == self.ring.seq {
                    let (node, group) = (from, GroupName::clone(group));
                    self.listed.push(GroupMember { node, pid, group });
                }
            }
            Content::Data(data) => {
                let event = Event::Deliver {
                    group,
                    nodeid,
                    pid,
                    data,
                };
                self.deliver_to_group(from, group, &event, outbox);
            }
            // Each fragment is passed on by itself, and the client's library reassembles them.
            Content::Fragment { total, kind, data } => {
                let event = Event::PartialDeliver {
                    group,
                    total: *total,
                    nodeid,
                    pid,
                    kind: *kind,
                    data,
                };
                self.deliver_to_group(from, group, &event, outbox);
            }
        }
    }

    /// Delivers a program's multicast to the local clients in `group`. Drops it if no process of
    /// the sending node `from` is a member of that group.
    fn deliver_to_group(&self, from: u32, group: &[u8], event: &Event<'_>, outbox: &mut CpgOutbox) {
        if self.has_member(from, group) {
            outbox.notify(&self.receivers(group), event);
        }
    }

    fn has_member(&self, node: u32, group: &[u8]) -> bool {
        let mut processes = self.processes.iter();
        processes.any(|process| process.node == node && *process.group == *group)
    }

    /// Returns the local clients that receive a group's events. As in corosync, the newest
    /// connection comes first.
    pub(super) fn receivers(&self, group: &[u8]) -> Vec<ClientId> {
        let clients = self.clients.iter().rev();
        let receivers = clients.filter(|(_, client)| client.receives(group));
        receivers.map(|(id, _)| *id).collect()
    }
}
