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

/// A string that is interpreted later, such as a keyword or a duration. A TOML value that is no
/// string becomes "". The user then gets validation's error, which lists the permitted values,
/// instead of a type error.
#[derive(Debug)]
pub struct Word(String);

/// A node id. It is a type of its own so that it can be wrapped in `Spanned`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Id(pub(super) NodeId);

/// A list of node ids. A single id without brackets is refused.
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
        read_value(deserializer, read_id, ScenarioErrorKind::Id).map(Id)
    }
}

impl<'de> Deserialize<'de> for Ids {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let reason = "expected a list of node ids such as [1, 2]";
        read_value(deserializer, read_id_list, reason).map(Ids)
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
serde_module!(node: NodeId, read_id, Id, |node| node.0.into());
// A field that uses this module must be skipped if it is `None`, or it is written as the id 0.
serde_module!(optional_node: Option<NodeId>, |value| read_id(value).map(Some), Id, |node| {
    node.unwrap_or_default().0.into()
});
serde_module!(nodes: Vec<NodeId>, ids, Ids, |nodes| write_nodes(nodes));
serde_module!(groups: Vec<Vec<NodeId>>, read_groups, Groups, |groups| write_groups(groups));

/// Serializes and deserializes an operation without an argument, such as `heal = true`.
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

/// Writes one node as `3`, and several as `[2, 3]`.
fn write_nodes(nodes: &[NodeId]) -> Value {
    match nodes {
        [node] => node.0.into(),
        _ => Value::Array(nodes.iter().map(|node| node.0.into()).collect()),
    }
}

/// Writes the groups of a partition, like `[[1, "qnetd"], [2, 3]]`.
fn write_groups(groups: &[Vec<NodeId>]) -> Value {
    let write_member = |node: &NodeId| match *node {
        NodeId::QDEVICE => Value::from(QNETD),
        NodeId(id) => Value::from(id),
    };
    let write_group = |group: &Vec<NodeId>| Value::Array(group.iter().map(write_member).collect());
    Value::Array(groups.iter().map(write_group).collect())
}

/// Writes an enum's variant as one TOML key with its value, like `kill = [2, 3]`.
pub(super) fn write_key(variant: &impl Serialize, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    let mut table = String::new();
    let written = variant.serialize(toml::ser::ValueSerializer::new(&mut table));
    written.map_err(|_| fmt::Error)?;
    // The serializer has written an inline table, `{ key = value }`, whose braces are removed here.
    let key = table.strip_circumfix('{', '}');
    f.write_str(key.ok_or(fmt::Error)?.trim())
}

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

fn read_id(value: &Value) -> Option<NodeId> {
    number(value).map(NodeId)
}

fn read_id_list(value: &Value) -> Option<Vec<NodeId>> {
    value.as_array()?.iter().map(read_id).collect()
}

pub(crate) const QNETD: &str = "qnetd";

/// Reads the groups of a partition, such as `[[1, "qnetd"], [2, 3]]`.
fn read_groups(value: &Value) -> Option<Vec<Vec<NodeId>>> {
    value.as_array()?.iter().map(read_group).collect()
}

/// Reads one group of a partition, such as `[1, "qnetd"]`. corosync-qnetd must be written as
/// "qnetd", and not as the id 0 that represents it.
fn read_group(value: &Value) -> Option<Vec<NodeId>> {
    let member = |value: &Value| match value.as_str() {
        Some(QNETD) => Some(NodeId::QDEVICE),
        _ => read_id(value).filter(|node| *node != NodeId::QDEVICE),
    };
    value.as_array()?.iter().map(member).collect()
}

/// Reads a value that is either one node id or a list of node ids.
pub(super) fn ids(value: &Value) -> Option<Vec<NodeId>> {
    let single = read_id(value).map(|id| vec![id]);
    single.or_else(|| read_id_list(value))
}
