//! The simulated quorum device of a node: a scenario decides on its vote, or a simulated
//! `corosync-qnetd`.

pub use quorate_scenario::DeviceAction;
use std::time::Duration;

use quorate_engine::{ClientId, Input, NodeId, Notification, Reply, Request, RingId, track};
use quorate_proto::CsError;

use super::qnetd::{Algorithm, Qnetd, Votes};
use super::topology::Ring;
use super::{Cluster, DaemonState, Event, OperationError};
use crate::config::quorum_config;
use crate::log::LogEvent;

/// The name under which `corosync-qdevice` registers.
pub const DEVICE_NAME: &[u8] = b"Qdevice";

/// The delay between a membership change and the device's poll. A real device asks its server
/// first, which takes from milliseconds to its timeouts.
const DECISION_TIME: Duration = Duration::from_millis(10);

/// The interval in which programs try to replace the devices.
const RETRY: Duration = Duration::from_millis(1);

#[derive(Clone, Debug)]
pub(super) struct Device {
    client: ClientId,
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
    /// The vote has changed and has not been sent.
    vote_pending: bool,
}

impl Cluster {
    /// Starts or stops the quorum device of a node, or changes its vote.
    ///
    /// # Errors
    ///
    /// If the node is unknown, down or paused, or the device does not run.
    pub fn device(&mut self, node: NodeId, action: DeviceAction) -> Result<(), OperationError> {
        let index = self.active_index(node)?;
        let running = self.nodes[index].device.is_some();
        match action {
            DeviceAction::Start { vote } if !running => {
                self.start_device(node, index, Some(vote))?;
            }
            DeviceAction::Start { vote } | DeviceAction::Vote(vote) if running => {
                let action = if vote { "votes" } else { "does not vote" };
                self.record_device(index, action);
                self.leave_qnetd(index);
                self.change_vote(index, vote, Duration::ZERO);
            }
            DeviceAction::MasterWins(allow) if running => {
                let action = if allow {
                    "enables master_wins"
                } else {
                    "disables master_wins"
                };
                self.record_device(index, action);
                let name = DEVICE_NAME.to_vec();
                self.device_request(index, Request::QdeviceMasterWins { name, allow });
            }
            DeviceAction::Stop if running => {
                self.record_device(index, "stops");
                self.drop_device(index);
            }
            DeviceAction::Unregister if running => self.unregister_device(index),
            _ => return Err(OperationError::NoDevice(node)),
        }
        self.check_invariants();
        Ok(())
    }

    /// Gives every node of a cluster with a quorum device of model `net` a `corosync-qdevice`, which
    /// starts with the node, and follows a `corosync-qnetd` outside of the cluster. They end when
    /// a program registers a quorum device. Must be called before any node starts.
    pub fn start_qnetd(&mut self) {
        self.qnetd = Qnetd::new(&self.file_keys);
        self.qnetd_reachable = true;
    }

    /// Whether the devices follow a simulated `corosync-qnetd`.
    #[must_use]
    pub fn has_qnetd(&self) -> bool {
        self.qnetd.is_some()
    }

    /// Disconnects all devices from the simulated `corosync-qnetd`, or connects them again.
    pub fn set_qnetd_reachable(&mut self, reachable: bool) {
        if self.qnetd.is_none() || reachable == self.qnetd_reachable {
            return;
        }
        self.qnetd_reachable = reachable;
        self.qnetd = Qnetd::new(&self.file_keys);
        for index in 0..self.nodes.len() {
            let Some(device) = &self.nodes[index].device else {
                continue;
            };
            if !device.follows_qnetd || !device.registered {
                continue;
            }
            if reachable {
                self.report_members(index);
                self.report_quorum(index);
            } else if !self.votes_without_qnetd(index) {
                self.change_vote(index, false, Duration::ZERO);
            }
        }
        self.check_invariants();
    }

    /// With lms and `wait_for_all`, a device of a quorate node continues to vote until the next
    /// notification.
    fn votes_without_qnetd(&self, index: usize) -> bool {
        let qnetd = self.qnetd.as_ref();
        let is_lms = qnetd.is_some_and(|qnetd| qnetd.algorithm == Algorithm::Lms);
        let node = &self.nodes[index];
        let is_quorate = node.device.as_ref().is_some_and(|device| device.quorate);
        is_lms && is_quorate && node.keys.u8("quorum.wait_for_all") == Some(1)
    }

    /// Starts the device that follows `corosync-qnetd` on a node that has started.
    pub(super) fn start_following_device(&mut self, index: usize) {
        if self.qnetd.is_some() {
            // The node is up.
            let _ = self.start_device(self.nodes[index].id, index, None);
        }
    }

    /// Ends all devices that follow `corosync-qnetd`, because a program registers its own. Returns
    /// whether the request has to wait until they have unregistered on all nodes.
    pub(super) fn replaces_qnetd(&mut self, client: ClientId, request: &Request) -> bool {
        if self.qnetd.is_some() {
            self.end_qnetd();
            self.queue.push(self.now, Event::Register);
        } else if self.registrations.is_empty() {
            return false;
        }
        self.registrations.push((client, request.clone()));
        true
    }

    /// Passes the requests that wait to votequorum, once all messages are delivered.
    pub(super) fn register_programs(&mut self) {
        if !self.rings.values().all(Ring::is_idle) {
            return self.queue.push(self.now + RETRY, Event::Register);
        }
        for (client, request) in std::mem::take(&mut self.registrations) {
            // It may have disconnected.
            if let Some(&index) = self.clients.get(&client) {
                self.handle_when_resumed(index, Input::Request { client, request });
            }
        }
    }

    fn end_qnetd(&mut self) {
        self.qnetd = None;
        for index in 0..self.nodes.len() {
            let device = self.nodes[index].device.as_ref();
            if device.is_some_and(|device| device.follows_qnetd) {
                self.unregister_device(index);
            }
        }
    }

    /// The device of a node no longer follows `corosync-qnetd`.
    pub(super) fn leave_qnetd(&mut self, index: usize) {
        let device = self.nodes[index].device.as_mut();
        let follows = device.is_some_and(|device| std::mem::take(&mut device.follows_qnetd));
        if let Some(qnetd) = self.qnetd.as_mut().filter(|_| follows) {
            let votes = qnetd.disconnect(self.nodes[index].id);
            self.apply_votes(votes);
        }
    }

    fn report_members(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        let (Some(qnetd), Some(device)) = (&mut self.qnetd, &mut node.device) else {
            return;
        };
        device.vote = None;
        device.vote_pending = false;
        let listed = quorum_config(&node.keys).nodelist;
        let listed = listed.into_iter().map(|entry| entry.node).collect();
        let votes = qnetd.membership(node.id, listed, device.ring, device.members.clone());
        self.apply_votes(votes);
    }

    fn report_quorum(&mut self, index: usize) {
        if let Some(qnetd) = &mut self.qnetd {
            let votes = qnetd.quorum(self.nodes[index].id);
            self.apply_votes(votes);
        }
    }

    /// As ffsplit does, first takes votes, and then gives them.
    fn apply_votes(&mut self, votes: Votes) {
        for (node, vote) in votes {
            let wait = if vote {
                2 * DECISION_TIME
            } else {
                DECISION_TIME
            };
            if let Some(index) = self.index(node) {
                self.change_vote(index, vote, wait);
            }
        }
    }

    fn change_vote(&mut self, index: usize, vote: bool, wait: Duration) {
        if let Some(device) = &mut self.nodes[index].device {
            if device.follows_qnetd && device.vote == Some(vote) {
                return;
            }
            device.vote = Some(vote);
            device.vote_pending = true;
            self.schedule_poll(index, wait);
        }
    }

    /// Without a vote, the device follows `corosync-qnetd`.
    fn start_device(
        &mut self,
        node: NodeId,
        index: usize,
        vote: Option<bool>,
    ) -> Result<(), OperationError> {
        let action = match vote {
            Some(true) => "starts and votes",
            Some(false) => "starts and does not vote",
            None => "starts and follows corosync-qnetd",
        };
        self.record_device(index, action);
        let client = self.connect(node)?;
        self.nodes[index].device = Some(Device {
            client,
            vote,
            follows_qnetd: vote.is_none(),
            registered: false,
            ring: RingId::default(),
            members: Vec::new(),
            quorate: false,
            next_poll: 0,
            vote_pending: false,
        });
        let name = DEVICE_NAME.to_vec();
        self.device_request(index, Request::QdeviceRegister { name });
        Ok(())
    }

    fn unregister_device(&mut self, index: usize) {
        self.record_device(index, "unregisters");
        let name = DEVICE_NAME.to_vec();
        self.device_request(index, Request::QdeviceUnregister { name });
        self.drop_device(index);
    }

    fn drop_device(&mut self, index: usize) {
        self.leave_qnetd(index);
        if let Some(device) = self.nodes[index].device.take() {
            self.disconnect(device.client);
        }
    }

    fn record_device(&mut self, index: usize, action: &str) {
        let action = action.to_owned();
        self.record(Some(index), LogEvent::Qdevice { action });
    }

    /// Whether the device is about to send a new vote.
    pub(super) fn device_vote_pending(&self, index: usize) -> bool {
        let device = self.nodes[index].device.as_ref();
        device.is_some_and(|device| device.vote_pending)
    }

    pub(super) fn is_device(&self, index: usize, client: ClientId) -> bool {
        let device = self.nodes[index].device.as_ref();
        device.is_some_and(|device| device.client == client)
    }

    fn device_request(&mut self, index: usize, request: Request) {
        if let Some(client) = self.nodes[index]
            .device
            .as_ref()
            .map(|device| device.client)
        {
            self.handle(index, Input::Request { client, request });
        }
    }

    pub(super) fn on_device_reply(&mut self, index: usize, reply: &Reply) {
        let Some(device) = &mut self.nodes[index].device else {
            return;
        };
        if device.registered {
            // A poll with an outdated ring id fails; the device polls again for the new ring.
            return;
        }
        if *reply == Reply::Status(CsError::CS_OK) {
            device.registered = true;
            let request = Request::TrackStart {
                context: 0,
                flags: track::CHANGES,
            };
            self.device_request(index, request);
        } else {
            self.record_device(index, "is refused and gives up");
            self.drop_device(index);
        }
    }

    pub(super) fn on_device_notification(&mut self, index: usize, notification: &Notification) {
        let Some(device) = &mut self.nodes[index].device else {
            return;
        };
        let is_connected = device.follows_qnetd && self.qnetd_reachable;
        match notification {
            Notification::NodeList { ring, members } => {
                device.ring = *ring;
                device.members.clone_from(members);
                if is_connected {
                    return self.report_members(index);
                }
                if device.follows_qnetd {
                    device.vote = Some(false);
                }
                device.vote_pending = true;
                self.schedule_poll(index, DECISION_TIME);
            }
            Notification::Quorum { quorate, .. } => {
                device.quorate = *quorate;
                if is_connected {
                    self.report_quorum(index);
                } else if device.follows_qnetd {
                    self.change_vote(index, false, DECISION_TIME);
                }
            }
            _ => {}
        }
    }

    fn schedule_poll(&mut self, index: usize, wait: Duration) {
        let generation = self.number();
        if let Some(device) = &mut self.nodes[index].device {
            device.next_poll = generation;
            self.queue
                .push(self.now + wait, Event::Poll { index, generation });
        }
    }

    pub(super) fn poll_device(&mut self, index: usize, generation: u64) {
        let state = &mut self.nodes[index];
        let device = state.device.as_mut();
        let Some(device) = device.filter(|device| device.next_poll == generation) else {
            return;
        };
        device.vote_pending = false;
        let Some(cast_vote) = device.vote else {
            return;
        };
        let request = Request::QdevicePoll {
            name: DEVICE_NAME.to_vec(),
            cast_vote,
            ring: device.ring,
        };
        let registered = device.registered;
        let config = quorum_config(&state.keys).device.unwrap_or_default();
        // While the node is paused, the device waits for its last reply.
        if registered && state.running != DaemonState::Paused {
            self.device_request(index, request);
        }
        self.schedule_poll(index, Duration::from_millis(config.timeout.into()) / 2);
    }
}
