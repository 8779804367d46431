//! Makes a program's clocks show simulated time.
//!
//! * `clock` reads virtual time from memory that the simulator shares with all programs.
//! * `clock_gettime` interposes the functions that read a clock.
//! * `boot` gives each boot of a node its own monotonic clock.
//! * `ledger` translates the times with which the kernel stamps files and packets.
//! * `cpu_time` simulates CPU time and the load average, so that a seed repeats them.
//! * `busy_wait` detects a loop that spins on a clock, and lets virtual time pass for it.
//! * `abseil` keeps that library from sleeping to measure `rdtsc`.

pub(crate) mod abseil;
pub(crate) mod boot;
pub(crate) mod busy_wait;
pub(crate) mod clock;
pub(crate) mod clock_gettime;
pub(crate) mod cpu_time;
pub(crate) mod ledger;
