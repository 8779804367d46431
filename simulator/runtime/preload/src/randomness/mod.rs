//! Derives the random numbers that programs get from the run's seed, so that a seed repeats them.

pub(crate) mod random;
pub(crate) mod random_stream;
