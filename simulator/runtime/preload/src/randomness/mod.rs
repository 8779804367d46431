//! Random numbers from the seed.

pub(crate) mod random;
pub(crate) mod random_stream;
