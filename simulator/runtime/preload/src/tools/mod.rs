//! What debuggers and sanitizers need.

pub(crate) mod debugger;
pub(crate) mod sanitizers;
pub(crate) mod static_tsan;
