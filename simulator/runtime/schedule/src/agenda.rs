//! Defines what the event loop tells the scheduler ([`Agenda`]: what is due), and what the
//! scheduler answers ([`Next`]: what happens next).
//!
//! A *step* is one entry of a scenario, such as stopping a node.

use std::time::Duration;

/// The rule by which virtual time, the clock of the simulated cluster, advances.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Pace {
    /// Virtual time advances with real time, multiplied by this factor (greater than 0).
    Real(f64),
    /// Virtual time stops while a program runs. Once every program is blocked, time skips to the
    /// next cluster event or the next deadline of a program. The programs' clocks show virtual
    /// time.
    Idle,
    /// Virtual time advances only when a control client, such as `quorate ctl`, requests it.
    Manual,
}

/// The scheduler's input: what is due when, and what the event loop is waiting for. All times are
/// virtual.
#[derive(Clone, Copy, Debug, Default)]
pub struct Agenda {
    pub now: Duration,
    /// The time of the model's next event, such as the arrival of a message or a timeout of
    /// corosync.
    pub event: Option<Duration>,
    /// Whether virtual time should skip to `event` even if nothing else is due. This is false if
    /// only periodic events are left that nobody waits for.
    pub is_event_awaited: bool,
    /// When the next frame of the programs' own network arrives, or a timer of that network expires.
    pub frame: Option<Duration>,
    pub step: StepDue,
    /// The time of the next action, such as starting or signalling a program. Virtual time stops
    /// there until the action has been carried out.
    pub action: Option<Duration>,
    pub time_request: TimeRequest,
    /// Whether the programs, if they are blocked, count as settled.
    pub is_settled: bool,
    /// Whether a step, a control client or the event loop's caller is waiting for the programs to
    /// settle.
    pub awaits_settling: bool,
    /// Whether a program started by the run or by a control client is still running.
    pub has_programs: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StepDue {
    /// No step is left, or the next step does not depend on time.
    #[default]
    Never,
    At(Duration),
    /// The step is due once the programs have settled, but no later than the given time, so that a
    /// later step is not delayed.
    Settled(Option<Duration>),
}

/// How far control clients, such as `quorate ctl`, have asked virtual time to advance.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TimeRequest {
    #[default]
    None,
    /// Virtual time should advance until the programs have settled.
    Settled,
    /// Virtual time should advance to the given time, and no further.
    Time(Duration),
}

/// What the event loop does next. The order of the variants breaks ties at equal times: `Event`
/// comes first, then `Time`, `Step` and `Deadline`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Next {
    /// Run the model's next event.
    Event,
    /// Advance to this virtual time, at which a daemon's delayed reply or event, a frame or an action
    /// is due.
    Time(Duration),
    Step,
    /// Advance to this virtual time, at which a program's timeout or timer expires, and [end that
    /// wait](crate::Scheduler::wake).
    Deadline(Duration),
    /// Run the next step, and jump straight to the virtual time at which its expectations can be
    /// checked. Programs do not run in between. This is chosen if time follows the wall clock
    /// (`Pace::Real`), or would otherwise stand still.
    WholeStep,
    /// Advance virtual time to `until` and no further. Ask the scheduler again after the real time
    /// `timeout`, if there is one.
    Wait {
        until: Duration,
        timeout: Option<Duration>,
    },
}

impl Agenda {
    /// Returns the virtual time to which the clock moves when the event loop carries out `next`.
    #[must_use]
    pub fn time_of(&self, next: Next) -> Duration {
        match (next, self.step) {
            (Next::Time(at) | Next::Deadline(at) | Next::Wait { until: at, .. }, _) => at,
            (Next::Event, _) => self.event.unwrap_or(self.now),
            (Next::Step | Next::WholeStep, StepDue::At(at)) => at,
            (Next::Step | Next::WholeStep, _) => self.now,
        }
    }
}
