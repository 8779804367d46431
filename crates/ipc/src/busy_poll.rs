//! Adaptive busy polling: a wait spins before it blocks, if the peer has been answering quickly.
//!
//! A peer on another CPU often answers in less time than a thread needs to block and wake up.
//! Spinning saves that time, but only wastes the CPU if the peer is idle or needs this very CPU. So
//! a wait spins only after a *streak* of quick waits, and each failed spin raises the length of the
//! streak that is required:
//!
//! ```text
//! 4 quick waits   ──► the next wait spins
//! the spin fails  ──► the streak starts again, and must reach 16; then 64, and so on up to 1024
//! a spin succeeds ──► the next wait spins too, and the required streak is halved, down to 4
//! ```
//!
//! Only the last four waits of a streak must be consecutive. Programs pause long before they have
//! made 1024 calls, so a few failed spins would otherwise end the spinning for good.

use std::time::{Duration, Instant};

/// The duration below which a wait counts as quick. Such a wait consists mostly of blocking and
/// waking up, so spinning is worthwhile. The first spin may need most of this time, because a
/// virtual machine takes tens of microseconds to wake the peer's idle CPU.
const QUICK_WAIT: Duration = Duration::from_micros(100);
/// The shortest streak that can be required before a wait spins.
const MIN_STREAK: u32 = 4;
/// The factor by which a failed spin raises the required streak.
const BACKOFF: u32 = 4;
/// The longest streak that can be required.
const MAX_STREAK: u32 = 1024;

/// The number of polls after which a spin stops if the clock has not advanced at all. Time is then
/// virtual, as in a simulation, and the peer answers only when this thread blocks.
const FROZEN_CLOCK_POLLS: u64 = 32;

/// Decides from the lengths of recent waits whether the next wait spins before it blocks.
#[derive(Debug)]
pub(crate) struct BusyPoll {
    streak: u32,
    /// The length of the streak after which a wait spins.
    needed: u32,
    /// The longest wait of the streak. A spin stops after this time, because blocking would have
    /// been no slower.
    longest: Duration,
}

impl Default for BusyPoll {
    fn default() -> Self {
        Self {
            streak: 0,
            needed: MIN_STREAK,
            longest: Duration::ZERO,
        }
    }
}

impl BusyPoll {
    #[cfg(feature = "server")]
    /// Waits at most `limit` for a result: first by spinning on the non-blocking `poll`, if that is
    /// worthwhile, and then by blocking in `sleep` for the remaining time.
    pub(crate) fn wait<T, E>(
        &mut self,
        limit: Option<Duration>,
        poll: impl FnMut() -> Result<Option<T>, E>,
        sleep: impl FnOnce(Option<Duration>) -> Result<Option<T>, E>,
    ) -> Result<Option<T>, E> {
        let start = Instant::now();
        if self.is_worthwhile() {
            return match self.spin(limit.unwrap_or(QUICK_WAIT), poll)? {
                Some(found) => Ok(Some(found)),
                None => sleep(limit.map(|limit| limit.saturating_sub(start.elapsed()))),
            };
        }
        let found = sleep(limit)?;
        self.record_wait(start.elapsed(), found.is_some());
        Ok(found)
    }

    /// Repeats `poll` until it returns a value, for at most `limit`, and adjusts the required
    /// streak. Returns `None` if the time runs out.
    pub(crate) fn spin<T, E>(
        &mut self,
        limit: Duration,
        mut poll: impl FnMut() -> Result<Option<T>, E>,
    ) -> Result<Option<T>, E> {
        let start = Instant::now();
        let limit = limit.min(self.longest);
        let mut polls = 0;
        loop {
            if let Some(found) = poll()? {
                self.needed = (self.needed / 2).max(MIN_STREAK);
                return Ok(Some(found));
            }
            polls += 1;
            let spun = start.elapsed();
            if spun >= limit || (spun.is_zero() && polls == FROZEN_CLOCK_POLLS) {
                *self = Self {
                    needed: (self.needed * BACKOFF).min(MAX_STREAK),
                    ..Self::default()
                };
                return Ok(None);
            }
            std::hint::spin_loop();
        }
    }

    pub(crate) fn is_worthwhile(&self) -> bool {
        self.streak >= self.needed
    }

    /// Records a wait that has blocked for `time`, and whether it has `found` a message. A quick,
    /// successful wait extends the streak, and any other wait interrupts it.
    pub(crate) fn record_wait(&mut self, time: Duration, found: bool) {
        if found && time < QUICK_WAIT {
            self.streak += 1;
            self.longest = self.longest.max(time);
        } else {
            self.interrupt_streak();
        }
    }

    pub(crate) fn interrupt_streak(&mut self) {
        self.streak = self.streak.min(self.needed - MIN_STREAK);
        self.longest = Duration::ZERO;
    }

    /// Encodes the state for shared memory, so that all threads and forked processes that use a
    /// connection decide alike whether to spin.
    pub(crate) fn save(&self) -> [u32; 3] {
        [self.streak, self.needed, self.longest.subsec_nanos()]
    }

    /// Decodes a result of [`Self::save`]. All zeros yield the initial state.
    pub(crate) fn restore([streak, needed, longest]: [u32; 3]) -> Self {
        Self {
            streak,
            needed: needed.max(MIN_STREAK),
            longest: Duration::from_nanos(longest.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::convert::Infallible;

    fn block_quickly(busy_poll: &mut BusyPoll, times: u32) {
        (0..times).for_each(|_| busy_poll.record_wait(QUICK_WAIT / 2, true));
    }

    #[test]
    fn quick_waits_in_a_row_start_spinning() {
        let mut busy_poll = BusyPoll::default();
        for (time, found) in [(QUICK_WAIT, true), (Duration::ZERO, false)] {
            block_quickly(&mut busy_poll, MIN_STREAK - 1);
            assert!(!busy_poll.is_worthwhile());
            busy_poll.record_wait(time, found);
            assert!(!busy_poll.is_worthwhile());
        }
        block_quickly(&mut busy_poll, MIN_STREAK);
        assert!(busy_poll.is_worthwhile());
    }

    #[test]
    fn successful_spin_does_not_block() {
        let mut busy_poll = BusyPoll::default();
        block_quickly(&mut busy_poll, MIN_STREAK);
        let poll = || Ok::<_, Infallible>(Some(7));
        let found = busy_poll.wait(None, poll, |_| panic!("it blocks"));
        assert_eq!(found, Ok(Some(7)));
        assert!(busy_poll.is_worthwhile());
    }

    #[test]
    fn failed_spin_blocks_for_the_rest() {
        let mut busy_poll = BusyPoll::default();
        block_quickly(&mut busy_poll, MIN_STREAK);
        let mut polls = 0;
        let poll = || {
            polls += 1;
            Ok::<_, Infallible>(None::<()>)
        };
        let limit = Some(Duration::from_micros(20));
        let found = busy_poll.wait(limit, poll, |left| {
            assert_eq!(left, Some(Duration::ZERO));
            Ok(None)
        });
        assert_eq!(found, Ok(None));
        assert!(polls > 0 && !busy_poll.is_worthwhile());
    }

    #[test]
    fn spin_takes_no_longer_than_the_waits_before() {
        let mut busy_poll = BusyPoll::default();
        busy_poll.record_wait(Duration::ZERO, true);
        let mut polls = 0;
        let poll = || {
            polls += 1;
            Ok::<_, Infallible>(None::<()>)
        };
        assert_eq!(busy_poll.spin(QUICK_WAIT, poll), Ok(None));
        assert_eq!(polls, 1);
    }

    #[test]
    fn short_bursts_spin_again_after_failed_spins() {
        let mut busy_poll = BusyPoll::restore([0, MAX_STREAK, 0]);
        for _ in 0..MAX_STREAK / 16 {
            busy_poll.interrupt_streak();
            assert!(!busy_poll.is_worthwhile());
            block_quickly(&mut busy_poll, 16);
        }
        assert!(busy_poll.is_worthwhile());
    }

    #[test]
    fn failed_spins_back_off() {
        let mut busy_poll = BusyPoll::default();
        let mut needed = Vec::new();
        for _ in 0..7 {
            let nothing = || Ok::<_, Infallible>(None::<()>);
            assert_eq!(busy_poll.spin(Duration::ZERO, nothing), Ok(None));
            let next = busy_poll.needed;
            needed.push(next);
            block_quickly(&mut busy_poll, next - 1);
            assert!(!busy_poll.is_worthwhile());
            block_quickly(&mut busy_poll, 1);
            assert!(busy_poll.is_worthwhile());
        }
        assert_eq!(needed, [16, 64, 256, 1024, 1024, 1024, 1024]);
        for _ in 0..10 {
            let found = || Ok::<_, Infallible>(Some(()));
            assert_eq!(busy_poll.spin(Duration::ZERO, found), Ok(Some(())));
        }
        assert_eq!(busy_poll.needed, MIN_STREAK);
    }
}
