//! The keys of cmap's map `stats`, as in corosync 3.1.7.
//!
//! Connections, links, messages, tokens, rings and pauses are counted. Packets and times are 0, because the
//! simulation has neither a network nor a scheduler.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use quorate_cluster::Counters;
use quorate_conf::Value;
use quorate_ipc::Service;
use quorate_proto::cmap::value_type as kind;

use crate::services::cfg::link_status::KnetLink;

pub(crate) type Statistics = BTreeMap<Vec<u8>, Value>;

/// Names, and the type that they have in common.
type Names = (u8, &'static [&'static str]);

const TOTEM: [Names; 4] = [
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

const KNET: [Names; 1] = [(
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

const LINK: [Names; 3] = [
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

const CONNECTION: [Names; 3] = [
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

/// A client's connection.
pub(crate) struct ConnectionStatistics {
    pub(crate) service: Service,
    pub(crate) process: u32,
    /// In place of corosync's pointer.
    pub(crate) number: u64,
    pub(crate) requests: u64,
    pub(crate) events: u64,
}

impl ConnectionStatistics {
    /// The beginning of its keys.
    pub(crate) fn prefix(&self) -> String {
        let service = super::runtime_keys::service_id(self.service);
        let (process, number) = (self.process, self.number);
        format!("stats.ipcs.service{service}.{process}.{number:#x}")
    }
}

fn set(keys: &mut Statistics, name: String, value: Value) {
    keys.insert(name.into_bytes(), value);
}

fn add(keys: &mut Statistics, prefix: &str, names: &[Names]) {
    for (kind, names) in names {
        let zero = Value::decode(
            *kind,
            &0_u64.to_ne_bytes()[..super::width(*kind).unwrap_or(8)],
        );
        for name in *names {
            set(keys, format!("{prefix}.{name}"), zero.clone());
        }
    }
}

/// A node's totem.
pub(crate) struct TotemStatistics {
    pub(crate) counters: Counters,
    /// Tokens received while the ring was idle.
    pub(crate) idle_tokens: u64,
    /// Messages by which the ring's representative looks for other rings.
    pub(crate) merges: u64,
    pub(crate) is_representative: bool,
}

/// totem's keys.
pub(crate) fn add_totem(keys: &mut Statistics, totem: &TotemStatistics) {
    add(keys, "stats", &TOTEM);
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

/// The keys of knet, without its links.
pub(crate) fn add_knet(keys: &mut Statistics) {
    add(keys, "stats.knet.handle", &KNET);
}

/// The keys of a link to another node.
pub(crate) fn add_link(keys: &mut Statistics, link: &KnetLink) {
    let prefix = format!("stats.knet.node{}.link{}", link.node, link.number);
    add(keys, &prefix, &LINK);
    set(keys, format!("{prefix}.enabled"), Value::U8(1));
    set(
        keys,
        format!("{prefix}.connected"),
        Value::U8(link.connected),
    );
    for (name, number) in [
        ("mtu", link.mtu),
        ("down_count", link.down_count),
        ("up_count", link.up_count),
    ] {
        set(keys, format!("{prefix}.{name}"), Value::U32(number));
    }
}

/// The keys of a connection. `name` is that of the client's program.
pub(crate) fn add_connection(
    keys: &mut Statistics,
    connection: &ConnectionStatistics,
    name: Value,
) {
    let prefix = connection.prefix();
    add(keys, &prefix, &CONNECTION);
    for (name, number) in [
        ("requests", connection.requests),
        ("responses", connection.requests),
        ("dispatched", connection.events),
    ] {
        set(keys, format!("{prefix}.{name}"), Value::U64(number));
    }
    set(keys, format!("{prefix}.procname"), name);
}

/// The number of open and of closed connections.
pub(crate) fn add_totals(keys: &mut Statistics, active: u64, closed: u64) {
    for (name, number) in [("active", active), ("closed", closed)] {
        set(
            keys,
            format!("stats.ipcs.global.{name}"),
            Value::U64(number),
        );
    }
}

/// The keys of the last ten long pauses, given the end and the length of all, the latest first.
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
        set(
            keys,
            format!("{prefix}.timestamp"),
            Value::U64(end.as_millis() as u64),
        );
        set(keys, format!("{prefix}.delay"), length);
    }
}

/// What `stats.clear.*` has removed from the counts since a node's start.
#[derive(Debug, Default)]
pub(crate) struct Cleared {
    /// The beginnings of the keys that the next update clears.
    requested: Vec<&'static str>,
    counts: BTreeMap<Vec<u8>, u64>,
    misses: usize,
}

impl Cleared {
    /// A client has set this key. Returns whether it clears anything.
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

    /// How many of a node's scheduling misses are cleared.
    pub(crate) fn misses(&mut self, all: usize) -> usize {
        if self
            .requested
            .iter()
            .any(|prefix| "stats.schedmiss.".starts_with(prefix))
        {
            self.misses = all;
        }
        self.misses
    }

    pub(crate) fn subtract_from(&mut self, keys: &mut Statistics) {
        let requested = std::mem::take(&mut self.requested);
        self.counts.retain(|key, _| keys.contains_key(key));
        for (key, value) in keys {
            let is_requested = requested
                .iter()
                .any(|prefix| key.starts_with(prefix.as_bytes()));
            let mut rest = |count: u64| {
                if is_requested {
                    self.counts.insert(key.clone(), count);
                }
                count.saturating_sub(self.counts.get(key).copied().unwrap_or(0))
            };
            match value {
                Value::U64(count)
                    if !key.ends_with(b".active") && !key.ends_with(b".timestamp") =>
                {
                    *count = rest(*count)
                }
                Value::U32(count) if key.ends_with(b"_count") => {
                    *count = rest((*count).into()) as u32
                }
                _ => {}
            }
        }
    }
}
