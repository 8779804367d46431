//! Values of scenarios with errors in TOML's terms instead of Rust's.

use std::fmt;
use std::ops::Deref;

use quorate_engine::NodeId;
use serde::de::Error;
use serde::{Deserialize, Deserializer};
use toml::Value;

use super::error::ScenarioErrorKind;
use quorate_conf::SourceSpan;

/// A keyword. A value of another type becomes the empty string, so that the check of the keyword
/// reports the permitted ones.
#[derive(Debug)]
pub(super) struct Word(String);

/// A node id.
#[derive(Clone, Copy, Debug)]
pub(super) struct Id(pub(super) NodeId);

/// A list of node ids.
#[derive(Debug)]
pub(super) struct Ids(pub(super) Vec<NodeId>);

/// Lists of node ids.
#[derive(Debug)]
pub(super) struct Groups(pub(super) Vec<Vec<NodeId>>);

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
        read_value(deserializer, list, ScenarioErrorKind::Members).map(Ids)
    }
}

impl<'de> Deserialize<'de> for Groups {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let lists = |value: &Value| value.as_array()?.iter().map(list).collect();
        read_value(deserializer, lists, ScenarioErrorKind::Groups).map(Groups)
    }
}

/// Reads a value, or fails with this error.
fn read_value<'de, D: Deserializer<'de>, T>(
    deserializer: D,
    read: impl Fn(&Value) -> Option<T>,
    error: ScenarioErrorKind,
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

/// A node id or a list of them.
pub(super) fn ids(value: &Value) -> Option<Vec<NodeId>> {
    match id(value) {
        Some(id) => Some(vec![id]),
        None => list(value),
    }
}

/// The cause of an error of syntax that TOML's message misses.
pub(super) fn mistyped(message: &str, place: &SourceSpan) -> Option<ScenarioErrorKind> {
    let rest: String = place.text.chars().skip(place.column - 1).collect();
    let reason = if rest.starts_with(['“', '”', '„', '‘', '’']) {
        "has typographic quotes; expected straight ones (\")"
    } else if rest.starts_with('\u{a0}') {
        "has a no-break space; expected a space"
    } else if message.contains("invalid date") {
        "expected a number, a list such as [2, 3, 4], or text in quotes"
    } else {
        return None;
    };
    Some(ScenarioErrorKind::Toml(reason.to_owned()))
}

/// Rephrases an error of serde in TOML's terms instead of Rust's.
pub(super) fn explain(message: &str) -> ScenarioErrorKind {
    let message = message.replace('`', "").replace('\n', "; ");
    if let Some((key, expected)) = message
        .strip_prefix("unknown field ")
        .and_then(|rest| rest.split_once(", "))
    {
        return ScenarioErrorKind::Key(format!("{key}: unknown key; {expected}"));
    }
    if let Some(key) = message.strip_prefix("missing field ") {
        return ScenarioErrorKind::Toml(format!("requires the key {key}"));
    }
    if let Some(key) = message.strip_prefix("duplicate field ") {
        return ScenarioErrorKind::Key(format!(
            "{key}: also given by its old name; use only {key}"
        ));
    }
    let wrong = ["invalid type: ", "invalid value: ", "invalid length "];
    let wrong = wrong.iter().find_map(|start| message.strip_prefix(start));
    let Some((found, expected)) = wrong.and_then(|text| text.rsplit_once(", expected ")) else {
        return ScenarioErrorKind::Toml(message);
    };
    let number = |max: &dyn fmt::Display| format!("a number from 0 to {max}");
    let expected = match expected {
        "a string" => "text in quotes".to_owned(),
        "a boolean" => "true or false".to_owned(),
        "a sequence" if found == "map" => "a list of tables: [[…]] or [{ … }]".to_owned(),
        "a sequence" => "a list".to_owned(),
        "a map" => "a table".to_owned(),
        "u32" => number(&u32::MAX),
        // TOML's largest number.
        "u64" => number(&i64::MAX),
        "i32" | "f64" => "a number".to_owned(),
        other => other.to_owned(),
    };
    ScenarioErrorKind::Toml(format!("expected {expected}"))
}
