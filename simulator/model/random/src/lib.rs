//! The seeded pseudorandom number generator of the simulator.
//!
//! A seed must reproduce a run on every machine and in every release, so the sequence of numbers
//! must never change. The algorithm is SplitMix64 (Steele, Lea, Flood: "Fast splittable
//! pseudorandom number generators", 2014). Each method of [`Rng`] that draws a value consumes
//! exactly one number of the sequence.
//!
//! Internal to Quorate: any release may change its interface.
#![no_std]
#![forbid(unsafe_code)]

use core::time::Duration;

/// A deterministic pseudorandom number generator. It is not suitable for cryptography.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Rng(u64);

/// A type of number or duration that can be the upper limit in [`Rng::below`].
pub trait Limit {
    /// Maps 64 random bits to a value that is at least 0 and less than `self`. Returns 0 if `self`
    /// is 0.
    fn reduce(self, bits: u64) -> Self;
}

macro_rules! limits {
    ($($integer:ty),*) => {$(
        impl Limit for $integer {
            fn reduce(self, bits: u64) -> Self {
                bits.checked_rem(self as u64).unwrap_or(0) as Self
            }
        }
    )*};
}

limits!(i32, u32, u64, usize);

/// Draws a duration that is a whole number of microseconds.
impl Limit for Duration {
    fn reduce(self, bits: u64) -> Self {
        let micros = u64::try_from(self.as_micros()).unwrap_or(u64::MAX);
        Duration::from_micros(micros.reduce(bits))
    }
}

impl Rng {
    #[must_use]
    pub const fn new(seed: u64) -> Self {
        Rng(seed)
    }

    pub fn next_u64(&mut self) -> u64 {
        // The increment and the mixing constants are those of the reference implementation.
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    /// Returns a random number or duration that is less than `limit`, or 0 if `limit` is 0.
    pub fn below<T: Limit>(&mut self, limit: T) -> T {
        limit.reduce(self.next_u64())
    }

    /// Returns true with a probability of 1 in `chances`.
    pub fn one_in(&mut self, chances: u64) -> bool {
        self.below(chances) == 0
    }

    /// Returns true with a probability of `percent` in 100.
    pub fn chance(&mut self, percent: usize) -> bool {
        self.below(100_usize) < percent
    }

    /// Returns a random element of a slice. Panics if the slice is empty.
    pub fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        from[self.below(from.len())]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected values are the first numbers of the reference implementation for the seed
    /// 1234567.
    #[test]
    fn rng_matches_reference_sequence() {
        let mut rng = Rng::new(1_234_567);
        assert_eq!(rng.next_u64(), 6_457_827_717_110_365_317);
        assert_eq!(rng.next_u64(), 3_203_168_211_198_807_973);
    }

    #[test]
    fn rng_stays_below_limit() {
        let mut rng = Rng::new(1);
        let limit = Duration::from_micros(3);
        assert!((0..100).all(|_| rng.below(limit) < limit));
        assert_eq!(rng.below(Duration::ZERO), Duration::ZERO);
    }
}
