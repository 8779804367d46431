//! The messages of a node that wait for the token.

use std::collections::VecDeque;

use crate::services::Message;

/// What a node sends on a ring.
#[derive(Clone, Debug)]
pub(super) enum Payload {
    Message(Message),
    /// The node has finished its part of a phase of the synchronization.
    Barrier,
}

/// The size of a cpg message's headers, approximately as in corosync.
const HEADER_BYTES: usize = 220;

/// The maximum size of cpg's messages per token, as much as Gigabit Ethernet carries in its round; a
/// larger message is sent alone. totem limits the number of packets (`max_messages`, 17).
const MAX_BYTES_PER_TOKEN: usize = 12 << 10;

/// corosync refuses requests once totem's queue of 4 MiB is three quarters full
/// (`TOTEM_Q_LEVEL_CRITICAL` in `totempg.c`).
const CRITICAL: usize = 3 << 20;

/// Messages that wait for the token. As in totem, those that are queued when a ring breaks are sent
/// after the synchronization of the next one.
#[derive(Clone, Debug, Default)]
pub(super) struct SendQueue {
    now: VecDeque<Payload>,
    later: VecDeque<Payload>,
    /// Size of cpg's messages.
    bytes: usize,
    /// Number of votequorum's messages.
    backlog: usize,
    is_synchronizing: bool,
}

fn bytes(payload: &Payload) -> usize {
    match payload {
        Payload::Message(Message::Cpg(message)) => message.size() + HEADER_BYTES,
        _ => 0,
    }
}

fn is_votequorums(payload: &Payload) -> bool {
    matches!(payload, Payload::Message(Message::VoteQuorum(_)))
}

impl SendQueue {
    pub(super) fn push(&mut self, payload: Payload) {
        self.bytes += bytes(&payload);
        self.backlog += usize::from(is_votequorums(&payload));
        self.now.push_back(payload);
    }

    /// Queues a message that has to wait for the end of a synchronization.
    pub(super) fn push_after_sync(&mut self, payload: Payload) {
        if !self.is_synchronizing {
            return self.push(payload);
        }
        self.bytes += bytes(&payload);
        self.later.push_back(payload);
    }

    /// Whether nothing waits for the next token.
    pub(super) fn is_empty(&self) -> bool {
        self.now.is_empty()
    }

    /// The number of votequorum's messages.
    pub(super) fn backlog(&self) -> usize {
        self.backlog
    }

    /// Whether the node refuses cpg requests.
    pub(super) fn is_flow_controlled(&self) -> bool {
        self.is_synchronizing || self.bytes >= CRITICAL
    }

    /// Removes the messages that are sent with the current token.
    pub(super) fn take(&mut self) -> VecDeque<Payload> {
        let (mut size, mut count) = (0, 0);
        for payload in &self.now {
            let with_next = size + bytes(payload);
            if with_next > MAX_BYTES_PER_TOKEN && size > 0 {
                break;
            }
            size = with_next;
            count += 1;
        }
        let rest = self.now.split_off(count);
        let taken = std::mem::replace(&mut self.now, rest);
        self.bytes -= size;
        self.backlog -= taken
            .iter()
            .filter(|payload| is_votequorums(payload))
            .count();
        taken
    }

    /// Drops messages that belong to the broken ring or to its synchronization, and keeps the others for
    /// after the next one.
    pub(super) fn on_ring_broken(&mut self) {
        let synchronizing = self.is_synchronizing;
        for payload in std::mem::take(&mut self.now) {
            match payload {
                Payload::Barrier => {}
                Payload::Message(Message::Cpg(_)) if synchronizing => self.bytes -= bytes(&payload),
                payload if synchronizing => self.now.push_back(payload),
                payload => self.later.push_back(payload),
            }
        }
    }

    pub(super) fn on_new_ring(&mut self) {
        self.is_synchronizing = true;
    }

    /// Releases messages that were queued for after the synchronization.
    pub(super) fn on_synchronized(&mut self) {
        self.is_synchronizing = false;
        self.later.append(&mut self.now);
        std::mem::swap(&mut self.later, &mut self.now);
    }
}
