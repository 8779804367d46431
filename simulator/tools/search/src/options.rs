//! Defines the options that say how long a search runs, and on how many jobs.

use std::ffi::OsString;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use crate::histories::StepKind;
use crate::time_limit::TimeLimit;

/// The options of `quorate search` that say how histories run, as opposed to which steps they
/// contain.
#[derive(Clone, Debug)]
pub struct Options {
    /// The seed of the first run.
    pub seed: u64,
    /// The number of runs of all shards together, or `None` for no limit.
    pub runs: Option<u64>,
    /// The share of the runs that this process makes, according to `--shard`.
    pub shard: Shard,
    /// The limit of the search's real time, from `--duration`.
    pub time: Option<TimeLimit>,
    /// The number of parallel runs.
    pub jobs: usize,
    /// The real time without progress after which a run counts as hanging.
    pub timeout: Duration,
    pub is_real: bool,
    /// The kinds of steps that the user has asked for by name.
    pub named_kinds: Vec<StepKind>,
    /// Whether the user has named `disk_error`, so that there is no verdict unless one fails a call.
    pub needs_disk_error: bool,
    /// Whether a history that fails in the simulation is also tried on real daemons, as `--confirm`
    /// asks.
    pub confirms: bool,
    /// The options that `quorate run` needs to replay a find.
    pub replay_options: Vec<OsString>,
    /// Where to save the nodes' files of the run that fails.
    pub keep: Option<PathBuf>,
}

impl Options {
    #[must_use]
    pub fn explores(&self) -> bool {
        self.runs != Some(0)
    }

    /// Returns the limit of `--duration` if it must be divided between new histories and the work
    /// on finds (rerunning and shrinking them). Returns `None` if `--duration` is absent, or if
    /// `--runs 0` asks for no new histories.
    pub(crate) fn shared_time(&self) -> Option<TimeLimit> {
        if self.explores() { self.time } else { None }
    }

    /// Returns the number of runs that this shard makes, or `None` if the runs are unlimited.
    #[must_use]
    pub fn own_runs(&self) -> Option<u64> {
        self.runs.map(|runs| self.shard.share(runs))
    }
}

/// The part of a search's runs that one of several machines makes. With `--shard 3/20`, these are
/// runs 2, 22, 42 and so on.
#[derive(Clone, Copy, Debug)]
pub struct Shard {
    /// The number of this shard, counted from 0.
    index: u64,
    count: u64,
}

impl FromStr for Shard {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let numbers = text
            .split_once('/')
            .map(|(one, all)| (one.parse::<u32>(), all.parse()));
        match numbers {
            Some((Ok(one), Ok(all))) if (1..=all).contains(&one) => Ok(Self {
                index: u64::from(one) - 1,
                count: all.into(),
            }),
            _ => Err("expected a job from 1 and the number of jobs, as in 3/20"),
        }
    }
}

impl Shard {
    /// Returns how many of the whole search's runs this shard makes.
    fn share(self, runs: u64) -> u64 {
        runs.saturating_sub(self.index).div_ceil(self.count)
    }

    /// Converts the number of a run within this shard to its number in the whole search.
    pub(crate) fn number(self, run: u64) -> u64 {
        run.wrapping_mul(self.count).wrapping_add(self.index)
    }
}
