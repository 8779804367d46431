//! Notices that corosync has long had no token.
//!
//! With the transports udp and udpu, corosync sends even its own packets through the network stack.
//! If a firewall drops them, it forms no ring of its own, and so never reports its loss of quorum.

use std::time::{Duration, Instant};

use quorate_client::cmap::Map;
use quorate_client::{Cmap, Endpoint, Error, Options, Value};

use super::configuration::time_to_form_ring;
use crate::join::connect_with_retry;

const TOKENS: &str = "stats.srp.orf_token_rx";
const TOKENS_OF_COROSYNC_2: &str = "runtime.totem.pg.mrp.srp.orf_token_rx";

const INTERVAL: Duration = Duration::from_secs(1);

/// A connection for reading how many tokens corosync has received. The other connection to cmap
/// cannot change its map while a list of keys is open, which a timeout can leave behind.
pub(super) struct TokenCounter {
    pub(super) cmap: Cmap,
    key: &'static str,
}

impl TokenCounter {
    /// Returns `None` if corosync always forms a ring: with knet, and on a simulated node.
    pub(super) fn connect(options: &Options, cmap: &Cmap) -> Result<Option<Self>, Error> {
        if matches!(options.endpoint, Endpoint::RunDir(_)) {
            return Ok(None);
        }
        let key = match cmap.get("totem.transport")? {
            _ if cmap.get(TOKENS_OF_COROSYNC_2)?.is_some() => TOKENS_OF_COROSYNC_2,
            Some(Value::Text(transport)) if transport != "knet" => TOKENS,
            _ => return Ok(None),
        };
        let cmap = connect_with_retry(options, Cmap::connect)?;
        if key == TOKENS {
            cmap.select_map(Map::STATS)?;
        }
        Ok(Some(Self { cmap, key }))
    }
}

pub(super) struct TokenWatch {
    checked: Instant,
    /// How many tokens corosync had received at the last check.
    tokens: u64,
    /// For how many checks that number has not risen. Time would also count while corosync or this
    /// process is stopped.
    missed_checks: u32,
}

impl TokenWatch {
    pub(super) fn new() -> Self {
        Self {
            checked: Instant::now(),
            tokens: 0,
            missed_checks: 0,
        }
    }

    pub(super) fn until_check(&self) -> Duration {
        INTERVAL.saturating_sub(self.checked.elapsed())
    }

    /// Returns whether the token has been missing for twice the time in which a ring forms. An idle
    /// ring passes the token on too, several times in each token timeout.
    pub(super) fn is_overdue(
        &mut self,
        counter: &TokenCounter,
        cmap: &Cmap,
    ) -> Result<bool, Error> {
        if !self.until_check().is_zero() {
            return Ok(false);
        }
        self.checked = Instant::now();
        cmap.check_flow_control()?;
        let Some(Value::U64(tokens)) = counter.cmap.get(counter.key)? else {
            return Ok(false);
        };
        if std::mem::replace(&mut self.tokens, tokens) != tokens {
            self.missed_checks = 0;
            return Ok(false);
        }
        self.missed_checks += 1;
        let to_form_ring = time_to_form_ring(cmap)?.unwrap_or(Duration::MAX);
        // The first missed check may be less than one interval after the last token.
        Ok(INTERVAL * (self.missed_checks - 1) / 2 >= to_form_ring)
    }
}
