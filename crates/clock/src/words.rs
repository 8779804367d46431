//! Messages that consist of 64-bit words.

pub(crate) fn encode<const WORDS: usize, const LEN: usize>(words: [u64; WORDS]) -> [u8; LEN] {
    const { assert!(LEN == 8 * WORDS) };
    let mut bytes = [0; LEN];
    for (slot, word) in bytes.chunks_exact_mut(8).zip(words) {
        slot.copy_from_slice(&word.to_le_bytes());
    }
    bytes
}

pub(crate) fn decode<const WORDS: usize>(bytes: &[u8]) -> Option<[u64; WORDS]> {
    let word = |at: usize| core::array::from_fn(|byte| bytes[8 * at + byte]);
    (bytes.len() == 8 * WORDS).then(|| core::array::from_fn(|at| u64::from_le_bytes(word(at))))
}
