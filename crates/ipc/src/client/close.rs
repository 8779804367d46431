//! Closes a connection.
//!
//! When a connection closes, corosync discards the requests that it has not read. A multicast has
//! no reply, so the program would never learn of that loss. An orderly close therefore keeps the
//! socket open until corosync has read this process's messages.

use super::channel::{Channel, with_transport};
use super::transport::Transport;
use super::{Call, Connection, relaxed};
use crate::error::Error;
use crate::{process, side_channels, sys};
use std::mem;
use std::os::fd::AsFd;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// How long a connection without a timeout waits for a daemon that reads nothing. Corosync reads
/// nothing while it recovers from a node's failure, which takes seconds.
const PATIENCE: Duration = Duration::from_mins(1);

/// The daemon does not announce that it has read a message, so the wait looks at growing intervals.
const SHORTEST_SLEEP: Duration = Duration::from_millis(1);
const LONGEST_SLEEP: Duration = Duration::from_millis(20);

/// The progress of a wait until the daemon has read a connection's messages.
#[derive(Clone, Copy, Debug)]
pub struct Draining {
    last_message: u32,
    unread: u32,
    /// When the time limit has begun, or `None` before the first sleep.
    start: Option<Instant>,
    slept: Duration,
}

/// What the caller of [`Connection::drain`] does next.
#[derive(Clone, Copy, Debug)]
pub enum Drain {
    /// The daemon has read the messages, or has ended.
    Done,
    GivenUp,
    Sleep(Duration),
}

impl Connection {
    /// Closes the connection for this process. Waits in other threads fail with [`Error::Closed`]
    /// at once. This call then waits until the daemon has read the messages that were sent, or has
    /// ended. It gives up after the connection's timeout, or without one after 60 seconds in which
    /// the daemon has read nothing. The descriptor is closed when the value is dropped.
    ///
    /// A forked child closes only its own copy, as long as an ancestor with the connection runs.
    pub fn close(&self) {
        if self.is_shut_down.load(Ordering::Acquire) {
            return;
        }
        self.closed.store(true, Ordering::Release);
        if let (Some(closing), true) = (&self.closing, self.is_own()) {
            sys::shutdown(closing.as_fd());
        }
        // A thread that has found the connection open may still be writing a message.
        drop(self.lock(&Call::new()));
        let mut draining = self.start_draining();
        while let Drain::Sleep(time) = self.drain(&mut draining) {
            side_channels::sleep(time);
        }
        self.close_at_once();
    }

    /// Closes the connection like [`Self::close`], but lets the daemon discard unread messages.
    pub fn close_at_once(&self) {
        self.closed.store(true, Ordering::Release);
        if self.is_shut_down.swap(true, Ordering::AcqRel) {
            return;
        }
        self.withdraw_offer();
        // `mark_broken` may have shut the socket down, after which a hang-up proves nothing.
        let daemon_gone = if self.broken.load(Ordering::Acquire) {
            self.daemon_gone.load(Ordering::Acquire)
        } else {
            self.has_daemon_ended().unwrap_or(false)
        };
        if self.is_own() {
            sys::shutdown(self.setup.as_fd());
            with_transport!(&self.channel, t => t.close());
            // Wake the calls that wait for an earlier call to finish.
            sys::futex_wake(&self.state.get().received, i32::MAX);
        }
        // A daemon that has crashed cannot remove the connection's files.
        if daemon_gone {
            with_transport!(&self.channel, t => t.clean_up());
        }
    }

    /// Begins a wait for the messages that were sent until now. A thread that goes on sending does
    /// not prolong it.
    pub fn start_draining(&self) -> Draining {
        Draining {
            last_message: relaxed::get(&self.last_message),
            unread: 0,
            start: None,
            slept: Duration::ZERO,
        }
    }

    /// Decides by the rule of [`Self::close`] how the wait goes on. Takes no lock.
    pub fn drain(&self, wait: &mut Draining) -> Drain {
        let before = mem::replace(&mut wait.unread, self.unread_requests(wait.last_message));
        if wait.unread == 0 && !(wait.start.is_some() && self.may_synchronize()) {
            return Drain::Done;
        }
        if wait.unread < before && self.timeout.is_none() {
            (wait.start, wait.slept) = (None, Duration::ZERO);
        }
        // The sleeps are counted too, because a test's manual clock stands still meanwhile.
        let start = wait.start.get_or_insert_with(Instant::now);
        let waited = start.elapsed().max(wait.slept);
        if waited >= self.timeout.unwrap_or(PATIENCE) {
            return Drain::GivenUp;
        }
        let time = (waited / 16).clamp(SHORTEST_SLEEP, LONGEST_SLEEP);
        wait.slept += time;
        Drain::Sleep(time)
    }

    /// Returns whether a new ring may be synchronizing. The notice of a process's end then overtakes
    /// the messages that corosync has just read, and other nodes drop those.
    fn may_synchronize(&self) -> bool {
        let level = with_transport!(&self.channel, t => t.flow_control());
        matches!(level, Ok(1..)) && matches!(self.has_daemon_ended(), Ok(false))
    }

    /// Returns how many requests the running daemon has yet to read, up to this process's message
    /// `last_message`. A child that has taken over by `daemon(3)` counts its parent's messages as its
    /// own.
    fn unread_requests(&self, last_message: u32) -> u32 {
        let count = || -> Result<u32, Error> {
            // Read in this order, a concurrent request can only raise the result.
            let posts = self.state.get().posts.load(Ordering::Acquire);
            let later = posts.wrapping_sub(last_message);
            let unread = with_transport!(&self.channel, t => t.unread_requests())?;
            let unread = unread.saturating_sub(later);
            let sender = relaxed::get(&self.sender);
            let is_sender = || sender == process::generation() || self.is_own();
            let are_awaited = sender != 0 && unread > 0 && is_sender();
            Ok(if are_awaited && !self.has_daemon_ended()? {
                unread
            } else {
                0
            })
        };
        count().unwrap_or(0)
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.close();
    }
}
