//! What a lone node of two does until the other node is known to be down.

use quorate_ncs::{Code, Effect, Input, Standing};

use crate::{Alone, FIRST, PAIR, QUEUE_LIMIT, call, callback, completed, registered};

const HANDLE: u32 = 7;

/// The holder of the lock `held`, whose node has just become alone in ring 8.
fn split() -> Alone {
    let mut alone = Alone::in_ring(&[1, 2]);
    alone.reconfigure(|electorate| electorate.tie = PAIR);
    alone.feed(Input::Register { handle: HANDLE });
    alone.feed(Input::Lock(call(HANDLE, 1, b"held")));
    alone.done();
    alone.ring(8, &[1]);
    alone
}

fn answer(alone: &mut Alone, standing: Standing) -> Vec<Effect> {
    alone.feed(Input::Standing { ring: 8, standing });
    alone.done()
}

fn heal(alone: &mut Alone) -> Vec<Effect> {
    alone.survey.joins.insert(2, 2);
    alone.ring(12, &[1, 2]);
    alone.done()
}

fn eviction() -> [Effect; 2] {
    [callback(HANDLE, FIRST, 0, 0, 0), Effect::Leave]
}

#[test]
fn lock_is_granted_only_after_confirmation() {
    let mut alone = split();
    alone.feed(Input::Lock(call(HANDLE, 2, b"free")));
    assert_eq!(alone.done(), []);
    let queued = Effect::Queued { request: 2 };
    assert_eq!(answer(&mut alone, Standing::Undecided), [queued]);
    assert_eq!(answer(&mut alone, Standing::Undecided), []);
    let failover = [
        callback(HANDLE, FIRST + 1, 0b01, 0b10, 0b01),
        completed(2, Code::Success, 0),
    ];
    assert_eq!(answer(&mut alone, Standing::Confirmed), failover);
    assert_eq!(alone.machine.due_standing(), None);
}

#[test]
fn node_that_cannot_ask_is_evicted() {
    let mut alone = split();
    answer(&mut alone, Standing::Undecided);
    assert_eq!(answer(&mut alone, Standing::Out), eviction());
}

#[test]
fn only_lock_waits_for_fencing() {
    let mut alone = split();
    alone.feed(Input::TryLock(call(HANDLE, 2, b"free")));
    let held_by_absent_node = completed(2, Code::TryLockHeld, 0b10);
    assert_eq!(
        answer(&mut alone, Standing::Undecided),
        [held_by_absent_node]
    );
    alone.feed(Input::Register { handle: 8 });
    alone.feed(Input::TryLock(call(HANDLE, 3, b"held")));
    alone.feed(Input::Unlock(call(HANDLE, 4, b"free")));
    alone.feed(Input::Unlock(call(HANDLE, 5, b"held")));
    let answers = [
        registered(8, Code::NotMember),
        completed(3, Code::TryLockHeld, 0b01),
        completed(4, Code::BadParameter, 0),
        completed(5, Code::Success, 0),
    ];
    assert_eq!(alone.done(), answers);

    answer(&mut alone, Standing::Confirmed);
    for key in [b"free", b"held"] {
        alone.feed(Input::TryLock(call(HANDLE, 6, key)));
        assert_eq!(alone.done(), [completed(6, Code::Success, 0)]);
    }
}

#[test]
fn timed_waits_do_not_pile_up() {
    let mut alone = split();
    answer(&mut alone, Standing::Undecided);
    for request in 2..QUEUE_LIMIT as u64 {
        alone.feed(Input::Lock(call(HANDLE, request, b"free")));
        alone.feed(Input::Withdraw { request });
        assert_eq!(alone.done(), [Effect::Queued { request }]);
    }
    alone.feed(Input::Lock(call(HANDLE, 1, b"free")));
    assert!(answer(&mut alone, Standing::Confirmed).contains(&completed(1, Code::Success, 0)));
}

#[test]
fn split_that_heals_before_fencing_keeps_the_holder() {
    let mut alone = split();
    answer(&mut alone, Standing::Undecided);
    let both_rings = [
        callback(HANDLE, FIRST + 1, 0b01, 0b10, 0b01),
        callback(HANDLE, FIRST + 2, 0b11, 0, 0b01),
    ];
    assert_eq!(heal(&mut alone), both_rings);
}

#[test]
fn split_without_an_answer_proves_nothing() {
    let mut alone = split();
    assert_eq!(heal(&mut alone), eviction());
}

#[test]
fn answer_about_an_earlier_ring_is_ignored() {
    let mut alone = split();
    alone.ring(12, &[1]);
    assert_eq!(answer(&mut alone, Standing::Confirmed), []);
    assert_eq!(alone.machine.due_standing(), Some(12));
}
