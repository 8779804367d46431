//! Simulates a quorum device as a client of `corosync-qnetd`: it connects, reports its node's
//! rings, and receives votes.
//!
//! A [`Session`] is one device's connection to that server. It *works* while messages pass both
//! ways. It is *silent* while the network is cut or the device does nothing, and after a timeout
//! either end *gives the other up* by closing its own end.
//!
//! No packets are simulated. While a session works, a report is a direct call of [`Qnetd`]. While
//! it does not, the session only remembers that something is missing (it is *behind*), and the
//! device reports its whole state again once messages pass.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_conf::{Keys, quorum_config};
use quorate_engine::NodeId;
use quorate_proto::votequorum::{VOTEQUORUM_INFO_QDEVICE_ALIVE, VOTEQUORUM_INFO_QDEVICE_CAST_VOTE};

use super::qnetd::{Algorithm, Qnetd, Votes, suits_ffsplit};
use super::session::{Loss, Obstacles, Session};
use super::{DECISION_TIME, Device, DeviceContext, Devices};
use crate::event_queue::Event;
use crate::node::Node;
use crate::services::Services;

/// The upper limit of the random offset of a device's heartbeats, if the device starts during a
/// run. Heartbeats count from when the device connects, and a real device usually takes up to this
/// long for that.
const CONNECT_TIME: Duration = Duration::from_secs(1);

impl Devices {
    /// Starts the server, if the cmap `keys` configure a quorum device that can use it.
    pub(crate) fn start_qnetd(&mut self, keys: &Keys) {
        self.qnetd = Qnetd::new(keys);
        self.is_qnetd_running = true;
    }

    pub(crate) fn has_qnetd(&self) -> bool {
        self.qnetd.is_some()
    }

    fn algorithm(&self) -> Option<Algorithm> {
        self.qnetd.as_ref().map(|qnetd| qnetd.algorithm)
    }

    /// Kills `corosync-qnetd` or starts it again. The machine of a killed server closes the
    /// server's connections, and a restarted server remembers nothing.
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

    /// Sets the nodes that a partition separates from the server. Their sessions begin to time out.
    pub(crate) fn set_cut_off(&mut self, cut_off: BTreeSet<Node>, cx: &mut DeviceContext<'_>) {
        self.cut_off = cut_off;
        self.update_all(cx);
    }

    /// Silences the session of a node that loses power. The device cannot close its connection, so
    /// the server notices only by a timeout.
    pub(crate) fn power_off(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        if self.sessions.contains_key(&node) {
            self.without_power.insert(node);
            self.update(node, cx);
        }
    }

    /// Sets whether a node's heuristics pass, and reports that to the server. With `mode: sync`,
    /// the device reports the new result only with its next ring.
    pub(crate) fn set_heuristics(&mut self, node: Node, pass: bool, cx: &mut DeviceContext<'_>) {
        let verb = if pass { "passes" } else { "fails" };
        cx.record(node, &format!("{verb} its heuristics"));
        if pass {
            self.failing.remove(&node);
        } else {
            self.failing.insert(node);
        }
        let keys = &cx.services.config(node).keys;
        let mode = keys.str("quorum.device.heuristics.mode");
        if !mode.is_some_and(|mode| mode.eq_ignore_ascii_case("sync")) {
            self.report(node, cx, |qnetd| qnetd.heuristics(node.id(), pass));
        }
    }

    /// Returns whether some node may still count its device's vote although the server has given
    /// the vote to other nodes. That is possible until a silent session, or a hanging device, has
    /// timed out.
    pub(crate) fn may_be_outdated(&self, services: &Services) -> bool {
        let hangs = || self.devices.values().any(|device| device.is_hung);
        self.sessions
            .values()
            .any(|session| session.deadline().is_some())
            || (hangs() && services.awaits_timeout())
    }

    /// Returns whether a node's votequorum counts a vote that its device no longer casts, because
    /// the device has ended or has yet to poll again.
    pub(crate) fn counts_old_vote(&self, node: Node, services: &Services) -> bool {
        let vote = self.devices.get(&node).and_then(|device| device.vote);
        self.has_qnetd() && counted_vote(node, services) == Some(true) && vote != Some(true)
    }

    /// Returns the nodes whose votequorum has an outdated idea of whether their device votes. The
    /// device's next poll will correct that.
    ///
    /// This can happen even if the vote has not changed, because a node's own delayed message from
    /// an old ring can restore the old value.
    pub(crate) fn awaiting_poll(&self, services: &Services) -> impl Iterator<Item = Node> {
        self.devices.iter().filter_map(move |(&node, device)| {
            if !device.is_client() || device.is_hung {
                return None;
            }
            let cast = device.vote?;
            let counted = counted_vote(node, services)?;
            (cast != counted).then_some(node)
        })
    }

    fn update_all(&mut self, cx: &mut DeviceContext<'_>) {
        let mut nodes = BTreeSet::from_iter(self.nodes_with(Device::is_client));
        nodes.extend(self.sessions.keys());
        for node in nodes {
            self.update(node, cx);
        }
    }

    /// Brings a node's session up to date with the time, the network and the state of both ends.
    /// Either end may give the other up, and the device may connect again.
    pub(crate) fn update(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        let now = cx.events.now();
        let is_paused = cx.on(node).is_paused();
        // The device of a paused node works until its next poll, which then blocks.
        let blocked_from = self.devices.get(&node).and_then(|device| {
            let by_pause = is_paused.then_some(device.poll_at.max(now));
            device.is_hung.then_some(now).or(by_pause)
        });
        let is_cut = self.cut_off.contains(&node) || self.without_power.contains(&node);
        let obstacles = Obstacles {
            is_cut,
            blocked_from,
        };
        let old_deadline = self.sessions.get(&node).and_then(Session::deadline);
        // Each `update` closes at most one end, and the other end may follow at once.
        while let Some(session) = self.sessions.get_mut(&node) {
            match session.update(now, obstacles) {
                Some(Loss::OfDevice) => self.on_device_lost(node, cx),
                Some(Loss::OfServer) => self.on_server_lost(node, cx),
                None => break,
            }
        }
        match self.sessions.get(&node).copied() {
            // A session that works again catches up, a silent session waits for its next timeout,
            // and without a session the device tries to connect.
            Some(session) if session.works() && session.is_behind => self.report_all(node, cx),
            Some(session) if session.has_server || session.has_device => {
                if let Some(at) = session.deadline().filter(|at| Some(*at) != old_deadline) {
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

    /// Lets the server decide on the votes of the remaining devices, after it has lost the device
    /// of `node`.
    fn on_device_lost(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        // Log only a timeout, and not a connection that an ending device has closed.
        let now = cx.events.now();
        let has_timed_out =
            |it: &Session| it.has_device || it.deadline().is_some_and(|at| at <= now);
        if self.sessions.get(&node).is_some_and(has_timed_out) {
            cx.record(node, "is given up by corosync-qnetd");
        }
        if let Some(qnetd) = &mut self.qnetd {
            let votes = qnetd.disconnect(node.id());
            self.apply_votes(votes, cx);
        }
    }

    /// Makes a device that has lost the server give up its vote, and try to connect again after a
    /// random time.
    fn on_server_lost(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        cx.record(node, "loses corosync-qnetd");
        let running = cx.services.config(node);
        // With lms and `wait_for_all`, the device of a quorate node continues to vote until the
        // next notification.
        let is_lms = self.algorithm() == Some(Algorithm::Lms);
        let keeps_vote = is_lms && running.keys.u8("quorum.wait_for_all") == Some(1);
        let delay = self.rng.below(running.config.heartbeat().poll * 9 / 10);
        if let Some(device) = self.devices.get_mut(&node) {
            device.attempt_at = Some(cx.events.now() + delay);
            if !(keeps_vote && device.quorate && device.vote.is_some()) {
                self.change_vote(node, false, Duration::ZERO, cx);
            }
        }
    }

    /// Connects a node's device if its next attempt is due now, and otherwise schedules that
    /// attempt. Does neither unless a connection `is_possible`: the server is up and reachable, and
    /// the device neither hangs nor waits for a paused corosync.
    fn connect(&mut self, node: Node, is_possible: bool, cx: &mut DeviceContext<'_>) {
        let device = self.devices.get_mut(&node);
        let Some(device) = device.filter(|it| it.is_client() && !it.members.is_empty()) else {
            return;
        };
        let now = cx.events.now();
        let heartbeat = cx.services.config(node).config.heartbeat();
        let is_first = device.attempt_at.is_none();
        let attempt = device.attempt_at.get_or_insert(now);
        // The device has kept trying once per heartbeat, so find its first attempt from now on.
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
            // A device that starts during the run gets a random phase for its heartbeats.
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

    /// Closes a device's end of its session, because the device ends or the scenario sets its vote
    /// from now on.
    pub(super) fn leave_qnetd(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        if let Some(device) = self.devices.get_mut(&node) {
            (device.follows_qnetd, device.is_connecting) = (false, false);
        }
        if let Some(session) = self.sessions.get_mut(&node) {
            session.has_device = false;
        }
        self.update(node, cx);
    }

    /// Returns whether the device's end of its session is open. The server may already have closed
    /// its own end.
    pub(super) fn is_connected(&self, node: Node) -> bool {
        self.sessions
            .get(&node)
            .is_some_and(|session| session.has_device)
    }

    /// Reports a node's ring and quorum, after its device has connected or its session has fallen
    /// behind.
    fn report_all(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        self.sessions
            .entry(node)
            .and_modify(|session| session.is_behind = false);
        self.report_members(node, cx);
        self.report(node, cx, |qnetd| qnetd.quorum(node.id()));
    }

    /// Reports a node's ring. The device forgets its vote, and does not poll until the server has
    /// answered.
    pub(super) fn report_members(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        let Some(device) = self.devices.get_mut(&node) else {
            return;
        };
        (device.vote, device.vote_pending) = (None, false);
        let listed = listed_nodes(&cx.services.config(node).keys);
        let (ring, members) = (device.ring, device.members.clone());
        let passes = !self.failing.contains(&node);
        self.report(node, cx, |qnetd| {
            qnetd.membership(node.id(), listed, ring, members, passes)
        });
    }

    /// Reports the new node list after a reload of corosync.conf. With ffsplit, the device exits
    /// instead unless it and every node still have exactly one vote.
    pub(super) fn on_reload(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        if !self.devices.get(&node).is_some_and(Device::is_client) {
            return;
        }
        let keys = &cx.services.config(node).keys;
        if self.algorithm() == Some(Algorithm::Ffsplit) && !suits_ffsplit(keys) {
            return self.unregister(node, cx);
        }
        let listed = listed_nodes(keys);
        self.report(node, cx, |qnetd| qnetd.node_list(node.id(), listed));
    }

    /// Sends a report, which the closure `message` applies to the server, and applies the resulting
    /// votes. If the session does not work, marks it as behind instead.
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

    /// Sends the server's decisions to the devices that it reaches.
    ///
    /// With ffsplit, the server first takes votes away, and gives votes only when each losing
    /// device has confirmed that. So it gives none while an unreachable device may still cast its
    /// old vote. The algorithm lms does not wait for confirmations.
    fn apply_votes(&mut self, votes: Votes, cx: &mut DeviceContext<'_>) {
        let mut votes_sent = Vec::new();
        let mut is_confirmed = true;
        let is_lms = self.algorithm() == Some(Algorithm::Lms);
        for (node, session) in &mut self.sessions {
            let Some(&(_, vote)) = votes.iter().rfind(|(id, _)| *id == node.id()) else {
                continue;
            };
            let present_vote = self.devices.get(node).and_then(|device| device.vote);
            if session.works() {
                votes_sent.push((*node, vote));
            } else if present_vote != Some(vote) {
                // The device misses a change of its vote, and so cannot confirm a lost vote.
                session.is_behind = true;
                is_confirmed &= vote || is_lms;
            }
        }
        for (node, vote) in votes_sent {
            // A vote is given later than one is taken away, so that the losers poll first.
            if is_confirmed || !vote {
                let factor = if vote { 2 } else { 1 };
                self.change_vote(node, vote, DECISION_TIME * factor, cx);
            }
        }
    }
}

/// Returns whether a node's votequorum counts the vote of its device. Returns `None` if the node is
/// down, or does not consider the device alive.
fn counted_vote(node: Node, services: &Services) -> Option<bool> {
    let flags = services.engine(node)?.node_info(node.id())?.flags;
    (flags & VOTEQUORUM_INFO_QDEVICE_ALIVE != 0)
        .then_some(flags & VOTEQUORUM_INFO_QDEVICE_CAST_VOTE != 0)
}

fn listed_nodes(keys: &Keys) -> Vec<NodeId> {
    let listed = quorum_config(keys).nodelist;
    listed.into_iter().map(|entry| entry.node).collect()
}
