//! Lets virtual time pass for programs that query corosync in a busy loop.
//!
//! Virtual time advances only while programs are blocked, so a loop that polls for a change would
//! wait for ever. A node therefore answers *queries*, the requests that only read state, at a
//! limited rate, after a burst that is free. The delays depend only on the number of queries, so a
//! seed still repeats its run.
//!
//! The limit is a leaky bucket. Each query adds [`QUERY_COST`] to its node's debt, and the passing
//! of virtual time pays the debt off:
//!
//! ```text
//! queries 1 to 10,000   the debt grows to 5 s; all are answered at once
//! query 10,001          the debt exceeds 5 s; the query waits 10 ms, which pays for 20 queries
//! from then on          every 20th query waits 10 ms
//! ```

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_engine::NodeId;
use quorate_ipc::Service;

use quorate_cluster::Cluster;

/// How long the queries of a client wait if it has connected while messages were in flight. The
/// client then sees the effect of these messages, as on a real node: starting and connecting takes
/// a process about this long, and the token rotates many times meanwhile.
const CONNECT_TIME: Duration = Duration::from_millis(2);

/// The virtual time that the rate limit charges for one query. It is several times the real time of
/// a query, so that busy loops on several nodes keep up with the clock.
const QUERY_COST: Duration = Duration::from_micros(500);

/// The debt up to which queries are answered at once, which allows 10,000 queries in a row.
const BURST_ALLOWANCE: Duration = Duration::from_secs(5);

/// How long a query waits if its node is over the limit. Simulating a delay takes more real time
/// than a query, so one long delay is used in place of many short ones.
const DELAY: Duration = Duration::from_millis(10);

/// The rate limits of all nodes. The map holds the virtual time at which each node's debt is paid
/// off.
#[derive(Debug, Default)]
pub(crate) struct QueryRateLimit(BTreeMap<NodeId, Duration>);

impl QueryRateLimit {
    /// Counts one query. Returns the query's delay if the node is over the limit.
    pub(crate) fn charge(&mut self, node: NodeId, now: Duration) -> Option<Duration> {
        let paid_off = self.0.entry(node).or_default();
        *paid_off = now.max(*paid_off) + QUERY_COST;
        (*paid_off > now + BURST_ALLOWANCE).then_some(DELAY)
    }
}

/// Returns the virtual time from which a new connection gets answers to its queries.
///
/// No virtual time passes between two commands of a script, but on a real node the second command
/// sees what the first has set. So while messages are in flight, the queries wait a little.
pub(crate) fn first_answer_time(cluster: &Cluster, node: NodeId, service: Service) -> Duration {
    let is_changing = match service {
        Service::Cpg => !cluster.is_delivered(),
        _ => cluster.backlog(node) > 0,
    };
    if is_changing {
        cluster.now() + CONNECT_TIME
    } else {
        Duration::ZERO
    }
}
