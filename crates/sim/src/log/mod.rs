//! The event log of a simulated cluster.

pub(crate) mod format;

pub use quorate_scenario::log::*;
