//! Holds the daemons' replies, events and disconnects until the scheduler releases them.
//!
//! A seed can repeat a run only if the simulation, not the kernel, decides which process continues.
//! So in lockstep the daemons send nothing by themselves. The caller takes the held outputs,
//! chooses one, releases it, and waits until all programs are blocked again.

use std::time::Duration;

use quorate_ipc::server::{ConnId, Held};

use crate::SimDaemons;

/// A reply, event or disconnect that is held until [`SimDaemons::release`] sends it.
#[derive(Clone, Copy, Debug)]
pub struct HeldOutput {
    /// The connection on which the output is held, and its kind, such as reply, event or
    /// disconnect.
    pub held: Held,
    /// The virtual time at which the daemon produced the output.
    pub at: Duration,
    /// The id and the token timeout of the sending node, from which the scheduler derives an
    /// event's delay, or `None` if the connection has ended.
    pub sender: Option<(u32, Duration)>,
}

impl SimDaemons {
    /// Makes the daemons hold all outputs from now on. The caller must [release](Self::release)
    /// each output, and must [serve](Self::serve) clients only while all of them are blocked.
    pub fn begin_lockstep(&mut self) {
        self.server.begin_lockstep();
        // Events are logged when they are released.
        self.cluster.stop_logging_notifications();
    }

    /// Takes the outputs that the IPC server has newly held, and stores them for `take_outputs`
    /// with their virtual time and sending node.
    pub(crate) fn stamp_outputs(&mut self) {
        for held in self.server.take_held() {
            let node = self.connections.get(&held.conn).map(|open| open.node);
            let token = |node| self.cluster.running_config(node).timing().token;
            self.held_outputs.push(HeldOutput {
                held,
                at: self.cluster.now(),
                sender: node.map(|node| (node.0, token(node))),
            });
        }
    }

    /// Returns the outputs that were held since the last call, the oldest first.
    pub fn take_outputs(&mut self) -> Vec<HeldOutput> {
        std::mem::take(&mut self.held_outputs)
    }

    /// Sends the oldest output that is held on a connection. A fault that waits for this output
    /// takes effect in the next [`with_cluster`](Self::with_cluster).
    pub fn release(&mut self, conn: ConnId) {
        self.trace_release(conn);
        self.server.release(conn);
    }

    /// Returns the id of the process, if any, that the daemons have woken although they hold all
    /// outputs: by answering its handshake or its call of libncssdk, or by refilling its ring
    /// buffer. The scheduler must wait for that process to block again.
    pub fn take_woken(&mut self) -> Option<u32> {
        self.server.take_woken().or(self.sdk_calls.woken.take())
    }
}
