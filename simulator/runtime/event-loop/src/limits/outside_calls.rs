//! Estimates when a server outside the run, such as a test's mock, owes a program an answer.
//!
//! That server lives by the wall clock, so the client would time out at once if virtual time
//! skipped. An answer may be due while a thread waits for the socket. But an event loop always
//! does, so the time is limited, for TCP by who has spoken last.

use std::time::{Duration, Instant};

use procfs::process::{FDInfo, FDTarget, Process};
use quorate_schedule::{Findings, tcp_packets};

/// How long an answer is due after a request by TCP. Some requests get none.
const AFTER_REQUEST: Duration = Duration::from_secs(5);
/// The same, if it is unknown who has spoken last.
const IN_DOUBT: Duration = Duration::from_secs(1);
/// The same, after what may be only a part of an answer.
const AFTER_ANSWER: Duration = Duration::from_millis(100);

/// A program's connection to a server outside the run.
#[derive(Debug)]
pub(super) struct OutsideCall {
    /// The call, in words for the user.
    pub(super) occasion: String,
    process: u32,
    fd: i32,
    inode: u32,
    sent: u32,
    received: u32,
    is_unanswered: bool,
    /// Whether a wait has once been in vain, as for an event loop that keeps the connection open.
    has_expired: bool,
    /// The end of the present wait, if a thread waits for the socket.
    due_until: Option<Instant>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    Due,
    NotDue,
    /// Virtual time goes on, although the client may be waiting.
    GivenUp,
    Closed,
}

impl OutsideCall {
    pub(super) fn new(process: u32, inode: u32, occasion: String) -> Self {
        Self {
            occasion,
            process,
            fd: -1,
            inode,
            sent: 0,
            received: 0,
            is_unanswered: false,
            has_expired: false,
            due_until: None,
        }
    }

    /// Examines the connection. Call this while all programs are blocked.
    pub(super) fn examine(&mut self, threads: &(impl Findings + ?Sized)) -> Answer {
        let Some(fd) = self.find_descriptor() else {
            return Answer::Closed;
        };
        self.fd = fd;
        if let Some((sent, received)) = tcp_packets(self.process as i32, fd) {
            self.count(sent, received);
        }
        let now = Instant::now();
        if !threads.awaits_descriptor(self.process, fd) {
            self.due_until = None;
            // The client may wait in a way that the preload library does not see.
            return if self.is_unanswered {
                Answer::GivenUp
            } else {
                Answer::NotDue
            };
        }
        let end = self
            .due_until
            .unwrap_or(now + self.unless_expired(IN_DOUBT));
        self.due_until = Some(end);
        if now < end {
            return Answer::Due;
        }
        self.has_expired = true;
        Answer::GivenUp
    }

    fn unless_expired(&self, patience: Duration) -> Duration {
        patience * u32::from(!self.has_expired)
    }

    fn find_descriptor(&self) -> Option<i32> {
        let is_own = |it: &FDInfo| matches!(it.target, FDTarget::Socket(inode) if inode as u32 == self.inode);
        let process = self.process as i32;
        let known = FDInfo::from_raw_fd(process, self.fd).ok().filter(is_own);
        let moved = || {
            Process::new(process)
                .ok()?
                .fd()
                .ok()?
                .flatten()
                .find(is_own)
        };
        Some(known.or_else(moved)?.fd)
    }

    fn count(&mut self, sent: u32, received: u32) {
        let has_sent = std::mem::replace(&mut self.sent, sent) != sent;
        let has_received = std::mem::replace(&mut self.received, received) != received;
        let patience = match (has_sent, has_received) {
            (true, false) if !self.is_unanswered => AFTER_REQUEST,
            (_, false) => return,
            // A client that has got one answer may have asked again at once.
            (true, true) => self.unless_expired(IN_DOUBT),
            (false, true) => self.unless_expired(AFTER_ANSWER),
        };
        self.is_unanswered = !has_received;
        self.due_until = Some(Instant::now() + patience);
    }
}
