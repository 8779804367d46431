//! The sections of corosync.conf and the types of their keys, as in corosync 3.1.7.
//!
//! The file has only text, but cmap is typed, and a program that reads a key with the wrong type
//! gets an error. corosync chooses the type by the key's section and name, and stores every key
//! that it does not know as a string.

use crate::error::{KeyError, Rejection};
use crate::error_messages::Problem;
use crate::keys::{Keys, Value};

/// The kind of a section of corosync.conf, which decides how corosync converts and stores the keys
/// in it. An unknown section has the kind of the known section around it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Section {
    /// The top level of the file, or a section without special rules. All keys are strings.
    Plain,
    Totem,
    Interface,
    Member,
    Nodelist,
    Node,
    Quorum,
    Device,
    /// `logging.logger_subsys`, which configures the log of one subsystem.
    Logger,
    LoggingDaemon,
    Uidgid,
    System,
    Resources,
    /// The monitoring of a resource: `resources.system`, `resources.process`, or the subsection
    /// `memory_used` of either.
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
    /// Returns the kind of a subsection of `self`, given its full name `path`, such as
    /// `totem.interface`. An unknown subsection inherits the kind `self`.
    pub(super) fn enter(self, path: &str) -> Self {
        let found = SECTIONS.iter().find(|(other, _)| *other == path);
        found.map_or(self, |(_, section)| *section)
    }
}

/// The type to which corosync converts the text of a key in corosync.conf.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum KeyType {
    U8,
    U16,
    I32,
    U32,
    U64,
    /// A string that must be one of the listed words. Any other text is rejected with the given
    /// `Problem`.
    Choice(&'static [&'static str], Problem),
    Str,
}

const YES_NO: &[&str] = &["yes", "no"];

/// The keys that are numbers or have a fixed choice of words. A row has a section, a type, and the
/// names of the section's keys with that type. All other keys accept any string.
const KEY_TYPES: &[(Section, KeyType, &[&str])] = &[
    (
        Section::Totem,
        KeyType::U32,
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
    (Section::Totem, KeyType::I32, &["knet_compression_level"]),
    (Section::Totem, KeyType::U64, &["config_version"]),
    (
        Section::Totem,
        KeyType::Choice(&["ipv4", "ipv6", "ipv6-4", "ipv4-6"], Problem::IpVersion),
        &["ip_version"],
    ),
    (
        Section::Totem,
        KeyType::Choice(&["nss", "openssl"], Problem::CryptoModel),
        &["crypto_model"],
    ),
    (
        Section::Totem,
        KeyType::Choice(
            &["none", "aes256", "aes192", "aes128"],
            Problem::CryptoCipher,
        ),
        &["crypto_cipher"],
    ),
    (
        Section::Totem,
        KeyType::Choice(
            &["none", "md5", "sha1", "sha256", "sha384", "sha512"],
            Problem::CryptoHash,
        ),
        &["crypto_hash"],
    ),
    (
        Section::Totem,
        KeyType::Choice(
            &["zlib", "lz4", "lz4hc", "lzo2", "lzma", "bzip2", "zstd"],
            Problem::CompressionModel,
        ),
        &["knet_compression_model"],
    ),
    (
        Section::Interface,
        KeyType::U8,
        &["linknumber", "ttl", "knet_link_priority"],
    ),
    (Section::Interface, KeyType::U16, &["mcastport"]),
    (
        Section::Interface,
        KeyType::U32,
        &[
            "knet_ping_interval",
            "knet_ping_timeout",
            "knet_ping_precision",
            "knet_pong_count",
        ],
    ),
    (Section::Node, KeyType::U32, &["nodeid", "quorum_votes"]),
    (
        Section::Quorum,
        KeyType::U32,
        &[
            "expected_votes",
            "votes",
            "last_man_standing_window",
            "leaving_timeout",
        ],
    ),
    (
        Section::Quorum,
        KeyType::U8,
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
        KeyType::U32,
        &["timeout", "sync_timeout", "votes"],
    ),
    (Section::Device, KeyType::U8, &["master_wins"]),
    (
        Section::System,
        KeyType::Choice(&["native", "shm", "socket"], Problem::IpcType),
        &["qb_ipc_type"],
    ),
    (
        Section::System,
        KeyType::Choice(YES_NO, Problem::SchedRr),
        &["sched_rr"],
    ),
    (
        Section::System,
        KeyType::Choice(&["yes", "no", "auto"], Problem::RootCgroup),
        &["move_to_root_cgroup"],
    ),
    (
        Section::System,
        KeyType::Choice(YES_NO, Problem::HandleFallback),
        &["allow_knet_handle_fallback"],
    ),
    (Section::Resources, KeyType::U32, &["watchdog_timeout"]),
    (Section::ResourceLimits, KeyType::U64, &["poll_period"]),
];

/// Returns the type to which corosync converts the key `name` in this section. A key without a
/// special type is a string.
pub(super) fn type_in(section: Section, name: &str) -> KeyType {
    let mut rows = KEY_TYPES.iter();
    let row = rows.find(|(other, _, names)| *other == section && names.contains(&name));
    row.map_or(KeyType::Str, |(_, key_type, _)| *key_type)
}

/// Returns the type of a key, given its full name in cmap such as `nodelist.node.0.nodeid`.
pub(super) fn type_of(key: &str) -> KeyType {
    let Some((path, name)) = key.rsplit_once('.') else {
        return KeyType::Str;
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
    type_in(section, name)
}

/// Returns whether `quorum.NAME` is an option of votequorum that corosync knows.
pub fn is_quorum_key(name: &str) -> bool {
    matches!(name, "auto_tie_breaker_node" | "device.model")
        || type_of(&format!("quorum.{name}")) != KeyType::Str
}

/// Converts text to the value of a cmap key that is set at runtime. A key with a known type gets
/// that type, and `quorum.cancel_wait_for_all` is a `u8`. Any other key is a `u32` if `is_number`
/// is set, and otherwise a string.
pub fn key_value(key: &str, text: &str, is_number: bool) -> Result<Value, KeyError> {
    let key_type = match type_of(key) {
        _ if key == "quorum.cancel_wait_for_all" => KeyType::U8,
        KeyType::Str if is_number => KeyType::U32,
        key_type => key_type,
    };
    let value = key_type.read(key, text.as_bytes());
    value.map_err(KeyError::from)
}

impl Keys {
    /// Converts `text` to the type that corosync gives this key, and sets the key.
    pub(super) fn set_typed(&mut self, key: &str, text: &str) -> Result<(), KeyError> {
        let value = type_of(key).read(key, text.as_bytes());
        self.set(key, value?)
    }
}

impl KeyType {
    /// Converts the text of a value to this type. `key` is used only in the error.
    pub(super) fn read(self, key: &str, text: &[u8]) -> Result<Value, Rejection> {
        let found = || String::from_utf8_lossy(text).into_owned();
        // `number!(U8, u8)` parses `text` into a `Value::U8`, or fails with the range of `u8`.
        macro_rules! number {
            ($variant:ident, $type:ty) => {{
                let number = strtoll(text).and_then(|number| <$type>::try_from(number).ok());
                number.map(Value::$variant).ok_or_else(|| {
                    let [min, max] = [<$type>::MIN, <$type>::MAX].map(|limit| limit.to_string());
                    Rejection::new(Problem::NotInteger, [key.to_owned(), min, max, found()])
                })
            }};
        }
        match self {
            KeyType::U8 => number!(U8, u8),
            KeyType::U16 => number!(U16, u16),
            KeyType::I32 => number!(I32, i32),
            KeyType::U32 => number!(U32, u32),
            KeyType::U64 => strtoull(text)
                .map(Value::U64)
                .ok_or_else(|| Rejection::new(Problem::NotUnsigned, [key.to_owned(), found()])),
            KeyType::Choice(words, problem)
                if !words.iter().any(|word| word.as_bytes() == text) =>
            {
                Err(Rejection::new(problem, [found()]))
            }
            KeyType::Choice(..) | KeyType::Str => Ok(Value::text(text)),
        }
    }
}

/// Parses a decimal number as C's `strtoll` does. Returns `None` if the number is out of range or
/// text follows it.
pub(super) fn strtoll(text: &[u8]) -> Option<i64> {
    std::str::from_utf8(skip_space(text)).ok()?.parse().ok()
}

/// Parses a decimal number as C's `strtoull` does, which wraps negative numbers: `-1` is
/// `u64::MAX`. Returns `None` if the number is out of range or text follows it.
fn strtoull(text: &[u8]) -> Option<u64> {
    let text = std::str::from_utf8(skip_space(text)).ok()?;
    match text.strip_prefix('-') {
        // Rust would accept the second sign of `-+1`, but C does not.
        Some(digits) if !digits.starts_with('+') => digits.parse().ok().map(u64::wrapping_neg),
        _ => text.parse().ok(),
    }
}

/// Returns `text` without the leading bytes that C's `isspace` counts as white space.
fn skip_space(text: &[u8]) -> &[u8] {
    let is_space = |byte: &u8| matches!(byte, b' ' | b'\t'..=b'\r');
    let start = text.iter().position(|byte| !is_space(byte));
    &text[start.unwrap_or(text.len())..]
}
