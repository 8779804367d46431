//! The side channels by which a client library passes information to the simulator.
//!
//! The same libraries run in production and in simulated clusters, and libqb's protocol has no
//! messages for what the simulator needs to know. So the information travels where corosync and the
//! kernel ignore it: in the requested message size, in the handshake's padding, and in an unused
//! argument of `poll`.
//!
//! `docs/security.md` lists all side channels of the libraries, including those of other crates.
//! Only a [`Hint`] and [`PROBE_MESSAGE_SIZE`] also occur with a real corosync.

use crate::sys::pause;
use std::time::Duration;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The message size that libncssdk, the library of Novell's Cluster Services SDK, requests of a
/// simulated node. By this unusual size, the node distinguishes libncssdk's connections from the
/// program's own.
pub const MARKED_MESSAGE_SIZE: u32 = (1 << 20) - 8;

/// The message size of the connection on which libncssdk tests whether the cluster delivers
/// messages (whether corosync's totem ring works), before it joins its group. Small buffers make
/// that connection cheap. A simulated node recognizes the connection by this size, and exempts it
/// from a scenario's faults.
pub const PROBE_MESSAGE_SIZE: u32 = (64 << 10) - 8;

/// Tells a simulated cluster that a client library is sleeping or polling, so that virtual time can
/// pass. The value is passed to `poll` as the address of an empty array, which the kernel ignores.
/// In a test, `simulator/runtime/preload/src/waits/poll.rs` intercepts that call.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Hint {
    /// Tells the simulator that this `poll` is a client library's internal [`sleep`], and not a
    /// wait that the program has asked for.
    Sleep = 0x51ee0,
    /// Tells the simulator that the client library has refused the program's multicast, because the
    /// daemon throttles requests (flow control) or the ring buffer is full.
    RefusedMulticast = 0x51ee8,
    /// Tells the simulator that the program has called a libncssdk function that programs may call
    /// in a polling loop. The simulator advances its virtual clock for such calls, because the
    /// clock would otherwise stand still during the loop.
    SdkQuery = 0x51ef0,
}

impl Hint {
    /// Passes this hint to the simulator's `LD_PRELOAD` library, which intercepts `poll`. Calls
    /// `poll` without descriptors, with the hint as the array's address. Outside of a simulation,
    /// this has no effect.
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
    /// The value of a client that does not report which callbacks its program has set. Every client
    /// other than Quorate's C libraries sends this value.
    pub const UNKNOWN: Self = Self(0);

    /// A magic number in the upper three bytes of a `CallbackSet`, which marks the value as valid.
    /// The lowest byte has a bit for each callback that the program has set. The value is sent in a
    /// padding field of libqb's handshake, where other clients leave garbage.
    const MARK: u32 = 0xca11_ba00;

    /// Creates the mask from one flag for each of a service's callbacks, which is true if the
    /// program has set that callback. There are at most eight.
    #[must_use]
    pub fn new(are_set: &[bool]) -> Self {
        // Shift in the last flag first, so that the flag with index 0 becomes the lowest bit.
        let bits = are_set.iter().rev();
        Self(Self::MARK | bits.fold(0, |bits, is_set| (bits << 1) | u32::from(*is_set)))
    }

    /// Returns whether the client's program has set the callback with index `position` among its
    /// service's callbacks. Returns `None` if the client has not reported its callbacks.
    #[must_use]
    pub fn contains(self, position: usize) -> Option<bool> {
        // The lowest byte is valid only if the upper three bytes contain the mark.
        (self.0 & !0xff == Self::MARK).then_some(self.0 & (1 << position) != 0)
    }
}
