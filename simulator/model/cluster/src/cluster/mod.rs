//! Connects the parts of a simulated cluster, and runs their events.
//!
//! ```text
//! Network ----> Membership ----> Delivery <----> Services <----> Devices
//!        groups            rings         messages        requests
//! ```
//!
//! The [`Network`] divides the nodes into groups that reach each other, and the [`Membership`]
//! forms rings from those groups. [`Delivery`] carries the messages of the [`Services`] around each
//! ring. The quorum [`Devices`] are clients of the services.
//!
//! Each part owns its state, and borrows the parts that it needs for the duration of a call. All
//! parts share one [`EventQueue`], whose events [`Cluster::run_event`] passes to the right part.

mod clients;
mod devices;
mod invariants;
mod operations;
mod reconfigure;

pub use reconfigure::{FileRead, Totem};

pub use crate::qdevice::DEVICE_NAME;
pub use crate::services::{Output, OutputKind};
pub use invariants::{Violation, ViolationKind};
pub use operations::OperationError;
use quorate_scenario::{DaemonState, DeviceAction};

use std::sync::Arc;
use std::time::Duration;

use quorate_conf::{ClusterConfig, Keys};
use quorate_engine::{Compat, Engine, NodeId};
use quorate_scenario::log::Record;

use crate::delivery::{Delivery, DeliveryContext};
use crate::event_queue::{Event, EventQueue};
use crate::fault::Faults;
use crate::membership::{Membership, RecordedRing, Recording};
use crate::network::Network;
use crate::node::Node;
use crate::qdevice::{DeviceContext, Devices};
use crate::services::{ConfigFile, Corosync, Exit, Services};
use clients::Pending;
use invariants::Invariants;

/// A simulated corosync cluster in virtual time: its network, its rings, and votequorum, cpg and
/// the quorum device on each node. The caller applies operations such as `kill` or `partition`, and
/// then advances time. See the [crate's documentation](crate) for an example.
#[derive(Clone, Debug)]
pub struct Cluster {
    seed: u64,
    events: EventQueue,
    network: Network,
    membership: Membership,
    /// The rings of a real cluster that remain to be replayed, after a call of `replay_rings`. Once
    /// this is `Some`, the simulation forms no rings of its own accord.
    recording: Option<Recording>,
    delivery: Delivery,
    services: Services,
    devices: Devices,
    invariants: Invariants,
    /// The faults that `quorate-daemon` injects into the calls of programs.
    pub faults: Faults,
    pending: Pending,
    /// The number of a scenario's steps that have begun. `quorate-daemon` uses it to record during
    /// which step a program has read an event.
    pub steps_begun: usize,
}

impl Cluster {
    /// Creates a cluster. All nodes are down; see [`start_all`](Self::start_all).
    #[must_use]
    pub fn new(config: ClusterConfig, compat: Compat, seed: u64) -> Self {
        let file = ConfigFile::new(config);
        let ids = Arc::clone(&file.ids);
        let mut cluster = Cluster {
            seed,
            events: EventQueue::new(seed),
            network: Network::new(seed),
            membership: Membership::default(),
            recording: None,
            delivery: Delivery::new(seed),
            invariants: Invariants::new(&file.quorum, seed),
            services: Services::new(file, compat),
            devices: Devices::new(seed),
            faults: Faults::new(Vec::new(), seed),
            pending: Pending::default(),
            steps_begun: 0,
        };
        cluster.add_nodes(ids.iter().copied());
        cluster
    }

    /// Turns random timing of message delivery and failure detection (*ring races*) on or off. A
    /// scenario turns it on with `schedule = "seeded"`.
    ///
    /// If it is on, the seed decides what corosync leaves to chance when a ring breaks: which of
    /// the separated nodes receive the last messages, when they notice the break, and whether
    /// short-lived intermediate rings form. If it is off, a message reaches all members or none,
    /// and all nodes notice as soon as the timeouts allow.
    pub fn set_ring_races(&mut self, on: bool) {
        self.events.has_ring_races = on;
        self.network.knet.has_ring_races = on;
    }

    pub(crate) fn have_links_just_changed(&self) -> bool {
        self.network.knet.has_just_changed(self.now())
    }

    /// Makes knet's links follow the network at once, without waiting for pings. A replay needs
    /// this, because its recording already contains the times at which the links changed.
    pub fn set_instant_links(&mut self, on: bool) {
        self.network.knet.is_instant = on;
    }

    /// Adds nodes that are down, and skips those that exist already. A scenario adds the nodes of
    /// its later configurations in advance, so that programs can start on them before the reload.
    pub fn add_nodes(&mut self, nodes: impl IntoIterator<Item = NodeId>) {
        for id in nodes {
            if self.network.node(id).is_none() {
                self.network.add(id);
                self.membership.add(id);
                self.delivery.add(id);
                self.services.add(id);
                self.pending.new_nodes.push(id);
            }
        }
    }

    /// Returns the names of the CPG groups that have ever had more than 128 members. The simulation
    /// copes with such a group, but a real corosync can corrupt its heap, so the caller should
    /// warn.
    pub fn oversized_groups(&self) -> impl Iterator<Item = &[u8]> {
        self.services
            .outbox
            .oversized_groups
            .iter()
            .map(Vec::as_slice)
    }

    /// Returns the virtual time since the cluster was created.
    #[must_use]
    pub fn now(&self) -> Duration {
        self.events.now()
    }

    #[must_use]
    pub fn seed(&self) -> u64 {
        self.seed
    }

    /// Returns which of corosync's unsafe or version-dependent behaviours the nodes imitate.
    #[must_use]
    pub fn compat(&self) -> Compat {
        self.services.compat
    }

    /// Returns the corosync.conf on the nodes' disks, which running nodes may not have read yet.
    #[must_use]
    pub fn config(&self) -> &ClusterConfig {
        &self.services.file().config
    }

    /// Returns the corosync.conf on one node's disk: the node's own file, or else the common file.
    pub(crate) fn file_of(&self, node: NodeId) -> &ClusterConfig {
        let own = self
            .network
            .node(node)
            .and_then(|node| self.services.own_files.get(&node));
        own.map_or(self.config(), |file| &file.config)
    }

    /// Returns the configuration that a node runs with. For a node that is down or unknown, returns
    /// the configuration on the disks.
    #[must_use]
    pub fn running_config(&self, node: NodeId) -> &ClusterConfig {
        let node = self.network.node(node);
        node.map_or(self.config(), |node| &self.services.config(node).config)
    }

    /// Returns, in ascending order, the nodes that corosync.conf lists, and the nodes that still
    /// run although the file no longer lists them.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> {
        self.listed_or_running().map(Node::id)
    }

    fn listed_or_running(&self) -> impl Iterator<Item = Node> {
        let is_listed = |node: Node| self.services.file().ids.contains(&node.id());
        let nodes = self.network.nodes();
        nodes.filter(move |&node| self.network.state(node) != DaemonState::Down || is_listed(node))
    }

    /// Returns a node's votequorum, or `None` if the node is down or unknown. As on a real node,
    /// votequorum's view of the cluster may be outdated.
    #[must_use]
    pub fn engine(&self, node: NodeId) -> Option<&Engine> {
        self.services.engine(self.network.node(node)?)
    }

    /// Returns the state of a node's corosync, or `None` if the node is unknown.
    #[must_use]
    pub fn daemon_state(&self, node: NodeId) -> Option<DaemonState> {
        Some(self.network.state(self.network.node(node)?))
    }

    /// Returns the cmap keys of a node's configuration, which are the keys of its file while the
    /// node is down. Returns `None` if the node is unknown.
    #[must_use]
    pub fn keys(&self, node: NodeId) -> Option<&Keys> {
        Some(&self.services.config(self.network.node(node)?).keys)
    }

    /// Returns the violations of invariants in the order of their detection. An ongoing violation
    /// is listed once, with the time of its beginning and its current extent.
    #[must_use]
    pub fn violations(&self) -> &[Violation] {
        &self.invariants.violations
    }

    /// Returns the events that have been logged since the last [`take_log`](Self::take_log).
    #[must_use]
    pub fn log(&self) -> &[Record] {
        &self.events.log
    }

    pub fn take_log(&mut self) -> Vec<Record> {
        std::mem::take(&mut self.events.log)
    }

    /// Discards the log, the operations for the nodes' machines and programs, and the history of the
    /// links, so that the cost of cloning the cluster does not grow with time. The links' statistics
    /// are wrong afterwards.
    pub(crate) fn forget_past(&mut self) {
        self.take_log();
        self.pending.machine_operations.clear();
        self.pending.program_actions.clear();
        self.network.forget_history();
    }

    /// Returns the virtual time of the next scheduled event, or `None` if no event is scheduled.
    #[must_use]
    pub fn next_event_at(&self) -> Option<Duration> {
        self.events.next_at()
    }

    /// Advances to the next scheduled event and runs it. Returns `false` if there is none.
    pub fn run_event(&mut self) -> bool {
        // Taking the event also sets the clock to its time.
        let Some(event) = self.events.pop() else {
            return false;
        };
        match event {
            Event::Rotate(ring) => {
                self.with_delivery(|delivery, cx| delivery.rotate(ring, cx));
                self.invariants.changed();
            }
            Event::Form { group } => {
                // Nothing forms if the ring has been cancelled or moved since this was scheduled.
                let (timing, now) = (|node| self.services.timing(node), self.events.now());
                if let Some(members) = self.membership.take_due(group, &self.network, &timing, now)
                {
                    self.form(&members, None);
                    self.update_rings();
                }
            }
            Event::Link => {
                // A link matters to the rings only if it changes which nodes reach each other.
                if self.regroup() {
                    self.update_rings();
                }
            }
            Event::Heartbeat(node) => {
                self.with_devices(|devices, cx| devices.update(node, cx));
                self.invariants.changed();
            }
            Event::Recorded(number) => self.form_recorded(number),
            Event::Timer(node, timer, number) => self.on(node, |c| c.timer_expired(timer, number)),
            Event::ServiceTimer(node, number) => self.on(node, |c| c.service_timer_expired(number)),
            Event::Stop(node, number) => {
                // The node may have been killed since its clean stop began.
                if self.on(node, |corosync| corosync.is_stopping(number)) {
                    self.exit(node, Exit::Clean);
                }
            }
            Event::Poll(node, number) => {
                self.with_devices(|devices, cx| devices.poll(node, number, cx))
            }
            Event::Register => {
                let is_delivered = self.is_delivered();
                self.with_devices(|devices, cx| devices.register_programs(is_delivered, cx));
            }
            // These two events only make the clock stop here, so that the caller gets control.
            Event::Wakeup => self.pending.wakeups -= 1,
            Event::Tick => self.pending.has_tick = false,
        }
        // The event may have delivered a kill, a shutdown or a reload, which takes effect only now.
        self.run_delivered_commands();
        self.check_invariants();
        true
    }

    /// Runs all events up to and including the time `until`, and advances the clock to that time.
    /// Does nothing if that time has passed.
    pub fn run_until(&mut self, until: Duration) {
        while self.next_event_at().is_some_and(|at| at <= until) {
            self.run_event();
        }
        self.events.advance_to(until);
    }

    pub fn run_until_idle(&mut self) {
        while !self.is_idle() && self.run_event() {}
    }

    pub fn run_until_quiescent(&mut self) {
        while !self.is_quiescent() && self.run_event() {}
    }

    /// Returns whether nothing changes without a further operation or request: the cluster is
    /// [quiescent](Self::is_quiescent), and no `last_man_standing_window` is running.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.is_quiescent() && !self.services.awaits_last_man_standing()
    }

    /// Returns whether the cluster is idle, except that a running `last_man_standing_window` may
    /// still lower the expected votes.
    ///
    /// All rings have then formed and synchronized, all messages are delivered, and no node is
    /// stopping. No timeout of a disconnected quorum device or of a shutdown request is running,
    /// except on paused nodes.
    #[must_use]
    pub fn is_quiescent(&self) -> bool {
        self.pending.wakeups == 0 && self.is_delivered() && self.has_formed()
    }

    /// Returns whether all rings have formed and synchronized, and no timeout is about to change a
    /// node. Unlike [`is_idle`](Self::is_idle), this permits messages in flight, and requests that
    /// faults delay.
    #[must_use]
    pub fn is_stable(&self) -> bool {
        self.has_formed() && !self.services.awaits_last_man_standing()
    }

    /// Returns whether the cluster's membership has reached its final state after the last
    /// operation. Messages may still be in flight.
    ///
    /// No link or ring is then going to change, and all unbroken rings have synchronized. No node
    /// is stopping or pretends to have a full send queue. No timeout or quorum device is about to
    /// change a node.
    fn has_formed(&self) -> bool {
        let mut rings = self.membership.working_rings();
        self.membership.is_stable()
            && self.network.knet.is_steady(self.now())
            && self.recording.as_ref().is_none_or(Recording::is_over)
            && rings.all(|ring| self.delivery.is_synchronized(ring))
            && !self.delivery.has_filled_queue(self.now())
            && !self.services.awaits_timeout()
            && self.devices.is_idle()
            && self
                .devices
                .awaiting_poll(&self.services)
                .all(|node| self.network.state(node) != DaemonState::Up)
    }

    /// Returns whether no messages are in flight: every unbroken ring has completed its membership
    /// change and has delivered all its messages. Messages that wait in a broken ring do not count.
    pub fn is_delivered(&self) -> bool {
        self.membership
            .working_rings()
            .all(|ring| self.delivery.is_idle(ring))
    }

    /// Makes the cluster form the given rings of a real cluster from now on. No other rings form,
    /// neither when a node starts nor when it fails. Replaces the rings of an earlier call.
    ///
    /// A ring waits for nodes that are stopping, and for the synchronization of the previous ring
    /// if the real cluster completed that synchronization. Nodes that are down, paused or unknown
    /// are left out.
    pub fn replay_rings(&mut self, rings: Vec<RecordedRing>) {
        self.membership.cancel_next_rings();
        self.set_instant_links(true);
        self.delivery.forget_sent_before();
        // A recording contains neither all rings nor who received the last messages of each ring,
        // so races can't be repeated, and virtual synchrony can't be checked.
        (self.events.has_ring_races, self.services.checker) = (false, None);
        self.recording = Some(Recording::schedule(rings, &mut self.events));
    }

    /// Calls `call` with one node's corosync, and then forwards the services' output as
    /// `with_delivery` does.
    fn on<R>(&mut self, node: Node, call: impl FnOnce(&mut Corosync<'_>) -> R) -> R {
        self.with_devices(|_, cx| call(&mut cx.services.on(node, cx.events)))
    }

    /// Calls `call` with the quorum devices, and then forwards the services' output as
    /// `with_delivery` does.
    fn with_devices<R>(
        &mut self,
        call: impl FnOnce(&mut Devices, &mut DeviceContext<'_>) -> R,
    ) -> R {
        let (services, events) = (&mut self.services, &mut self.events);
        let result = call(&mut self.devices, &mut DeviceContext { services, events });
        // The empty call only passes on what the services have sent.
        self.with_delivery(|_, _| ());
        result
    }

    /// Calls `call` with `Delivery`, and then forwards all output of the nodes' services:
    /// votequorum's answers go to the quorum devices, and multicasts go into the nodes' send
    /// queues.
    fn with_delivery(&mut self, call: impl FnOnce(&mut Delivery, &mut DeliveryContext<'_>)) {
        let mut cx = DeliveryContext {
            network: &self.network,
            membership: &self.membership,
            services: &mut self.services,
            events: &mut self.events,
        };
        call(&mut self.delivery, &mut cx);
        let (services, events) = (&mut *cx.services, &mut *cx.events);
        self.devices
            .dispatch(&mut DeviceContext { services, events });
        self.delivery.collect(&mut cx);
    }

    /// Forms a ring of `members`: completes the delivery on their old rings, and starts the new
    /// ring's synchronization. `recorded` is the real ring that is being replayed, if any.
    fn form(&mut self, members: &[Node], recorded: Option<RecordedRing>) {
        self.with_delivery(|delivery, cx| delivery.recover(members, cx));
        let id = recorded.as_ref().map(|recorded| recorded.id);
        let new = self.membership.form(members, id, &mut self.events);
        self.invariants.check_sequence(&new, &mut self.events);
        self.with_delivery(|delivery, cx| delivery.install(&new, recorded, cx));
    }

    /// Forms the recorded ring whose [`Event::Recorded`] with this `number` is due. Members that
    /// are down or paused are left out. The ring is postponed while a member's present ring has a
    /// stopping node, or has yet to complete a synchronization that the real ring completed.
    fn form_recorded(&mut self, number: u64) {
        let (network, membership) = (&self.network, &self.membership);
        let reachable = |id| {
            network
                .node(id)
                .filter(|&node| network.state(node).is_reachable())
        };
        let is_leaving = |&node: &Node| network.state(node) == DaemonState::Leaving;
        let is_busy = |id| {
            let ring = reachable(id).and_then(|node| membership.ring_of(node));
            ring.is_some_and(|ring| {
                self.delivery.will_synchronize(ring) || ring.members.iter().any(is_leaving)
            })
        };
        let recording = self.recording.as_mut();
        let Some(ring) = recording.and_then(|rings| rings.take(number, is_busy, &mut self.events))
        else {
            return;
        };
        let mut members: Vec<Node> = ring.members.iter().copied().filter_map(reachable).collect();
        members.sort_unstable();
        // First deliver what the real nodes still sent on their previous ring after a reload.
        for &sender in &ring.senders_before {
            if let Some(sender) = self.network.node(sender) {
                self.with_delivery(|delivery, cx| delivery.send_before(sender, &members, cx));
            }
        }
        if !members.is_empty() {
            self.form(&members, Some(ring));
        }
        self.update_rings();
    }

    /// Carries out the administrators' commands that have just been delivered over a ring: stops
    /// the nodes that were told to exit, and applies a reloaded node list to the network. Both can
    /// break the ring, so they must wait until all members have received the command.
    fn run_delivered_commands(&mut self) {
        for (node, exit) in std::mem::take(&mut self.services.outbox.exits) {
            // The node may already be down or leaving.
            drop(match exit {
                Exit::Killed => self.kill(node.id()),
                Exit::Clean => self.leave(node.id()),
            });
        }
        if let Some(from) = self.services.outbox.reloaded_by.take() {
            // If the new node list has separated nodes, the token still makes part of a round.
            if self.regroup() && self.recording.is_none() {
                self.with_delivery(|delivery, cx| delivery.send_after_reload(from, cx));
            }
            self.update_rings();
        }
    }

    /// Ends a node's corosync, and removes the node from every part of the cluster.
    fn exit(&mut self, node: Node, exit: Exit) {
        self.with_devices(|devices, cx| devices.node_stopped(node, cx));
        self.on(node, |corosync| corosync.exit(exit));
        self.delivery.stopped(node);
        self.membership.stopped(node, exit == Exit::Clean);
        self.network.set_state(node, DaemonState::Down);
        self.network_changed();
    }

    /// Works out again which nodes reach each other, and which rings break or form as a result.
    /// Call this after a change of partitions, links, node lists or a node's state.
    fn network_changed(&mut self) {
        self.regroup();
        self.update_rings();
    }

    /// Recomputes the groups of nodes that reach each other, and schedules the moments at which
    /// knet will mark links down or up. Returns whether any running node now belongs to another
    /// group. In that case it also cancels the rings that were going to form.
    fn regroup(&mut self) -> bool {
        let now = self.events.now();
        let has_changed = self.network.regroup(now, |node| self.services.config(node));
        for at in self.network.knet.take_changes() {
            if at > now {
                self.events.schedule_at(at, Event::Link);
            }
        }
        if has_changed {
            self.membership.cancel_next_rings();
        }
        has_changed
    }

    /// Marks each ring as broken or whole, by whether all its members still reach each other, and
    /// schedules the rings that are to form next.
    fn update_rings(&mut self) {
        let timing = |node| self.services.timing(node);
        self.membership
            .update_rings(&self.network, &timing, &mut self.events);
        self.with_delivery(|delivery, cx| delivery.rings_changed(cx));
        if self.recording.is_none() {
            let timing = |node| self.services.timing(node);
            self.membership
                .schedule_next_rings(&self.network, &timing, &mut self.events);
        }
        self.invariants.changed();
        self.check_invariants();
    }

    fn check_invariants(&mut self) {
        if let Some(error) = self.services.outbox.violation.take() {
            self.invariants
                .violated(ViolationKind::Synchrony(error), &mut self.events);
        }
        if std::mem::take(&mut self.services.outbox.has_quorum_changed) {
            self.invariants.changed();
        }
        // Until its timeouts expire, a quorum device keeps a vote that the server may have given to
        // other nodes. The check is postponed until then.
        if self.devices.may_be_outdated(&self.services) {
            return;
        }
        self.invariants.check(
            &self.membership,
            &self.delivery,
            &self.services,
            &self.devices,
            &mut self.events,
        );
    }
}
