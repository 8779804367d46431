//! Checks handles, several keys and the order of waiters in random histories.
//! The test `model` checks the guarantees about membership.
//!
//! `QUORATE_NCS_HISTORIES` is their number; `world.rs` has the possible events, `checks.rs` the invariants.

mod actions;
mod checks;
mod cluster;
mod final_checks;
mod program;
mod rings;
mod world;

use std::cell::RefCell;

use proptest::prelude::*;
use proptest::test_runner::{Config, TestError, TestRunner};
use world::{Op, World};

fn histories() -> u32 {
    std::env::var("QUORATE_NCS_HISTORIES").map_or(200, |count| count.parse().expect("a number"))
}

fn op() -> impl Strategy<Value = Op> {
    let (which, key) = (any::<u8>(), 0..3_u8);
    prop_oneof![
        30 => (any::<u64>(), 1..25_u8).prop_map(|(seed, steps)| Op::Run { seed, steps }),
        18 => which.prop_map(Op::Start),
        3 => which.prop_map(Op::Crash),
        3 => which.prop_map(Op::Exit),
        4 => which.prop_map(Op::Register),
        3 => (which, which).prop_map(|(p, h)| Op::Deregister(p, h)),
        16 => (which, which, key.clone()).prop_map(|(p, h, k)| Op::Lock(p, h, k)),
        8 => (which, which, key.clone()).prop_map(|(p, h, k)| Op::TryLock(p, h, k)),
        12 => (which, which, key).prop_map(|(p, h, k)| Op::Unlock(p, h, k)),
        5 => (which, which).prop_map(|(p, nth)| Op::Withdraw(p, nth)),
        6 => (any::<u32>(), any::<u64>()).prop_map(|(mask, keeper)| Op::Split(mask, keeper)),
        4 => Just(Op::Heal),
        10 => (which, prop_oneof![4 => Just(0), 1 => any::<u32>()])
            .prop_map(|(n, missed)| Op::Reform(n, missed)),
        4 => (which, any::<bool>()).prop_map(|(p, listed)| Op::CrashInNewRing(p, listed)),
        2 => (which, any::<bool>()).prop_map(|(n, kill)| Op::Stop(n, kill)),
        3 => which.prop_map(Op::Boot),
        2 => which.prop_map(Op::Announce),
        1 => which.prop_map(Op::Blip),
        2 => which.prop_map(Op::RetryTransfer),
        3 => Just(Op::Settle),
    ]
}

/// Rare events come in bursts, so a batch may lack them by chance.
#[test]
fn random_histories_keep_invariants() {
    let tally = RefCell::default();
    let is_enough = (0..10).any(|_| {
        run_batch(&tally);
        tally.borrow().is_enough_for(histories().into())
    });
    println!("{:?}", tally.borrow());
    assert!(is_enough, "too little has happened");
}

fn run_batch(tally: &RefCell<checks::Tally>) {
    let config = Config {
        cases: histories(),
        failure_persistence: None,
        ..Config::default()
    };
    let nodes_and_ops = (2..6_u32, any::<u64>(), prop::collection::vec(op(), 20..120));
    let mut runner = TestRunner::new(config);
    let result = runner.run(&nodes_and_ops, |(nodes, seed, ops)| {
        let mut world = World::new(nodes, seed);
        for op in ops {
            world.step(op);
        }
        world.finish();
        tally.borrow_mut().add(&world.tally);
        Ok(())
    });
    match result {
        Ok(()) => {}
        Err(TestError::Fail(reason, history)) => panic!("{reason} in the history {history:?}"),
        Err(TestError::Abort(reason)) => panic!("{reason}"),
    }
}
