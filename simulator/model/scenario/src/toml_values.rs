//! Reads and writes the values of scenarios.

use std::fmt;
use std::ops::Deref;

use quorate_engine::NodeId;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use toml::Value;

use super::error::ScenarioErrorKind;

/// A keyword. A value of another type becomes the empty string, so that the check of the keyword
/// reports the permitted ones.
#[derive(Debug)]
pub struct Word(String);

/// A node id.
#[derive(Clone, Copy, Debug)]
pub(super) struct Id(pub(super) NodeId);

/// A list of node ids.
#[derive(Debug)]
pub(super) struct Ids(pub(super) Vec<NodeId>);

/// The value of a key of corosync.conf or cmap, where `true` and `false` are 1 and 0.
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
        read_value(
            deserializer,
            list,
            "expected a list of node ids such as [1, 2]",
        )
        .map(Ids)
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

/// Defines a module for `#[serde(with = …)]` by a function that reads a TOML value and one that returns what to write.
macro_rules! spelling {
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

spelling!(node: NodeId, id, Id, |node| node.0.into());
spelling!(optional_node: Option<NodeId>, |value| id(value).map(Some), Id, |node| node.unwrap_or_default().0.into());
spelling!(nodes: Vec<NodeId>, ids, Ids, |nodes| match nodes[..] {
    [node] => node.0.into(),
    _ => array(nodes),
});
spelling!(groups: Vec<Vec<NodeId>>, |value| value.as_array()?.iter().map(group).collect(), Groups, |groups| {
    let member = |node: &NodeId| if *node == NodeId::QDEVICE { QNETD.into() } else { node.0.into() };
    Value::Array(groups.iter().map(|group| Value::Array(group.iter().map(member).collect())).collect())
});

/// An operation without an argument: `heal = true`.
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

/// Writes a variant of an enum as a key with its value, and tables in that value inline.
pub(super) fn write_key(variant: &impl Serialize, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    let mut table = String::new();
    let written = variant.serialize(toml::ser::ValueSerializer::new(&mut table));
    written.map_err(|_| fmt::Error)?;
    let key = table
        .strip_prefix('{')
        .and_then(|key| key.strip_suffix('}'));
    f.write_str(key.ok_or(fmt::Error)?.trim())
}

/// Reads a value, or fails with this error.
fn read_value<'de, D: Deserializer<'de>, T>(
    deserializer: D,
    read: impl Fn(&Value) -> Option<T>,
    error: impl fmt::Display,
) -> Result<T, D::Error> {
    let value = Value::deserialize(deserializer)?;
    read(&value).ok_or_else(|| D::Error::custom(error))
}

pub(super) fn number(value: &Value) -> Option<u32> {
    u32::try_from(value.as_integer()?).ok()
}

fn id(value: &Value) -> Option<NodeId> {
    number(value).map(NodeId)
}

fn list(value: &Value) -> Option<Vec<NodeId>> {
    value.as_array()?.iter().map(id).collect()
}

/// The name of `corosync-qnetd` in a partition.
pub(crate) const QNETD: &str = "qnetd";

fn group(value: &Value) -> Option<Vec<NodeId>> {
    let member = |value: &Value| match value.as_str() {
        Some(QNETD) => Some(NodeId::QDEVICE),
        _ => id(value).filter(|node| *node != NodeId::QDEVICE),
    };
    value.as_array()?.iter().map(member).collect()
}

/// A node id or a list of them.
pub(super) fn ids(value: &Value) -> Option<Vec<NodeId>> {
    match id(value) {
        Some(id) => Some(vec![id]),
        None => list(value),
    }
}
