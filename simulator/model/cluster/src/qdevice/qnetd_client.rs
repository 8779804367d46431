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

/// The upper limit of a random offset for the heartbeats of a quorum device that starts during a
/// run. Heartbeats count from when the device connects to `corosync-qnetd`, and a real device
/// usually takes up to this long for that.
const CONNECT_TIME: Duration = Duration::from_secs(1);

impl Devices {
    /// Starts the simulated `corosync-qnetd`, if the cmap `keys` configure a quorum device that can
    /// use it.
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

    /// Sets the nodes that a partition separates from `corosync-qnetd`. The connections of their
    /// quorum devices begin to time out, and the other devices can reach the server again.
    pub(crate) fn set_cut_off(&mut self, cut_off: BTreeSet<Node>, cx: &mut DeviceContext<'_>) {
        self.cut_off = cut_off;
        self.update_all(cx);
    }

    /// Silences the connection from a node's quorum device to `corosync-qnetd`, because the node
    /// loses power. The device cannot close the connection, so the server notices only by a
    /// timeout.
    pub(crate) fn power_off(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        if self.sessions.contains_key(&node) {
            self.without_power.insert(node);
            self.update(node, cx);
        }
    }

    /// Sets whether the heuristics, the test commands of a node's quorum device, pass, and reports
    /// that to `corosync-qnetd`. With `mode: sync`, the device reports the result only with its
    /// next ring.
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

    /// Returns whether some node may still count its quorum device's vote although `corosync-qnetd`
    /// has given the vote to other nodes. That is possible until an interrupted connection to the
    /// server, or a hanging device, has timed out.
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

    /// Returns the nodes whose votequorum has an outdated idea of whether their quorum device
    /// votes. The device's next `votequorum_qdevice_poll` will correct that.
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

    /// Brings the connection between a node's quorum device and `corosync-qnetd` up to date with
    /// the time, the network and the state of both ends. Either end may close it after a timeout,
    /// and the device may connect again.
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

    /// Lets `corosync-qnetd` decide on the votes of the remaining devices, after it has lost the
    /// quorum device of `node`.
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

    /// Makes a quorum device that has lost `corosync-qnetd` give up its vote, and try to connect
    /// again after a random time.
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

    /// Connects a node's quorum device to `corosync-qnetd` if the device's next attempt is due now,
    /// and otherwise schedules that attempt.
    ///
    /// No connection is made or scheduled if `is_possible` is false. The caller passes false if the
    /// server is down or unreachable, or if the device hangs or waits for a paused corosync.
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

    /// Closes a quorum device's end of its connection to `corosync-qnetd`, because the device ends
    /// or the scenario sets its vote from now on.
    pub(super) fn leave_qnetd(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        if let Some(device) = self.devices.get_mut(&node) {
            (device.follows_qnetd, device.is_connecting) = (false, false);
        }
        if let Some(session) = self.sessions.get_mut(&node) {
            session.has_device = false;
        }
        self.update(node, cx);
    }

    /// Returns whether a node's quorum device considers its connection to `corosync-qnetd` open.
    /// That server may already have closed its own end.
    pub(super) fn is_connected(&self, node: Node) -> bool {
        self.sessions
            .get(&node)
            .is_some_and(|session| session.has_device)
    }

    /// Reports a node's ring and quorum to `corosync-qnetd`, after the node's quorum device has
    /// connected or its connection has been interrupted.
    fn report_all(&mut self, node: Node, cx: &mut DeviceContext<'_>) {
        self.sessions
            .entry(node)
            .and_modify(|session| session.is_behind = false);
        self.report_members(node, cx);
        self.report(node, cx, |qnetd| qnetd.quorum(node.id()));
    }

    /// Reports a node's ring to `corosync-qnetd`. The node's quorum device forgets its vote, and
    /// does not poll votequorum until the server has answered.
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

    /// Makes a node's quorum device send the new node list to `corosync-qnetd` after a reload of
    /// corosync.conf. With the algorithm ffsplit (fifty-fifty split), the device exits instead
    /// unless it and every node still have exactly one vote.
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

    /// Simulates a message from a node's quorum device to `corosync-qnetd`. The closure `message`
    /// applies it to the server, and the votes that it returns are sent to the devices. If the
    /// connection is interrupted, notes instead that the device must send its state again later.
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

    /// Sends the decisions of `corosync-qnetd` to the quorum devices that it reaches. Each decision
    /// gives a node the vote or takes it away.
    ///
    /// With the algorithm ffsplit, the server first takes votes away, and gives votes only when
    /// each losing device has confirmed that. So it gives none while an unreachable device may
    /// still cast its old vote. The algorithm lms does not wait for confirmations.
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

/// Returns whether a node's votequorum counts the vote of its quorum device. Returns `None` if the
/// node is down, or does not consider the device alive.
fn counted_vote(node: Node, services: &Services) -> Option<bool> {
    let flags = services.engine(node)?.node_info(node.id())?.flags;
    (flags & VOTEQUORUM_INFO_QDEVICE_ALIVE != 0)
        .then_some(flags & VOTEQUORUM_INFO_QDEVICE_CAST_VOTE != 0)
}

/// Returns the ids in the node list of a configuration.
fn listed_nodes(keys: &Keys) -> Vec<NodeId> {
    let listed = quorum_config(keys).nodelist;
    listed.into_iter().map(|entry| entry.node).collect()
}
