//! The sections of corosync.conf, and the types of their keys in cmap, as in corosync 3.1.7.

use crate::error::{KeyError, Rejection};
use crate::error_messages::Problem;
use crate::keys::{Keys, Value};

/// The sections that corosync treats specially. Any other one belongs to the section around it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Section {
    Plain,
    Totem,
    Interface,
    Member,
    Nodelist,
    Node,
    Quorum,
    Device,
    Logger,
    LoggingDaemon,
    Uidgid,
    System,
    Resources,
    ResourceLimits,
}

const SECTIONS: [(&str, Section); 16] = [
    ("totem", Section::Totem),
    ("totem.interface", Section::Interface),
    ("totem.interface.member", Section::Member),
    ("nodelist", Section::Nodelist),
    ("nodelist.node", Section::Node),
    ("quorum", Section::Quorum),
    ("quorum.device", Section::Device),
    ("logging.logger_subsys", Section::Logger),
    ("logging.logging_daemon", Section::LoggingDaemon),
    ("uidgid", Section::Uidgid),
    ("system", Section::System),
    ("resources", Section::Resources),
    ("resources.system", Section::ResourceLimits),
    ("resources.system.memory_used", Section::ResourceLimits),
    ("resources.process", Section::ResourceLimits),
    ("resources.process.memory_used", Section::ResourceLimits),
];

impl Section {
    /// The section with this path inside another one.
    pub(super) fn enter(self, path: &str) -> Self {
        let found = SECTIONS.iter().find(|(other, _)| *other == path);
        found.map_or(self, |(_, section)| *section)
    }
}

/// The type of a key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Kind {
    U8,
    U16,
    I32,
    U32,
    U64,
    /// A string with permitted values.
    Choice(&'static [&'static str], Problem),
    Str,
}

const YES_NO: &[&str] = &["yes", "no"];

/// Keys that are not strings of any value.
const KINDS: &[(Section, Kind, &[&str])] = &[
    (
        Section::Totem,
        Kind::U32,
        &[
            "version",
            "nodeid",
            "threads",
            "token",
            "token_coefficient",
            "token_retransmit",
            "token_warning",
            "hold",
            "token_retransmits_before_loss_const",
            "join",
            "send_join",
            "consensus",
            "merge",
            "downcheck",
            "fail_recv_const",
            "seqno_unchanged_const",
            "rrp_token_expired_timeout",
            "rrp_problem_count_timeout",
            "rrp_problem_count_threshold",
            "rrp_problem_count_mcast_threshold",
            "rrp_autorecovery_check_timeout",
            "heartbeat_failures_allowed",
            "max_network_delay",
            "window_size",
            "max_messages",
            "miss_count_const",
            "knet_pmtud_interval",
            "knet_mtu",
            "knet_compression_threshold",
            "netmtu",
        ],
    ),
    (Section::Totem, Kind::I32, &["knet_compression_level"]),
    (Section::Totem, Kind::U64, &["config_version"]),
    (
        Section::Totem,
        Kind::Choice(&["ipv4", "ipv6", "ipv6-4", "ipv4-6"], Problem::IpVersion),
        &["ip_version"],
    ),
    (
        Section::Totem,
        Kind::Choice(&["nss", "openssl"], Problem::CryptoModel),
        &["crypto_model"],
    ),
    (
        Section::Totem,
        Kind::Choice(
            &["none", "aes256", "aes192", "aes128"],
            Problem::CryptoCipher,
        ),
        &["crypto_cipher"],
    ),
    (
        Section::Totem,
        Kind::Choice(
            &["none", "md5", "sha1", "sha256", "sha384", "sha512"],
            Problem::CryptoHash,
        ),
        &["crypto_hash"],
    ),
    (
        Section::Totem,
        Kind::Choice(
            &["zlib", "lz4", "lz4hc", "lzo2", "lzma", "bzip2", "zstd"],
            Problem::CompressionModel,
        ),
        &["knet_compression_model"],
    ),
    (
        Section::Interface,
        Kind::U8,
        &["linknumber", "ttl", "knet_link_priority"],
    ),
    (Section::Interface, Kind::U16, &["mcastport"]),
    (
        Section::Interface,
        Kind::U32,
        &[
            "knet_ping_interval",
            "knet_ping_timeout",
            "knet_ping_precision",
            "knet_pong_count",
        ],
    ),
    (Section::Node, Kind::U32, &["nodeid", "quorum_votes"]),
    (
        Section::Quorum,
        Kind::U32,
        &[
            "expected_votes",
            "votes",
            "last_man_standing_window",
            "leaving_timeout",
        ],
    ),
    (
        Section::Quorum,
        Kind::U8,
        &[
            "two_node",
            "expected_votes_tracking",
            "allow_downscale",
            "wait_for_all",
            "auto_tie_breaker",
            "last_man_standing",
        ],
    ),
    (
        Section::Device,
        Kind::U32,
        &["timeout", "sync_timeout", "votes"],
    ),
    (Section::Device, Kind::U8, &["master_wins"]),
    (
        Section::System,
        Kind::Choice(&["native", "shm", "socket"], Problem::IpcType),
        &["qb_ipc_type"],
    ),
    (
        Section::System,
        Kind::Choice(YES_NO, Problem::SchedRr),
        &["sched_rr"],
    ),
    (
        Section::System,
        Kind::Choice(&["yes", "no", "auto"], Problem::RootCgroup),
        &["move_to_root_cgroup"],
    ),
    (
        Section::System,
        Kind::Choice(YES_NO, Problem::HandleFallback),
        &["allow_knet_handle_fallback"],
    ),
    (Section::Resources, Kind::U32, &["watchdog_timeout"]),
    (Section::ResourceLimits, Kind::U64, &["poll_period"]),
];

/// The type of a key by its name in this section.
pub(super) fn kind_in(section: Section, name: &str) -> Kind {
    let mut rows = KINDS.iter();
    let row = rows.find(|(other, _, names)| *other == section && names.contains(&name));
    row.map_or(Kind::Str, |(_, kind, _)| *kind)
}

/// The type of a key by its name in cmap.
pub(super) fn kind_of(key: &str) -> Kind {
    let Some((path, name)) = key.rsplit_once('.') else {
        return Kind::Str;
    };
    let numbered = |prefix| {
        path.strip_prefix(prefix)
            .is_some_and(|n: &str| !n.contains('.'))
    };
    let section = match path {
        _ if numbered("nodelist.node.") => Section::Node,
        _ if numbered("totem.interface.") => Section::Interface,
        _ => Section::Plain.enter(path),
    };
    kind_in(section, name)
}

/// Whether votequorum reads `quorum.NAME`.
pub fn is_quorum_key(name: &str) -> bool {
    matches!(name, "auto_tie_breaker_node" | "device.model")
        || kind_of(&format!("quorum.{name}")) != Kind::Str
}

/// Converts a value for a key that is set at runtime. Other keys than those of corosync.conf are
/// strings, or `u32` for a number; `quorum.cancel_wait_for_all` is a `u8`.
pub fn key_value(key: &str, text: &str, is_number: bool) -> Result<Value, KeyError> {
    let kind = match kind_of(key) {
        _ if key == "quorum.cancel_wait_for_all" => Kind::U8,
        Kind::Str if is_number => Kind::U32,
        kind => kind,
    };
    let value = kind.read(key, text.as_bytes());
    value.map_err(KeyError::from)
}

impl Keys {
    /// Sets a key to a text that is read with the key's type.
    pub(super) fn set_typed(&mut self, key: &str, text: &str) -> Result<(), KeyError> {
        let value = kind_of(key).read(key, text.as_bytes());
        self.set(key, value?)
    }
}

impl Kind {
    /// Converts a value.
    pub(super) fn read(self, key: &str, text: &[u8]) -> Result<Value, Rejection> {
        let found = || String::from_utf8_lossy(text).into_owned();
        macro_rules! number {
            ($variant:ident, $type:ty) => {{
                let number = strtoll(text).and_then(|number| <$type>::try_from(number).ok());
                number.map(Value::$variant).ok_or_else(|| {
                    let range = [<$type>::MIN.to_string(), <$type>::MAX.to_string()];
                    let [min, max] = range;
                    Rejection::new(Problem::NotInteger, [key.to_owned(), min, max, found()])
                })
            }};
        }
        match self {
            Kind::U8 => number!(U8, u8),
            Kind::U16 => number!(U16, u16),
            Kind::I32 => number!(I32, i32),
            Kind::U32 => number!(U32, u32),
            Kind::U64 => strtoull(text)
                .map(Value::U64)
                .ok_or_else(|| Rejection::new(Problem::NotUnsigned, [key.to_owned(), found()])),
            Kind::Choice(words, problem) if !words.iter().any(|word| word.as_bytes() == text) => {
                Err(Rejection::new(problem, [found()]))
            }
            Kind::Choice(..) | Kind::Str => Ok(Value::text(text)),
        }
    }
}

/// A number as C's `strtoll` reads it, with nothing after it.
pub(super) fn strtoll(text: &[u8]) -> Option<i64> {
    std::str::from_utf8(skip_space(text)).ok()?.parse().ok()
}

/// As C's `strtoull`: `-1` is the highest number.
fn strtoull(text: &[u8]) -> Option<u64> {
    let text = std::str::from_utf8(skip_space(text)).ok()?;
    match text.strip_prefix('-') {
        Some(digits) if !digits.starts_with('+') => digits.parse().ok().map(u64::wrapping_neg),
        _ => text.parse().ok(),
    }
}

/// Without the white space at the start, as C's `isspace` has it.
fn skip_space(text: &[u8]) -> &[u8] {
    let is_space = |byte: &u8| matches!(byte, b' ' | b'\t'..=b'\r');
    let start = text.iter().position(|byte| !is_space(byte));
    &text[start.unwrap_or(text.len())..]
}
