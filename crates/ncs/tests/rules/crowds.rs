//! Processes join: each costs one copy of the lock table, and 128 fill the group.

use quorate_ncs::{Address, Code, Config, Input, Machine, Reason};

use crate::group::{Group, Kind, on};
use crate::{LOCK_OF_OTHER, ME, QUEUE_LIMIT, quorate_ring, survey};

fn process(number: u32) -> Address {
    on(1, number)
}

/// The members are the processes from 0 on.
fn with_members(count: u32) -> Group {
    Group::new(&[1], (0..count).map(process))
}

fn tables(group: &Group) -> usize {
    let processes = group.machines.keys();
    processes.map(|it| group.sent(*it, Kind::Snapshot)).sum()
}

fn progress(group: &Group, number: u32) -> u32 {
    let progress = group.machines[&process(number)].transfer_progress();
    progress.expect("the process waits for the table")
}

#[test]
fn crowd_gets_one_table_each_while_members_leave() {
    let mut group = with_members(5);
    (10..30).for_each(|number| group.join(process(number)));
    for bystander in 1..5 {
        group.deliver_next(Kind::Snapshot);
        group.remove(process(bystander), Reason::Leave);
    }
    group.deliver_all();
    assert_eq!((group.count(Code::Success), tables(&group)), (20, 20));
}

#[test]
fn next_member_answers_when_the_sender_dies() {
    let mut group = with_members(2);
    (10..30).for_each(|number| group.join(process(number)));
    group.deliver_next(Kind::Snapshot);
    group.remove(process(0), Reason::Leave);
    group.deliver_all();
    assert_eq!(group.count(Code::Success), 20);
}

#[test]
fn process_that_joins_again_gets_the_table_again() {
    let mut group = with_members(2);
    group.remove(process(1), Reason::Leave);
    group.join(process(1));
    group.deliver_all();
    assert!(group.is_member(process(1)));
}

#[test]
fn request_that_is_not_delivered_yet_is_not_repeated() {
    let mut group = with_members(3);
    group.join(process(10));
    group.feed(process(10), Input::RetryTransfer);
    group.remove(process(2), Reason::Leave);
    group.deliver_all();
    assert_eq!(group.sent(process(10), Kind::StateRequest), 1);
    assert!(group.is_member(process(10)));
}

#[test]
fn process_is_joining_until_its_last_request_is_delivered() {
    let mut group = with_members(2);
    group.join(process(10));
    group.deliver_next(Kind::JoinAnnounce);
    group.feed(process(10), Input::RetryTransfer);
    group.deliver_next(Kind::Snapshot);
    group.remove(process(0), Reason::Leave);
    assert_eq!(group.sent(process(10), Kind::Ready), 0);
    assert_eq!(group.sent(process(10), Kind::JoinAnnounce), 2);
    group.deliver_all();
    assert!(group.is_member(process(10)));
}

#[test]
fn tables_for_earlier_requests_are_progress() {
    let mut group = with_members(2);
    (10..=15).for_each(|number| group.join(process(number)));
    group.deliver_next(Kind::Snapshot);
    for _ in 11..14 {
        let before = progress(&group, 14);
        group.deliver_next(Kind::Snapshot);
        assert_ne!(progress(&group, 14), before);
    }
}

#[test]
fn part_of_a_large_table_is_progress() {
    let mut group = with_members(1);
    (0..2000).for_each(|request| group.lock(process(0), request));
    group.join(process(10));
    group.deliver_next(Kind::JoinAnnounce);
    let before = progress(&group, 10);
    group.deliver_next(Kind::Snapshot);
    assert_ne!(progress(&group, 10), before);
}

#[test]
fn tables_for_later_requests_do_not_hide_a_stopped_member() {
    let mut group = with_members(2);
    group.stopped = Some(process(0));
    group.join(process(11));
    group.join(process(10));
    group.deliver_all();
    let before = progress(&group, 10);
    group.feed(process(11), Input::RetryTransfer);
    group.deliver_all();
    assert_eq!(group.count(Code::Success), 1);
    assert_eq!(progress(&group, 10), before);
}

#[test]
fn processes_beyond_128_leave_and_evict_nobody() {
    let mut group = with_members(126);
    (200..205).for_each(|number| group.join(process(number)));
    assert_eq!(group.count(Code::NoResources), 3, "before any message");
    group.deliver_all();
    assert_eq!(group.count(Code::Success), 2);
    let remaining = group.machines.values().filter(|it| !it.is_lost());
    assert_eq!(remaining.count(), 128);
}

#[test]
fn process_sends_and_queues_nothing_before_it_is_in_the_group() {
    let (process, instance) = (ME, 1);
    let mut machine = Machine::new(Config { process, instance });
    let (ring, nodes) = (4, &[1, 2]);
    let survey = &survey(ring, nodes);
    let reports = [
        Input::Ring { ring, nodes },
        quorate_ring(ring, nodes),
        Input::Survey(survey),
    ];
    for input in reports
        .into_iter()
        .chain(vec![LOCK_OF_OTHER; QUEUE_LIMIT + 1])
    {
        assert_eq!(machine.handle(input), []);
    }
}
