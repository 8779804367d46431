//! Keeps the end of a program's output in bounded memory.

use std::collections::VecDeque;
use std::{fmt, io};

/// A buffer that keeps only the last bytes that are written to it. If earlier bytes were dropped,
/// its text begins with a line that says how many.
#[derive(Debug)]
pub struct Tail {
    bytes: VecDeque<u8>,
    limit: usize,
    /// The number of earlier bytes that have been dropped.
    cut: u64,
}

impl Tail {
    /// Creates a buffer for the last `limit` bytes of an output whose first `cut` bytes have
    /// already been dropped.
    pub fn new(limit: usize, cut: u64) -> Self {
        let bytes = VecDeque::new();
        Self { bytes, limit, cut }
    }

    pub(crate) fn push(&mut self, bytes: &[u8]) {
        self.bytes.extend(bytes);
        let excess = self.bytes.len().saturating_sub(self.limit);
        self.bytes.drain(..excess);
        self.cut += excess as u64;
    }

    /// Counts earlier bytes that have never reached this buffer.
    pub fn add_cut(&mut self, cut: u64) {
        self.cut += cut;
    }

    /// Empties the buffer, and returns the number of dropped bytes and the bytes that it has kept.
    pub(crate) fn take(&mut self) -> (u64, Vec<u8>) {
        let bytes = std::mem::take(&mut self.bytes);
        (std::mem::take(&mut self.cut), bytes.into())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }
}

impl io::Write for Tail {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.push(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl fmt::Display for Tail {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.cut > 0 {
            writeln!(f, "({} earlier bytes were cut)", self.cut)?;
        }
        let (first, second) = self.bytes.as_slices();
        f.write_str(&String::from_utf8_lossy(&[first, second].concat()))
    }
}
