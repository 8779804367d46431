//! Decides which history a search runs next.
//!
//! A fresh history follows from its seed alone. Once a fresh history has passed, it can be the
//! parent of derived histories, which add a failure at a point of the parent's run, or lengthen an
//! outage. Run N uses only
//! the results of runs that precede it by a lag that is fixed for each N. The histories therefore
//! depend neither on the number of parallel runs nor on which run ends first. For example, run 80
//! of a repeatable search has a lag of 4 + 80 / 8 = 14. It waits for the results of runs 0 to 66,
//! and ignores runs 67 to 79 even if they have ended.
//!
//! Behaviours (short sequences of calls and events on a node) are counted only for the summary.
//! Preferring parents with rare behaviours does not find planted bugs in fewer runs.

use std::collections::{BTreeMap, HashSet, VecDeque};

use quorate_random::Rng;
use quorate_scenario::{Behaviour, Observations};

use super::derive::{Aims, Parent};
use super::generator::Generator;
use super::history::History;
use super::outage;
use super::random_steps::{RandomSteps, weighted};

const MAX_PARENTS: usize = 256;
/// The number of behaviours at which recording stops, to bound memory use.
const MAX_BEHAVIOURS: usize = 1 << 20;

/// The percentage of derived histories. The share rises from 0 to this value, because the first
/// runs have few parents to build on.
const DERIVED_PERCENT: u64 = 50;

/// The lag at the beginning of a search, and so the most runs that can be under way at once then. A
/// search whose runs are not repeatable uses `LONGEST_LAG`, unless it has to learn whether the
/// programs use corosync.
const SHORTEST_LAG: u64 = 4;
/// The limit up to which the lag grows as the search goes on.
const LONGEST_LAG: u64 = 1024;

#[derive(Clone, Debug)]
pub struct Planned {
    /// The number of the run, counted from 0.
    pub run: u64,
    pub history: History,
    /// The number of the parent's run, or `None` for a fresh history.
    pub parent: Option<u64>,
}

/// Statistics that show whether a search still discovers new behaviours.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Novelty {
    pub behaviours: usize,
    /// The number of runs that have shown a new behaviour.
    pub runs: u64,
    /// The number of the last such run.
    pub last: Option<u64>,
}

/// Chooses the history for each run of a search, using earlier results.
#[derive(Debug)]
pub struct Planner<'a> {
    generator: &'a Generator,
    /// The number of the next run to plan.
    planned: u64,
    /// The number of the next run whose result is to be processed. Results are processed in order.
    learned: u64,
    /// The results that wait to be processed, by the number of the run. A failed run has `None`.
    ended: BTreeMap<u64, Option<(Planned, Observations)>>,
    /// The latest parents, oldest first.
    parents: VecDeque<Parent>,
    behaviours: HashSet<Behaviour>,
    aims: Aims,
    novelty: Novelty,
}

impl<'a> Planner<'a> {
    #[must_use]
    pub fn new(generator: &'a Generator) -> Self {
        Self {
            generator,
            planned: 0,
            learned: 0,
            ended: BTreeMap::new(),
            parents: VecDeque::new(),
            behaviours: HashSet::new(),
            aims: Aims::default(),
            novelty: Novelty::default(),
        }
    }

    #[must_use]
    pub fn next_run(&self) -> u64 {
        self.planned
    }

    /// Chooses the history for the next run. Returns `None` until the earlier runs on which the
    /// choice depends have been reported to [`Self::end`].
    pub fn plan(&mut self, seed: u64) -> Option<Planned> {
        let run = self.planned;
        let lag = if self.generator.is_repeatable() || self.generator.spares_corosync() {
            SHORTEST_LAG + run / 8
        } else {
            LONGEST_LAG
        };
        // Process exactly the results up to `run` minus the lag. Return if one of them is still
        // missing.
        while self.learned + lag.min(LONGEST_LAG) <= run {
            self.learn_next()?;
        }
        self.planned += 1;
        // Sometimes derive the history from an earlier run. If that fails, generate a fresh one.
        let mut random = RandomSteps::new(self.generator, Rng::new(seed).next_u64());
        let derived = if random.rng.chance(DERIVED_PERCENT.min(run) as usize) {
            self.derive(&mut random)
        } else {
            None
        };
        let derived = derived.map(|(run, it)| (run, self.generator.finish(it, &mut random)));
        let (parent, history) = match self.lengthen_outage(seed).or(derived) {
            Some((parent, history)) if !history.steps.is_empty() => (Some(parent), history),
            _ => (None, self.generator.history(seed)),
        };
        Some(Planned {
            run,
            history,
            parent,
        })
    }

    /// Records that a run has ended, with the calls and events that were seen in it. Pass `None`
    /// for a failed run, because histories derived from it would fail in the same way.
    pub fn end(&mut self, planned: Planned, observations: Option<Observations>) {
        self.ended
            .insert(planned.run, observations.map(|seen| (planned, seen)));
    }

    #[must_use]
    pub fn finish(mut self) -> Novelty {
        while self.learn_next().is_some() {}
        Novelty {
            behaviours: self.behaviours.len(),
            ..self.novelty
        }
    }

    /// Processes the result of the next run in order. Returns `None` if that run has not ended yet.
    fn learn_next(&mut self) -> Option<()> {
        let ended = self.ended.remove(&self.learned)?;
        self.learned += 1;
        if let Some((planned, seen)) = ended {
            self.learn(planned, seen);
        }
        Some(())
    }

    /// Processes a run that has passed: counts its new behaviours, and keeps its history as a
    /// parent if it is fresh and repeatable.
    fn learn(&mut self, planned: Planned, seen: Observations) {
        let Planned { run, history, .. } = planned;
        // A program may turn to corosync only after a while, or after a failure.
        if seen.has_loaded_corosync {
            self.generator = self.generator.unspared.as_deref().unwrap_or(self.generator);
        }
        let known = self.behaviours.len();
        if known < MAX_BEHAVIOURS {
            self.behaviours.extend(seen.behaviours);
        }
        if self.behaviours.len() > known {
            self.novelty.runs += 1;
            self.novelty.last = Some(run);
        }
        let is_fresh = planned.parent.is_none();
        if !(is_fresh && self.generator.is_repeatable()) {
            return;
        }
        // Keep the points among the random steps, and count their steps from there.
        let first = history.first_step();
        let mut points = seen.points;
        points.retain(|point| (first..=first + history.len()).contains(&point.steps));
        points.iter_mut().for_each(|point| point.steps -= first);
        if self.parents.len() == MAX_PARENTS {
            self.parents.pop_front();
        }
        self.parents.push_back(Parent {
            run,
            history,
            points,
            quiet: seen.quiet,
            children: 0,
        });
    }

    /// Sometimes returns the number of a parent's run, and its history with a long outage.
    fn lengthen_outage(&self, seed: u64) -> Option<(u64, History)> {
        let mut rng = Rng::new(Rng::new(!seed).next_u64());
        let parent = self.parents.get(rng.below(self.parents.len()))?;
        Some((parent.run, outage::lengthened(parent, &mut rng)?))
    }

    /// Derives a history from a random parent, and prefers parents that have seldom been picked.
    /// Returns the number of the parent's run, and the derived history.
    fn derive(&mut self, random: &mut RandomSteps<'_>) -> Option<(u64, History)> {
        let weight = |parent: &Parent| 1.0 / f64::from(1 + parent.children);
        let weights = Vec::from_iter(self.parents.iter().map(weight).enumerate());
        let parent = &mut self.parents[weighted(&mut random.rng, &weights)?];
        parent.children += 1;
        let history = self.aims.history(self.generator, parent, random)?;
        Some((parent.run, history))
    }
}
