//! What a client tells a simulated node, beyond libqb's protocol.
//!
//! `docs/security.md` lists all side channels of the libraries, including those of other crates.
//! Only a [`Hint`] and [`PROBE_MESSAGE_SIZE`] also occur with a real corosync.

use crate::sys::pause;
use std::time::Duration;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The message size that libncssdk requests of a simulated node. By this size, the node tells
/// libncssdk's connections from the program's own.
pub const MARKED_MESSAGE_SIZE: u32 = (1 << 20) - 8;

/// The message size of the connection on which libncssdk tests the ring before it joins. Small rings
/// make that connection cheap, and by this size a simulated node keeps a scenario's faults off it.
pub const PROBE_MESSAGE_SIZE: u32 = (64 << 10) - 8;

/// A message from a client library to the preload library of a simulated node: see `waits/poll.rs`
/// there. The value is passed to `poll` as the address of an empty array, which the kernel ignores.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Hint {
    /// This `poll` comes from [`crate::wait::sleep`].
    Sleep = 0x51ee0,
    /// A multicast was refused.
    RefusedMulticast = 0x51ee8,
    /// The program has called a function of libncssdk that it may be calling in a polling loop.
    SdkQuery = 0x51ef0,
}

impl Hint {
    /// Gives the hint. Without the preload library, this does nothing.
    pub fn give(self) {
        pause::poll_nothing(self as usize, 0);
    }
}

/// Sleeps in `poll` with [`Hint::Sleep`].
pub fn sleep(time: Duration) {
    pause::sleep(time, Hint::Sleep as usize);
}

/// The callbacks that a C program has set for a connection. Only a simulated node is told them, so
/// that a scenario can tell an event that has run a callback from one that was read and dropped.
///
/// A callback is known by its position among the service's events in `quorate-scenario(5)`.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(transparent)]
pub struct CallbackSet(u32);

impl CallbackSet {
    /// Sent by every client other than Quorate's C libraries.
    pub const UNKNOWN: Self = Self(0);

    /// The upper bytes of a known set. The lowest byte has a bit for each callback.
    const MARK: u32 = 0xca11_ba00;

    /// The set with these callbacks, of which there are at most eight.
    #[must_use]
    pub fn new(are_set: &[bool]) -> Self {
        let bits = are_set.iter().rev();
        Self(Self::MARK | bits.fold(0, |bits, is_set| (bits << 1) | u32::from(*is_set)))
    }

    /// Whether the callback at this position is set, or `None` if the client has not told.
    #[must_use]
    pub fn contains(self, position: usize) -> Option<bool> {
        (self.0 & !0xff == Self::MARK).then_some(self.0 & (1 << position) != 0)
    }
}
