//! Notices that corosync has long had no token.
//!
//! With the transports udp and udpu, corosync sends even its own packets through the network stack.
//! If a firewall drops them, it forms no ring of its own, and so never reports its loss of quorum.

use std::time::{Duration, Instant};

use quorate_client::cmap::Map;
use quorate_client::{Cmap, Endpoint, Error, Value};

use super::configuration::get_u32;

const TOKENS: &str = "stats.srp.orf_token_rx";
const TOKENS_OF_COROSYNC_2: &str = "runtime.totem.pg.mrp.srp.orf_token_rx";

const INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct TokenWatch {
    checked: Instant,
    /// How many tokens corosync had received at the last check.
    tokens: u64,
    /// For how many checks that number has not risen. Time would also count while corosync or this
    /// process is stopped.
    missed_checks: u32,
}

impl TokenWatch {
    /// Returns `None` if corosync always forms a ring: with knet, and on a simulated node.
    pub(super) fn new(endpoint: &Endpoint, cmap: &Cmap) -> Option<Self> {
        if matches!(endpoint, Endpoint::RunDir(_)) {
            return None;
        }
        let has_knet = match cmap.get("totem.transport") {
            Ok(Some(Value::Text(name))) => name == "knet",
            // Knet is the default since corosync 3.
            Ok(None) => matches!(cmap.get(TOKENS_OF_COROSYNC_2), Ok(None)),
            _ => false,
        };
        (!has_knet).then(|| Self {
            checked: Instant::now(),
            tokens: 0,
            missed_checks: 0,
        })
    }

    pub(super) fn until_check(&self) -> Duration {
        INTERVAL.saturating_sub(self.checked.elapsed())
    }

    /// Returns whether the token has been missing for twice the time in which a ring forms. An idle
    /// ring passes the token on too, several times in each token timeout.
    pub(super) fn is_overdue(&mut self, cmap: &Cmap) -> Result<bool, Error> {
        if !self.until_check().is_zero() {
            return Ok(false);
        }
        self.checked = Instant::now();
        cmap.check_flow_control()?;
        let tokens = received_tokens(cmap)?;
        if std::mem::replace(&mut self.tokens, tokens) != tokens || tokens == 0 {
            self.missed_checks = 0;
            return Ok(false);
        }
        self.missed_checks += 1;
        let timeout = |name| {
            let milliseconds = get_u32(cmap, &format!("runtime.config.totem.{name}"))?;
            Ok::<_, Error>(
                milliseconds.map_or(Duration::MAX, |it| Duration::from_millis(it.into())),
            )
        };
        let to_form_ring = timeout("token")?.saturating_add(timeout("consensus")?);
        // The first missed check may be less than one interval after the last token.
        Ok(INTERVAL * (self.missed_checks - 1) / 2 >= to_form_ring)
    }
}

/// Returns 0 if corosync does not count its tokens. An error can leave the statistics selected.
fn received_tokens(cmap: &Cmap) -> Result<u64, Error> {
    let mut count = cmap.get(TOKENS_OF_COROSYNC_2)?;
    if count.is_none() {
        cmap.select_map(Map::STATS)?;
        count = cmap.get(TOKENS)?;
        cmap.select_map(Map::ICMAP)?;
    }
    Ok(match count {
        Some(Value::U64(count)) => count,
        _ => 0,
    })
}
