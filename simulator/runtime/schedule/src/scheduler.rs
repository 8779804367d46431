//! Decides which program continues, and when virtual time advances.
//!
//! **Time.** If virtual time advanced while a program runs, events would overtake the program's
//! reaction to earlier events, and two runs would differ. So time advances when all threads are
//! blocked and the deadline of each is known. Time then skips to whatever is due first, and waits
//! end one by one. Events would still overtake a program that computes for long or waits by the
//! wall clock, as a statically linked program does. While such a program exists, virtual time
//! follows the wall clock and skips nothing.
//!
//! **Order.** Concurrent activities race: the requests of two programs, or a program and the next
//! event sent to it. Lockstep removes these races. The event loop reads requests only while all
//! threads are blocked, the daemons hold back their [outputs](Outputs), and the seed chooses which
//! process receives its outputs next. Threads take turns: a woken thread continues some virtual
//! microseconds later, and runs until it blocks or yields.
//!
//! In each pass, the event loop calls `examine` to learn whether the programs are blocked. If they
//! are, it calls `examine_deadlines` to learn whether time may skip. Then `next` says what happens
//! next.

use std::io;
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::time::{Duration, Instant};

use quorate_ipc::server::Held;

use crate::agenda::{Agenda, Next, Pace, StepDue, TimeRequest};
use crate::findings::Findings;
use crate::node_hardware::NodeHardware;
use crate::notices::Notices;
use crate::outputs::{Output, Outputs, Release};
use crate::threads::{Deadlines, Examined, Influence, Processes, Threads, WallClockProgram};

/// The longest real time between two polls of whether running programs have blocked. Lockstep uses
/// `PATIENT_POLL` instead.
pub const POLL: Duration = Duration::from_millis(1);

/// The real time before the first poll of whether a woken program has blocked again. The program
/// usually sends its next request sooner.
pub const FIRST_POLL: Duration = Duration::from_micros(30);

/// The real time between two polls of a running thread that will most likely announce its next
/// wait. A shorter timeout would make the kernel program the CPU's timer, which takes longer than
/// the thread usually runs.
pub(crate) const PATIENT_POLL: Duration = Duration::from_millis(4);

/// The real time between two polls of the descriptors that a seeded run watches for blocked
/// threads, while only input from outside the simulation can wake a program.
const INPUT_POLL: Duration = Duration::from_millis(10);

/// The longest virtual time for which a step or a check command is postponed while threads are
/// ready. Without a limit, a thread that keeps yielding would starve it.
const LONGEST_POSTPONEMENT: Duration = Duration::from_secs(1);

/// The combined state of all programs, which determines whether virtual time may advance.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProgramsState {
    /// A program is running, and virtual time stands still until it blocks.
    Running,
    /// All programs are blocked, so that time may skip.
    Blocked,
    /// At least one program computes for long or waits in real time, so virtual time follows the
    /// wall clock.
    WallClock,
    /// It is unknown whether the programs are blocked, or one of them keeps computing, and virtual
    /// time does not wait for them. That is so, for example, at the real pace. A step that waits
    /// for the programs to settle cannot run in this state.
    Busy,
}

/// A real time and the virtual time at that same moment. While virtual time follows the wall clock,
/// it is computed from the real time that has passed since this moment.
#[derive(Clone, Copy, Debug)]
struct Anchor {
    real: Instant,
    virtual_time: Duration,
}

#[derive(Debug)]
pub struct Scheduler {
    pace: Pace,
    /// Whether time can get ahead of the wall clock. It cannot with real daemons.
    can_skip: bool,
    threads: Box<dyn Threads>,
    /// The outputs that the daemons are holding back; `None` unless the run is in lockstep.
    outputs: Option<Outputs>,
    /// Whether virtual time follows the wall clock because a program computes for long or has a
    /// timeout in real time.
    is_following: bool,
    /// The moment from which virtual time has followed the wall clock; `None` while it does not.
    anchor: Option<Anchor>,
    /// The result of the last examination of whether the programs' threads are blocked.
    examined: Examined,
    /// The real time until the next poll of whether the running programs have blocked. It doubles
    /// with each poll, up to a limit.
    poll: Duration,
    /// Warnings for the user about programs that run in real time or out of turn.
    pub notices: Notices,
}

/// Stands for threads that the scheduler cannot observe, as with the clients of real daemons.
#[derive(Debug)]
struct Unobserved;

impl Findings for Unobserved {}
impl Threads for Unobserved {}

impl Scheduler {
    /// Creates the scheduler of a simulated cluster. `lockstep` is the seed, if the run is in
    /// lockstep.
    #[must_use]
    pub fn new(pace: Pace, threads: Box<dyn Threads>, lockstep: Option<u64>) -> Self {
        assert!(
            lockstep.is_none() || pace == Pace::Idle,
            "held outputs are released only while time skips by itself"
        );
        Self {
            pace,
            can_skip: true,
            threads,
            outputs: lockstep.map(Outputs::new),
            is_following: false,
            anchor: None,
            examined: Examined::Running,
            poll: FIRST_POLL,
            notices: Notices::default(),
        }
    }

    /// Creates a scheduler for real daemons, which does not observe the programs and never skips
    /// time.
    #[must_use]
    pub fn by_wall_clock() -> Self {
        Self {
            can_skip: false,
            ..Self::new(Pace::Real(1.0), Box::new(Unobserved), None)
        }
    }

    #[must_use]
    pub fn pace(&self) -> Pace {
        self.pace
    }

    #[must_use]
    pub fn can_skip(&self) -> bool {
        self.can_skip
    }

    /// Returns whether virtual time currently follows the wall clock, either by its pace or because
    /// a program runs in real time.
    #[must_use]
    pub fn follows_wall_clock(&self) -> bool {
        self.is_following || matches!(self.pace, Pace::Real(_))
    }

    #[must_use]
    pub fn findings(&self) -> &(impl Findings + ?Sized) {
        &*self.threads
    }

    pub fn findings_mut(&mut self) -> &mut (impl Findings + ?Sized) {
        &mut *self.threads
    }

    /// Returns a handle for changing the nodes' dates and disks; `None` if programs use the host's
    /// clocks.
    pub fn hardware(&mut self) -> Option<NodeHardware<'_>> {
        self.threads.hardware()
    }

    /// See [`Threads::clock_costs`].
    #[must_use]
    pub fn clock_costs(&self) -> Duration {
        self.threads.clock_costs()
    }

    /// Returns a descriptor that is readable when [`Self::accept_waits`] has messages about waits
    /// or timers to handle.
    #[must_use]
    pub fn fd(&self) -> Option<BorrowedFd<'_>> {
        self.threads.fd()
    }

    /// Queues an output until `release` chooses it. `sender` is the id and the token timeout of the
    /// daemon's node, which limit the delay of an event.
    pub fn hold(&mut self, held: Held, sent_at: Duration, sender: Option<(u32, Duration)>) {
        let outputs = self
            .outputs
            .as_mut()
            .expect("daemons hold outputs only in lockstep");
        outputs.add(held, sent_at, sender);
    }

    /// Takes the next batch of outputs, all for one process, which the caller must send. Returns
    /// `None` if no output of this `kind` is due.
    pub fn release(&mut self, kind: Output, now: Duration) -> Option<Release> {
        let outputs = self.outputs.as_mut()?;
        match kind {
            Output::Reply => outputs.choose_reply(),
            Output::Event => outputs.choose_events(now),
        }
    }

    /// Wakes a thread that must run before anything else because it takes no virtual time, such as
    /// a thread of a check command. Returns the real time after which to poll the thread, or `None`
    /// if no thread was woken.
    pub fn wake_urgent(&mut self) -> Option<Duration> {
        self.threads.wake_urgent().then(|| {
            self.expect_activity();
            self.next_poll()
        })
    }

    /// Returns the latest virtual time at which to run a step or a check command that is planned
    /// for `due`. It is postponed while threads are ready, so that it sees their complete reaction.
    #[must_use]
    pub fn after_turns(&self, due: Duration) -> Duration {
        if self.threads.has_ready() {
            due + LONGEST_POSTPONEMENT
        } else {
            due
        }
    }

    /// Returns the span of virtual time for which the scheduler last delayed the start of a child
    /// process (`slow_children`). The span is empty if no child has been delayed.
    #[must_use]
    pub fn slow_start(&self) -> Range<Duration> {
        self.threads.slow_start()
    }

    /// Returns the node id for each long stall that has begun since the last call.
    pub fn take_stalls(&mut self) -> Vec<u32> {
        self.threads.take_stalls()
    }

    #[must_use]
    pub fn next_deadline(&self) -> Option<Duration> {
        self.threads.next_deadline()
    }

    /// Returns whether the programs will stay blocked until something new happens to them.
    #[must_use]
    pub fn is_blocked_for_good(&self) -> bool {
        self.examined == Examined::Blocked && self.next_deadline().is_none() && !self.has_traffic()
    }

    #[must_use]
    pub fn is_in_lockstep(&self) -> bool {
        self.outputs.is_some()
    }

    fn next_output(&self) -> Option<Duration> {
        self.outputs.as_ref()?.next()
    }

    /// Returns whether some program is about to continue, because an output is held or a thread is
    /// ready.
    #[must_use]
    pub fn has_traffic(&self) -> bool {
        self.next_output().is_some() || self.threads.has_ready()
    }

    /// Returns the earliest virtual time at which a blocked program may continue by itself.
    #[must_use]
    pub fn next_wake_up(&self, agenda: &Agenda) -> Option<Duration> {
        if self.is_following || (!self.can_skip && agenda.has_programs) {
            // A program that runs in real time has no known deadline, and may wake at any moment.
            return Some(agenda.now);
        }
        self.threads
            .next_deadline()
            .into_iter()
            .chain(agenda.frame)
            .min()
    }

    /// Returns whether a thread was last seen retrying a refused call in a busy loop. Such a thread
    /// may notice any change of the cluster without being woken.
    #[must_use]
    pub fn has_spinning(&self) -> bool {
        self.examined == Examined::Spinning
    }

    /// Returns whether virtual time will skip ahead once the programs are blocked: always under
    /// `Pace::Idle`, and under `Pace::Manual` while a control client is waiting for time to
    /// advance.
    #[must_use]
    pub fn is_skipping(&self, agenda: &Agenda) -> bool {
        match (self.pace, agenda.time_request) {
            (Pace::Idle, _) | (Pace::Manual, TimeRequest::Time(_)) => true,
            (Pace::Manual, TimeRequest::Settled) => !agenda.is_settled,
            (Pace::Manual, TimeRequest::None) | (Pace::Real(_), _) => false,
        }
    }

    /// Sets the virtual clock that programs read. Call this before sending the programs anything at
    /// the new time.
    pub fn set_time(&mut self, now: Duration) {
        if self.anchor.is_some() && now > self.wall_time(now) {
            // Virtual time has skipped ahead, so follow the wall clock from the new time on.
            self.anchor = Some(Anchor {
                real: self.threads.wall_clock(),
                virtual_time: now,
            });
        }
        self.threads.set_time(now);
    }

    /// Registers the waits that programs have announced. Returns whether a program has sent
    /// anything to the virtual clock, or a timer has changed.
    ///
    /// # Errors
    ///
    /// Fails if a program's connection cannot be accepted, for example at the open-file limit.
    pub fn accept_waits(&mut self) -> io::Result<bool> {
        let has_changed = self.threads.accept_waits()?;
        if has_changed {
            self.expect_activity();
        }
        Ok(has_changed)
    }

    /// Resets the interval between polls to its minimum. Call this when a program is active and
    /// likely to block soon.
    pub fn expect_activity(&mut self) {
        self.poll = FIRST_POLL;
    }

    /// Returns the real time until the next poll of whether the programs have blocked. The interval
    /// doubles up to a limit while they keep running.
    pub fn next_poll(&mut self) -> Duration {
        if self.threads.expects_announcement() {
            return PATIENT_POLL;
        }
        let longest = if self.is_in_lockstep() {
            PATIENT_POLL
        } else {
            POLL
        };
        let next = (self.poll * 2).min(longest);
        std::mem::replace(&mut self.poll, next)
    }

    /// Determines whether the programs are running or blocked. Returns `Busy` without looking if
    /// nothing in the `agenda` (what is due or awaited) depends on their state. `processes` lists
    /// the programs, and is called only when needed. Virtual time may skip only after
    /// [`Self::examine_deadlines`] has been called too.
    ///
    /// # Errors
    ///
    /// Fails if a program's connection cannot be accepted, for example at the open-file limit.
    pub fn examine(
        &mut self,
        agenda: &Agenda,
        processes: &dyn Fn() -> Processes,
    ) -> io::Result<ProgramsState> {
        let is_real_pace = matches!(self.pace, Pace::Real(_));
        let is_skipping = self.is_skipping(agenda);
        let is_action_due = !is_real_pace && agenda.action.is_some_and(|at| at <= agenda.now);
        if !(is_skipping || is_action_due || (agenda.awaits_settling && agenda.is_settled)) {
            return Ok(ProgramsState::Busy);
        }
        // Examine the threads, and collect warnings about programs that never block or escape the
        // seeded order.
        if let Some(process) = self.threads.take_busy_process() {
            self.notices.add(WallClockProgram::Computes { process });
        }
        self.examined = self.threads.examine(processes);
        if let Some(process) = self.threads.take_spinner() {
            self.notices.add_spinner(process);
        }
        if let Some(program) = self.threads.take_out_of_turn() {
            self.notices.add_out_of_turn(&program);
        }
        let is_blocked = matches!(self.examined, Examined::Blocked | Examined::Spinning);
        // A message that has arrived during the examination may wake a thread, so the result counts
        // only if there was none.
        if is_blocked && !self.accept_waits()? {
            self.threads.note_blocked();
            return Ok(ProgramsState::Blocked);
        }
        // Stop waiting for a thread that computes for long, so that other threads can be scheduled.
        // Programs in real time may never be blocked all at once, and time must not wait for that.
        if self.is_following || matches!(self.examined, Examined::Computing(_)) {
            self.threads.end_turn(true);
        }
        Ok(match self.examined {
            _ if is_real_pace => ProgramsState::Busy,
            Examined::Computing(process) if self.must_follow(agenda) => {
                self.follow(WallClockProgram::Computes { process })
            }
            Examined::Computing(_) | Examined::Running if self.is_following => {
                ProgramsState::WallClock
            }
            Examined::Computing(_) => ProgramsState::Busy,
            Examined::Blocked | Examined::Spinning | Examined::Running => ProgramsState::Running,
        })
    }

    /// Determines whether virtual time may skip, which requires that the deadline of each blocked
    /// thread is known. Returns `Blocked` if it may, `WallClock` if time must follow the wall
    /// clock, and `Running` if the caller must ask again. Call this after all threads were found
    /// blocked. `is_answer_due` says that a program waits for a server outside the run.
    pub fn examine_deadlines(&mut self, agenda: &Agenda, is_answer_due: bool) -> ProgramsState {
        if let Pace::Real(_) = self.pace {
            return ProgramsState::WallClock;
        }
        // Check the threads' waits first, and then the timers that the kernel runs in real time.
        let deadlines = self.threads.deadlines();
        if !matches!(deadlines, Deadlines::Awaited) {
            self.threads.end_turn(self.has_spinning());
        }
        let deadlines = match deadlines {
            Deadlines::Known => self.threads.kernel_timers(agenda.now, agenda.now),
            other => other,
        };
        match deadlines {
            Deadlines::Awaited => return ProgramsState::Running,
            Deadlines::WallClock(program, since) if self.must_follow(agenda) => {
                // Count the real time spent detecting the wait, because that much of the program's
                // timeout has already elapsed.
                self.anchor = since
                    .map(|real| Anchor {
                        real,
                        virtual_time: agenda.now,
                    })
                    .or(self.anchor);
                return self.follow(program);
            }
            _ if is_answer_due && self.is_skipping(agenda) => {
                self.is_following = true;
                return ProgramsState::WallClock;
            }
            // Time is not advancing, so leave open whether it follows the wall clock.
            Deadlines::WallClock(..) if !self.is_skipping(agenda) => {}
            Deadlines::WallClock(..) | Deadlines::Known => {
                (self.is_following, self.anchor) = (false, None);
            }
        }
        ProgramsState::Blocked
    }

    /// Returns whether a program that computes for long or waits in real time makes virtual time
    /// follow the wall clock. That requires that time would otherwise skip. At the manual pace, it
    /// also requires a running program that the run or a control client has started.
    fn must_follow(&self, agenda: &Agenda) -> bool {
        self.is_skipping(agenda) && (self.pace == Pace::Idle || agenda.has_programs)
    }

    /// Makes virtual time follow the wall clock because of this program, and warns the user.
    fn follow(&mut self, program: WallClockProgram) -> ProgramsState {
        self.notices.add(program);
        self.is_following = true;
        ProgramsState::WallClock
    }

    /// Decides what the event loop does next, once it has handled everything that is due now. After
    /// [`Next::Event`] and [`Next::Time`], the loop may ask again without re-examining the threads,
    /// unless a program may have been woken.
    pub fn next(&mut self, state: ProgramsState, agenda: &Agenda) -> Next {
        assert_ne!(
            state,
            ProgramsState::Running,
            "time waits for a running program"
        );
        let now = agenda.now;
        // A step that waits for the programs to settle is due now if they have settled, and
        // otherwise at its latest time.
        let is_step_ready = matches!(agenda.step, StepDue::Settled(_)) && agenda.is_settled;
        let step = match agenda.step {
            StepDue::At(at) => Some(at),
            StepDue::Settled(_) if is_step_ready && state != ProgramsState::Busy => Some(now),
            StepDue::Settled(latest) if state == ProgramsState::Blocked => {
                latest.map(|at| at.max(now))
            }
            StepDue::Settled(_) | StepDue::Never => None,
        };
        // The programs count as settled as soon as they block, which only polling can detect.
        let poll = (agenda.awaits_settling && agenda.is_settled).then_some(POLL);
        // The horizon is the latest virtual time that may be reached now. Without one, time stands
        // still.
        let Some(horizon) = self.horizon(state, agenda) else {
            // Real time between two requests to advance the clock must not become virtual time.
            self.anchor = None;
            if is_step_ready && state != ProgramsState::Busy {
                return Next::WholeStep;
            }
            return Next::Wait {
                until: now,
                timeout: poll.or(self.is_skipping(agenda).then_some(POLL)),
            };
        };
        self.expect_activity();
        // Find what is due first. A program that is not blocked may notice any event of the
        // cluster.
        let is_event_awaited = agenda.is_event_awaited || state != ProgramsState::Blocked;
        let first = self.first(
            &Agenda {
                is_event_awaited,
                ..*agenda
            },
            step,
        );
        let until = first.map_or(Duration::MAX, |(at, _)| at);
        // Time is about to skip. If a real kernel timer forbids that, let the loop ask again.
        if state == ProgramsState::Blocked && until > now {
            let Deadlines::Known = self.threads.kernel_timers(now, until) else {
                return Next::Wait {
                    until: now,
                    timeout: Some(Duration::ZERO),
                };
            };
        }
        // Run whatever is due first if time may advance that far. Otherwise wait, for a real time
        // that depends on what can change meanwhile.
        match (first.filter(|(at, _)| *at <= horizon), self.pace, state) {
            (Some((_, Next::Step)), Pace::Real(_), _) => Next::WholeStep,
            (Some((_, next)), ..) => next,
            (None, Pace::Real(speed), _) => {
                let rest = first.map(|(at, _)| (at - horizon).div_f64(speed));
                Next::Wait {
                    until: horizon,
                    timeout: rest.into_iter().chain(poll).min(),
                }
            }
            // Nothing is due at all, so only input from outside can wake a program.
            (None, _, ProgramsState::Blocked) if horizon == Duration::MAX => Next::Wait {
                until: now,
                timeout: self.threads.watches_descriptors().then_some(INPUT_POLL),
            },
            (None, _, ProgramsState::Blocked) => Next::Wait {
                until: horizon,
                timeout: Some(Duration::ZERO),
            },
            (None, ..) => Next::Wait {
                until: horizon,
                timeout: Some(POLL),
            },
        }
    }

    /// Returns the latest virtual time to which the clock may advance now, or `None` if it must
    /// stand still.
    fn horizon(&mut self, state: ProgramsState, agenda: &Agenda) -> Option<Duration> {
        let limit = match agenda.time_request {
            TimeRequest::Time(limit) => Some(limit),
            TimeRequest::None | TimeRequest::Settled => None,
        };
        match (self.pace, state) {
            // `None` sorts lowest, so a request can only move the horizon beyond the wall clock.
            (Pace::Real(_), _) if self.can_skip => limit.max(Some(self.wall_time(agenda.now))),
            (Pace::Real(_), _) => Some(self.wall_time(agenda.now)),
            _ if !self.is_skipping(agenda) => None,
            (_, ProgramsState::Blocked) => Some(limit.unwrap_or(Duration::MAX)),
            (_, ProgramsState::WallClock) => Some(
                self.wall_time(agenda.now)
                    .min(limit.unwrap_or(Duration::MAX)),
            ),
            (_, ProgramsState::Busy | ProgramsState::Running) => limit,
        }
    }

    /// Returns what is due first, with its virtual time, whether or not time may advance that far:
    /// an event of the cluster, a held output, an action, a frame, the next step, or a deadline.
    /// `step` is the time of that step.
    #[must_use]
    pub fn first(&self, agenda: &Agenda, step: Option<Duration>) -> Option<(Duration, Next)> {
        let others = [
            self.next_output().map(|at| (at, Next::Time(at))),
            agenda.action.map(|at| (at, Next::Time(at))),
            agenda.frame.map(|at| (at, Next::Time(at))),
            step.map(|at| (at, Next::Step)),
            self.threads
                .next_deadline()
                .map(|at| (at, Next::Deadline(at))),
        ];
        let other = others.into_iter().flatten().min();
        match agenda.event {
            Some(at) if agenda.is_event_awaited || other.is_some() => {
                other.into_iter().chain([(at, Next::Event)]).min()
            }
            _ => other,
        }
    }

    /// Converts the current wall-clock time to virtual time. If virtual time was not following the
    /// wall clock yet, the conversion starts at `now`.
    fn wall_time(&mut self, now: Duration) -> Duration {
        let moment = self.threads.wall_clock();
        let anchor = *self.anchor.get_or_insert(Anchor {
            real: moment,
            virtual_time: now,
        });
        let speed = match self.pace {
            Pace::Real(speed) => speed,
            Pace::Idle | Pace::Manual => 1.0,
        };
        anchor.virtual_time + moment.saturating_duration_since(anchor.real).mul_f64(speed)
    }

    /// Ends one wait or timer whose deadline has been reached. Call this after `Next::Deadline`.
    pub fn wake(&mut self) {
        self.threads.wake_next();
    }

    /// Records that the event loop has affected the programs' threads, for example by waking or
    /// starting a process.
    pub fn note(&mut self, influence: Influence) {
        self.threads.note(influence);
        match influence {
            Influence::Woke(_) | Influence::Acted => self.expect_activity(),
            Influence::Held => self.anchor = None,
            Influence::Disturbed | Influence::Starts(_) | Influence::ChecksEnded => {}
        }
    }
}

#[cfg(test)]
mod tests;
