//! The functions that read clocks and CPU time, and the detection of loops that spin on them.

pub(crate) mod busy_wait;
pub(crate) mod clock;
pub(crate) mod clock_gettime;
pub(crate) mod cpu_time;
