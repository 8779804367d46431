//! Lets virtual time pass for programs that query corosync without a pause.
//!
//! Virtual time advances only while programs are blocked, so such a loop would wait for ever. A
//! node therefore answers queries at a limited rate, after a burst that is free. The delays depend
//! only on the number of queries, so a seed still repeats its run.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_engine::NodeId;
use quorate_ipc::Service;

use quorate_cluster::Cluster;

/// About the real time in which a process starts and connects. The token rotates many times.
const CONNECTING: Duration = Duration::from_millis(2);

/// Several times the real time of a query, so that loops on several nodes keep up with the clock.
const QUERY: Duration = Duration::from_micros(500);

/// The time of the queries that are free: 10,000 of them.
const ALLOWANCE: Duration = Duration::from_secs(5);

/// A delay takes more real time than a query, so one delay pays for many queries.
const DELAY: Duration = Duration::from_millis(10);

/// For each node, the virtual time at which its queries so far are paid off.
#[derive(Debug, Default)]
pub(crate) struct Polling(BTreeMap<NodeId, Duration>);

impl Polling {
    /// Counts a query, and returns its delay if it has one.
    pub(crate) fn charge(&mut self, node: NodeId, now: Duration) -> Option<Duration> {
        let paid_off = self.0.entry(node).or_default();
        *paid_off = now.max(*paid_off) + QUERY;
        (*paid_off > now + ALLOWANCE).then_some(DELAY)
    }
}

/// Returns from when a new connection gets answers to its queries. No virtual time passes between
/// two commands of a script, but on a real node, the second command sees what the first has set.
pub(crate) fn first_answer(cluster: &Cluster, node: NodeId, service: Service) -> Duration {
    let is_changing = match service {
        Service::Cpg => !cluster.is_delivered(),
        _ => cluster.backlog(node) > 0,
    };
    if is_changing {
        cluster.now() + CONNECTING
    } else {
        Duration::ZERO
    }
}
