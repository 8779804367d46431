//! Models one timer: when it expires, and how its program is notified.
//!
//! As in the kernel, an expired periodic timer resumes only when the program has received the
//! expiration. The periods in between count as overruns, so a timer that the program ignores costs
//! nothing.
//!
//! To *receive* an expiration is to take the signal or to read the timerfd. For a timer with a
//! period of 10 ms whose signal is blocked for a while:
//!
//! ```text
//! time     event                       has_expired   is_queued   deadline
//! 10 ms    the signal is sent          true          true        10 ms
//! 35 ms    the program receives it     false         false       40 ms, with 2 overruns
//! ```

use std::os::fd::{AsFd as _, OwnedFd};
use std::sync::Arc;

use quorate_preload_protocol::NEVER;
use quorate_preload_protocol::timers::{Notification, TimerId, TimerReply};
use rustix::net::{SendFlags, send};
use rustix::process::Signal;

use crate::process::has_signal;
use crate::sys::{TimerInfo, has_unread};

/// The first real-time signal. The kernel keeps only one pending instance of each lower signal that
/// a process sends.
const FIRST_QUEUED_SIGNAL: u32 = 32;

/// Marks a timer as set to an absolute time of `CLOCK_REALTIME` on one node. Its deadline must move
/// when that node's date jumps.
#[derive(Clone, Copy, Debug)]
pub(super) struct Date {
    pub(super) node: u32,
    /// Whether a jump of the node's date makes the timerfd readable, with `ECANCELED`.
    pub(super) cancels: bool,
}

/// Says which signal a timer sends, and to whom.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Receiver {
    process: u32,
    /// The id of the thread that gets the timer's signal, or 0 for any thread of the process.
    thread: u32,
    signal: u32,
}

/// A signal that an expired timer still has to send. It is held back while an earlier signal with
/// the same number is pending for the same receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct UnsentSignal {
    pub(super) receiver: Receiver,
    deadline: u64,
}

/// An alarm, POSIX timer or timerfd of a program. Times are virtual nanoseconds.
#[derive(Debug)]
pub(super) struct Timer {
    id: TimerId,
    /// The process that created the timer.
    pub(super) process: u32,
    /// A number that orders timers by their creation.
    pub(super) serial: u64,
    /// Whether the timer's absolute times are dates, that is, times of `CLOCK_REALTIME`.
    pub(super) is_date: bool,
    pub(super) date: Option<Date>,
    /// Whether a jump of the node's date has cancelled the timerfd, and the program has yet to
    /// learn of that.
    is_cancelled: bool,
    /// For a timerfd, the socket that stands in for it. For other timers, the
    /// [pidfd](crate::process::exit_descriptor) of the owning process.
    target: Arc<OwnedFd>,
    /// The signal that the timer sends, with the target's thread id translated to the simulator's
    /// PID namespace.
    notification: Notification,
    /// The time of the timer's next expiration, or of the expiration that the program has not
    /// received yet.
    deadline: u64,
    /// How far the deadline lies before virtual time 0, in which case `deadline` is 0. A forward
    /// jump of the node's date can move a deadline there, and the overruns and later periods count
    /// from the exact deadline.
    before_start: u64,
    interval: u64,
    /// Whether the timer has expired at its current deadline, and has not been rearmed yet.
    has_expired: bool,
    /// Whether the timer has sent its signal, or made its timerfd readable, and the program has not
    /// yet received that expiration.
    is_queued: bool,
    /// The overrun count, as in timer_getoverrun(2): the periods missed before the program received
    /// the expiration.
    overrun: u64,
}

impl Timer {
    pub(super) fn new(
        id: TimerId,
        process: u32,
        serial: u64,
        target: Arc<OwnedFd>,
        notification: Notification,
    ) -> Self {
        Self {
            id,
            process,
            serial,
            is_date: false,
            date: None,
            is_cancelled: false,
            target,
            notification,
            deadline: NEVER,
            before_start: 0,
            interval: 0,
            has_expired: false,
            is_queued: false,
            overrun: 0,
        }
    }

    fn is_descriptor(&self) -> bool {
        matches!(self.id, TimerId::Descriptor(_))
    }

    /// Returns when the timer expires next; `None` if it is disarmed, has expired or notifies
    /// nobody.
    pub(super) fn next_deadline(&self) -> Option<u64> {
        let notifies = self.is_descriptor() || self.notification.signal != 0;
        (notifies && !self.has_expired && self.deadline != NEVER).then_some(self.deadline)
    }

    pub(super) fn awaits_program(&self) -> bool {
        self.has_expired || self.is_queued
    }

    /// Returns the signal that this timer still has to send, if there is one.
    pub(super) fn unsent(&self) -> Option<UnsentSignal> {
        let Notification { signal, thread, .. } = self.notification;
        (self.has_expired && !self.is_queued).then_some(UnsentSignal {
            receiver: Receiver {
                process: self.process,
                thread,
                signal,
            },
            deadline: self.deadline,
        })
    }

    /// Returns the timer's state as the program sees it, such as the time until the next
    /// expiration.
    pub(super) fn reply(&self, now: u64) -> TimerReply {
        // A timer that is due but has not expired yet shows 1 ns, because 0 would mean that it is
        // disarmed. An expired periodic timer shows the time until its next period.
        let remaining = match now.checked_sub(self.deadline) {
            _ if self.deadline == NEVER => 0,
            None => self.deadline - now,
            Some(_) if self.next_deadline().is_some() => 1,
            Some(late) => late
                .checked_rem(self.interval)
                .map_or(0, |part| self.interval - part),
        };
        TimerReply {
            remaining,
            interval: self.interval,
            overrun: self.overrun,
            signal: self.notification.signal.into(),
            queued: self.is_queued.into(),
            cancelled: self.is_cancelled.into(),
        }
    }

    pub(super) fn set(&mut self, now: u64, deadline: u64, interval: u64) {
        let keeps_interval = deadline != NEVER || self.is_descriptor();
        self.interval = if keeps_interval { interval } else { 0 };
        (self.deadline, self.has_expired, self.overrun) = (deadline, false, 0);
        (self.before_start, self.is_cancelled) = (0, false);
        // When a timerfd is set, the program discards its unread expirations.
        self.is_queued &= !self.is_descriptor();
        if self.next_deadline().is_some_and(|deadline| deadline <= now) {
            self.expire(now);
        }
    }

    /// Adjusts a timer that is set to a date, after the node's date has jumped by `by` nanoseconds.
    pub(super) fn step_date(&mut self, by: i64, now: u64) {
        self.refresh(now);
        if self.deadline != NEVER {
            self.set_deadline(self.exact_deadline() - i128::from(by));
        }
        if self.date.is_some_and(|date| date.cancels) {
            self.is_cancelled = true;
            self.send();
        }
    }

    /// Returns the timer's deadline, which is negative if a jump of the date has moved it before
    /// virtual time 0.
    fn exact_deadline(&self) -> i128 {
        i128::from(self.deadline) - i128::from(self.before_start)
    }

    /// Stores a deadline that may be negative, as the inverse of `exact_deadline`. For example, -5
    /// is stored as a `deadline` of 0 and a `before_start` of 5.
    fn set_deadline(&mut self, deadline: i128) {
        [self.deadline, self.before_start] =
            [deadline, -deadline].map(|time| time.clamp(0, NEVER.into()) as u64);
    }

    pub(super) fn expire(&mut self, now: u64) {
        self.refresh(now);
        self.has_expired = true;
        self.send();
    }

    /// Starts a periodic timer's next period if the program has received the expiration, and
    /// retries a signal that could not be sent earlier. Returns whether anything changed.
    pub(super) fn refresh(&mut self, now: u64) -> bool {
        if !self.is_queued {
            // An expiration that is not queued has not been sent yet, so try again.
            return self.has_expired && self.send();
        }
        let is_received = !self.is_pending();
        if is_received {
            self.received(now);
        }
        is_received
    }

    /// Records that the program has received the timer's last expiration, and returns the reply
    /// with the overrun count.
    pub(super) fn acknowledge(&mut self, now: u64) -> TimerReply {
        // Trust the program's report even if the signal is still pending, because another timer may
        // have sent the same signal.
        if self.is_queued && !self.is_descriptor() {
            self.received(now);
        }
        let reply = self.reply(now);
        if self.is_descriptor() {
            (self.overrun, self.is_cancelled) = (0, false);
        }
        reply
    }

    /// Records that the program has received the expiration. An expired periodic timer resumes, and
    /// counts the missed periods as overruns.
    fn received(&mut self, now: u64) {
        self.is_queued = false;
        if std::mem::take(&mut self.has_expired) {
            let (deadline, interval) = (self.exact_deadline(), i128::from(self.interval));
            // `missed` is `None` for a timer without a period, which is then disarmed.
            let missed = (i128::from(now) - deadline).max(0).checked_div(interval);
            self.overrun = missed.unwrap_or(0) as u64;
            self.set_deadline(
                missed.map_or(NEVER.into(), |missed| deadline + interval * (missed + 1)),
            );
        }
    }

    /// Returns whether the timer's signal is still pending, or its timerfd is still unread.
    fn is_pending(&self) -> bool {
        let Notification { signal, thread, .. } = self.notification;
        // `ShdPnd` lists the signals pending for the whole process, and `SigPnd` those for one
        // thread.
        match thread {
            _ if self.is_descriptor() => has_unread(self.target.as_fd()),
            0 => has_signal(self.process, self.process, "ShdPnd", signal),
            _ => has_signal(self.process, thread, "SigPnd", signal),
        }
    }

    /// Notifies the program of the timer's expiration, or returns false if an earlier notification
    /// is still pending. Errors are ignored, because they mean that the receiver is gone.
    fn send(&mut self) -> bool {
        let Notification {
            signal,
            thread,
            value,
        } = self.notification;
        match self.id {
            _ if self.is_queued => return false,
            TimerId::Alarm => crate::process::send(&[self.process], Signal::ALARM),
            TimerId::Posix(_) if signal < FIRST_QUEUED_SIGNAL && self.is_pending() => return false,
            TimerId::Posix(id) => match (TimerInfo::new(signal, id, value), thread) {
                (info, 0) => info.send_to_process(self.process),
                (info, _) => info.send_to_thread(self.process, thread),
            },
            TimerId::Descriptor(_) => {
                // Add the overruns that were never fetched, as happens when a program reads the
                // timerfd by a raw system call.
                let count = std::mem::take(&mut self.overrun).saturating_add(1);
                let _ = send(&self.target, &count.to_ne_bytes(), SendFlags::NOSIGNAL);
            }
        }
        self.is_queued = true;
        true
    }
}
