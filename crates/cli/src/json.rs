//! Prints the result of a subcommand for the option `--json`.

use serde::Serialize;

use crate::output;

/// The version of the format of all results that this module prints. Adding a key does not change
/// the version.
const VERSION: u32 = 1;

/// The result of a subcommand, serialized with the key `version` before its own keys.
#[derive(Serialize)]
struct Versioned<'a, T> {
    version: u32,
    #[serde(flatten)]
    object: &'a T,
}

pub(crate) fn print(object: &impl Serialize) -> anyhow::Result<()> {
    let version = VERSION;
    let json = serde_json::to_string_pretty(&Versioned { version, object });
    output::print(json?)
}
