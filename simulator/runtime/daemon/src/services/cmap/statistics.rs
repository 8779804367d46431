//! The names and values of the keys in cmap's map `stats`, as in corosync 3.1.7.
//!
//! The simulation counts connections, links, messages, tokens, rings and pauses. The counters of
//! packets and the times are 0, because the simulation has neither real packets nor real processing
//! times. Each `add_*` function for a fixed set of keys therefore sets all of them to 0 first, and
//! then overwrites the keys that are counted.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use quorate_cluster::Counters;
use quorate_conf::Value;
use quorate_proto::cmap::value_type as kind;

use crate::Connection;
use crate::services::cfg::link_status::KnetLink;
use crate::services::cmap::map::fixed_size;

pub(crate) type Statistics = BTreeMap<Vec<u8>, Value>;

/// A value type, such as `kind::U32`, and the names of the keys of that type without their common
/// prefix.
type KeyGroup = (u8, &'static [&'static str]);

/// The keys of totem, below `stats`.
const TOTEM: [KeyGroup; 4] = [
    (
        kind::U32,
        &[
            "pg.msg_queue_avail",
            "pg.msg_reserved",
            "srp.continuous_gather",
            "srp.continuous_sendmsg_failures",
            "srp.mtt_rx_token",
            "srp.avg_token_workload",
            "srp.avg_backlog_calc",
        ],
    ),
    (kind::U8, &["srp.firewall_enabled_or_nic_failure"]),
    (kind::U64, &["srp.time_since_token_last_received"]),
    (
        kind::U64,
        &[
            "srp.orf_token_tx",
            "srp.orf_token_rx",
            "srp.memb_merge_detect_tx",
            "srp.memb_merge_detect_rx",
            "srp.memb_join_tx",
            "srp.memb_join_rx",
            "srp.mcast_tx",
            "srp.mcast_retx",
            "srp.mcast_rx",
            "srp.memb_commit_token_tx",
            "srp.memb_commit_token_rx",
            "srp.token_hold_cancel_tx",
            "srp.token_hold_cancel_rx",
            "srp.operational_entered",
            "srp.operational_token_lost",
            "srp.gather_entered",
            "srp.gather_token_lost",
            "srp.commit_entered",
            "srp.commit_token_lost",
            "srp.recovery_entered",
            "srp.recovery_token_lost",
            "srp.consensus_timeouts",
            "srp.rx_msg_dropped",
        ],
    ),
];

/// The keys of the transport knet as a whole, below `stats.knet.handle`.
const KNET: [KeyGroup; 1] = [(
    kind::U64,
    &[
        "tx_uncompressed_packets",
        "tx_compressed_packets",
        "tx_compressed_original_bytes",
        "tx_compressed_size_bytes",
        "tx_compress_time_min",
        "tx_compress_time_max",
        "tx_compress_time_ave",
        "rx_compressed_packets",
        "rx_compressed_original_bytes",
        "rx_compressed_size_bytes",
        "rx_compress_time_min",
        "rx_compress_time_max",
        "rx_compress_time_ave",
        "tx_crypt_time_min",
        "tx_crypt_time_max",
        "tx_crypt_time_ave",
        "tx_crypt_byte_overhead",
        "tx_crypt_packets",
        "rx_crypt_time_min",
        "rx_crypt_time_max",
        "rx_crypt_time_ave",
        "rx_crypt_packets",
    ],
)];

/// The keys of each knet link, below `stats.knet.nodeN.linkM`.
const LINK: [KeyGroup; 3] = [
    (kind::U8, &["enabled", "connected"]),
    (
        kind::U32,
        &[
            "mtu",
            "tx_pmtu_errors",
            "tx_pmtu_retries",
            "tx_ping_errors",
            "tx_ping_retries",
            "tx_pong_errors",
            "tx_pong_retries",
            "tx_data_errors",
            "tx_data_retries",
            "latency_min",
            "latency_max",
            "latency_ave",
            "latency_samples",
            "down_count",
            "up_count",
        ],
    ),
    (
        kind::U64,
        &[
            "tx_data_packets",
            "rx_data_packets",
            "tx_data_bytes",
            "rx_data_bytes",
            "tx_ping_packets",
            "rx_ping_packets",
            "tx_ping_bytes",
            "rx_ping_bytes",
            "tx_pong_packets",
            "rx_pong_packets",
            "tx_pong_bytes",
            "rx_pong_bytes",
            "tx_pmtu_packets",
            "rx_pmtu_packets",
            "tx_pmtu_bytes",
            "rx_pmtu_bytes",
            "tx_total_packets",
            "rx_total_packets",
            "tx_total_bytes",
            "rx_total_bytes",
            "tx_total_errors",
            "rx_total_retries",
        ],
    ),
];

/// The keys of each client's connection, below [`connection_prefix`].
const CONNECTION: [KeyGroup; 3] = [
    (kind::I32, &["queueing"]),
    (kind::U32, &["queued", "sent", "flow_control"]),
    (
        kind::U64,
        &[
            "invalid_request",
            "overload",
            "requests",
            "responses",
            "dispatched",
            "send_retries",
            "recv_retries",
            "flow_control_count",
        ],
    ),
];

/// Returns the common prefix of a connection's keys in the map `stats`, such as
/// `stats.ipcs.service2.4711.0x1a` for cpg, process 4711 and connection 26. The connection's number
/// stands where corosync puts the address of its connection object.
pub(crate) fn connection_prefix(connection: &Connection) -> String {
    let service = super::runtime_keys::service_id(connection.service);
    let (process, number) = (connection.process, connection.number);
    format!("stats.ipcs.service{service}.{process}.{number:#x}")
}

fn set(keys: &mut Statistics, name: String, value: Value) {
    keys.insert(name.into_bytes(), value);
}

/// Adds the key `PREFIX.NAME` to `keys` for each name in `names`. Its value is 0, in the numeric
/// type of the name's group.
fn add_zeros(keys: &mut Statistics, prefix: &str, names: &[KeyGroup]) {
    for (kind, names) in names {
        let size = fixed_size(*kind).unwrap_or(8);
        let zero = Value::decode(*kind, &0_u64.to_ne_bytes()[..size]);
        for name in *names {
            set(keys, format!("{prefix}.{name}"), zero.clone());
        }
    }
}

pub(crate) struct TotemStatistics {
    pub(crate) counters: Counters,
    /// How often the ring's token has passed this node while the ring had nothing to send. The
    /// cluster model does not count these rotations, so they are added to its count for
    /// `orf_token_rx`.
    pub(crate) idle_tokens: u64,
    /// The number of messages by which the ring's representative has looked for other rings to
    /// merge with.
    pub(crate) merges: u64,
    /// Whether this node is its ring's representative, the node named in the ring id. Only that
    /// node sends the messages counted in `merges`; all members count them as received.
    pub(crate) is_representative: bool,
}

/// Adds the keys `stats.srp.*` and `stats.pg.*`.
pub(crate) fn add_totem(keys: &mut Statistics, totem: &TotemStatistics) {
    add_zeros(keys, "stats", &TOTEM);
    let counters = totem.counters;
    let merges_sent = if totem.is_representative {
        totem.merges
    } else {
        0
    };
    for (name, number) in [
        ("mcast_tx", counters.sent),
        ("mcast_rx", counters.received),
        ("orf_token_tx", counters.rings_as_representative),
        ("orf_token_rx", counters.tokens + totem.idle_tokens),
        ("memb_merge_detect_tx", merges_sent),
        ("memb_merge_detect_rx", totem.merges),
        ("operational_token_lost", counters.tokens_lost),
        ("consensus_timeouts", counters.consensus_timeouts),
        (
            "gather_entered",
            counters.rings + counters.consensus_timeouts,
        ),
        ("commit_entered", counters.rings),
        ("recovery_entered", counters.rings),
        ("operational_entered", counters.rings),
    ] {
        set(keys, format!("stats.srp.{name}"), Value::U64(number));
    }
}

/// Adds the keys `stats.knet.handle.*`, which count compression and encryption.
pub(crate) fn add_knet(keys: &mut Statistics) {
    add_zeros(keys, "stats.knet.handle", &KNET);
}

pub(crate) fn add_link(keys: &mut Statistics, link: &KnetLink) {
    let prefix = format!("stats.knet.node{}.link{}", link.node, link.number);
    add_zeros(keys, &prefix, &LINK);
    set(keys, format!("{prefix}.enabled"), Value::U8(1));
    let connected = Value::U8(link.connected);
    set(keys, format!("{prefix}.connected"), connected);
    for (name, number) in [
        ("mtu", link.mtu),
        ("down_count", link.down_count),
        ("up_count", link.up_count),
    ] {
        set(keys, format!("{prefix}.{name}"), Value::U32(number));
    }
}

/// Adds the keys that describe one connection of a client. `name` is the name of the client's
/// program.
pub(crate) fn add_connection(keys: &mut Statistics, connection: &Connection, name: Value) {
    let prefix = connection_prefix(connection);
    add_zeros(keys, &prefix, &CONNECTION);
    for (name, number) in [
        ("requests", connection.requests),
        ("responses", connection.requests),
        ("dispatched", connection.events),
    ] {
        set(keys, format!("{prefix}.{name}"), Value::U64(number));
    }
    set(keys, format!("{prefix}.procname"), name);
}

/// Adds the keys `stats.ipcs.global.*`: the numbers of open and of closed connections.
pub(crate) fn add_totals(keys: &mut Statistics, active: u64, closed: u64) {
    for (name, number) in [("active", active), ("closed", closed)] {
        let key = format!("stats.ipcs.global.{name}");
        set(keys, key, Value::U64(number));
    }
}

/// Adds the keys `stats.schedmiss.*` for the last ten times that corosync was paused for long.
/// `misses` yields the end and the length of each pause, the latest first.
pub(crate) fn add_scheduling_misses(
    keys: &mut Statistics,
    misses: impl Iterator<Item = (SystemTime, Duration)>,
) {
    for (number, (end, length)) in misses.take(10).enumerate() {
        let end = end
            .duration_since(SystemTime::UNIX_EPOCH)
            .unwrap_or_default();
        let length = Value::decode(kind::F32, &(length.as_secs_f32() * 1000.0).to_ne_bytes());
        let prefix = format!("stats.schedmiss.{number}");
        let timestamp = Value::U64(end.as_millis() as u64);
        set(keys, format!("{prefix}.timestamp"), timestamp);
        set(keys, format!("{prefix}.delay"), length);
    }
}

/// The counts that clients have cleared by setting a key `stats.clear.*`.
///
/// The simulation's own counters run from the node's start and are never reset. Clearing a counter
/// remembers its value, which is subtracted from then on.
#[derive(Debug, Default)]
pub(crate) struct Cleared {
    /// The key prefixes of the counters that the next update clears.
    requested: Vec<&'static str>,
    /// The value that each cleared counter had when it was last cleared, by key.
    counts: BTreeMap<Vec<u8>, u64>,
    /// How many of the oldest pauses of the node's corosync a client has cleared from
    /// `stats.schedmiss`.
    misses: usize,
}

impl Cleared {
    /// Notes that a client has set a key `stats.clear.*`, so that the next update clears the
    /// counters that the key stands for. Returns false if corosync has no such key.
    pub(crate) fn request(&mut self, key: &[u8]) -> bool {
        let commands = [
            ("stats.clear.knet", "stats.knet."),
            ("stats.clear.ipc", "stats.ipcs."),
            ("stats.clear.totem", "stats.srp."),
            ("stats.clear.schedmiss", "stats.schedmiss."),
            ("stats.clear.all", "stats."),
        ];
        let found = commands
            .iter()
            .find(|(command, _)| key.starts_with(command.as_bytes()));
        self.requested.extend(found.map(|(_, prefix)| *prefix));
        found.is_some()
    }

    /// Returns how many of the oldest pauses to leave out of `stats.schedmiss.*`, because a client
    /// has cleared them. `all` is the number of pauses so far. If a request to clear the list is
    /// pending, all of them are left out from now on.
    pub(crate) fn clear_misses(&mut self, all: usize) -> usize {
        let mut requested = self.requested.iter();
        if requested.any(|prefix| "stats.schedmiss.".starts_with(prefix)) {
            self.misses = all;
        }
        self.misses
    }

    /// Carries out the pending requests to clear counters, and subtracts from each counter in
    /// `keys` the value that it had when it was last cleared.
    pub(crate) fn subtract_from(&mut self, keys: &mut Statistics) {
        let requested = std::mem::take(&mut self.requested);
        self.counts.retain(|key, _| keys.contains_key(key));
        for (key, value) in keys {
            let is_requested = requested
                .iter()
                .any(|prefix| key.starts_with(prefix.as_bytes()));
            let mut since_clearing = |count: u64| {
                if is_requested {
                    self.counts.insert(key.clone(), count);
                }
                count.saturating_sub(self.counts.get(key).copied().unwrap_or(0))
            };
            // Only counters are cleared, not values that describe the present state or a date.
            match value {
                Value::U64(count)
                    if !key.ends_with(b".active") && !key.ends_with(b".timestamp") =>
                {
                    *count = since_clearing(*count)
                }
                Value::U32(count) if key.ends_with(b"_count") => {
                    *count = since_clearing((*count).into()) as u32
                }
                _ => {}
            }
        }
    }
}
