//! The state of a connection that a process shares with its forked children.
//!
//! The children inherit the rings and the socket, so they must also share the indexes and counters
//! that describe them. Changes require the lock, which a call holds for microseconds and never
//! while it waits. A thread that abandons a call, or a process that is killed, therefore leaves at
//! most an unread reply.
//!
//! A process can be killed at any instruction, also after it has changed a ring but not yet the
//! counters. So each operation on a ring is first recorded, as in a write-ahead log:
//!
//! ```text
//! begin     records the RingOp, with the new values of the index and the counters
//!           the caller changes the ring
//! commit    stores the new values, and clears the record
//! ```
//!
//! If the next holder of the lock finds a record, it finishes or undoes the operation: see
//! [`super::transport::Transport::recover`].

use super::kept_replies::KeptReplies;
use super::relaxed::{get, set};
use crate::busy_poll::BusyPoll;
use std::sync::atomic::{AtomicU32, AtomicU64, AtomicUsize, Ordering, compiler_fence};
use zerocopy::FromZeros;

/// The indexes and counters of a connection, in memory that is shared with forked children. All
/// fields are zero in a new connection.
#[derive(Debug, FromZeros)]
#[repr(C)]
pub(crate) struct SharedState {
    /// The number of replies that were taken. Only one request may be unanswered at a time, so a
    /// further call waits for its turn on this word as a futex.
    pub(super) received: AtomicU32,
    /// 1 if a call may be waiting for its turn, and otherwise 0. Whoever takes the outstanding
    /// reply must then wake that call.
    pub(super) contended: AtomicU32,
    /// The number of sent requests that expect a reply.
    pub(super) sent: AtomicU32,
    /// The `pthread_self` of the thread that has sent the latest request that expects a reply. It
    /// is 0 after that thread has timed out, so that the next call discards the late reply.
    pub(super) caller: AtomicUsize,
    /// The index, in words, at which the next request is written to the request ring.
    pub(super) write_index: AtomicU32,
    /// The index, in words, of the next reply in the response ring.
    pub(super) reply_index: AtomicU32,
    /// The index, in words, of the next event in the event ring.
    pub(super) event_index: AtomicU32,
    /// The number of requests, with or without a reply, that were sent. With rings, each of them
    /// has posted the request ring's semaphore once.
    pub(super) posts: AtomicU32,
    /// The number of requests whose notification byte was sent, or is about to be. Changed without
    /// the lock.
    pub(super) announced: AtomicU32,
    /// The number of the daemon's notification bytes that were peeked at and are still in the
    /// socket.
    pub(super) peeked_bytes: AtomicU32,
    /// The number of `peeked_bytes` whose events were already taken.
    pub(super) used_bytes: AtomicU32,
    /// The number of events removed from the ring.
    pub(super) removed_events: AtomicU32,
    /// The value of `removed_events` when the last [`super::Offer`] of copied events was made. The
    /// difference tells how many of the offer's events have left the ring.
    pub(super) removed_before_offer: AtomicU32,
    /// The word in which threads claim offered events, so that each event is delivered once: see
    /// [`crate::claims`]. Changed without the lock.
    pub(super) claims: AtomicU64,
    /// The [`RingOp`] that is in progress, as a number, or 0 for none.
    operation: AtomicU32,
    /// The value that `write_index`, `reply_index` or `event_index` gets when `operation` is
    /// committed.
    next_index: AtomicU32,
    /// The values that the counters get when `operation` is committed: `posts` and `sent` for a
    /// request, `received` for a reply, and `removed_events` for an event.
    counters: [AtomicU32; 2],
    /// Decides whether the next wait for a reply spins.
    pub(super) reply_poll: SharedBusyPoll,
    /// When a call last had to wait for its reply, in microseconds since the connection was made.
    pub(super) last_wait: AtomicU32,
    /// A word for the code of a service, which this crate only hands out: see
    /// [`super::Connection::shared_word`].
    pub(super) service_word: AtomicU32,
    /// The replies that a later call has moved out of the ring, because their callers were slow to
    /// take them.
    pub(super) kept: KeptReplies,
}

/// A [`BusyPoll`] in shared memory. Two threads may change the value at once, which at worst
/// misjudges whether to spin.
#[derive(Debug, FromZeros)]
#[repr(C)]
pub(super) struct SharedBusyPoll([AtomicU32; 3]);

impl SharedBusyPoll {
    pub(super) fn change<T>(&self, update: impl FnOnce(&mut BusyPoll) -> T) -> T {
        let mut busy_poll = BusyPoll::restore(self.0.each_ref().map(get));
        let result = update(&mut busy_poll);
        for (word, number) in self.0.iter().zip(busy_poll.save()) {
            set(word, number);
        }
        result
    }
}

/// An operation on a ring that needs recovery if its process is killed halfway.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RingOp {
    None = 0,
    /// A request without a reply, such as a multicast, is being written.
    Send = 1,
    /// A request that expects a reply is being written.
    Call = 2,
    /// A reply is being removed from the response ring.
    Reply = 3,
    /// An event is being removed from the event ring.
    Event = 4,
}

impl SharedState {
    /// Records an operation before the caller changes a ring. `next` is the ring's index after the
    /// operation. Call `commit` after the change.
    #[inline(always)]
    pub(super) fn begin(&self, operation: RingOp, next: usize) {
        set(&self.next_index, next as u32);
        // A request changes `posts` and `sent`, the latter only if it expects a reply. Taking a
        // message changes one counter, and leaves the second element unused.
        let counters = match operation {
            RingOp::None => [0; 2],
            RingOp::Send | RingOp::Call => [
                get(&self.posts).wrapping_add(1),
                get(&self.sent).wrapping_add((operation == RingOp::Call).into()),
            ],
            RingOp::Reply => [get(&self.received).wrapping_add(1), 0],
            RingOp::Event => [get(&self.removed_events).wrapping_add(1), 0],
        };
        for (next, value) in self.counters.iter().zip(counters) {
            set(next, value);
        }
        // The record must be complete before it becomes valid, and valid before the ring changes.
        compiler_fence(Ordering::SeqCst);
        set(&self.operation, operation as u32);
        compiler_fence(Ordering::SeqCst);
    }

    /// Stores the index and the counters that `begin` has recorded, and clears the record. Call
    /// this after the ring was changed. Calling it twice is harmless, so recovery can repeat a
    /// commit during which a process was killed.
    #[inline(always)]
    pub(super) fn commit(&self, operation: RingOp) {
        compiler_fence(Ordering::SeqCst);
        let next = get(&self.next_index);
        let [first, second] = self.counters.each_ref().map(get);
        match operation {
            RingOp::None => {}
            RingOp::Send | RingOp::Call => {
                set(&self.write_index, next);
                set(&self.sent, second);
                // `unannounced` reads `posts` without the lock.
                self.posts.store(first, Ordering::Release);
            }
            RingOp::Reply => {
                set(&self.reply_index, next);
                set(&self.received, first);
            }
            RingOp::Event => {
                set(&self.event_index, next);
                set(&self.removed_events, first);
            }
        }
        compiler_fence(Ordering::SeqCst);
        set(&self.operation, RingOp::None as u32);
    }

    /// Returns whether an operation has begun and was neither committed nor undone.
    #[inline(always)]
    pub(super) fn is_interrupted(&self) -> bool {
        get(&self.operation) != RingOp::None as u32
    }

    /// Returns the operation that a killed process has left unfinished, and the index that the ring
    /// has after that operation.
    pub(super) fn interrupted(&self) -> (RingOp, usize) {
        let operations = [RingOp::Send, RingOp::Call, RingOp::Reply, RingOp::Event];
        let is_recorded = |operation: &RingOp| *operation as u32 == get(&self.operation);
        let recorded = operations.into_iter().find(is_recorded);
        let next = get(&self.next_index) as usize;
        (recorded.unwrap_or(RingOp::None), next)
    }

    /// Returns the value of `posts` before the interrupted request. Recovery compares it with the
    /// ring's semaphore, to tell whether the daemon can see that request.
    pub(super) fn posts_before(&self) -> u32 {
        // For a request, `begin` has stored `posts + 1` in the first counter.
        get(&self.counters[0]).wrapping_sub(1)
    }

    /// Clears the record, and keeps the old indexes and counters. The caller must have found that
    /// the operation never took effect.
    pub(super) fn undo(&self) {
        set(&self.operation, RingOp::None as u32);
    }

    /// Returns the number of requests whose notification byte was sent, and the number of requests
    /// that still need theirs.
    #[inline(always)]
    pub(super) fn unannounced(&self) -> (u32, u32) {
        let announced = self.announced.load(Ordering::Acquire);
        let posts = self.posts.load(Ordering::Acquire);
        (announced, posts.wrapping_sub(announced))
    }

    /// Counts `count` more notification bytes as sent, so that no other thread sends them too.
    /// Sends nothing itself. `announced` is the count that `unannounced` has returned. Returns
    /// false, and changes nothing, if another thread has changed the count since.
    #[inline(always)]
    pub(super) fn announce(&self, announced: u32, count: u32) -> bool {
        let next = announced.wrapping_add(count);
        self.announced
            .compare_exchange(announced, next, Ordering::AcqRel, Ordering::Relaxed)
            .is_ok()
    }

    /// Returns how many events the client may take without looking at the socket again, because it
    /// has already seen their notification bytes.
    #[inline(always)]
    pub(super) fn announced_events(&self) -> u32 {
        get(&self.peeked_bytes).saturating_sub(get(&self.used_bytes))
    }

    #[inline(always)]
    pub(super) fn awaits_reply(&self) -> bool {
        get(&self.sent) != get(&self.received)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Mutex;

    #[test]
    fn threads_announce_each_request_once() {
        const ROUNDS: u32 = 10_000;
        let (state, lock, sent) = (SharedState::new_zeroed(), Mutex::new(()), AtomicU32::new(0));
        let send = || {
            for _ in 0..ROUNDS {
                let locked = lock.lock().unwrap();
                state.begin(RingOp::Send, 8);
                state.commit(RingOp::Send);
                drop(locked);
                while let (announced, due @ 1..) = state.unannounced() {
                    if state.announce(announced, due) {
                        sent.fetch_add(due, Ordering::Relaxed);
                    }
                }
            }
        };
        std::thread::scope(|scope| {
            (0..3).for_each(|_| drop(scope.spawn(send)));
        });
        assert_eq!(get(&sent), 3 * ROUNDS);
        assert_eq!(state.unannounced(), (3 * ROUNDS, 0));
    }

    /// The process may be killed at any moment before the operation is cleared.
    #[test]
    fn operation_that_is_applied_again_counts_once() {
        let state = SharedState::new_zeroed();
        for operation in [RingOp::Send, RingOp::Call, RingOp::Reply, RingOp::Event] {
            state.begin(operation, 8);
            state.commit(operation);
            state.commit(operation);
        }
        let counters = [
            &state.posts,
            &state.sent,
            &state.received,
            &state.removed_events,
        ];
        assert_eq!(counters.map(get), [2, 1, 1, 1]);
        assert!(!state.awaits_reply() && !state.is_interrupted());
    }
}
