//! The messages on a thread's connection.
//!
//! Before a thread blocks, it announces its wait by a [`WaitRequest`] with a new number. It then blocks without a timeout, until
//! the [`WaitReply`] with that number arrives or the kernel wakes it. In the latter case it says that it has [left](WaitKind::Left)
//! the wait, or, in turns, that it was [woken](WaitKind::Woken), and continues to wait for the reply.

use zerocopy::{FromBytes, IntoBytes, TryFromBytes};

/// Kinds of requests. Those up to [`Self::Stall`] begin a wait.
#[derive(Clone, Copy, PartialEq, Eq, Debug, IntoBytes, TryFromBytes)]
#[repr(u8)]
pub enum WaitKind {
    /// Only the deadline, a signal, [`Self::Wake`] or what the simulation [watches](Self::Watches) ends the wait.
    Parked = 0,
    /// A descriptor may end it as well.
    Polling = 1,
    /// The thread cannot wait for its object and the connection at once. It looks at the connection after each
    /// [slice](slice_ns), and time stops until it has noticed the reply.
    Sliced = 2,
    /// In turns: nothing announces a change of the object, so the thread tries again whenever something else has happened.
    /// That takes no time and is no turn, so that an attempt in vain has no effect.
    Retrying = 3,
    /// As [`Self::Parked`], for a thread that would read the clock or poll in a loop instead of waiting.
    Busy = 4,
    /// The thread is new, or was woken from a wait that it had not announced. It asks for a turn.
    Turn = 5,
    /// It gives up its turn, and asks for another.
    Yield = 6,
    /// It has reached the point at which it is to [stall](WaitReply::stall_point).
    Stall = 7,
    /// The wait of this number is over. The reply comes at once if there has been one before.
    Woken = 8,
    /// The thread continues without a reply.
    Left = 9,
    /// Another thread of the process ends the present wait, whatever its number is.
    Wake = 10,
    /// The thread has begun a multicast on a handle of corosync's libcpg, on which another one is sending.
    SendsConcurrently = 11,
    /// The message comes with an epoll instance. An event of that ends the wait whose number is its data.
    Watches = 12,
    /// The thread is about to send a signal, which can wake any thread.
    Signals = 13,
    /// The kernel has woken the thread from a call that is not interposed, and the program has continued without a turn.
    RanOutOfTurn = 14,
}

/// The name of a function of the C library.
#[derive(Clone, Copy, PartialEq, Eq, Debug, IntoBytes, FromBytes)]
#[repr(transparent)]
pub struct FunctionName([u8; 30]);

impl FunctionName {
    /// Cuts a name that is too long.
    #[must_use]
    pub fn new(name: &str) -> Self {
        let mut call = Self([0; 30]);
        let length = name.len().min(call.0.len());
        call.0[..length].copy_from_slice(&name.as_bytes()[..length]);
        call
    }

    /// The name; empty if a program has sent no text.
    #[must_use]
    pub fn name(&self) -> &str {
        let name = core::str::from_utf8(&self.0).unwrap_or_default();
        name.trim_end_matches('\0')
    }
}

/// A thread's message.
#[derive(Clone, Copy, PartialEq, Eq, Debug, IntoBytes, TryFromBytes)]
#[repr(C)]
pub struct WaitRequest {
    /// What it says.
    pub kind: WaitKind,
    /// Whether this is the previous wait again: the thread has found nothing, and changed nothing.
    pub is_repeated: bool,
    /// The function that waits.
    pub call: FunctionName,
    /// The node whose date the deadline refers to, or 0. A step of that date ends the wait, and the thread begins another.
    pub date_of: u32,
    /// The id of the thread, in its own PID namespace; 0 for the first thread of a process.
    pub thread: u32,
    /// The number of the wait, which grows.
    pub number: u64,
    /// When the wait ends, in virtual nanoseconds.
    pub deadline: u64,
}

impl WaitRequest {
    /// The size of a message.
    pub const LEN: usize = size_of::<Self>();

    /// The message.
    #[must_use]
    pub fn to_bytes(&self) -> [u8; Self::LEN] {
        zerocopy::transmute!(*self)
    }

    /// Reads a message; `None` if it is malformed.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        Self::try_read_from_bytes(bytes).ok()
    }
}

// The size tells the kinds of messages apart.
const _: () = assert!(WaitRequest::LEN > crate::timers::LEN && crate::timers::LEN > crate::disks::LEN);

/// The end of a wait.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, IntoBytes, FromBytes)]
#[repr(C)]
pub struct WaitReply {
    /// The number of the wait.
    pub number: u64,
    /// The [turn](crate::ClockPage::turn) that begins.
    pub turn: u64,
    /// The thread stalls at this one of the next points at which it can, counted from 1; 0 for none.
    pub stall_point: u32,
    /// The microseconds of CPU time that this turn costs.
    pub cpu_time: u32,
}

impl WaitReply {
    /// The size of a message.
    pub const LEN: usize = size_of::<Self>();

    /// The message.
    #[must_use]
    pub fn to_bytes(&self) -> [u8; Self::LEN] {
        zerocopy::transmute!(*self)
    }

    /// Reads a message; `None` if it is too short.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (reply, _) = Self::read_from_prefix(bytes).ok()?;
        Some(reply)
    }
}

/// The first slice of a [sliced](WaitKind::Sliced) wait, in real nanoseconds. For a shorter one the kernel would program the
/// processor's timer, which takes longer than a reply of corosync.
const SLICE_NS: u64 = 4_000_000;

/// The longest slice.
pub const LONGEST_SLICE_NS: u64 = 16 * SLICE_NS;

/// The length of the next slice of a wait that began at the real time `start`, by `CLOCK_MONOTONIC`.
///
/// Time advances only if no thread runs while the simulation examines all of them, which many threads that poll would
/// prevent. So slices double whenever a wait has lasted four times as long, and those of all threads end together.
#[must_use]
pub fn slice_ns(start: u64, now: u64) -> u64 {
    let waited = now.saturating_sub(start) / (4 * SLICE_NS);
    let period = (SLICE_NS << (waited.max(1).ilog2() / 2)).min(LONGEST_SLICE_NS);
    period - now % period
}

/// The values of `Hint` in `quorate-ipc`, which the preload library does not link. `tests/layers.rs`
/// compares the two.
pub mod hint {
    /// The `poll` is a sleep of a client library.
    pub const SLEEP: usize = 0x51ee0;
    /// Flow control has refused a multicast.
    pub const REFUSED_MULTICAST: usize = 0x51ee8;
    /// The program may be polling a function of libncssdk.
    pub const SDK_QUERY: usize = 0x51ef0;
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a request in the released format.
    fn request_bytes(kind: u8, is_repeated: u8) -> [u8; 56] {
        let mut bytes = [0; 56];
        bytes[0] = kind;
        bytes[1] = is_repeated;
        bytes[2..28].copy_from_slice(b"pthread_rwlock_timedrdlock");
        bytes[32..36].copy_from_slice(&6_u32.to_ne_bytes());
        bytes[36..40].copy_from_slice(&7_u32.to_ne_bytes());
        bytes[40..48].copy_from_slice(&8_u64.to_ne_bytes());
        bytes[48..].copy_from_slice(&(u64::MAX - 1).to_ne_bytes());
        bytes
    }

    #[test]
    fn each_request_has_released_bytes() {
        use WaitKind::*;
        let kinds = [Parked, Polling, Sliced, Retrying, Busy, Turn, Yield, Stall, Woken, Left, Wake, SendsConcurrently, Watches, Signals, RanOutOfTurn];
        for (kind, opcode) in kinds.into_iter().zip(0..) {
            let request = WaitRequest {
                kind,
                is_repeated: true,
                call: FunctionName::new("pthread_rwlock_timedrdlock"),
                date_of: 6,
                thread: 7,
                number: 8,
                deadline: u64::MAX - 1,
            };
            let bytes = request_bytes(opcode, 1);
            assert_eq!(request.to_bytes(), bytes, "{kind:?}");
            assert_eq!(WaitRequest::from_bytes(&bytes), Some(request));
        }
    }

    #[test]
    fn malformed_request_is_rejected() {
        assert_eq!(WaitRequest::from_bytes(&request_bytes(15, 0)), None);
        assert_eq!(WaitRequest::from_bytes(&request_bytes(0, 2)), None);
        assert_eq!(WaitRequest::from_bytes(&request_bytes(0, 0)[..55]), None);
        assert_eq!(WaitRequest::from_bytes(&[0; 57]), None);
    }

    #[test]
    fn reply_has_released_bytes_and_may_be_followed_by_more() {
        let reply = WaitReply { number: 1, turn: 2, stall_point: 3, cpu_time: 4 };
        let mut bytes = [0xff; 25];
        bytes[..8].copy_from_slice(&1_u64.to_ne_bytes());
        bytes[8..16].copy_from_slice(&2_u64.to_ne_bytes());
        bytes[16..20].copy_from_slice(&3_u32.to_ne_bytes());
        bytes[20..24].copy_from_slice(&4_u32.to_ne_bytes());
        assert_eq!(reply.to_bytes(), bytes[..24]);
        assert_eq!(WaitReply::from_bytes(&bytes[..24]), Some(reply));
        assert_eq!(WaitReply::from_bytes(&bytes), Some(reply));
        assert_eq!(WaitReply::from_bytes(&bytes[..23]), None);
    }

    #[test]
    fn slices_grow_and_end_together() {
        let end = |start, now| (now + slice_ns(start * SLICE_NS, now)) / SLICE_NS;
        let now = 128_000 * SLICE_NS + 7;
        assert_eq!(end(128_000, now), 128_001);
        assert_eq!(end(127_984, now), 128_002);
        assert_eq!(end(126_000, now), 128_016);
        assert_eq!(end(126_000, now + 15 * SLICE_NS), 128_016);
    }
}
