//! Defines the phases of a run, and decides when the run moves from one phase to the next.
//!
//! ```text
//! Running(part) ──────────────► Remainder(part) ──────────────► Cleanup ─────────────► Over
//!    the programs are done,        the scenario is over,           no program is left
//!    or the run is cut short       or the run is cut short
//!
//! part:  Steps ──► Repaired(goal) ──► Awaiting(goal) ──► Concluding ──► Terminating
//!                       ▲                   │
//!                       └── the next goal ──┘
//! ```
//!
//! The first row is examined at each pass of the loop. A run moves along the second row when its
//! programs have settled, and skips the parts for which its scenario has no property.
//!
//! [`Phase::next`] only decides. `controller.rs` collects the [`Facts`], and carries out what the
//! new phase requires.
//!
//! A *goal* is one of the properties `progress` and `eventually`, which must come to hold after the
//! last step. Before it tries a goal, the run *repairs* the cluster: it undoes the faults that the
//! steps have left.

use super::properties::Goal;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// The programs are running, and each step waits for them to react.
    Running(Part),
    /// The main program has ended, or the run is cut short, as by a timeout. The remaining steps
    /// run without giving the programs time to react. The properties are still examined, unless the
    /// run is cut short.
    Remainder(Part),
    /// The scenario is over, or is given up. The programs that are left get SIGTERM, and SIGKILL if
    /// they do not end in time.
    Cleanup,
    Over,
}

/// The part of the scenario that a run has reached: its steps, its properties, or the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    /// The steps are running, or the programs are still reacting to the last step.
    Steps,
    /// The run has made the goal's repairs, and the programs are still reacting to them.
    Repaired(Goal),
    /// The goal's commands are retried until they succeed.
    Awaiting(Goal),
    /// The invariants are checked one last time.
    Concluding,
    /// The scenario is over, and one process after another gets SIGTERM.
    Terminating,
}

/// The occasions on which a run may move to its next phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Moment {
    /// A pass, which is one iteration of the event loop, begins. The programs may be running or
    /// blocked.
    Pass,
    Settled,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum MainProgram {
    #[default]
    Running,
    Ended,
    /// The run has no main program, or a step has ended it and the run goes on without it, for
    /// example until it is restarted.
    Absent,
}

/// Says whether any program of the run is still active.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum AllPrograms {
    /// A program runs, or will start without a further step.
    #[default]
    Active,
    Ended,
    /// The run has a scenario, but no programs.
    None,
}

/// Says whether the scenario has steps left, and whether waiting for them takes real time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Steps {
    /// Steps are left, and the run can reach them at once by skipping virtual time.
    #[default]
    InVirtualTime,
    /// Steps are left, and time cannot skip, as with real daemons.
    InRealTime,
    Finished,
}

/// How far the run has come with its goals.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Goals {
    /// The run has not begun this goal, which is next.
    Next(Goal),
    /// A goal is being tried, and has not held yet.
    Unmet,
    /// All goals have held, or the scenario has none.
    #[default]
    Met,
}

/// What `Phase::next` needs to know about a run. Keeping it apart from the run lets the decision be
/// tested without processes.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Facts {
    pub(super) main: MainProgram,
    pub(super) programs: AllPrograms,
    pub(super) steps: Steps,
    pub(super) goals: Goals,
    pub(super) has_properties: bool,
    pub(super) has_invariants: bool,
    /// Whether the main program gets SIGTERM when the scenario is over, as with `--stop-at-end` or
    /// `[main]`.
    pub(super) stops_at_end: bool,
    /// Whether the command of a property is running, or an invariant is due.
    pub(super) is_examining: bool,
    /// Whether a program that a step has killed is about to restart.
    pub(super) awaits_restart: bool,
    /// Whether the run is to end at once, for example because a program could not be executed or an
    /// invariant has failed.
    pub(super) is_abandoned: bool,
    /// Whether the real time of `--timeout` is over.
    pub(super) has_timed_out: bool,
    /// Whether `quorate run` has received a signal to terminate, and no longer waits for the
    /// programs to react.
    pub(super) is_interrupted: bool,
}

impl Phase {
    /// Returns the phase to enter now, or `None` to change nothing. While programs are being ended,
    /// the result can be the present phase again, which tells the caller to send the next SIGTERM.
    pub(super) fn next(self, moment: Moment, facts: &Facts) -> Option<Self> {
        match (self, moment) {
            (Self::Running(part), Moment::Pass) => {
                // A terminating run has been examined, and its programs have a time limit anyway.
                let is_interrupted = facts.is_interrupted && part != Part::Terminating;
                let is_cut_short = facts.has_timed_out || facts.is_abandoned || is_interrupted;
                (is_cut_short || part.are_programs_done(facts)).then_some(Self::Remainder(part))
            }
            (Self::Remainder(part), Moment::Pass) => {
                let is_over = facts.steps == Steps::Finished
                    && (part == Part::Terminating || !facts.has_properties);
                // Steps in virtual time take no real time, so they still run after a timeout.
                let is_out_of_time = facts.has_timed_out && facts.steps != Steps::InVirtualTime;
                let is_cut_short = is_out_of_time || facts.is_abandoned || facts.is_interrupted;
                (is_over || is_cut_short).then_some(Self::Cleanup)
            }
            (Self::Cleanup, Moment::Pass) => {
                (facts.programs != AllPrograms::Active).then_some(Self::Over)
            }
            (Self::Running(part), Moment::Settled) => part.after_settling(facts).map(Self::Running),
            (Self::Remainder(part), Moment::Settled) => {
                part.after_settling(facts).map(Self::Remainder)
            }
            (Self::Cleanup, Moment::Settled) => Some(Self::Cleanup),
            (Self::Over, _) => None,
        }
    }

    pub(super) fn part(self) -> Part {
        match self {
            Self::Running(part) | Self::Remainder(part) => part,
            Self::Cleanup | Self::Over => Part::Terminating,
        }
    }
}

impl Part {
    /// Returns whether the run has no more reason to wait for its programs: the main program has
    /// ended, the run has no programs, or all have exited while it is terminating.
    fn are_programs_done(self, facts: &Facts) -> bool {
        match (self, facts.main, facts.programs) {
            // After the final SIGTERM, wait for all programs, because any of them may still fail
            // while it stops.
            (Self::Terminating, _, programs) => programs != AllPrograms::Active,
            (_, MainProgram::Ended, _) | (_, _, AllPrograms::None) => true,
            // The run continues even if all programs have ended, because a later step may start
            // them again.
            _ => false,
        }
    }

    /// Returns the part that follows now that the programs have settled, or `None` if the present
    /// part is not over.
    fn after_settling(self, facts: &Facts) -> Option<Self> {
        match self {
            Self::Terminating => Some(Self::Terminating),
            _ if facts.steps != Steps::Finished || facts.is_examining => None,
            Self::Steps if facts.awaits_restart => None,
            Self::Steps | Self::Awaiting(_) => match facts.goals {
                Goals::Next(goal) => Some(Self::Repaired(goal)),
                Goals::Unmet => None,
                // Without `--stop-at-end`, the run lasts until its main program exits by itself.
                Goals::Met if facts.main == MainProgram::Running && !facts.stops_at_end => None,
                Goals::Met if facts.has_invariants => Some(Self::Concluding),
                Goals::Met => Some(Self::Terminating),
            },
            Self::Repaired(goal) => Some(Self::Awaiting(goal)),
            Self::Concluding => Some(Self::Terminating),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Goal::{Eventually, Progress};
    use Part::{Awaiting, Concluding, Repaired, Terminating};
    use Phase::{Cleanup, Over, Remainder, Running};

    #[test]
    #[rustfmt::skip]
    fn pass_ends_phase_by_facts() {
        const STAYS: bool = false;
        const ENDS: bool = true;
        let plain = Facts::default();
        let gone = Facts { main: MainProgram::Absent, programs: AllPrograms::Ended, ..plain };
        let finished = Facts { steps: Steps::Finished, ..plain };
        let late = Facts { has_timed_out: true, ..plain };
        let columns = [
            (Running(Part::Steps), Remainder(Part::Steps)),
            (Running(Terminating), Remainder(Terminating)),
            (Remainder(Part::Steps), Cleanup),
            (Remainder(Terminating), Cleanup),
            (Cleanup, Over),
        ];
        for (facts, row) in [
            (plain,                                         [STAYS, STAYS, STAYS, STAYS, STAYS]),
            (Facts { main: MainProgram::Ended, ..plain },   [ENDS,  STAYS, STAYS, STAYS, STAYS]),
            (gone,                                          [STAYS, ENDS,  STAYS, STAYS, ENDS]),
            (Facts { programs: AllPrograms::None, ..gone }, [ENDS,  ENDS,  STAYS, STAYS, ENDS]),
            (Facts { is_interrupted: true, ..gone },        [ENDS,  ENDS,  ENDS,  ENDS,  ENDS]),
            (Facts { is_interrupted: true, ..plain },       [ENDS,  STAYS, ENDS,  ENDS,  STAYS]),
            (Facts { is_abandoned: true, ..plain },         [ENDS,  ENDS,  ENDS,  ENDS,  STAYS]),
            (late,                                          [ENDS,  ENDS,  STAYS, STAYS, STAYS]),
            (Facts { steps: Steps::InRealTime, ..late },    [ENDS,  ENDS,  ENDS,  ENDS,  STAYS]),
            (finished,                                      [STAYS, STAYS, ENDS,  ENDS,  STAYS]),
            (Facts { has_properties: true, ..finished },    [STAYS, STAYS, STAYS, ENDS,  STAYS]),
        ] {
            for ((phase, next), ends) in columns.into_iter().zip(row) {
                assert_eq!(phase.next(Moment::Pass, &facts), ends.then_some(next), "{phase:?} {facts:?}");
            }
        }
    }

    #[test]
    #[rustfmt::skip]
    fn settling_leads_through_parts() {
        let finished = Facts { steps: Steps::Finished, ..Facts::default() };
        let stopping = Facts { stops_at_end: true, ..finished };
        for (part, facts, next) in [
            (Part::Steps,          Facts { steps: Steps::InVirtualTime, ..stopping },    None),
            (Part::Steps,          finished,                                             None),
            (Part::Steps,          stopping,                                             Some(Terminating)),
            (Part::Steps,          Facts { main: MainProgram::Absent, ..finished },      Some(Terminating)),
            (Part::Steps,          Facts { awaits_restart: true, ..stopping },           None),
            (Part::Steps,          Facts { goals: Goals::Next(Progress), ..finished },   Some(Repaired(Progress))),
            (Repaired(Progress),   Facts { goals: Goals::Unmet, ..finished },            Some(Awaiting(Progress))),
            (Awaiting(Progress),   Facts { goals: Goals::Unmet, ..stopping },            None),
            (Awaiting(Progress),   Facts { goals: Goals::Next(Eventually), ..finished }, Some(Repaired(Eventually))),
            (Awaiting(Eventually), finished,                                             None),
            (Awaiting(Eventually), Facts { has_invariants: true, ..stopping },           Some(Concluding)),
            (Concluding,           Facts { is_examining: true, ..stopping },             None),
            (Concluding,           stopping,                                             Some(Terminating)),
            (Terminating,          stopping,                                             Some(Terminating)),
        ] {
            for phase in [Running, Remainder] {
                assert_eq!(phase(part).next(Moment::Settled, &facts), next.map(phase), "{part:?} {facts:?}");
            }
        }
    }
}
