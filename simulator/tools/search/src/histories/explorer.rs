//! Decides which history (generated scenario) a search runs next.
//!
//! A fresh history follows from its seed alone. Once a fresh history has passed, it can be the
//! parent of derived histories, which add a failure at a call or event seen in the parent's run.
//! Run N uses only the results of runs that precede it by a lag that is fixed for each N. The
//! histories therefore depend neither on the number of parallel runs nor on which run ends first.
//! For example, run 80 of a deterministic search has a lag of 4 + 80 / 8 = 14. It waits for the
//! results of runs 0 to 66, and ignores runs 67 to 79 even if they have ended.
//!
//! Behaviours (short sequences of calls and events on a node) are counted only for the summary.
//! Preferring parents with rare behaviours does not find planted bugs in fewer runs.

use std::collections::{BTreeMap, HashSet, VecDeque};

use quorate_random::Rng;
use quorate_scenario::{Behaviour, Observations};

use super::derive::{Aims, Parent};
use super::generator::Generator;
use super::history::History;
use super::random_steps::{RandomSteps, weighted};

/// The maximum number of passing histories kept in memory for deriving new histories.
const MAX_PARENTS: usize = 256;
/// The number of distinct call and event sequences at which recording stops, to bound memory use.
const MAX_BEHAVIOURS: usize = 1 << 20;

/// The percentage of runs whose scenario is made by inserting a failure into that of an earlier
/// passing run, instead of being generated from scratch. The share rises from 0 to this value,
/// because the first runs have few earlier ones to build on.
const DERIVED_PERCENT: u64 = 50;

/// How many runs may be under way at once at the beginning of a search. The limit (the lag) grows
/// as the search goes on.
///
/// The scenario of run N is chosen from the results of the runs up to N minus the lag, so run N
/// cannot start until those have ended.
/// A search whose runs are not deterministic uses `LONGEST_LAG` throughout.
const SHORTEST_LAG: u64 = 4;
/// The most runs by which a search may start new runs ahead of the results: run N never starts
/// until the runs up to N minus this number have ended.
const LONGEST_LAG: u64 = 1024;

/// A history (generated scenario) that the search has chosen to run.
#[derive(Clone, Debug)]
pub struct Planned {
    /// The number of the run within the search, counted from 0.
    pub run: u64,
    pub history: History,
    /// The number of the earlier run from which the history is derived, or `None` if
    /// [`Generator::history`] generated the history from a seed alone.
    pub parent: Option<u64>,
}

/// Statistics that show whether a search still discovers new behaviours, which are short sequences
/// of calls, errors, events or memberships on one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Novelty {
    /// The number of distinct behaviours (short sequences of calls and events) in all runs.
    pub behaviours: usize,
    /// The number of runs that have discovered something: a node went through a short sequence of
    /// calls or events that no earlier run had shown.
    pub runs: u64,
    /// The number of the last run in which a node behaved in a new way.
    pub last: Option<u64>,
}

/// Chooses the history (generated scenario) for each run of a search, using earlier results.
#[derive(Debug)]
pub struct Explorer<'a> {
    generator: &'a Generator,
    /// The number of the next run to plan.
    planned: u64,
    /// How many runs, counted from the start of the search, have had their results evaluated for
    /// choosing further scenarios. Results are evaluated in order, so this is also the number of
    /// the next run to evaluate.
    learned: u64,
    /// The results that wait to be processed, by the number of the run. A failed run has `None`.
    ended: BTreeMap<u64, Option<(Planned, Observations)>>,
    /// The latest histories from which new histories can be derived, oldest first.
    parents: VecDeque<Parent>,
    behaviours: HashSet<Behaviour>,
    aims: Aims,
    novelty: Novelty,
}

impl<'a> Explorer<'a> {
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

    /// Returns the number of the next run to be planned, counted from 0.
    #[must_use]
    pub fn next_run(&self) -> u64 {
        self.planned
    }

    /// Chooses the history for the next run, using `seed` for the random choices. Returns `None`
    /// until the earlier runs on which the choice depends have been reported to [`Self::end`].
    pub fn plan(&mut self, seed: u64) -> Option<Planned> {
        let run = self.planned;
        let lag = if self.generator.is_repeatable() {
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
        let (parent, history) = match derived {
            Some((parent, history)) if !history.steps.is_empty() => (Some(parent), history),
            _ => (None, self.generator.history(seed)),
        };
        Some(Planned {
            run,
            history,
            parent,
        })
    }

    /// Records that the run `planned` has ended, with the library calls and events seen in it, at
    /// which later runs may insert failures. Pass `None` for a failed run, because scenarios built
    /// from that run would fail in the same way.
    pub fn end(&mut self, planned: Planned, observations: Option<Observations>) {
        self.ended
            .insert(planned.run, observations.map(|seen| (planned, seen)));
    }

    /// Processes the remaining results, and returns how much new behaviour the runs have shown.
    #[must_use]
    pub fn finish(mut self) -> Novelty {
        while self.learn_next().is_some() {}
        Novelty {
            behaviours: self.behaviours.len(),
            ..self.novelty
        }
    }

    /// Evaluates the result of one more run, in the order of the run numbers, so that later
    /// scenarios can build on it. A failed run is skipped. Returns `None` if the run whose turn it
    /// is has not ended yet.
    fn learn_next(&mut self) -> Option<()> {
        let ended = self.ended.remove(&self.learned)?;
        self.learned += 1;
        if let Some((planned, seen)) = ended {
            self.learn(planned, seen);
        }
        Some(())
    }

    /// Evaluates a run that has passed: counts the sequences of calls and events that no earlier
    /// run has shown, and keeps its scenario so that later runs can insert failures into it.
    ///
    /// The scenario is kept only if it was generated from scratch, runs deterministically, and does
    /// not use `--always`.
    fn learn(&mut self, planned: Planned, seen: Observations) {
        let Planned { run, history, .. } = planned;
        let known = self.behaviours.len();
        if known < MAX_BEHAVIOURS {
            self.behaviours.extend(seen.behaviours);
        }
        if self.behaviours.len() > known {
            self.novelty.runs += 1;
            self.novelty.last = Some(run);
        }
        let is_fresh = planned.parent.is_none();
        if !(is_fresh && self.generator.is_repeatable() && history.has_plain_steps()) {
            return;
        }
        // Keep the calls and events among the random steps, and count their steps from there.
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
            children: 0,
        });
    }

    /// Makes a new scenario by inserting a failure into a copy of one that has passed. Scenarios
    /// that have seldom been copied are preferred. Returns the number of the run that has passed,
    /// and the new scenario.
    fn derive(&mut self, random: &mut RandomSteps<'_>) -> Option<(u64, History)> {
        let weight = |parent: &Parent| 1.0 / f64::from(1 + parent.children);
        let weights = Vec::from_iter(self.parents.iter().map(weight).enumerate());
        let parent = &mut self.parents[weighted(&mut random.rng, &weights)?];
        parent.children += 1;
        let history = self.aims.history(self.generator, parent, random)?;
        Some((parent.run, history))
    }
}
