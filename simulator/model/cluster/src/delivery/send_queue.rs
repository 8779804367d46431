//! Queues a node's outgoing messages until the token arrives, and decides on flow control.

use std::collections::VecDeque;
use std::time::Duration;

use crate::services::TotemMessage;

/// The size of a cpg message's headers, approximately as in corosync.
const HEADER_BYTES: usize = 220;

/// The most bytes of cpg messages that a node sends with one token, which is what Gigabit Ethernet
/// carries in one round. A larger message is sent alone. Real totem limits the number of packets
/// instead (`max_messages`, 17).
const MAX_BYTES_PER_TOKEN: usize = 12 << 10;

/// The queue size from which a node refuses requests. corosync does so once totem's queue of 4 MiB
/// is three quarters full (`TOTEM_Q_LEVEL_CRITICAL` in `totempg.c`).
const CRITICAL_BYTES: usize = 3 << 20;

/// The messages of one node that wait for the token. As in totem, the messages that are queued when
/// a ring breaks are sent after the next ring has synchronized.
#[derive(Clone, Debug, Default)]
pub(super) struct SendQueue {
    /// The messages that the node may send as soon as it gets the token.
    ready: VecDeque<TotemMessage>,
    /// The messages that are held back until the node's ring has synchronized.
    deferred: VecDeque<TotemMessage>,
    /// The total size of the queued cpg messages, including their headers.
    bytes: usize,
    /// The number of queued votequorum messages.
    pub(super) backlog: usize,
    is_synchronizing: bool,
    /// The time until which an injected fault makes the queue count as full.
    pub(super) full_until: Duration,
}

/// Returns how much a message adds to the size of a send queue. Only cpg's messages count.
fn bytes(message: &TotemMessage) -> usize {
    match message {
        TotemMessage::Cpg(message, _)
        | TotemMessage::CpgOvertakingLeave(message)
        | TotemMessage::CpgSync(message) => message.size() + HEADER_BYTES,
        _ => 0,
    }
}

fn is_votequorums(message: &TotemMessage) -> bool {
    matches!(message, TotemMessage::VoteQuorum(_))
}

impl SendQueue {
    pub(super) fn push(&mut self, message: TotemMessage) {
        self.bytes += bytes(&message);
        self.backlog += usize::from(is_votequorums(&message));
        match message {
            TotemMessage::Cpg(..) if self.is_synchronizing => self.deferred.push_back(message),
            _ => self.ready.push_back(message),
        }
    }

    /// Returns whether the node has nothing to send with the next token. Deferred messages do not
    /// count.
    pub(super) fn is_empty(&self) -> bool {
        self.ready.is_empty()
    }

    pub(super) fn is_flow_controlled(&self, now: Duration) -> bool {
        self.is_synchronizing || self.is_full(now)
    }

    pub(super) fn is_full(&self, now: Duration) -> bool {
        self.bytes >= CRITICAL_BYTES || now < self.full_until
    }

    /// Removes and returns the oldest messages, as many as the node may send with one token.
    pub(super) fn take(&mut self) -> Vec<TotemMessage> {
        let mut size = 0;
        // `fits` also adds each accepted message to `size`. The first cpg message always fits,
        // however large it is.
        let fits = |message: &&TotemMessage| {
            let fits = size == 0 || size + bytes(message) <= MAX_BYTES_PER_TOKEN;
            size += if fits { bytes(message) } else { 0 };
            fits
        };
        let count = self.ready.iter().take_while(fits).count();
        let taken: Vec<_> = self.ready.drain(..count).collect();
        self.bytes -= size;
        self.backlog -= taken
            .iter()
            .filter(|message| is_votequorums(message))
            .count();
        taken
    }

    /// Discards the messages that only served the old ring's synchronization: `Barrier` and
    /// `CpgSync`. The other ready messages must wait until the new ring has synchronized, unless
    /// the old ring was itself still synchronizing.
    pub(super) fn on_ring_broken(&mut self) {
        for message in std::mem::take(&mut self.ready) {
            match message {
                TotemMessage::Barrier | TotemMessage::CpgSync(_) => self.bytes -= bytes(&message),
                _ if self.is_synchronizing => self.ready.push_back(message),
                _ => self.deferred.push_back(message),
            }
        }
    }

    pub(super) fn on_new_ring(&mut self) {
        self.is_synchronizing = true;
    }

    /// Ends the wait for the synchronization. The deferred messages go to the front of the queue,
    /// and later messages no longer wait.
    pub(super) fn on_synchronized(&mut self) {
        self.is_synchronizing = false;
        self.deferred.append(&mut self.ready);
        std::mem::swap(&mut self.deferred, &mut self.ready);
    }
}
