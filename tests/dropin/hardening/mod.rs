//! Sanitizers and valgrind under C programs, and attacks on the original daemon.

mod memory;
pub(crate) mod original;
