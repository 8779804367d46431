//! The shared state of a connection.
//!
//! A process shares the state with its forked children, like the rings and the socket, so that all
//! of them can use the connection. Changes require the lock, which a call holds for microseconds
//! and never while it waits. A thread that abandons a call, or a process that is killed, therefore
//! leaves at most an unread reply.
//!
//! A process can be killed at any instruction. An operation with several steps is therefore
//! recorded in `operation` first, and finished or undone by the next holder of the lock: see
//! [`super::transport::Transport::recover`].

use super::kept_replies::KeptReplies;
use super::relaxed::{get, set};
use crate::busy_poll::BusyPoll;
use std::sync::atomic::{AtomicU32, AtomicU64, AtomicUsize, Ordering, compiler_fence};
use zerocopy::FromZeros;

/// All fields are zero in a new connection.
#[derive(Debug, FromZeros)]
#[repr(C)]
pub(crate) struct SharedState {
    /// The number of replies taken. Also the futex on which calls wait for their turn.
    pub(super) received: AtomicU32,
    /// Whether a call waits for its turn, and must be woken.
    pub(super) contended: AtomicU32,
    /// The number of sent requests that expect a reply.
    pub(super) sent: AtomicU32,
    /// The thread that waits for the reply; 0 if it has given up.
    pub(super) caller: AtomicUsize,
    /// Where the next request is written, and the next reply and event are read, in words.
    pub(super) write_index: AtomicU32,
    pub(super) reply_index: AtomicU32,
    pub(super) event_index: AtomicU32,
    /// The number of requests written to the ring.
    pub(super) posts: AtomicU32,
    /// The number of requests whose notification byte was sent, or is about to be. Changed without
    /// the lock.
    pub(super) announced: AtomicU32,
    /// The number of notification bytes that were peeked at and are still in the socket.
    pub(super) peeked_bytes: AtomicU32,
    /// How many of the peeked bytes belong to events that were already taken.
    pub(super) used_bytes: AtomicU32,
    /// The number of events removed from the ring.
    pub(super) removed_events: AtomicU32,
    /// The value of `removed_events` when the current offer was made.
    pub(super) removed_before_offer: AtomicU32,
    /// See [`crate::claims`]. Changed without the lock.
    pub(super) claims: AtomicU64,
    operation: AtomicU32,
    /// The new values of the index and of the counters that `operation` changes.
    next_index: AtomicU32,
    counters: [AtomicU32; 2],
    pub(super) reply_poll: SharedBusyPoll,
    /// When a call last had to wait for its reply, in microseconds since the connection was made.
    pub(super) last_wait: AtomicU32,
    /// See [`super::Connection::shared_word`].
    pub(super) service_word: AtomicU32,
    pub(super) kept: KeptReplies,
}

/// A [`BusyPoll`] in shared memory. Two threads that change it at once do no harm.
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

/// An operation that may be interrupted by the death of the process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RingOp {
    None = 0,
    /// A request is being appended, which has no reply.
    Send = 1,
    /// A request is being appended, which has a reply.
    Call = 2,
    /// A reply is being taken.
    Reply = 3,
    /// An event is being taken.
    Event = 4,
}

impl SharedState {
    /// Records an operation that sets an index to `next`.
    #[inline(always)]
    pub(super) fn begin(&self, operation: RingOp, next: usize) {
        set(&self.next_index, next as u32);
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
        compiler_fence(Ordering::SeqCst);
        set(&self.operation, operation as u32);
        compiler_fence(Ordering::SeqCst);
    }

    /// Applies the recorded operation after the ring was changed. Idempotent, so that recovery can
    /// repeat a commit during which a process was killed.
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

    /// Whether an operation was interrupted.
    #[inline(always)]
    pub(super) fn is_interrupted(&self) -> bool {
        get(&self.operation) != RingOp::None as u32
    }

    /// The interrupted operation and its new index.
    pub(super) fn interrupted(&self) -> (RingOp, usize) {
        let operations = [RingOp::Send, RingOp::Call, RingOp::Reply, RingOp::Event];
        let is_recorded = |operation: &RingOp| *operation as u32 == get(&self.operation);
        let recorded = operations.into_iter().find(is_recorded);
        let next = get(&self.next_index) as usize;
        (recorded.unwrap_or(RingOp::None), next)
    }

    /// The number of requests written before the interrupted one.
    pub(super) fn posts_before(&self) -> u32 {
        get(&self.counters[0]).wrapping_sub(1)
    }

    /// Clears the recorded operation, if the ring was not changed.
    pub(super) fn undo(&self) {
        set(&self.operation, RingOp::None as u32);
    }

    /// Returns how many requests have been announced, and how many still need a notification byte.
    #[inline(always)]
    pub(super) fn unannounced(&self) -> (u32, u32) {
        let announced = self.announced.load(Ordering::Acquire);
        let posts = self.posts.load(Ordering::Acquire);
        (announced, posts.wrapping_sub(announced))
    }

    /// Counts `count` more requests as announced. Returns false, and changes nothing, if another
    /// thread has changed the counter since `announced` was read.
    #[inline(always)]
    pub(super) fn announce(&self, announced: u32, count: u32) -> bool {
        let next = announced.wrapping_add(count);
        self.announced
            .compare_exchange(announced, next, Ordering::AcqRel, Ordering::Relaxed)
            .is_ok()
    }

    /// The number of events in the ring whose notification byte was seen.
    #[inline(always)]
    pub(super) fn announced_events(&self) -> u32 {
        get(&self.peeked_bytes).saturating_sub(get(&self.used_bytes))
    }

    /// Whether a reply is outstanding.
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
