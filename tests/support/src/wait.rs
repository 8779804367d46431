//! Waiting for a condition.

use std::thread;
use std::time::{Duration, Instant};

use nix::time::{ClockId, clock_gettime};

/// Timeout of every wait. Only failing tests reach it, however busy the machine is.
pub const LIMIT: Duration = Duration::from_mins(5);

/// Bounds of the interval between two questions, which is half of the time waited so far. Many questions start a
/// program that connects to corosync: at a fixed short interval, waiting tests would keep the processors busy.
const SHORTEST_INTERVAL: Duration = Duration::from_millis(5);
const LONGEST_INTERVAL: Duration = Duration::from_millis(250);

/// Calls `question` until it returns `Ok`. Panics with the last `Err` after [`LIMIT`].
pub fn wait_until<T>(what: &str, question: impl FnMut() -> Result<T, String>) -> T {
    match eventually(LIMIT, question) {
        Ok(answer) => answer,
        Err(last) => panic!("gave up after {LIMIT:?} waiting for {what}; last answer: {last}"),
    }
}

/// Calls `question` until it returns `Ok` or `limit` has passed.
///
/// # Errors
///
/// The last `Err` of `question`.
pub fn eventually<T>(
    limit: Duration,
    mut question: impl FnMut() -> Result<T, String>,
) -> Result<T, String> {
    let start = Instant::now();
    loop {
        match question() {
            Ok(answer) => return Ok(answer),
            Err(last) if start.elapsed() >= limit => return Err(last),
            Err(_) => {
                thread::sleep((start.elapsed() / 2).clamp(SHORTEST_INTERVAL, LONGEST_INTERVAL))
            }
        }
    }
}

/// `CLOCK_MONOTONIC` in nanoseconds, comparable with the timestamps of test programs.
///
/// # Panics
///
/// If the clock can't be read.
#[must_use]
pub fn monotonic_nanoseconds() -> u64 {
    let now = clock_gettime(ClockId::CLOCK_MONOTONIC).expect("there is such a clock");
    Duration::from(now).as_nanos() as u64
}
