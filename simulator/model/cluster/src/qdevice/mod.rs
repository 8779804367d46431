//! Simulates `corosync-qdevice`, the daemon that gives a node the extra vote of a quorum device.
//!
//! A device is an ordinary client of its node's votequorum. It registers, tracks the node's rings,
//! and *polls* at intervals. Each poll tells votequorum that the device is alive and whether it
//! casts its vote. Either the steps of a scenario set that vote, or the device asks a simulated
//! `corosync-qnetd`.
//!
//! This file contains the side that faces votequorum. [`qnetd_client`] contains the side that faces
//! the server, [`session`] the timeouts of that connection, and [`qnetd`] the server's decisions.

mod qnetd;
mod qnetd_client;
mod session;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_engine::{ClientId, Input, NodeId, Notification, Reply, Request, RingId, track};
use quorate_proto::CsError;
use quorate_random::Rng;
use quorate_scenario::DeviceAction;
use quorate_scenario::log::LogEvent;

use crate::event_queue::{Event, EventQueue};
use crate::node::Node;
use crate::services::{Corosync, OutputKind, Services};
use qnetd::Qnetd;
use session::Session;

/// The name under which `corosync-qdevice` registers.
pub const DEVICE_NAME: &[u8] = b"Qdevice";

/// The time that a device takes after a new ring to poll with its new vote. It stands for the round
/// trip to `corosync-qnetd`.
const DECISION_TIME: Duration = Duration::from_millis(10);

/// The interval at which a program's postponed `votequorum_qdevice_register` is tried again.
const RETRY: Duration = Duration::from_millis(1);

/// The simulated `corosync-qdevice` process of one node.
#[derive(Clone, Debug)]
struct Device {
    /// The device's connection to votequorum.
    client: ClientId,
    started_at: Duration,
    /// Whether the device casts its vote. `None` while it waits for a decision from
    /// `corosync-qnetd`, during which it does not poll.
    vote: Option<bool>,
    /// Whether the device takes its vote from `corosync-qnetd`, and not from the steps of the
    /// scenario.
    follows_qnetd: bool,
    /// Whether votequorum has accepted the device's registration.
    registered: bool,
    /// The node's ring, according to votequorum's last notification.
    ring: RingId,
    /// The members of `ring`. Empty until votequorum's first notification of a ring.
    members: Vec<NodeId>,
    quorate: bool,
    /// The number of the device's next [`Event::Poll`]. Events with other numbers are outdated.
    next_poll: u64,
    /// When that poll is due. If corosync is paused, the device blocks from that time on.
    poll_at: Duration,
    is_hung: bool,
    /// The time of the device's last or next attempt to connect to `corosync-qnetd`, or `None`
    /// before the first attempt.
    attempt_at: Option<Duration>,
    /// Whether the server is reachable, and the device only waits for its next attempt to connect.
    /// The cluster does not count as idle meanwhile.
    is_connecting: bool,
    /// Whether the device has yet to poll, after its vote or its ring has changed. The cluster does
    /// not count as idle meanwhile.
    vote_pending: bool,
}

impl Device {
    /// Returns whether the device tries to stay connected to `corosync-qnetd`.
    fn is_client(&self) -> bool {
        self.follows_qnetd && self.registered
    }
}

pub(crate) struct DeviceContext<'a> {
    pub(crate) services: &'a mut Services,
    pub(crate) events: &'a mut EventQueue,
}

impl DeviceContext<'_> {
    fn on(&mut self, node: Node) -> Corosync<'_> {
        self.services.on(node, self.events)
    }

    fn record(&mut self, node: Node, action: &str) {
        let action = action.to_owned();
        self.events.record(node, LogEvent::Qdevice { action });
    }
}

/// The devices of all nodes, with their server and their connections to it.
#[derive(Clone, Debug)]
pub(crate) struct Devices {
    devices: BTreeMap<Node, Device>,
    /// The server, or `None` if the cluster has none. It stays `Some` while the server is killed.
    qnetd: Option<Qnetd>,
    is_qnetd_running: bool,
    /// Whether corosync.conf had no quorum device when the server was to start. The server can be
    /// started once a reload has added one.
    pub(crate) awaits_configuration: bool,
    /// Each device's connection to the server. An entry is removed once both ends have closed the
    /// connection.
    sessions: BTreeMap<Node, Session>,
    /// The nodes that were powered off while connected to `corosync-qnetd`, and that the server has
    /// not given up yet. They could not close the connection, so it must time out.
    without_power: BTreeSet<Node>,
    rng: Rng,
    /// The nodes that a partition separates from `corosync-qnetd`.
    cut_off: BTreeSet<Node>,
    /// The nodes whose heuristics fail. The server prefers a partition in which more nodes pass.
    failing: BTreeSet<Node>,
    /// The nodes on which `corosync-qdevice` does not start together with corosync.
    disabled: BTreeSet<Node>,
    /// The requests of programs to register quorum devices of their own. They wait here until the
    /// simulated devices have unregistered.
    registrations: Vec<(ClientId, Request)>,
}

impl Devices {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            devices: BTreeMap::new(),
            qnetd: None,
            is_qnetd_running: false,
            awaits_configuration: false,
            sessions: BTreeMap::new(),
            without_power: BTreeSet::new(),
            // An arbitrary constant makes these numbers differ from the other generators'.
            rng: Rng::new(seed ^ u64::from_be_bytes(*b"qdevices")),
            cut_off: BTreeSet::new(),
            failing: BTreeSet::new(),
            disabled: BTreeSet::new(),
            registrations: Vec::new(),
        }
    }

    /// Applies a scenario's action to the quorum device of a node. Returns false if the action
    /// requires a device that does not run or cannot run.
    pub(crate) fn act(
        &mut self,
        node: Node,
        action: DeviceAction,
        cx: &mut DeviceContext<'_>,
    ) -> bool {
        // The second value says whether a device runs on the node.
        match (action, self.devices.contains_key(&node)) {
            (DeviceAction::Start { vote }, false) => self.start(node, Some(vote), cx),
            (DeviceAction::Enabled(true), _) => return self.enable(node, cx),
            (DeviceAction::Enabled(false), is_running) => {
                self.disabled.insert(node);
                if is_running {
                    self.unregister(node, cx);
                }
            }
            (_, false) => return false,
            // From now on the scenario sets the vote, so the device disconnects from the server.
            (DeviceAction::Start { vote } | DeviceAction::Vote(vote), true) => {
                cx.record(node, if vote { "votes" } else { "does not vote" });
                self.leave_qnetd(node, cx);
                self.change_vote(node, vote, Duration::ZERO, cx);
            }
            (DeviceAction::MasterWins(allow), true) => {
                let verb = if allow { "enables" } else { "disables" };
                cx.record(node, &format!("{verb} master_wins"));
                let name = DEVICE_NAME.to_vec();
                self.request(node, Request::QdeviceMasterWins { name, allow }, cx);
            }
            (DeviceAction::Hang(hangs), true) => self.hang(node, hangs, cx),
            // Unlike `Unregister`, this leaves the device registered, as after a crash.
            (DeviceAction::Stop, true) => {
                cx.record(node, "stops");
                self.remove(node, cx);
            }
            (DeviceAction::Unregister, true) => self.unregister(node, cx),
        }
        true
    }

    /// Starts the quorum device of a node, now and at each later start of the node. Returns false
    /// if the node's configuration has no device that `corosync-qdevice` can run.
    fn enable(&mut self, node: Node, cx: &mut DeviceContext<'_>) -> bool {
        let Some(server) = Qnetd::new(&cx.services.config(node).keys) else {
            return false;
        };
        self.disabled.remove(&node);
        self.awaits_configuration = false;
        // A first server starts now, but a server that the scenario has killed stays down.
        self.is_qnetd_running |= self.qnetd.is_none();
        // The server takes the cluster's algorithm and tie-breaker from the first device that
        // connects.
        if self.sessions.is_empty() {
            self.qnetd = Some(server);
        }
        self.node_started(node, cx);
        true
    }

    /// Makes a node's device hang, or continue. To votequorum, a device that hangs looks like a
    /// device that has disconnected: it stays registered, and does not poll.
    fn hang(&mut self, node: Node, hangs: bool, cx: &mut DeviceContext<'_>) {
        let Some(device) = self.devices.get_mut(&node).filter(|it| it.is_hung != hangs) else {
            return;
        };
        cx.record(node, if hangs { "hangs" } else { "continues" });
        device.is_hung = hangs;
        if hangs {
            cx.on(node).disconnect(device.client);
            return self.update(node, cx);
        }
        device.client = cx.on(node).connect_device();
        self.update(node, cx);
        self.track(node, cx);
    }

    /// Returns whether the devices will change nothing by themselves: none is about to send a new
    /// vote, to connect to the server or to lose that connection, and no program waits to register
    /// a device of its own.
    pub(crate) fn is_idle(&self) -> bool {
        let is_busy = |device: &Device| device.vote_pending || device.is_connecting;
        self.registrations.is_empty()
            && !self.devices.values().any(is_busy)
            && self.sessions.values().all(|it| it.deadline().is_none())
    }

    /// Starts the quorum device of a node whose corosync has started, if the cluster has a
    /// `corosync-qnetd` and the device is configured and not disabled.
    pub(crate) fn node_started(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        let keys = &cx.services.config(node).keys;
        let is_wanted = keys.get("quorum.device.model").is_some() && !self.disabled.contains(&node);
        if is_wanted && self.qnetd.is_some() && !self.devices.contains_key(&node) {
            self.start(node, None, cx);
        }
    }

    pub(crate) fn node_stopped(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        self.leave_qnetd(node, cx);
        self.devices.remove(&node);
    }

    /// Postpones a program's `votequorum_qdevice_register` until the simulated devices are out of
    /// its way. Returns true if `request` was queued for that, so that the caller must not pass it
    /// to votequorum.
    ///
    /// The first such request ends the simulated `corosync-qnetd` and all devices that take their
    /// votes from it. [`Self::register_programs`] passes the requests on later.
    pub(crate) fn hold_back(
        &mut self,
        client: ClientId,
        request: &Request,
        cx: &mut DeviceContext<'_>,
    ) -> bool {
        if !matches!(request, Request::QdeviceRegister { .. }) {
            return false;
        }
        // `take` removes the server, so only the first registration gets into this branch.
        if self.qnetd.take().is_some() {
            for node in self.nodes_with(|device| device.follows_qnetd) {
                self.unregister(node, cx);
            }
            cx.events.schedule_in(Duration::ZERO, Event::Register);
        } else if self.registrations.is_empty() {
            return false;
        }
        self.registrations.push((client, request.clone()));
        true
    }

    /// Passes the postponed registrations on to votequorum once the simulated devices have
    /// unregistered on all nodes. That is so when the rings have delivered all messages
    /// (`is_delivered`). Until then, this only schedules another [`Event::Register`].
    pub(crate) fn register_programs(&mut self, is_delivered: bool, cx: &mut DeviceContext<'_>) {
        if !is_delivered {
            return cx.events.schedule_in(RETRY, Event::Register);
        }
        for (client, request) in std::mem::take(&mut self.registrations) {
            // The program may have disconnected meanwhile.
            if let Some(node) = cx.services.node_of(client) {
                cx.on(node)
                    .handle_when_resumed(Input::Request { client, request });
            }
        }
    }

    /// Lets the devices handle their nodes' reloads, and votequorum's replies and notifications,
    /// until none is left.
    pub(crate) fn dispatch(&mut self, cx: &mut DeviceContext<'_>) {
        for node in std::mem::take(&mut cx.services.outbox.reconfigured) {
            self.on_reload(node, cx);
        }
        while !cx.services.outbox.to_devices.is_empty() {
            for (node, output) in std::mem::take(&mut cx.services.outbox.to_devices) {
                match output {
                    OutputKind::Reply { reply, .. } => self.on_reply(node, &reply, cx),
                    OutputKind::Notify { notification, .. } => {
                        self.on_notification(node, notification, cx)
                    }
                    _ => {}
                }
            }
        }
    }

    /// Handles an [`Event::Poll`]: calls `votequorum_qdevice_poll`, and schedules the next poll.
    /// Nothing happens if a newer poll has replaced the poll `number`.
    pub(crate) fn poll(&mut self, node: Node, number: u64, cx: &mut DeviceContext<'_>) {
        let device = self.devices.get_mut(&node);
        let Some(device) = device.filter(|device| device.next_poll == number) else {
            return;
        };
        device.vote_pending = false;
        let (Some(cast_vote), false) = (device.vote, device.is_hung) else {
            return;
        };
        // While the node is paused, the device waits for its last reply.
        if device.registered && !cx.on(node).is_paused() {
            let (name, ring) = (DEVICE_NAME.to_vec(), device.ring);
            let poll = Request::QdevicePoll {
                name,
                cast_vote,
                ring,
            };
            self.request(node, poll, cx);
        }
        self.schedule_poll(node, cx.services.config(node).config.heartbeat().poll, cx);
    }

    fn nodes_with(&self, is_wanted: impl Fn(&Device) -> bool) -> Vec<Node> {
        let wanted = self.devices.iter().filter(|(_, device)| is_wanted(device));
        wanted.map(|(node, _)| *node).collect()
    }

    /// Sets a device's vote, and makes the device poll after `wait`. Does nothing if the device
    /// follows `corosync-qnetd` and its vote is unchanged.
    fn change_vote(&mut self, node: Node, vote: bool, wait: Duration, cx: &mut DeviceContext<'_>) {
        let device = self.devices.get_mut(&node);
        if let Some(device) =
            device.filter(|device| !device.follows_qnetd || device.vote != Some(vote))
        {
            device.vote = Some(vote);
            device.vote_pending = true;
            self.schedule_poll(node, wait, cx);
        }
    }

    /// Starts a device on a node, and registers it with votequorum. If `vote` is `None`, the device
    /// follows `corosync-qnetd`.
    fn start(&mut self, node: Node, vote: Option<bool>, cx: &mut DeviceContext<'_>) {
        let action = match vote {
            Some(true) => "starts and votes",
            Some(false) => "starts and does not vote",
            None => "starts and follows corosync-qnetd",
        };
        cx.record(node, action);
        let device = Device {
            client: cx.on(node).connect_device(),
            started_at: cx.events.now(),
            vote,
            follows_qnetd: vote.is_none(),
            registered: false,
            ring: RingId::default(),
            members: Vec::new(),
            quorate: false,
            next_poll: 0,
            poll_at: Duration::ZERO,
            is_hung: false,
            attempt_at: None,
            is_connecting: false,
            vote_pending: false,
        };
        self.devices.insert(node, device);
        let name = DEVICE_NAME.to_vec();
        self.request(node, Request::QdeviceRegister { name }, cx);
    }

    /// Ends a node's device cleanly, so that votequorum knows at once that the device is gone.
    fn unregister(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        cx.record(node, "unregisters");
        let name = DEVICE_NAME.to_vec();
        self.request(node, Request::QdeviceUnregister { name }, cx);
        self.remove(node, cx);
    }

    /// Ends a node's device as a crash would: its connections to votequorum and `corosync-qnetd`
    /// close, but it stays registered.
    fn remove(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        self.leave_qnetd(node, cx);
        if let Some(device) = self.devices.remove(&node) {
            cx.on(node).disconnect(device.client);
        }
    }

    /// Sends a request of a node's device to votequorum, and handles the answers at once.
    fn request(&mut self, node: Node, request: Request, cx: &mut DeviceContext<'_>) {
        if let Some(&Device { client, .. }) = self.devices.get(&node) {
            cx.on(node).handle(Input::Request { client, request });
            self.dispatch(cx);
        }
    }

    /// Subscribes a node's device to votequorum's notifications.
    fn track(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        let (context, flags) = (0, track::CHANGES);
        self.request(node, Request::TrackStart { context, flags }, cx);
    }

    /// Handles votequorum's reply to a device's registration. An accepted device subscribes to
    /// notifications, and a refused device exits.
    fn on_reply(&mut self, node: Node, reply: &Reply, cx: &mut DeviceContext<'_>) {
        // Later replies are ignored. A poll with an outdated ring id fails, but the device polls
        // again for the new ring.
        let device = self.devices.get_mut(&node);
        let Some(device) = device.filter(|device| !device.registered) else {
            return;
        };
        if *reply == Reply::Status(CsError::CS_OK) {
            device.registered = true;
            self.track(node, cx);
        } else {
            cx.record(node, "is refused and gives up");
            self.remove(node, cx);
        }
    }

    /// Lets a device react to votequorum's notification of a new ring or a quorum decision.
    fn on_notification(
        &mut self,
        node: Node,
        notification: Notification,
        cx: &mut DeviceContext<'_>,
    ) {
        let is_connected = self.is_connected(node);
        let Some(device) = self.devices.get_mut(&node) else {
            return;
        };
        match notification {
            Notification::NodeList { ring, members } => {
                // A connected device asks the server about the new ring, and polls after the
                // answer.
                (device.ring, device.members) = (ring, members);
                if is_connected {
                    return self.report_members(node, cx);
                }
                // votequorum waits for a poll for the new ring, so poll without the server. A
                // device that depends on the server does not vote then.
                if device.follows_qnetd {
                    device.vote = Some(false);
                }
                device.vote_pending = true;
                self.schedule_poll(node, DECISION_TIME, cx);
                // The device may connect now, because that requires knowing the ring's members.
                self.update(node, cx);
            }
            Notification::Quorum { quorate, .. } => {
                device.quorate = quorate;
                // The server may decide again. Without it, a device that depends on it stops
                // voting.
                if is_connected {
                    self.report(node, cx, |qnetd| qnetd.quorum(node.id()));
                } else if device.follows_qnetd {
                    self.change_vote(node, false, DECISION_TIME, cx);
                }
            }
            _ => {}
        }
    }

    /// Replaces the device's next poll by one after `wait`.
    fn schedule_poll(&mut self, node: Node, wait: Duration, cx: &mut DeviceContext<'_>) {
        if let Some(device) = self.devices.get_mut(&node) {
            device.next_poll = cx.events.new_number();
            device.poll_at = cx.events.now() + wait;
            cx.events
                .schedule_in(wait, Event::Poll(node, device.next_poll));
        }
    }
}
