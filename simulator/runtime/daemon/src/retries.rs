//! Lets virtual time pass for a client that repeats a refused request without a pause.
//!
//! Time advances only while programs are blocked, and the refusal ends only with time. So the client's requests are
//! delayed, longer and longer, which blocks it.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_ipc::server::ConnId;

/// Retries in a row that are answered at once.
const FREE_RETRIES: u32 = 16;

/// The first delay, which doubles up to the longest.
const FIRST_DELAY: Duration = Duration::from_micros(100);
const LONGEST_DELAY: Duration = Duration::from_millis(50);

/// The connections whose last request was refused with `CS_ERR_TRY_AGAIN` or `CS_ERR_BUSY`.
#[derive(Debug, Default)]
pub(crate) struct Retries {
    /// Whether time advances at all. If not, a delayed request would wait for ever.
    pub(crate) are_delayed: bool,
    /// When, until the next request; and the number of retries in a row.
    refused: BTreeMap<ConnId, (Option<Duration>, u32)>,
}

impl Retries {
    pub(crate) fn refused(&mut self, conn: ConnId, now: Duration) {
        self.refused.entry(conn).or_default().0 = Some(now);
    }

    pub(crate) fn disconnected(&mut self, conn: ConnId) {
        self.refused.remove(&conn);
    }

    /// The delay of a request that arrives now.
    pub(crate) fn delay(&mut self, conn: ConnId, now: Duration) -> Option<Duration> {
        let (at, retries) = self.refused.get_mut(&conn)?;
        if at.take() != Some(now) || !self.are_delayed {
            self.refused.remove(&conn);
            return None;
        }
        *retries = retries.saturating_add(1);
        let factor = 2_u32.saturating_pow(retries.checked_sub(FREE_RETRIES)?);
        Some((FIRST_DELAY * factor).min(LONGEST_DELAY))
    }
}
