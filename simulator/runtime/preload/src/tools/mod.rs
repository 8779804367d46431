//! Backtraces of crashes, and what debuggers and sanitizers need.

pub(crate) mod backtrace;
pub(crate) mod debugger;
pub(crate) mod sanitizers;
pub(crate) mod static_tsan;
