//! The messages about timers: `alarm`, `setitimer`, POSIX timers and timerfds.
//!
//! A timer must expire in virtual time, survive `exec`, and be shared by all processes that have
//! its descriptor. So the simulator keeps the timers in the kernel's place.
//!
//! For each call of a timer function, the preload library opens a connection to
//! [`SOCKET`](crate::SOCKET), sends one [`TimerRequest`], and reads one [`TimerReply`]. If the
//! simulator does not know the timer, it closes the connection without a reply.

use zerocopy::{FromBytes, IntoBytes, TryFromBytes, transmute};

use crate::version::{STAMP, Stamp};

/// The size of an encoded [`TimerRequest`] in bytes.
pub const LEN: usize = size_of::<WireRequest>();

/// Identifies a timer among the timers of the process that sends a request.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum TimerId {
    /// `ITIMER_REAL`, which every process has.
    Alarm,
    /// A POSIX timer, with its `si_timerid`.
    Posix(u32),
    /// A timerfd, with its inode. Several processes may have a descriptor of this timer.
    Descriptor(u32),
}

/// The signal that a POSIX timer sends to its process when it expires.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Notification {
    /// The number of the signal, or 0 if the timer sends none.
    pub signal: u32,
    /// The id of the receiving thread in its own PID namespace, or 0 for any thread.
    pub thread: u32,
    /// The signal's `si_value`.
    pub value: u64,
}

/// The first deadline and the period with which a program sets a timer. Times are virtual
/// nanoseconds.
///
/// The preload library does not remember the clock of a timer, so it sends a deadline for each kind
/// of clock. This struct is also the layout in a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug, IntoBytes, FromBytes)]
#[repr(C)]
pub struct Expiry {
    /// The virtual time at which the timer first expires, or [`NEVER`](crate::NEVER) to stop it. A
    /// timer on `CLOCK_REALTIME` uses `date_deadline` instead.
    pub deadline: u64,
    /// The virtual time at which the timer first expires if it is on `CLOCK_REALTIME`.
    pub date_deadline: u64,
    /// The period of the timer, or 0 if the timer expires only once.
    pub interval: u64,
    /// The id of the program's node if the deadline is absolute, so that the timer can follow
    /// changes of that node's `CLOCK_REALTIME`. It is 0 for a relative deadline.
    pub node: u32,
    /// Nonzero if a jump of the node's date cancels the timer (`TFD_TIMER_CANCEL_ON_SET`).
    pub cancel_on_set: u32,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TimerAction {
    /// Creates a timer in the simulator. For a timerfd, the program gets the socket that has
    /// carried this request as its descriptor. When the timer expires, the simulator sends on that
    /// socket the `u64` that a read of a timerfd returns.
    Create {
        /// Whether the timer's absolute times are dates, that is, times of `CLOCK_REALTIME`.
        is_date: bool,
        /// The signal that the timer sends. A timerfd does not use this field.
        notification: Notification,
    },
    /// Starts or stops the timer. The reply has the timer's previous state.
    Set(Expiry),
    /// Asks for the timer's state, and changes nothing.
    Get,
    /// Reports that the program has received the timer's signal, or has read the timerfd. A
    /// periodic timer then continues, and the reply has the number of missed expirations.
    Received,
    Delete,
    /// Asks the simulator to delete all POSIX timers of the process if its imminent `exec`
    /// succeeds. Success shows in the `exec` closing the socket that has carried this request. Any
    /// further message on that socket says that the `exec` has failed.
    Exec,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimerRequest(pub TimerId, pub TimerAction);

/// The state of a timer, with which the simulator answers a [`TimerRequest`]. This struct is also
/// the layout of the message.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, IntoBytes, FromBytes)]
#[repr(C)]
pub struct TimerReply {
    /// The nanoseconds until the timer expires, or 0 if the timer is stopped.
    pub remaining: u64,
    /// The period of the timer in nanoseconds, or 0 if the timer expires only once.
    pub interval: u64,
    /// How often the timer expired again before the program received the last expiration.
    pub overrun: u64,
    /// The number of the signal that the timer sends, or 0 for none. Only the lower 32 bits count.
    pub signal: u64,
    /// Nonzero if the program has not received the last expiration yet.
    pub queued: u64,
    /// Nonzero if a jump of the date has cancelled the timer, and the program does not know yet.
    pub cancelled: u64,
}

#[derive(IntoBytes, TryFromBytes)]
#[repr(u32)]
enum TimerKind {
    Alarm = 0,
    Posix = 1,
    Descriptor = 2,
}

#[derive(IntoBytes, TryFromBytes)]
#[repr(u64)]
enum Opcode {
    Create = 1,
    Set = 2,
    Get = 3,
    Received = 4,
    Delete = 5,
    Exec = 6,
}

/// The layout of an encoded [`TimerRequest`]. Unused fields are 0.
#[derive(IntoBytes, TryFromBytes)]
#[repr(C)]
struct WireRequest {
    stamp: Stamp,
    kind: TimerKind,
    id: u32,
    opcode: Opcode,
    /// The arguments of the request: a [`WireCreate`] for creating a timer, or an [`Expiry`] for
    /// setting one.
    operands: [u64; 4],
}

impl TimerRequest {
    #[must_use]
    pub fn to_bytes(self) -> [u8; LEN] {
        let (kind, id) = match self.0 {
            TimerId::Alarm => (TimerKind::Alarm, 0),
            TimerId::Posix(id) => (TimerKind::Posix, id),
            TimerId::Descriptor(inode) => (TimerKind::Descriptor, inode),
        };
        let (opcode, operands) = match self.1 {
            TimerAction::Create {
                is_date,
                notification,
            } => {
                let Notification {
                    signal,
                    thread,
                    value,
                } = notification;
                (
                    Opcode::Create,
                    [is_date.into(), signal.into(), thread.into(), value],
                )
            }
            TimerAction::Set(expiry) => (Opcode::Set, transmute!(expiry)),
            TimerAction::Get => (Opcode::Get, [0; 4]),
            TimerAction::Received => (Opcode::Received, [0; 4]),
            TimerAction::Delete => (Opcode::Delete, [0; 4]),
            TimerAction::Exec => (Opcode::Exec, [0; 4]),
        };
        transmute!(WireRequest {
            stamp: STAMP,
            kind,
            id,
            opcode,
            operands,
        })
    }

    /// Decodes a message. Returns `None` if it has the wrong size, an unknown kind of timer or an
    /// unknown opcode.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let wire = WireRequest::try_read_from_bytes(bytes).ok()?;
        let timer = match wire.kind {
            TimerKind::Alarm => TimerId::Alarm,
            TimerKind::Posix => TimerId::Posix(wire.id),
            TimerKind::Descriptor => TimerId::Descriptor(wire.id),
        };
        let [is_date, signal, thread, value] = wire.operands;
        let action = match wire.opcode {
            Opcode::Create => TimerAction::Create {
                is_date: is_date != 0,
                notification: Notification {
                    signal: signal as u32,
                    thread: thread as u32,
                    value,
                },
            },
            Opcode::Set => TimerAction::Set(transmute!(wire.operands)),
            Opcode::Get => TimerAction::Get,
            Opcode::Received => TimerAction::Received,
            Opcode::Delete => TimerAction::Delete,
            Opcode::Exec => TimerAction::Exec,
        };
        Some(Self(timer, action))
    }
}

impl TimerReply {
    /// The size of an encoded reply in bytes.
    pub const LEN: usize = size_of::<Self>();

    #[must_use]
    pub fn to_bytes(self) -> [u8; Self::LEN] {
        transmute!(self)
    }

    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        Self::read_from_bytes(bytes).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use core::mem::offset_of;

    const CREATE: TimerAction = TimerAction::Create {
        is_date: true,
        notification: Notification {
            signal: 34,
            thread: 7,
            value: u64::MAX,
        },
    };

    #[test]
    fn each_request_is_decoded_unchanged() {
        let set = TimerAction::Set(Expiry {
            deadline: 11,
            date_deadline: 12,
            interval: 13,
            node: 14,
            cancel_on_set: 1,
        });
        for timer in [
            TimerId::Alarm,
            TimerId::Posix(u32::MAX),
            TimerId::Descriptor(5),
        ] {
            use TimerAction::{Delete, Exec, Get, Received};
            for action in [CREATE, set, Get, Received, Delete, Exec] {
                let request = TimerRequest(timer, action);
                let bytes = request.to_bytes();
                assert_eq!(TimerRequest::from_bytes(&bytes), Some(request));
                assert_eq!(TimerRequest::from_bytes(&bytes[1..]), None);
            }
        }
    }

    #[test]
    fn request_with_unknown_timer_or_opcode_is_rejected() {
        for field in [
            offset_of!(WireRequest, kind),
            offset_of!(WireRequest, opcode),
        ] {
            let mut bytes = TimerRequest(TimerId::Alarm, TimerAction::Get).to_bytes();
            bytes[field] = u8::MAX;
            assert_eq!(TimerRequest::from_bytes(&bytes), None);
        }
    }
}
