//! The simulated quorum devices, which are clients of votequorum: a scenario decides on their
//! votes, or a simulated `corosync-qnetd`.

mod qnetd_client;
mod qnetd;
mod session;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_engine::{ClientId, Input, NodeId, Notification, Reply, Request, RingId, track};
use quorate_proto::CsError;
use quorate_random::Rng;
use quorate_scenario::DeviceAction;
use quorate_scenario::log::LogEvent;

use crate::node::Node;
use crate::services::{Corosync, OutputKind, Services};
use crate::event_queue::{Event, EventQueue};
use qnetd::Qnetd;
use session::Session;

/// The name under which `corosync-qdevice` registers.
pub const DEVICE_NAME: &[u8] = b"Qdevice";

/// The delay between a membership change and the device's poll, if its server answers.
const DECISION_TIME: Duration = Duration::from_millis(10);

/// The interval in which programs try to replace the devices.
const RETRY: Duration = Duration::from_millis(1);

#[derive(Clone, Debug)]
struct Device {
    client: ClientId,
    started_at: Duration,
    /// `None` while it waits for `corosync-qnetd`, and does not poll.
    vote: Option<bool>,
    /// Whether `corosync-qnetd` decides.
    follows_qnetd: bool,
    registered: bool,
    /// The ring and members of the last node list notification.
    ring: RingId,
    members: Vec<NodeId>,
    quorate: bool,
    /// The number of the scheduled poll; others are ignored.
    next_poll: u64,
    poll_at: Duration,
    is_hung: bool,
    /// When it last tried to connect to `corosync-qnetd` or will next, and whether it will succeed then.
    attempt_at: Option<Duration>,
    is_connecting: bool,
    /// The vote has changed and has not been sent.
    vote_pending: bool,
}

impl Device {
    /// Whether it connects to `corosync-qnetd`.
    fn is_client(&self) -> bool {
        self.follows_qnetd && self.registered
    }
}

/// The other parts of the cluster.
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

#[derive(Clone, Debug)]
pub(crate) struct Devices {
    devices: BTreeMap<Node, Device>,
    qnetd: Option<Qnetd>,
    is_qnetd_running: bool,
    /// Whether there would be a server if the configuration had a quorum device.
    pub(crate) awaits_configuration: bool,
    sessions: BTreeMap<Node, Session>,
    /// The nodes that have lost their power while the server still has their session.
    without_power: BTreeSet<Node>,
    rng: Rng,
    /// Nodes in another partition than `corosync-qnetd`, and those whose heuristics fail.
    cut_off: BTreeSet<Node>,
    failing: BTreeSet<Node>,
    /// Nodes on which `corosync-qdevice` does not start with corosync.
    disabled: BTreeSet<Node>,
    /// Programs that register quorum devices, and wait until the simulated ones have ended.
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
            rng: Rng::new(seed ^ u64::from_be_bytes(*b"qdevices")),
            cut_off: BTreeSet::new(),
            failing: BTreeSet::new(),
            disabled: BTreeSet::new(),
            registrations: Vec::new(),
        }
    }

    /// Returns false if the action requires a device, and none runs.
    pub(crate) fn act(&mut self, node: Node, action: DeviceAction, cx: &mut DeviceContext<'_>) -> bool {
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
            (DeviceAction::Stop, true) => {
                cx.record(node, "stops");
                self.remove(node, cx);
            }
            (DeviceAction::Unregister, true) => self.unregister(node, cx),
        }
        true
    }

    /// Returns false if the node's configuration has no device that `corosync-qdevice` can run.
    fn enable(&mut self, node: Node, cx: &mut DeviceContext<'_>) -> bool {
        let Some(server) = Qnetd::new(&cx.services.config(node).keys) else {
            return false;
        };
        self.disabled.remove(&node);
        self.awaits_configuration = false;
        self.is_qnetd_running |= self.qnetd.is_none();
        // The server takes a cluster's algorithm and tie-breaker from the first device that connects.
        if self.sessions.is_empty() {
            self.qnetd = Some(server);
        }
        self.node_started(node, cx);
        true
    }

    /// To votequorum, a device that hangs is one that has disconnected: it stays registered, and does not poll.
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

    /// Whether no device is about to send a new vote, to connect or to lose its connection, and no program waits to replace one.
    pub(crate) fn is_idle(&self) -> bool {
        self.registrations.is_empty()
            && !self
                .devices
                .values()
                .any(|it| it.vote_pending || it.is_connecting)
            && self.sessions.values().all(|it| it.deadline().is_none())
    }

    /// A device that follows `corosync-qnetd` starts with its node.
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

    /// Ends all devices that follow `corosync-qnetd` if a program registers its own. Returns
    /// whether the request has to wait until they have unregistered on all nodes.
    pub(crate) fn defers(
        &mut self,
        client: ClientId,
        request: &Request,
        cx: &mut DeviceContext<'_>,
    ) -> bool {
        if !matches!(request, Request::QdeviceRegister { .. }) {
            return false;
        }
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

    /// Passes the requests that wait to votequorum, once all messages are delivered.
    pub(crate) fn register_programs(&mut self, is_delivered: bool, cx: &mut DeviceContext<'_>) {
        if !is_delivered {
            return cx.events.schedule_in(RETRY, Event::Register);
        }
        for (client, request) in std::mem::take(&mut self.registrations) {
            // It may have disconnected.
            if let Some(node) = cx.services.node_of(client) {
                cx.on(node)
                    .handle_when_resumed(Input::Request { client, request });
            }
        }
    }

    /// Handles the replies and notifications that corosync has sent to devices.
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
            self.request(
                node,
                Request::QdevicePoll {
                    name,
                    cast_vote,
                    ring,
                },
                cx,
            );
        }
        self.schedule_poll(node, cx.services.config(node).config.heartbeat().poll, cx);
    }

    fn nodes_with(&self, is_wanted: impl Fn(&Device) -> bool) -> Vec<Node> {
        let wanted = self.devices.iter().filter(|(_, device)| is_wanted(device));
        wanted.map(|(node, _)| *node).collect()
    }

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

    /// Without a vote, the device follows `corosync-qnetd`.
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

    fn unregister(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        cx.record(node, "unregisters");
        let name = DEVICE_NAME.to_vec();
        self.request(node, Request::QdeviceUnregister { name }, cx);
        self.remove(node, cx);
    }

    fn remove(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        self.leave_qnetd(node, cx);
        if let Some(device) = self.devices.remove(&node) {
            cx.on(node).disconnect(device.client);
        }
    }

    fn request(&mut self, node: Node, request: Request, cx: &mut DeviceContext<'_>) {
        if let Some(&Device { client, .. }) = self.devices.get(&node) {
            cx.on(node).handle(Input::Request { client, request });
            self.dispatch(cx);
        }
    }

    fn track(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        let (context, flags) = (0, track::CHANGES);
        self.request(node, Request::TrackStart { context, flags }, cx);
    }

    fn on_reply(&mut self, node: Node, reply: &Reply, cx: &mut DeviceContext<'_>) {
        // A poll with an outdated ring id fails; the device polls again for the new ring.
        let Some(device) = self
            .devices
            .get_mut(&node)
            .filter(|device| !device.registered)
        else {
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

    fn on_notification(&mut self, node: Node, notification: Notification, cx: &mut DeviceContext<'_>) {
        let is_connected = self.is_connected(node);
        let Some(device) = self.devices.get_mut(&node) else {
            return;
        };
        match notification {
            Notification::NodeList { ring, members } => {
                (device.ring, device.members) = (ring, members);
                if is_connected {
                    return self.report_members(node, cx);
                }
                if device.follows_qnetd {
                    device.vote = Some(false);
                }
                device.vote_pending = true;
                self.schedule_poll(node, DECISION_TIME, cx);
                self.update(node, cx);
            }
            Notification::Quorum { quorate, .. } => {
                device.quorate = quorate;
                if is_connected {
                    self.report(node, cx, |qnetd| qnetd.quorum(node.id()));
                } else if device.follows_qnetd {
                    self.change_vote(node, false, DECISION_TIME, cx);
                }
            }
            _ => {}
        }
    }

    fn schedule_poll(&mut self, node: Node, wait: Duration, cx: &mut DeviceContext<'_>) {
        if let Some(device) = self.devices.get_mut(&node) {
            (device.next_poll, device.poll_at) = (cx.events.new_number(), cx.events.now() + wait);
            cx.events.schedule_in(wait, Event::Poll(node, device.next_poll));
        }
    }
}
