//! How a service's functions and events are described.

use std::fmt;

use quorate_proto::votequorum::RingId;

use crate::log::Spaced;

/// A service's part of corosync's C API.
pub(crate) struct Api {
    /// The function that connects.
    pub(crate) initialize: &'static str,
    /// The functions that send a request, with its id.
    pub(crate) functions: &'static [(&'static str, i32)],
    /// The requests that corosync can answer with `CS_ERR_TRY_AGAIN`, because they may need a
    /// message to the other nodes.
    pub(crate) refusable: &'static [i32],
    /// The callbacks, without the service's name, `_fn` and `_notify`, with their arguments;
    /// contexts and process ids are left out.
    pub(crate) events: &'static [(&'static str, &'static [&'static str])],
    /// Decodes the message of a callback; `None` if it is something else.
    pub(crate) decode_event: fn(&[u8]) -> Option<EventParts>,
}

/// A callback and its arguments, in the order of [`Api::events`].
pub(crate) type EventParts = (&'static str, Vec<Argument>);

/// An argument of a callback.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Argument {
    /// A truth value.
    Flag(bool),
    /// A number.
    Number(u64),
    /// A string, or bytes decoded as UTF-8.
    Text(String),
    /// A program's message: as [`Self::Text`], with its size in bytes.
    Message(String, usize),
    /// Node ids.
    Nodes(Vec<u32>),
}

impl Argument {
    pub(crate) fn number(number: u32) -> Self {
        Argument::Number(number.into())
    }

    pub(crate) fn nodes(ids: &[u32]) -> Self {
        Argument::Nodes(ids.to_vec())
    }

    /// A ring id as corosync prints it.
    pub(crate) fn ring(ring: RingId) -> Self {
        Argument::Text(format!("{:x}.{:x}", ring.nodeid, ring.seq))
    }

    /// A string without its terminating NUL.
    pub(crate) fn text(bytes: &[u8]) -> Self {
        Argument::Text(text(bytes))
    }

    pub(crate) fn message(bytes: &[u8]) -> Self {
        Argument::Message(text(bytes), bytes.len())
    }

    /// Whether it is the value that a scenario expects. A scenario may list nodes in any order.
    pub(crate) fn is(&self, expected: &Self) -> bool {
        match (self, expected) {
            (Argument::Message(text, _), Argument::Text(expected)) => text == expected,
            (Argument::Nodes(ids), Argument::Nodes(expected)) => sorted(ids) == sorted(expected),
            _ => self == expected,
        }
    }
}

fn sorted(ids: &[u32]) -> Vec<u32> {
    let mut ids = ids.to_vec();
    ids.sort_unstable();
    ids
}

fn text(bytes: &[u8]) -> String {
    let bytes = bytes.strip_suffix(&[0]).unwrap_or(bytes);
    String::from_utf8_lossy(bytes).into_owned()
}

impl fmt::Display for Argument {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Argument::Flag(flag) => write!(f, "{flag}"),
            Argument::Number(number) => write!(f, "{number}"),
            Argument::Text(text) | Argument::Message(text, _) => write!(f, "{text:?}"),
            Argument::Nodes(ids) if ids.is_empty() => f.write_str("none"),
            Argument::Nodes(ids) => write!(f, "{}", Spaced(ids)),
        }
    }
}
