//! Derives each process's random numbers from `QUORATE_RANDOM_SEED`.
//!
//! A process has a key, and counts its uses: for a request of random bytes, or for the key of a child or of a new program.
//! So the numbers depend on the seed and on what the process and its ancestors did, and not on process ids. A new program
//! gets its key in `QUORATE_RANDOM_STREAM`, after the seed that the key belongs to.

use std::cell::Cell;
use std::ffi::CStr;
use std::io::Write as _;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};

use quorate_random::Rng;

use crate::processes::environment::{Extra, RANDOM_SEED, variable};

const STREAM: &CStr = c"QUORATE_RANDOM_STREAM";

const UNKNOWN: u8 = 0;
const UNSEEDED: u8 = 1;
const SEEDED: u8 = 2;

static STATE: AtomicU8 = AtomicU8::new(UNKNOWN);
static SEED: AtomicU64 = AtomicU64::new(0);
static KEY: AtomicU64 = AtomicU64::new(0);
static USES: AtomicU64 = AtomicU64::new(0);

thread_local! {
    /// The key of the child that this thread is forking.
    static CHILD_KEY: Cell<u64> = const { Cell::new(0) };
}

pub(crate) fn before_fork() {
    if is_seeded() {
        CHILD_KEY.set(next_key());
    }
}

pub(crate) fn in_child() {
    KEY.store(CHILD_KEY.get(), Ordering::Relaxed);
    USES.store(0, Ordering::Relaxed);
}

/// Whether there is a seed. Constructors of other libraries may ask before this library's has run.
pub(crate) fn is_seeded() -> bool {
    if STATE.load(Ordering::Acquire) == UNKNOWN {
        let state = load().map_or(UNSEEDED, |()| SEEDED);
        STATE.store(state, Ordering::Release);
    }
    STATE.load(Ordering::Acquire) == SEEDED
}

fn load() -> Option<()> {
    let seed: u64 = RANDOM_SEED.get()?.to_str().ok()?.parse().ok()?;
    let inherited = || {
        let (owner, key) = variable(STREAM)?.to_str().ok()?.split_once(':')?;
        key.parse().ok().filter(|_| owner.parse() == Ok(seed))
    };
    SEED.store(seed, Ordering::Relaxed);
    KEY.store(inherited().unwrap_or(seed), Ordering::Relaxed);
    Some(())
}

fn next_key() -> u64 {
    // Mixed first, so that related seeds do not share keys.
    let key = Rng::new(KEY.load(Ordering::Relaxed)).next_u64();
    Rng::new(key ^ USES.fetch_add(1, Ordering::Relaxed)).next_u64()
}

/// The bytes for one request; `None` without a seed.
pub(crate) fn bytes() -> Option<impl Iterator<Item = u8>> {
    let mut rng = Rng::new(is_seeded().then(next_key)?);
    Some(std::iter::repeat_with(move || rng.next_u64()).flat_map(u64::to_le_bytes))
}

/// Calls `start` with the variable for a new program.
pub(crate) fn with_variable<R>(start: impl FnOnce(Extra<'_>) -> R) -> R {
    if !is_seeded() {
        return start(None);
    }
    let (mut value, seed) = ([0; 41], SEED.load(Ordering::Relaxed));
    let _ = write!(&mut value[..], "{seed:020}:{:020}", next_key());
    start(Some((STREAM, &value)))
}
