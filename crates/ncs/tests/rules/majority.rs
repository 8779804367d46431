//! Which of corosync's quorate rings count.

use quorate_ncs::{Code, Effect, Electorate, Input, Tie};

use crate::{Alone, DEVICE, FIRST, call, callback, quorate_ring, registered};

const HANDLE: u32 = 7;

fn member_of(nodes: &[u32], tie: Tie) -> Alone {
    let mut alone = Alone::in_ring(nodes);
    alone.reconfigure(|electorate| electorate.tie = tie);
    alone.feed(Input::Register { handle: HANDLE });
    alone.done();
    alone
}

fn eviction(epoch: u32) -> [Effect; 2] {
    [callback(HANDLE, epoch, 0, 0, 0), Effect::Leave]
}

#[test]
fn quorate_ring_counts_only_with_majority_or_won_tie() {
    let device_without_say = Tie::Device { needs_vote: false };
    for (tie, nodes, stays) in [
        (Tie::Nobody, &[1, 2, 3][..], true),
        (Tie::Nobody, &[1, 2], false),
        (Tie::Node(2), &[1, 2], true),
        (Tie::Node(2), &[1, 3], false),
        (Tie::Node(1), &[1], false),
        (DEVICE, &[1, 3], true),
        (DEVICE, &[1], false),
        (device_without_say, &[1, 3], false),
    ] {
        let mut alone = member_of(&[1, 2, 3, 4], tie);
        alone.ring(8, nodes);
        assert_eq!(!alone.machine.is_lost(), stays, "{tie:?} {nodes:?}");
    }
}

#[test]
fn minority_is_evicted_before_its_survey() {
    let mut alone = member_of(&[1, 2, 3], Tie::Nobody);
    alone.feed(quorate_ring(8, &[1]));
    assert_eq!(alone.done(), eviction(FIRST));
}

#[test]
fn registration_in_minority_is_refused() {
    let mut alone = Alone::in_ring(&[1]);
    alone.reconfigure(|electorate| *electorate = Electorate::of(1..=3, Tie::Nobody));
    alone.done();
    alone.feed(Input::Register { handle: HANDLE });
    assert_eq!(alone.done(), [registered(HANDLE, Code::NotMember)]);
}

#[test]
fn reload_that_makes_the_ring_a_minority_evicts() {
    let mut alone = member_of(&[1, 2], Tie::Nobody);
    alone.reconfigure(|electorate| *electorate = Electorate::of(1..=3, Tie::Nobody));
    assert_eq!(alone.done(), []);
    alone.reconfigure(|electorate| *electorate = Electorate::of(1..=4, Tie::Nobody));
    assert_eq!(alone.done(), eviction(FIRST));
}

#[test]
fn ring_after_unread_reload_is_judged_by_the_new_votes() {
    for (listed, stays) in [(1..=3, true), (1..=4, false)] {
        let mut alone = member_of(&[1, 2, 3, 4, 5], Tie::Nobody);
        alone.survey.electorate = Electorate::of(listed, Tie::Nobody);
        alone.feed(Input::Reconfigured);
        alone.ring(8, &[1, 2]);
        assert_eq!(!alone.machine.is_lost(), stays);
    }
}

#[test]
fn unsurveyed_minority_after_a_reload_evicts() {
    let mut alone = member_of(&[1, 2, 3], Tie::Nobody);
    alone.feed(Input::Reconfigured);
    alone.feed(Input::Ring {
        ring: 8,
        nodes: &[1],
    });
    alone.feed(quorate_ring(8, &[1]));
    alone.ring(12, &[1, 2, 3]);
    assert_eq!(alone.done(), eviction(FIRST));
}

#[test]
fn override_lets_a_minority_count_until_it_ends() {
    let mut alone = member_of(&[1, 2, 3], Tie::Nobody);
    alone.reconfigure(|electorate| electorate.is_overridden = true);
    alone.ring(8, &[1]);
    alone.feed(Input::Lock(call(HANDLE, 1, b"key")));
    assert!(
        alone
            .done()
            .contains(&crate::completed(1, Code::Success, 0))
    );
    alone.reconfigure(|electorate| electorate.is_overridden = false);
    assert_eq!(alone.done(), eviction(FIRST + 2));
}
