//! The quorum device (qdevice): a local client that casts votes for its node's partition.

use crate::config::DeviceConfig;
use crate::effect::{Effect, KeyValue, LogLevel, Timer};
use crate::engine::Engine;
use crate::ids::{ClientId, NodeId, RingId};
use crate::message::Message;
use crate::node::NodeFlags;
use quorate_proto::CsError;
use quorate_proto::votequorum::{EXTRA_INFO_MAX, NAME_LEN};

/// The quorum device's state; its votes are in the node table.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Qdevice {
    /// The first name registered on any node; empty if none.
    pub(crate) name: Vec<u8>,
    pub(crate) timeout: u32,
    pub(crate) sync_timeout: u32,
    /// `false` after a reload of a configuration that does not permit a device.
    pub(crate) enabled: bool,
    /// The client whose registration has been multicast and not delivered.
    pub(crate) registering: Option<ClientId>,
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

    fn check_registered(&self, name: &[u8]) -> Result<(), CsError> {
        if !self.is_qdevice_registered() {
            Err(CsError::CS_ERR_NOT_EXIST)
        } else if self.qdevice.name != name {
            Err(CsError::CS_ERR_INVALID_PARAM)
        } else {
            Ok(())
        }
    }

    /// Returns `None` if the reply follows once the registration is delivered.
    pub(crate) fn qdevice_register(&mut self, client: ClientId, name: Vec<u8>) -> Option<CsError> {
        if !self.qdevice.enabled {
            self.log(
                LogLevel::Info,
                "the configuration does not permit a quorum device",
            );
            return Some(CsError::CS_ERR_ACCESS);
        }
        if name.len() >= NAME_LEN {
            return Some(CsError::CS_ERR_INVALID_PARAM);
        }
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
        self.nodes.local.flags.assign(all, false);
        if !self.compat.no_extra_info {
            self.store_extra_info(Vec::new());
        }
        self.multicast_local_info();
        self.multicast(Message::QdeviceUnregister { name });
        self.release_sync(was_waiting);
        Ok(())
    }

    pub(crate) fn qdevice_update(&mut self, old: Vec<u8>, new: Vec<u8>) -> Result<(), CsError> {
        self.check_registered(&old)?;
        if new.len() >= NAME_LEN {
            return Err(CsError::CS_ERR_INVALID_PARAM);
        }
        self.multicast(Message::QdeviceRename { old, new });
        Ok(())
    }

    pub(crate) fn qdevice_poll(
        &mut self,
        name: &[u8],
        cast_vote: bool,
        ring: RingId,
    ) -> Result<(), CsError> {
        if !self.qdevice.enabled {
            return Err(CsError::CS_ERR_ACCESS);
        }
        // The device decided for another membership.
        if self.is_qdevice_registered() && ring != self.membership.ring {
            return Err(CsError::CS_ERR_MESSAGE_ERROR);
        }
        self.check_registered(name)?;
        let was_waiting = self.is_waiting_for_qdevice();
        self.set_flags(&[
            (NodeFlags::QDEVICE_ALIVE, true),
            (NodeFlags::QDEVICE_CAST_VOTE, cast_vote),
        ]);
        self.arm_qdevice_timer(self.qdevice.timeout);
        self.sync.awaits_qdevice = false;
        self.release_sync(was_waiting);
        Ok(())
    }

    pub(crate) fn qdevice_master_wins(&mut self, name: &[u8], allow: bool) -> Result<(), CsError> {
        if !self.qdevice.enabled {
            return Err(CsError::CS_ERR_ACCESS);
        }
        self.check_registered(name)?;
        self.set_flags(&[(NodeFlags::QDEVICE_MASTER_WINS, allow)]);
        self.qdevice.master_wins = allow;
        self.set_key("qdevice_master_wins", KeyValue::U8(allow.into()));
        Ok(())
    }

    pub(crate) fn set_extra_info(&mut self, data: Vec<u8>) -> Result<(), CsError> {
        if self.compat.no_extra_info {
            return Err(CsError::CS_ERR_INVALID_PARAM);
        }
        if !self.qdevice.enabled {
            return Err(CsError::CS_ERR_ACCESS);
        }
        if data.len() > EXTRA_INFO_MAX {
            return Err(CsError::CS_ERR_INVALID_PARAM);
        }
        if !self.is_qdevice_registered() {
            return Err(CsError::CS_ERR_NOT_EXIST);
        }
        self.store_extra_info(data);
        Ok(())
    }

    fn store_extra_info(&mut self, data: Vec<u8>) {
        self.nodes
            .local
            .flags
            .assign(NodeFlags::QDEVICE_EXTRA_INFO, !data.is_empty());
        self.nodes.local.extra_info = data;
        self.multicast_extra_info();
    }

    pub(crate) fn stored_extra_info(&self, node: NodeId) -> Result<Vec<u8>, CsError> {
        if self.compat.no_extra_info {
            return Err(CsError::CS_ERR_INVALID_PARAM);
        }
        if !self.qdevice.enabled {
            return Err(CsError::CS_ERR_ACCESS);
        }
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

    /// The device stays registered until it unregisters or corosync restarts (observed on
    /// corosync 3.1.7).
    pub(crate) fn qdevice_expired(&mut self) {
        let alive = self.nodes.local.flags.contains(NodeFlags::QDEVICE_ALIVE);
        if !self.qdevice.timer_armed || !alive {
            return;
        }
        let was_waiting = self.is_waiting_for_qdevice();
        let vote = NodeFlags::QDEVICE_ALIVE | NodeFlags::QDEVICE_CAST_VOTE;
        self.nodes.local.flags.assign(vote, false);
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

    fn release_sync(&mut self, was_waiting: bool) {
        if was_waiting && !self.is_waiting_for_qdevice() {
            self.effects.push(Effect::SyncReleased);
        }
    }

    /// Sets or clears flags of the local node and multicasts it if that changed any.
    fn set_flags(&mut self, flags: &[(NodeFlags, bool)]) {
        let before = self.nodes.local.flags;
        for &(flag, on) in flags {
            self.nodes.local.flags.assign(flag, on);
        }
        if self.nodes.local.flags != before {
            self.multicast_local_info();
        }
    }
}
