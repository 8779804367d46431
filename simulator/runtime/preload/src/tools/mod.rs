//! Writes the backtraces of crashes, and makes debuggers and sanitizers work with this library.

pub(crate) mod backtrace;
pub(crate) mod debugger;
pub(crate) mod sanitizers;
pub(crate) mod static_tsan;
