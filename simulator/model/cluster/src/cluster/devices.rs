//! Operations on quorum devices and their server.

use quorate_engine::NodeId;

use super::{Cluster, DeviceAction, OperationError};

impl Cluster {
    /// Starts or stops the quorum device of a node, or changes its vote.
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

    /// Gives every node of a cluster with a quorum device of model `net` a `corosync-qdevice`, which
    /// starts with the node, and follows a `corosync-qnetd` outside of the cluster. They end when
    /// a program registers a quorum device. Must be called before any node starts.
    pub fn start_qnetd(&mut self) {
        self.devices.awaits_configuration =
            self.config().keys().get("quorum.device.model").is_none();
        if self.config().device_refusals().is_empty() {
            self.devices.start_qnetd(&self.services.file().keys);
        }
    }

    /// Whether the devices follow a simulated `corosync-qnetd`.
    #[must_use]
    pub fn has_qnetd(&self) -> bool {
        self.devices.has_qnetd()
    }

    /// Whether a reload has added a quorum device that does not run yet.
    pub(crate) fn lacks_devices(&self) -> bool {
        self.devices.awaits_configuration
            && self.config().keys().get("quorum.device.model").is_some()
    }

    /// Kills the simulated `corosync-qnetd`, or starts it again. If a reload has added the quorum device, that also starts
    /// the devices of the running nodes.
    pub fn set_qnetd_reachable(&mut self, reachable: bool) {
        if reachable && self.lacks_devices() {
            self.start_qnetd();
            for node in Vec::from_iter(self.nodes().filter_map(|node| self.active(node).ok())) {
                self.with_devices(|devices, cx| devices.node_started(node, cx));
            }
        }
        self.with_devices(|devices, cx| devices.set_qnetd_running(reachable, cx));
    }

    /// Sets the result of the heuristics of a node's device, which may be down. At first they pass.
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
