//! The devices that follow `corosync-qnetd`: their connections to it, their reports, and its votes.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_conf::{Keys, quorum_config};
use quorate_engine::NodeId;
use quorate_proto::votequorum::{VOTEQUORUM_INFO_QDEVICE_ALIVE, VOTEQUORUM_INFO_QDEVICE_CAST_VOTE};

use super::qnetd::{Algorithm, Qnetd, Votes, suits_ffsplit};
use super::session::{Loss, Obstacles, Session};
use super::{DeviceContext, DECISION_TIME, Device, Devices};
use crate::node::Node;
use crate::services::Services;
use crate::event_queue::Event;

/// A real device usually connects within this time after its node's start. Its heartbeats count from then.
const CONNECT_TIME: Duration = Duration::from_secs(1);

impl Devices {
    pub(crate) fn start_qnetd(&mut self, keys: &Keys) {
        self.qnetd = Qnetd::new(keys);
        self.is_qnetd_running = true;
    }

    pub(crate) fn has_qnetd(&self) -> bool {
        self.qnetd.is_some()
    }

    /// Kills the server, whose machine then closes its connections, or starts it.
    pub(crate) fn set_qnetd_running(&mut self, is_running: bool, cx: &mut DeviceContext<'_>) {
        if self.qnetd.is_none() || is_running == self.is_qnetd_running {
            return;
        }
        self.is_qnetd_running = is_running;
        self.qnetd = Qnetd::new(&cx.services.file().keys);
        self.sessions
            .values_mut()
            .for_each(|session| session.has_server = false);
        self.update_all(cx);
    }

    /// The nodes that a partition separates from `corosync-qnetd` have changed.
    pub(crate) fn set_cut_off(&mut self, cut_off: BTreeSet<Node>, cx: &mut DeviceContext<'_>) {
        self.cut_off = cut_off;
        self.update_all(cx);
    }

    /// A node's device is about to end without closing its connection.
    pub(crate) fn power_off(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        if self.sessions.contains_key(&node) {
            self.without_power.insert(node);
            self.update(node, cx);
        }
    }

    /// With `mode: sync`, a device reports the result only with its next ring.
    pub(crate) fn set_heuristics(&mut self, node: Node, pass: bool, cx: &mut DeviceContext<'_>) {
        let verb = if pass { "passes" } else { "fails" };
        cx.record(node, &format!("{verb} its heuristics"));
        if pass {
            self.failing.remove(&node);
        } else {
            self.failing.insert(node);
        }
        if cx
            .services
            .config(node)
            .keys
            .str("quorum.device.heuristics.mode")
            != Some("sync")
        {
            self.report(node, cx, |qnetd| qnetd.heuristics(node.id(), pass));
        }
    }

    /// Whether a node may count a vote of its device that the server has taken back.
    pub(crate) fn may_be_outdated(&self, services: &Services) -> bool {
        let hangs = || self.devices.values().any(|device| device.is_hung);
        self.sessions
            .values()
            .any(|session| session.deadline().is_some())
            || (hangs() && services.awaits_timeout())
    }

    /// Whether a node counts a vote that its device no longer casts, because the device has ended or has yet to poll again.
    pub(crate) fn counts_old_vote(&self, node: Node, services: &Services) -> bool {
        let vote = self.devices.get(&node).and_then(|device| device.vote);
        self.has_qnetd() && counted_vote(node, services) == Some(true) && vote != Some(true)
    }

    /// The nodes whose vote the next poll will change. A node's own message from an old ring can undo a poll.
    pub(crate) fn awaiting_poll(&self, services: &Services) -> impl Iterator<Item = Node> {
        self.devices.iter().filter_map(move |(&node, device)| {
            (device.is_client() && !device.is_hung && device.vote? != counted_vote(node, services)?)
                .then_some(node)
        })
    }

    fn update_all(&mut self, cx: &mut DeviceContext<'_>) {
        let nodes = self
            .sessions
            .keys()
            .copied()
            .chain(self.nodes_with(Device::is_client));
        BTreeSet::from_iter(nodes)
            .into_iter()
            .for_each(|node| self.update(node, cx));
    }

    /// Lets a node's connection follow the time, the network, and the states of its ends.
    pub(crate) fn update(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        let (now, is_paused) = (cx.events.now(), cx.on(node).is_paused());
        let blocked_from = self.devices.get(&node).and_then(|device| {
            let by_pause = is_paused.then_some(device.poll_at.max(now));
            device.is_hung.then_some(now).or(by_pause)
        });
        let is_cut = self.cut_off.contains(&node) || self.without_power.contains(&node);
        let obstacles = Obstacles {
            is_cut,
            blocked_from,
        };
        let before = self.sessions.get(&node).and_then(Session::deadline);
        while let Some(loss) = self
            .sessions
            .get_mut(&node)
            .and_then(|it| it.update(now, obstacles))
        {
            self.lose(node, loss, cx);
        }
        match self.sessions.get(&node).copied() {
            Some(session) if session.works() && session.is_behind => self.report_all(node, cx),
            Some(session) if session.has_server || session.has_device => {
                if let Some(at) = session.deadline().filter(|at| Some(*at) != before) {
                    cx.events.schedule_at(at, Event::Heartbeat(node));
                }
            }
            _ => {
                self.sessions.remove(&node);
                self.without_power.remove(&node);
                let is_possible = self.is_qnetd_running
                    && !self.cut_off.contains(&node)
                    && blocked_from.is_none();
                self.connect(node, is_possible, cx);
            }
        }
    }

    fn lose(&mut self, node: Node, loss: Loss, cx: &mut DeviceContext<'_>) {
        if loss == Loss::OfDevice {
            if self.sessions.get(&node).is_some_and(|it| {
                it.has_device || it.deadline().is_some_and(|at| at <= cx.events.now())
            }) {
                cx.record(node, "is given up by corosync-qnetd");
            }
            let votes = self.qnetd.as_mut().map(|qnetd| qnetd.disconnect(node.id()));
            return self.apply_votes(votes.unwrap_or_default(), cx);
        }
        cx.record(node, "loses corosync-qnetd");
        let running = cx.services.config(node);
        // With lms and `wait_for_all`, a device of a quorate node continues to vote until the next notification.
        let is_lms = self.qnetd.iter().any(|it| it.algorithm == Algorithm::Lms);
        let keeps_vote = is_lms && running.keys.u8("quorum.wait_for_all") == Some(1);
        let delay = self.rng.below(running.config.heartbeat().poll * 9 / 10);
        if let Some(device) = self.devices.get_mut(&node) {
            device.attempt_at = Some(cx.events.now() + delay);
            if !(keeps_vote && device.quorate && device.vote.is_some()) {
                self.change_vote(node, false, Duration::ZERO, cx);
            }
        }
    }

    /// Connects a device if that is possible and its next attempt is due, or else schedules that.
    fn connect(&mut self, node: Node, is_possible: bool, cx: &mut DeviceContext<'_>) {
        let Some(device) = self
            .devices
            .get_mut(&node)
            .filter(|it| it.is_client() && !it.members.is_empty())
        else {
            return;
        };
        let (now, heartbeat) = (
            cx.events.now(),
            cx.services.config(node).config.heartbeat(),
        );
        let (is_first, attempt) = (
            device.attempt_at.is_none(),
            device.attempt_at.get_or_insert(now),
        );
        if *attempt < now {
            let late = (now - *attempt)
                .as_micros()
                .div_ceil(heartbeat.interval.as_micros());
            *attempt += heartbeat.interval * late as u32;
        }
        device.is_connecting = is_possible && *attempt > now;
        if device.is_connecting {
            cx.events.schedule_at(*attempt, Event::Heartbeat(node));
        } else if is_possible {
            let is_started_by_step = is_first && !device.started_at.is_zero();
            let opened_at = if is_started_by_step {
                now + self.rng.below(CONNECT_TIME)
            } else {
                now
            };
            self.sessions
                .insert(node, Session::new(heartbeat, opened_at, now));
            if !is_first {
                cx.record(node, "reaches corosync-qnetd");
            }
            self.report_all(node, cx);
        }
    }

    /// The device of a node ends, or no longer follows `corosync-qnetd`.
    pub(super) fn leave_qnetd(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        if let Some(device) = self.devices.get_mut(&node) {
            (device.follows_qnetd, device.is_connecting) = (false, false);
        }
        if let Some(session) = self.sessions.get_mut(&node) {
            session.has_device = false;
        }
        self.update(node, cx);
    }

    /// Whether a device has a connection, or believes so.
    pub(super) fn is_connected(&self, node: Node) -> bool {
        self.sessions
            .get(&node)
            .is_some_and(|session| session.has_device)
    }

    fn report_all(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        self.sessions
            .entry(node)
            .and_modify(|session| session.is_behind = false);
        self.report_members(node, cx);
        self.report(node, cx, |qnetd| qnetd.quorum(node.id()));
    }

    /// The device does not poll until the server has answered.
    pub(super) fn report_members(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        let Some(device) = self.devices.get_mut(&node) else {
            return;
        };
        (device.vote, device.vote_pending) = (None, false);
        let listed = listed_nodes(&cx.services.config(node).keys);
        let (ring, members, passes) = (
            device.ring,
            device.members.clone(),
            !self.failing.contains(&node),
        );
        self.report(node, cx, |qnetd| {
            qnetd.membership(node.id(), listed, ring, members, passes)
        });
    }

    /// A device reports a new node list. With ffsplit, it exits unless it and every node still have one vote.
    pub(super) fn on_reload(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        if !self.devices.get(&node).is_some_and(Device::is_client) {
            return;
        }
        let keys = &cx.services.config(node).keys;
        let is_ffsplit = self
            .qnetd
            .iter()
            .any(|it| it.algorithm == Algorithm::Ffsplit);
        if is_ffsplit && !suits_ffsplit(keys) {
            return self.unregister(node, cx);
        }
        let listed = listed_nodes(keys);
        self.report(node, cx, |qnetd| qnetd.node_list(node.id(), listed));
    }

    /// Sends a message to the server, if the session works.
    pub(super) fn report(
        &mut self,
        node: Node,
        cx: &mut DeviceContext<'_>,
        message: impl FnOnce(&mut Qnetd) -> Votes,
    ) {
        match (self.sessions.get_mut(&node), &mut self.qnetd) {
            (Some(session), Some(qnetd)) if session.works() => {
                session.reported_at = cx.events.now();
                let votes = message(qnetd);
                self.apply_votes(votes, cx);
            }
            (Some(session), _) => session.is_behind = true,
            (None, _) => {}
        }
    }

    /// As ffsplit does, first takes votes, and gives them when each device has confirmed that.
    fn apply_votes(&mut self, votes: Votes, cx: &mut DeviceContext<'_>) {
        let mut votes_sent = Vec::new();
        let mut is_confirmed = true;
        for (node, session) in &mut self.sessions {
            let Some(&(_, vote)) = votes.iter().rfind(|(id, _)| *id == node.id()) else {
                continue;
            };
            if session.works() {
                votes_sent.push((*node, vote));
            } else if self
                .devices
                .get(node)
                .is_none_or(|it| it.vote != Some(vote))
            {
                session.is_behind = true;
                is_confirmed &= vote || self.qnetd.iter().any(|it| it.algorithm == Algorithm::Lms);
            }
        }
        for (node, vote) in votes_sent
            .into_iter()
            .filter(|(_, vote)| is_confirmed || !vote)
        {
            self.change_vote(node, vote, DECISION_TIME * if vote { 2 } else { 1 }, cx);
        }
    }
}

/// The vote of a node's device as its votequorum has it; `None` if the device does not count as alive.
fn counted_vote(node: Node, services: &Services) -> Option<bool> {
    let flags = services.engine(node)?.node_info(node.id())?.flags;
    (flags & VOTEQUORUM_INFO_QDEVICE_ALIVE != 0)
        .then_some(flags & VOTEQUORUM_INFO_QDEVICE_CAST_VOTE != 0)
}

fn listed_nodes(keys: &Keys) -> Vec<NodeId> {
    let listed = quorum_config(keys).nodelist;
    listed.into_iter().map(|entry| entry.node).collect()
}
