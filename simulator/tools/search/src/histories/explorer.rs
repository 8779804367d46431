//! Decides which history runs next: a fresh one, or one that is derived from an earlier run.
//!
//! Each fresh history that has passed is a parent for further, aimed failures. Run N learns only from runs that are a fixed
//! distance before it. So the histories are the same however many run at once, and whichever ends first.
//!
//! Behaviours are counted for the summary and choose nothing: preferring the runs with rare ones takes as many runs to the
//! planted bugs.

use std::collections::{BTreeMap, HashSet, VecDeque};

use quorate_random::Rng;
use quorate_scenario::{Behaviour, Observations};

use super::derive::{Aims, Parent};
use super::generate::Generator;
use super::history::History;
use super::random_steps::{RandomSteps, weighted};

/// Bounds of the memory.
const MAX_PARENTS: usize = 256;
const MAX_BEHAVIOURS: usize = 1 << 20;

/// The share of derived histories. It begins at 0: the first runs have shown little to derive from.
const DERIVED_PERCENT: u64 = 50;

/// Bounds of the distance from a run to the last one that it learns from, and so of the number of parallel runs.
const SHORTEST_LAG: u64 = 4;
const LONGEST_LAG: u64 = 1024;

/// A history that is to run.
#[derive(Clone, Debug)]
pub struct Planned {
    /// The number of its run, from 0.
    pub run: u64,
    /// The history.
    pub history: History,
    /// The run from which it is derived. Without one it is [the history of its seed](Generator::history).
    pub parent: Option<u64>,
}

/// Whether a search still reaches something new.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Novelty {
    /// The number of behaviours.
    pub behaviours: usize,
    /// The number of runs that have shown a new one.
    pub runs: u64,
    /// The last of these runs.
    pub last: Option<u64>,
}

#[derive(Debug)]
struct Kept {
    run: u64,
    parent: Parent,
    children: u32,
}

/// The histories of a search.
#[derive(Debug)]
pub struct Explorer<'a> {
    generator: &'a Generator,
    /// The next run to plan, and the next to learn from.
    planned: u64,
    learned: u64,
    ended: BTreeMap<u64, Option<(Planned, Observations)>>,
    kept: VecDeque<Kept>,
    behaviours: HashSet<Behaviour>,
    aims: Aims,
    novelty: Novelty,
}

impl<'a> Explorer<'a> {
    /// Begins before the first run.
    #[must_use]
    pub fn new(generator: &'a Generator) -> Self {
        Self {
            generator,
            planned: 0,
            learned: 0,
            ended: BTreeMap::new(),
            kept: VecDeque::new(),
            behaviours: HashSet::new(),
            aims: Aims::default(),
            novelty: Novelty::default(),
        }
    }

    /// The number of the next run.
    #[must_use]
    pub fn next_run(&self) -> u64 {
        self.planned
    }

    /// The next run, which has this seed; `None` until the runs that it learns from have [ended](Self::end).
    pub fn plan(&mut self, seed: u64) -> Option<Planned> {
        let run = self.planned;
        let lag = if self.generator.is_repeatable() {
            SHORTEST_LAG + run / 8
        } else {
            LONGEST_LAG
        };
        while self.learned + lag.min(LONGEST_LAG) <= run {
            self.learn_next()?;
        }
        self.planned += 1;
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

    /// Takes the end of a run. One that has failed has no observations, since its children would fail in the same way.
    pub fn end(&mut self, planned: Planned, observations: Option<Observations>) {
        self.ended
            .insert(planned.run, observations.map(|seen| (planned, seen)));
    }

    /// What all runs have shown.
    #[must_use]
    pub fn finish(mut self) -> Novelty {
        while self.learn_next().is_some() {}
        Novelty {
            behaviours: self.behaviours.len(),
            ..self.novelty
        }
    }

    fn learn_next(&mut self) -> Option<()> {
        let ended = self.ended.remove(&self.learned)?;
        self.learned += 1;
        if let Some((planned, seen)) = ended {
            self.learn(planned, seen);
        }
        Some(())
    }

    fn learn(&mut self, planned: Planned, seen: Observations) {
        let Planned {
            run,
            history,
            parent,
        } = planned;
        let known = self.behaviours.len();
        if known < MAX_BEHAVIOURS {
            self.behaviours.extend(seen.behaviours);
        }
        if self.behaviours.len() > known {
            self.novelty.runs += 1;
            self.novelty.last = Some(run);
        }
        if parent.is_some() || !(self.generator.is_repeatable() && history.has_plain_steps()) {
            return;
        }
        let (first, mut points) = (history.first_step(), seen.points);
        points.retain(|point| (first..=first + history.len()).contains(&point.steps));
        points.iter_mut().for_each(|point| point.steps -= first);
        if self.kept.len() == MAX_PARENTS {
            self.kept.pop_front();
        }
        let parent = Parent { history, points };
        self.kept.push_back(Kept {
            run,
            parent,
            children: 0,
        });
    }

    fn derive(&mut self, random: &mut RandomSteps<'_>) -> Option<(u64, History)> {
        let weights = self
            .kept
            .iter()
            .map(|kept| 1.0 / f64::from(1 + kept.children));
        let at = weighted(&mut random.rng, &Vec::from_iter(weights.enumerate()))?;
        let kept = &mut self.kept[at];
        kept.children += 1;
        Some((
            kept.run,
            self.aims.history(self.generator, &kept.parent, random)?,
        ))
    }
}
