//! Looks for two quorate sides by random splits, stops and restarts.

use quorate_engine::NodeId;
use quorate_random::Rng;
use quorate_scenario::Operation;

use super::baseline::{Baseline, ids, nodes_by_part, operate};
use super::histories::History;

const STEPS: usize = 16;

/// Returns a history that ends with two quorate sides and has no needless step, if this seed leads
/// to one.
pub(super) fn find(baseline: &Baseline<'_>, seed: u64) -> Option<History> {
    let mut random = Rng::new(seed);
    let mut cluster = baseline.cluster.clone();
    let mut history = Vec::new();
    let mut stopped = Vec::new();
    while history.len() < STEPS {
        let operation = draw(baseline, &mut stopped, &mut random);
        operate(&mut cluster, std::slice::from_ref(&operation)).ok()?;
        history.push(operation);
        if nodes_by_part(&cluster, true).len() > 1 {
            return Some(shrink(baseline, history));
        }
    }
    None
}

fn draw(baseline: &Baseline<'_>, stopped: &mut Vec<u32>, random: &mut Rng) -> Operation {
    let running = baseline.rest(stopped);
    let one = random.pick(&running);
    match random.below(8_u32) {
        0 if running.len() > 2 => {
            stopped.push(one);
            Operation::Leave(vec![NodeId(one)])
        }
        1 | 2 if !stopped.is_empty() => Operation::Up(ids(&std::mem::take(stopped))),
        1..=3 => {
            let some = running
                .into_iter()
                .filter(|node| *node == one || random.one_in(3));
            Operation::Restart(some.map(NodeId).collect())
        }
        _ => {
            let mut sides = vec![Vec::new(); random.pick(&[2, 2, 3])];
            for node in baseline.rest(&[]) {
                let side = random.below(sides.len());
                sides[side].push(node);
            }
            sides.retain(|side| !side.is_empty());
            baseline.split_into(&Vec::from_iter(sides.iter().map(Vec::as_slice)))
        }
    }
}

fn shrink(baseline: &Baseline<'_>, mut history: History) -> History {
    // Without its stop, the start of a node is impossible. So two steps may have to go together.
    let mut first = 0;
    while first < history.len() {
        let without = |second: usize| {
            let mut shorter = history.clone();
            shorter.remove(second);
            if second != first {
                shorter.remove(first);
            }
            shorter
        };
        let mut attempts = (first..history.len()).map(without);
        match attempts.find(|shorter| baseline.quorate_sides(shorter).len() > 1) {
            Some(shorter) => history = shorter,
            None => first += 1,
        }
    }
    history
}
