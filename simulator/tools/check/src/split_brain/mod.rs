//! Finds the settings that let two sides of a split have quorum for good.
//!
//! The table of failures splits a healthy cluster once. But most of these settings need a past, such
//! as an earlier split or a restart. So for each *suspect* setting that is in effect, this module
//! simulates short histories until one ends with two quorate sides *because of* that setting. Only
//! then does the setting get advice, and the advice carries that history.

mod suspects;

use std::collections::BTreeSet;
use std::ops::Range;

use quorate_conf::{Advice, ClusterConfig, SplitHistory};
use quorate_engine::NodeId;
use quorate_scenario::Operation;

use crate::failures::{Baseline, histories};
use crate::scenarios;
use suspects::Suspect;

/// A history that is found with the first of these seeds is repeated with the others, and with
/// random timing. They are so many that none of [`MOST_HITS`] races is likely to pass them all.
const SEEDS: Range<u64> = 1..17;

/// How many histories that show a split brain are compared, to find one that is no race.
const MOST_HITS: usize = 40;

/// Returns advice on each setting of `config` that is shown to cause a split brain.
pub(crate) fn advice(config: &ClusterConfig) -> Vec<Advice> {
    let Ok(first) = Baseline::start_whole(config, SEEDS.start) else {
        return Vec::new();
    };
    let suspects = suspects::find(config, &first);
    if suspects.is_empty() {
        return Vec::new();
    }
    let further = SEEDS
        .skip(1)
        .flat_map(|seed| Baseline::start_whole(config, seed));
    let mut baselines = Vec::from_iter(std::iter::once(first).chain(further));
    for baseline in &mut baselines[1..] {
        baseline.cluster.set_ring_races(true);
    }
    let blamed = suspects.iter().filter_map(|&suspect| {
        let history = incriminate(config, &baselines, suspect, &suspects)?;
        let advice = suspect.advice(config, |fixed| !has_split_brain(fixed));
        Some(Advice {
            history: Some(history),
            ..advice.splitting()
        })
    });
    blamed.collect()
}

/// Returns the keys that [`advice`] blames.
pub(crate) fn keys(config: &ClusterConfig) -> BTreeSet<String> {
    advice(config)
        .into_iter()
        .map(|advice| advice.key)
        .collect()
}

fn has_split_brain(config: &ClusterConfig) -> bool {
    Baseline::start_whole(config, SEEDS.start).is_ok_and(|baseline| {
        let mut all = histories::candidates(&baseline);
        all.any(|history| shows(&baseline, &history))
    })
}

/// Returns a history that shows a split brain, and needs `suspect` for that. If each such history
/// depends on the order of messages, returns the one that has passed most seeds.
///
/// Another suspect may cause the same split brain. So it is enough that the history needs this one
/// once the others are removed.
fn incriminate(
    config: &ClusterConfig,
    baselines: &[Baseline<'_>],
    suspect: Suspect,
    all: &[Suspect],
) -> Option<SplitHistory> {
    let but = |kept: fn(Suspect, Suspect) -> bool| {
        let kept = all.iter().copied().filter(|other| kept(*other, suspect));
        with_only(config, &Vec::from_iter(kept), all)
    };
    let variants = [
        but(|other, it| other != it),
        but(|other, it| other == it),
        but(|_, _| false),
    ];
    let start = |config| Baseline::start_whole(config, SEEDS.start).ok();
    let [without_it, with_it_alone, without_any] = variants
        .each_ref()
        .map(|config| config.as_ref().and_then(start));

    let mut best = None;
    let mut most_often = 0;
    let mut hits = 0;
    for history in histories::candidates(&baselines[0]) {
        let sides = baselines[0].quorate_sides(&history);
        // A file that corosync refuses has no split brain.
        let splits =
            |variant: &Option<Baseline<'_>>| variant.as_ref().is_some_and(|it| shows(it, &history));
        if sides.len() < 2
            || (splits(&without_it) && (!splits(&with_it_alone) || splits(&without_any)))
        {
            continue;
        }
        let (repeats, sides) = repeat(&history, sides, baselines);
        if repeats > most_often {
            most_often = repeats;
            best = Some((history, sides));
        }
        hits += 1;
        if most_often == baselines.len() || hits == MOST_HITS {
            break;
        }
    }
    best.map(|(history, quorate)| SplitHistory {
        text: describe(&history),
        steps: history.iter().map(Operation::to_string).collect(),
        is_race: most_often < baselines.len()
            || !shows(&baselines[0], &with_slow_restarts(&history)),
        quorate,
        setup: scenarios::setup(&baselines[0].setup, config.nodes().len()),
    })
}

/// Plays a history on one baseline after another, while two of its `sides` have a node that has
/// always ended with quorum. Returns the number of those baselines, and those nodes.
fn repeat(
    history: &[Operation],
    mut sides: Vec<Vec<u32>>,
    baselines: &[Baseline<'_>],
) -> (usize, Vec<Vec<u32>>) {
    for (repeats, baseline) in baselines.iter().enumerate() {
        let quorate = baseline.quorate_sides(history).concat();
        let mut common = sides.clone();
        for side in &mut common {
            side.retain(|node| quorate.contains(node));
        }
        common.retain(|side| !side.is_empty());
        if common.len() < 2 {
            return (repeats, sides);
        }
        sides = common;
    }
    (baselines.len(), sides)
}

/// A simulated node restarts at once. A real one may return only after the others have dropped it.
fn with_slow_restarts(history: &[Operation]) -> Vec<Operation> {
    let steps = history.iter().flat_map(|operation| match operation {
        Operation::Restart(nodes) => {
            vec![Operation::Kill(nodes.clone()), Operation::Up(nodes.clone())]
        }
        other => vec![other.clone()],
    });
    steps.collect()
}

fn shows(baseline: &Baseline<'_>, history: &[Operation]) -> bool {
    baseline.quorate_sides(history).len() > 1
}

/// Returns `config` without the suspects that are not `kept`.
fn with_only(config: &ClusterConfig, kept: &[Suspect], all: &[Suspect]) -> Option<ClusterConfig> {
    let mut removal = Advice::default();
    // Corosync ignores these two beside other suspects, whose removal would bring them into effect.
    let dormant = [Suspect::TwoNode, Suspect::LowExpectedVotes(0)];
    for suspect in all.iter().chain(&dormant) {
        if !kept.iter().any(|it| it.setting() == suspect.setting()) {
            removal = removal.removes(suspect.setting());
        }
    }
    config.fixed(&removal).ok()
}

/// Puts a history into words, such as `split 1 | 2-4, then restart 2-4`.
fn describe(history: &[Operation]) -> String {
    let steps = history.iter().map(|operation| match operation {
        Operation::Partition(sides) => {
            let sides = Vec::from_iter(sides.iter().map(|side| ranges(side)));
            format!("split {}", sides.join(" | "))
        }
        Operation::Restart(nodes) => format!("restart {}", ranges(nodes)),
        Operation::Leave(nodes) => format!("stop {}", ranges(nodes)),
        Operation::Up(nodes) => format!("start {}", ranges(nodes)),
        other => other.to_string(),
    });
    Vec::from_iter(steps).join(", then ")
}

fn ranges(nodes: &[NodeId]) -> String {
    let runs = nodes.chunk_by(|node, next| node.0.checked_add(1) == Some(next.0));
    let words = runs.map(|run| match run {
        [NodeId::QDEVICE] => "qnetd".to_owned(),
        [first, _, .., last] => format!("{first}-{last}"),
        _ => Vec::from_iter(run.iter().map(NodeId::to_string)).join(" "),
    });
    Vec::from_iter(words).join(" ")
}
