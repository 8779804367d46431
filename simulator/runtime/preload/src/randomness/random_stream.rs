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

/// Caches whether there is a seed: [`SEEDED`], [`UNSEEDED`], or [`UNKNOWN`] until the variable has
/// been read.
static STATE: AtomicU8 = AtomicU8::new(UNKNOWN);
static SEED: AtomicU64 = AtomicU64::new(0);
static KEY: AtomicU64 = AtomicU64::new(0);
/// How many keys this process has derived from [`KEY`].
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

/// Returns whether this process has a random seed. The seed is read on first use, because the
/// constructors of other libraries may ask before this library's constructors have run.
pub(crate) fn is_seeded() -> bool {
    if STATE.load(Ordering::Acquire) == UNKNOWN {
        let state = load().map_or(UNSEEDED, |()| SEEDED);
        STATE.store(state, Ordering::Release);
    }
    STATE.load(Ordering::Acquire) == SEEDED
}

/// Reads the seed and this process's key from the environment. Returns `None` if there is no seed.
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

/// Derives a new key, for one request of random bytes or for one child.
fn next_key() -> u64 {
    // Mix the key first, so that related seeds do not share keys.
    let key = Rng::new(KEY.load(Ordering::Relaxed)).next_u64();
    Rng::new(key ^ USES.fetch_add(1, Ordering::Relaxed)).next_u64()
}

/// Returns an endless sequence of pseudo-random bytes, a different one at each call, or `None` if
/// there is no seed.
pub(crate) fn bytes() -> Option<impl Iterator<Item = u8>> {
    let mut rng = Rng::new(is_seeded().then(next_key)?);
    Some(std::iter::repeat_with(move || rng.next_u64()).flat_map(u64::to_le_bytes))
}

/// Calls `start`, which starts a program, with the `QUORATE_RANDOM_STREAM` for that program's
/// environment, or with `None` if there is no seed.
pub(crate) fn with_variable<R>(start: impl FnOnce(Extra<'_>) -> R) -> R {
    if !is_seeded() {
        return start(None);
    }
    // Two numbers of 20 digits and a colon fill the buffer exactly, so the write cannot fail.
    let (mut value, seed) = ([0; 41], SEED.load(Ordering::Relaxed));
    let _ = write!(&mut value[..], "{seed:020}:{:020}", next_key());
    start(Some((STREAM, &value)))
}
