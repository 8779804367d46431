//! While a process of release 0.1.0 is in the group, all follow that release's rules.

use quorate_ncs::{Address, Config, Input, Machine, Reason, Votes, marked_instance};

use crate::group::{Group, Kind, on};
use crate::{Alone, FIRST, ME, OTHER, callback, quorate_ring};

/// Its number shows the release. A machine with this address follows the same rules.
pub(crate) const OLD: Address = Address { node: 1, pid: 11 };

/// The instance of a process that does not know the votes.
const UNMARKED: u64 = 1;

const ALL: &[u32] = &[1, 2, 3];

/// The epoch after a jump in ring 12.
const JUMPED: u32 = 3 * FIRST;

fn votes() -> Votes {
    let nodes = [(1, 1), (2, 1), (3, 1)].into();
    Votes { nodes, expected: 3 }
}

/// The only member of three nodes, beside an old process that is joining.
fn beside_old(instance: u64) -> Alone {
    let mut alone = Alone::with_instance(instance, ALL);
    alone.feed(Input::Register { handle: 7 });
    alone.feed(Input::Votes(&votes()));
    alone.change(&[ME, OLD], &[], &[(OLD, Reason::Join)]);
    alone.done();
    alone
}

fn epoch(alone: &Alone) -> Option<u32> {
    alone.machine.view(7).ok().map(|view| view.epoch)
}

#[test]
fn without_votes_the_epoch_jumps_if_a_ring_fits_between() {
    for (ring, expected) in [(11, FIRST + 1), (12, JUMPED)] {
        let mut alone = beside_old(UNMARKED);
        alone.feed(Input::NodeList {
            ring,
            joined: &[],
            left: &[3],
        });
        alone.ring(ring, &[1, 2]);
        assert_eq!(epoch(&alone), Some(expected), "ring {ring}");
    }
}

#[test]
fn with_votes_the_epoch_jumps_unless_a_majority_has_stayed() {
    let reported_by_cpg = &[(OTHER, Reason::NodeDown)][..];
    for (joined, down, expected) in [
        (&[][..], &[][..], FIRST + 1),
        (&[2], &[], JUMPED),
        (&[2], reported_by_cpg, JUMPED),
    ] {
        let mut alone = beside_old(marked_instance(1));
        alone.change(&[ME, OLD], down, &[]);
        alone.feed(Input::NodeList {
            ring: 12,
            joined,
            left: &[3],
        });
        alone.ring(12, &[1, 2]);
        assert_eq!(epoch(&alone), Some(expected), "{joined:?} {down:?}");
    }
}

#[test]
fn ring_without_quorum_result_must_contain_the_next_one() {
    for (broken, next, continues) in [(ALL, &[1, 2][..], true), (&[1, 2], ALL, false)] {
        let mut alone = beside_old(UNMARKED);
        alone.feed(Input::Ring {
            ring: 8,
            nodes: broken,
        });
        alone.ring(12, next);
        assert_eq!(epoch(&alone).is_some(), continues, "{broken:?}");
    }
}

#[test]
fn ring_keeps_old_rules_when_old_process_leaves_before_its_result() {
    let mut alone = beside_old(UNMARKED);
    alone.feed(Input::Ring {
        ring: 12,
        nodes: &[1, 2],
    });
    alone.change(&[ME], &[(OLD, Reason::Leave)], &[]);
    alone.feed(quorate_ring(12, &[1, 2]));
    assert_eq!(epoch(&alone), Some(JUMPED));
}

#[test]
fn old_process_counts_only_once_its_ring_is_known() {
    let mut alone = Alone::in_ring(ALL);
    alone.feed(Input::Register { handle: 7 });
    alone.feed(Input::Ring {
        ring: 8,
        nodes: &[1, 2],
    });
    alone.feed(quorate_ring(8, &[1, 2]));
    alone.change(&[ME, OLD], &[], &[(OLD, Reason::NodeUp)]);
    assert_eq!(epoch(&alone), Some(FIRST));
}

#[test]
fn joins_under_old_rules_are_not_taken_for_hidden_ones() {
    let mut alone = beside_old(UNMARKED);
    alone.survey.joins.extend([(2, 2), (3, 2)]);
    alone.feed(Input::Ring {
        ring: 8,
        nodes: ALL,
    });
    alone.feed(quorate_ring(8, ALL));
    alone.change(&[ME], &[(OLD, Reason::Leave)], &[]);
    alone.ring(20, ALL);
    assert_eq!(epoch(&alone), Some(FIRST));
}

#[test]
fn void_verdict_is_repeated_when_old_process_leaves() {
    let mut group = Group::new(ALL, [ME]);
    group.merge(8, &[1, 2, 3, 4], on(4, 40));
    group.join(OLD);
    group.deliver_next(Kind::Verdict);
    group.remove(OLD, Reason::Leave);
    assert_eq!(group.sent(ME, Kind::Verdict), 2);
    group.deliver_all();
    assert!(group.has_done(ME, callback(7, FIRST + 1, 0b1111, 0, 0b100)));
}

/// The group's state loses the votes whenever a process that does not know them passes it on.
#[test]
fn votes_are_sent_after_each_table_from_an_unmarked_process() {
    let mut group = Group::new(ALL, []);
    let (process, instance) = (OLD, UNMARKED);
    group
        .machines
        .insert(OLD, Machine::new(Config { process, instance }));
    for process in [OLD, ME] {
        group.join(process);
        group.feed(process, Input::Votes(&votes()));
        group.deliver_all();
    }
    group.join(OTHER);
    group.deliver_next(Kind::StateRequest);
    assert_eq!(group.sent(ME, Kind::Votes), 2);
}

/// These members are on the nodes 2 and 3, so `OLD` is the lowest process once it joins.
const HEAD: Address = Address { node: 2, pid: 21 };
const NEXT: Address = Address { node: 3, pid: 31 };

/// The ring of the last merge, and the lowest process of the branch that has won it.
fn branch(mut group: Group) -> (u64, Address) {
    group.deliver_all();
    group.machines[&NEXT].position().expect("a member").branch
}

#[test]
fn branch_that_wins_the_last_merge_wins_those_before() {
    let mut group = Group::new(&[2, 3], [HEAD, NEXT]);
    group.merge(8, ALL, OLD);
    group.deliver_next(Kind::StateRequest);
    group.merge(12, &[1, 2, 3, 4], on(4, 40));
    assert_eq!(branch(group), (12, HEAD));
}

#[test]
fn process_that_leaves_before_the_last_merge_is_not_its_head() {
    let mut group = Group::new(&[2, 3], [HEAD, NEXT]);
    group.merge(8, ALL, OLD);
    group.remove(HEAD, Reason::NodeDown);
    group.merge(12, &[1, 3, 4], on(4, 40));
    assert_eq!(branch(group), (12, NEXT));
}

#[test]
fn process_that_leaves_after_the_merge_is_still_its_head() {
    let mut group = Group::new(&[2, 3], [HEAD, NEXT]);
    group.merge(8, ALL, OLD);
    group.remove(HEAD, Reason::Leave);
    assert_eq!(branch(group), (8, HEAD));
}
