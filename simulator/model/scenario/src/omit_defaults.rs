//! Shortens the text of a scenario by removing the keys that have their default value.
//!
//! Only the parser knows the defaults, and some depend on other keys. So each key is removed in
//! turn, and stays removed if the text still parses to the same scenario.

use crate::scenario::Scenario;

impl Scenario {
    /// Returns a scenario's text without the lines `key = value` that have no effect. A scenario
    /// that is invalid, or that needs a file from disk, is returned unchanged.
    #[must_use]
    pub fn without_defaults(text: &str) -> String {
        // A removed line is `None`, and is parsed as an empty line. That preserves the other lines'
        // numbers, which are a part of the scenarios being compared.
        let parse = |lines: &[Option<&str>]| {
            let text = String::from_iter(lines.iter().map(|line| line.unwrap_or("\n")));
            Self::parse("", &text, &|name| Err(name.to_owned())).ok()
        };
        let mut lines = Vec::from_iter(text.split_inclusive('\n').map(Some));
        let Some(original) = parse(&lines) else {
            return text.to_owned();
        };
        let is_removable = |key: &str| {
            let is_key_letter = |letter: char| letter.is_ascii_lowercase() || letter == '_';
            // A search may add these two keys if they are absent, but not if they are `false`.
            !["stalls", "slow_children"].contains(&key) && key.chars().all(is_key_letter)
        };
        // Remove each key in turn, and put it back if the scenario is then different or invalid.
        for (at, line) in text.split_inclusive('\n').enumerate() {
            let key = line.split_once(" = ").map(|(key, _)| key);
            if key.is_some_and(is_removable) {
                lines[at] = None;
                if parse(&lines).as_ref() != Some(&original) {
                    lines[at] = Some(line);
                }
            }
        }
        lines.into_iter().flatten().collect()
    }
}
