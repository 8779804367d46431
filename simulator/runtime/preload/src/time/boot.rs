//! Gives each boot of a node its own monotonic clock and its own `boot_id`.
//!
//! A process adopts both when it loads this library, and keeps them if it changes its node or
//! survives a power cut, because a monotonic clock must not jump.

use std::sync::atomic::Ordering::{Acquire, Relaxed};
use std::sync::atomic::{AtomicI64, AtomicU64};

use quorate_preload_protocol::ClockPage;
use quorate_random::Rng;

use super::ledger::SECOND;
use crate::processes::environment;

/// The uptime at which a node starts its programs after `power_on`.
const BOOT_TIME: i64 = 30 * SECOND;

/// When the cluster starts, node N has been up for N days, modulo this prime.
const MOST_DAYS: u32 = 521;
const DAY: i64 = 86_400 * SECOND;

static ORIGIN: AtomicI64 = AtomicI64::new(0);
static KEY: AtomicU64 = AtomicU64::new(0);

pub(super) fn adopt(page: &ClockPage) {
    let node = environment::node();
    let own = page.machine(node);
    let reboots = own.map_or(0, |own| own.reboots.load(Acquire));
    let origin = match own {
        Some(own) if reboots > 0 => BOOT_TIME - own.booted_at.load(Acquire) as i64,
        _ => i64::from(node.wrapping_sub(1) % MOST_DAYS + 1) * DAY,
    };
    ORIGIN.store(origin, Relaxed);
    let seed = Rng::new(page.seed.load(Acquire)).next_u64();
    KEY.store(seed ^ (u64::from(node) << 32) ^ reboots, Relaxed);
}

/// Returns the nanoseconds that the monotonic clock shows at virtual time 0.
pub(super) fn origin() -> i64 {
    ORIGIN.load(Relaxed)
}

/// Returns the random bits of this boot's id.
pub(crate) fn id() -> Rng {
    Rng::new(KEY.load(Relaxed))
}
