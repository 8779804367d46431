//! Removes the keys of a scenario that have their default. The parser alone knows the defaults, so it is asked.

use crate::scenario::Scenario;

impl Scenario {
    /// The text without the lines `key = value` that change nothing. One that is invalid or names a file stays as it is.
    #[must_use]
    pub fn without_defaults(text: &str) -> String {
        // An empty line in place of a key keeps the numbers of the others, which are a part of the scenario.
        let parse = |lines: &[Option<&str>]| {
            let text = String::from_iter(lines.iter().map(|line| line.unwrap_or("\n")));
            Self::parse("", &text, &|name| Err(name.to_owned())).ok()
        };
        let mut lines = Vec::from_iter(text.split_inclusive('\n').map(Some));
        let whole = parse(&lines);
        let is_key = |word: &str| {
            // To a search, `false` for these keys means more than their absence.
            !["stalls", "slow_children"].contains(&word)
                && word
                    .chars()
                    .all(|letter| letter.is_ascii_lowercase() || letter == '_')
        };
        for (at, line) in text.split_inclusive('\n').enumerate() {
            if whole.is_some() && line.split_once(" = ").is_some_and(|(key, _)| is_key(key)) {
                lines[at] = None;
                lines[at] = (parse(&lines) != whole).then_some(line);
            }
        }
        lines.into_iter().flatten().collect()
    }
}
