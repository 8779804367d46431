//! Derives a new history by inserting a failure into a *parent*: a history that has passed.
//!
//! The failure is timed at a point: a call or event of the parent's run. The derived history keeps
//! the parent's seed and earlier steps, so the run repeats up to that point.
//!
//! For example, if node 2 made its third multicast after step 4 of the parent's run, a derived
//! history keeps steps 1 to 4, and then kills node 2 at that call. Inserted failures are sorted
//! into classes, called *aims*, and the least tried class is preferred.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_engine::NodeId;
use quorate_random::Rng;
use quorate_scenario::fault::Function;
use quorate_scenario::{
    ClusterEvent, EventTrigger, Point, PointKind, QuietTime, Step, Trigger, When,
};

use super::generator::Generator;
use super::history::History;
use super::kind::StepKind;
use super::random_steps::{RandomSteps, weighted};

/// How many failures are drawn for one derived history. The failure with the least tried aim is
/// inserted.
const CANDIDATES: usize = 4;

/// The chance that an inserted failure hits the node of its point. Otherwise it hits a random node.
const SAME_NODE_PERCENT: usize = 40;

#[derive(Debug)]
pub(super) struct Parent {
    pub(super) run: u64,
    pub(super) history: History,
    /// The points of the parent's run. Their field `steps` counts only generated steps, not the
    /// user's own.
    pub(super) points: Vec<Point>,
    pub(super) quiet: QuietTime,
    /// How often this parent has been picked. The higher the count, the less likely it is to be
    /// picked again.
    pub(super) children: u32,
}

/// The class of an inserted failure, such as "the calling node is lost at its second multicast
/// after another node was lost".
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Aim {
    /// A label, such as `lost_member`, for the effect of the step before the inserted failure. It
    /// is empty if that step was no failure.
    previous_effect: &'static str,
    point: PointKind,
    /// Which occurrence of its call or event the point is: 1 for the first on its node since the
    /// cluster last changed, 2 for the second, and so on. The value 0 means the very first call by
    /// which any program reacts to that change.
    rank: u64,
    /// The effect of the inserted failure.
    effect: &'static str,
    /// Whether the inserted failure hits the node of its point.
    hits_own_node: bool,
}

/// How often the search has tried each aim.
#[derive(Debug, Default)]
pub(super) struct Aims(BTreeMap<Aim, u32>);

impl Aims {
    /// Derives a history from `parent`. The steps after the inserted failure are dropped, kept or
    /// generated anew, at random.
    pub(super) fn history(
        &mut self,
        generator: &Generator,
        parent: &Parent,
        random: &mut RandomSteps<'_>,
    ) -> Option<History> {
        let points = parent.points.iter().filter(|it| it.steps < generator.steps);
        let points = Vec::from_iter(points.map(|point| (point, weight(point))));
        // Draws one candidate: a point, and a failure that is possible at that moment.
        let draw = |_| {
            let point = weighted(&mut random.rng, &points)?;
            let state = parent.history.state_after(point.steps);
            let own = NodeId(point.node);
            let victim = if random.rng.chance(SAME_NODE_PERCENT) {
                own
            } else {
                random.rng.pick(&state.all())
            };
            let (kind, operation) = random.aimed_failure(None, victim, &state)?;
            let previous = parent.history.steps[..point.steps].last();
            let previous = previous.and_then(|step| StepKind::of_failure(step.operation.as_ref()?));
            let aim = Aim {
                previous_effect: previous.map_or("", StepKind::effect),
                point: point.kind.clone(),
                rank: if point.opens_round { 0 } else { point.rank },
                effect: kind.effect(),
                hits_own_node: victim == own,
            };
            Some((aim, point, operation))
        };
        // Allow more draws than candidates, because a drawn failure may be impossible.
        let candidates = (0..4 * CANDIDATES).filter_map(draw).take(CANDIDATES);
        let (aim, point, operation) =
            // An aim that was never tried has the count `None`, which is less than any number.
            candidates.min_by_key(|(aim, ..)| self.0.get(aim).copied())?;
        *self.0.entry(aim).or_default() += 1;

        // Keep the steps before the chosen point, and append the failure.
        let mut history = parent.history.clone();
        let rest = history.steps.split_off(point.steps);
        let when = trigger(point, &mut random.rng)?;
        history.steps.push(Step::new(0, when, Some(operation)));
        // Drop the later steps (30 percent), keep them (30 percent), or draw up to 6 new ones.
        match random.rng.below(100_usize) {
            // End at the inserted failure, so that no later step cures the damage before it shows.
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

/// Returns how likely `point` is to be chosen, relative to other points. The first messages after a
/// change of the cluster weigh most, because programs hand over their duties then.
fn weight(point: &Point) -> f64 {
    let of_kind = match point.kind {
        _ if point.is_setup => 0.05,
        // The program that reacts first to a cluster change is likely to be the coordinator.
        _ if point.opens_round => 5.0,
        PointKind::Call(_) | PointKind::Event(ClusterEvent::Fsync | ClusterEvent::Stall) => 1.0,
        PointKind::Event(ClusterEvent::Delivery) => 0.5,
        PointKind::Event(ClusterEvent::Membership | ClusterEvent::SyncPhase) => 0.3,
    };
    // Prefer the first exchanges of messages after a change, and the first calls or events of a
    // kind.
    of_kind / f64::from(1 + 3 * point.round) / (4 + point.rank) as f64
}

/// Returns the condition that makes a step run at `point`. If the call or event does not recur, the
/// step runs anyway, at most two seconds later than `point` was seen.
fn trigger(point: &Point, rng: &mut Rng) -> Option<When> {
    let nth = point.nth;
    let nodes = vec![NodeId(point.node)];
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
            // With a delay of zero, the step runs before the program has read the event.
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
