//! The cmap service of one node.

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

use map::{Map, Tracker};
use quorate_cluster::FORCE_GATHER;
use statistics::{Cleared, Statistics};

/// `CMAP_MAP_ICMAP` and `CMAP_MAP_STATS`.
const MAPS: u32 = 2;

/// Maximum number of iterators and trackers of a connection. corosync has no limit, so that one
/// client with many trackers can block the daemon.
const HANDLES: usize = 1024;
/// Maximum size of a map, names and values, in bytes. corosync has no limit.
const MAP_BYTES: usize = 64 << 20;

/// The cmap service of one node.
#[derive(Debug, Default)]
pub(crate) struct Cmap {
    pub(crate) map: Map,
    /// The map `stats`, while a client uses it.
    pub(crate) statistics: Map,
    pub(crate) cleared: Cleared,
    clients: BTreeMap<ConnId, Client>,
    next_handle: u32,
}

#[derive(Debug, Default)]
struct Client {
    statistics: bool,
    iterators: BTreeMap<u64, Iterator>,
    trackers: usize,
}

/// An iterator. As in corosync it reads the current map, not a snapshot.
#[derive(Debug)]
struct Iterator {
    prefix: Vec<u8>,
    last: Option<Vec<u8>>,
}

/// A client's change of a key that the cluster uses.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Change {
    pub(crate) key: String,
    pub(crate) value: Option<Value>,
    /// Id of the reply, which is sent after the notifications of trackers.
    pub(crate) reply: i32,
}

impl Cmap {
    pub(crate) fn disconnect(&mut self, conn: ConnId) {
        self.clients.remove(&conn);
        for map in [&mut self.map, &mut self.statistics] {
            map.trackers.retain(|_, tracker| tracker.conn != conn);
        }
    }

    /// Whether a client uses the map `stats`.
    pub(crate) fn has_statistics_clients(&self) -> bool {
        self.clients.values().any(|client| client.statistics)
    }

    /// Whether a client waits for changes of a counter that also rises on an idle ring.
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

    /// The key of a request that picks out a counter which is 0 here and never on a real node. A
    /// client that lists all keys has no interest in that counter.
    pub(crate) fn unmeasured_key(&self, conn: ConnId, request: &[u8]) -> Option<String> {
        self.clients
            .get(&conn)
            .filter(|client| client.statistics && client.iterators.is_empty())?;
        let Ok(Request::Get { name, .. } | Request::TrackAdd { name, .. }) =
            Request::decode(request)
        else {
            return None;
        };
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

    /// Sets the keys of the map `stats`. Returns whether they have changed.
    pub(crate) fn update_statistics(&mut self, server: &mut Server, mut keys: Statistics) -> bool {
        self.cleared.subtract_from(&mut keys);
        self.statistics.replace(server, keys)
    }

    /// Handles a request. A change of the cluster's configuration is returned: the caller applies
    /// it to the cluster and replies.
    pub(crate) fn handle_request(
        &mut self,
        server: &mut Server,
        conn: ConnId,
        bytes: &[u8],
    ) -> Result<Option<Change>, BadRequest> {
        let request = Request::decode(bytes)?;
        if self.statistics(conn) {
            if let Some(reply) = statistics_change(&request, &mut self.cleared) {
                server.reply(conn, reply);
                return Ok(None);
            }
        }
        match request {
            Request::Set {
                name,
                value_type,
                value,
            } => {
                let value = checked_value(value_type, value);
                let result = check_name(name).and(check_writable(name)).and(value);
                return Ok(self.change(server, conn, name, result.map(Some), reply_id::SET));
            }
            Request::Delete { name } => {
                let exists = self.map.get(name).map(|_| None).ok_or(CS_ERR_NOT_EXIST);
                let result = check_writable(name).and(exists);
                return Ok(self.change(server, conn, name, result, reply_id::DELETE));
            }
            Request::Get { name, room } => {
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
                let found = self.map.get(name).ok_or(CS_ERR_NOT_EXIST);
                let value = found.and_then(|found| incremented(found, step));
                let result = check_writable(name).and(value);
                return Ok(self.change(server, conn, name, result.map(Some), reply_id::ADJUST_INT));
            }
            Request::IterInit { prefix } => {
                let handle = self.new_handle(conn);
                if let Ok(handle) = handle {
                    let (prefix, last) = (prefix.to_vec(), None);
                    let iterator = Iterator { prefix, last };
                    self.client(conn).iterators.insert(handle, iterator);
                }
                server.reply(conn, handle_reply(reply_id::ITER_INIT, handle));
            }
            Request::IterNext { handle } => {
                server.reply(conn, self.next(conn, handle).as_bytes());
            }
            Request::IterFinalize { handle } => {
                let gone = self.client(conn).iterators.remove(&handle);
                let result = gone.map(drop).ok_or(CS_ERR_BAD_HANDLE);
                server.reply(conn, status(reply_id::ITER_FINALIZE, code(result)));
            }
            Request::TrackAdd {
                name,
                track_type,
                cookie,
            } => {
                let both = track::ADD | track::DELETE;
                let is_prefix = track_type & track::PREFIX != 0;
                let is_statistics = self.statistics(conn);
                let handle = match track_type {
                    _ if track_type >= 2 * track::PREFIX => Err(CS_ERR_INVALID_PARAM),
                    // Under a prefix, the map stats only reports new and removed keys, and only both.
                    _ if is_statistics && is_prefix && track_type & both != both => {
                        Err(CS_ERR_NOT_SUPPORTED)
                    }
                    _ => self.new_handle(conn),
                };
                let events = match is_statistics && is_prefix {
                    true => track_type & !track::MODIFY,
                    false => track_type,
                };
                if let Ok(handle) = handle {
                    let tracker = Tracker {
                        conn,
                        name: name.to_vec(),
                        events,
                        cookie,
                    };
                    self.map_of(conn).trackers.insert(handle, tracker);
                    self.client(conn).trackers += 1;
                }
                server.reply(conn, handle_reply(reply_id::TRACK_ADD, handle));
            }
            Request::TrackDelete { handle } => {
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
                let client = self.client(conn);
                let result = if map >= MAPS {
                    Err(CS_ERR_NOT_EXIST)
                } else if client.trackers > 0 || !client.iterators.is_empty() {
                    Err(CS_ERR_BUSY)
                } else {
                    client.statistics = map == 1;
                    Ok(())
                };
                server.reply(conn, status(reply_id::SET_CURRENT_MAP, code(result)));
            }
        }
        Ok(None)
    }

    fn client(&mut self, conn: ConnId) -> &mut Client {
        self.clients.entry(conn).or_default()
    }

    fn statistics(&mut self, conn: ConnId) -> bool {
        self.client(conn).statistics
    }

    fn map_of(&mut self, conn: ConnId) -> &mut Map {
        match self.statistics(conn) {
            true => &mut self.statistics,
            false => &mut self.map,
        }
    }

    /// A handle for a new iterator or tracker.
    fn new_handle(&mut self, conn: ConnId) -> Result<u64, CsError> {
        let client = self.client(conn);
        if client.iterators.len() + client.trackers >= HANDLES {
            return Err(CS_ERR_NO_MEMORY);
        }
        self.next_handle += 1;
        // As libqb's hdb: a check value in the upper half, an index in the lower.
        Ok(u64::from(self.next_handle) << 32 | u64::from(self.next_handle % 64))
    }

    fn next(&mut self, conn: ConnId, handle: u64) -> NextReply {
        let is_statistics = self.statistics(conn);
        let client = self.clients.get_mut(&conn);
        let Some(iterator) = client.and_then(|client| client.iterators.get_mut(&handle)) else {
            return NextReply::new(Err(CS_ERR_BAD_HANDLE));
        };
        let map = match is_statistics {
            true => &self.statistics,
            false => &self.map,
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

    /// Sets a key, removes it (`Ok(None)`), or replies with the error.
    fn change(
        &mut self,
        server: &mut Server,
        conn: ConnId,
        name: &[u8],
        value: Result<Option<Value>, CsError>,
        reply: i32,
    ) -> Option<Change> {
        let value = match value {
            Ok(value) => value,
            Err(error) => {
                server.reply(conn, status(reply, error));
                return None;
            }
        };
        let size = value.as_ref().map_or(0, |value| value.encode().1.len());
        if self.map.bytes() + name.len() + size > MAP_BYTES && size > 0 {
            server.reply(conn, status(reply, CS_ERR_NO_MEMORY));
            return None;
        }
        // Values of types that corosync.conf does not produce are ignored.
        if !matches!(value, Some(Value::Other { .. })) {
            if let Some(key) = cluster_key(name) {
                return Some(Change { key, value, reply });
            }
        }
        self.map.set(server, name, value);
        server.reply(conn, status(reply, CS_OK));
        None
    }
}

/// The name, if the cluster uses the key.
fn cluster_key(name: &[u8]) -> Option<String> {
    let name = std::str::from_utf8(name).ok()?;
    let used = ["quorum.", "nodelist.", "totem.", "uidgid.", FORCE_GATHER]
        .iter()
        .any(|p| name.starts_with(p));
    used.then(|| name.to_owned())
}

/// The reply to a change of the map `stats`: only its counters can be cleared. `None` if the request
/// changes nothing.
fn statistics_change(request: &Request<'_>, cleared: &mut Cleared) -> Option<Vec<u8>> {
    let (name, reply) = match request {
        Request::Set { name, .. } => (name, reply_id::SET),
        Request::Delete { name } => (name, reply_id::DELETE),
        Request::AdjustInt { name, .. } => (name, reply_id::ADJUST_INT),
        _ => return None,
    };
    let error = match name.starts_with(b"stats.clear.") {
        true if reply == reply_id::SET && cleared.request(name) => CS_OK,
        true => CS_ERR_NOT_SUPPORTED,
        false => CS_ERR_ACCESS,
    };
    Some(status(reply, error).to_vec())
}

/// A reply with a handle or a cookie.
fn handle_reply(reply: i32, handle: Result<u64, CsError>) -> Vec<u8> {
    let error = handle.err().unwrap_or(CS_OK);
    let reply = HandleReply::new(reply, error, handle.unwrap_or(0));
    reply.as_bytes().to_vec()
}

fn code(result: Result<(), CsError>) -> CsError {
    result.err().unwrap_or(CS_OK)
}

/// Only for new keys: other requests do not find a key with an invalid name.
fn check_name(name: &[u8]) -> Result<(), CsError> {
    let allowed = |byte: &u8| byte.is_ascii_alphanumeric() || b"._-/:".contains(byte);
    if !(3..=KEY_MAX).contains(&name.len()) || !name.iter().all(allowed) {
        return Err(CS_ERR_NAME_TOO_LONG);
    }
    Ok(())
}

fn check_writable(name: &[u8]) -> Result<(), CsError> {
    let own = name.starts_with(b"runtime.votequorum.") || name.starts_with(b"runtime.members.");
    if own || std::str::from_utf8(name).is_ok_and(is_read_only) {
        return Err(CS_ERR_ACCESS);
    }
    Ok(())
}

fn width(kind: u8) -> Option<usize> {
    match kind {
        value_type::I8 | value_type::U8 => Some(1),
        value_type::I16 | value_type::U16 => Some(2),
        value_type::I32 | value_type::U32 | value_type::F32 => Some(4),
        value_type::I64 | value_type::U64 | value_type::F64 => Some(8),
        _ => None,
    }
}

fn checked_value(kind: u8, bytes: &[u8]) -> Result<Value, CsError> {
    // Observed on corosync 3.1.7. An event with two longer values could exceed the size of a
    // message.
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
        _ if width(kind).unwrap_or(0) != bytes.len() => return Err(CS_ERR_INVALID_PARAM),
        _ => {}
    }
    Ok(Value::decode(kind, &bytes))
}

fn incremented(found: &Value, step: i32) -> Result<Value, CsError> {
    let (kind, bytes) = found.encode();
    let integer = !matches!(kind, value_type::F32 | value_type::F64);
    let width = width(kind)
        .filter(|_| integer)
        .ok_or(CS_ERR_INVALID_PARAM)?;
    // Where the low bytes of a longer number are.
    let low = match cfg!(target_endian = "big") {
        true => 8 - width..8,
        false => 0..width,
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
