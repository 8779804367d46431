//! Derives a history from one that has run.
//!
//! The derived history keeps the seed and the first steps of its parent, and so repeats that run up to its first change.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_engine::NodeId;
use quorate_random::Rng;
use quorate_scenario::fault::Function;
use quorate_scenario::{ClusterEvent, EventTrigger, Point, PointKind, Step, Trigger, When};

use super::generate::Generator;
use super::history::History;
use super::kind::StepKind;
use super::random_steps::{RandomSteps, weighted};

/// The number of aims that are drawn for a history. It gets the one that has been tried least.
const CANDIDATES: usize = 4;

/// A history that has passed, with what its run has shown.
#[derive(Debug)]
pub(super) struct Parent {
    pub(super) history: History,
    /// Their `steps` count the random steps only.
    pub(super) points: Vec<Point>,
}

/// What makes two aimed failures alike: the effect of the step before, the point, the failure, and whether that hits the
/// point's own node.
type Aim = (&'static str, PointKind, u64, &'static str, bool);

/// How often each aim has been tried.
#[derive(Debug, Default)]
pub(super) struct Aims(BTreeMap<Aim, u32>);

impl Aims {
    /// The parent with one more failure at one of its points.
    pub(super) fn history(
        &mut self,
        generator: &Generator,
        parent: &Parent,
        random: &mut RandomSteps<'_>,
    ) -> Option<History> {
        let points = parent.points.iter().filter(|it| it.steps < generator.steps);
        let points = Vec::from_iter(points.map(|point| (point, weight(point))));
        let draw = |_| {
            let point = weighted(&mut random.rng, &points)?;
            let (state, own) = (parent.history.state_after(point.steps), NodeId(point.node));
            let victim = if random.rng.chance(40) {
                own
            } else {
                random.rng.pick(&state.all())
            };
            let (kind, operation) = random.aimed_failure(None, victim, &state)?;
            let previous = parent.history.steps[..point.steps].last();
            let previous = previous.and_then(|step| StepKind::of_failure(step.operation.as_ref()?));
            let aim = (
                previous.map_or("", StepKind::effect),
                point.kind.clone(),
                if point.opens_round { 0 } else { point.rank },
                kind.effect(),
                victim == own,
            );
            Some((aim, point, operation))
        };
        let candidates = (0..4 * CANDIDATES).filter_map(draw).take(CANDIDATES);
        let (aim, point, operation) =
            candidates.min_by_key(|(aim, ..)| self.0.get(aim).copied())?;
        *self.0.entry(aim).or_default() += 1;

        let mut history = parent.history.clone();
        let rest = history.steps.split_off(point.steps);
        history.steps.push(Step::new(
            0,
            trigger(point, &mut random.rng)?,
            Some(operation),
        ));
        match random.rng.below(100_usize) {
            // What the failure has broken shows before a further change cures it.
            0..30 => {}
            30..60 => history.steps.extend(rest),
            _ => {
                let count = 1 + random.rng.below(6_usize);
                generator.extend(&mut history, random, count);
            }
        }
        Some(history)
    }
}

/// The first round after a change is where programs hand over their duties.
fn weight(point: &Point) -> f64 {
    let of_kind = match point.kind {
        _ if point.is_setup => 0.05,
        // Its caller is likely to be the coordinator.
        _ if point.opens_round => 5.0,
        PointKind::Call(_) | PointKind::Event(ClusterEvent::Fsync | ClusterEvent::Stall) => 1.0,
        PointKind::Event(ClusterEvent::Delivery) => 0.5,
        PointKind::Event(ClusterEvent::Membership | ClusterEvent::SyncPhase) => 0.3,
    };
    of_kind / f64::from(1 + 3 * point.round) / (4 + point.rank) as f64
}

/// The time of a step at this point. If the point does not come, the step runs soon after its time.
fn trigger(point: &Point, rng: &mut Rng) -> Option<When> {
    let (nth, nodes) = (point.nth, vec![NodeId(point.node)]);
    let or_after = Some(Duration::from_secs(point.wait.as_secs() + 2));
    Some(match &point.kind {
        PointKind::Call(name) => {
            let function = Function::named(name)?;
            When::Call(Trigger {
                function,
                nth,
                nodes,
                since: None,
                or_after,
            })
        }
        &PointKind::Event(event) => {
            // Without a delay, the program has not read the event.
            let delay = Duration::from_micros(rng.pick(&[0, 0, 100, 1000]));
            When::Event(EventTrigger {
                event,
                nth,
                nodes,
                delay,
                or_after,
            })
        }
    })
}
