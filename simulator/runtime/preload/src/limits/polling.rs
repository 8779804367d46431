//! Charges virtual time for calls that a program repeats without a pause.
//!
//! Virtual time advances only while programs are blocked, so a loop that polls corosync would wait
//! for ever. Each call therefore adds a cost to a *debt*, which passing time pays off. A caller
//! whose debt exceeds an allowance has to wait. The waits depend only on the number of calls, so a
//! seed still repeats its run, and a program that makes few calls or sleeps between them never
//! waits.
//!
//! A debt is stored as the virtual time at which it is paid off. For example, a refused multicast
//! costs 0.1 ms, with an allowance of 100 ms:
//!
//! ```text
//! call      made at    paid off at    result
//! 1         0 ms       0.1 ms         returns at once
//! 1,000     0 ms       100.0 ms       returns at once
//! 1,001     0 ms       100.1 ms       waits until 0.1 ms, rounded up to 10 ms
//! ```
//!
//! This module charges the calls that may not reach a daemon. The simulated daemons charge for
//! queries.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use super::cluster_file::DEBTS;
use crate::processes::environment::{is_check, node};
use crate::scheduling::turns;
use crate::support::kernel::direct;
use crate::time::busy_wait::pay_until;
use crate::time::clock::Clock;

const MILLISECOND: u64 = 1_000_000;

/// Each wait ends at a multiple of this virtual time. A sleep takes more real time than a call, so
/// one long sleep is cheaper than many short ones.
const WAIT_GRANULARITY: u64 = 10 * MILLISECOND;

/// The cost and the allowance of one kind of call, in virtual nanoseconds. Each cost is several
/// times the real time of the call, so that loops on several nodes still keep up with the wall
/// clock.
#[derive(Clone, Copy)]
struct Price {
    cost: u64,
    allowance: u64,
}

/// The price of an attempt to connect to corosync.
const CONNECTION: Price = Price {
    cost: 8 * MILLISECOND,
    allowance: 8000 * MILLISECOND,
};
/// A process's first attempt to connect also stands for starting the process and its helpers.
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
/// The allowance covers a database that syncs all its files when it starts.
const IDLE_SYNC: Price = Price {
    cost: 5 * MILLISECOND,
    allowance: 15_000 * MILLISECOND,
};

/// The number of `u64` entries in the file `DEBTS`. A node uses the entry at its id modulo this
/// number, so nodes may share a debt.
const DEBT_SLOTS: usize = 4093;

/// Charges for an attempt to connect to corosync. All processes of the node share this debt.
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
        // SAFETY: both calls access only the local `paid_off`, which has `SIZE` bytes.
        DEBTS.with_writable(|file| unsafe {
            let mut paid_off = 0_u64;
            direct!(SYS_pread64(file, &raw mut paid_off, SIZE, offset));
            paid_off = change(paid_off);
            direct!(SYS_pwrite64(file, &raw const paid_off, SIZE, offset));
            paid_off
        })
    });
}

/// Charges for a multicast that was refused with `CS_ERR_TRY_AGAIN`, but only with a seeded
/// schedule. Otherwise the number of refusals depends on the machine, and the simulator recognizes
/// the loop by its CPU time instead.
pub(super) fn charge_refused_multicast() {
    static PAID_OFF: AtomicU64 = AtomicU64::new(0);
    if turns::are_enabled() {
        charge_process(REFUSED_MULTICAST, &PAID_OFF);
    }
}

/// Charges for a call of libncssdk: `NCS_Query_Epoch`, or a failed call about a lock.
pub(crate) fn charge_sdk_query() {
    static PAID_OFF: AtomicU64 = AtomicU64::new(0);
    charge_process(SDK_QUERY, &PAID_OFF);
}

/// Charges for a sync that had nothing to write.
pub(crate) fn charge_idle_sync() {
    static PAID_OFF: AtomicU64 = AtomicU64::new(0);
    charge_process(IDLE_SYNC, &PAID_OFF);
}

/// Charges a debt of this process alone, which is stored in `paid_off`.
fn charge_process(price: Price, paid_off: &AtomicU64) {
    charge(price, |change| {
        let new = change(paid_off.load(Relaxed));
        paid_off.store(new, Relaxed);
        Some(new)
    });
}

/// Adds the cost of one call to a debt, and sleeps if the debt exceeds the allowance. Checks are
/// exempt.
///
/// `update` applies a function to the stored debt, and returns the new value.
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
