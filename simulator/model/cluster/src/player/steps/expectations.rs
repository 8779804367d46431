//! Checks the expectations of each step, and those of `[expect]` at the end.
//!
//! A step can expect a state of the nodes (`expect`), and events that programs have read from
//! corosync (`received`, `received_exactly` and `callbacks`). Each comparison adds a check to the
//! verdict.

use std::time::Duration;

use quorate_scenario::client_event::ClientTrace;
use quorate_scenario::{
    Allowed, Check, EventExpectation, EventKey, EventWindow, Failure, Nodes, Step, Voids,
};

use super::{Awaiting, ScenarioPlayer};
use crate::player::compare::{differences, nodes_in};

/// The warning for two partitions of real daemons that were quorate at once for a while.
const OVERLAP: &str = "two partitions were quorate at once for a while, as a quorum device \
    can cause; only a property can tell whether that did harm";

/// The advice that is appended to the failure if a scenario that relies on fencing has violations,
/// normally because both nodes were quorate alone and neither was fenced.
const UNFENCED_SPLIT: &str = "; with two_node, both nodes stay quorate until one is fenced: let \
    your program run `quorate fence -n NODE` (in Pacemaker, fence_quorate), or use a third node or \
    a quorum device; if the split is intended, add `violations = \"any\"` to `[expect]`";

/// The events that the last step expects programs to have received, and which received events are
/// too old to count.
#[derive(Clone, Debug, Default)]
pub(super) struct ExpectedEvents<'a> {
    /// The expected events. The slice is emptied once it has been compared with the received
    /// events.
    pub(super) unchecked: &'a [EventExpectation],
    /// Marks where the recent events begin, so that a step does not pass on old events.
    pub(super) window: EventWindow,
}

impl ScenarioPlayer<'_> {
    /// Returns whether the last step expects events that have not been checked yet. If so, call
    /// [`check_events`](Self::check_events) before programs receive anything more.
    #[must_use]
    pub fn expects_events(&self) -> bool {
        !self.events.unchecked.is_empty()
    }

    /// Compares the events that programs have received with the events that the last step expects.
    pub fn check_events(&mut self, at: Duration, received: &ClientTrace) {
        let unchecked = std::mem::take(&mut self.events.unchecked);
        self.compare(unchecked, at, received, self.events.window);
        // A received event cannot also satisfy a later step, but a callback of this step can.
        for expected in unchecked {
            match expected.key {
                EventKey::Callbacks => self.events.window.step = self.next,
                EventKey::Received | EventKey::ReceivedExactly => {
                    self.events.window.checked = received.events.len();
                }
            }
        }
    }

    fn compare(
        &mut self,
        expectations: &[EventExpectation],
        at: Duration,
        received: &ClientTrace,
        window: EventWindow,
    ) {
        for expected in expectations {
            for mut check in expected.check(received, window, at) {
                check.place = Some(self.scenario.place(expected.line));
                self.checks.push(check);
            }
        }
    }

    /// Checks the last step's `expect`, if that check waits for an idle cluster and the cluster is
    /// now idle.
    pub fn verify_if_idle(&mut self, cluster: &dyn Nodes) {
        if matches!(self.state, Awaiting::Idle(_)) && cluster.is_idle() {
            self.verify(cluster);
        }
    }

    /// Checks the last step's `expect`, unless that has been done, and goes on to the step's
    /// conditions.
    pub(super) fn verify(&mut self, cluster: &dyn Nodes) {
        let Awaiting::Idle(step) = self.state else {
            return;
        };
        self.state = Awaiting::of(&step.conditions);
        for expectation in &step.expect {
            let nodes = nodes_in(expectation, cluster);
            if nodes.is_empty() {
                let reason =
                    "it applies to no node, because none is up; name the nodes with the key node";
                self.checks.push(Check {
                    place: Some(self.scenario.place(expectation.line)),
                    ..Check::untested(format!("expect {expectation}"), cluster.now(), reason)
                });
            }
            for node in nodes {
                let differences = differences(expectation, cluster, node);
                let failure = (!differences.is_empty()).then(|| differences.join("; "));
                let name = format!("node {node}: {expectation}");
                self.check(cluster, expectation.line, &name, failure);
            }
        }
    }

    /// Adds a check for a `line` of the scenario. The check has held if `failure` is `None`.
    pub(super) fn check(
        &mut self,
        cluster: &dyn Nodes,
        line: usize,
        name: &str,
        failure: Option<String>,
    ) {
        self.checks.push(Check {
            place: Some(self.scenario.place(line)),
            ..Check::new(name.to_owned(), cluster.now(), failure)
        });
    }

    /// Checks the scenario's `[expect]` at the end of a run, and returns all checks. `received`
    /// contains all events that programs have received, and `exit_code` is the main program's exit
    /// status if it has ended.
    #[must_use]
    pub fn finish(
        mut self,
        cluster: &dyn Nodes,
        received: &ClientTrace,
        exit_code: Option<i32>,
    ) -> Vec<Check> {
        // The last step's expectations come first. For those of `[expect]`, all events of the run
        // count.
        self.check_events(cluster.now(), received);
        self.compare(
            &self.scenario.received,
            cluster.now(),
            received,
            EventWindow::default(),
        );
        let now = cluster.now();
        if let Some(reason) = self.unfinished() {
            let expects = |step: &Step| {
                !(step.expect.is_empty() && step.received.is_empty() && step.conditions.is_empty())
            };
            let has_expectations =
                self.scenario.steps[self.next..].iter().any(expects) || self.steps_left() == 0;
            let voids = if has_expectations {
                Voids::Pass
            } else {
                Voids::Nothing
            };
            self.checks
                .push(Check::skipped("every step runs", now, reason).voiding(voids));
        }
        // Compare the main program's exit status.
        match (self.scenario.exit_code, exit_code) {
            (Some(expected), Some(code)) => {
                let failure = (expected != code).then(|| format!("it ended with {code}"));
                let name = format!("the program ends with {expected}");
                self.checks.push(Check {
                    cause: Some(Failure::ExitStatus {
                        expected,
                        found: code,
                    }),
                    ..Check::new(name, now, failure)
                });
            }
            (Some(expected), None) => {
                let name = format!("exit_code = {expected}");
                // The value 0 only permits an early exit.
                let voids = if expected == 0 {
                    Voids::Nothing
                } else {
                    Voids::Pass
                };
                let check = Check::skipped(name, now, "no program has run to its end");
                self.checks.push(check.voiding(voids));
            }
            (None, None) if self.scenario.main.is_some() => {
                self.checks
                    .push(Check::untested("[main]", now, "it has not run to its end"));
            }
            (None, _) => {}
        }
        // A violation of extended virtual synchrony always fails the run; no scenario can allow it.
        for (at, error) in cluster.synchrony_errors() {
            let name = "the nodes keep extended virtual synchrony".to_owned();
            self.checks.push(Check::new(name, at, Some(error)));
        }
        // Compare the number of invariant violations, unless the scenario accepts any number.
        if let Some(expected) = self.scenario.violations {
            self.check_violations(cluster, expected);
        }
        self.checks
    }

    /// Compares the number of violations of the invariants, such as two quorate partitions, with
    /// the `expected` number. Violations that the scenario tolerates do not count.
    fn check_violations(&mut self, cluster: &dyn Nodes, expected: usize) {
        let now = cluster.now();
        // In the simulation, an overlap is a violation that only a quorum device's outdated vote
        // has caused. On real daemons it is any passing split, and is not among the violations.
        let overlaps = cluster.overlaps();
        let may_overlap = self.scenario.allow.contains(&Allowed::DeviceOverlap);
        let mut violations = Vec::new();
        for (index, violation) in cluster.violations().into_iter().enumerate() {
            let is_allowed = may_overlap && overlaps.contains(&violation);
            if !is_allowed && !self.splits.excuses(index, self.scenario) {
                violations.push(violation);
            }
        }
        let found = violations.len();
        let mut failure =
            (expected != found).then(|| format!("found {found}: {}", violations.join("; ")));
        if let (Some(failure), true) = (&mut failure, self.scenario.relies_on_fencing) {
            *failure += UNFENCED_SPLIT;
        }
        let is_tolerated = may_overlap || self.scenario.relies_on_fencing;
        if !is_tolerated && overlaps.iter().any(|overlap| !violations.contains(overlap)) {
            self.checks
                .push(Check::skipped("only one side acts", now, OVERLAP));
        }
        let name = format!("{expected} violations of the invariants");
        self.checks.push(Check {
            cause: Some(Failure::ClusterInvariant),
            ..Check::new(name, now, failure)
        });
    }
}
