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
use std::os::fd::AsFd;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// How long a connection without a timeout waits for a daemon that reads nothing. Corosync reads
/// nothing while it recovers from a node's failure, which takes seconds.
const PATIENCE: Duration = Duration::from_secs(60);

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
        let unread = || self.unread_messages();
        if let Some(timeout) = self.timeout {
            wait_while(timeout, || unread() > 0);
        } else {
            while let before @ 1.. = unread() {
                if !wait_while(PATIENCE, || unread() >= before) {
                    break;
                }
            }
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

    /// Returns how many requests the running daemon has yet to read, up to this process's last
    /// message. A child that has taken over by `daemon(3)` counts its parent's messages as its own.
    /// Takes no lock.
    pub fn unread_messages(&self) -> u32 {
        let count = || -> Result<u32, Error> {
            // Read in this order, a concurrent request can only raise the result.
            let posts = self.state.get().posts.load(Ordering::Acquire);
            let later = posts.wrapping_sub(relaxed::get(&self.last_message));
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

/// Sleeps while `condition` holds. Returns false if it has held for all of `limit`.
pub fn wait_while(limit: Duration, condition: impl Fn() -> bool) -> bool {
    let mut start = None;
    // The sleeps are counted too, because a test's manual clock stands still meanwhile.
    for _ in 0..=limit.as_millis() {
        if !condition() {
            return true;
        }
        if start.get_or_insert_with(Instant::now).elapsed() >= limit {
            break;
        }
        side_channels::sleep(Duration::from_millis(1));
    }
    false
}
