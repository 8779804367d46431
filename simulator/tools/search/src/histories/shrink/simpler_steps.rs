//! Proposes simpler replacements for steps while a history is being shrunk.

use std::time::Duration;

use quorate_scenario::{EventTrigger, Operation, Step, Trigger, Votes, When};

use crate::histories::faults;
use crate::histories::state::victims;

/// Returns simpler replacements for a step: first with a simpler timing, then with a simpler
/// operation. With `may_kill`, a clean stop, pause or restart of corosync may become `kill`.
pub(super) fn simpler(step: &Step, may_kill: bool) -> Vec<Step> {
    let timed = simpler_times(&step.when).into_iter();
    let timed = timed.map(|when| Step {
        when,
        ..step.clone()
    });
    let operations = step
        .operation
        .iter()
        .flat_map(|operation| simpler_operations(operation, may_kill));
    let operations = operations.map(|operation| Step {
        operation: Some(operation),
        ..step.clone()
    });
    timed.chain(operations).collect()
}

/// Returns single steps that may replace two steps, by extending either step's operation to the
/// nodes of the other step. For example, `kill = 1` and `pause = 2` give a kill of both nodes and a
/// pause of both, each with the timing of `first`.
pub(super) fn merged(first: &Step, second: &Step) -> Vec<Step> {
    let extend = |operation: &Option<Operation>, other: &Option<Operation>| {
        let (mut operation, other) = (operation.clone()?, other.as_ref()?);
        let more = victims(other);
        // A partition is extended by making the other step's nodes a group of their own.
        if let Operation::Partition(groups) = &mut operation {
            groups
                .iter_mut()
                .for_each(|group| group.retain(|node| !more.contains(node)));
            groups.push(more);
            groups.retain(|group| !group.is_empty());
            groups.sort();
            return (groups.len() > 1).then_some(operation);
        }
        let nodes = operation.nodes_mut()?;
        nodes.extend(more);
        nodes.sort_unstable();
        nodes.dedup();
        Some(operation)
    };
    let operations = [
        extend(&first.operation, &second.operation),
        extend(&second.operation, &first.operation),
    ];
    let operations = operations.into_iter().filter(Option::is_some);
    operations
        .map(|operation| Step {
            operation,
            ..first.clone()
        })
        .collect()
}

/// Returns simpler timings for a step: waiting for an idle cluster, a short fixed delay, or an
/// earlier call or event.
fn simpler_times(when: &When) -> Vec<When> {
    let waits = [1, 100, 1000].map(Duration::from_millis);
    let earlier = |nth: u64| {
        [1, nth / 2, nth - 1]
            .into_iter()
            .filter(move |other| (1..nth).contains(other))
    };
    let by_clock = |or_after| [waits[0]].into_iter().chain(or_after).map(When::After);
    let mut all = vec![When::Idle];
    match when {
        // These timings get no replacement, not even the wait for an idle cluster.
        When::Idle | When::At(_) => all.clear(),
        When::After(wait) => all.extend(
            waits
                .into_iter()
                .filter(|short| short < wait)
                .map(When::After),
        ),
        // Also try the step's timeout as a fixed delay: the awaited call or event may never have
        // come.
        When::Call(call) => {
            all.extend(by_clock(call.or_after));
            all.extend(earlier(call.nth).map(|nth| {
                When::Call(Trigger {
                    nth,
                    ..call.clone()
                })
            }));
        }
        When::Event(event) => {
            all.extend(by_clock(event.or_after));
            all.extend(earlier(event.nth).map(|nth| {
                When::Event(EventTrigger {
                    nth,
                    ..event.clone()
                })
            }));
            let delay = Duration::ZERO;
            all.extend((event.delay > delay).then(|| {
                When::Event(EventTrigger {
                    delay,
                    ..event.clone()
                })
            }));
        }
    }
    all
}

/// Returns simpler replacements for an operation, such as the same operation on fewer nodes.
fn simpler_operations(operation: &Operation, may_kill: bool) -> Vec<Operation> {
    let mut all = Vec::new();
    match operation {
        Operation::Leave(nodes) | Operation::Pause(nodes) | Operation::Restart(nodes)
            if may_kill =>
        {
            all.push(Operation::Kill(nodes.clone()));
        }
        Operation::Partition(groups) => {
            // Merge all groups but the first, merge one group into the first, or move one node into
            // the first group.
            if groups.len() > 2 {
                let mut rest = groups[1..].concat();
                rest.sort_unstable();
                all.push(Operation::Partition(vec![groups[0].clone(), rest]));
                for at in 1..groups.len() {
                    let mut fewer = groups.clone();
                    let group = fewer.remove(at);
                    fewer[0].extend(group);
                    fewer[0].sort_unstable();
                    all.push(Operation::Partition(fewer));
                }
            }
            for (at, group) in groups.iter().enumerate().skip(1) {
                for (place, node) in group.iter().enumerate().filter(|_| group.len() > 1) {
                    let mut moved = groups.clone();
                    moved[at].remove(place);
                    moved[0].push(*node);
                    moved[0].sort_unstable();
                    all.push(Operation::Partition(moved));
                }
            }
        }
        Operation::FaultOn(name) => {
            all.extend(faults::narrower(name).into_iter().map(Operation::FaultOn));
        }
        Operation::SetVotes(set) => {
            let fewer = [0, 1].into_iter().filter(|fewer| *fewer < set.votes);
            all.extend(fewer.map(|votes| Operation::SetVotes(Votes { votes, ..*set })));
            all.extend(
                set.on
                    .map(|_| Operation::SetVotes(Votes { on: None, ..*set })),
            );
        }
        _ => {}
    }
    // If the operation lists several nodes, leave out each node in turn.
    // The copy is needed only because `nodes_mut` borrows mutably.
    let count = operation.clone().nodes_mut().map_or(0, |nodes| nodes.len());
    for left_out in (0..count).filter(|_| count > 1) {
        let mut fewer = operation.clone();
        fewer.nodes_mut().map(|nodes| nodes.remove(left_out));
        all.push(fewer);
    }
    all
}
