//! Which side continues when nodes meet again, and what becomes of the other side's locks.

use quorate_ncs::{Code, Input, Reason};

use crate::group::{Group, Kind, on};
use crate::{FIRST, ME, OTHER, callback, completed};

/// Two nodes lose each other and merge in ring 12, and both can prove that no other quorum existed.
/// `meanwhile` happens on node 2. Returns the node that continues.
fn winner(mut group: Group, meanwhile: &[Input<'_>]) -> u32 {
    for input in meanwhile {
        group.feed(OTHER, *input);
    }
    for (process, left) in [(ME, &[2]), (OTHER, &[1])] {
        group.feed(process, Input::NodeList { ring: 12, left });
    }
    group.ring(12, &[1, 2]);
    group.deliver_all();
    assert_ne!(group.is_member(ME), group.is_member(OTHER));
    if group.is_member(ME) { 1 } else { 2 }
}

#[test]
fn of_equal_sides_the_lowest_node_continues() {
    assert_eq!(winner(Group::new(&[1, 2], [ME, OTHER]), &[]), 1);
}

#[test]
fn side_with_more_locks_continues() {
    let mut group = Group::new(&[1, 2], [ME, OTHER]);
    for (holder, lock) in [(ME, 1), (OTHER, 2), (OTHER, 3)] {
        group.lock(holder, lock);
    }
    assert_eq!(winner(group, &[]), 2);
}

#[test]
fn side_that_was_not_frozen_continues() {
    let alone = Input::Ring {
        ring: 8,
        nodes: &[2],
    };
    assert_eq!(winner(Group::new(&[1, 2], [ME, OTHER]), &[alone]), 2);
}

#[test]
fn verdict_is_sent_once() {
    let mut group = Group::new(&[1, 2, 3], [ME]);
    group.ring(8, &[1, 2]);
    group.lock(ME, 1);
    assert_eq!(group.sent(ME, Kind::Verdict), 1);
}

#[test]
fn node_whose_return_cpg_has_missed_loses_its_locks() {
    let mut group = Group::new(&[1, 2, 3], [ME, OTHER]);
    group.lock(OTHER, 1);
    group.lock(ME, 1);
    group.stopped = Some(OTHER);
    group.feed(
        ME,
        Input::NodeList {
            ring: 12,
            left: &[2],
        },
    );
    group.ring(12, &[1, 2, 3]);
    group.deliver_all();
    assert!(group.has_done(ME, completed(1, Code::Success, 0)));
}

/// Before corosync 3.1, the quorum service does not list the nodes that have left.
#[test]
fn node_whose_return_only_cpg_reports_has_failed() {
    let returning = [OTHER, on(2, 21)];
    let mut group = Group::new(&[1, 2, 3], [ME].into_iter().chain(returning));
    group.machines.retain(|process, _| *process == ME);
    group.change(&returning.map(|it| (it, Reason::NodeDown)), &[]);
    group.ring(9, &[1, 2, 3]);
    group.deliver_all();
    assert!(group.has_done(ME, callback(7, FIRST + 2, 0b111, 0b010, 0b100)));
}
