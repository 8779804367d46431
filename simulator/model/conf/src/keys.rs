//! cmap keys with typed values.

use std::collections::BTreeMap;
use std::fmt;

use quorate_engine::KeyValue;
use quorate_proto::cmap::value_type;
use serde::Serialize;

use crate::error::KeyError;

/// Prefixes of the keys that a reload removes if they are no longer in the file, in the order of
/// removal (`cfg.c` of corosync 3.1).
pub const RELOADED: [&str; 6] = [
    "logging.",
    "totem.",
    "nodelist.",
    "quorum.",
    "uidgid.config.",
    "nozzle.",
];

/// Keys that a reload does not change (`cfg.c` of corosync 3.1).
const FIXED: [&str; 14] = [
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

/// Prefixes of keys that clients can't change (`main.c` and `votequorum.c` of corosync 3.1).
const READ_ONLY_PREFIXES: [&str; 7] = [
    "internal_configuration.",
    "runtime.services.",
    "runtime.config.",
    "runtime.totem.",
    "uidgid.config.",
    "system.",
    "nodelist.",
];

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

/// Whether only corosync may change this key.
#[must_use]
pub fn is_read_only(key: &str) -> bool {
    READ_ONLY.contains(&key)
        || READ_ONLY_PREFIXES
            .iter()
            .any(|prefix| key.starts_with(prefix))
}

/// The value of a cmap key. As in corosync, reading it as another type returns nothing.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(tag = "type", content = "value", rename_all = "lowercase")]
pub enum Value {
    /// `ICMAP_VALUETYPE_UINT8`.
    U8(u8),
    /// `ICMAP_VALUETYPE_UINT16`.
    U16(u16),
    /// `ICMAP_VALUETYPE_INT32`.
    I32(i32),
    /// `ICMAP_VALUETYPE_UINT32`.
    U32(u32),
    /// `ICMAP_VALUETYPE_UINT64`.
    U64(u64),
    /// `ICMAP_VALUETYPE_STRING`.
    Str(String),
    /// A type that does not occur in corosync.conf, or a string that is not UTF-8.
    Other {
        /// `CMAP_VALUETYPE_*`.
        kind: u8,
        /// The value as in cmap's protocol.
        bytes: Vec<u8>,
    },
}

impl Value {
    /// A string of any bytes.
    pub fn text(bytes: &[u8]) -> Self {
        match std::str::from_utf8(bytes) {
            Ok(text) => Value::from(text),
            Err(_) => Value::Other {
                kind: value_type::TEXT,
                bytes: [bytes, b"\0"].concat(),
            },
        }
    }

    /// The type and the bytes in cmap's protocol; those of a string include its NUL.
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

    /// The reverse of [`Self::encode`].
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
                let text = bytes.strip_suffix(&[0]).unwrap_or(bytes);
                String::from_utf8_lossy(text).fmt(f)
            }
            Value::Other { bytes, .. } => write!(f, "{} bytes", bytes.len()),
        }
    }
}

/// A set of cmap keys.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Keys(BTreeMap<String, Value>);

impl Keys {
    /// Sets a key.
    ///
    /// # Errors
    ///
    /// If the name is invalid.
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

    /// The value of a key.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&Value> {
        self.0.get(key)
    }

    /// The value of a key of type `u8`.
    #[must_use]
    pub fn u8(&self, key: &str) -> Option<u8> {
        match self.get(key)? {
            Value::U8(number) => Some(*number),
            _ => None,
        }
    }

    /// The value of a key of type `u32`.
    #[must_use]
    pub fn u32(&self, key: &str) -> Option<u32> {
        match self.get(key)? {
            Value::U32(number) => Some(*number),
            _ => None,
        }
    }

    /// The value of a key of type string.
    #[must_use]
    pub fn str(&self, key: &str) -> Option<&str> {
        match self.get(key)? {
            Value::Str(text) => Some(text),
            _ => None,
        }
    }

    /// The keys that a reload of `file` does not remove.
    pub fn kept(&self, file: &Keys) -> Self {
        let kept = self.0.iter().filter(|(key, _)| {
            file.get(key).is_some() || !RELOADED.iter().any(|prefix| key.starts_with(prefix))
        });
        let kept = kept.map(|(key, value)| (key.clone(), value.clone()));
        Keys(kept.collect())
    }

    /// Applies a reload of `file`. Returns the new keys, and the changed keys that require a
    /// restart.
    #[must_use]
    pub fn reloaded(&self, file: &Keys) -> (Self, Vec<String>) {
        let mut keys = self.kept(file);
        let mut refused = Vec::new();
        for (key, value) in file.iter() {
            if keys.get(key) == Some(value) {
                continue;
            }
            if FIXED.contains(&key) {
                refused.push(key.to_owned());
            } else {
                keys.0.insert(key.to_owned(), value.clone());
            }
        }
        (keys, refused)
    }

    /// All keys in the order of their bytes, as cmap iterates them.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Value)> {
        self.0.iter().map(|(key, value)| (key.as_str(), value))
    }

    /// Whether a key is a string of any bytes.
    pub(super) fn has_text(&self, key: &str) -> bool {
        match self.get(key) {
            Some(Value::Other { kind, .. }) => *kind == value_type::TEXT,
            Some(value) => matches!(value, Value::Str(_)),
            None => false,
        }
    }

    /// A string, also one that is not UTF-8.
    pub(super) fn text(&self, key: &str) -> Option<String> {
        self.has_text(key).then(|| self.0[key].to_string())
    }

    /// The keys with this prefix, without it.
    pub fn below<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a str, &'a Value)> {
        let range = self.0.range(prefix.to_owned()..);
        range.map_while(move |(key, value)| Some((key.strip_prefix(prefix)?, value)))
    }

    /// The positions `N` of the keys `nodelist.node.N.…` in the order of the keys, in which 10 comes
    /// before 2.
    pub(super) fn node_order(&self) -> Vec<usize> {
        let first = |(rest, _): (&str, _)| rest.split('.').next()?.parse().ok();
        let mut positions: Vec<_> = self.below("nodelist.node.").filter_map(first).collect();
        positions.dedup();
        positions
    }

    /// The positions `N` of the keys `nodelist.node.N.…`, ascending.
    pub(super) fn node_positions(&self) -> Vec<usize> {
        let mut positions = self.node_order();
        positions.sort_unstable();
        positions
    }
}

/// The key of the node at a position of the node list.
pub(super) fn node_key(position: usize, name: &str) -> String {
    format!("nodelist.node.{position}.{name}")
}
