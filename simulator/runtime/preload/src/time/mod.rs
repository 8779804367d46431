//! Reading clocks and CPU time.

pub(crate) mod busy_wait;
pub(crate) mod clock;
pub(crate) mod clock_gettime;
pub(crate) mod cpu_time;
