//! Formats short texts without the allocator.

use std::ffi::CStr;
use std::fmt;

/// The size of a [`Text`] in bytes, which is enough for a line with a host name.
const CAPACITY: usize = 320;

/// A formatted, NUL-terminated string on the stack. Text that does not fit is cut off.
pub(crate) struct Text {
    /// The text. The last byte is always NUL.
    bytes: [u8; CAPACITY],
    len: usize,
}

impl Text {
    pub(crate) fn new(content: fmt::Arguments<'_>) -> Self {
        let mut text = Self {
            bytes: [0; CAPACITY],
            len: 0,
        };
        // Writing to a `Text` never fails.
        let _ = fmt::write(&mut text, content);
        text
    }

    pub(crate) fn as_c_str(&self) -> &CStr {
        CStr::from_bytes_until_nul(&self.bytes).unwrap_or_default()
    }

    pub(crate) fn as_str(&self) -> &str {
        self.as_c_str().to_str().unwrap_or_default()
    }
}

impl fmt::Write for Text {
    fn write_str(&mut self, part: &str) -> fmt::Result {
        let room = self.bytes.iter_mut().take(CAPACITY - 1).skip(self.len);
        for (slot, byte) in room.zip(part.bytes()) {
            *slot = byte;
            self.len += 1;
        }
        Ok(())
    }
}
