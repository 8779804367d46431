//! The life of a run: its phases, and the one function that leads from a phase to the next.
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
//! The first row is examined at each pass of the loop. A run moves along the second row when its programs have settled, and
//! skips the parts for which its scenario has no property.
//!
//! [`Phase::next`] only decides. `conductor` collects the [`Facts`], and carries out what the new phase requires. When the
//! remainder ends, `exits` decides which program has failed the run. `Exit::of_run` in the command's `exit.rs` turns that
//! into the exit status.

use super::properties::Goal;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// The programs run, and the scenario waits for them.
    Running(Part),
    /// The steps and properties that are left run without waiting for programs.
    Remainder(Part),
    /// The result is known. The programs that are left get SIGTERM, and SIGKILL if they outlast it.
    Cleanup,
    Over,
}

/// How far the scenario has got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    /// Steps run, or the last step has run.
    Steps,
    /// The repairs that precede this goal have been made.
    Repaired(Goal),
    /// The goal's properties are tried until they hold.
    Awaiting(Goal),
    /// The invariants are examined for the last time.
    Concluding,
    /// The scenario is over, and one process after another gets SIGTERM.
    Terminating,
}

/// The moments at which a run can enter a phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Moment {
    /// The loop begins a pass.
    Pass,
    /// The cluster is stable, and all programs are blocked without a timeout in the near future.
    Settled,
}

/// The main program is the one after `--`, or the scenario's `[main]`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum MainProgram {
    #[default]
    Running,
    Ended,
    /// The run has no main program, or a step has ended it in a scenario that may start it again.
    Absent,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum AllPrograms {
    /// A program runs, or will start without a further step.
    #[default]
    Active,
    Ended,
    /// The run has only a scenario.
    None,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Steps {
    /// Steps are left, and the time until them can be skipped.
    #[default]
    InVirtualTime,
    /// Steps are left, and have to be waited for.
    InRealTime,
    Finished,
}

/// The state of `progress` and `eventually`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Goals {
    /// This goal has not begun.
    Next(Goal),
    /// A goal has begun, and has not held yet.
    Unmet,
    /// All goals have held, or there are none.
    #[default]
    Met,
}

/// Everything that a transition depends on.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Facts {
    pub(super) main: MainProgram,
    pub(super) programs: AllPrograms,
    pub(super) steps: Steps,
    pub(super) goals: Goals,
    /// Whether the scenario has any property, and whether one of them is an invariant.
    pub(super) has_properties: bool,
    pub(super) has_invariants: bool,
    /// `--stop-at-end`, which `[main]` implies.
    pub(super) stops_at_end: bool,
    /// Whether the command of a property runs, or is about to.
    pub(super) is_examining: bool,
    /// Whether a program that a step has killed is about to restart.
    pub(super) awaits_restart: bool,
    pub(super) has_property_failed: bool,
    /// Whether the real time of `--timeout` is over.
    pub(super) has_timed_out: bool,
    /// Whether the command has received a signal to terminate, which it has passed on to the programs.
    pub(super) is_interrupted: bool,
}

impl Phase {
    /// The phase to enter, or `None` if the run stays as it is. A terminating run enters its phase again for each process.
    pub(super) fn next(self, moment: Moment, facts: &Facts) -> Option<Self> {
        match (self, moment) {
            (Self::Running(part), Moment::Pass) => {
                let is_cut_short = facts.has_timed_out || facts.has_property_failed;
                (is_cut_short || part.are_programs_done(facts)).then_some(Self::Remainder(part))
            }
            (Self::Remainder(part), Moment::Pass) => {
                let is_over = facts.steps == Steps::Finished
                    && (part == Part::Terminating || !facts.has_properties);
                // Steps in virtual time take no real time, so they still run after a timeout.
                let is_out_of_time = facts.has_timed_out && facts.steps != Steps::InVirtualTime;
                let is_cut_short =
                    is_out_of_time || facts.has_property_failed || facts.is_interrupted;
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
    fn are_programs_done(self, facts: &Facts) -> bool {
        match (self, facts.main, facts.programs) {
            // After SIGTERM at the end of the scenario, the other programs may report results as well.
            (Self::Terminating, _, programs) => programs != AllPrograms::Active,
            (_, MainProgram::Ended, _) | (_, _, AllPrograms::None) => true,
            // A later step may start the programs again.
            (_, MainProgram::Absent, AllPrograms::Ended) => facts.is_interrupted,
            _ => false,
        }
    }

    fn after_settling(self, facts: &Facts) -> Option<Self> {
        match self {
            Self::Terminating => Some(Self::Terminating),
            _ if facts.steps != Steps::Finished || facts.is_examining => None,
            Self::Steps if facts.awaits_restart => None,
            Self::Steps | Self::Awaiting(_) => match facts.goals {
                Goals::Next(goal) => Some(Self::Repaired(goal)),
                Goals::Unmet => None,
                // The run lasts for as long as its main program.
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
            (Facts { is_interrupted: true, ..plain },       [STAYS, STAYS, ENDS,  ENDS,  STAYS]),
            (Facts { has_property_failed: true, ..plain },  [ENDS,  ENDS,  ENDS,  ENDS,  STAYS]),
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
