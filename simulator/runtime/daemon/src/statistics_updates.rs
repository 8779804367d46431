//! Keeps cmap's map `stats` up to date, on the nodes where a client has selected that map.
//!
//! The simulation does not count into the map as things happen. After each dispatch it computes all
//! keys afresh from the cluster model and the connections, and cmap notifies trackers of the
//! differences. `services/cmap/statistics.rs` defines the keys.

use std::time::{Duration, SystemTime};

use quorate_conf::Value;
use quorate_engine::NodeId;

use crate::SimDaemons;
use crate::services::cmap::statistics::{
    Statistics, TotemStatistics, add_connection, add_knet, add_link, add_scheduling_misses,
    add_totals, add_totem, connection_prefix,
};

/// How often corosync scans the map `stats` for changes of the values that clients track.
const SCAN_INTERVAL: Duration = Duration::from_millis(1500);

impl SimDaemons {
    /// Recomputes the map `stats` on each node where a client uses it. If a client tracks a counter
    /// that rises with time alone, also schedules the next update.
    pub(crate) fn update_statistics(&mut self) {
        let used = self.nodes.iter();
        let used = used.filter(|(_, services)| services.cmap.has_statistics_clients());
        for node in used.map(|(node, _)| *node).collect::<Vec<_>>() {
            let keys = self.collect_statistics(node);
            let Some(services) = self.nodes.get_mut(&node) else {
                continue;
            };
            self.activity |= services.cmap.update_statistics(&mut self.server, keys);
            if services.cmap.tracks_passing_time() {
                self.cluster.tick_at(self.last_scan_time() + SCAN_INTERVAL);
            }
        }
    }

    /// Sets the date that the programs' wall clock shows now, for the timestamps in cmap's map
    /// `stats`.
    pub fn set_date(&mut self, date: SystemTime) {
        self.start_date = date.checked_sub(self.cluster.now()).unwrap_or(date);
    }

    /// Returns whether a client tracks a counter that rises with time alone, such as the number of
    /// received tokens. Such a client keeps getting events as long as virtual time advances.
    pub fn awaits_tick(&self) -> bool {
        let mut nodes = self.nodes.values();
        nodes.any(|services| services.cmap.tracks_passing_time())
    }

    /// Returns the virtual time of corosync's latest scan of the map `stats`: the present time,
    /// rounded down to a multiple of [`SCAN_INTERVAL`].
    fn last_scan_time(&self) -> Duration {
        let now = self.cluster.now().as_millis() / SCAN_INTERVAL.as_millis();
        SCAN_INTERVAL * u32::try_from(now).unwrap_or(u32::MAX)
    }

    fn collect_statistics(&mut self, node: NodeId) -> Statistics {
        let mut keys = Statistics::new();
        let representative = self.cluster.engine(node).map(|engine| engine.ring().node);
        // The model does not simulate an idle ring, so its counters are derived from the time. The
        // token moves every `hold`; the representative looks for other rings `merge` after it has
        // received the token.
        let timing = self.cluster.running_config(node).timing();
        let [hold, merge] = [timing.hold, timing.merge].map(|time| time.as_millis().max(1));
        let now = self.last_scan_time().as_millis();
        let number = |times: u128| u64::try_from(times).unwrap_or(u64::MAX);
        let totem = TotemStatistics {
            counters: self.cluster.counters(node),
            idle_tokens: number(now / hold),
            merges: number(now / (hold * merge.div_ceil(hold))),
            is_representative: representative == Some(node),
        };
        add_totem(&mut keys, &totem);
        let links = self.with_cfg(node, |_, context| context.knet_links());
        if let Some(links) = links.flatten() {
            add_knet(&mut keys);
            links.iter().for_each(|link| add_link(&mut keys, link));
        }
        let Some(services) = self.nodes.get_mut(&node) else {
            return keys;
        };
        // Add the pauses of the node's corosync that no client has cleared, with their dates.
        let misses = self.cluster.scheduling_misses(node);
        let cleared = services.cmap.cleared.clear_misses(misses.len());
        let latest_first = misses[cleared..].iter().rev();
        let dated = latest_first.map(|&(end, length)| (self.start_date + end, length));
        add_scheduling_misses(&mut keys, dated);
        // Add the keys of each open connection to the node, and the totals.
        let mut active = 0;
        for connection in self.connections.values().filter(|other| other.node == node) {
            active += 1;
            // Read the program's name from /proc only once for each connection.
            let name = format!("{}.procname", connection_prefix(connection));
            let known = services.cmap.statistics.get(name.as_bytes()).cloned();
            let name = known.unwrap_or_else(|| program_name(connection.process));
            add_connection(&mut keys, connection, name);
        }
        add_totals(&mut keys, active, services.closed_connections);
        keys
    }
}

/// Returns the name of a process as a cmap value. The name is empty if the process has ended.
fn program_name(process: u32) -> Value {
    let name = std::fs::read(format!("/proc/{process}/comm")).unwrap_or_default();
    Value::text(name.trim_ascii_end())
}
