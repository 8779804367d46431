//! Deserializes and serializes the kinds of TOML values that many keys of a scenario share, such as
//! node ids.
//!
//! serde's own errors speak of Rust's types. So the deserializers here first accept any TOML value
//! and then convert it, which lets them say in the user's terms what was expected.

use std::fmt;
use std::ops::Deref;

use quorate_engine::NodeId;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use toml::Value;

use super::error::ScenarioErrorKind;

/// A string from a scenario file that is interpreted later, such as a keyword or a duration.
/// Deserializing it accepts any TOML value, and turns one that is no string into "". The user then
/// gets validation's error, which lists the permitted values, instead of a type error.
#[derive(Debug)]
pub struct Word(String);

/// A node id in a scenario. It is a type of its own so that it can be wrapped in `Spanned`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Id(pub(super) NodeId);

/// A list of node ids in a scenario. A single id without brackets is refused.
#[derive(Debug)]
pub(super) struct Ids(pub(super) Vec<NodeId>);

/// The value of a cmap key as a scenario writes it. `true` and `false` become the numbers 1 and 0.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(untagged)]
pub(super) enum Literal {
    Number(i64),
    Text(String),
}

impl Deref for Word {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl<'de> Deserialize<'de> for Word {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = Value::deserialize(deserializer)?;
        Ok(Word(value.as_str().unwrap_or_default().to_owned()))
    }
}

impl<'de> Deserialize<'de> for Id {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        read_value(deserializer, id, ScenarioErrorKind::Id).map(Id)
    }
}

impl<'de> Deserialize<'de> for Ids {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let reason = "expected a list of node ids such as [1, 2]";
        read_value(deserializer, list, reason).map(Ids)
    }
}

impl<'de> Deserialize<'de> for Literal {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let read = |value: &Value| match value {
            Value::Integer(number) => Some(Self::Number(*number)),
            Value::Boolean(on) => Some(Self::Number((*on).into())),
            Value::String(text) => Some(Self::Text(text.clone())),
            _ => None,
        };
        read_value(deserializer, read, "expected a number or a text")
    }
}

/// Defines a module `$name` with which `#[serde(with = "$name")]` reads and writes a field of the
/// type `$type`. `$read` converts a TOML value to `$type`, or returns `None`, which causes the
/// error `ScenarioErrorKind::$error`. `$write` converts `$type` back to a TOML value.
macro_rules! serde_module {
    ($name:ident: $type:ty, $read:expr, $error:ident, $write:expr) => {
        pub(super) mod $name {
            use super::*;

            pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
                from: D,
            ) -> Result<$type, D::Error> {
                read_value(from, $read, ScenarioErrorKind::$error)
            }

            pub(crate) fn serialize<S: Serializer>(
                value: &$type,
                to: S,
            ) -> Result<S::Ok, S::Error> {
                let write: fn(&$type) -> Value = $write;
                write(value).serialize(to)
            }
        }
    };
}

// The arguments are `module: type, reader, error variant, writer`. A node is written as its id.
serde_module!(node: NodeId, id, Id, |node| node.0.into());
// A field that uses this module must be skipped if it is `None`, or it is written as the id 0.
serde_module!(optional_node: Option<NodeId>, |value| id(value).map(Some), Id, |node| node.unwrap_or_default().0.into());
// One node is written as `3`, and several as `[2, 3]`.
serde_module!(nodes: Vec<NodeId>, ids, Ids, |nodes| match nodes[..] {
    [node] => node.0.into(),
    _ => array(nodes),
});
// The groups of a partition are written as `[[1, "qnetd"], [2, 3]]`.
serde_module!(groups: Vec<Vec<NodeId>>, |value| value.as_array()?.iter().map(group).collect(), Groups, |groups| {
    let member = |node: &NodeId| if *node == NodeId::QDEVICE { QNETD.into() } else { node.0.into() };
    Value::Array(groups.iter().map(|group| Value::Array(group.iter().map(member).collect())).collect())
});

/// Serializes and deserializes an operation that has no argument, and is written like `heal =
/// true`.
pub(super) mod only_true {
    use super::*;

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<(), D::Error> {
        let read = |value: &Value| value.as_bool()?.then_some(());
        read_value(from, read, ScenarioErrorKind::OnlyTrue)
    }

    pub(crate) fn serialize<S: Serializer>(to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bool(true)
    }
}

fn array(nodes: &[NodeId]) -> Value {
    Value::Array(nodes.iter().map(|node| node.0.into()).collect())
}

/// Writes an enum's variant as one TOML key with its value, like `link_up = { node = 2, link = 1
/// }`.
pub(super) fn write_key(variant: &impl Serialize, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    let mut table = String::new();
    let written = variant.serialize(toml::ser::ValueSerializer::new(&mut table));
    written.map_err(|_| fmt::Error)?;
    // The serializer has written an inline table, `{ key = value }`, whose braces are removed here.
    let key = table
        .strip_prefix('{')
        .and_then(|key| key.strip_suffix('}'));
    f.write_str(key.ok_or(fmt::Error)?.trim())
}

/// Deserializes any TOML value and converts it with `read`. Fails with `error` if `read` returns
/// `None`.
fn read_value<'de, D: Deserializer<'de>, T>(
    deserializer: D,
    read: impl Fn(&Value) -> Option<T>,
    error: impl fmt::Display,
) -> Result<T, D::Error> {
    let value = Value::deserialize(deserializer)?;
    read(&value).ok_or_else(|| D::Error::custom(error))
}

/// Reads a TOML integer, or returns `None` if the value is no integer or does not fit a `u32`.
pub(super) fn number(value: &Value) -> Option<u32> {
    u32::try_from(value.as_integer()?).ok()
}

fn id(value: &Value) -> Option<NodeId> {
    number(value).map(NodeId)
}

fn list(value: &Value) -> Option<Vec<NodeId>> {
    value.as_array()?.iter().map(id).collect()
}

/// The word that stands for the server `corosync-qnetd` in a group of a partition.
pub(crate) const QNETD: &str = "qnetd";

/// Reads the nodes on one side of a network partition, such as `[1, "qnetd"]`. The server of the
/// quorum device must be written as "qnetd", and not as the id 0 that represents it.
fn group(value: &Value) -> Option<Vec<NodeId>> {
    let member = |value: &Value| match value.as_str() {
        Some(QNETD) => Some(NodeId::QDEVICE),
        _ => id(value).filter(|node| *node != NodeId::QDEVICE),
    };
    value.as_array()?.iter().map(member).collect()
}

/// Reads a value that is either one node id or a list of node ids.
pub(super) fn ids(value: &Value) -> Option<Vec<NodeId>> {
    id(value).map(|id| vec![id]).or_else(|| list(value))
}
