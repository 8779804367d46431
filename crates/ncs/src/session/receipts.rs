//! Notices that corosync has dropped a message of this process.
//!
//! If its send queue is exactly full, corosync ends flow control, and discards the requests that it
//! then reads. The sender gets no error. But a sender receives its own messages, and in their
//! order. So if some stay away for long, it sends a *probe* with the number of its messages so far.
//! Whatever has not returned before that probe is lost.
//!
//! The group may already have acted on later messages, so a lost one cannot be repeated. The
//! membership ends instead.

use std::time::{Duration, Instant};

use crate::wire::{decode_probe, encode_probe};

/// How long messages may be outstanding before a probe follows them.
pub(super) const PROBE_AFTER: Duration = Duration::from_secs(1);

/// Counts this process's messages, without probes.
#[derive(Debug, Default)]
pub(super) struct Receipts {
    sent: u64,
    returned: u64,
    /// When the next probe is due. `None` while no message is known to be outstanding.
    probe_at: Option<Instant>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct MessageLost;

impl Receipts {
    pub(super) fn count_sent(&mut self) {
        self.sent += 1;
    }

    /// Takes a delivered message that has this process as its sender.
    pub(super) fn count_returned(&mut self, bytes: &[u8]) -> Result<(), MessageLost> {
        match decode_probe(bytes) {
            Some(sent_before) if sent_before > self.returned => return Err(MessageLost),
            Some(_) => {}
            // The last messages of a dead process with the same address can arrive too.
            None => self.returned = self.sent.min(self.returned + 1),
        }
        if self.returned == self.sent {
            self.probe_at = None;
        }
        Ok(())
    }

    /// Returns a probe if one is due. Corosync may drop that too, so the next is due after the same
    /// time.
    pub(super) fn take_due_probe(&mut self) -> Option<Vec<u8>> {
        if self.returned == self.sent {
            return None;
        }
        let now = Instant::now();
        if now < *self.probe_at.get_or_insert(now + PROBE_AFTER) {
            return None;
        }
        self.probe_at = Some(now + PROBE_AFTER);
        Some(encode_probe(self.sent))
    }

    pub(super) fn until_probe(&self) -> Option<Duration> {
        Some(self.probe_at?.saturating_duration_since(Instant::now()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn overdue_after(messages: u64) -> Receipts {
        Receipts {
            sent: messages,
            returned: 0,
            probe_at: Some(Instant::now()),
        }
    }

    #[test]
    fn probe_that_overtakes_a_message_reveals_its_loss() {
        let mut receipts = overdue_after(2);
        let probe = receipts.take_due_probe().unwrap();
        assert_eq!(receipts.count_returned(b"second"), Ok(()));
        assert_eq!(receipts.count_returned(&probe), Err(MessageLost));
    }

    #[test]
    fn late_messages_are_not_lost() {
        let mut receipts = overdue_after(1);
        let probe = receipts.take_due_probe().unwrap();
        receipts.count_sent();
        for bytes in [b"first", &probe[..], b"second"] {
            assert_eq!(receipts.count_returned(bytes), Ok(()));
        }
    }

    #[test]
    fn timer_runs_only_while_a_message_is_outstanding() {
        let mut receipts = Receipts::default();
        assert_eq!(receipts.take_due_probe(), None);
        assert_eq!(receipts.until_probe(), None);
        receipts.count_sent();
        assert_eq!(receipts.take_due_probe(), None);
        assert!(receipts.until_probe().is_some());
        assert_eq!(receipts.count_returned(b"only"), Ok(()));
        assert_eq!(receipts.until_probe(), None);
    }
}
