//! Helpers for text in a terminal: colored lines, wrapping, plurals and lists of node ids.

use textwrap::WordSplitter::NoHyphenation;

use std::fmt::{Display, Write as _};

use quorate_conf::escape;

/// Lines that are safe to print in a terminal. Control characters in the added text are escaped, so
/// the colors of [`Self::colored_line`] are the only escape sequences.
#[derive(Debug, Default)]
pub struct Text(String);

impl Text {
    /// Adds exactly one line. A line break within `line` is escaped.
    pub fn line(&mut self, line: impl Display) {
        self.0 += &escape(&line.to_string());
        self.0.push('\n');
    }

    /// Adds text that may have several lines.
    pub fn lines(&mut self, text: impl Display) {
        text.to_string().lines().for_each(|line| self.line(line));
    }

    /// Adds a line that consists of pairs of a color and a text. A color is an ANSI SGR code such
    /// as `1;31`, or empty for plain text.
    pub fn colored_line(&mut self, parts: &[(&str, String)]) {
        for (color, part) in parts {
            let part = escape(part);
            // Writing to a string does not fail.
            let _ = match *color {
                "" => write!(self.0, "{part}"),
                color => write!(self.0, "\x1b[{color}m{part}\x1b[0m"),
            };
        }
        self.0.push('\n');
    }

    /// Returns all lines, each followed by a line break.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// Truncates text to `width` characters. If anything is cut off, the last character is `…`.
pub fn truncate(text: &str, width: usize) -> String {
    if text.chars().count() <= width {
        return text.to_owned();
    }
    let start = text.chars().take(width.saturating_sub(1));
    start.chain(['…']).collect()
}

/// Formats a count with its noun, such as `1 run` or `2 runs`.
pub fn plural(count: impl ToString, noun: &str) -> String {
    let count = count.to_string();
    format!("{count} {noun}{}", if count == "1" { "" } else { "s" })
}

/// Breaks text at spaces into lines of at most `width` characters. A longer word is truncated.
pub fn wrap(text: &str, width: usize) -> Vec<String> {
    let options = textwrap::Options::new(width).break_words(false);
    let lines = textwrap::wrap(text, options.word_splitter(NoHyphenation));
    lines.iter().map(|line| truncate(line, width)).collect()
}

/// Formats groups of ascending node ids, such as the sides of a partition, as `{1 2} {3}`.
pub fn groups(groups: &[Vec<u32>]) -> String {
    let group = |group: &Vec<u32>| format!("{{{}}}", ranges(group));
    groups.iter().map(group).collect::<Vec<_>>().join(" ")
}

/// Formats ascending ids as `1-3 5 7-9`. Three or more consecutive ids become a range.
pub fn ranges(ids: &[u32]) -> String {
    let ranges = ids.chunk_by(|id, next| id.checked_add(1) == Some(*next));
    let words = ranges.flat_map(|range| match range {
        [first, _, .., last] => vec![format!("{first}-{last}")],
        few => few.iter().map(u32::to_string).collect(),
    });
    Vec::from_iter(words).join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_joins_consecutive_ids() {
        for (list, expected) in [
            (&[][..], ""),
            (&[3], "3"),
            (&[1, 2], "1 2"),
            (&[1, 2, 3, 5, 7, 8, 9], "1-3 5 7-9"),
            (
                &[u32::MAX - 2, u32::MAX - 1, u32::MAX],
                "4294967293-4294967295",
            ),
        ] {
            assert_eq!(ranges(list), expected);
        }
        assert_eq!(groups(&[vec![1, 2, 3], vec![9]]), "{1-3} {9}");
    }
}
