//! Defines the table that describes one service's C API, and the values of callback arguments.

use std::fmt;

use quorate_proto::votequorum::RingId;

use crate::log::Spaced;

/// A table of the C API of one corosync service, such as cpg. It maps the functions to the ids of
/// their IPC requests, and the daemon's event messages to callbacks.
pub(crate) struct Api {
    /// The name of the C function that connects to the service, such as `cpg_initialize`.
    pub(crate) initialize: &'static str,
    /// The name of each C function that sends a request, with the id of that request.
    pub(crate) functions: &'static [(&'static str, i32)],
    /// The ids of the requests that corosync can answer with `CS_ERR_TRY_AGAIN`, because they may
    /// need a message to the other nodes.
    pub(crate) refusable: &'static [i32],
    /// The name of each callback, with the names of its arguments. A callback's name is shortened
    /// from its name in C: `cpg_deliver_fn` is `deliver`, and `votequorum_qdevice_extra_info_fn` is
    /// `extra_info`. Contexts and process ids are left out of the arguments.
    pub(crate) events: &'static [(&'static str, &'static [&'static str])],
    /// Decodes a message from the daemon into a callback and its arguments. Returns `None` if the
    /// message is malformed or is not an event.
    pub(crate) decode_event: fn(&[u8]) -> Option<EventParts>,
}

/// The name of a callback, and the values of its arguments in the order of [`Api::events`].
pub(crate) type EventParts = (&'static str, Vec<Argument>);

/// The value of a callback's argument, such as `quorate` or `members`, as a program receives it or
/// as a scenario expects it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Argument {
    Flag(bool),
    Number(u64),
    /// A string, or bytes that were decoded as UTF-8.
    Text(String),
    /// The payload of a cpg message, decoded as UTF-8, and the payload's size in bytes.
    Message(String, usize),
    Nodes(Vec<u32>),
}

impl Argument {
    pub(crate) fn number(number: u32) -> Self {
        Argument::Number(number.into())
    }

    pub(crate) fn nodes(ids: &[u32]) -> Self {
        Argument::Nodes(ids.to_vec())
    }

    /// Formats a ring id as corosync prints it: the node id and the sequence number in hexadecimal.
    pub(crate) fn ring(ring: RingId) -> Self {
        Argument::Text(format!("{:x}.{:x}", ring.nodeid, ring.seq))
    }

    /// Creates a text argument from a C string, such as a cmap key's name. A terminating NUL is
    /// dropped.
    pub(crate) fn text(bytes: &[u8]) -> Self {
        Argument::Text(text(bytes))
    }

    pub(crate) fn message(bytes: &[u8]) -> Self {
        Argument::Message(text(bytes), bytes.len())
    }

    /// Returns whether the argument that a program has received (`self`) matches the value that a
    /// scenario expects. The order in a list of nodes does not matter, and a cpg message matches a
    /// string with the same text.
    pub(crate) fn satisfies(&self, expected: &Self) -> bool {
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

/// Decodes bytes as UTF-8, without a final NUL. Invalid sequences become U+FFFD.
fn text(bytes: &[u8]) -> String {
    let bytes = bytes.trim_suffix(&[0]);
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
