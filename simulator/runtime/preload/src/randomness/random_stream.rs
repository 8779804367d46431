//! Derives each process's random numbers from `QUORATE_RANDOM_SEED`.
//!
//! The numbers must differ between processes, but must not depend on process ids, which differ
//! between runs. So each process has a *key*, and counts how often it has used the key. Each use
//! derives a new key from these two numbers: for a request of random bytes, for a forked child, or
//! for a new program. The numbers thus depend only on the seed, and on what the process and its
//! ancestors have done.
//!
//! A new program gets its key in `QUORATE_RANDOM_STREAM`, as `SEED:KEY`. It ignores a key that
//! belongs to another seed.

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

/// Caches whether `QUORATE_RANDOM_SEED` makes this process's random numbers repeatable: [`SEEDED`]
/// if so, [`UNSEEDED`] if not, and [`UNKNOWN`] until the variable has been read.
static STATE: AtomicU8 = AtomicU8::new(UNKNOWN);
static SEED: AtomicU64 = AtomicU64::new(0);
/// The key from which this process derives its random numbers and the keys of its children.
static KEY: AtomicU64 = AtomicU64::new(0);
/// How many keys this process has derived from [`KEY`], for requests of random bytes and for
/// children. The count goes into each new key, so that they all differ.
static USES: AtomicU64 = AtomicU64::new(0);

thread_local! {
    /// The key from which the child that this thread is forking will derive its random numbers.
    static CHILD_KEY: Cell<u64> = const { Cell::new(0) };
}

/// Derives the random key for the child that this thread is about to fork.
pub(crate) fn before_fork() {
    if is_seeded() {
        CHILD_KEY.set(next_key());
    }
}

/// Switches a forked child to the random key that its parent has derived for it.
pub(crate) fn in_child() {
    KEY.store(CHILD_KEY.get(), Ordering::Relaxed);
    USES.store(0, Ordering::Relaxed);
}

/// Returns whether this process has a random seed. The seed is read on first use, because the
/// constructors of other libraries may ask before this library's constructors have run.
pub(crate) fn is_seeded() -> bool {
    if STATE.load(Ordering::Acquire) == UNKNOWN {
        let state = load().map_or(UNSEEDED, |()| SEEDED);
        STATE.store(state, Ordering::Release);
    }
    STATE.load(Ordering::Acquire) == SEEDED
}

/// Initializes this process's repeatable random numbers from the environment: reads the run's seed
/// from `QUORATE_RANDOM_SEED`, and the process's own seed (its key) from `QUORATE_RANDOM_STREAM`.
/// Returns `None` if the run has no seed.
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

/// Returns a new seed for one request of random bytes, or for one child. It depends only on this
/// process's own key, and on how many keys were derived before.
fn next_key() -> u64 {
    // Mix the key first, so that related seeds do not share keys.
    let key = Rng::new(KEY.load(Ordering::Relaxed)).next_u64();
    Rng::new(key ^ USES.fetch_add(1, Ordering::Relaxed)).next_u64()
}

/// Returns an endless sequence of repeatable pseudo-random bytes, a different one at each call.
/// They are derived from `QUORATE_RANDOM_SEED`. Returns `None` if that variable is not set.
pub(crate) fn bytes() -> Option<impl Iterator<Item = u8>> {
    let mut rng = Rng::new(is_seeded().then(next_key)?);
    Some(std::iter::repeat_with(move || rng.next_u64()).flat_map(u64::to_le_bytes))
}

/// Calls `start`, which starts a program, with a value of `QUORATE_RANDOM_STREAM` to add to that
/// program's environment. The value gives the program its own repeatable random numbers. `start`
/// gets `None` if `QUORATE_RANDOM_SEED` is not set.
pub(crate) fn with_variable<R>(start: impl FnOnce(Extra<'_>) -> R) -> R {
    if !is_seeded() {
        return start(None);
    }
    // Two numbers of 20 digits and a colon fill the buffer exactly, so the write cannot fail.
    let (mut value, seed) = ([0; 41], SEED.load(Ordering::Relaxed));
    let _ = write!(&mut value[..], "{seed:020}:{:020}", next_key());
    start(Some((STREAM, &value)))
}
