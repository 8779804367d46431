//! A lock that a node of a pair wins in the last messages of a broken ring.

use quorate_ncs::{Code, Effect, Input, Standing};

use crate::{Alone, ME, PAIR, call, completed};

const HANDLE: u32 = 7;

/// Lets the request of `input` arrive after its ring has broken, and then forms a ring of one node.
fn after_late_delivery(input: Input<'_>) -> Alone {
    let mut alone = Alone::in_ring(&[1, 2]);
    alone.reconfigure(|electorate| electorate.tie = PAIR);
    alone.feed(Input::Register { handle: HANDLE });
    alone.done();
    let request = alone.machine.handle(input);
    let barrier = alone.machine.handle(Input::RingBroke);
    alone.come_back(request);
    alone.ring(8, &[1]);
    alone.come_back(barrier);
    assert_eq!(alone.done(), []);
    alone
}

fn answer(alone: &mut Alone, standing: Standing) -> Vec<Effect> {
    alone.feed(Input::Standing { ring: 8, standing });
    alone.done()
}

#[test]
fn lock_is_granted_only_after_confirmation() {
    let mut alone = after_late_delivery(Input::Lock(call(HANDLE, 1, b"free")));
    let queued = Effect::Queued { request: 1 };
    assert_eq!(answer(&mut alone, Standing::Undecided), [queued]);
    assert!(answer(&mut alone, Standing::Confirmed).contains(&completed(1, Code::Success, 0)));
}

#[test]
fn try_lock_names_the_absent_node_and_keeps_nothing() {
    let mut alone = after_late_delivery(Input::TryLock(call(HANDLE, 1, b"free")));
    let held = completed(1, Code::TryLockHeld, 0b10);
    assert_eq!(answer(&mut alone, Standing::Undecided), [held]);
    answer(&mut alone, Standing::Confirmed);
    alone.feed(Input::TryLock(call(HANDLE, 2, b"free")));
    assert_eq!(alone.done(), [completed(2, Code::Success, 0)]);
}

#[test]
fn ordinary_grant_takes_one_message() {
    let mut alone = Alone::in_ring(&[1, 2]);
    alone.reconfigure(|electorate| electorate.tie = PAIR);
    alone.feed(Input::Register { handle: HANDLE });
    alone.feed(Input::RingBroke);
    let sent = alone.machine.handle(Input::Lock(call(HANDLE, 1, b"free")));
    let [Effect::Multicast(bytes)] = &sent[..] else {
        panic!("{sent:?}");
    };
    let effects = alone.machine.handle(Input::Deliver { from: ME, bytes });
    assert_eq!(effects, [completed(1, Code::Success, 0)]);
}
