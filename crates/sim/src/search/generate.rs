//! Generates random histories.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use quorate_engine::NodeId;

use super::history::{BaseScenario, History, step};
use super::state::State;
use crate::cluster::DaemonState;
use crate::fault::Function;
use crate::rng::Rng;
use crate::scenario::{ExpectedVotes, Operation, Votes, When};

/// A generator of random histories.
#[derive(Clone, Debug)]
pub struct Generator {
    base: Arc<BaseScenario>,
    kinds: Vec<StepKind>,
    steps: usize,
}

impl Generator {
    /// Adds up to `steps` steps of these kinds to a scenario. With administrative changes,
    /// violations of invariants are permitted by default: lower expected votes in one partition
    /// make two partitions quorate.
    #[must_use]
    pub fn new(mut base: BaseScenario, kinds: &[StepKind], steps: usize) -> Self {
        if kinds
            .iter()
            .any(|kind| matches!(kind, StepKind::SetVotes | StepKind::SetExpected))
        {
            base.allow_violations();
        }
        Generator {
            base: Arc::new(base),
            kinds: kinds.to_vec(),
            steps,
        }
    }

    /// The history without random steps.
    #[must_use]
    pub fn nothing(&self) -> History {
        History {
            base: Arc::clone(&self.base),
            seed: self.base.scenario().seed,
            steps: Vec::new(),
        }
    }

    /// The history of a seed, which is also the cluster's seed.
    #[must_use]
    pub fn history(&self, seed: u64) -> History {
        let mut random = RandomSteps(Rng::new(seed));
        let mut history = self.nothing();
        // TOML's integers are signed.
        history.seed = seed >> 1;
        let mut state = self.base.state();
        let steps = 1 + random.below(self.steps.max(1));
        // Some kinds of steps may not be possible.
        for _ in 0..100 * steps {
            if history.steps.len() == steps {
                break;
            }
            let operation = random.kind(&self.kinds);
            let operation = operation.and_then(|kind| random.operation(kind, &state));
            if let Some(operation) = operation {
                state.carry_out(&operation);
                history.steps.push(step(random.when(), operation));
            }
        }
        history.possible()
    }
}

struct RandomSteps(Rng);

impl RandomSteps {
    fn below(&mut self, limit: usize) -> usize {
        // `limit` is a `usize`.
        self.0.under(limit as u64) as usize
    }

    fn one<T: Copy>(&mut self, list: &[T]) -> Option<T> {
        let at = self.below(list.len());
        list.get(at).copied()
    }

    fn kind(&mut self, kinds: &[StepKind]) -> Option<StepKind> {
        let total = kinds.iter().map(|kind| kind.weight()).sum();
        let mut left = self.0.under(total);
        kinds.iter().copied().find(|kind| {
            let found = left < kind.weight();
            left = left.saturating_sub(kind.weight());
            found
        })
    }

    /// Mostly when the cluster is idle, otherwise during the effects of the previous step.
    fn when(&mut self) -> When {
        if self.below(5) < 3 {
            return When::Idle;
        }
        let digits = 1 + self.0.under(9);
        let unit = [1, 10, 100, 1000][self.below(4)];
        When::After(Duration::from_millis(digits * unit))
    }

    /// One of these nodes, sometimes several.
    fn some(&mut self, nodes: &[NodeId]) -> Option<Vec<NodeId>> {
        let first = self.one(nodes)?;
        let more = self.below(4) == 0;
        let mut chosen = vec![first];
        for &node in nodes.iter().filter(|node| **node != first) {
            if more && self.below(2) == 0 {
                chosen.push(node);
            }
        }
        chosen.sort_unstable();
        Some(chosen)
    }

    fn operation(&mut self, kind: StepKind, state: &State) -> Option<Operation> {
        let up = state.nodes_in(DaemonState::Up);
        Some(match kind {
            StepKind::Up => Operation::Up(self.some(&state.nodes_in(DaemonState::Down))?),
            StepKind::Kill => Operation::Kill(self.some(&up)?),
            StepKind::Leave => Operation::Leave(vec![self.one(&up)?]),
            StepKind::Restart => Operation::Restart(vec![self.one(&up)?]),
            StepKind::Pause => {
                let paused = state.nodes_in(DaemonState::Paused);
                match self.one(&paused) {
                    Some(node) if self.below(3) > 0 => Operation::Resume(vec![node]),
                    _ => Operation::Pause(vec![self.one(&up)?]),
                }
            }
            StepKind::Partition if self.below(2) == 0 => Operation::Heal,
            StepKind::Partition => self.partition(&state.all())?,
            StepKind::SetVotes => Operation::SetVotes(Votes {
                on: Some(self.one(&up)?),
                node: self.one(&up)?,
                votes: self.0.under(4) as u32,
            }),
            StepKind::SetExpected => Operation::SetExpected(ExpectedVotes {
                node: self.one(&up)?,
                votes: 1 + self.0.under(2 * state.all().len() as u64) as u32,
            }),
            StepKind::Fault => {
                let name = FAULTS[self.below(FAULTS.len())].0.to_owned();
                match state.faults.contains(&name) {
                    true => Operation::FaultOff(name),
                    false => Operation::FaultOn(name),
                }
            }
        })
    }

    fn partition(&mut self, all: &[NodeId]) -> Option<Operation> {
        let count = 2 + usize::from(self.below(4) == 0);
        let mut groups = vec![Vec::new(); count];
        for &node in all {
            let group = self.below(count);
            groups[group].push(node);
        }
        groups.retain(|group| !group.is_empty());
        groups.sort();
        (groups.len() > 1).then_some(Operation::Partition(groups))
    }
}

/// A kind of random steps.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StepKind {
    /// Starts nodes.
    Up,
    /// Kills nodes.
    Kill,
    /// Stops a node cleanly.
    Leave,
    /// Kills a node and starts it at once.
    Restart,
    /// Pauses or resumes nodes.
    Pause,
    /// Partitions or heals the network.
    Partition,
    /// Changes a node's votes.
    SetVotes,
    /// Changes expected votes.
    SetExpected,
    /// Switches a fault of a busy daemon on or off.
    Fault,
}

impl StepKind {
    /// All kinds.
    pub const ALL: [StepKind; 9] = [
        StepKind::Up,
        StepKind::Kill,
        StepKind::Leave,
        StepKind::Restart,
        StepKind::Pause,
        StepKind::Partition,
        StepKind::SetVotes,
        StepKind::SetExpected,
        StepKind::Fault,
    ];

    /// The kind with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.to_string() == name)
    }

    /// The name of the step in scenarios, and its relative frequency.
    const fn name_and_weight(self) -> (&'static str, u64) {
        match self {
            StepKind::Up => ("up", 5),
            StepKind::Kill => ("kill", 3),
            StepKind::Leave => ("leave", 1),
            StepKind::Restart => ("restart", 2),
            StepKind::Pause => ("pause", 2),
            StepKind::Partition => ("partition", 4),
            StepKind::SetVotes => ("set_votes", 1),
            StepKind::SetExpected => ("set_expected", 1),
            StepKind::Fault => ("fault", 2),
        }
    }

    pub(super) const fn weight(self) -> u64 {
        self.name_and_weight().1
    }
}

impl fmt::Display for StepKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name_and_weight().0)
    }
}

const TRY_AGAIN: &str = "error = \"CS_ERR_TRY_AGAIN\"";

/// Faults of a busy daemon: it returns CS_ERR_TRY_AGAIN while it starts or its ring synchronizes,
/// and replies and sends events late. Those named after a function apply to its calls.
const FAULTS: [(&str, &str); 8] = [
    ("votequorum_initialize", TRY_AGAIN),
    ("quorum_initialize", TRY_AGAIN),
    ("cpg_initialize", TRY_AGAIN),
    ("cmap_initialize", TRY_AGAIN),
    ("cpg_join", "error = \"CS_ERR_TRY_AGAIN\"\nnth = \"1-3\""),
    ("slow", "delay = \"50ms\""),
    ("very slow", "delay = \"5s\"\nnth = \"1-2\""),
    ("late events", "hold_events = true"),
];

/// The scenario's tables of the faults that are used.
pub(super) fn fault_tables(is_used: impl Fn(&str) -> bool) -> String {
    let used = FAULTS.iter().filter(|(name, _)| is_used(name));
    let tables = used.map(|(name, keys)| {
        let function = Function::named(name).map(|_| format!("function = \"{name}\"\n"));
        let function = function.unwrap_or_default();
        format!("[[fault]]\nname = \"{name}\"\non = false\n{function}{keys}\n")
    });
    tables.collect::<Vec<_>>().join("\n")
}
