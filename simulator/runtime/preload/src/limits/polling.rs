//! Charges virtual time for calls that a program repeats without a pause.
//!
//! Virtual time advances only while programs are blocked, so a loop that polls corosync would wait
//! for ever. Each call therefore adds a cost to a debt, which passing time pays off. A caller whose
//! debt exceeds an allowance has to wait. The waits depend only on the number of calls, so a seed
//! still repeats its run, and a program that makes few calls or sleeps between them never waits.
//!
//! This module charges the calls that may not reach a daemon. The daemons charge queries.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use super::cluster_file::DEBTS;
use crate::processes::environment::{is_check, node};
use crate::scheduling::turns;
use crate::support::kernel::direct;
use crate::time::busy_wait::pay_until;
use crate::time::clock::Clock;

const MILLISECOND: u64 = 1_000_000;

/// A wait takes more real time than a call, so debts are paid in multiples of this time.
const WAIT_GRANULARITY: u64 = 10 * MILLISECOND;

/// The price of a call in nanoseconds. Each cost is several times the real time of the call, so that
/// loops on several nodes still keep up with the wall clock.
#[derive(Clone, Copy)]
struct Price {
    cost: u64,
    allowance: u64,
}

const CONNECTION: Price = Price {
    cost: 8 * MILLISECOND,
    allowance: 8000 * MILLISECOND,
};
/// The first connection of a process also pays for the start of the process, and of its helpers.
const FIRST_CONNECTION: Price = Price {
    cost: 80 * MILLISECOND,
    ..CONNECTION
};
const REFUSED_MULTICAST: Price = Price {
    cost: MILLISECOND / 10,
    allowance: 100 * MILLISECOND,
};
const SDK_QUERY: Price = Price {
    cost: MILLISECOND / 2,
    allowance: 5000 * MILLISECOND,
};

/// Nodes whose ids differ by this number share a debt.
const DEBT_SLOTS: usize = 4093;

/// Charges the node for an attempt to connect to its corosync.
pub(crate) fn charge_connection() {
    const SIZE: usize = size_of::<u64>();
    static HAS_CONNECTED: AtomicBool = AtomicBool::new(false);
    let price = if HAS_CONNECTED.swap(true, Relaxed) {
        CONNECTION
    } else {
        FIRST_CONNECTION
    };
    let offset = node() as usize % DEBT_SLOTS * SIZE;
    charge(price, |change| {
        // SAFETY: a local variable of this size.
        DEBTS.with_writable(|file| unsafe {
            let mut paid_off = 0_u64;
            direct!(SYS_pread64(file, &raw mut paid_off, SIZE, offset));
            paid_off = change(paid_off);
            direct!(SYS_pwrite64(file, &raw const paid_off, SIZE, offset));
            paid_off
        })
    });
}

/// Charges the process for a refused multicast. Without turns, the number of refusals depends on the
/// machine, and the scheduler recognizes the loop by its CPU time instead.
pub(super) fn charge_refused_multicast() {
    static PAID_OFF: AtomicU64 = AtomicU64::new(0);
    if turns::are_enabled() {
        charge_process(REFUSED_MULTICAST, &PAID_OFF);
    }
}

/// Charges the process for `NCS_Query_Epoch`, or for a call about a lock that has failed.
pub(crate) fn charge_sdk_query() {
    static PAID_OFF: AtomicU64 = AtomicU64::new(0);
    charge_process(SDK_QUERY, &PAID_OFF);
}

fn charge_process(price: Price, paid_off: &AtomicU64) {
    charge(price, |change| {
        let new = change(paid_off.load(Relaxed));
        paid_off.store(new, Relaxed);
        Some(new)
    });
}

/// Adds a call to a debt, and waits if the debt is too high. A debt is the virtual time at which it is
/// paid off; `update` applies a change to it, and returns the new value. Checks take no virtual time.
fn charge(price: Price, update: impl Fn(&dyn Fn(u64) -> u64) -> Option<u64>) {
    let (Some(clock), false) = (Clock::current(), is_check()) else {
        return;
    };
    let now = clock.now();
    let paid_off = update(&|before| before.max(now).saturating_add(price.cost));
    let due = paid_off.unwrap_or(0).saturating_sub(price.allowance);
    if due > now && !clock.has_ended() {
        pay_until(clock, due.next_multiple_of(WAIT_GRANULARITY));
        if clock.is_manual() && clock.now() == now {
            // The test has stopped time, so each further wait would only slow the program down.
            update(&|_| now);
        }
    }
}
