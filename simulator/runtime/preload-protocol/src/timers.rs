//! The protocol of timers: `alarm`, `setitimer`, POSIX timers and timerfds.
//!
//! The simulation keeps the timers, as the kernel would, so they survive `exec` and are shared through descriptors. Each
//! call of a program is a connection to [`SOCKET`](crate::SOCKET) with one [`Request`] and one [`Reply`]. If the simulation does not know
//! the timer, it closes the connection without a reply.

use zerocopy::{FromBytes as _, transmute};

/// The size of a request and of a reply, which is not that of the [request of a wait](crate::waits::Request).
pub const LEN: usize = 48;

/// A timer of the process that sends the request.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum TimerId {
    /// `ITIMER_REAL`, which every process has.
    Alarm,
    /// A POSIX timer, with its `si_timerid`.
    Posix(u32),
    /// A timerfd, with its inode. Other processes may have it as well.
    Descriptor(u32),
}

/// How a POSIX timer notifies its process.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Notification {
    /// The signal; 0 for none.
    pub signal: u32,
    /// The thread that receives it, in its own PID namespace; 0 for any.
    pub thread: u32,
    /// The `si_value`.
    pub value: u64,
}

/// What a program does to a timer. Times are virtual nanoseconds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Action {
    /// Creates it. For a timerfd, the connection becomes the program's descriptor, and receives the `u64` that reading a
    /// timerfd returns.
    Create {
        /// Whether absolute times are those of `CLOCK_REALTIME`.
        is_date: bool,
        /// Not used for a timerfd.
        notification: Notification,
    },
    /// Starts or stops it. The reply has the previous setting.
    Set {
        /// The first expiration, or [`NEVER`](crate::NEVER).
        deadline: u64,
        /// The same if the timer was created with `is_date`.
        date_deadline: u64,
        /// The period, or 0.
        interval: u64,
        /// If the time is absolute, the node whose date it refers to; else 0.
        node: u32,
        /// Whether a step of that date cancels it: `TFD_TIMER_CANCEL_ON_SET`.
        cancels: bool,
    },
    /// Only asks for the reply.
    Get,
    /// Reports that the program has received the timer's signal, or has read the timerfd.
    Received,
    /// Deletes it.
    Delete,
    /// Deletes all POSIX timers of the process when `exec` closes the connection. A further message cancels that.
    Exec,
}

/// A program's message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Request(pub TimerId, pub Action);

/// The state of a timer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Reply {
    /// Nanoseconds until it expires; 0 if it is stopped.
    pub rest: u64,
    /// Its period, or 0.
    pub interval: u64,
    /// How often it expired again before the program received the last expiration.
    pub overrun: u64,
    /// Its signal, or 0.
    pub signal: u32,
    /// Whether the program has not received the last expiration yet.
    pub is_queued: bool,
    /// Whether a step of the date has cancelled it, which the program has not learnt yet.
    pub is_cancelled: bool,
}

impl Request {
    /// The message.
    #[must_use]
    pub fn to_bytes(self) -> [u8; LEN] {
        let timer = match self.0 {
            TimerId::Alarm => 0,
            TimerId::Posix(id) => 1 << 32 | u64::from(id),
            TimerId::Descriptor(inode) => 2 << 32 | u64::from(inode),
        };
        let words: [u64; LEN / 8] = match self.1 {
            Action::Create {
                is_date,
                notification,
            } => {
                let Notification {
                    signal,
                    thread,
                    value,
                } = notification;
                [
                    timer,
                    1,
                    is_date.into(),
                    signal.into(),
                    thread.into(),
                    value,
                ]
            }
            Action::Set {
                deadline,
                date_deadline,
                interval,
                node,
                cancels,
            } => {
                let date = u64::from(cancels) << 32 | u64::from(node);
                [timer, 2, deadline, date_deadline, interval, date]
            }
            Action::Get => [timer, 3, 0, 0, 0, 0],
            Action::Received => [timer, 4, 0, 0, 0, 0],
            Action::Delete => [timer, 5, 0, 0, 0, 0],
            Action::Exec => [timer, 6, 0, 0, 0, 0],
        };
        transmute!(words)
    }

    /// Reads a message; `None` if it is malformed.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let [timer, action, a, b, c, d] = <[u64; LEN / 8]>::read_from_bytes(bytes).ok()?;
        let timer = match timer >> 32 {
            0 => TimerId::Alarm,
            1 => TimerId::Posix(timer as u32),
            2 => TimerId::Descriptor(timer as u32),
            _ => return None,
        };
        let action = match action {
            1 => Action::Create {
                is_date: a != 0,
                notification: Notification {
                    signal: b as u32,
                    thread: c as u32,
                    value: d,
                },
            },
            2 => Action::Set {
                deadline: a,
                date_deadline: b,
                interval: c,
                node: d as u32,
                cancels: d >> 32 != 0,
            },
            3 => Action::Get,
            4 => Action::Received,
            5 => Action::Delete,
            6 => Action::Exec,
            _ => return None,
        };
        Some(Self(timer, action))
    }
}

impl Reply {
    /// The message.
    #[must_use]
    pub fn to_bytes(self) -> [u8; LEN] {
        let words: [u64; LEN / 8] = [
            self.rest,
            self.interval,
            self.overrun,
            self.signal.into(),
            self.is_queued.into(),
            self.is_cancelled.into(),
        ];
        transmute!(words)
    }

    /// Reads a message; `None` if it is malformed.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let [rest, interval, overrun, signal, is_queued, is_cancelled] =
            <[u64; LEN / 8]>::read_from_bytes(bytes).ok()?;
        Some(Self {
            rest,
            interval,
            overrun,
            signal: signal as u32,
            is_queued: is_queued != 0,
            is_cancelled: is_cancelled != 0,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_survives_encoding() {
        let notification = Notification {
            signal: 34,
            thread: 7,
            value: u64::MAX,
        };
        let create = Action::Create {
            is_date: true,
            notification,
        };
        let set = Action::Set {
            deadline: 1,
            date_deadline: 2,
            interval: 3,
            node: 4,
            cancels: true,
        };
        for timer in [
            TimerId::Alarm,
            TimerId::Posix(u32::MAX),
            TimerId::Descriptor(5),
        ] {
            for action in [
                create,
                set,
                Action::Get,
                Action::Received,
                Action::Delete,
                Action::Exec,
            ] {
                let request = Request(timer, action);
                assert_eq!(Request::from_bytes(&request.to_bytes()), Some(request));
                assert_eq!(Request::from_bytes(&request.to_bytes()[1..]), None);
            }
        }
        assert_eq!(Request::from_bytes(&[0; LEN]), None);
    }
}
