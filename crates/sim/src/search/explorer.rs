//! Decides which history runs next: a fresh one, or one that is derived from an earlier run.
//!
//! A run is kept as a parent if it has shown a behaviour that no run before it had, and is chosen the more often, the rarer
//! its behaviours stay. Run N learns only from runs that are a fixed distance before it. So the histories are the same
//! however many run at once, and whichever ends first.

use std::collections::{BTreeMap, HashMap};

use quorate_random::Rng;
use quorate_scenario::{Behaviour, Observations};

use super::derive::{Aims, Parent, continued};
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
    /// What it was the first to show, each with the number of random steps before that.
    new: Vec<(Behaviour, usize)>,
    children: u32,
}

/// The histories of a search.
#[derive(Debug)]
pub struct Explorer<'a> {
    generator: &'a Generator,
    has_feedback: bool,
    /// The next run to plan, and the next to learn from.
    planned: u64,
    learned: u64,
    ended: BTreeMap<u64, Option<(Planned, Observations)>>,
    kept: Vec<Kept>,
    /// The number of runs that have shown each behaviour.
    counts: HashMap<Behaviour, u32>,
    aims: Aims,
    novelty: Novelty,
}

impl<'a> Explorer<'a> {
    /// Without feedback, each fresh history is a parent, and derived ones only have a further aimed failure.
    #[must_use]
    pub fn new(generator: &'a Generator, has_feedback: bool) -> Self {
        Self {
            generator,
            has_feedback,
            planned: 0,
            learned: 0,
            ended: BTreeMap::new(),
            kept: Vec::new(),
            counts: HashMap::new(),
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
            behaviours: self.counts.len(),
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
        let (first, mut new) = (history.first_step(), Vec::new());
        for (behaviour, steps) in seen.behaviours {
            if let Some(count) = self.counts.get_mut(&behaviour) {
                *count = count.saturating_add(1);
            } else if self.counts.len() < MAX_BEHAVIOURS {
                self.counts.insert(behaviour, 1);
                new.push((behaviour, steps.saturating_sub(first).min(history.len())));
            }
        }
        if !new.is_empty() {
            self.novelty.runs += 1;
            self.novelty.last = Some(run);
        }
        let is_wanted = if self.has_feedback {
            !new.is_empty()
        } else {
            parent.is_none()
        };
        if !(is_wanted && self.generator.is_repeatable() && history.has_plain_steps()) {
            return;
        }
        let mut points = seen.points;
        points.retain(|point| (first..=first + history.len()).contains(&point.steps));
        points.iter_mut().for_each(|point| point.steps -= first);
        let parent = Parent { history, points };
        self.kept.push(Kept {
            run,
            parent,
            new,
            children: 0,
        });
        if self.kept.len() > MAX_PARENTS {
            let weights = self.weights().into_iter();
            let worst = weights.min_by(|one, other| one.1.total_cmp(&other.1));
            self.kept.remove(worst.map_or(0, |(at, _)| at));
        }
    }

    fn rarity(&self, behaviour: Behaviour) -> f64 {
        1.0 / f64::from(self.counts[&behaviour])
    }

    /// How promising each parent is, by its position.
    fn weights(&self) -> Vec<(usize, f64)> {
        let weight = |kept: &Kept| {
            let rarity = kept
                .new
                .iter()
                .map(|(behaviour, _)| self.rarity(*behaviour));
            let promise = if self.has_feedback {
                rarity.sum::<f64>().sqrt()
            } else {
                1.0
            };
            promise / f64::from(1 + kept.children)
        };
        self.kept.iter().map(weight).enumerate().collect()
    }

    fn derive(&mut self, random: &mut RandomSteps<'_>) -> Option<(u64, History)> {
        let at = weighted(&mut random.rng, &self.weights())?;
        self.kept[at].children += 1;
        let kept = &self.kept[at];
        // The change comes where the parent has reached something rare.
        let rare = kept
            .new
            .iter()
            .map(|(behaviour, steps)| (*steps, self.rarity(*behaviour)));
        let steps = if self.has_feedback {
            weighted(&mut random.rng, &Vec::from_iter(rare))?
        } else {
            0
        };
        let history = if self.has_feedback && random.rng.chance(40) {
            continued(self.generator, &kept.parent.history, steps, random)
        } else {
            self.aims
                .history(self.generator, &kept.parent, steps, random)?
        };
        Some((kept.run, history))
    }
}
