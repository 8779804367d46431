//! Keeps cmap's map `stats` up to date on nodes where clients use it.

use std::time::{Duration, SystemTime};

use quorate_conf::Value;
use quorate_engine::NodeId;

use crate::SimDaemons;
use crate::services::cmap::statistics::{
    ConnectionStatistics, Statistics, TotemStatistics, add_connection, add_knet, add_link,
    add_scheduling_misses, add_totals, add_totem,
};

/// How often corosync looks for changes of the values that clients track.
const INTERVAL: Duration = Duration::from_millis(1500);

impl SimDaemons {
    pub(crate) fn update_statistics(&mut self) {
        let used = self.nodes.iter();
        let used = used.filter(|(_, services)| services.cmap.has_statistics_clients());
        for node in used.map(|(node, _)| *node).collect::<Vec<_>>() {
            let keys = self.statistics(node);
            let Some(services) = self.nodes.get_mut(&node) else {
                continue;
            };
            self.activity |= services.cmap.update_statistics(&mut self.server, keys);
            if services.cmap.tracks_passing_time() {
                self.cluster.tick_at(self.now_in_intervals() + INTERVAL);
            }
        }
    }

    /// Sets the time of the programs' wall clock, for the timestamps in `stats`.
    pub fn set_date(&mut self, date: SystemTime) {
        self.start_date = date.checked_sub(self.cluster.now()).unwrap_or(date);
    }

    /// Whether a client waits for a value that only changes with time.
    pub fn awaits_tick(&self) -> bool {
        let mut nodes = self.nodes.values();
        nodes.any(|services| services.cmap.tracks_passing_time())
    }

    /// The last time at which corosync has looked for changes.
    fn now_in_intervals(&self) -> Duration {
        let now = self.cluster.now().as_millis() / INTERVAL.as_millis();
        INTERVAL * u32::try_from(now).unwrap_or(u32::MAX)
    }

    fn statistics(&mut self, node: NodeId) -> Statistics {
        let mut keys = Statistics::new();
        let ring = self.cluster.engine(node).map(|engine| engine.ring().node);
        // The token of an idle ring moves every `hold`; the representative looks for other rings
        // `merge` after it has received the token.
        let timing = self.cluster.running_config(node).timing();
        let [hold, merge] = [timing.hold, timing.merge].map(|time| time.as_millis().max(1));
        let now = self.now_in_intervals().as_millis();
        let number = |times: u128| u64::try_from(times).unwrap_or(u64::MAX);
        let totem = TotemStatistics {
            counters: self.cluster.counters(node),
            idle_tokens: number(now / hold),
            merges: number(now / (hold * merge.div_ceil(hold))),
            is_representative: ring == Some(node),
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
        let misses = self.cluster.scheduling_misses(node);
        let misses = misses[services.cmap.cleared.misses(misses.len())..]
            .iter()
            .rev();
        add_scheduling_misses(
            &mut keys,
            misses.map(|&(end, length)| (self.start_date + end, length)),
        );
        let mut active = 0;
        for connection in self.connections.values().filter(|other| other.node == node) {
            active += 1;
            let connection = ConnectionStatistics {
                service: connection.service,
                process: connection.process,
                number: connection.number,
                requests: connection.requests,
                events: connection.events,
            };
            let name = format!("{}.procname", connection.prefix());
            let known = services.cmap.statistics.get(name.as_bytes()).cloned();
            let name = known.unwrap_or_else(|| program_name(connection.process));
            add_connection(&mut keys, &connection, name);
        }
        add_totals(&mut keys, active, services.closed_connections);
        keys
    }
}

/// The name of a process, or nothing if it has ended.
fn program_name(process: u32) -> Value {
    let name = std::fs::read(format!("/proc/{process}/comm")).unwrap_or_default();
    Value::text(name.trim_ascii_end())
}
