//! Finds a process that computes in one short thread or child after another, none of which reaches the limit by itself.

use std::collections::BTreeMap;
use std::fs;
use std::time::{Duration, Instant};

use super::COMPUTING_LIMIT;

/// The real time between two readings. Nearly all reactions of programs are over before the first.
const INTERVAL: Duration = Duration::from_millis(50);

/// The unit of the times in `/proc/PID/stat`.
const TICK: Duration = Duration::from_millis(10);

/// The CPU time of each process since all were blocked.
#[derive(Debug, Default)]
pub(super) struct Relays {
    read_at: Option<Instant>,
    processes: BTreeMap<u32, Usage>,
}

#[derive(Debug)]
struct Usage {
    last_reading: Duration,
    counted: Duration,
}

impl Relays {
    /// One of these processes that has computed for longer than the limit.
    pub(super) fn computing(
        &mut self,
        mut processes: impl Iterator<Item = u32> + Clone,
    ) -> Option<u32> {
        let elapsed = self.read_at.get_or_insert_with(Instant::now).elapsed();
        if elapsed >= INTERVAL {
            self.read_at = Some(Instant::now());
            for (process, reading) in processes.clone().filter_map(|id| Some((id, cpu_time(id)?))) {
                let usage = self.processes.entry(process).or_insert(Usage {
                    last_reading: reading,
                    counted: Duration::ZERO,
                });
                // A child's time of its whole life arrives at once.
                usage.counted += reading
                    .saturating_sub(usage.last_reading)
                    .min(elapsed + TICK);
                usage.last_reading = reading;
            }
        }
        processes.find(|id| {
            self.processes
                .get(id)
                .is_some_and(|usage| usage.counted > COMPUTING_LIMIT)
        })
    }
}

/// The CPU time of all threads that a process has had, and of the children that it has reaped.
fn cpu_time(process: u32) -> Option<Duration> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    let times = stat.rsplit(") ").next()?.split(' ').skip(11).take(4);
    times.map(|ticks| Some(TICK * ticks.parse().ok()?)).sum()
}
