//! Adaptive busy polling: spinning before blocking, where the peer is quick.

use std::time::{Duration, Instant};

/// Longest spin.
const SPIN: Duration = Duration::from_micros(50);
/// Spinning is worthwhile for shorter waits, which consist mostly of blocking and waking up.
const QUICK: Duration = Duration::from_micros(100);
/// Quick waits in a row before the next wait spins.
const IN_A_ROW: u32 = 4;
/// Each spin in vain multiplies that number, up to a limit; each successful one halves it.
const BACKOFF: u32 = 4;
const MOST_IN_A_ROW: u32 = 4096;

/// After so many looks in no time the clock is virtual, and the peer answers only when this thread blocks.
const LOOKS_IN_NO_TIME: u64 = 32;

/// Decides whether the next wait spins. It does not while the peer is idle, or where both sides share a
/// processor.
#[derive(Debug)]
pub(crate) struct BusyPoll {
    quick: u32,
    needed: u32,
    /// The longest of the quick waits in a row: a spin takes no longer than the wait that it saves.
    longest: Duration,
}

impl Default for BusyPoll {
    fn default() -> Self {
        Self {
            quick: 0,
            needed: IN_A_ROW,
            longest: Duration::ZERO,
        }
    }
}

impl BusyPoll {
    #[cfg(feature = "server")]
    /// Spins on `look`, which does not block, if that is worthwhile, then blocks in `sleep`.
    ///
    /// # Errors
    ///
    /// Those of either.
    pub(crate) fn wait<T, E>(
        &mut self,
        limit: Option<Duration>,
        look: impl FnMut() -> Result<Option<T>, E>,
        sleep: impl FnOnce(Option<Duration>) -> Result<Option<T>, E>,
    ) -> Result<Option<T>, E> {
        let start = Instant::now();
        if self.is_worthwhile() {
            return match self.spin(limit.unwrap_or(SPIN), look)? {
                Some(found) => Ok(Some(found)),
                None => sleep(limit.map(|limit| limit.saturating_sub(start.elapsed()))),
            };
        }
        let found = sleep(limit)?;
        self.blocked(start.elapsed(), found.is_some());
        Ok(found)
    }

    /// Repeats `look` for at most `limit`.
    ///
    /// # Errors
    ///
    /// Those of `look`.
    pub(crate) fn spin<T, E>(
        &mut self,
        limit: Duration,
        mut look: impl FnMut() -> Result<Option<T>, E>,
    ) -> Result<Option<T>, E> {
        let (start, limit) = (Instant::now(), limit.min(self.longest).min(SPIN));
        let mut looks = 0;
        loop {
            if let Some(found) = look()? {
                self.needed = (self.needed / 2).max(IN_A_ROW);
                return Ok(Some(found));
            }
            looks += 1;
            let spun = start.elapsed();
            if spun >= limit || (spun.is_zero() && looks == LOOKS_IN_NO_TIME) {
                self.pause();
                self.needed = (self.needed * BACKOFF).min(MOST_IN_A_ROW);
                return Ok(None);
            }
            std::hint::spin_loop();
        }
    }

    /// Whether the next wait should spin.
    pub(crate) fn is_worthwhile(&self) -> bool {
        self.quick >= self.needed
    }

    /// Records a wait that blocked.
    pub(crate) fn blocked(&mut self, time: Duration, found: bool) {
        if found && time < QUICK {
            self.quick += 1;
            self.longest = self.longest.max(time);
        } else {
            self.pause();
        }
    }

    /// Ends the row of quick waits.
    pub(crate) fn pause(&mut self) {
        self.quick = 0;
        self.longest = Duration::ZERO;
    }

    /// The numbers for [`Self::restore`].
    pub(crate) fn save(&self) -> [u32; 3] {
        [self.quick, self.needed, self.longest.subsec_nanos()]
    }

    /// Restores saved numbers; zeros for the initial state.
    pub(crate) fn restore([quick, needed, longest]: [u32; 3]) -> Self {
        Self {
            quick,
            needed: needed.max(IN_A_ROW),
            longest: Duration::from_nanos(longest.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::convert::Infallible;

    fn block_quickly(busy_poll: &mut BusyPoll, times: u32) {
        (0..times).for_each(|_| busy_poll.blocked(QUICK / 2, true));
    }

    #[test]
    fn quick_waits_in_a_row_start_spinning() {
        let mut busy_poll = BusyPoll::default();
        for (time, found) in [(QUICK, true), (Duration::ZERO, false)] {
            block_quickly(&mut busy_poll, IN_A_ROW - 1);
            assert!(!busy_poll.is_worthwhile());
            busy_poll.blocked(time, found);
            assert!(!busy_poll.is_worthwhile());
        }
        block_quickly(&mut busy_poll, IN_A_ROW);
        assert!(busy_poll.is_worthwhile());
    }

    #[test]
    fn successful_spin_does_not_block() {
        let mut busy_poll = BusyPoll::default();
        block_quickly(&mut busy_poll, IN_A_ROW);
        let look = || Ok::<_, Infallible>(Some(7));
        let found = busy_poll.wait(None, look, |_| panic!("it blocks"));
        assert_eq!(found, Ok(Some(7)));
        assert!(busy_poll.is_worthwhile());
    }

    #[test]
    fn failed_spin_blocks_for_the_rest() {
        let mut busy_poll = BusyPoll::default();
        block_quickly(&mut busy_poll, IN_A_ROW);
        let mut looks = 0;
        let look = || {
            looks += 1;
            Ok::<_, Infallible>(None::<()>)
        };
        let limit = Some(Duration::from_micros(20));
        let found = busy_poll.wait(limit, look, |left| {
            assert_eq!(left, Some(Duration::ZERO));
            Ok(None)
        });
        assert_eq!(found, Ok(None));
        assert!(looks > 0 && !busy_poll.is_worthwhile());
    }

    #[test]
    fn spin_takes_no_longer_than_the_waits_before() {
        let mut busy_poll = BusyPoll::default();
        busy_poll.blocked(Duration::ZERO, true);
        let mut looks = 0;
        let look = || {
            looks += 1;
            Ok::<_, Infallible>(None::<()>)
        };
        assert_eq!(busy_poll.spin(QUICK, look), Ok(None));
        assert_eq!(looks, 1);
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
        assert_eq!(needed, [16, 64, 256, 1024, 4096, 4096, 4096]);
        for _ in 0..10 {
            let found = || Ok::<_, Infallible>(Some(()));
            assert_eq!(busy_poll.spin(Duration::ZERO, found), Ok(Some(())));
        }
        assert_eq!(busy_poll.needed, IN_A_ROW);
    }
}
