//! Finds out since when the other node of a pair has been absent.
//!
//! A process may start long after the loss, as when Pacemaker starts it after fencing. Corosync
//! reports no times, but it rewrites its ring file for each new ring. The other node was last
//! present no earlier than one token timeout and one consensus timeout before the lone ring formed.
//!
//! A lone node can form further rings, for example after a pause. So the first process that asks
//! notes the time in cmap, where it holds until the other node joins again.

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use quorate_client::{Cmap, Endpoint, Error};

use crate::session::configuration::{get_text, time_to_form_ring};
use crate::session::survey::join_counts;

/// Its value is the other node's join count, a blank, and the seconds since 1970.
const NOTE: &str = "quorate.ncs.absent_since";

pub(crate) struct Absence {
    /// In seconds since 1970.
    pub(crate) since: u64,
}

impl Absence {
    pub(crate) fn of(
        other: u32,
        own: u32,
        endpoint: &Endpoint,
        cmap: &Cmap,
    ) -> Result<Self, Error> {
        // The count comes first, so that a return in between cannot give it too early a time.
        let joins = join_counts(cmap)?.get(&other).copied().unwrap_or(0);
        let prefix = format!("{joins} ");
        let note = get_text(cmap, NOTE)?.unwrap_or_default();
        if let Some(Ok(since)) = note.strip_prefix(&prefix).map(str::parse) {
            return Ok(Self { since });
        }
        let formed = ring_formed(own, endpoint, cmap)?.unwrap_or_else(SystemTime::now);
        let since = since_1970(formed).saturating_sub(time_to_form_ring(cmap)?.unwrap_or_default());
        let since = since.as_secs();
        cmap.set(NOTE, format!("{prefix}{since}").as_str())?;
        Ok(Self { since })
    }

    /// `time` is in seconds since 1970. A later time than the present comes from the history of a
    /// node with a wrong clock, unless this node's clock has been set back during the absence.
    pub(crate) fn includes(&self, time: u64) -> bool {
        let now = since_1970(SystemTime::now()).as_secs() + 1;
        self.since <= time && (time <= now || now < self.since)
    }
}

/// Returns when the node `own` has entered its ring, unless this process cannot see the ring file.
pub(crate) fn ring_formed(
    own: u32,
    endpoint: &Endpoint,
    cmap: &Cmap,
) -> Result<Option<SystemTime>, Error> {
    let directory = match (endpoint, get_text(cmap, "system.state_dir")?) {
        (Endpoint::RunDir(simulated), _) => simulated.clone(),
        (_, Some(configured)) => configured.into(),
        (_, None) => PathBuf::from("/var/lib/corosync"),
    };
    let file = fs::metadata(directory.join(format!("ringid_{own}")));
    Ok(file.and_then(|file| file.modified()).ok())
}

fn since_1970(time: SystemTime) -> Duration {
    let since = time.duration_since(SystemTime::UNIX_EPOCH);
    since.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn future_fencing_counts_only_after_the_clock_was_set_back() {
        let now = since_1970(SystemTime::now()).as_secs();
        let absent_since = |since| Absence { since };
        assert!(absent_since(now - 300).includes(now - 290));
        assert!(!absent_since(now - 300).includes(now - 310));
        assert!(!absent_since(now - 300).includes(now + 310));
        assert!(absent_since(now + 300).includes(now + 310));
        assert!(!absent_since(now + 300).includes(now + 290));
    }
}
