//! `wait_for_all`: no quorum after a start until all nodes have been present at once.

use crate::effect::KeyValue;
use crate::engine::Engine;
use crate::node::NodeFlags;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct WaitForAll {
    pub(crate) on: bool,
    /// The option is not set, so `two_node` determines it, also at reloads.
    pub(crate) follows_two_node: bool,
    /// Waiting. Set again by every loss of quorum (observed on corosync 3.1.7).
    pub(crate) status: bool,
}

impl WaitForAll {
    pub(crate) fn is_waiting(self) -> bool {
        self.on && self.status
    }
}

impl Engine {
    pub(crate) fn set_wait_for_all_status(&mut self, waiting: bool) {
        self.wait_for_all.status = waiting;
        self.nodes
            .local
            .flags
            .assign(NodeFlags::WFA_STATUS, waiting);
        self.set_key("wait_for_all_status", KeyValue::U8(waiting.into()));
    }
}
