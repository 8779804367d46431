//! What the daemons need to serve clients: connections, requests, outputs, timers and faults.

use std::time::Duration;

use quorate_conf::NodeConfig;
use quorate_engine::{ClientId, Input, NodeId, Request};
use quorate_ipc::Service;
use quorate_proto::cpg;
use quorate_scenario::fault::Fault;
use quorate_scenario::log::LogEvent;
use quorate_scenario::{ClusterEvent, Operation, ProgramAction, Target};

use super::{Cluster, OperationError, Output};
use crate::delivery::Counters;
use crate::fault::Faults;
use crate::log_text;
use crate::node::Node;
use crate::services::Progress;
use crate::services::cpg::CpgReply;
use crate::event_queue::Event;

/// What the owner of a cluster has asked for, or has not taken yet.
#[derive(Clone, Debug, Default)]
pub(super) struct Pending {
    pub(super) new_nodes: Vec<NodeId>,
    pub(super) program_actions: Vec<(Target, ProgramAction)>,
    pub(super) machine_operations: Vec<Operation>,
    /// The number of scheduled [`Event::Wakeup`].
    pub(super) wakeups: usize,
    pub(super) has_tick: bool,
}

impl Cluster {
    /// Connects a client to votequorum on a node.
    ///
    /// # Errors
    ///
    /// If the node is unknown or down.
    pub fn connect(&mut self, node: NodeId) -> Result<ClientId, OperationError> {
        Ok(self.on(self.running(node)?, |corosync| {
            corosync.connect(Service::VoteQuorum)
        }))
    }

    /// Connects a client to cpg on a node. Its events are in the [outputs](Self::take_outputs) if
    /// the node is [subscribed](Self::subscribe).
    ///
    /// # Errors
    ///
    /// If the node is unknown or down.
    pub fn connect_cpg(&mut self, node: NodeId) -> Result<ClientId, OperationError> {
        Ok(self.on(self.running(node)?, |corosync| {
            corosync.connect(Service::Cpg)
        }))
    }

    /// Closes the connection of a client of votequorum or cpg, if it is open.
    pub fn disconnect(&mut self, client: ClientId) {
        if let Some(node) = self.services.node_of(client) {
            self.on(node, |corosync| corosync.disconnect(client));
            self.check_invariants();
        }
    }

    /// Passes a request to votequorum. The reply is in the next [outputs](Self::take_outputs), or
    /// later if it depends on a multicast or the node is paused.
    ///
    /// # Errors
    ///
    /// If the connection is closed.
    pub fn request(&mut self, client: ClientId, request: Request) -> Result<(), OperationError> {
        let node = self.node_of(client)?;
        self.invariants.request(&request);
        let event = LogEvent::Request {
            client: client.0,
            request: log_text::request(&request),
        };
        self.events.record(node, event);
        if !self.with_devices(|devices, cx| devices.defers(client, &request, cx)) {
            self.on(node, |corosync| {
                corosync.handle_when_resumed(Input::Request { client, request })
            });
        }
        self.check_invariants();
        Ok(())
    }

    /// Passes a request to cpg and returns its reply. A multicast message is delivered later.
    ///
    /// # Errors
    ///
    /// If the connection is closed, or the node is paused.
    pub fn request_cpg(
        &mut self,
        client: ClientId,
        request: &cpg::Request<'_>,
    ) -> Result<CpgReply, OperationError> {
        let node = self.active(self.node_of(client)?.id())?;
        let reply = self.on(node, |corosync| {
            corosync.with_cpg(|cpg, outbox| cpg.handle_request(client, request, outbox))
        });
        reply
            .flatten()
            .ok_or(OperationError::UnknownClient(client.0))
    }

    fn node_of(&self, client: ClientId) -> Result<Node, OperationError> {
        let node = self.services.node_of(client);
        node.ok_or(OperationError::UnknownClient(client.0))
    }

    /// Adds the node's state changes to the [outputs](Self::take_outputs): membership, quorum,
    /// keys, start and stop.
    ///
    /// # Errors
    ///
    /// If the node is unknown.
    pub fn subscribe(&mut self, node: NodeId) -> Result<(), OperationError> {
        self.services.subscribe(self.known(node)?);
        Ok(())
    }

    /// Removes and returns the outputs since the last call.
    pub fn take_outputs(&mut self) -> Vec<Output> {
        std::mem::take(&mut self.services.outbox.to_clients)
    }

    /// Removes and returns the nodes that were added since the last call, at first all.
    pub fn take_new_nodes(&mut self) -> Vec<NodeId> {
        std::mem::take(&mut self.pending.new_nodes)
    }

    /// Removes and returns what operations have done to programs, which the caller has to carry out.
    pub fn take_program_actions(&mut self) -> Vec<(Target, ProgramAction)> {
        std::mem::take(&mut self.pending.program_actions)
    }

    pub(crate) fn take_machine_operations(&mut self) -> Vec<Operation> {
        std::mem::take(&mut self.pending.machine_operations)
    }

    pub(crate) fn act_on_machines(&mut self, operation: Operation) {
        self.pending.machine_operations.push(operation);
    }

    pub fn warn(&mut self, node: NodeId, text: String) {
        let level = "warning".into();
        self.record_on(node, LogEvent::Log { level, text });
    }

    pub(crate) fn act_on_programs(&mut self, target: Target, action: ProgramAction) {
        self.pending.program_actions.push((target, action));
    }

    /// The number of votequorum's messages that wait for the token; 0 for an unknown node.
    #[must_use]
    pub fn backlog(&self, node: NodeId) -> usize {
        self.known(node)
            .map_or(0, |node| self.delivery.backlog(node))
    }

    /// Whether the node refuses cpg requests because its ring synchronizes or its send queue is
    /// full.
    #[must_use]
    pub fn is_flow_controlled(&self, node: NodeId) -> bool {
        self.known(node)
            .is_ok_and(|node| self.delivery.is_flow_controlled(node, self.now()))
    }

    pub fn has_full_queue(&self, node: NodeId) -> bool {
        self.known(node)
            .is_ok_and(|node| self.delivery.is_full(node, self.now()))
    }

    /// Lets a node behave for this time as if its send queue were full: it [refuses cpg
    /// requests](Self::is_flow_controlled), and still delivers messages. A stop ends that.
    ///
    /// # Errors
    ///
    /// If the node is unknown or down.
    pub fn flow_control(&mut self, node: NodeId, time: Duration) -> Result<(), OperationError> {
        let (node, until) = (self.running(node)?, self.now() + time);
        let text = format!("flow control refuses multicasts for {time:?}");
        self.events
            .record(node, LogEvent::Fault { client: None, text });
        self.delivery.fill_queue(node, until);
        self.wake_at(until);
        Ok(())
    }

    /// What a node has received so far; nothing if it is unknown.
    #[must_use]
    pub fn progress(&self, node: NodeId) -> Progress {
        let progress = self.known(node).map(|node| self.services.progress(node));
        progress.unwrap_or_default()
    }

    /// Takes note that a program begins a sync or a stall, which a step may wait for.
    pub fn count_program_event(&mut self, node: NodeId, event: ClusterEvent) {
        if let Ok(node) = self.known(node) {
            self.services.count_program_event(node, event);
        }
    }

    /// Starts a timer of a service and returns its number for [`TimerExpired`](super::OutputKind::TimerExpired). A
    /// stopped node loses it; a paused node gets it when it is resumed.
    ///
    /// # Errors
    ///
    /// If the node is unknown or down.
    pub fn start_timer(&mut self, node: NodeId, after: Duration) -> Result<u64, OperationError> {
        Ok(self.on(self.running(node)?, |corosync| corosync.start_timer(after)))
    }

    /// Cancels a timer, if it is running.
    pub fn cancel_timer(&mut self, node: NodeId, number: u64) {
        if let Ok(node) = self.known(node) {
            self.on(node, |corosync| corosync.cancel_timer(number));
        }
    }

    /// Whether an injected fault has applied to any call.
    #[must_use]
    pub fn has_fault_applied(&self) -> bool {
        !self.faults.used.is_empty()
    }

    /// Replaces the injected faults, which apply to clients of
    /// `quorate-daemon`.
    pub fn set_faults(&mut self, faults: Vec<Fault>) {
        self.faults = Faults::new(faults, self.seed);
    }

    /// Switches all faults with this name on or off. Calls are counted from the time of switching
    /// on.
    pub fn switch_fault(&mut self, name: &str, on: bool) {
        let action = if on { "switched on" } else { "switched off" };
        let text = format!("{name}: {action}");
        self.events
            .record(None, LogEvent::Fault { client: None, text });
        self.faults.switch(name, on);
    }

    /// Schedules an event at this time; the cluster is not idle before.
    pub fn wake_at(&mut self, at: Duration) {
        self.pending.wakeups += 1;
        self.events.schedule_at(at, Event::Wakeup);
    }

    /// Schedules an event at this time, unless there is one before. The cluster may be idle before.
    pub fn tick_at(&mut self, at: Duration) {
        if !std::mem::replace(&mut self.pending.has_tick, true) {
            self.events.schedule_at(at, Event::Tick);
        }
    }

    /// Logs an event of a program's connection to a node.
    pub fn record_on(&mut self, node: NodeId, event: LogEvent) {
        self.events.record(self.network.node(node), event);
    }

    pub fn stop_logging_notifications(&mut self) {
        self.events.logs_notifications = false;
    }

    pub fn number(&mut self) -> u64 {
        self.events.new_number()
    }

    /// A node's own entry in the configuration that it runs with.
    pub fn own_entry(&self, node: NodeId) -> Option<&NodeConfig> {
        self.services.config(self.network.node(node)?).entry()
    }

    /// All nodes that the cluster has had or will have.
    pub fn known_nodes(&self) -> impl Iterator<Item = NodeId> {
        self.network.nodes().map(Node::id)
    }

    /// What a node's totem has counted.
    pub fn counters(&self, node: NodeId) -> Counters {
        let Ok(node) = self.known(node) else {
            return Counters::default();
        };
        let member = self.membership.member(node);
        Counters {
            tokens_lost: member.tokens_lost,
            consensus_timeouts: member.consensus_timeouts,
            ..self.delivery.counters(node)
        }
    }

    /// When a node was resumed after a pause that corosync reports, and how long that was.
    pub fn scheduling_misses(&self, node: NodeId) -> &[(Duration, Duration)] {
        self.known(node)
            .map_or(&[], |node| self.services.scheduling_misses(node))
    }
}
