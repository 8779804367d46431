//! Holds what clients are sent, until the scheduler releases it.

use std::time::Duration;

use quorate_ipc::server::{ConnId, Held};

use crate::SimDaemons;

/// A reply, an event or the end of a connection that waits for [`SimDaemons::release`].
#[derive(Clone, Copy, Debug)]
pub struct HeldOutput {
    /// Its connection and kind.
    pub held: Held,
    /// When the daemon sent it.
    pub at: Duration,
    /// The id and the token timeout of the node, unless the connection has ended.
    pub sender: Option<(u32, Duration)>,
}

impl SimDaemons {
    /// Holds all outputs from now on. The caller [serves](Self::serve) clients only while all of them are blocked.
    pub fn begin_lockstep(&mut self) {
        self.server.begin_lockstep();
        self.cluster.stop_logging_notifications();
    }

    /// Gives new outputs their time and sender.
    pub(crate) fn stamp_outputs(&mut self) {
        for held in self.server.take_held() {
            let node = self.connections.get(&held.conn).map(|held| held.node);
            let token = |node| self.cluster.running_config(node).timing().token;
            self.outputs.push(HeldOutput {
                held,
                at: self.cluster.now(),
                sender: node.map(|node| (node.0, token(node))),
            });
        }
    }

    /// The outputs that were held since the last call, in order.
    pub fn take_outputs(&mut self) -> Vec<HeldOutput> {
        std::mem::take(&mut self.outputs)
    }

    /// Sends the oldest held output of a connection. Faults react to it in the next [`with_cluster`](Self::with_cluster).
    pub fn release(&mut self, conn: ConnId) {
        self.trace_release(conn);
        self.server.release(conn);
    }

    /// The process that was woken while clients were served in lockstep.
    pub fn take_woken(&mut self) -> Option<u32> {
        self.server.take_woken().or(self.sdk_calls.woken.take())
    }
}
