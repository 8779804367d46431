//! The input and the result of the scheduler's decisions.

use std::time::Duration;

/// How virtual time passes.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Pace {
    /// With real time, multiplied by this factor (more than 0).
    Real(f64),
    /// Stops while a program runs, and skips to the next event or to the next deadline of a program once every
    /// program is blocked. Programs run in virtual time.
    Idle,
    /// Only when a control client requests it.
    Manual,
}

/// What is due outside of the programs, and who waits for what. All times are virtual.
#[derive(Clone, Copy, Debug, Default)]
pub struct Agenda {
    /// The present time.
    pub now: Duration,
    /// The next event of the cluster.
    pub event: Option<Duration>,
    /// Whether time skips to that event although nothing else is due. An idle cluster may have periodic events.
    pub is_event_awaited: bool,
    /// The next step of the scenario.
    pub step: StepDue,
    /// When the caller acts on the programs next. Time does not pass this before it has.
    pub action: Option<Duration>,
    /// How far control clients have asked time to advance.
    pub goal: Goal,
    /// Whether the programs have settled, provided that they are blocked.
    pub is_settled: bool,
    /// Whether a step, a control client or the caller waits for that.
    pub awaits_settling: bool,
    /// Whether the caller or a control client has started a program that still runs.
    pub has_programs: bool,
}

/// When the next step of a scenario is due.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StepDue {
    /// There is none, or it does not depend on time.
    #[default]
    Never,
    /// At this time.
    At(Duration),
    /// When the programs have settled, or else at this time, so that a later step is not late.
    Settled(Option<Duration>),
}

/// How far control clients have asked time to advance.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Goal {
    /// They have not.
    #[default]
    None,
    /// Until the programs have settled.
    Settled,
    /// To this time, and no further.
    Time(Duration),
}

/// What happens next. Of the first four, the earlier variant comes first if several are due at the same time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Next {
    /// The cluster's next event.
    Event,
    /// Time advances to this, at which a held output or the caller's action is due.
    Time(Duration),
    /// The next step begins.
    Step,
    /// Time advances to this, and a [wait ends](crate::Scheduler::wake).
    Deadline(Duration),
    /// The next step runs, and time skips until its expectations can be examined. Time would not get there otherwise, or
    /// no program would notice.
    WholeStep,
    /// Time advances to this, and may not go further now. The scheduler has to be asked again after this real time.
    Wait(Duration, Option<Duration>),
}

impl Agenda {
    /// The virtual time at which this happens.
    #[must_use]
    pub fn time_of(&self, next: Next) -> Duration {
        match (next, self.step) {
            (Next::Time(at) | Next::Deadline(at) | Next::Wait(at, _), _) => at,
            (Next::Event, _) => self.event.unwrap_or(self.now),
            (Next::Step | Next::WholeStep, StepDue::At(at)) => at,
            (Next::Step | Next::WholeStep, _) => self.now,
        }
    }
}
