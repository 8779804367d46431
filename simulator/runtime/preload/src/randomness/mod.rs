//! Derives the random numbers that programs get from the run's seed, so that a seed repeats them.
//!
//! `random` interposes the sources of random numbers, such as `getrandom` and `/dev/urandom`.
//! `random_stream` produces their bytes, and gives each process a different sequence.

pub(crate) mod random;
pub(crate) mod random_stream;
