//! The requests of the quorum device, a local client that casts additional votes for its node's
//! partition.
//!
//! A device first registers its name, which must be the same on all nodes. It then polls regularly
//! to say that it is alive and whether it votes. If a poll is overdue, the vote is withdrawn. Since
//! votequorum 8.1, a device can also attach *extra info* to its node, which is opaque data that all
//! nodes can read.
//!
//! A vote for an old membership could make both sides of a split quorate. So each poll names the
//! ring for which the device has decided, and a membership change waits until the device has polled
//! for the new ring or `sync_timeout` has passed.

use crate::config::DeviceConfig;
use crate::effect::{Effect, KeyValue, LogLevel, Timer};
use crate::engine::Engine;
use crate::ids::{ClientId, NodeId, RingId};
use crate::message::Message;
use crate::node::NodeFlags;
use quorate_proto::CsError;
use quorate_proto::votequorum::{EXTRA_INFO_MAX, NAME_LEN};

/// The local node's view of the quorum device. The device's votes are in the node table, and its
/// status is in the flags of each node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Qdevice {
    /// The name under which a quorum device first registered on any node. It is empty if this node
    /// knows of no device.
    pub(crate) name: Vec<u8>,
    /// The milliseconds after the last `votequorum_qdevice_poll` at which the vote is withdrawn
    /// (`quorum.device.timeout`).
    pub(crate) timeout: u32,
    /// The milliseconds for which a membership change waits for a poll
    /// (`quorum.device.sync_timeout`).
    pub(crate) sync_timeout: u32,
    /// Whether the configuration permits a quorum device. A reload with conflicting options clears
    /// this flag, and most requests of the device then fail.
    pub(crate) enabled: bool,
    /// The client that is waiting for the reply to its `votequorum_qdevice_register`.
    pub(crate) registering: Option<ClientId>,
    /// Whether the local device has turned on `master_wins`, with which its vote alone makes a
    /// partition quorate.
    pub(crate) master_wins: bool,
    timer_armed: bool,
}

impl Default for Qdevice {
    fn default() -> Self {
        let DeviceConfig {
            timeout,
            sync_timeout,
            ..
        } = DeviceConfig::default();
        Qdevice {
            name: Vec::new(),
            timeout,
            sync_timeout,
            enabled: true,
            registering: None,
            master_wins: false,
            timer_armed: false,
        }
    }
}

impl Engine {
    pub(crate) fn is_qdevice_registered(&self) -> bool {
        self.nodes
            .local
            .flags
            .contains(NodeFlags::QDEVICE_REGISTERED)
    }

    fn check_enabled(&self) -> Result<(), CsError> {
        if !self.qdevice.enabled {
            return Err(CsError::CS_ERR_ACCESS);
        }
        Ok(())
    }

    fn check_registered(&self, name: &[u8]) -> Result<(), CsError> {
        if !self.is_qdevice_registered() {
            Err(CsError::CS_ERR_NOT_EXIST)
        } else if self.qdevice.name != name {
            Err(CsError::CS_ERR_INVALID_PARAM)
        } else {
            Ok(())
        }
    }

    /// Begins to register a quorum device, and returns the status for the client. Returns `None` if
    /// the registration was multicast: the client then gets its reply when that message is
    /// delivered.
    pub(crate) fn qdevice_register(&mut self, client: ClientId, name: Vec<u8>) -> Option<CsError> {
        if !self.qdevice.enabled {
            self.log(
                LogLevel::Info,
                "the configuration does not permit a quorum device",
            );
            return Some(CsError::CS_ERR_ACCESS);
        }
        // The name must leave room for its terminating NUL.
        if name.len() >= NAME_LEN {
            return Some(CsError::CS_ERR_INVALID_PARAM);
        }
        // Registering again under the same name succeeds, so that a crashed device can return.
        if self.is_qdevice_registered() {
            if self.qdevice.name == name {
                return Some(CsError::CS_OK);
            }
            self.log(
                LogLevel::Warning,
                "a quorum device with another name is already registered",
            );
            return Some(CsError::CS_ERR_EXIST);
        }
        if self.qdevice.registering.is_some() {
            self.log(
                LogLevel::Warning,
                "another quorum device registration is in progress",
            );
            return Some(CsError::CS_ERR_TRY_AGAIN);
        }
        // The order of delivery decides between nodes that register different names, so the reply
        // must wait for this message.
        if !self.multicast(Message::QdeviceRegister { name }) {
            self.log(
                LogLevel::Warning,
                "the quorum device registration could not be multicast",
            );
            return Some(CsError::CS_ERR_TRY_AGAIN);
        }
        self.qdevice.registering = Some(client);
        None
    }

    pub(crate) fn qdevice_unregister(&mut self, name: Vec<u8>) -> Result<(), CsError> {
        self.check_registered(&name)?;
        let was_waiting = self.is_waiting_for_qdevice();
        if std::mem::take(&mut self.qdevice.timer_armed) {
            self.effects.push(Effect::CancelTimer(Timer::Qdevice));
            self.sync.awaits_qdevice = false;
        }
        let all = NodeFlags::QDEVICE_REGISTERED
            | NodeFlags::QDEVICE_ALIVE
            | NodeFlags::QDEVICE_CAST_VOTE
            | NodeFlags::QDEVICE_MASTER_WINS;
        self.assign_local_flags(all, false);
        if self.compat.has_extra_info {
            self.store_extra_info(Vec::new());
        }
        self.multicast_local_info();
        self.multicast(Message::QdeviceUnregister { name });
        self.release_sync(was_waiting);
        Ok(())
    }

    /// Multicasts a new name for the quorum device. The name changes when the message is delivered.
    pub(crate) fn qdevice_update(&mut self, old: Vec<u8>, new: Vec<u8>) -> Result<(), CsError> {
        self.check_registered(&old)?;
        if new.len() >= NAME_LEN {
            return Err(CsError::CS_ERR_INVALID_PARAM);
        }
        self.multicast(Message::QdeviceRename { old, new });
        Ok(())
    }

    /// Implements `votequorum_qdevice_poll`: records that the quorum device is alive and whether it
    /// votes, and restarts its timeout. A synchronization that waits for this poll then continues.
    /// Fails if `ring`, for which the device has decided, is not the current ring.
    pub(crate) fn qdevice_poll(
        &mut self,
        name: &[u8],
        cast_vote: bool,
        ring: RingId,
    ) -> Result<(), CsError> {
        self.check_enabled()?;
        // A decision about another ring says nothing about the current membership.
        if self.is_qdevice_registered() && ring != self.membership.ring {
            return Err(CsError::CS_ERR_MESSAGE_ERROR);
        }
        self.check_registered(name)?;
        let was_waiting = self.is_waiting_for_qdevice();
        self.announce_flags(&[
            (NodeFlags::QDEVICE_ALIVE, true),
            (NodeFlags::QDEVICE_CAST_VOTE, cast_vote),
        ]);
        self.arm_qdevice_timer(self.qdevice.timeout);
        self.sync.awaits_qdevice = false;
        self.release_sync(was_waiting);
        Ok(())
    }

    pub(crate) fn qdevice_master_wins(&mut self, name: &[u8], allow: bool) -> Result<(), CsError> {
        self.check_enabled()?;
        self.check_registered(name)?;
        self.announce_flags(&[(NodeFlags::QDEVICE_MASTER_WINS, allow)]);
        self.qdevice.master_wins = allow;
        self.set_key("qdevice_master_wins", KeyValue::U8(allow.into()));
        Ok(())
    }

    pub(crate) fn set_extra_info(&mut self, data: Vec<u8>) -> Result<(), CsError> {
        if !self.compat.has_extra_info {
            return Err(CsError::CS_ERR_INVALID_PARAM);
        }
        self.check_enabled()?;
        if data.len() > EXTRA_INFO_MAX {
            return Err(CsError::CS_ERR_INVALID_PARAM);
        }
        if !self.is_qdevice_registered() {
            return Err(CsError::CS_ERR_NOT_EXIST);
        }
        self.store_extra_info(data);
        Ok(())
    }

    /// Replaces the local node's extra info, and multicasts the new data.
    fn store_extra_info(&mut self, data: Vec<u8>) {
        self.assign_local_flags(NodeFlags::QDEVICE_EXTRA_INFO, !data.is_empty());
        self.nodes.local.extra_info = data;
        self.multicast_extra_info();
    }

    /// Answers `votequorum_get_qdevice_extra_info`.
    pub(crate) fn stored_extra_info(&self, node: NodeId) -> Result<Vec<u8>, CsError> {
        if !self.compat.has_extra_info {
            return Err(CsError::CS_ERR_INVALID_PARAM);
        }
        self.check_enabled()?;
        let node = self.nodes.get(node).ok_or(CsError::CS_ERR_NOT_EXIST)?;
        Ok(node.stored_extra_info().to_vec())
    }

    pub(crate) fn arm_qdevice_timer(&mut self, after_ms: u32) {
        self.qdevice.timer_armed = true;
        self.effects.push(Effect::SetTimer {
            timer: Timer::Qdevice,
            after_ms,
        });
    }

    /// Withdraws the vote of a quorum device whose poll is overdue. The device stays registered
    /// until it unregisters or corosync restarts (observed on corosync 3.1.7).
    pub(crate) fn qdevice_expired(&mut self) {
        let alive = self.nodes.local.flags.contains(NodeFlags::QDEVICE_ALIVE);
        if !self.qdevice.timer_armed || !alive {
            return;
        }
        let was_waiting = self.is_waiting_for_qdevice();
        let vote = NodeFlags::QDEVICE_ALIVE | NodeFlags::QDEVICE_CAST_VOTE;
        self.assign_local_flags(vote, false);
        let name = String::from_utf8_lossy(&self.qdevice.name).into_owned();
        self.log(
            LogLevel::Info,
            format!("quorum device {name} has not polled in time"),
        );
        self.multicast_local_info();
        self.qdevice.timer_armed = false;
        self.sync.awaits_qdevice = false;
        self.release_sync(was_waiting);
    }

    /// Emits `Effect::SyncReleased` if the wait for the quorum device has just ended. `was_waiting`
    /// says whether the synchronization was held up before the current input.
    fn release_sync(&mut self, was_waiting: bool) {
        if was_waiting && !self.is_waiting_for_qdevice() {
            self.effects.push(Effect::SyncReleased);
        }
    }

    /// Sets or clears flags of the local node, and multicasts the node's state if a flag has
    /// changed.
    fn announce_flags(&mut self, flags: &[(NodeFlags, bool)]) {
        let before = self.nodes.local.flags;
        for &(flag, on) in flags {
            self.assign_local_flags(flag, on);
        }
        if self.nodes.local.flags != before {
            self.multicast_local_info();
        }
    }
}
