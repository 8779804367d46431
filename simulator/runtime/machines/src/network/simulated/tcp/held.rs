//! Finds the segments that a node's kernel holds back, of which no frame tells.
//!
//! That is data behind a closed window or an outgoing rule, and data that is written while an address
//! or the interface is away. Its end gets the timer with which the kernel would try again.
//!
//! A SYN that a rule has dropped is harder, because only the kernel knows its sequence number. Each
//! time that it is due, another SYN tries the way. If that one passes or is rejected, virtual time
//! stands still until the kernel has repeated its own by the wall clock.

use std::time::Duration;

use super::end::{End, State};
use super::{Kernels, Key, Tcp};
use crate::network::Finding;
use crate::network::simulated::frame::{Content, Segment};
use crate::network::simulated::kernel::Kernel;
use crate::network::sockets::Socket;

impl Tcp {
    /// Starts a timer for each socket that has got data and has not sent it.
    pub(in crate::network::simulated) fn find_unsent(
        &mut self,
        kernels: &Kernels,
        now: Duration,
    ) -> Finding {
        let mut keys = std::mem::take(&mut self.facing_closed_window);
        for (&node, _) in kernels.iter().filter(|(_, it)| it.is_changed) {
            let ends = self.ends.range((node, 0, ([0; 4], 0).into())..);
            let ends = ends.take_while(|(key, _)| key.0 == node);
            let may_write = |end: &End| end.is_idle() || end.state == State::Accepting;
            keys.extend(ends.filter(|(_, end)| may_write(end)).map(|(key, _)| *key));
        }
        let mut finding = Finding::Nothing;
        for key in keys {
            let socket = kernels[&key.0]
                .sockets
                .find(self.ends[&key].latest.source, key.2);
            let has_data = socket.as_ref().is_some_and(|it| it.queued > 0);
            if has_data {
                self.confirm(key, now);
            }
            let end = self.ends.get_mut(&key).expect("the key is an end's");
            if has_data && end.is_idle() {
                (end.has_unsent, end.has_socket, finding) = (true, true, Finding::Change);
                end.begin_wait(now);
            } else if socket.is_none()
                && (end.has_socket || !kernels[&key.0].has_firewall)
                && end.is_idle()
            {
                self.forget(key);
            }
            self.arm(key);
        }
        finding
    }

    /// Starts a timer for each socket that has begun to connect, and whose SYN has not left its node.
    pub(in crate::network::simulated) fn find_dropped_syns(
        &mut self,
        kernels: &Kernels,
        now: Duration,
    ) -> Finding {
        let mut finding = Finding::Nothing;
        for key in std::mem::take(&mut self.connecting) {
            let (Some(kernel), Some(reported)) = (kernels.get(&key.0), self.reported.get(&key))
            else {
                continue;
            };
            let has_sent = self.ends.get(&key).is_some_and(|it| !it.has_closed);
            let is_connecting = || {
                kernel
                    .sockets
                    .find(reported.own, key.2)
                    .is_some_and(|it| it.is_connecting())
            };
            if kernel.has_firewall && !has_sent && is_connecting() {
                let syn = Segment::syn(reported.own, key.2);
                self.open(key, End::new(&syn, now));
                self.arm(key);
                finding = Finding::Change;
            }
        }
        finding
    }

    /// Starts a timer for a listener's answer to a SYN, because the firewall may drop that. If the
    /// answer leaves, its own end replaces this one.
    pub(super) fn expect_answer(
        &mut self,
        key: Key,
        kernel: &Kernel,
        syn: &Segment,
        now: Duration,
    ) {
        if kernel.has_firewall && syn.is_syn && syn.acknowledged.is_none() {
            let answer = Segment {
                acknowledged: Some(syn.end()),
                is_syn: true,
                ..Segment::bare(syn.destination, syn.source)
            };
            self.open(key, End::new(&answer, now));
            self.arm(key);
        }
    }

    /// Tries whether the firewall still drops a socket's SYN.
    pub(super) fn try_syn(&mut self, key: Key, kernel: &Kernel, socket: Option<&Socket>) {
        let mut frame = self.ends[&key].latest.frame();
        if let Content::Segment(syn) = Content::of(&frame) {
            syn.mark_as_simulated(&mut frame);
        }
        // The socket ignores a rejection with the wrong sequence number, but counts it.
        let rejections = || kernel.counter("netstat", "OutOfWindowIcmps");
        let before = rejections();
        let _ = kernel.emit(&frame);
        let repetitions = socket.map_or(0, |it| it.repetitions);
        self.ends
            .get_mut(&key)
            .expect("the key is an end's")
            .repetitions_at_trial = repetitions;
        if rejections() != before {
            self.awaited.insert(key, repetitions);
        }
    }

    /// Follows a SYN of a socket whose first one was dropped. Returns whether it is to travel now.
    pub(super) fn take_syn(
        &mut self,
        key: Key,
        syn: &Segment,
        frame: &[u8],
        now: Duration,
    ) -> bool {
        let end = self.ends.get_mut(&key).expect("the key is an end's");
        if syn.is_simulated {
            self.awaited.insert(key, end.repetitions_at_trial);
            return false;
        }
        (end.latest, end.next, end.sent_at) = (*syn, syn.end(), now);
        end.unacknowledged.push_back((*syn, frame.to_vec()));
        self.awaited.remove(&key).is_some()
    }

    /// Returns the sockets whose SYN is no longer awaited, because they have stopped connecting, or the
    /// kernel has repeated it in vain. It counts a repetition before it sends that, so one more must
    /// follow. Read the rings, and then pass them to [`Self::stop_awaiting`].
    pub(in crate::network::simulated) fn repeated_syns(&self, kernels: &Kernels) -> Vec<Key> {
        let repeated = self.awaited.iter().filter(|&(key, before)| {
            let socket = kernels[&key.0]
                .sockets
                .find(self.ends[key].latest.source, key.2);
            !socket.is_some_and(|it| it.is_connecting() && it.repetitions.wrapping_sub(*before) < 2)
        });
        repeated.map(|(key, _)| *key).collect()
    }

    pub(in crate::network::simulated) fn stop_awaiting(&mut self, keys: &[Key]) {
        self.awaited.retain(|key, _| !keys.contains(key));
    }

    pub(in crate::network::simulated) fn awaits_kernel(&self) -> bool {
        !self.awaited.is_empty()
    }
}
