//! The length of random tests, and their generator.

pub use quorate_random::Rng as Random;

/// Whether random and systematic tests run in their long form, as in `make check-long`.
#[must_use]
pub fn is_long() -> bool {
    std::env::var("QUORATE_LONG").is_ok_and(|value| value == "1")
}

/// The number of repetitions of a test's action: `all` in the long form, otherwise a fifth. `tests/support/include/rounds.h` has
/// the same for C.
#[must_use]
pub fn rounds(all: usize) -> usize {
    if is_long() { all } else { all.div_ceil(5) }
}
