//! Mirrors the TOML structure of a scenario file in types that serde can deserialize.
//!
//! Each `Raw` struct is one table, and each field is a key of quorate-scenario(5), where its
//! meaning is described. A struct's `expecting` is the text that the user sees if the value is not
//! a table. Little is checked here. Many values stay `Spanned`, an unparsed `Word` or even an
//! untyped `Value`, so that the module `validate` can report an error in the user's terms and at
//! the right line and column.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use toml::de::{DeTable, DeValue};
use toml::{Spanned, Value};

use crate::disk_and_date::Losses;
use crate::operation::Operation;
use crate::toml_values::{Id, Ids, Word};

/// The names that some keys had in earlier releases, such as `before` for `setup`. They are still
/// accepted as aliases, but error messages do not suggest them.
pub(super) const OLD_KEYS: [&str; 4] = ["before", "number", "ring_number", "running"];

/// The table of one expected event, such as `{ event = "quorum", quorate = false }`. It is a map
/// because the permitted keys depend on the event.
pub(super) type RawEvent = BTreeMap<String, Spanned<Value>>;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, expecting = "tables")]
pub(super) struct RawScenario {
    pub(super) name: Option<String>,
    pub(super) settle: Option<Spanned<Word>>,
    pub(super) schedule: Option<Spanned<Word>>,
    pub(super) random: Option<Spanned<Word>>,
    pub(super) stalls: Option<bool>,
    pub(super) slow_children: Option<bool>,
    pub(super) share_log: Option<bool>,
    pub(super) own_network: Option<Spanned<bool>>,
    pub(super) lose_writes: Option<Spanned<Losses>>,
    pub(super) libraries: Option<Spanned<Word>>,
    pub(super) date: Option<Spanned<Value>>,
    pub(super) invariant: Option<Spanned<Value>>,
    pub(super) progress: Option<Spanned<Value>>,
    pub(super) progress_while_stopped: Option<bool>,
    pub(super) progress_while_ended: Option<bool>,
    pub(super) eventually: Option<Spanned<Value>>,
    pub(super) within: Option<Spanned<Word>>,
    pub(super) default_node: Option<Spanned<Id>>,
    pub(super) timeout: Option<Spanned<Word>>,
    pub(super) found_by: Option<String>,
    pub(super) directory: Option<String>,
    pub(super) cluster: Spanned<RawCluster>,
    pub(super) main: Option<RawMain>,
    #[serde(default)]
    pub(super) program: Vec<Spanned<RawProgram>>,
    #[serde(default)]
    pub(super) fault: Vec<Spanned<RawFault>>,
    #[serde(default, alias = "before")]
    pub(super) setup: Vec<Spanned<RawStep>>,
    #[serde(default)]
    pub(super) step: Vec<Spanned<RawStep>>,
    pub(super) expect: Option<RawFinalExpectations>,
    /// The content of files that the scenario names. These take precedence over files on disk.
    #[serde(default)]
    pub(super) files: BTreeMap<String, RawFile>,
}

#[derive(Debug, Deserialize)]
#[serde(untagged, expecting = "expected text in quotes, or a list of bytes")]
pub(super) enum RawFile {
    Text(String),
    Bytes(Vec<u8>),
}

#[derive(Debug, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { command = \"./daemon\" }"
)]
pub(super) struct RawProgram {
    pub(super) command: Spanned<Value>,
    pub(super) nodes: Option<Spanned<Value>>,
    pub(super) name: Option<String>,
    pub(super) restart_after: Option<Spanned<Word>>,
    pub(super) stop_timeout: Option<Spanned<Word>>,
    pub(super) private: Option<Spanned<Value>>,
    pub(super) users: Option<Spanned<Value>>,
    #[serde(default)]
    pub(super) client: bool,
    #[serde(default)]
    pub(super) replaceable: bool,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table: [main]")]
pub(super) struct RawMain {
    pub(super) command: Spanned<Value>,
    pub(super) node: Option<Spanned<Id>>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table: [cluster]")]
pub(super) struct RawCluster {
    pub(super) nodes: Option<Spanned<Value>>,
    pub(super) config: Option<Spanned<String>>,
    pub(super) votes: Option<Spanned<Value>>,
    pub(super) seed: Option<u64>,
    #[serde(default)]
    pub(super) compat: Vec<Spanned<Word>>,
    #[serde(default)]
    pub(super) quorum: BTreeMap<String, Spanned<Value>>,
    /// The name of a file in the form of `/etc/hosts`, which resolves the host names in `config`.
    pub(super) hosts: Option<Spanned<String>>,
    /// Whether the corosync.conf in `config` was written for other machines than this one. Its
    /// unknown host names then get made-up addresses, and the files that it names are assumed to
    /// exist.
    #[serde(default)]
    pub(super) other_machine: bool,
    /// Whether corosync starts on all nodes as soon as the cluster is created. The default is true.
    pub(super) start: Option<bool>,
}

#[derive(Debug, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { service = \"cmap\", stall = true }"
)]
pub(super) struct RawFault {
    pub(super) name: Option<String>,
    pub(super) node: Option<Spanned<Value>>,
    pub(super) service: Option<Spanned<Word>>,
    pub(super) function: Option<Spanned<Word>>,
    pub(super) nth: Option<Spanned<Value>>,
    pub(super) every: Option<Spanned<u64>>,
    pub(super) probability: Option<Spanned<f64>>,
    pub(super) on: Option<Spanned<bool>>,
    pub(super) error: Option<Spanned<Word>>,
    pub(super) delay: Option<Spanned<Word>>,
    pub(super) drop: Option<Spanned<Word>>,
    pub(super) stall: Option<Spanned<bool>>,
    pub(super) burst: Option<Spanned<u32>>,
    pub(super) hold_events: Option<Spanned<bool>>,
}

#[derive(Debug, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { function = \"votequorum_getinfo\", nth = 3 }"
)]
pub(super) struct RawCallTrigger {
    pub(super) function: Spanned<Word>,
    pub(super) nth: Option<Spanned<u64>>,
    pub(super) node: Option<Spanned<Value>>,
    pub(super) since: Option<Spanned<Word>>,
    pub(super) or_after: Option<Spanned<Word>>,
}

#[derive(Debug, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { event = \"delivery\", nth = 3 }"
)]
pub(super) struct RawEventTrigger {
    pub(super) event: Spanned<Word>,
    pub(super) nth: Option<Spanned<u64>>,
    pub(super) node: Option<Spanned<Value>>,
    pub(super) delay: Option<Spanned<Word>>,
    pub(super) or_after: Option<Spanned<Word>>,
}

#[derive(Debug, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { at = \"1s\", kill = 3 }"
)]
pub(super) struct RawStep {
    pub(super) at: Option<Spanned<Word>>,
    pub(super) after: Option<Spanned<Word>>,
    pub(super) pace: Option<Spanned<Word>>,
    pub(super) on_call: Option<Spanned<RawCallTrigger>>,
    pub(super) on_event: Option<Spanned<RawEventTrigger>>,
    pub(super) expect: Option<Spanned<RawExpectations>>,
    pub(super) connected: Option<Spanned<Value>>,
    pub(super) check: Option<Spanned<String>>,
    /// The node on which the command of `check` runs.
    pub(super) node: Option<Spanned<Id>>,
    pub(super) within: Option<Spanned<Word>>,
    /// The step's operations, such as `kill = 3`, of which a valid step has at most one. The
    /// field's TOML name is `""`, because `gather_operations` moves all operations into a list of
    /// that name before serde reads the step.
    #[serde(default, rename = "")]
    pub(super) operations: Vec<Spanned<Operation>>,
}

/// The keys of a `[[step]]` that are not operations. Any other key is parsed as an operation.
pub const STEP_KEYS: [&str; 10] = [
    "at",
    "after",
    "pace",
    "on_call",
    "on_event",
    "expect",
    "connected",
    "check",
    "node",
    "within",
];

/// Rearranges a parsed step so that serde finds its operations in [`RawStep::operations`], in the
/// order of the file. `#[serde(flatten)]` would do that too, but would lose the positions that
/// error messages need.
///
/// ```text
/// before:  { at = "1s", kill = 3 }
/// after:   { at = "1s", "" = [{ kill = 3 }] }
/// ```
pub(super) fn gather_operations(step: &mut DeTable<'_>) {
    let keys = std::mem::take(step).into_iter();
    let (own, mut others): (Vec<_>, Vec<_>) =
        keys.partition(|(key, _)| STEP_KEYS.contains(&&**key.get_ref()));
    others.sort_by_key(|(key, _)| key.span().start);
    let operations = others.into_iter().map(|(key, value)| {
        Spanned::new(
            value.span(),
            DeValue::Table(DeTable::from_iter([(key, value)])),
        )
    });
    // The list and its key do not stand in the file, so their spans are empty.
    let operations = Spanned::new(0..0, DeValue::Array(operations.collect()));
    step.extend(own);
    step.insert(Spanned::new(0..0, "".into()), operations);
}

/// The top-level keys that are reported as misplaced if they stand below a table header. TOML would
/// assign such a key to that table, so that `[files]` could silently accept it, and other tables
/// would call it unknown.
const TOP_LEVEL_KEYS: [&str; 16] = [
    "default_node",
    "invariant",
    "progress",
    "eventually",
    "settle",
    "schedule",
    "random",
    "stalls",
    "share_log",
    "own_network",
    "slow_children",
    "progress_while_ended",
    "progress_while_stopped",
    "lose_writes",
    "libraries",
    "date",
];

/// Returns the byte range and the name of a top-level key, such as `invariant`, that stands below a
/// table header.
pub(super) fn misplaced_key(text: &str) -> Option<(Range<usize>, &'static str)> {
    fn find_in(value: &DeValue<'_>) -> Option<(Range<usize>, &'static str)> {
        match value {
            DeValue::Array(values) => values.iter().find_map(|value| find_in(value.get_ref())),
            DeValue::Table(table) => table.iter().find_map(|(key, value)| {
                let known = TOP_LEVEL_KEYS
                    .into_iter()
                    .find(|known| known == key.get_ref());
                known
                    .map(|known| (key.span(), known))
                    .or_else(|| find_in(value.get_ref()))
            }),
            _ => None,
        }
    }
    // Parsing takes much longer than a text search, so skip it if no such key occurs at all.
    TOP_LEVEL_KEYS.iter().find(|key| text.contains(**key))?;
    let file = DeTable::parse(text).ok()?;
    file.get_ref()
        .values()
        .find_map(|value| find_in(value.get_ref()))
}

pub(super) fn gather_operations_of_steps(scenario: &mut DeTable<'_>) {
    for (key, steps) in scenario.iter_mut() {
        if let ("step" | "setup" | "before", DeValue::Array(steps)) =
            (&**key.get_ref(), steps.get_mut())
        {
            for step in steps.iter_mut() {
                if let DeValue::Table(step) = step.get_mut() {
                    gather_operations(step);
                }
            }
        }
    }
}

#[derive(Debug, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 1, quorate = true }"
)]
pub(super) struct RawExpectation {
    pub(super) node: Option<Spanned<Value>>,
    pub(super) quorate: Option<bool>,
    pub(super) votes: Option<u32>,
    pub(super) expected: Option<u32>,
    pub(super) quorum: Option<u32>,
    pub(super) members: Option<Ids>,
    #[serde(alias = "running")]
    pub(super) state: Option<Spanned<Word>>,
    pub(super) callbacks: Option<Spanned<Vec<Spanned<RawEvent>>>>,
    pub(super) received: Option<Spanned<Vec<Spanned<RawEvent>>>>,
    pub(super) received_exactly: Option<Spanned<Vec<Spanned<RawEvent>>>>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table: [expect]")]
pub(super) struct RawFinalExpectations {
    pub(super) exit_code: Option<i32>,
    pub(super) violations: Option<Spanned<Value>>,
    #[serde(default)]
    pub(super) allow: Vec<Spanned<Word>>,
    pub(super) callbacks: Option<Spanned<Vec<Spanned<RawEvent>>>>,
    pub(super) received: Option<Spanned<Vec<Spanned<RawEvent>>>>,
    pub(super) received_exactly: Option<Spanned<Vec<Spanned<RawEvent>>>>,
}

/// The value of a step's key `expect`, which is one table or a list of tables. A single table gets
/// an empty span. `Deserialize` is written by hand, because the errors of an untagged enum would
/// name neither the key nor its position.
#[derive(Debug)]
pub(super) struct RawExpectations(pub(super) Vec<Spanned<RawExpectation>>);

impl<'de> Deserialize<'de> for RawExpectations {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct OneOrMore;

        impl<'de> Visitor<'de> for OneOrMore {
            type Value = RawExpectations;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a table or a list of tables")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, seq: A) -> Result<Self::Value, A::Error> {
                Deserialize::deserialize(SeqAccessDeserializer::new(seq)).map(RawExpectations)
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
                let one = RawExpectation::deserialize(MapAccessDeserializer::new(map))?;
                Ok(RawExpectations(vec![Spanned::new(0..0, one)]))
            }
        }

        deserializer.deserialize_any(OneOrMore)
    }
}
