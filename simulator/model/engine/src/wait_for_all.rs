//! The option `wait_for_all`, which keeps a node inquorate until all nodes are present at once.
//!
//! With `two_node` or `last_man_standing`, a minority of the nodes can be quorate. Nodes that start
//! without a connection to that minority could then form a second quorate partition. With
//! `wait_for_all`, these nodes wait instead.
//!
//! The wait begins at startup and again at every loss of quorum (observed on corosync 3.1.7). It
//! ends when the present votes equal the expected votes, when the node meets a quorate node that is
//! not waiting, or when an administrator cancels the wait.

use crate::effect::KeyValue;
use crate::engine::Engine;
use crate::node::NodeFlags;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct WaitForAll {
    pub(crate) on: bool,
    /// Whether `wait_for_all` takes its value from `two_node`, also after a reload. That is so if
    /// corosync.conf has no key `wait_for_all`.
    pub(crate) follows_two_node: bool,
    /// Whether the node is waiting for absent nodes.
    pub(crate) waiting: bool,
}

impl WaitForAll {
    pub(crate) fn is_waiting(self) -> bool {
        self.on && self.waiting
    }
}

impl Engine {
    /// Begins or ends the wait, and publishes that in the node's flag `WFA_STATUS` and the cmap key
    /// `runtime.votequorum.wait_for_all_status`.
    pub(crate) fn set_wait_for_all_status(&mut self, waiting: bool) {
        self.wait_for_all.waiting = waiting;
        self.assign_local_flags(NodeFlags::WFA_STATUS, waiting);
        self.set_key("wait_for_all_status", KeyValue::U8(waiting.into()));
    }
}
