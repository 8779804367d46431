//! Chooses when a random step runs.
//!
//! A round of messages takes about a millisecond, and a step that is timed by the clock almost never falls into one. So
//! most steps of a seeded scenario wait for one of the first calls or events that follow the previous step.

use std::time::Duration;

use quorate_engine::NodeId;
use quorate_random::Rng;
use quorate_scenario::fault::Function;
use quorate_scenario::{ClusterEvent, EventTrigger, Operation, Since, Trigger, When};

use super::kind::StepKind;
use super::state::victims;

/// The events of every cluster.
const EVENTS: [ClusterEvent; 3] = [
    ClusterEvent::Delivery,
    ClusterEvent::Membership,
    ClusterEvent::SyncPhase,
];

const SEND: &str = "cpg_mcast_joined";

/// The timing of one history's steps.
pub(super) struct Timing<'a> {
    /// The percentage of steps that wait for a call or an event.
    triggered: usize,
    /// The percentage of the others that wait until the cluster is idle.
    idle: usize,
    /// The units of a wait, in microseconds.
    units: &'static [u64],
    /// The functions that programs call; the more often, the more often they are listed.
    functions: &'a [Function],
    /// The longest wait for a call or an event.
    or_after: Duration,
    /// Whether power cuts lose writes, and so are aimed at syncs.
    pub(super) aims_at_syncs: bool,
}

impl<'a> Timing<'a> {
    /// Mostly when the cluster is idle, otherwise during the effects of the previous step.
    pub(super) const BY_CLOCK: Self = Self {
        triggered: 0,
        idle: 60,
        units: &[1000, 10_000, 100_000, 1_000_000],
        functions: &[],
        or_after: Duration::ZERO,
        aims_at_syncs: false,
    };

    /// A random mixture. `detection` is the time that the others take to drop a failed node.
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

    /// The time of a step with this operation.
    pub(super) fn when(
        &self,
        rng: &mut Rng,
        previous: Option<&Operation>,
        operation: &Operation,
    ) -> When {
        if matches!(previous, Some(Operation::FlowControl(_))) && rng.chance(80) {
            // It would be over before the cluster is idle.
            return When::After(Duration::from_millis(1));
        }
        if matches!(operation, Operation::RingSeq(_)) {
            // It has no effect before the next ring.
            return When::After(Duration::ZERO);
        }
        if matches!((previous, operation), (None, Operation::ClockStep(_))) && rng.chance(80) {
            // The node begins with a wrong date.
            return When::After(Duration::ZERO);
        }
        if self.aims_at_syncs && matches!(operation, Operation::PowerOff(_)) && rng.chance(50) {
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

    /// A time for a failure of this kind within the round of messages that follows a change.
    pub(super) fn in_round(
        &self,
        rng: &mut Rng,
        kind: StepKind,
        node: NodeId,
        since: Option<Since>,
    ) -> When {
        let aimed = if !rng.chance(90) {
            None
        } else if rng.chance(35) {
            self.at_call(
                SEND,
                rng.pick(&[1, 2, 2, 3, 3, 4, 4, 5, 6]),
                vec![node],
                since,
            )
        } else {
            self.before_first_message(kind, node, since)
        };
        aimed.unwrap_or_else(|| self.trigger(rng, &[node], &EVENTS))
    }

    /// The time at which such a failure keeps a node from sending its first message of the round, which the others wait for.
    pub(super) fn before_first_message(
        &self,
        kind: StepKind,
        node: NodeId,
        since: Option<Since>,
    ) -> Option<When> {
        // At the call, corosync has the message, and would still send it.
        let spares_message = kind.is_handicap()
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

    /// `None` if programs do not call this function.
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

    fn trigger(&self, rng: &mut Rng, nodes: &[NodeId], events: &[ClusterEvent]) -> When {
        let nodes = match nodes {
            [_, ..] if rng.chance(50) => vec![rng.pick(nodes)],
            _ => Vec::new(),
        };
        let or_after = Some(self.or_after);
        let limit = rng.pick(&[1_u64, 1, 2, 4, 8, 32]);
        let nth = 1 + rng.below(limit);
        if events == EVENTS && !self.functions.is_empty() && rng.chance(45) {
            let function = rng.pick(self.functions);
            // Others are called once for each connection.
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
            // Programs that send all the time use up any number of calls and deliveries before the ring changes.
            ClusterEvent::Membership => (
                1 + rng.below(limit.min(3)),
                rng.below(10_u64) * rng.pick(&[0, 200, 1000, 10_000]),
            ),
            ClusterEvent::SyncPhase => (1 + rng.below(limit.clamp(3, 9)), 0),
            ClusterEvent::Fsync | ClusterEvent::Stall => (nth, 0),
            // Without a delay, the program has not read the message.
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
