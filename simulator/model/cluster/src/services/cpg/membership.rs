//! Changes the members of cpg's groups, and tells the local clients of each change.
//!
//! A process joins or leaves by a message of its own, or together with its node when a new ring has
//! synchronized. The order of the events follows corosync's `cpg.c`, because clients can observe
//! it.

use std::collections::BTreeMap;

use quorate_proto::cpg::{Address, Event, MEMBERS_MAX};
use quorate_scenario::log::KeptUntil;

use super::service::{CpgClient, CpgService, GroupMember, GroupName, JoinState};
use super::{Content, CpgMessage, CpgOutbox, reason};

/// The processes that have joined or left in one membership change, by the name of their group.
type Changes = BTreeMap<GroupName, Vec<Address>>;

impl CpgService {
    /// Handles a delivered join: adds the process to `group`, and notifies the group's local
    /// clients. Does nothing if the process is a member already.
    pub(super) fn on_join(&mut self, node: u32, pid: u32, group: &[u8], outbox: &mut CpgOutbox) {
        if self.add(node, pid, group) {
            let joined = [Address::new(node, pid, reason::JOIN)];
            self.notify_change(group, &joined, &[], outbox);
        }
    }

    /// Handles a delivered leave: removes the process from `group`, and notifies the group's local
    /// clients. As in corosync, they are notified even if the process was not a member.
    pub(super) fn on_leave(
        &mut self,
        node: u32,
        pid: u32,
        group: &[u8],
        reason: u32,
        outbox: &mut CpgOutbox,
    ) {
        let left = [Address::new(node, pid, reason)];
        self.notify_change(group, &[], &left, outbox);
        let is_it = |process: &GroupMember| {
            process.node == node && process.pid == pid && *process.group == *group
        };
        // If the end of a process arrives before its join, the join will add a dead member.
        let has_overtaken_join =
            reason == reason::PROCESS_DOWN && !self.processes.iter().any(is_it);
        if node == self.id && has_overtaken_join {
            outbox.dead_members.push((group.into(), KeptUntil::Restart));
        }
        self.processes.retain(|process| !is_it(process));
    }

    /// Returns the messages by which this node lists its own processes while a new ring
    /// synchronizes.
    pub(crate) fn own_processes(&self) -> impl Iterator<Item = CpgMessage> {
        let own = self.processes.iter().filter(|other| other.node == self.id);
        own.map(|process| CpgMessage {
            group: GroupName::clone(&process.group),
            pid: process.pid,
            content: Content::Process {
                ring: self.ring.seq,
            },
        })
    }

    /// Updates the members of all groups, once every node of a new ring has listed its processes.
    /// Removes the processes that are gone, adds those of nodes that have joined, and notifies the
    /// clients.
    pub(crate) fn sync_activated(&mut self, outbox: &mut CpgOutbox) {
        self.synced_members = self.members.clone();
        self.remove_lost_nodes(outbox);
        let (own, listed): (Vec<_>, Vec<_>) = std::mem::take(&mut self.listed)
            .into_iter()
            .partition(|process| process.node == self.id);
        // A local process that has ended since it was listed stays a member on the other nodes.
        for process in own {
            if self.members.len() > 1 && !self.processes.contains(&process) {
                outbox
                    .dead_members
                    .push((process.group, KeptUntil::NextRing));
            }
        }
        self.add_new_nodes(&listed, outbox);
        self.remove_missing_processes(&listed, outbox);
        self.send_rings(outbox);
    }

    /// Removes the processes of the nodes that have left the ring. Each affected group gets one
    /// event, in the order of the groups' names.
    fn remove_lost_nodes(&mut self, outbox: &mut CpgOutbox) {
        let mut changes = Changes::new();
        let lost = std::mem::take(&mut self.lost);
        self.processes.retain(|process| {
            let stays = !lost.contains(&process.node);
            if !stays {
                let address = Address::new(process.node, process.pid, reason::NODE_DOWN);
                let group = GroupName::clone(&process.group);
                changes.entry(group).or_default().push(address);
            }
            stays
        });
        for (group, left) in changes {
            self.notify_change(&group, &[], &left, outbox);
        }
    }

    /// Adds the processes that other nodes have `listed`, unless they are members already, and
    /// notifies their groups. As in corosync, the list is read in reverse order.
    fn add_new_nodes(&mut self, listed: &[GroupMember], outbox: &mut CpgOutbox) {
        let mut changes = Changes::new();
        for process in listed.iter().rev() {
            if self.add(process.node, process.pid, &process.group) {
                let address = Address::new(process.node, process.pid, reason::NODE_UP);
                let group = GroupName::clone(&process.group);
                changes.entry(group).or_default().push(address);
            }
        }
        for (group, joined) in changes {
            self.notify_change(&group, &joined, &[], outbox);
        }
    }

    /// Removes the processes that their nodes have not `listed`, because they have ended meanwhile.
    fn remove_missing_processes(&mut self, listed: &[GroupMember], outbox: &mut CpgOutbox) {
        let missing = |process: &&GroupMember| process.node != self.id && !listed.contains(process);
        let missing: Vec<_> = self.processes.iter().filter(missing).cloned().collect();
        for GroupMember { node, pid, group } in missing {
            self.on_leave(node, pid, &group, reason::PROCESS_DOWN, outbox);
        }
    }

    /// Inserts a process into the sorted list of members. Returns false if the process is already a
    /// member of the group.
    fn add(&mut self, node: u32, pid: u32, group: &[u8]) -> bool {
        let same = |process: &GroupMember| (process.node, process.pid) == (node, pid);
        let mut processes = self.processes.iter();
        if processes.any(|process| same(process) && *process.group == *group) {
            return false;
        }
        let at = |process: &GroupMember| (process.node, process.pid) <= (node, pid);
        let at = self.processes.partition_point(at);
        let group = self.shared_name(group);
        self.processes.insert(at, GroupMember { node, pid, group });
        true
    }

    /// Returns the name of `group` for a new member. To save memory, the members of a group share
    /// one copy of its name.
    fn shared_name(&self, group: &[u8]) -> GroupName {
        let known = self.processes.iter().find(|known| *known.group == *group);
        known.map_or_else(|| group.into(), |known| GroupName::clone(&known.group))
    }

    /// Sends a membership change of a group to the local clients in that group.
    fn notify_change(
        &mut self,
        group: &[u8],
        joined: &[Address],
        left: &[Address],
        outbox: &mut CpgOutbox,
    ) {
        // A local client that has joined becomes a member first, so that it receives its own join.
        for joined in joined.iter().filter(|who| who.nodeid.get() == self.id) {
            let mut clients = self.clients.values_mut();
            let is_it = |client: &&mut CpgClient| {
                client.pid == joined.pid.get() && *client.group == *group && !client.finalized
            };
            // At most one client matches, because a process joins a group through one connection.
            if let Some(client) = clients.find(is_it) {
                client.state = JoinState::Joined;
            }
        }
        if !joined.is_empty() && self.members_of(group, left).len() > MEMBERS_MAX {
            outbox.oversized_groups.push(group.to_vec());
        }
        let receivers = self.receivers(group);
        if !receivers.is_empty() {
            for client in &receivers {
                if let Some(client) = self.clients.get_mut(client) {
                    client.changes += 1;
                }
            }
            let event = Event::Confchg {
                group,
                members: &self.members_of(group, left),
                left,
                joined,
            };
            outbox.notify(&receivers, &event);
        }
        self.send_initial_rings(outbox);
    }

    /// Returns a group's members without the processes in `left`, which are just leaving.
    pub(super) fn members_of(&self, group: &[u8], left: &[Address]) -> Vec<Address> {
        let processes = self.processes.iter();
        let group = processes.filter(|process| *process.group == *group);
        // The reason is 0, because these processes are neither joining nor leaving.
        let members = group.map(|process| Address::new(process.node, process.pid, 0));
        let has_left = |member: &Address| {
            let same = |one: &Address| (one.nodeid, one.pid) == (member.nodeid, member.pid);
            left.iter().any(same)
        };
        members.filter(|member| !has_left(member)).collect()
    }

    /// Sends the current ring and its nodes to each client that has joined with
    /// `CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF` and has not received that event yet. corosync does
    /// so with the next membership change of any group.
    fn send_initial_rings(&mut self, outbox: &mut CpgOutbox) {
        let event = Event::TotemConfchg {
            ring: self.ring,
            nodes: &self.synced_members,
        };
        for (id, client) in self.clients.iter_mut().rev() {
            if client.initial_ring_requested && !client.initial_ring_sent && !client.finalized {
                client.initial_ring_sent = true;
                outbox.notify(&[*id], &event);
            }
        }
    }

    /// Tells all local clients of a new ring, for their `cpg_totem_confchg_fn` callback. The newest
    /// connection is told first.
    fn send_rings(&self, outbox: &mut CpgOutbox) {
        let clients = self.clients.iter().rev();
        let open = clients.filter(|(_, client)| !client.finalized);
        let event = Event::TotemConfchg {
            ring: self.ring,
            nodes: &self.synced_members,
        };
        outbox.notify(&Vec::from_iter(open.map(|(id, _)| *id)), &event);
    }
}
