//! The messages by which a thread tells the simulator that it is about to block, and for how long.
//!
//! Virtual time may advance only when all threads are blocked and the simulator knows their
//! deadlines. So before a thread blocks, it *announces* its wait by a [`WaitRequest`] with a new
//! number. It then blocks without a timeout, until the [`WaitReply`] with that number arrives or
//! the kernel wakes it.
//!
//! If the kernel wakes the thread first, the thread says that it has [left](WaitKind::Left) the
//! wait. With a seeded schedule, it says instead that it was [woken](WaitKind::Woken), and still
//! waits for the reply, which begins its turn:
//!
//! ```text
//! thread in poll(fd, 100 ms)                   simulator
//! Polling, number 7, deadline now + 100 ms ──►
//! (fd becomes readable)
//! Woken, number 7 ───────────────────────────► marks the thread as ready
//!                 ◄─────────────────────────── reply: number 7, turn 42
//! ```

use zerocopy::{FromBytes, IntoBytes, TryFromBytes};

use crate::version::Stamp;

/// The type of a [`WaitRequest`]. With the kinds up to [`Self::Stall`], the thread says that it is
/// about to block, and what can wake it. The later kinds only report an event.
#[derive(Clone, Copy, PartialEq, Eq, Debug, IntoBytes, TryFromBytes)]
#[repr(u8)]
pub enum WaitKind {
    /// The thread blocks on its socket to the simulator alone. The wait ends at its deadline, by a
    /// signal, when another thread sends [`Self::Wake`], or by an event on the descriptors that the
    /// simulator [watches](Self::Watches) for the thread.
    Parked = 0,
    /// The thread polls the program's descriptors itself, so a ready descriptor can end the wait
    /// without the simulator's knowledge.
    Polling = 1,
    /// The thread blocks in a call such as `sem_timedwait`, which the simulator's reply on a socket
    /// cannot interrupt. So it repeats the call with a short real timeout, a [slice](slice_ns), and
    /// checks for the reply in between. Virtual time stops until the thread has noticed the reply.
    Sliced = 2,
    /// The thread asks to be woken whenever anything else has happened, so that it can retry its
    /// call. It waits for something that the simulator cannot watch, such as a futex shared with
    /// another process. This kind is used only with a seeded schedule. A retry takes no virtual
    /// time and does not count as running, so a failed one has no effect on the run.
    Retrying = 3,
    /// The preload library has put the thread to sleep to break up a busy loop of clock readings or
    /// polls. The sleep ends at its deadline or by a signal, like a wait of the kind
    /// [`Self::Parked`].
    Busy = 4,
    /// The thread asks for a turn. It does so when it starts, and after it has blocked in the
    /// kernel without an announcement.
    Turn = 5,
    /// The thread gives up its turn, as in `sched_yield`, and asks to continue after other threads.
    Yield = 6,
    /// The thread has reached the [call](WaitReply::stall_point) at which the simulator wants it to
    /// stall.
    Stall = 7,
    /// The kernel has woken the thread from the wait `number`, for example because data has
    /// arrived, and the thread asks for the reply. If the simulator has already replied to that
    /// wait, it repeats the reply at once.
    Woken = 8,
    /// The thread has stopped waiting before the simulator's reply, for example because data has
    /// arrived, and continues without that reply. This kind is used only without a seeded schedule.
    Left = 9,
    /// Asks the simulator to wake a blocked thread, for example because a mutex was unlocked.
    /// Another thread of the process sends this on the blocked thread's own socket to the
    /// simulator. It ends that thread's current wait, so the request's `number` is not used.
    Wake = 10,
    /// Reports a race in the program: the thread has begun a multicast on a handle of corosync's
    /// libcpg while another thread is sending on it. On a real machine, one message could overwrite
    /// the other.
    SendsConcurrently = 11,
    /// Hands the simulator an epoll descriptor, attached to the message, so that it can watch the
    /// descriptors for which the thread waits. The data of each epoll event is the serial number of
    /// the wait that the simulator must then end.
    Watches = 12,
    /// The thread is about to send a signal, which can wake any thread.
    Signals = 13,
    /// Reports that the thread has run out of turn, because the kernel has woken it from a call
    /// that the preload library does not intercept. The seed may then not repeat the run.
    RanOutOfTurn = 14,
    /// The thread is about to wait for a child, and does not announce that wait.
    Silent = 15,
}

/// The name of the C library function in which a thread waits, padded with NULs to a fixed size.
#[derive(Clone, Copy, PartialEq, Eq, Debug, IntoBytes, FromBytes)]
#[repr(transparent)]
pub struct FunctionName([u8; 30]);

impl FunctionName {
    /// Copies a function's name, and truncates it if it is too long.
    #[must_use]
    pub fn new(name: &str) -> Self {
        let mut call = Self([0; 30]);
        let length = name.len().min(call.0.len());
        call.0[..length].copy_from_slice(&name.as_bytes()[..length]);
        call
    }

    /// Returns the function's name, or an empty string if the received bytes are not UTF-8.
    #[must_use]
    pub fn name(&self) -> &str {
        let name = core::str::from_utf8(&self.0).unwrap_or_default();
        name.trim_end_matches('\0')
    }
}

/// A message in which a thread tells the simulator that it is about to block, and until when, or
/// reports an event. This struct is also the layout of the message.
#[derive(Clone, Copy, PartialEq, Eq, Debug, IntoBytes, TryFromBytes)]
#[repr(C)]
pub struct WaitRequest {
    pub stamp: Stamp,
    pub kind: WaitKind,
    /// Whether the thread is blocking again in the same call, after a wake-up at which it found no
    /// result and changed nothing. The simulator does not take that for progress of the program.
    pub is_repeated: bool,
    pub call: FunctionName,
    /// The id of the thread's node if the program gave the deadline as a time of `CLOCK_REALTIME`,
    /// and otherwise 0. If that node's clock is set, the simulator ends the wait, and the thread
    /// sends a new request with the adjusted deadline.
    pub date_of: u32,
    /// The id of the thread, in its own PID namespace; 0 for the first thread of a process.
    pub thread: u32,
    /// The serial number of the wait, which increases with each wait of the thread.
    pub number: u64,
    /// The virtual time in nanoseconds at which the wait times out, or [`NEVER`](crate::NEVER).
    pub deadline: u64,
    /// The [bits](descriptor_bit) of the descriptors that may end the wait.
    pub descriptors: u64,
}

/// Returns the bit that a descriptor shares with every 64th other.
#[must_use]
pub fn descriptor_bit(fd: i32) -> u64 {
    1 << (fd & 63)
}

impl WaitRequest {
    /// The size of an encoded request in bytes.
    pub const LEN: usize = size_of::<Self>();

    #[must_use]
    pub fn to_bytes(&self) -> [u8; Self::LEN] {
        zerocopy::transmute!(*self)
    }

    /// Decodes a message. Returns `None` if it has the wrong size, an unknown kind or an invalid
    /// flag.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        Self::try_read_from_bytes(bytes).ok()
    }
}

// The simulator tells requests about waits, timers and disks apart by their sizes.
const _: () =
    assert!(WaitRequest::LEN > crate::timers::LEN && crate::timers::LEN > crate::disks::LEN);

/// The message with which the simulator ends a thread's wait, and lets the thread run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, IntoBytes, FromBytes)]
#[repr(C)]
pub struct WaitReply {
    /// The serial number of the wait that ends, from the thread's request.
    pub number: u64,
    /// The serial number of the turn that begins. The turn is over when
    /// [`turn`](crate::ClockPage::turn) in the clock page moves on to another number.
    pub turn: u64,
    /// The call at which the thread stalls, or 0 for none. Only calls such as lock operations
    /// count. With 3, the thread sends [`WaitKind::Stall`] at the third such call from now.
    pub stall_point: u32,
    /// The microseconds that the thread adds to its simulated CPU time on getting this reply. Real
    /// CPU time would differ from run to run.
    pub cpu_time: u32,
}

impl WaitReply {
    /// The size of an encoded reply in bytes.
    pub const LEN: usize = size_of::<Self>();

    #[must_use]
    pub fn to_bytes(&self) -> [u8; Self::LEN] {
        zerocopy::transmute!(*self)
    }

    /// Decodes a message. Returns `None` if it has the wrong size.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        Self::read_from_bytes(bytes).ok()
    }
}

/// The shortest period of [slices](WaitKind::Sliced), in real nanoseconds. For a shorter timeout
/// the kernel would reprogram the processor's timer, which takes longer than a reply of corosync.
const SLICE_NS: u64 = 4_000_000;

/// The longest period of slices, in real nanoseconds.
pub const LONGEST_SLICE_NS: u64 = 16 * SLICE_NS;

/// Returns the timeout, in real nanoseconds, for the next [slice](WaitKind::Sliced) of a wait that
/// began at `start`. Both arguments are real times of `CLOCK_MONOTONIC`.
///
/// Virtual time advances only if no thread runs while the simulator checks all of them, which many
/// threads that wake at different times would prevent. So all slices end at multiples of their
/// period, and the period doubles whenever a wait has lasted four times as long:
///
/// ```text
/// waited so far    under 64 ms    64 ms    256 ms    1,024 ms    4,096 ms or more
/// period           4 ms           8 ms     16 ms     32 ms       64 ms
/// ```
#[must_use]
pub fn slice_ns(start: u64, now: u64) -> u64 {
    let waited = now.saturating_sub(start) / (4 * SLICE_NS);
    let period = (SLICE_NS << (waited.max(1).ilog2() / 2)).min(LONGEST_SLICE_NS);
    period - now % period
}

/// The values that Quorate's client libraries pass to `poll` as the address of an empty array, to
/// tell the preload library something.
///
/// They copy `Hint` in `quorate-ipc`, which the preload library does not link. `tests/layers.rs`
/// compares the two.
pub mod hint {
    /// This call of `poll` is a sleep inside a client library. It takes real time under the manual
    /// pace.
    pub const SLEEP: usize = 0x51ee0;
    /// Flow control has made the client library refuse a multicast. The preload library reports
    /// that, and makes a loop of retries take virtual time.
    pub const REFUSED_MULTICAST: usize = 0x51ee8;
    /// The program may be calling a function of libncssdk in a loop. The preload library makes such
    /// a loop take virtual time.
    pub const SDK_QUERY: usize = 0x51ef0;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_is_decoded_unless_malformed() {
        let request = WaitRequest {
            stamp: crate::version::STAMP,
            kind: WaitKind::RanOutOfTurn,
            is_repeated: true,
            call: FunctionName::new("pthread_rwlock_timedrdlock"),
            date_of: 6,
            thread: 7,
            number: 8,
            deadline: 9,
            descriptors: 10,
        };
        let bytes = request.to_bytes();
        assert_eq!(WaitRequest::from_bytes(&bytes), Some(request));
        assert_eq!(WaitRequest::from_bytes(&bytes[1..]), None);
        let mut unknown_kind = bytes;
        unknown_kind[core::mem::offset_of!(WaitRequest, kind)] = u8::MAX;
        assert_eq!(WaitRequest::from_bytes(&unknown_kind), None);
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
