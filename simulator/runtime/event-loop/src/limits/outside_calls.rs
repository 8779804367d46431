//! Estimates when a server outside the run, such as a test's mock, owes a program an answer.
//!
//! That server lives by the wall clock, so the client would time out at once if virtual time
//! skipped. The kernel counts what a TCP connection has sent and received, which shows who has
//! spoken last. Of a Unix socket, only the first call is noticed.

use std::path::Path;
use std::time::{Duration, Instant};

use quorate_schedule::tcp_packets;

use super::kernel_sockets::{self, Owner};

/// How long an answer is due after a request. Some requests, such as lines of a log, get none.
const AFTER_REQUEST: Duration = Duration::from_secs(5);
/// The same, if it is unknown who has spoken last.
const IN_DOUBT: Duration = Duration::from_secs(1);
/// The same, after a part of an answer.
const AFTER_ANSWER: Duration = Duration::from_millis(100);

/// A program's connection to a server outside the run.
#[derive(Debug)]
pub(super) struct OutsideCall {
    /// The call, in words for the user.
    pub(super) occasion: String,
    inode: u32,
    owner: Option<Owner>,
    sent: u32,
    received: u32,
    is_unanswered: bool,
    due_until: Instant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    Due,
    /// Virtual time no longer waits, although the connection is open.
    GivenUp,
    Closed,
}

impl OutsideCall {
    pub(super) fn new(inode: u32, occasion: String) -> Self {
        Self {
            occasion,
            inode,
            owner: None,
            sent: 0,
            received: 0,
            is_unanswered: false,
            due_until: Instant::now() + IN_DOUBT,
        }
    }

    /// Examines the connection. Call this while all programs are blocked.
    pub(super) fn examine(&mut self, cluster: &Path) -> Answer {
        // The socket may have moved to another descriptor, or to a child.
        if !self.owner.is_some_and(|owner| owner.has(self.inode)) {
            self.owner = kernel_sockets::owners(cluster).remove(&self.inode);
        }
        let Some(owner) = self.owner else {
            return Answer::Closed;
        };
        if let Some((sent, received)) = tcp_packets(owner.process, owner.fd) {
            self.count(sent, received);
        }
        if Instant::now() < self.due_until {
            Answer::Due
        } else {
            Answer::GivenUp
        }
    }

    fn count(&mut self, sent: u32, received: u32) {
        let has_sent = std::mem::replace(&mut self.sent, sent) != sent;
        let has_received = std::mem::replace(&mut self.received, received) != received;
        let patience = match (has_sent, has_received) {
            (true, false) if !self.is_unanswered => AFTER_REQUEST,
            (true, true) => IN_DOUBT,
            (false, true) => AFTER_ANSWER,
            (_, false) => return,
        };
        self.is_unanswered = !has_received;
        self.due_until = Instant::now() + patience;
    }
}
