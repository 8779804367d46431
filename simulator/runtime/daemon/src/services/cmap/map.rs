//! The key-value store behind cmap, which notifies clients when keys that they track change.

use std::collections::BTreeMap;
use std::ops::Bound;

use quorate_conf::Value;
use quorate_ipc::server::{ConnId, Server};
use quorate_proto::cmap::{Event, Value as Encoded, track, value_type};

/// A client's subscription, made with `cmap_track_add`, to the changes of a key or of all keys with
/// a prefix.
#[derive(Clone, Debug)]
pub(crate) struct Tracker {
    pub(crate) conn: ConnId,
    /// The tracked key, or the prefix if `events` contains [`track::PREFIX`].
    pub(crate) name: Vec<u8>,
    /// The flags from [`track`] that select the kinds of change to report.
    pub(crate) events: u32,
    /// The client's own number for the tracker, which each event repeats.
    pub(crate) cookie: u64,
}

impl Tracker {
    fn matches(&self, name: &[u8], change: u32) -> bool {
        let named = match self.events & track::PREFIX {
            0 => name == self.name,
            _ => name.starts_with(&self.name),
        };
        named && self.events & change != 0
    }
}

/// The keys and values of one of a node's two cmap maps, with the trackers that watch them.
#[derive(Debug, Default)]
pub(crate) struct Map {
    values: BTreeMap<Vec<u8>, Value>,
    bytes: usize,
    /// The trackers, by handle.
    pub(crate) trackers: BTreeMap<u64, Tracker>,
    /// Whether an event for a tracker carries one value as both the old and the new value, as in
    /// corosync's map `stats`. That is the key's current value, or the last value of a deleted key.
    repeats_value: bool,
}

impl Map {
    #[cfg(test)]
    pub(crate) fn of(keys: &[(&str, Value)]) -> Self {
        let keys = keys
            .iter()
            .map(|(name, value)| (name.as_bytes().to_vec(), value.clone()));
        Self {
            values: keys.collect(),
            ..Self::default()
        }
    }

    pub(crate) fn get(&self, name: &[u8]) -> Option<&Value> {
        self.values.get(name)
    }

    /// Returns the total size of all names and values in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the next key after `last`, with its value, if that key begins with `prefix`. Without
    /// `last`, returns the first key that begins with `prefix`.
    pub(crate) fn after(&self, prefix: &[u8], last: Option<&[u8]>) -> Option<(&[u8], &Value)> {
        let from = last.map_or(Bound::Included(prefix), Bound::Excluded);
        let mut keys = self.values.range::<[u8], _>((from, Bound::Unbounded));
        let (name, value) = keys.next()?;
        name.starts_with(prefix).then_some((name, value))
    }

    /// Replaces the whole content of the map by `keys`, and notifies the trackers of each changed
    /// key. As in corosync's map `stats`, events from now on carry the same value as old and new.
    /// Returns whether any key has changed.
    pub(crate) fn replace(&mut self, server: &mut Server, keys: BTreeMap<Vec<u8>, Value>) -> bool {
        self.repeats_value = true;
        let removed = self.values.keys().filter(|key| !keys.contains_key(*key));
        let removed: Vec<_> = removed.cloned().collect();
        let mut changed = !removed.is_empty();
        for key in removed {
            self.set(server, &key, None);
        }
        for (key, value) in keys {
            changed |= self.values.get(&key) != Some(&value);
            self.set(server, &key, Some(value));
        }
        changed
    }

    /// Sets a key, or removes it if `value` is `None`, and notifies the key's trackers. Does
    /// nothing if the value stays the same.
    pub(crate) fn set(&mut self, server: &mut Server, name: &[u8], value: Option<Value>) {
        if self.values.get(name) == value.as_ref() {
            return;
        }
        // Store the change, and encode both values as events carry them. `None` is a missing key.
        let new = value.as_ref().map(Value::encode);
        let old = match value {
            Some(value) => self.values.insert(name.to_vec(), value),
            None => self.values.remove(name),
        };
        let old = old.as_ref().map(Value::encode);
        // Update the total size of the map. A key counts with its name and value.
        let size = |value: &Option<(u8, Vec<u8>)>| {
            let bytes = value.as_ref().map(|(_, bytes)| name.len() + bytes.len());
            bytes.unwrap_or(0)
        };
        self.bytes = self.bytes + size(&new) - size(&old);
        let change = match (&old, &new) {
            (None, _) => track::ADD,
            (_, None) => track::DELETE,
            _ => track::MODIFY,
        };
        let current = if new.is_some() { &new } else { &old };
        let (new, old) = if self.repeats_value {
            (current, current)
        } else {
            (&new, &old)
        };
        // An event shows a missing value as an empty one.
        let [new, old] = [new, old].map(|value| {
            let value = value.as_ref();
            value.map_or_else(Encoded::default, |(value_type, bytes)| Encoded {
                value_type: *value_type,
                bytes,
            })
        });
        for tracker in self.trackers.values() {
            if tracker.matches(name, change) {
                let event = Event {
                    cookie: tracker.cookie,
                    name,
                    change,
                    new,
                    old,
                };
                server.event(tracker.conn, event.encode());
            }
        }
    }
}

/// Returns the size in bytes of a value of a numeric cmap type, or `None` for any other type.
pub(super) fn fixed_size(kind: u8) -> Option<usize> {
    match kind {
        value_type::I8 | value_type::U8 => Some(1),
        value_type::I16 | value_type::U16 => Some(2),
        value_type::I32 | value_type::U32 | value_type::F32 => Some(4),
        value_type::I64 | value_type::U64 | value_type::F64 => Some(8),
        _ => None,
    }
}
