//! The interface through which `quorate-daemon` serves programs from a simulated cluster.
//!
//! The model does no I/O. Its *owner*, the code that holds the `Cluster` and has the real sockets
//! and processes, opens a connection for each client, passes the client's requests in, and takes
//! the replies and events out as [`Output`]s. The owner also takes the actions on programs and
//! machines that operations have caused, since only it can carry them out.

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
use crate::event_queue::Event;
use crate::fault::Faults;
use crate::log_text;
use crate::node::Node;
use crate::services::Progress;
use crate::services::cpg::CpgReply;

/// The tasks that wait for the cluster's owner: serving new nodes, starting or signalling programs,
/// and changing a node's disk or clock. It also tracks the wake-ups that the owner has scheduled.
#[derive(Clone, Debug, Default)]
pub(super) struct Pending {
    pub(super) new_nodes: Vec<NodeId>,
    pub(super) program_actions: Vec<(Target, ProgramAction)>,
    pub(super) machine_operations: Vec<Operation>,
    /// How many [`Event::Wakeup`] events from `wake_at` are still to come. The cluster does not
    /// count as idle until this is 0.
    pub(super) wakeups: usize,
    /// Whether an [`Event::Tick`] is scheduled.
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
        // A program's registration of a quorum device waits until the simulated devices have gone.
        let is_held = self.with_devices(|devices, cx| devices.hold_back(client, &request, cx));
        if !is_held {
            self.on(node, |corosync| {
                corosync.handle_when_resumed(Input::Request { client, request })
            });
        }
        self.check_invariants();
        Ok(())
    }

    /// Passes a client's request to cpg, and returns the reply at once. A message that the request
    /// multicasts is delivered later, when the token reaches the client's node.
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

    /// Makes a node report its changes of state in the [outputs](Self::take_outputs): its rings,
    /// its quorum, its cmap keys, and its start and stop. The events for its cpg clients also need
    /// this.
    ///
    /// # Errors
    ///
    /// If the node is unknown.
    pub fn subscribe(&mut self, node: NodeId) -> Result<(), OperationError> {
        self.services.subscribe(self.known(node)?);
        Ok(())
    }

    /// Removes and returns the replies, events and changes of state that the nodes have produced
    /// since the last call.
    pub fn take_outputs(&mut self) -> Vec<Output> {
        std::mem::take(&mut self.services.outbox.to_clients)
    }

    /// Removes and returns the nodes that were added since the last call. The first call returns
    /// all nodes.
    pub fn take_new_nodes(&mut self) -> Vec<NodeId> {
        std::mem::take(&mut self.pending.new_nodes)
    }

    /// Removes and returns the actions on programs that operations have requested, such as a start
    /// or a signal.
    pub fn take_program_actions(&mut self) -> Vec<(Target, ProgramAction)> {
        std::mem::take(&mut self.pending.program_actions)
    }

    /// Removes and returns the operations that affect a node's machine and not only its corosync:
    /// power-offs, changes of the network, lost writes, disk errors and clock steps.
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

    /// Returns how many of votequorum's messages wait for the token on a node, or 0 if the node is
    /// unknown.
    #[must_use]
    pub fn backlog(&self, node: NodeId) -> usize {
        self.known(node)
            .map_or(0, |node| self.delivery.backlog(node))
    }

    /// Returns whether a node refuses cpg requests, because its ring is synchronizing or its send
    /// queue [is full](Self::has_full_queue).
    #[must_use]
    pub fn is_flow_controlled(&self, node: NodeId) -> bool {
        self.known(node)
            .is_ok_and(|node| self.delivery.is_flow_controlled(node, self.now()))
    }

    /// Returns whether a node's send queue is full, or pretends to be after
    /// [`flow_control`](Self::flow_control). votequorum refuses requests while it is.
    ///
    /// cpg also refuses them while a new ring synchronizes; see
    /// [`is_flow_controlled`](Self::is_flow_controlled).
    pub fn has_full_queue(&self, node: NodeId) -> bool {
        self.known(node)
            .is_ok_and(|node| self.delivery.is_full(node, self.now()))
    }

    /// Makes a node behave as if its send queue were full, for the duration `time` or until the
    /// node stops. The node [refuses cpg requests](Self::is_flow_controlled), but still delivers
    /// messages.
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

    /// Returns how many deliveries, rings and other events a node has seen so far. All counts are 0
    /// for an unknown node.
    #[must_use]
    pub fn progress(&self, node: NodeId) -> Progress {
        let progress = self.known(node).map(|node| self.services.progress(node));
        progress.unwrap_or_default()
    }

    /// Counts an event in a program on `node`, so that a step can wait for it with `on_event`: the
    /// program begins to sync a file to disk (`Fsync`), or a stall begins (`Stall`).
    ///
    /// # Panics
    ///
    /// If `event` is of another kind, which the cluster counts itself.
    pub fn count_program_event(&mut self, node: NodeId, event: ClusterEvent) {
        if let Ok(node) = self.known(node) {
            self.services.count_program_event(node, event);
        }
    }

    /// Starts a timer in virtual time for a service that the caller implements, such as cfg.
    /// Returns the number that the output [`TimerExpired`](super::OutputKind::TimerExpired) will
    /// carry.
    ///
    /// The timer is lost if the node stops. A paused node reports the expiry when it is resumed.
    ///
    /// # Errors
    ///
    /// If the node is unknown or down.
    pub fn start_timer(&mut self, node: NodeId, after: Duration) -> Result<u64, OperationError> {
        Ok(self.on(self.running(node)?, |corosync| corosync.start_timer(after)))
    }

    /// Cancels the timer for which [`start_timer`](Self::start_timer) returned `number`, if that
    /// timer is still running.
    pub fn cancel_timer(&mut self, node: NodeId, number: u64) {
        if let Ok(node) = self.known(node) {
            self.on(node, |corosync| corosync.cancel_timer(number));
        }
    }

    /// Returns whether any injected fault has affected a program's call so far.
    #[must_use]
    pub fn has_fault_applied(&self) -> bool {
        !self.faults.used.is_empty()
    }

    pub fn set_faults(&mut self, faults: Vec<Fault>) {
        self.faults = Faults::new(faults, self.seed);
    }

    /// Switches all faults with this name on or off, and restarts their counts of calls.
    pub fn switch_fault(&mut self, name: &str, on: bool) {
        let action = if on { "switched on" } else { "switched off" };
        let text = format!("{name}: {action}");
        self.events
            .record(None, LogEvent::Fault { client: None, text });
        self.faults.switch(name, on);
    }

    /// Schedules an empty event at the time `at`, so that the caller gets control then, for example
    /// to release a delayed request. The cluster does not count as idle until that event has run.
    pub fn wake_at(&mut self, at: Duration) {
        self.pending.wakeups += 1;
        self.events.schedule_at(at, Event::Wakeup);
    }

    /// Schedules an empty event at the time `at`, unless an earlier call's event is still pending.
    ///
    /// Unlike [`wake_at`](Self::wake_at), this does not keep the cluster from being idle, so it
    /// suits periodic work such as updating statistics.
    pub fn tick_at(&mut self, at: Duration) {
        if !std::mem::replace(&mut self.pending.has_tick, true) {
            self.events.schedule_at(at, Event::Tick);
        }
    }

    /// Adds an event of a node to the cluster's log. The owner logs what happens on programs'
    /// connections in this way.
    pub fn record_on(&mut self, node: NodeId, event: LogEvent) {
        self.events.record(self.network.node(node), event);
    }

    /// Stops the services from logging the notifications that they send to clients. A caller that
    /// delays these notifications logs them itself, when it passes them on.
    pub fn stop_logging_notifications(&mut self) {
        self.events.logs_notifications = false;
    }

    /// Allocates a number that no client, ring or timer of this cluster has. The caller can use it
    /// to identify a connection to a service that it implements itself, such as cmap.
    pub fn number(&mut self) -> u64 {
        self.events.new_number()
    }

    /// Returns a node's own section `node`, with its name and addresses, in the configuration that
    /// it runs with, or `None` if the node is unknown or not in that node list.
    pub fn own_entry(&self, node: NodeId) -> Option<&NodeConfig> {
        self.services.config(self.network.node(node)?).entry()
    }

    /// Returns every node that was ever added to the cluster, in ascending order. Unlike
    /// [`nodes`](Self::nodes), this includes stopped nodes that corosync.conf no longer lists, or
    /// does not list yet.
    pub fn known_nodes(&self) -> impl Iterator<Item = NodeId> {
        self.network.nodes().map(Node::id)
    }

    /// Returns the totem statistics of a node since its corosync started. All counts are 0 for an
    /// unknown node.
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

    /// Returns the end and the length of each pause of a node's running corosync that exceeded 80%
    /// of the token timeout, the oldest first. corosync reports these pauses as `stats.schedmiss`.
    pub fn scheduling_misses(&self, node: NodeId) -> &[(Duration, Duration)] {
        self.known(node)
            .map_or(&[], |node| self.services.scheduling_misses(node))
    }
}
