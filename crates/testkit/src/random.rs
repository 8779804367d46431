//! A seeded random number generator, and the length of random tests.

/// Whether random and systematic tests run in their long form, as in `make check-long`.
#[must_use]
pub fn is_long() -> bool {
    std::env::var("QUORATE_LONG").is_ok_and(|value| value == "1")
}

/// The number of repetitions of a test's action: `all` in the long form, otherwise a fifth. `tests/include/rounds.h` has
/// the same for C.
#[must_use]
pub fn rounds(all: usize) -> usize {
    if is_long() { all } else { all.div_ceil(5) }
}

/// A small random number generator. Its seed reproduces a failure.
#[derive(Clone, Debug)]
pub struct Random(u64);

impl Random {
    /// Starts from a seed.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// The next number.
    pub fn next_u64(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ (mixed >> 31)
    }

    /// A number below `limit`, which must not be 0.
    pub fn below(&mut self, limit: usize) -> usize {
        (self.next_u64() % limit as u64) as usize
    }

    /// A random element.
    pub fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        from[self.below(from.len())]
    }
}
