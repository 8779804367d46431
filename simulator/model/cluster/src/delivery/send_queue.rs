//! The messages of a node that wait for the token.

use std::collections::VecDeque;
use std::time::Duration;

use crate::services::TotemMessage;

/// The size of a cpg message's headers, approximately as in corosync.
const HEADER_BYTES: usize = 220;

/// The maximum size of cpg's messages per token, as much as Gigabit Ethernet carries in its round; a
/// larger message is sent alone. totem limits the number of packets (`max_messages`, 17).
const MAX_BYTES_PER_TOKEN: usize = 12 << 10;

/// corosync refuses requests once totem's queue of 4 MiB is three quarters full
/// (`TOTEM_Q_LEVEL_CRITICAL` in `totempg.c`).
const CRITICAL_BYTES: usize = 3 << 20;

/// Messages that wait for the token. As in totem, those that are queued when a ring breaks are sent
/// after the synchronization of the next one.
#[derive(Clone, Debug, Default)]
pub(super) struct SendQueue {
    ready: VecDeque<TotemMessage>,
    deferred: VecDeque<TotemMessage>,
    /// Size of cpg's messages.
    bytes: usize,
    /// Number of votequorum's messages.
    pub(super) backlog: usize,
    is_synchronizing: bool,
    /// Until this time it counts as full.
    pub(super) full_until: Duration,
}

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

    /// Whether nothing waits for the next token.
    pub(super) fn is_empty(&self) -> bool {
        self.ready.is_empty()
    }

    /// Whether the node refuses cpg requests.
    pub(super) fn is_flow_controlled(&self, now: Duration) -> bool {
        self.is_synchronizing || self.is_full(now)
    }

    pub(super) fn is_full(&self, now: Duration) -> bool {
        self.bytes >= CRITICAL_BYTES || now < self.full_until
    }

    /// Removes the messages that are sent with the current token.
    pub(super) fn take(&mut self) -> Vec<TotemMessage> {
        let mut size = 0;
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

    /// Drops messages that belong to the synchronization of the broken ring, and keeps the others.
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

    /// Releases messages that were queued for after the synchronization.
    pub(super) fn on_synchronized(&mut self) {
        self.is_synchronizing = false;
        self.deferred.append(&mut self.ready);
        std::mem::swap(&mut self.deferred, &mut self.ready);
    }
}
