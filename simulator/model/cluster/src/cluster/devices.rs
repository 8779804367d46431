//! Implements the cluster's operations on the simulated quorum devices and on their server,
//! `corosync-qnetd`.

use quorate_engine::NodeId;

use super::{Cluster, DeviceAction, OperationError};

impl Cluster {
    /// Applies an action to the quorum device of a node: for example, starts or stops the device,
    /// or changes its vote.
    ///
    /// # Errors
    ///
    /// If the node is unknown, down or paused, or the device does not run.
    pub fn device(&mut self, node: NodeId, action: DeviceAction) -> Result<(), OperationError> {
        let node = self.active(node)?;
        if !self.with_devices(|devices, cx| devices.act(node, action, cx)) {
            return Err(OperationError::NoDevice(node.id()));
        }
        self.check_invariants();
        Ok(())
    }

    /// Starts a simulated `corosync-qnetd` if the configuration has a usable quorum device of model
    /// `net`. Must be called before any node starts.
    ///
    /// Each node then runs a simulated `corosync-qdevice`, which starts with the node and follows
    /// that server. These devices end when a program registers a quorum device of its own.
    pub fn start_qnetd(&mut self) {
        self.devices.awaits_configuration =
            self.config().keys().get("quorum.device.model").is_none();
        if self.config().device_refusals().is_empty() {
            self.devices.start_qnetd(&self.services.file().keys);
        }
    }

    /// Returns whether the cluster has a simulated `corosync-qnetd`, even one that is killed at the
    /// moment.
    #[must_use]
    pub fn has_qnetd(&self) -> bool {
        self.devices.has_qnetd()
    }

    /// Returns whether `corosync-qnetd` and the nodes' quorum devices still have to be started.
    /// That is so if corosync.conf had no quorum device at first, and a reload has added one.
    pub(crate) fn lacks_devices(&self) -> bool {
        self.devices.awaits_configuration
            && self.config().keys().get("quorum.device.model").is_some()
    }

    /// Kills the simulated `corosync-qnetd`, or starts it again if `reachable` is true. If a reload
    /// has added the quorum device, starting the server also starts the devices of the running
    /// nodes.
    pub fn set_qnetd_reachable(&mut self, reachable: bool) {
        if reachable && self.lacks_devices() {
            self.start_qnetd();
            for node in Vec::from_iter(self.nodes().filter_map(|node| self.active(node).ok())) {
                self.with_devices(|devices, cx| devices.node_started(node, cx));
            }
        }
        self.with_devices(|devices, cx| devices.set_qnetd_running(reachable, cx));
    }

    /// Sets whether the heuristics of a node's quorum device pass, which they do at first.
    /// `corosync-qnetd` prefers to give its vote to a partition in which more nodes pass. The node
    /// may be down.
    ///
    /// # Errors
    ///
    /// If the node is unknown, or the devices follow no simulated `corosync-qnetd`.
    pub fn set_heuristics(&mut self, node: NodeId, pass: bool) -> Result<(), OperationError> {
        let node = self.known(node)?;
        if !self.has_qnetd() {
            return Err(OperationError::NoQnetd);
        }
        self.with_devices(|devices, cx| devices.set_heuristics(node, pass, cx));
        Ok(())
    }
}
