//! Limits the errors that a node reports to each peer by ICMP, as `icmp_ratelimit` does; see icmp(7).
//!
//! So a client that calls a closed port often is refused at first, and then mostly gets no answer.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use crate::network::settings::Settings;

/// How many errors a peer gets at once after a pause.
const BURST: u32 = 6;
/// About the time between two packets that corosync sends to a peer.
const HEARTBEAT: Duration = Duration::from_millis(250);

#[derive(Debug, Default)]
pub(super) struct IcmpLimit {
    /// For each peer, the time that its errors have used up, and when that was counted.
    debts: BTreeMap<IpAddr, (Duration, Duration)>,
    /// The peers whose corosync the node rejects all the time.
    rejected: BTreeSet<IpAddr>,
}

impl IcmpLimit {
    /// Returns whether the node may send an error to `peer` now, and counts that.
    pub(super) fn admits(&mut self, peer: IpAddr, settings: &Settings, now: Duration) -> bool {
        let interval = settings.icmp_interval(peer);
        let debt = self.debt(peer, interval, now);
        let admits = *debt + interval <= interval * BURST;
        if admits {
            *debt += interval;
        }
        admits
    }

    /// Follows a change of the firewall, which now rejects the corosync of these peers.
    pub(super) fn follow(&mut self, peers: BTreeSet<IpAddr>, settings: &Settings, now: Duration) {
        for peer in &self.rejected ^ &peers {
            self.debt(peer, settings.icmp_interval(peer), now);
        }
        self.rejected = peers;
    }

    fn debt(&mut self, peer: IpAddr, interval: Duration, now: Duration) -> &mut Duration {
        let (debt, counted_at) = self.debts.entry(peer).or_insert((Duration::ZERO, now));
        let passed = now - std::mem::replace(counted_at, now);
        if self.rejected.contains(&peer) {
            *debt += interval.mul_f64(passed.div_duration_f64(HEARTBEAT));
        }
        *debt = debt.saturating_sub(passed).min(interval * BURST);
        debt
    }
}
