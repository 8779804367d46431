//! Detects a process that computes in a series of short-lived threads or children, none of which
//! uses enough CPU time by itself to count as a long computation.

use std::collections::BTreeMap;
use std::fs;
use std::time::{Duration, Instant};

use super::COMPUTING_LIMIT;

/// The real time between two readings of the processes' CPU time. Programs nearly always block
/// before the first reading.
const INTERVAL: Duration = Duration::from_millis(50);

/// The unit of the CPU times in `/proc/PID/stat`, which is one clock tick of the kernel.
const TICK: Duration = Duration::from_millis(10);

/// The CPU time that each process has used since all programs were last blocked.
#[derive(Debug, Default)]
pub(super) struct CpuUsage {
    read_at: Option<Instant>,
    processes: BTreeMap<u32, ProcessUsage>,
}

/// The CPU time of one process. `last_reading` is the total that `/proc` last showed, and `counted`
/// is the part that has been used since all programs were last blocked.
#[derive(Debug)]
struct ProcessUsage {
    last_reading: Duration,
    counted: Duration,
}

impl CpuUsage {
    /// Returns the pid of one of `processes` that has used more CPU time than `COMPUTING_LIMIT`
    /// since all programs were last blocked. Virtual time stops waiting for such a process.
    pub(super) fn computing(
        &mut self,
        mut processes: impl Iterator<Item = u32> + Clone,
    ) -> Option<u32> {
        let elapsed = self.read_at.get_or_insert_with(Instant::now).elapsed();
        if elapsed >= INTERVAL {
            self.read_at = Some(Instant::now());
            for (process, reading) in processes.clone().filter_map(|id| Some((id, cpu_time(id)?))) {
                let usage = self.processes.entry(process).or_insert(ProcessUsage {
                    last_reading: reading,
                    counted: Duration::ZERO,
                });
                // Cap the increase at the elapsed time, because reaping a child adds the CPU time
                // of its whole life at once.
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

/// Returns the CPU time of a process's past and present threads, and of its reaped children.
fn cpu_time(process: u32) -> Option<Duration> {
    let stat = fs::read(format!("/proc/{process}/stat")).ok()?;
    let stat = String::from_utf8_lossy(&stat);
    // Add up `utime`, `stime`, `cutime` and `cstime`, the fields 14 to 17 in proc_pid_stat(5).
    let times = stat.rsplit(") ").next()?.split(' ').skip(11).take(4);
    times.map(|ticks| Some(TICK * ticks.parse().ok()?)).sum()
}
