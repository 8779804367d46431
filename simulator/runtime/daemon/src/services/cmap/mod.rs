//! The cmap service of one node, through which clients read, change and track corosync's keys.
//!
//! A node has two maps. The main map holds the configuration and the runtime state. The map `stats`
//! holds counters, which clients can only read and clear. Each connection uses one map at a time.
//!
//! Some keys of the main map, such as `quorum.*`, control the cluster model. This module does not
//! store a client's change of such a key, but returns a [`KeyChange`]. The model applies that
//! change, and reports the key's new value back to the map.
//!
//! A *tracker* is a client's subscription to the changes of a key, or of all keys with a prefix.
//! Its *cookie* is the client's own number for it, and its *handle* is the daemon's.

pub(crate) mod map;
pub(crate) mod runtime_keys;
pub(crate) mod statistics;

use std::collections::BTreeMap;

use quorate_conf::{Value, is_read_only};
use quorate_ipc::server::{ConnId, Server};
use quorate_proto::CsError::{self, *};
use quorate_proto::cmap::{
    Entry, GetReply, KEY_MAX, NextReply, Request, VALUE_MAX, reply_id, track, value_type,
};
use quorate_proto::{BadRequest, HandleReply, status};
use zerocopy::IntoBytes;

use map::{Map, Tracker, fixed_size};
use quorate_cluster::FORCE_GATHER;
use statistics::{Cleared, Statistics};

/// The number of maps that a client can select: `CMAP_MAP_ICMAP` (0) and `CMAP_MAP_STATS` (1).
const MAP_COUNT: u32 = 2;

/// The maximum number of iterators and trackers that one connection may have. Corosync has no such
/// limit, and there one client with many trackers can block the daemon.
const MAX_HANDLES: usize = 1024;
/// The size of all names and values up to which clients may fill the main map. Corosync has no such
/// limit.
const MAX_MAP_BYTES: usize = 64 << 20;

#[derive(Debug, Default)]
pub(crate) struct Cmap {
    /// The main map.
    pub(crate) map: Map,
    /// The map `stats`, which is updated only while a client uses it.
    pub(crate) statistics: Map,
    pub(crate) cleared: Cleared,
    clients: BTreeMap<ConnId, CmapClient>,
    next_handle: u32,
}

#[derive(Debug, Default)]
struct CmapClient {
    uses_statistics: bool,
    /// The client's open iterators, by handle.
    iterators: BTreeMap<u64, KeyIterator>,
    /// The number of the client's trackers, for enforcing `MAX_HANDLES`. The trackers themselves
    /// are stored in the map that they watch.
    trackers: usize,
}

/// A client's iteration over the keys with a prefix. As in corosync, it reads the current map, not
/// a snapshot.
#[derive(Debug)]
struct KeyIterator {
    prefix: Vec<u8>,
    /// The key that the iterator has returned last.
    last: Option<Vec<u8>>,
}

/// A client's request to set or delete a key that the model uses, such as `quorum.*`. The model
/// must apply the change before the client gets its reply.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct KeyChange {
    pub(crate) key: String,
    /// The key's new value, or `None` to delete the key.
    pub(crate) value: Option<Value>,
    /// The message id of the reply, which is sent after the key's trackers have been notified.
    pub(crate) reply_id: i32,
}

impl Cmap {
    pub(crate) fn disconnect(&mut self, conn: ConnId) {
        self.clients.remove(&conn);
        for map in [&mut self.map, &mut self.statistics] {
            map.trackers.retain(|_, tracker| tracker.conn != conn);
        }
    }

    pub(crate) fn has_statistics_clients(&self) -> bool {
        self.clients.values().any(|client| client.uses_statistics)
    }

    /// Returns whether a client tracks a counter of the map `stats` that rises even on an idle
    /// ring: received tokens, or messages that look for other rings. The map must then be updated
    /// periodically.
    pub(crate) fn tracks_passing_time(&self) -> bool {
        let mut trackers = self.statistics.trackers.values();
        trackers.any(|tracker| {
            let name = tracker.name.strip_prefix(b"stats.srp.");
            let rises = |name: &[u8]| {
                name.starts_with(b"memb_merge_detect_") || name.starts_with(b"orf_token_rx")
            };
            tracker.events & track::MODIFY != 0 && name.is_some_and(rises)
        })
    }

    /// Returns the key that a request reads or tracks, if that key is a counter which is always 0
    /// in the simulation but never on a real node, such as a latency. A program that relies on it
    /// could be misled. Ignores a client with an open iterator, which lists all keys and has no
    /// interest in this counter.
    pub(crate) fn unmeasured_key(&self, conn: ConnId, request: &[u8]) -> Option<String> {
        self.clients
            .get(&conn)
            .filter(|client| client.uses_statistics && client.iterators.is_empty())?;
        let Ok(Request::Get { name, .. } | Request::TrackAdd { name, .. }) =
            Request::decode(request)
        else {
            return None;
        };
        // A key that does not exist misleads nobody.
        self.statistics.get(name)?;
        let name = String::from_utf8_lossy(name);
        let parts = [
            "latency_",
            "_packets",
            "_bytes",
            "_time_",
            ".time_since",
            ".mtt_",
        ];
        parts
            .iter()
            .any(|part| name.contains(part))
            .then(|| name.into_owned())
    }

    /// Replaces the content of the map `stats` by `keys`, less the counts that clients have
    /// cleared. Returns whether any key has changed.
    pub(crate) fn update_statistics(&mut self, server: &mut Server, mut keys: Statistics) -> bool {
        self.cleared.subtract_from(&mut keys);
        self.statistics.replace(server, keys)
    }

    /// Handles a client's request and replies to it. A change of a key that the cluster model uses
    /// is returned instead: the caller applies it to the model and replies.
    pub(crate) fn handle_request(
        &mut self,
        server: &mut Server,
        conn: ConnId,
        bytes: &[u8],
    ) -> Result<Option<KeyChange>, BadRequest> {
        let request = Request::decode(bytes)?;
        // Writes to the map `stats` are answered here, so the writes below concern only the main
        // map.
        if self.uses_statistics(conn)
            && let Some(reply) = reply_to_statistics_write(&request, &mut self.cleared)
        {
            server.reply(conn, reply);
            return Ok(None);
        }
        match request {
            Request::Set {
                name,
                value_type,
                value,
            } => {
                // The first error wins: an invalid name, a read-only key, or an invalid value.
                let value = checked_value(value_type, value);
                let result = check_name(name).and(check_writable(name)).and(value);
                return Ok(self.change(server, conn, name, result.map(Some), reply_id::SET));
            }
            Request::Delete { name } => {
                // `Ok(None)` tells `change` to delete the key.
                let exists = self.map.get(name).map(|_| None).ok_or(CS_ERR_NOT_EXIST);
                let result = check_writable(name).and(exists);
                return Ok(self.change(server, conn, name, result, reply_id::DELETE));
            }
            Request::Get { name, room } => {
                // `room` is the size of the buffer that the client has for the value.
                let reply = match self.map_of(conn).get(name) {
                    Some(found) => {
                        let (kind, bytes) = found.encode();
                        GetReply::message(kind, &bytes, room)
                    }
                    None => GetReply::refusal(CS_ERR_NOT_EXIST),
                };
                server.reply(conn, reply);
            }
            Request::AdjustInt { name, step } => {
                // This request serves both `cmap_inc` and `cmap_dec`.
                let found = self.map.get(name).ok_or(CS_ERR_NOT_EXIST);
                let value = found.and_then(|found| incremented(found, step));
                let result = check_writable(name).and(value);
                return Ok(self.change(server, conn, name, result.map(Some), reply_id::ADJUST_INT));
            }
            Request::IterInit { prefix } => {
                let handle = self.new_handle(conn);
                if let Ok(handle) = handle {
                    let prefix = prefix.to_vec();
                    let iterator = KeyIterator { prefix, last: None };
                    self.client(conn).iterators.insert(handle, iterator);
                }
                server.reply(conn, handle_reply(reply_id::ITER_INIT, handle));
            }
            Request::IterNext { handle } => {
                server.reply(conn, self.next_key(conn, handle).as_bytes());
            }
            Request::IterFinalize { handle } => {
                let gone = self.client(conn).iterators.remove(&handle);
                let result = gone.map(drop).ok_or(CS_ERR_BAD_HANDLE);
                server.reply(conn, status(reply_id::ITER_FINALIZE, error_code(result)));
            }
            Request::TrackAdd {
                name,
                track_type,
                cookie,
            } => {
                let handle = self.add_tracker(Tracker {
                    conn,
                    name: name.to_vec(),
                    events: track_type,
                    cookie,
                });
                server.reply(conn, handle_reply(reply_id::TRACK_ADD, handle));
            }
            Request::TrackDelete { handle } => {
                // A client can delete only its own trackers.
                let tracker = self.map_of(conn).trackers.get(&handle);
                let own = tracker.filter(|tracker| tracker.conn == conn);
                let cookie = own.map(|tracker| tracker.cookie).ok_or(CS_ERR_BAD_HANDLE);
                if cookie.is_ok() {
                    self.map_of(conn).trackers.remove(&handle);
                    self.client(conn).trackers -= 1;
                }
                server.reply(conn, handle_reply(reply_id::TRACK_DELETE, cookie));
            }
            Request::SetCurrentMap { map } => {
                // Handles belong to a map, so a client that has any cannot switch.
                let client = self.client(conn);
                let result = if map >= MAP_COUNT {
                    Err(CS_ERR_NOT_EXIST)
                } else if client.trackers > 0 || !client.iterators.is_empty() {
                    Err(CS_ERR_BUSY)
                } else {
                    // Map 1 is `CMAP_MAP_STATS`.
                    client.uses_statistics = map == 1;
                    Ok(())
                };
                server.reply(conn, status(reply_id::SET_CURRENT_MAP, error_code(result)));
            }
        }
        Ok(None)
    }

    fn client(&mut self, conn: ConnId) -> &mut CmapClient {
        self.clients.entry(conn).or_default()
    }

    fn uses_statistics(&mut self, conn: ConnId) -> bool {
        self.client(conn).uses_statistics
    }

    /// Returns the map that a connection has selected.
    fn map_of(&mut self, conn: ConnId) -> &mut Map {
        if self.uses_statistics(conn) {
            &mut self.statistics
        } else {
            &mut self.map
        }
    }

    /// Handles `cmap_track_add`, and returns the tracker's handle.
    fn add_tracker(&mut self, mut tracker: Tracker) -> Result<u64, CsError> {
        let conn = tracker.conn;
        // `PREFIX` is the highest valid flag.
        if tracker.events >= 2 * track::PREFIX {
            return Err(CS_ERR_INVALID_PARAM);
        }
        if self.uses_statistics(conn) && tracker.events & track::PREFIX != 0 {
            // Under a prefix, the map `stats` reports only new and removed keys, and a client must
            // ask for both.
            let both = track::ADD | track::DELETE;
            if tracker.events & both != both {
                return Err(CS_ERR_NOT_SUPPORTED);
            }
            tracker.events &= !track::MODIFY;
        }
        let handle = self.new_handle(conn)?;
        self.map_of(conn).trackers.insert(handle, tracker);
        self.client(conn).trackers += 1;
        Ok(handle)
    }

    fn new_handle(&mut self, conn: ConnId) -> Result<u64, CsError> {
        let client = self.client(conn);
        if client.iterators.len() + client.trackers >= MAX_HANDLES {
            return Err(CS_ERR_NO_MEMORY);
        }
        self.next_handle += 1;
        // As in libqb's handle database: a check value in the upper half, and an index in the
        // lower.
        Ok(u64::from(self.next_handle) << 32 | u64::from(self.next_handle % 64))
    }

    /// Handles `cmap_iter_next`: advances an iterator, and describes the next key.
    fn next_key(&mut self, conn: ConnId, handle: u64) -> NextReply {
        let is_statistics = self.uses_statistics(conn);
        let client = self.clients.get_mut(&conn);
        let Some(iterator) = client.and_then(|client| client.iterators.get_mut(&handle)) else {
            return NextReply::new(Err(CS_ERR_BAD_HANDLE));
        };
        let map = if is_statistics {
            &self.statistics
        } else {
            &self.map
        };
        let found = map.after(&iterator.prefix, iterator.last.as_deref());
        let Some((name, value)) = found else {
            return NextReply::new(Err(CS_ERR_NO_SECTIONS));
        };
        iterator.last = Some(name.to_vec());
        let (value_type, bytes) = value.encode();
        NextReply::new(Ok(Entry {
            name,
            value_len: bytes.len() as u64,
            value_type,
        }))
    }

    /// Completes a request that writes a key of the main map: stores the value, and sends the
    /// reply. `value` is the new value, `Ok(None)` to delete the key, or an error to reply with. If
    /// the model uses the key, returns the change instead, and leaves the reply to the caller.
    fn change(
        &mut self,
        server: &mut Server,
        conn: ConnId,
        name: &[u8],
        value: Result<Option<Value>, CsError>,
        reply_id: i32,
    ) -> Option<KeyChange> {
        let value = match value {
            Ok(value) => value,
            Err(error) => {
                server.reply(conn, status(reply_id, error));
                return None;
            }
        };
        // A deletion has the size 0, and is never refused.
        let size = value.as_ref().map_or(0, |value| value.encode().1.len());
        if self.map.bytes() + name.len() + size > MAX_MAP_BYTES && size > 0 {
            server.reply(conn, status(reply_id, CS_ERR_NO_MEMORY));
            return None;
        }
        // The model ignores values of types that corosync.conf does not produce, so these are only
        // stored.
        if !matches!(value, Some(Value::Other { .. }))
            && let Some(key) = cluster_key(name)
        {
            return Some(KeyChange {
                key,
                value,
                reply_id,
            });
        }
        self.map.set(server, name, value);
        server.reply(conn, status(reply_id, CS_OK));
        None
    }
}

/// Returns a key's name as a string, if the cluster model uses the key and so must apply its
/// changes.
fn cluster_key(name: &[u8]) -> Option<String> {
    let name = std::str::from_utf8(name).ok()?;
    let prefixes = ["quorum.", "nodelist.", "totem.", "uidgid.", FORCE_GATHER];
    let is_used = prefixes.iter().any(|prefix| name.starts_with(prefix));
    is_used.then(|| name.to_owned())
}

/// Handles a request that writes to the map `stats`, and returns the reply. The only write allowed
/// is to set a key `stats.clear.*`, which clears counters. Returns `None` if the request is not a
/// write.
fn reply_to_statistics_write(request: &Request<'_>, cleared: &mut Cleared) -> Option<Vec<u8>> {
    let (name, reply) = match request {
        Request::Set { name, .. } => (name, reply_id::SET),
        Request::Delete { name } => (name, reply_id::DELETE),
        Request::AdjustInt { name, .. } => (name, reply_id::ADJUST_INT),
        _ => return None,
    };
    let error = if !name.starts_with(b"stats.clear.") {
        CS_ERR_ACCESS
    } else if reply == reply_id::SET && cleared.request(name) {
        CS_OK
    } else {
        CS_ERR_NOT_SUPPORTED
    };
    Some(status(reply, error).to_vec())
}

/// Encodes a reply that carries either an error, or a 64-bit handle or cookie.
fn handle_reply(reply: i32, handle: Result<u64, CsError>) -> Vec<u8> {
    let error = handle.err().unwrap_or(CS_OK);
    let reply = HandleReply::new(reply, error, handle.unwrap_or(0));
    reply.as_bytes().to_vec()
}

fn error_code(result: Result<(), CsError>) -> CsError {
    result.err().unwrap_or(CS_OK)
}

/// Checks the length and the characters of a key's name. Only `cmap_set` needs this check, because
/// other requests simply do not find a key with an invalid name.
fn check_name(name: &[u8]) -> Result<(), CsError> {
    let allowed = |byte: &u8| byte.is_ascii_alphanumeric() || b"._-/:".contains(byte);
    if !(3..=KEY_MAX).contains(&name.len()) || !name.iter().all(allowed) {
        return Err(CS_ERR_NAME_TOO_LONG);
    }
    Ok(())
}

fn check_writable(name: &[u8]) -> Result<(), CsError> {
    if std::str::from_utf8(name).is_ok_and(is_read_only) {
        return Err(CS_ERR_ACCESS);
    }
    Ok(())
}

/// Decodes the value of a `cmap_set`, after checking that its length suits its type `kind`.
fn checked_value(kind: u8, bytes: &[u8]) -> Result<Value, CsError> {
    // This limit was observed on corosync 3.1.7. An event with two longer values could exceed the
    // size of a message.
    if bytes.len() > VALUE_MAX {
        return Err(CS_ERR_INVALID_PARAM);
    }
    let mut bytes = bytes.to_vec();
    match kind {
        value_type::TEXT => {
            // A string ends at its first NUL, sent or not.
            bytes = bytes.into_iter().take_while(|byte| *byte != 0).collect();
            bytes.push(0);
        }
        value_type::BINARY => {}
        // Corosync accepts unknown types without a value.
        _ if fixed_size(kind).unwrap_or(0) != bytes.len() => return Err(CS_ERR_INVALID_PARAM),
        _ => {}
    }
    Ok(Value::decode(kind, &bytes))
}

/// Adds `step` to an integer value of any width, wrapping around at that width. Fails for a value
/// that is not an integer.
fn incremented(found: &Value, step: i32) -> Result<Value, CsError> {
    let (kind, bytes) = found.encode();
    let is_float = matches!(kind, value_type::F32 | value_type::F64);
    let width = if is_float { None } else { fixed_size(kind) };
    let width = width.ok_or(CS_ERR_INVALID_PARAM)?;
    // Add in 64 bits. `low` is the range of a `u64`'s bytes that holds the narrower number.
    let is_big_endian = cfg!(target_endian = "big");
    let low = if is_big_endian {
        8 - width..8
    } else {
        0..width
    };
    let mut wide = [0; 8];
    wide[low.clone()].copy_from_slice(&bytes);
    let sum = u64::from_ne_bytes(wide).wrapping_add(i64::from(step) as u64);
    Ok(Value::decode(kind, &sum.to_ne_bytes()[low]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn increment_keeps_width_of_number() {
        assert_eq!(incremented(&Value::U8(7), 1), Ok(Value::U8(8)));
        assert_eq!(incremented(&Value::U16(0xffff), 1), Ok(Value::U16(0)));
        assert_eq!(incremented(&Value::U32(0), -1), Ok(Value::U32(u32::MAX)));
    }
}
