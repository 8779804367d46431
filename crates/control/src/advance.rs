//! Advances virtual time while all programs are blocked.
//!
//! **Context.** Virtual time stops while a program runs. If it advanced too early, events would overtake the
//! program's reaction to earlier ones, and two runs would differ.
//!
//! **Decision.** Time advances when the simulation has nothing to handle, no woken thread still has to run, all
//! threads [are blocked](crate::idle_detector), and the simulation still has nothing to handle. It advances to the next
//! event of the cluster, the next step or the next deadline of a program, whichever is first. One wait ends at a time.
//!
//! **Consequence.** Events would pass a program that waits in real time (a statically linked one, for example) or
//! that computes. While there is one, virtual time advances with real time and skips nothing.

use std::time::Duration;

use quorate_sim::scenario::Due;

use crate::driver::{BATCH, Driver, DriverError, Pace};
use crate::idle_detector::RealTimeProgram;
use crate::process::{is_running, program_of};
use crate::real_time;

/// The maximum interval between examinations of running programs.
pub const IDLE_POLL: Duration = Duration::from_millis(1);

/// The first interval. A program usually sends its next request earlier.
pub(crate) const FIRST_IDLE_POLL: Duration = Duration::from_micros(30);

/// A thread slows down virtual time if it has waited in real time for this long. The preload library's own waits
/// are shorter.
const REAL_WAIT_GRACE: Duration = Duration::from_millis(20);

/// Why virtual time advances.
#[derive(Clone, Copy)]
enum Next {
    Event,
    Step,
    Deadline,
}

impl Driver<'_> {
    /// Whether the cluster is idle, and all programs are blocked and have settled. The processes `except`
    /// are ignored. A program that computes without end counts as blocked.
    pub fn is_idle(&mut self, programs: &[u32], except: &[u32]) -> bool {
        // The next turn reports an error of the system.
        self.cluster().is_idle()
            && (self.programs_are_blocked(programs, except).unwrap_or(false) || self.in_real_time)
            && self.is_settled()
    }

    /// Whether no program has a deadline soon after the last change of the cluster. If it has, it may be reacting to
    /// the change, as a daemon that connects again after a while.
    pub(crate) fn is_settled(&self) -> bool {
        if self.in_real_time {
            return self.cluster().now() >= self.changed_at + self.settle;
        }
        let deadline = self.clock.as_ref().and_then(|clock| clock.next_deadline());
        deadline.is_none_or(|deadline| deadline > self.changed_at + self.settle)
    }

    /// Whether neither the simulation nor a program can continue before time advances.
    fn programs_are_blocked(
        &mut self,
        programs: &[u32],
        except: &[u32],
    ) -> Result<bool, DriverError> {
        if self.is_pending()? {
            return Ok(false);
        }
        let mut processes = self.connected_processes(except);
        let clock = self.clock.iter();
        let waiting = clock.flat_map(|clock| clock.processes().into_keys());
        processes.extend(waiting.filter(|process| !except.contains(process)));
        if self.pace() == Pace::Manual {
            // A script may be running while none of its commands waits or is connected.
            let cluster = self.daemons.server().runtime_dir();
            let programs = processes.iter();
            let programs = programs.map(|&process| program_of(process, cluster, except));
            self.served.extend(programs);
            self.served.retain(|&process| is_running(process));
            processes.extend(
                self.served
                    .iter()
                    .filter(|process| !except.contains(process)),
            );
        }
        processes.extend(programs);
        processes.sort_unstable();
        processes.dedup();
        Ok(self.idle.is_blocked(&processes) && !self.is_pending()?)
    }

    /// Whether the simulation or a program has something to handle at the current time.
    fn is_pending(&mut self) -> Result<bool, DriverError> {
        if let Some(clock) = &mut self.clock {
            if clock.serve()? || clock.is_waking() {
                return Ok(true);
            }
        }
        Ok(self.daemons.is_ready()?)
    }

    /// Advances virtual time until a program may react, if all but the processes `except` are blocked, but not beyond
    /// `limit`. Returns when to call this again.
    pub(crate) fn advance_if_blocked(
        &mut self,
        programs: &[u32],
        except: &[u32],
        limit: Option<Duration>,
    ) -> Result<Option<Duration>, DriverError> {
        let blocked = self.programs_are_blocked(programs, except)?;
        let busy = self
            .clock
            .as_mut()
            .and_then(|clock| clock.take_busy_process());
        if let Some(process) = busy {
            self.report_real_time(RealTimeProgram::Computes { process });
        }
        // A program that retries until time has passed is never blocked.
        if !blocked && !self.daemons.needs_time() {
            match (self.idle.computes(), limit) {
                (Some(program), _) if self.pace() == Pace::Idle => {
                    return self.advance_with_real_time(program);
                }
                (None, _) | (_, None) => self.set_anchor(),
                (Some(_), Some(limit)) => {
                    self.run_until(limit)?;
                    return Ok(Some(Duration::ZERO));
                }
            }
            let poll = self.idle_poll;
            self.idle_poll = (poll * 2).min(IDLE_POLL);
            return Ok(Some(poll));
        }
        // With Pace::Manual, the control client decides how far time advances.
        let slows_down = blocked && self.pace() == Pace::Idle;
        let real_wait = self.real_wait().filter(|_| slows_down);
        if let Some((time, program)) = real_wait {
            if time >= REAL_WAIT_GRACE {
                return self.advance_with_real_time(program);
            }
            self.set_anchor();
            return Ok(Some(IDLE_POLL));
        }
        self.in_real_time = false;
        self.set_anchor();
        self.daemons.take_activity();
        let mut pause = Duration::ZERO;
        for _ in 0..BATCH {
            let finished = self.player.due() == Due::Finished && self.cluster().is_idle();
            let reports = self.pace() == Pace::Idle && !self.reported_settled;
            if reports && finished && self.is_settled() {
                // The caller may end programs at this time.
                self.reported_settled = true;
                self.set_anchor();
                return Ok(Some(Duration::ZERO));
            }
            let is_awaited = self.pace() == Pace::Idle
                && self.stops_when_idle
                && self.cluster().is_idle()
                && self.is_settled();
            if self.player.due() == Due::Command || is_awaited {
                break;
            }
            let next = self.next(blocked);
            if let Some(limit) = limit.filter(|&limit| next.is_none_or(|(at, _)| at > limit)) {
                self.apply(|cluster, _| cluster.run_until(limit))?;
                break;
            }
            let Some((at, next)) = next else {
                return Ok((!blocked).then_some(IDLE_POLL));
            };
            if !self.cluster().is_idle() {
                self.changed_at = self.cluster().now();
            }
            if !matches!(next, Next::Step) {
                self.player.activity();
            }
            match next {
                Next::Event => drop(self.apply(|cluster, _| cluster.step())?),
                Next::Step => self.run_step()?,
                Next::Deadline => {
                    self.run_to_deadline(at)?;
                    // The program that was woken is running now.
                    pause = FIRST_IDLE_POLL;
                    break;
                }
            }
            let activity = self.daemons.take_activity() && !self.daemons.needs_time();
            if !blocked || activity || !self.powered_off.is_empty() {
                break;
            }
        }
        self.reported_settled = false;
        self.idle_poll = FIRST_IDLE_POLL;
        self.set_anchor();
        Ok(Some(pause))
    }

    /// Advances to the deadline of a program, and ends its wait.
    pub(crate) fn run_to_deadline(&mut self, deadline: Duration) -> Result<(), DriverError> {
        self.apply(|cluster, _| cluster.run_until(deadline))?;
        if let Some(clock) = &mut self.clock {
            clock.wake_next();
        }
        Ok(())
    }

    fn next(&self, blocked: bool) -> Option<(Duration, Next)> {
        let clock = self.clock.as_ref().filter(|_| blocked);
        let deadline = clock.and_then(|clock| clock.next_deadline());
        let event = self.cluster().next_event_at();
        let idle = self.cluster().is_idle();
        let step = match self.player.due() {
            Due::Idle if idle && blocked => {
                // Programs do not settle at the expense of the next step.
                let now = self.cluster().now();
                let settled = self.is_settled().then_some(now);
                settled.or(self.player.latest().map(|latest| latest.max(now)))
            }
            _ => self.next_step_at(),
        };
        let other = step.into_iter().chain(deadline).min();
        match (event, other) {
            (Some(event), None) if !idle || self.daemons.awaits_tick() => {
                Some((event, Next::Event))
            }
            (Some(event), Some(other)) if event <= other => Some((event, Next::Event)),
            (_, Some(other)) if step == Some(other) => Some((other, Next::Step)),
            (_, other) => other.map(|other| (other, Next::Deadline)),
        }
    }

    /// A wait that ends in real time only.
    fn real_wait(&self) -> Option<(Duration, RealTimeProgram)> {
        let clock = self.clock.as_ref()?;
        let processes = clock.processes();
        self.idle
            .real_wait(|process, is_traceable| match processes.get(&process) {
                Some(waits_in_slices) => *waits_in_slices || !is_traceable,
                None => false,
            })
    }

    /// Advances virtual time by the real time that has passed.
    fn advance_with_real_time(
        &mut self,
        program: RealTimeProgram,
    ) -> Result<Option<Duration>, DriverError> {
        self.report_real_time(program);
        self.in_real_time = true;
        let now = self.now();
        self.run_until(now)?;
        self.run_to_deadline(now)?;
        // Such a program may never count as idle otherwise.
        let is_due = self.player.due() == Due::Idle && self.cluster().is_idle();
        if is_due && self.is_settled() {
            self.run_step()?;
        }
        Ok(Some(IDLE_POLL))
    }

    /// Tells the user once that virtual time has to wait for a program.
    fn report_real_time(&mut self, program: RealTimeProgram) {
        let (RealTimeProgram::Waits { process, .. } | RealTimeProgram::Computes { process }) =
            program;
        if self.real_time_programs.insert(process) {
            let notice = real_time::notice(program);
            if !self.real_time_notices.contains(&notice) {
                self.notices.push(real_time::message(&notice, process));
                self.real_time_notices.insert(notice);
            }
        }
    }
}
