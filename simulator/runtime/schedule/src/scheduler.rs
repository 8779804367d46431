//! Decides which program continues, and when virtual time advances.
//!
//! **Time.** If virtual time advanced while a program runs, events would overtake the program's reaction to earlier ones, and
//! two runs would differ. So it advances when all threads are blocked and the deadline of each is known. It then skips to
//! whatever is due first, and one wait ends at a time. Events would still pass a program that computes or waits by the wall
//! clock, as a static one does. While there is one, virtual time follows the wall clock and skips nothing.
//!
//! **Order.** What runs at the same time has an order only by the wall clock: the requests of two programs, or a program and
//! the next event that it is sent. In lockstep, the caller therefore reads requests only while all threads are blocked, and
//! the daemons hold their [outputs](Outputs), of which the seed chooses those that wake one process. Threads run in turns:
//! one that is woken continues some microseconds later, as after a wait with that deadline.

use std::io;
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::time::{Duration, Instant};

use quorate_ipc::server::Held;

use crate::agenda::{Agenda, Goal, Next, Pace, StepDue};
use crate::findings::Findings;
use crate::node_hardware::NodeHardware;
use crate::notices::Notices;
use crate::outputs::{Output, Outputs, Release};
use crate::threads::{Deadlines, Examined, Influence, Processes, Threads, WallClockProgram};

/// The longest interval between examinations of running programs.
pub const POLL: Duration = Duration::from_millis(1);

/// The first interval. A program that was woken usually sends its next request earlier.
pub const FIRST_POLL: Duration = Duration::from_micros(30);

/// The interval for a thread that will most likely say that it blocks. For a shorter one the kernel would program the
/// processor's timer, which takes longer than a turn.
pub(crate) const PATIENT_POLL: Duration = Duration::from_millis(4);

/// The interval in which programs in turns get input from outside, while nothing else is due.
const INPUT_POLL: Duration = Duration::from_millis(10);

/// How long a step or a check waits for a moment at which no thread waits for its turn. A thread may keep yielding.
const LONGEST_LULL_WAIT: Duration = Duration::from_secs(1);

/// What the programs are doing, as far as it matters to time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum State {
    /// A program runs, and everything else waits until it blocks.
    Running,
    /// All programs are blocked, so that time may skip.
    Blocked,
    /// The programs are as quiet as they get, but at least one lives by the wall clock.
    WallClock,
    /// A program may be running, so that none has settled. Time does not wait for it.
    Busy,
}

/// The scheduler of a cluster's programs.
#[derive(Debug)]
pub struct Scheduler {
    pace: Pace,
    /// False with real daemons, whose time is the wall clock's.
    can_skip: bool,
    threads: Box<dyn Threads>,
    /// Present in lockstep.
    outputs: Option<Outputs>,
    /// Whether a program currently makes virtual time follow the wall clock.
    is_following: bool,
    /// While time follows the wall clock: a moment, and the virtual time that it corresponds to.
    anchor: Option<(Instant, Duration)>,
    examined: Examined,
    /// The time until running programs are examined again.
    poll: Duration,
    /// The programs that have made virtual time follow the wall clock.
    pub notices: Notices,
}

#[derive(Debug)]
struct Unobserved;

impl Findings for Unobserved {}
impl Threads for Unobserved {}

impl Scheduler {
    /// The scheduler of a simulated cluster. `lockstep` has the seed.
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

    /// The scheduler of real daemons. It does not see the programs, and never skips time.
    #[must_use]
    pub fn by_wall_clock() -> Self {
        Self {
            can_skip: false,
            ..Self::new(Pace::Real(1.0), Box::new(Unobserved), None)
        }
    }

    /// How virtual time passes.
    #[must_use]
    pub fn pace(&self) -> Pace {
        self.pace
    }

    /// Whether virtual time can get ahead of the wall clock.
    #[must_use]
    pub fn can_skip(&self) -> bool {
        self.can_skip
    }

    /// Whether virtual time currently follows the wall clock, by its pace or because of a program.
    #[must_use]
    pub fn follows_wall_clock(&self) -> bool {
        self.is_following || matches!(self.pace, Pace::Real(_))
    }

    /// What watching the threads has shown.
    #[must_use]
    pub fn findings(&self) -> &(impl Findings + ?Sized) {
        &*self.threads
    }

    /// The same, for those that are reported once.
    pub fn findings_mut(&mut self) -> &mut (impl Findings + ?Sized) {
        &mut *self.threads
    }

    /// The dates and disks of the nodes; `None` if programs use the machine's clocks.
    pub fn hardware(&mut self) -> Option<NodeHardware<'_>> {
        self.threads.hardware()
    }

    /// Readable when [`Self::accept_waits`] has something to do.
    #[must_use]
    pub fn fd(&self) -> Option<BorrowedFd<'_>> {
        self.threads.fd()
    }

    /// Takes what a daemon holds in lockstep. `sender` is the id and the token timeout of its node.
    pub fn hold(&mut self, held: Held, sent_at: Duration, sender: Option<(u32, Duration)>) {
        let outputs = self
            .outputs
            .as_mut()
            .expect("daemons hold outputs only in lockstep");
        outputs.add(held, sent_at, sender);
    }

    /// Chooses the process that is woken next by an output of this kind, if one is due.
    pub fn release(&mut self, kind: Output, now: Duration) -> Option<Release> {
        let outputs = self.outputs.as_mut()?;
        match kind {
            Output::Reply => outputs.choose_reply(),
            Output::Event => outputs.choose_events(now),
        }
    }

    /// Wakes a thread of a check, which takes no time and so precedes all else. Returns when to examine it.
    pub fn wake_urgent(&mut self) -> Option<Duration> {
        self.threads.wake_urgent().then(|| {
            self.expect_activity();
            self.next_poll()
        })
    }

    /// The latest time for a step or a check that is due, but has to see the programs' whole reaction. It may begin
    /// earlier, as soon as no thread waits for its turn.
    #[must_use]
    pub fn after_turns(&self, due: Duration) -> Duration {
        if self.threads.has_ready() {
            due + LONGEST_LULL_WAIT
        } else {
            due
        }
    }

    /// The time for which the last slow child is held; empty if there has been none.
    #[must_use]
    pub fn slow_start(&self) -> Range<Duration> {
        self.threads.slow_start()
    }

    /// The node of each long stall that has begun since the last call.
    pub fn take_stalls(&mut self) -> Vec<u32> {
        self.threads.take_stalls()
    }

    /// Whether a program waits for a time.
    #[must_use]
    pub fn has_deadline(&self) -> bool {
        self.threads.next_deadline().is_some()
    }

    /// Whether the last examination found all programs blocked, with nothing due that would wake one.
    #[must_use]
    pub fn is_blocked_for_good(&self) -> bool {
        self.examined == Examined::Blocked && !self.has_deadline() && !self.has_traffic()
    }

    /// Whether programs and the simulation run in turns.
    #[must_use]
    pub fn is_in_lockstep(&self) -> bool {
        self.outputs.is_some()
    }

    /// When the next held output is due.
    fn next_output(&self) -> Option<Duration> {
        self.outputs.as_ref()?.next()
    }

    /// Whether an output is held, or a thread waits for its turn.
    #[must_use]
    pub fn has_traffic(&self) -> bool {
        self.next_output().is_some() || self.threads.has_ready()
    }

    /// The earliest time at which a blocked program may continue by itself.
    #[must_use]
    pub fn next_wake_up(&self, agenda: &Agenda) -> Option<Duration> {
        if self.is_following || (!self.can_skip && agenda.has_programs) {
            // Its deadline is not known, so it may be any moment.
            return Some(agenda.now);
        }
        self.threads.next_deadline()
    }

    /// Whether the last examination found a thread that may notice any change without being woken.
    #[must_use]
    pub fn has_spinning(&self) -> bool {
        self.examined == Examined::Spinning
    }

    /// Whether time skips once the programs are blocked.
    #[must_use]
    pub fn is_skipping(&self, agenda: &Agenda) -> bool {
        match (self.pace, agenda.goal) {
            (Pace::Idle, _) | (Pace::Manual, Goal::Time(_)) => true,
            (Pace::Manual, Goal::Settled) => !agenda.is_settled,
            (Pace::Manual, Goal::None) | (Pace::Real(_), _) => false,
        }
    }

    /// Shows programs the time. This has to precede everything that they are sent at that time.
    pub fn set_time(&mut self, now: Duration) {
        if self.anchor.is_some() && now > self.wall_time(now) {
            // Time has skipped, and continues from there.
            self.anchor = Some((self.threads.wall_clock(), now));
        }
        self.threads.set_time(now);
    }

    /// Registers the new waits of programs, and returns whether any wait has begun or ended.
    ///
    /// # Errors
    ///
    /// If the system refuses their connections.
    pub fn accept_waits(&mut self) -> io::Result<bool> {
        let has_changed = self.threads.accept_waits()?;
        if has_changed {
            self.expect_activity();
        }
        Ok(has_changed)
    }

    /// Takes note that a program is active, and so is likely to block soon.
    pub fn expect_activity(&mut self) {
        self.poll = FIRST_POLL;
    }

    /// The time until programs are examined again, which grows while they run.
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

    /// Examines the programs, unless nothing depends on them. Time may skip only after [`Self::examine_deadlines`].
    ///
    /// # Errors
    ///
    /// As [`Self::accept_waits`].
    pub fn examine(
        &mut self,
        agenda: &Agenda,
        processes: &dyn Fn() -> Processes,
    ) -> io::Result<State> {
        let is_real_pace = matches!(self.pace, Pace::Real(_));
        let is_skipping = self.is_skipping(agenda);
        let is_action_due = !is_real_pace && agenda.action.is_some_and(|at| at <= agenda.now);
        if !(is_skipping || is_action_due || (agenda.awaits_settling && agenda.is_settled)) {
            return Ok(State::Busy);
        }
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
        if is_blocked && !self.accept_waits()? {
            self.threads.note_blocked();
            return Ok(State::Blocked);
        }
        if let Examined::Computing(_) = self.examined {
            self.threads.end_turn(true);
        }
        Ok(match self.examined {
            _ if is_real_pace => State::Busy,
            Examined::Computing(process) if self.must_follow(agenda) => {
                self.follow(WallClockProgram::Computes { process })
            }
            Examined::Computing(_) if self.is_following => State::WallClock,
            Examined::Computing(_) => State::Busy,
            Examined::Blocked | Examined::Spinning | Examined::Running => State::Running,
        })
    }

    /// Examines whether the deadline of each thread is known, after all were found blocked.
    pub fn examine_deadlines(&mut self, agenda: &Agenda) -> State {
        if let Pace::Real(_) = self.pace {
            return State::WallClock;
        }
        let deadlines = self.threads.deadlines();
        if !matches!(deadlines, Deadlines::Awaited) {
            self.threads.end_turn(self.has_spinning());
        }
        let deadlines = match deadlines {
            Deadlines::Known => self.threads.kernel_timers(agenda.now, agenda.now),
            other => other,
        };
        match deadlines {
            Deadlines::Awaited => return State::Running,
            Deadlines::WallClock(program, since) if self.must_follow(agenda) => {
                // The time that it took to find out has passed for the program.
                self.anchor = since.map(|since| (since, agenda.now)).or(self.anchor);
                return self.follow(program);
            }
            Deadlines::WallClock(..) if !self.is_skipping(agenda) => {}
            Deadlines::WallClock(..) | Deadlines::Known => {
                (self.is_following, self.anchor) = (false, None);
            }
        }
        State::Blocked
    }

    /// Whether time is about to skip, and must not skip past a program that lives by the wall clock. A control client that
    /// advances time decides for the programs that others have started.
    fn must_follow(&self, agenda: &Agenda) -> bool {
        self.is_skipping(agenda) && (self.pace == Pace::Idle || agenda.has_programs)
    }

    fn follow(&mut self, program: WallClockProgram) -> State {
        self.notices.add(program);
        self.is_following = true;
        State::WallClock
    }

    /// Decides what happens next. The caller has done what is due now, and asks again after [`Next::Event`] and
    /// [`Next::Time`] without another examination, unless they may have woken a program.
    pub fn next(&mut self, state: State, agenda: &Agenda) -> Next {
        assert_ne!(state, State::Running, "time waits for a running program");
        let now = agenda.now;
        let is_step_ready = matches!(agenda.step, StepDue::Settled(_)) && agenda.is_settled;
        let step = match agenda.step {
            StepDue::At(at) => Some(at),
            StepDue::Settled(_) if is_step_ready && state != State::Busy => Some(now),
            StepDue::Settled(latest) if state == State::Blocked => latest.map(|at| at.max(now)),
            StepDue::Settled(_) | StepDue::Never => None,
        };
        // Only another examination shows when settled programs are blocked.
        let poll = (agenda.awaits_settling && agenda.is_settled).then_some(POLL);
        let Some(horizon) = self.horizon(state, agenda) else {
            // The real time between two requests to advance does not count.
            self.anchor = None;
            if is_step_ready && state != State::Busy {
                return Next::WholeStep;
            }
            return Next::Wait(now, poll.or(self.is_skipping(agenda).then_some(POLL)));
        };
        self.expect_activity();
        let is_event_awaited = agenda.is_event_awaited || state != State::Blocked;
        let first = self.first(
            &Agenda {
                is_event_awaited,
                ..*agenda
            },
            step,
        );
        let until = first.map_or(Duration::MAX, |(at, _)| at);
        if state == State::Blocked && until > now {
            let Deadlines::Known = self.threads.kernel_timers(now, until) else {
                return Next::Wait(now, Some(Duration::ZERO));
            };
        }
        match (first.filter(|(at, _)| *at <= horizon), self.pace, state) {
            (Some((_, Next::Step)), Pace::Real(_), _) => Next::WholeStep,
            (Some((_, next)), ..) => next,
            (None, Pace::Real(speed), _) => {
                let rest = first.map(|(at, _)| (at - horizon).div_f64(speed));
                Next::Wait(horizon, rest.into_iter().chain(poll).min())
            }
            (None, _, State::Blocked) if horizon == Duration::MAX => Next::Wait(
                now,
                self.threads.watches_descriptors().then_some(INPUT_POLL),
            ),
            (None, _, State::Blocked) => Next::Wait(horizon, Some(Duration::ZERO)),
            (None, ..) => Next::Wait(horizon, Some(POLL)),
        }
    }

    /// The time up to which things may happen now; `None` if nothing may.
    fn horizon(&mut self, state: State, agenda: &Agenda) -> Option<Duration> {
        let limit = match agenda.goal {
            Goal::Time(limit) => Some(limit),
            Goal::None | Goal::Settled => None,
        };
        match (self.pace, state) {
            (Pace::Real(_), _) if self.can_skip => limit.max(Some(self.wall_time(agenda.now))),
            (Pace::Real(_), _) => Some(self.wall_time(agenda.now)),
            _ if !self.is_skipping(agenda) => None,
            (_, State::Blocked) => Some(limit.unwrap_or(Duration::MAX)),
            (_, State::WallClock) => Some(
                self.wall_time(agenda.now)
                    .min(limit.unwrap_or(Duration::MAX)),
            ),
            (_, State::Busy | State::Running) => limit,
        }
    }

    /// What is due first and when, whatever the pace is and whatever the programs do. `step` is the time of the next step.
    #[must_use]
    pub fn first(&self, agenda: &Agenda, step: Option<Duration>) -> Option<(Duration, Next)> {
        let others = [
            self.next_output().map(|at| (at, Next::Time(at))),
            agenda.action.map(|at| (at, Next::Time(at))),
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

    /// The virtual time that the wall clock shows, which begins at `now` if time has not followed it so far.
    fn wall_time(&mut self, now: Duration) -> Duration {
        let moment = self.threads.wall_clock();
        let (since, then) = *self.anchor.get_or_insert((moment, now));
        let speed = match self.pace {
            Pace::Real(speed) => speed,
            Pace::Idle | Pace::Manual => 1.0,
        };
        then + moment.saturating_duration_since(since).mul_f64(speed)
    }

    /// Ends one wait or timer whose deadline has been reached.
    pub fn wake(&mut self) {
        self.threads.wake_next();
    }

    /// Takes note of what the caller does to the threads.
    pub fn note(&mut self, influence: Influence) {
        self.threads.note(influence);
        match influence {
            Influence::Woke(_) | Influence::Acted => self.expect_activity(),
            Influence::Held => self.anchor = None,
            Influence::Disturbed | Influence::Starts(_) | Influence::ChecksEnded => {}
        }
    }
}
