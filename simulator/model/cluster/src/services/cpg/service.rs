//! The cpg service of one node: its clients, and the delivery of messages.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_engine::ClientId;
use quorate_proto::cpg::{Event, RingId, fragment_kind as kind};

use super::iteration::Iterators;
use super::membership::reason;
use super::{Content, CpgMessage, CpgOutbox};

/// A group's name.
pub(super) type GroupName = Arc<[u8]>;

/// A member of a group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct GroupMember {
    pub(super) node: u32,
    pub(super) pid: u32,
    pub(super) group: GroupName,
}

/// A connection can join one group, once.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum JoinState {
    /// It has not called `cpg_join`.
    #[default]
    Unjoined,
    /// Its join message has not been delivered.
    Joining,
    Joined,
    /// It has called `cpg_leave`. Final: corosync never returns to the first state, and continues
    /// to send it the group's events.
    Leaving,
}

/// Progress of a fragmented message, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Fragments {
    total: u32,
    sent: u32,
}

#[derive(Clone, Debug, Default)]
pub(super) struct CpgClient {
    pub(super) state: JoinState,
    pub(super) group: GroupName,
    pub(super) pid: u32,
    /// `CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF` was set, and the event was sent.
    pub(super) initial_ring_requested: bool,
    pub(super) initial_ring_sent: bool,
    /// It has called `cpg_finalize` and receives no more events.
    pub(super) finalized: bool,
    /// Number of membership changes: a fragmented message must not span one.
    pub(super) changes: u64,
    pub(super) changes_at_first_fragment: u64,
    fragments: Fragments,
    pub(super) iterators: Iterators,
}

impl CpgClient {
    /// Whether it receives the events of this group.
    pub(super) fn receives(&self, group: &[u8]) -> bool {
        !self.finalized
            && matches!(self.state, JoinState::Joined | JoinState::Leaving)
            && *self.group == *group
    }

    /// Accepts a fragment if it continues the message and stays within its size.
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

#[derive(Clone, Debug, Default)]
pub(crate) struct CpgService {
    pub(super) id: u32,
    pub(super) clients: BTreeMap<ClientId, CpgClient>,
    /// Members of all groups, ascending by node and process id.
    pub(super) processes: Vec<GroupMember>,
    /// The latest ring, synchronized or not, and its members.
    pub(super) ring: RingId,
    pub(super) members: Vec<u32>,
    /// Members of the latest synchronized ring.
    pub(super) synced_members: Vec<u32>,
    /// Those of them that left.
    pub(super) lost: Vec<u32>,
    /// Processes that the nodes have multicast during this synchronization.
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

    /// A connection has ended, which counts as the end of the process. As in corosync, the
    /// process stays a member until its node leaves if the group's name is empty, or if it called
    /// `cpg_leave` with another group's name.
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

    /// A stopping corosync closes its connections first: the processes leave before their node.
    pub(crate) fn disconnect_all(&mut self, outbox: &mut CpgOutbox) {
        for client in self.clients.keys().rev().copied().collect::<Vec<_>>() {
            self.disconnect(client, outbox);
        }
    }

    /// A ring has formed. `stayed` are the members that come from the same ring as this node.
    pub(crate) fn ring_changed(&mut self, ring: RingId, members: &[u32], stayed: &[u32]) {
        self.ring = ring;
        self.members = members.to_vec();
        self.listed.clear();
        let lost = self.synced_members.iter().copied();
        self.lost = lost.filter(|node| !stayed.contains(node)).collect();
    }

    /// Handles a message that has been delivered.
    pub(crate) fn deliver(&mut self, from: u32, message: &CpgMessage, outbox: &mut CpgOutbox) {
        let CpgMessage {
            group,
            pid,
            content,
        } = message;
        let (nodeid, pid) = (from, *pid);
        match content {
            Content::Join => self.add_process(from, pid, group, outbox),
            Content::Leave { reason } => self.remove_process(from, pid, group, *reason, outbox),
            Content::Process { ring } => {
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

    /// Sends a message to the group's local members, unless the sending node has no member in it.
    fn deliver_to_group(&self, from: u32, group: &[u8], event: &Event<'_>, outbox: &mut CpgOutbox) {
        if self.has_member(from, group) {
            outbox.notify(&self.receivers(group), event);
        }
    }

    fn has_member(&self, node: u32, group: &[u8]) -> bool {
        let mut processes = self.processes.iter();
        processes.any(|process| process.node == node && *process.group == *group)
    }

    /// Local clients that receive the group's events, the newest connection first, as in corosync.
    pub(super) fn receivers(&self, group: &[u8]) -> Vec<ClientId> {
        let clients = self.clients.iter().rev();
        let receivers = clients.filter(|(_, client)| client.receives(group));
        receivers.map(|(id, _)| *id).collect()
    }
}
