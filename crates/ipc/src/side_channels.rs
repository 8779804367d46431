//! The side channels by which a client library passes information to the simulator.
//!
//! The same libraries run in production and in simulated clusters, and libqb's protocol has no
//! messages for what the simulator needs to know. So the information travels where corosync and the
//! kernel ignore it: in the requested message size, in the handshake's padding, and in an unused
//! argument of `poll`.
//!
//! `docs/security.md` lists all side channels of the libraries, including those of other crates. Of
//! the side channels in this module, only a [`Hint`] and [`PROBE_MESSAGE_SIZE`] also occur with a
//! real corosync.

use crate::sys::pause;
use std::time::Duration;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The message size that libncssdk requests of a simulated node. By this unusual size, the node
/// distinguishes libncssdk's connections from the program's own.
pub const MARKED_MESSAGE_SIZE: u32 = (1 << 20) - 8;

/// The message size of the connection on which libncssdk tests whether the totem ring works, before
/// it joins its group. Small buffers make that connection cheap. A simulated node recognizes the
/// connection by this size, and exempts it from a scenario's faults.
pub const PROBE_MESSAGE_SIZE: u32 = (64 << 10) - 8;

/// Tells the simulator that a client library is sleeping or polling, so that virtual time can pass.
/// The value is passed to `poll` as the address of an empty array, which the kernel ignores.
/// `simulator/runtime/preload/src/waits/poll.rs` intercepts that call.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Hint {
    /// This `poll` is a client library's internal [`sleep`], and not a wait that the program has
    /// asked for.
    Sleep = 0x51ee0,
    /// The library has refused the program's multicast, because of flow control or a full ring.
    RefusedMulticast = 0x51ee8,
    /// The program has called a libncssdk function that programs may call in a polling loop. The
    /// simulator advances virtual time for such calls, because time would otherwise stand still
    /// during the loop.
    SdkQuery = 0x51ef0,
}

impl Hint {
    /// Passes this hint to the preload library, by a `poll` without descriptors. Outside of a
    /// simulation, this has no effect.
    pub fn give(self) {
        pause::poll_nothing(self as usize, 0);
    }
}

/// Sleeps for `time`, and marks the sleep with [`Hint::Sleep`]. Continues after signals, and uses
/// `poll`, which every sandbox of a client allows. A thread can leave this function by exit,
/// cancellation or `longjmp`. Internal to Quorate.
pub fn sleep(time: Duration) {
    pause::sleep(time, Hint::Sleep as usize);
}

/// The callbacks that a C program has set for a connection, as a bit mask. The client sends the
/// mask only to a simulated node, so that a scenario can distinguish an event that has run a
/// callback from an event that was read and dropped.
///
/// A callback is identified by its position among the service's events in `quorate-scenario(5)`.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(transparent)]
pub struct CallbackSet(u32);

impl CallbackSet {
    /// The value of a client that does not report which callbacks its program has set. libqb sends
    /// this value too, because it clears its request.
    pub const UNKNOWN: Self = Self(0);

    /// A magic number in the upper three bytes, which marks the bits in the lowest byte as valid.
    /// That byte has a bit for each callback that is set. The value travels in the padding of the
    /// handshake, where another client may leave garbage.
    const MARK: u32 = 0xca11_ba00;

    /// Creates the mask from one flag for each of a service's callbacks, which is true if the
    /// program has set that callback. There are at most eight.
    #[must_use]
    pub fn new(are_set: &[bool]) -> Self {
        // Shift in the last flag first, so that the flag with index 0 becomes the lowest bit.
        let bits = are_set.iter().rev();
        Self(Self::MARK | bits.fold(0, |bits, is_set| (bits << 1) | u32::from(*is_set)))
    }

    /// Returns whether the program has set the callback at `position`, or `None` if the client has
    /// not reported its callbacks.
    #[must_use]
    pub fn contains(self, position: usize) -> Option<bool> {
        (self.0 & !0xff == Self::MARK).then_some(self.0 & (1 << position) != 0)
    }
}
