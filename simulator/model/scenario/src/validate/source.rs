//! Holds the text of a scenario, and creates errors that point to a line and column in it.
//!
//! The TOML parser and serde word their errors for Rust programmers. This file also rephrases those
//! errors for a user who knows only the scenario's keys.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::time::Duration;

use quorate_conf::SourceSpan;
use quorate_engine::NodeId;
use serde::de::DeserializeOwned;
use toml::de::{DeTable, Deserializer};
use toml::{Spanned, Value};

use crate::daemon_state::DaemonState;
use crate::error::{ScenarioError, ScenarioErrorKind};
use crate::time;
use crate::toml_schema::OLD_KEYS;
use crate::toml_values::{Word, ids};

/// The state of corosync on each node. The keys are all nodes that a scenario may name in the table
/// or step that is being validated.
pub(super) type NodeStates = BTreeMap<NodeId, DaemonState>;

/// A function that returns the content of the file with a given name, or the reason why it cannot
/// be read.
pub(super) type ReadFile<'a> = &'a dyn Fn(&str) -> Result<Vec<u8>, String>;

/// The name and text of the scenario that is being validated, with access to the files that it
/// names.
pub(super) struct Source<'a> {
    file: &'a str,
    text: &'a str,
    /// The byte offset of each line feed in `text`.
    line_ends: Vec<usize>,
    pub(super) read: ReadFile<'a>,
}

impl<'a> Source<'a> {
    pub(super) fn new(file: &'a str, text: &'a str, read: ReadFile<'a>) -> Self {
        let line_ends = text.match_indices('\n').map(|(at, _)| at).collect();
        Self {
            file,
            text,
            line_ends,
            read,
        }
    }

    /// Creates an error that points at the bytes `span` of the scenario's text. The message is
    /// prefixed with the TOML key at that position, unless `reason` already names the key.
    pub(super) fn error(
        &self,
        span: Range<usize>,
        reason: impl Into<ScenarioErrorKind>,
    ) -> ScenarioError {
        let kind = reason.into();
        let key = match kind {
            ScenarioErrorKind::Key(_) => None,
            _ => key_of(self.text, span.start),
        };
        ScenarioError::Scenario {
            key: key.map(Box::from),
            place: Box::new(SourceSpan::of_span(self.file, self.text, span)),
            kind,
        }
    }

    pub(super) fn fail<T, U>(
        &self,
        at: &Spanned<U>,
        reason: impl Into<ScenarioErrorKind>,
    ) -> Result<T, ScenarioError> {
        Err(self.error(at.span(), reason))
    }

    /// Works like `ok_or`, with an error that points at the value `at`. `read` is the result of
    /// converting or looking up that value.
    pub(super) fn require<T, U>(
        &self,
        read: Option<T>,
        at: &Spanned<U>,
        reason: impl Into<ScenarioErrorKind>,
    ) -> Result<T, ScenarioError> {
        read.ok_or_else(|| self.error(at.span(), reason))
    }

    /// Parses the scenario's text into a `T`. `prepare` may rearrange the parsed tables before
    /// serde reads them. If a step has an unknown key, the error lists the valid ones: `more_keys`,
    /// and then the operations such as `kill`.
    pub(super) fn parse<T: DeserializeOwned>(
        &self,
        prepare: fn(&mut DeTable<'_>),
        more_keys: &[&str],
    ) -> Result<T, ScenarioError> {
        let parsed = DeTable::parse(self.text).and_then(|mut table| {
            prepare(table.get_mut());
            T::deserialize(Deserializer::from(table))
        });
        parsed.map_err(|error| {
            let span = error.span().unwrap_or(0..0);
            let place = SourceSpan::of_span(self.file, self.text, span.clone());
            let kind = explain_typo(error.message(), &place);
            self.error(
                span,
                kind.unwrap_or_else(|| rephrase_serde_error(error.message(), more_keys)),
            )
        })
    }

    pub(super) fn time(&self, text: &Spanned<Word>) -> Result<Duration, ScenarioError> {
        self.require(time::parse(text.get_ref()), text, ScenarioErrorKind::Time)
    }

    pub(super) fn optional_time(
        &self,
        text: &Option<Spanned<Word>>,
    ) -> Result<Option<Duration>, ScenarioError> {
        text.as_ref().map(|text| self.time(text)).transpose()
    }

    /// Reads a node id or a non-empty list of ids, all of which must be in `known`. Returns an
    /// empty list if the key is absent.
    pub(super) fn nodes(
        &self,
        value: Option<&Spanned<Value>>,
        known: &NodeStates,
    ) -> Result<Vec<NodeId>, ScenarioError> {
        let Some(value) = value else {
            return Ok(Vec::new());
        };
        let nodes = ids(value.get_ref()).filter(|nodes| !nodes.is_empty());
        let nodes = self.require(nodes, value, ScenarioErrorKind::Ids)?;
        match nodes.iter().find(|node| !known.contains_key(node)) {
            Some(node) => self.fail(value, ScenarioErrorKind::UnknownNode(*node)),
            None => Ok(nodes),
        }
    }

    /// Returns the content of a file that the scenario names, or an error that points to the name.
    pub(super) fn content(&self, file: &Spanned<String>) -> Result<Vec<u8>, ScenarioError> {
        let content = (self.read)(file.get_ref());
        content.map_err(|reason| self.error(file.span(), format!("cannot be read: {reason}")))
    }

    /// Returns the number of the line in which a range of bytes begins, counted from 1.
    pub(super) fn line(&self, span: &Range<usize>) -> usize {
        self.line_ends.partition_point(|end| *end < span.start) + 1
    }
}

/// Returns the key of the value that begins at the byte offset `at`, or the table's name if a table
/// header begins there.
///
/// The parser's errors have a position but no key, so this scans the text backwards for the nearest
/// `=` that is not inside an earlier, closed list or table:
///
/// ```text
/// expect = [{ node = 1 }, { votes = 2 }]
///                         ^         ^
///                         expect    votes
/// ```
fn key_of(text: &str, at: usize) -> Option<&str> {
    // The trimming has shortened the text only if a `[` stands at `at`. A letter after the brackets
    // makes it a table header such as `[[step]]`.
    let header = text.get(at..)?.trim_start_matches('[');
    if header.len() < text.len() - at && header.starts_with(char::is_alphabetic) {
        return header.split([']', '\n']).next();
    }
    // `closed` is the depth of brackets that the backward scan has entered and not yet left.
    let mut closed = 0_usize;
    let equals = text[..at].rfind(|c| {
        match c {
            ']' | '}' => closed += 1,
            '[' | '{' => closed = closed.saturating_sub(1),
            _ => {}
        }
        c == '=' && closed == 0
    })?;
    let is_other = |c: char| !(c.is_alphanumeric() || "_-.\"".contains(c));
    let key = text[..equals].trim_end().rsplit(is_other).next();
    key.filter(|key| !key.is_empty())
}

/// Recognizes typing mistakes for which the TOML parser's message is misleading: typographic
/// quotes, a no-break space, or an unquoted value that the parser takes for a date.
fn explain_typo(message: &str, place: &SourceSpan) -> Option<ScenarioErrorKind> {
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
    Some(reason.into())
}

/// Rewrites an error message of serde in TOML's terms: "a sequence" becomes "a list".
fn rephrase_serde_error(message: &str, more_keys: &[&str]) -> ScenarioErrorKind {
    let message = message.replace('`', "").replace('\n', "; ");
    // serde calls an unknown key of a table a "field", and an unknown operation a "variant".
    for (start, more) in [("unknown field ", &[][..]), ("unknown variant ", more_keys)] {
        let Some((key, expected)) = message
            .strip_prefix(start)
            .and_then(|rest| rest.split_once(", "))
        else {
            continue;
        };
        let expected = match expected.strip_prefix("expected one of ") {
            Some(keys) => {
                let keys = keys.split(", ").filter(|key| !OLD_KEYS.contains(key));
                let keys: Vec<_> = more.iter().copied().chain(keys).collect();
                format!("expected one of {}", keys.join(", "))
            }
            None => expected.to_owned(),
        };
        return ScenarioErrorKind::Key(format!("{key}: unknown key; {expected}"));
    }
    if let Some(key) = message.strip_prefix("missing field ") {
        return ScenarioErrorKind::Other(format!("requires the key {key}"));
    }
    // TOML itself refuses a repeated key, so a duplicate can only come from an alias.
    if let Some(key) = message.strip_prefix("duplicate field ") {
        return ScenarioErrorKind::Key(format!(
            "{key}: also given by its old name; use only {key}"
        ));
    }
    // What remains has the form `invalid type: FOUND, expected EXPECTED`, with Rust's names of
    // types.
    let wrong = ["invalid type: ", "invalid value: ", "invalid length "];
    let wrong = wrong.iter().find_map(|start| message.strip_prefix(start));
    let Some((found, expected)) = wrong.and_then(|text| text.rsplit_once(", expected ")) else {
        return ScenarioErrorKind::Other(message);
    };
    let number = |max: &dyn fmt::Display| format!("a number from 0 to {max}");
    let expected = match expected {
        "a string" => "text in quotes".to_owned(),
        "a boolean" => "true or false".to_owned(),
        "a sequence" if found == "map" => "a list of tables: [[…]] or [{ … }]".to_owned(),
        "a sequence" => "a list".to_owned(),
        "a map" => "a table".to_owned(),
        "u8" => number(&u8::MAX),
        "u32" => number(&u32::MAX),
        // TOML's integers are signed, so no larger number can be written.
        "u64" => number(&i64::MAX),
        "i32" | "f64" => "a number".to_owned(),
        other => other.to_owned(),
    };
    ScenarioErrorKind::Other(format!("expected {expected}"))
}
