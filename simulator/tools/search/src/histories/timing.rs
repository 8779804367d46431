//! Chooses when each generated step runs.
//!
//! A *round*, the exchange of messages that follows a cluster change, takes about a millisecond, so
//! a step timed by the clock almost never interrupts it. With a seeded schedule, most steps
//! therefore wait for one of the first library calls or cluster events after the previous step.

use std::time::Duration;

use quorate_engine::NodeId;
use quorate_random::Rng;
use quorate_scenario::fault::Function;
use quorate_scenario::{ClusterEvent, EventTrigger, Operation, Since, Trigger, When};

use super::kind::StepKind;
use super::state::victims;

/// The events that a step can wait for in any simulated cluster, whatever the scenario's settings.
const EVENTS: [ClusterEvent; 3] = [
    ClusterEvent::Delivery,
    ClusterEvent::Membership,
    ClusterEvent::SyncPhase,
];

const SEND: &str = "cpg_mcast_joined";

/// The chance that a step runs at once if the previous step has turned on flow control, so that it
/// happens while corosync still refuses multicasts. By the time the cluster is idle, flow control
/// has ended.
const DURING_FLOW_CONTROL_PERCENT: usize = 80;

/// The chance that a clock jump happens at once if it is the first generated step, so that the node
/// starts out with a wrong date.
const WRONG_DATE_AT_START_PERCENT: usize = 80;

/// The chance that a power cut that loses unsynced writes waits for an fsync.
const POWER_CUT_AT_SYNC_PERCENT: usize = 50;

/// The chance that a failure that is aimed at a round is timed by a node's multicasts, instead of
/// by a random call or event.
const AIM_AT_SEND_PERCENT: usize = 90;

/// The chance that such a failure strikes at one of the node's first six multicasts. Otherwise it
/// prevents even the first message.
const NTH_SEND_PERCENT: usize = 35;

/// The chance that a step counts calls or events on only one of the nodes that it hits, instead of
/// on all nodes.
const TRIGGER_ON_VICTIM_PERCENT: usize = 50;

/// The chance that a step's trigger is a library call instead of a cluster event, such as a
/// membership change.
const TRIGGER_ON_CALL_PERCENT: usize = 45;

/// The probabilities and limits from which the start times of generated steps are drawn.
pub(super) struct Timing<'a> {
    /// The percentage of steps that wait for a library call or a cluster event.
    triggered: usize,
    /// The percentage of the other steps that wait for an idle cluster instead of for a fixed
    /// delay.
    idle: usize,
    /// The orders of magnitude of a fixed delay, in microseconds. The delay is one of these values
    /// times 1 to 9.
    units: &'static [u64],
    /// The functions whose calls a step can wait for, repeated to weight the draw.
    functions: &'a [Function],
    /// The timeout after which a step runs even though its awaited call or event has not occurred.
    or_after: Duration,
    /// Whether power cuts are often timed at an fsync, as is useful when they lose unsynced writes.
    pub(super) aims_at_syncs: bool,
}

impl<'a> Timing<'a> {
    /// The timing for runs that are not repeatable: no step waits for a call or event.
    pub(super) const BY_CLOCK: Self = Self {
        triggered: 0,
        idle: 60,
        units: &[1000, 10_000, 100_000, 1_000_000],
        functions: &[],
        or_after: Duration::ZERO,
        aims_at_syncs: false,
    };

    /// Draws the mix of timings for steps. Some steps will wait for a call of one of `functions` or
    /// for a cluster event, some for an idle cluster, and the rest for a delay.
    ///
    /// `detection` is the time that the cluster takes to drop a failed node. A step that has waited
    /// slightly longer than that for a call or event runs anyway.
    pub(super) fn draw(rng: &mut Rng, functions: &'a [Function], detection: Duration) -> Self {
        Self {
            triggered: rng.pick(&[20, 60, 80, 95]),
            idle: rng.pick(&[30, 60, 90]),
            units: &[100, 1000, 10_000, 100_000, 1_000_000, 2_000_000],
            functions,
            or_after: Duration::from_secs(detection.as_secs() + 2),
            aims_at_syncs: false,
        }
    }

    /// Draws the moment at which `operation` runs, relative to the previous step.
    pub(super) fn when(
        &self,
        rng: &mut Rng,
        previous: Option<&Operation>,
        operation: &Operation,
    ) -> When {
        if matches!(previous, Some(Operation::FlowControl(_)))
            && rng.chance(DURING_FLOW_CONTROL_PERCENT)
        {
            return When::After(Duration::from_millis(1));
        }
        if matches!(operation, Operation::RingSeq(_)) {
            // Raise the ring number without waiting: it has no effect until the next membership.
            return When::After(Duration::ZERO);
        }
        if matches!((previous, operation), (None, Operation::ClockStep(_)))
            && rng.chance(WRONG_DATE_AT_START_PERCENT)
        {
            return When::After(Duration::ZERO);
        }
        if self.aims_at_syncs
            && matches!(operation, Operation::PowerOff(_))
            && rng.chance(POWER_CUT_AT_SYNC_PERCENT)
        {
            return self.trigger(rng, &victims(operation), &[ClusterEvent::Fsync]);
        }
        if rng.chance(self.triggered) {
            return self.trigger(rng, &victims(operation), &EVENTS);
        }
        if rng.chance(self.idle) {
            return When::Idle;
        }
        When::After(Duration::from_micros(
            (1 + rng.below(9_u64)) * rng.pick(self.units),
        ))
    }

    /// Draws the moment of a failure that is aimed at a round. Usually that moment is at one of the
    /// first multicasts of `node`, counted from `since`, or from the previous step if that is
    /// `None`.
    pub(super) fn when_in_round(
        &self,
        rng: &mut Rng,
        kind: StepKind,
        node: NodeId,
        since: Option<Since>,
    ) -> When {
        let aimed = if !rng.chance(AIM_AT_SEND_PERCENT) {
            None
        } else if rng.chance(NTH_SEND_PERCENT) {
            let nth = rng.pick(&[1, 2, 2, 3, 3, 4, 4, 5, 6]);
            self.at_call(SEND, nth, vec![node], since)
        } else {
            self.before_first_message(kind, node, since)
        };
        aimed.unwrap_or_else(|| self.trigger(rng, &[node], &EVENTS))
    }

    /// Returns the moment at which a failure of `kind` keeps `node` from sending its first cpg
    /// message, so that its peers wait in vain. `since` is the event that the message would answer,
    /// such as a new membership.
    ///
    /// Returns `None` if the step would wait for a call that the programs are not known to make.
    pub(super) fn before_first_message(
        &self,
        kind: StepKind,
        node: NodeId,
        since: Option<Since>,
    ) -> Option<When> {
        // A failure that leaves corosync running must come before the program's send call. At the
        // call, corosync already has the message and would still send it.
        let spares_message = kind.is_mild_fault()
            || matches!(
                kind,
                StepKind::Sigkill | StepKind::Sigterm | StepKind::Sigstop
            );
        match since {
            Some(Since::Join) if spares_message => self.at_call("cpg_join", 1, Vec::new(), None),
            Some(Since::Membership) if spares_message => Some(When::Event(EventTrigger {
                event: ClusterEvent::Membership,
                nth: 1,
                nodes: vec![node],
                delay: Duration::ZERO,
                or_after: Some(self.or_after),
            })),
            _ => self.at_call(SEND, 1, vec![node], since),
        }
    }

    /// Returns the timing that runs a step at the `nth` call of the function `name` on `nodes` (any
    /// node if empty), counted from `since` or else from the previous step. Returns `None` if the
    /// programs are not known to call the function.
    fn at_call(
        &self,
        name: &str,
        nth: u64,
        nodes: Vec<NodeId>,
        since: Option<Since>,
    ) -> Option<When> {
        let function = *self.functions.iter().find(|it| it.name == name)?;
        Some(When::Call(Trigger {
            function,
            nth,
            nodes,
            since,
            or_after: Some(self.or_after),
        }))
    }

    /// Draws a wait for one of `events` or for a call, counted on one of `nodes` or on all nodes.
    /// If `events` is not `EVENTS`, the result is never a call.
    fn trigger(&self, rng: &mut Rng, nodes: &[NodeId], events: &[ClusterEvent]) -> When {
        let nodes = match nodes {
            [_, ..] if rng.chance(TRIGGER_ON_VICTIM_PERCENT) => vec![rng.pick(nodes)],
            _ => Vec::new(),
        };
        let or_after = Some(self.or_after);
        // Draw which occurrence to wait for, with a strong preference for the first few.
        let limit = rng.pick(&[1_u64, 1, 2, 4, 8, 32]);
        let nth = 1 + rng.below(limit);
        if events == EVENTS && !self.functions.is_empty() && rng.chance(TRIGGER_ON_CALL_PERCENT) {
            let function = rng.pick(self.functions);
            // Programs connect and subscribe only once per connection, so wait for an early call.
            let nth = if function.connects() || function.subscribes().is_some() {
                nth.min(3)
            } else {
                nth
            };
            return When::Call(Trigger {
                function,
                nth,
                nodes,
                since: None,
                or_after,
            });
        }
        let event = rng.pick(events);
        let (nth, delay) = match event {
            // Reach the messages after a membership change by a delay. Counting calls or deliveries
            // would not work: busy programs exceed any count before the membership changes.
            ClusterEvent::Membership => (
                1 + rng.below(limit.min(3)),
                rng.below(10_u64) * rng.pick(&[0, 200, 1000, 10_000]),
            ),
            ClusterEvent::SyncPhase => (1 + rng.below(limit.clamp(3, 9)), 0),
            ClusterEvent::Fsync | ClusterEvent::Stall => (nth, 0),
            // With a delay of zero, the step runs before the program has read the message.
            ClusterEvent::Delivery => (nth, rng.pick(&[0, 0, 100, 1000])),
        };
        let delay = Duration::from_micros(delay);
        When::Event(EventTrigger {
            event,
            nth,
            nodes,
            delay,
            or_after,
        })
    }
}
