//! The keys and typed values of cmap, and the rules for which keys a reload or a client may change.

use std::collections::BTreeMap;
use std::fmt;

use quorate_engine::KeyValue;
use quorate_proto::cmap::value_type;
use serde::Serialize;

use crate::error::KeyError;

/// The prefixes of the cmap keys that a reload removes if the new file lacks them, in the order in
/// which corosync removes them (`cfg.c` of corosync 3.1).
pub const RELOADED: [&str; 6] = [
    "logging.",
    "totem.",
    "nodelist.",
    "quorum.",
    "uidgid.config.",
    "nozzle.",
];

/// The cmap keys for which a reload ignores a new value, so that a change requires a restart
/// (`cfg.c` of corosync 3.1).
const RESTART_ONLY: [&str; 14] = [
    "totem.version",
    "totem.threads",
    "totem.ip_version",
    "totem.rrp_mode",
    "totem.netmtu",
    "totem.transport",
    "totem.cluster_name",
    "quorum.provider",
    "system.move_to_root_cgroup",
    "system.allow_knet_handle_fallback",
    "system.sched_rr",
    "system.priority",
    "system.qb_ipc_type",
    "system.state_dir",
];

/// The prefixes of the cmap keys that clients can't change (`main.c` and `votequorum.c` of corosync
/// 3.1).
const READ_ONLY_PREFIXES: [&str; 7] = [
    "internal_configuration.",
    "runtime.services.",
    "runtime.config.",
    "runtime.totem.",
    "uidgid.config.",
    "system.",
    "nodelist.",
];

/// The single cmap keys that clients can't change, besides those with [`READ_ONLY_PREFIXES`].
const READ_ONLY: [&str; 24] = [
    "totem.crypto_cipher",
    "totem.crypto_hash",
    "totem.crypto_model",
    "totem.keyfile",
    "totem.key",
    "totem.secauth",
    "totem.ip_version",
    "totem.rrp_mode",
    "totem.transport",
    "totem.cluster_name",
    "totem.netmtu",
    "totem.threads",
    "totem.version",
    "totem.nodeid",
    "totem.clear_node_high_bit",
    "config.reload_in_progress",
    "config.totemconfig_reload_in_progress",
    "quorum.allow_downscale",
    "quorum.wait_for_all",
    "quorum.last_man_standing",
    "quorum.last_man_standing_window",
    "quorum.expected_votes_tracking",
    "quorum.auto_tie_breaker",
    "quorum.auto_tie_breaker_node",
];

/// Returns whether a key is read-only for clients, so that only corosync itself may change it.
#[must_use]
pub fn is_read_only(key: &str) -> bool {
    READ_ONLY.contains(&key)
        || READ_ONLY_PREFIXES
            .iter()
            .any(|prefix| key.starts_with(prefix))
}

/// The typed value of a cmap key. Each variant but `Other` stands for the `ICMAP_VALUETYPE_*` of
/// the same type. As in corosync, a value is never converted: reading a `U8` as a `u32` finds
/// nothing.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(tag = "type", content = "value", rename_all = "lowercase")]
pub enum Value {
    U8(u8),
    U16(u16),
    I32(i32),
    U32(u32),
    U64(u64),
    Str(String),
    /// A value of a type that does not occur in corosync.conf, or a string that is not UTF-8.
    Other {
        /// One of `CMAP_VALUETYPE_*`.
        kind: u8,
        /// The value as cmap's protocol transmits it. A string includes its NUL.
        bytes: Vec<u8>,
    },
}

impl Value {
    /// Returns a cmap string with these bytes, which need not be UTF-8.
    pub fn text(bytes: &[u8]) -> Self {
        match std::str::from_utf8(bytes) {
            Ok(text) => Value::from(text),
            Err(_) => Value::Other {
                kind: value_type::TEXT,
                bytes: [bytes, b"\0"].concat(),
            },
        }
    }

    /// Returns the value as cmap's protocol transmits it: the number of its type, and its bytes.
    /// The bytes of a string include the NUL.
    pub fn encode(&self) -> (u8, Vec<u8>) {
        match self {
            Value::U8(number) => (value_type::U8, vec![*number]),
            Value::U16(number) => (value_type::U16, number.to_ne_bytes().to_vec()),
            Value::I32(number) => (value_type::I32, number.to_ne_bytes().to_vec()),
            Value::U32(number) => (value_type::U32, number.to_ne_bytes().to_vec()),
            Value::U64(number) => (value_type::U64, number.to_ne_bytes().to_vec()),
            Value::Str(text) => (value_type::TEXT, [text.as_bytes(), b"\0"].concat()),
            Value::Other { kind, bytes } => (*kind, bytes.clone()),
        }
    }

    /// Builds a value from a type number and bytes of cmap's protocol. The result is
    /// [`Value::Other`] if the type has no variant of its own or the bytes do not fit the type.
    pub fn decode(kind: u8, bytes: &[u8]) -> Self {
        let typed = || {
            Some(match kind {
                value_type::U8 => Value::U8(u8::from_ne_bytes(bytes.try_into().ok()?)),
                value_type::U16 => Value::U16(u16::from_ne_bytes(bytes.try_into().ok()?)),
                value_type::I32 => Value::I32(i32::from_ne_bytes(bytes.try_into().ok()?)),
                value_type::U32 => Value::U32(u32::from_ne_bytes(bytes.try_into().ok()?)),
                value_type::U64 => Value::U64(u64::from_ne_bytes(bytes.try_into().ok()?)),
                value_type::TEXT => Value::text(bytes.strip_suffix(&[0])?),
                _ => return None,
            })
        };
        typed().unwrap_or_else(|| Value::Other {
            kind,
            bytes: bytes.to_vec(),
        })
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Value::Str(text.to_owned())
    }
}

impl From<KeyValue> for Value {
    fn from(value: KeyValue) -> Self {
        match value {
            KeyValue::U8(number) => Value::U8(number),
            KeyValue::U32(number) => Value::U32(number),
        }
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::U8(n) => n.fmt(f),
            Value::U16(n) => n.fmt(f),
            Value::I32(n) => n.fmt(f),
            Value::U32(n) => n.fmt(f),
            Value::U64(n) => n.fmt(f),
            Value::Str(text) => text.fmt(f),
            Value::Other { kind, bytes } if *kind == value_type::TEXT => {
                let text = bytes.trim_suffix(&[0]);
                String::from_utf8_lossy(text).fmt(f)
            }
            Value::Other { bytes, .. } => write!(f, "{} bytes", bytes.len()),
        }
    }
}

/// The contents of cmap: typed values by names such as `totem.token`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Keys(BTreeMap<String, Value>);

impl Keys {
    /// Adds a key or replaces its value.
    ///
    /// # Errors
    ///
    /// Fails unless the name consists of 3 to 255 letters, digits and characters from `._-/:`.
    pub fn set(&mut self, key: &str, value: Value) -> Result<(), KeyError> {
        if !(3..=255).contains(&key.len()) {
            return Err(KeyError::Length(key.to_owned()));
        }
        let allowed = |c: u8| c.is_ascii_alphanumeric() || b"._-/:".contains(&c);
        if !key.bytes().all(allowed) {
            return Err(KeyError::Character(key.to_owned()));
        }
        self.0.insert(key.to_owned(), value);
        Ok(())
    }

    /// Removes a key and returns whether it existed.
    pub fn remove(&mut self, key: &str) -> bool {
        self.0.remove(key).is_some()
    }

    #[must_use]
    pub fn get(&self, key: &str) -> Option<&Value> {
        self.0.get(key)
    }

    /// Returns a key's value, or `None` if the key is missing or its type is not `u8`.
    #[must_use]
    pub fn u8(&self, key: &str) -> Option<u8> {
        match self.get(key)? {
            Value::U8(number) => Some(*number),
            _ => None,
        }
    }

    /// Returns a key's value, or `None` if the key is missing or its type is not `u32`.
    #[must_use]
    pub fn u32(&self, key: &str) -> Option<u32> {
        match self.get(key)? {
            Value::U32(number) => Some(*number),
            _ => None,
        }
    }

    /// Returns a key's value, or `None` if the key is missing or is not a UTF-8 string.
    #[must_use]
    pub fn str(&self, key: &str) -> Option<&str> {
        match self.get(key)? {
            Value::Str(text) => Some(text),
            _ => None,
        }
    }

    /// Performs the deleting half of a reload: returns a running corosync's keys (`self`) without
    /// the keys that the new `file` lacks and that begin with a prefix in `RELOADED`. No value is
    /// updated.
    pub fn kept(&self, file: &Keys) -> Self {
        let kept = self.0.iter().filter(|(key, _)| {
            file.get(key).is_some() || !RELOADED.iter().any(|prefix| key.starts_with(prefix))
        });
        let kept = kept.map(|(key, value)| (key.clone(), value.clone()));
        Keys(kept.collect())
    }

    /// Returns the keys that a daemon with the keys `self` has after it reloads `file`. Also
    /// returns the names of the keys whose new values the reload ignores, because they require a
    /// restart.
    #[must_use]
    pub fn reloaded(&self, file: &Keys) -> (Self, Vec<String>) {
        let mut keys = self.kept(file);
        let mut refused = Vec::new();
        for (key, value) in file.iter() {
            if keys.get(key) == Some(value) {
                continue;
            }
            if RESTART_ONLY.contains(&key) {
                refused.push(key.to_owned());
            } else {
                keys.0.insert(key.to_owned(), value.clone());
            }
        }
        (keys, refused)
    }

    /// Returns all keys, sorted by the bytes of their names. cmap iterates in this order too.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Value)> {
        self.0.iter().map(|(key, value)| (key.as_str(), value))
    }

    /// Returns whether a key exists and is a string, which need not be UTF-8.
    pub(super) fn has_text(&self, key: &str) -> bool {
        match self.get(key) {
            Some(Value::Other { kind, .. }) => *kind == value_type::TEXT,
            Some(value) => matches!(value, Value::Str(_)),
            None => false,
        }
    }

    /// Returns the value of a string key, with bytes that are not UTF-8 replaced. Returns `None` if
    /// the key is missing or has another type.
    pub(super) fn text(&self, key: &str) -> Option<String> {
        self.has_text(key).then(|| self.0[key].to_string())
    }

    /// Returns the keys whose names begin with `prefix`, with the prefix removed from each name.
    pub fn below<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a str, &'a Value)> {
        let range = self.0.range(prefix.to_owned()..);
        range.map_while(move |(key, value)| Some((key.strip_prefix(prefix)?, value)))
    }

    /// Returns the positions `N` of the keys `nodelist.node.N.…` in the order in which corosync
    /// visits them. That order is alphabetical, so 10 comes before 2.
    pub(super) fn node_order(&self) -> Vec<usize> {
        let first = |(rest, _): (&str, _)| rest.split('.').next()?.parse().ok();
        let mut positions: Vec<_> = self.below("nodelist.node.").filter_map(first).collect();
        positions.dedup();
        positions
    }

    /// Returns the positions `N` of the keys `nodelist.node.N.…` in ascending order.
    pub(super) fn node_positions(&self) -> Vec<usize> {
        let mut positions = self.node_order();
        positions.sort_unstable();
        positions
    }
}

/// Returns the cmap name of a node's key, such as `nodelist.node.2.nodeid` for position 2 and the
/// name `nodeid`.
pub(super) fn node_key(position: usize, name: &str) -> String {
    format!("nodelist.node.{position}.{name}")
}
