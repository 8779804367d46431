//! Advances virtual time while all programs are blocked.
//!
//! **Context.** Virtual time stops while a program runs. If it advanced too early, events would overtake the
//! program's reaction to earlier ones, and two runs would differ.
//!
//! **Decision.** Time advances when all threads [are blocked](crate::idle_detector), the deadline of each is known, and
//! the simulation has nothing to handle. It advances to the next event of the cluster, the next step or the next deadline,
//! whichever is first. One wait ends at a time.
//!
//! **Consequence.** Events would pass a program that waits in real time (a statically linked one, for example) or
//! that computes. While there is one, virtual time advances with real time and skips nothing.

use std::time::Duration;

use quorate_sim::scenario::Due;

use crate::driver::{BATCH, Driver, DriverError, FIRST_IDLE_POLL, IDLE_POLL, Pace};
use crate::idle_detector::{Deadlines, RealTimeProgram};
use crate::process::{is_running, program_of};
use crate::real_time;

/// Why virtual time advances, in the order of what is due at the same time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Next {
    Event,
    /// A held event, or the caller's pause.
    Time,
    Step,
    Deadline,
}

impl Driver<'_> {
    /// Whether the cluster is idle, and all programs are blocked and have settled. The processes `except`
    /// are ignored. A program that computes without end counts as blocked.
    pub fn is_idle(&mut self, programs: &[u32], except: &[u32]) -> bool {
        if self.is_real() {
            return self.has_settled_real();
        }
        if self.is_in_lockstep() && self.player.due() == Due::Finished && !self.stops_when_idle {
            // Another examination could find them blocked earlier in one run than in another.
            return self.is_stopped && self.is_settled();
        }
        self.cluster().is_stable() && self.is_quiet(programs, except) && self.is_settled()
    }

    /// Makes virtual time stop at this time, or now if that has passed. From then on no event, step or timeout runs until
    /// the next call, while programs are still served. Programs have not settled before a pause that is near.
    pub fn pause_at(&mut self, time: Option<Duration>) {
        self.pause = time;
    }

    /// Makes time stop again once programs have settled, although they have done nothing since it last did.
    pub fn stop_when_settled(&mut self) {
        self.reported_settled = false;
    }

    /// Whether time has reached the [pause](Self::pause_at), all programs are blocked, and nothing is pending: what the caller
    /// does now happens at the same point in every run. With [`Pace::Real`] only the time counts.
    pub fn is_paused(&mut self, programs: &[u32]) -> bool {
        self.is_at_pause()
            && (self.is_stopped || self.clock.is_none() || self.is_quiet(programs, &[]))
    }

    fn is_at_pause(&self) -> bool {
        self.pause.is_some_and(|at| at <= self.cluster().now())
    }

    /// Whether nothing happens before time advances, as far as that can be awaited.
    pub(crate) fn is_quiet(&mut self, programs: &[u32], except: &[u32]) -> bool {
        // The next turn reports an error of the system.
        let is_blocked = self.programs_are_blocked(programs, except).unwrap_or(false);
        let is_quiet = is_blocked
            && !self.daemons.is_holding_back()
            && !matches!(self.deadlines(), Deadlines::Awaited);
        is_quiet || self.in_real_time
    }

    /// Whether the cluster is stable, and programs have [settled](crate::settle) if they are blocked.
    pub(crate) fn is_settled(&self) -> bool {
        let (now, has_traffic) = (self.cluster().now(), self.has_traffic());
        let deadline = match self.in_real_time {
            // It may be any moment.
            true => Some(now),
            false => self.next_deadline().into_iter().chain(self.pause).min(),
        };
        self.cluster().is_stable() && self.settling.is_over(now, has_traffic, deadline)
    }

    fn has_traffic(&self) -> bool {
        !self.cluster().is_idle() || self.daemons.next_release().is_some()
    }

    /// Whether neither the simulation nor a program can continue before time advances. In lockstep, requests may wait.
    fn programs_are_blocked(
        &mut self,
        programs: &[u32],
        except: &[u32],
    ) -> Result<bool, DriverError> {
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
        processes.extend(self.attached.processes().filter(|id| !except.contains(id)));
        processes.extend(
            self.programs
                .processes()
                .filter(|process| !except.contains(process)),
        );
        processes.sort_unstable();
        processes.dedup();
        let refused = self.daemons.refused_processes();
        // A client may be waiting for the exit of a program.
        if !self.idle.is_blocked(&processes, &refused) || self.attached.remove_exited() {
            return Ok(false);
        }
        Ok(!self.serve_clock()? && !self.daemons.is_ready()?)
    }

    fn deadlines(&mut self) -> Deadlines {
        let Some(clock) = &self.clock else {
            return Deadlines::Known;
        };
        let deadlines = self.idle.deadlines(&clock.processes());
        if let Deadlines::Real(_, Some(since)) = deadlines {
            // The time that it took to find out has passed for the program.
            self.anchor = (since, self.cluster().now());
        }
        match deadlines {
            Deadlines::Known => self.kernel_timers(self.cluster().now()),
            other => other,
        }
    }

    /// Whether a timer of the kernel may expire before this time.
    fn kernel_timers(&mut self, until: Duration) -> Deadlines {
        let times = [self.cluster().now(), until];
        match self.clock.as_ref().filter(|_| self.pace() == Pace::Idle) {
            Some(clock) => {
                self.real_timers
                    .deadlines(self.idle.blocked_processes(), &clock.timers, times)
            }
            None => Deadlines::Known,
        }
    }

    /// Advances virtual time until a program may react, if all but the processes `except` are blocked, but not beyond
    /// `limit`. Returns when to call this again.
    pub(crate) fn advance_if_blocked(
        &mut self,
        programs: &[u32],
        except: &[u32],
        limit: Option<Duration>,
    ) -> Result<Option<Duration>, DriverError> {
        self.daemons.delay_retries(true);
        let clock = self.clock.as_mut();
        if let Some(process) = clock.and_then(|clock| clock.take_busy_process()) {
            self.report_real_time(RealTimeProgram::Computes { process });
        }
        if !self.programs_are_blocked(programs, except)? {
            return match (self.idle.computes(), limit) {
                (Some(program), _) if self.waits_for_real_time() => {
                    self.advance_with_real_time(program, limit)
                }
                (Some(_), Some(limit)) => self.advance_regardless(limit),
                _ => Ok(Some(self.next_poll())),
            };
        }
        let timeout = match self.serve_in_lockstep()? {
            Some(timeout) => Some(timeout),
            None => match self.deadlines() {
                Deadlines::Awaited => return Ok(Some(self.next_poll())),
                Deadlines::Real(program, _) if self.waits_for_real_time() => {
                    return self.advance_with_real_time(program, limit);
                }
                // With Pace::Manual, the control client decides how far time advances.
                Deadlines::Known | Deadlines::Real(..) => self.skip(limit)?,
            },
        };
        if self.is_in_lockstep() {
            self.idle.restart_spinning();
        }
        self.idle_poll = FIRST_IDLE_POLL;
        if !self.in_real_time {
            self.set_anchor();
        }
        Ok(timeout)
    }

    /// Whether time must not skip past a program that computes or waits in real time.
    fn waits_for_real_time(&self) -> bool {
        let has_programs = self.programs.processes().next().is_some();
        self.pace() == Pace::Idle || has_programs || !self.attached.is_empty()
    }

    /// The time until programs are examined again, which grows while they run.
    fn next_poll(&mut self) -> Duration {
        if !self.in_real_time {
            self.set_anchor();
        }
        let next = (self.idle_poll * 2).min(IDLE_POLL);
        std::mem::replace(&mut self.idle_poll, next)
    }

    /// Skips from one event to the next, until a program or the caller may react.
    fn skip(&mut self, limit: Option<Duration>) -> Result<Option<Duration>, DriverError> {
        self.in_real_time = false;
        self.daemons.take_activity();
        for _ in 0..BATCH {
            let (now, has_traffic) = (self.cluster().now(), self.has_traffic());
            self.settling
                .observe(now, has_traffic, self.daemons.delayed_until());
            if self.release_events()? {
                return Ok(Some(FIRST_IDLE_POLL));
            }
            if let Some(timeout) = self.stop_for_caller(limit) {
                self.is_stopped = true;
                return Ok(Some(timeout));
            }
            let next = self.next();
            let until = next.map_or(Duration::MAX, |(at, _)| at);
            if until > now && !matches!(self.kernel_timers(until), Deadlines::Known) {
                break;
            }
            if let Some(limit) = limit.filter(|&limit| next.is_none_or(|(at, _)| at > limit)) {
                self.apply(|cluster, _| cluster.run_until(limit))?;
                break;
            }
            let Some((at, next)) = next else {
                self.is_stopped = true;
                return Ok(None);
            };
            self.reported_settled = false;
            if next != Next::Step {
                self.player.activity();
            }
            match next {
                Next::Event => drop(self.apply(|cluster, _| cluster.step())?),
                Next::Time => self.apply(|cluster, _| cluster.run_until(at))?,
                Next::Step => {
                    self.start_step()?;
                    break;
                }
                Next::Deadline => {
                    self.run_to_deadline(at)?;
                    return Ok(Some(FIRST_IDLE_POLL));
                }
            }
            let may_react = self.daemons.take_activity() || self.idle.has_spinning();
            if may_react || !self.programs.actions.is_empty() {
                break;
            }
        }
        Ok(Some(Duration::ZERO))
    }

    /// The timeout of this turn, if it is the caller's to act before time advances.
    fn stop_for_caller(&mut self, limit: Option<Duration>) -> Option<Duration> {
        if self.is_at_pause() {
            return Some(FIRST_IDLE_POLL);
        }
        let is_awaited = match self.pace() {
            Pace::Manual => limit.is_none(),
            Pace::Idle | Pace::Real(_) => self.stops_when_idle,
        };
        let due = self.player.due();
        if self.pace() == Pace::Idle && due == Due::Finished && !self.reported_settled {
            // The caller may end programs at this time.
            self.reported_settled = self.is_settled();
            if self.reported_settled {
                return Some(Duration::ZERO);
            }
        }
        (due == Due::Command || (is_awaited && self.is_settled())).then_some(Duration::ZERO)
    }

    /// Advances to the deadline of a program, and ends its wait.
    pub(crate) fn run_to_deadline(&mut self, deadline: Duration) -> Result<(), DriverError> {
        self.apply(|cluster, _| cluster.run_until(deadline))?;
        if let Some(process) = self.clock.as_mut().and_then(|clock| clock.wake_next()) {
            self.idle.woken(process);
        }
        Ok(())
    }

    fn next(&self) -> Option<(Duration, Next)> {
        let now = self.cluster().now();
        let step = match self.player.due() {
            Due::Idle if self.is_settled() => Some(now),
            // Programs do not settle at the expense of the next step.
            Due::Idle if self.cluster().is_stable() => self.player.latest().map(|at| at.max(now)),
            _ => self.next_step_at(),
        };
        let others = [
            (self.daemons.next_release(), Next::Time),
            (self.pause, Next::Time),
            (step, Next::Step),
            (self.next_deadline(), Next::Deadline),
        ];
        let others = others.into_iter();
        let other = others.filter_map(|(at, next)| Some((at?, next))).min();
        // An idle cluster may have periodic events.
        let matters = other.is_some() || !self.cluster().is_idle() || self.daemons.awaits_tick();
        let event = self.cluster().next_event_at().filter(|_| matters);
        let event = event.map(|at| (at, Next::Event));
        event.into_iter().chain(other).min()
    }

    /// Advances virtual time by the real time that has passed.
    fn advance_with_real_time(
        &mut self,
        program: RealTimeProgram,
        limit: Option<Duration>,
    ) -> Result<Option<Duration>, DriverError> {
        self.report_real_time(program);
        self.in_real_time = true;
        self.release_all()?;
        self.is_stopped = true;
        if self.is_at_pause() || self.player.due() == Due::Command {
            return Ok(Some(IDLE_POLL));
        }
        let now = self.anchor.1 + self.anchor.0.elapsed();
        let timeout = self.advance_regardless(limit.map_or(now, |limit| limit.min(now)))?;
        // Such a program may never count as idle otherwise.
        if self.player.due() == Due::Idle && self.is_settled() {
            self.start_step()?;
        }
        Ok(timeout)
    }

    /// Advances towards a time although a program may be running, at most to the next deadline.
    fn advance_regardless(&mut self, limit: Duration) -> Result<Option<Duration>, DriverError> {
        let stops = [self.next_deadline(), self.pause];
        let until = stops.into_iter().flatten().fold(limit, Duration::min);
        self.run_until(until)?;
        self.run_to_deadline(until)?;
        let is_behind = self.in_real_time && until < limit;
        Ok(Some(if is_behind {
            FIRST_IDLE_POLL
        } else {
            IDLE_POLL
        }))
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
