//! Lets virtual time pass for a client that repeats a refused request without a pause.
//!
//! Virtual time advances only while programs are blocked, and a refusal such as `CS_ERR_TRY_AGAIN`
//! ends only when time advances. A client that retries in a busy loop would therefore loop for
//! ever. So the daemon delays the retries with an exponential backoff, which blocks the client:
//!
//! ```text
//! retry   1 to 15   16       17       18       ...   25 and later
//! delay   none      0.1 ms   0.2 ms   0.4 ms   ...   50 ms
//! ```
//!
//! A request counts as a retry only if no virtual time has passed since the refusal. A client that
//! sleeps between its attempts is never delayed.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_ipc::server::ConnId;

/// The number of the first retry that is delayed. Earlier retries are answered at once.
const FIRST_DELAYED_RETRY: u32 = 16;

const FIRST_DELAY: Duration = Duration::from_micros(100);
const LONGEST_DELAY: Duration = Duration::from_millis(50);

/// Detects clients that retry in a busy loop, by tracking the connections whose last request was
/// refused.
#[derive(Debug, Default)]
pub(crate) struct Retries {
    /// Whether the requests of busy loops are delayed at all. This must be false while virtual time
    /// does not advance, or a delayed request would wait for ever.
    pub(crate) are_delayed: bool,
    refused: BTreeMap<ConnId, Refusals>,
}

/// A series of requests on one connection that the daemon has all refused with `CS_ERR_TRY_AGAIN`
/// or `CS_ERR_BUSY`.
#[derive(Debug, Default)]
struct Refusals {
    /// The virtual time at which the connection's last request was refused; `None` once the next
    /// request has arrived.
    at: Option<Duration>,
    /// How many times in a row the client has retried without a pause.
    retries: u32,
}

impl Retries {
    pub(crate) fn refused(&mut self, conn: ConnId, now: Duration) {
        self.refused.entry(conn).or_default().at = Some(now);
    }

    pub(crate) fn disconnected(&mut self, conn: ConnId) {
        self.refused.remove(&conn);
    }

    /// Returns the virtual time by which to delay a request that arrives now, if its client is in a
    /// busy loop. Counts the request as one more retry, or resets the count if it is not a retry.
    pub(crate) fn delay(&mut self, conn: ConnId, now: Duration) -> Option<Duration> {
        let Refusals { at, retries } = self.refused.get_mut(&conn)?;
        // `take` forgets the refusal, so the series continues only if this request is refused too.
        if at.take() != Some(now) || !self.are_delayed {
            self.refused.remove(&conn);
            return None;
        }
        *retries = retries.saturating_add(1);
        // The subtraction fails for the first retries, which get no delay.
        let factor = 2_u32.saturating_pow(retries.checked_sub(FIRST_DELAYED_RETRY)?);
        Some((FIRST_DELAY * factor).min(LONGEST_DELAY))
    }
}
