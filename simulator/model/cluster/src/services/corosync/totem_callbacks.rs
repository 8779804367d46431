//! Implements the calls that totem makes into a node's services: the steps of a new ring's
//! synchronization, and the delivery of messages.
//!
//! The steps are named as in corosync's `sync.c`. A new ring begins with `sync_init`. Then each
//! [`Phase`] has a `sync_process`, in which the node sends its state and then a *barrier*, and a
//! `sync_activate` once all members have sent their barriers.

use std::sync::Arc;

use quorate_engine::{Engine, Input, NodeId, RingId};
use quorate_scenario::log::LogEvent;

use super::Corosync;
use crate::node::Node;
use crate::services::cpg::CpgService;
use crate::services::message::{Phase, Refusal, TotemMessage};
use crate::services::output::OutputKind;
use crate::services::ring_id;
use crate::services::state::Exit;
use crate::synchrony::{self, Checker};

impl Corosync<'_> {
    pub(crate) fn multicast(&mut self, message: TotemMessage) {
        self.outbox.to_totem.push((self.node, message));
    }

    /// Tells the services that the node has entered a new ring, and begins the synchronization.
    /// `stayed` lists the members that come from the same ring as this node.
    pub(crate) fn sync_init(&mut self, ring: RingId, members: &[NodeId], stayed: Vec<u32>) {
        self.publish(OutputKind::RingInstalled {
            members: members.to_vec(),
            stayed: stayed.clone(),
        });
        self.state.process.owes_barrier = false;
        let engine = self.state.process.engine.as_ref();
        if engine.is_some_and(Engine::is_syncing) {
            self.handle(Input::SyncAbort);
        }
        let ids: Vec<u32> = members.iter().map(|node| node.0).collect();
        self.with_cpg(|cpg, _| cpg.ring_changed(ring_id(ring), &ids, &stayed));
        self.check(|checker, node| checker.ring(node, ring, &ids, &stayed));
        self.state.progress.membership_changes += 1;
        self.state.process.has_had_ring = !stayed.is_empty();
        let members = members.to_vec();
        self.state.process.node_list = Some(OutputKind::NodeList {
            ring,
            members: members.clone(),
            stayed,
        });
        self.handle(Input::SyncInit { ring, members });
        self.sync_process(Phase::ServiceLists);
    }

    /// Multicasts this node's state for `phase`, followed by its barrier.
    pub(crate) fn sync_process(&mut self, phase: Phase) {
        match phase {
            Phase::ServiceLists => {
                self.state.process.sent_config_version = 0;
                self.state.process.highest_config_version = 0;
                self.send_config_version();
            }
            Phase::Cpg => {
                let cpg = self.state.process.cpg.iter();
                for message in Vec::from_iter(cpg.flat_map(CpgService::own_processes)) {
                    self.multicast(TotemMessage::CpgSync(message));
                }
            }
            // votequorum sends its barrier later, because it may first wait for its quorum device.
            Phase::VoteQuorum => return self.handle(Input::SyncProcess),
        }
        self.multicast(TotemMessage::Barrier);
    }

    /// Completes one `phase`: the service applies the members' state, and cpg and votequorum notify
    /// their clients.
    pub(crate) fn sync_activate(&mut self, phase: Phase) {
        self.state.progress.sync_phases += 1;
        match phase {
            Phase::ServiceLists => self.compare_config_versions(),
            Phase::Cpg => {
                self.with_cpg(CpgService::sync_activated);
                // The quorum service synchronizes between cpg and votequorum, but has no simulated
                // phase, so its node list is reported here.
                if let Some(node_list) = self.state.process.node_list.take() {
                    self.publish(node_list);
                }
                self.state.process.owes_barrier = true;
            }
            Phase::VoteQuorum => self.handle(Input::SyncActivate),
        }
    }

    /// Passes each delivered message, given with its sender, to the service that it is meant for.
    pub(crate) fn deliver<'m>(&mut self, messages: impl Iterator<Item = (Node, &'m TotemMessage)>) {
        let mut messages = messages.peekable();
        while let Some((from, message)) = messages.next() {
            match message {
                TotemMessage::VoteQuorum(first) => {
                    // Most of votequorum's messages have no effect, and a batch of consecutive
                    // messages is much faster than single calls. `more` takes messages only as the
                    // engine asks for them, so the rest stay for the outer loop.
                    let more = std::iter::from_fn(|| match *messages.peek()? {
                        (from, TotemMessage::VoteQuorum(next)) => {
                            messages.next().and(Some((from.id(), next)))
                        }
                        _ => None,
                    });
                    let batch = std::iter::once((from.id(), first)).chain(more);
                    let engine = self.state.process.engine.as_mut();
                    let effects = engine.map(|engine| engine.deliver_until_effect(batch));
                    for effect in effects.into_iter().flatten() {
                        self.apply(effect);
                    }
                }
                TotemMessage::Cpg(message, number) => {
                    self.check(|checker, node| checker.message(node, from.id().0, *number));
                    self.state.progress.deliveries += 1;
                    self.with_cpg(|cpg, outbox| {
                        outbox.delivers = message.is_data().then_some((from.id().0, *number));
                        cpg.deliver(from.id().0, message, outbox);
                    });
                }
                TotemMessage::CpgOvertakingLeave(message) => {
                    self.state.progress.deliveries += 1;
                    self.with_cpg(|cpg, outbox| cpg.deliver(from.id().0, message, outbox));
                }
                TotemMessage::CpgSync(message) => {
                    self.with_cpg(|cpg, outbox| cpg.deliver(from.id().0, message, outbox));
                }
                TotemMessage::ConfigVersion(version) => self.on_config_version(from, *version),
                TotemMessage::Reload { number, refusal } => {
                    self.reload(from, *number, refusal.as_ref())
                }
                TotemMessage::Kill { node, reason } if *node == self.node.id() => {
                    self.log("notice", format!("Killed by node {} : {reason}", from.id()));
                    self.outbox.exits.push((self.node, Exit::Killed));
                }
                TotemMessage::Kill { .. } | TotemMessage::Barrier => {}
                TotemMessage::ShutDown => {
                    let text = format!("Node {} was shut down by sysadmin", from.id());
                    self.log("notice", text);
                    if from == self.node {
                        self.outbox.exits.push((from, Exit::Clean));
                    }
                }
            }
        }
    }

    /// Reports a ring or a message to the `Checker` of virtual synchrony. The closure makes the
    /// report, and gets this node's id. The first violation is stored and turns the checker off,
    /// because all further violations would be its consequences.
    fn check(&mut self, check: impl FnOnce(&mut Checker, u32) -> Result<(), synchrony::Error>) {
        let node = self.node.id().0;
        if let Some(Err(error)) = self.checker.as_mut().map(|checker| check(checker, node)) {
            self.outbox.violation = Some(error);
            *self.checker = None;
        }
    }

    /// Reloads corosync.conf, as the node `from` has requested. `number` identifies that request in
    /// the output `Reloaded`, and `refusal` is given if the file is invalid. A node also refuses a
    /// file in which the address of a node has changed.
    fn reload(&mut self, from: Node, number: u64, refusal: Option<&Refusal>) {
        let text = format!("Config reload requested by node {}", from.id());
        self.log("notice", text);
        // Refuse the file if it changes a node's address. A refusal in the request takes
        // precedence.
        let (running, file) = (&self.state.config.config, &self.file.config);
        let has_moved = |node: &NodeId| running.moved_links(file, *node) != 0;
        let moved_node = self.file.ids.iter().copied().find(has_moved);
        let moved = moved_node.map(|node| Refusal {
            error: format!("the address of node {node} has changed, which requires a restart"),
            keys: Some(Arc::clone(&self.file.keys)),
        });
        let refusal = refusal.or(moved.as_ref());
        let mut is_readable = true;
        if let Some(Refusal { error, keys }) = refusal {
            self.log("error", format!("Unable to reload config file: {error}"));
            // As in corosync 3.1.7, even a refused reload removes the keys that the file lacks.
            match keys {
                Some(file) => self.state.config.keys = Arc::new(self.state.config.keys.kept(file)),
                None => is_readable = false,
            }
        } else {
            // Adopt the file. Keys that can't change at runtime keep their values, and are logged.
            self.record(LogEvent::Reload);
            let (keys, refused) = self.state.config.keys.reloaded(&self.file.keys);
            for key in refused {
                let text = format!(
                    "Modified entry '{key}' in corosync.conf cannot be changed at run-time"
                );
                self.log("notice", text);
            }
            self.state.config.reload(self.file, keys);
        }
        // Report the outcome in either case, so that the requesting client gets its reply.
        self.publish(OutputKind::Reloaded {
            number,
            keys: is_readable.then(|| Arc::clone(&self.state.config.keys)),
            accepted: refusal.is_none(),
        });
        // Pass an accepted file on to votequorum, the other members, the quorum device and the
        // network.
        if refusal.is_none() {
            self.handle(Input::Reload(Box::new(self.state.config.quorum())));
            self.send_config_version();
            self.outbox.reconfigured.push(self.node);
            self.outbox.reloaded_by = Some(from);
        }
    }
}
