//! Locates an error in a source file, and shows the line with carets below the mistake.

use std::fmt;

use crate::escape;

/// Limits how much of a very long source line an error message quotes. At most this many characters
/// are shown before the mistake, and at most this many are underlined. The whole quote is at most
/// twice this length.
const MAX_CONTEXT: usize = 512;

/// The part of a line in a source file at which an error points.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SourceSpan {
    /// The file's name as given by the user.
    pub file: String,
    /// The line number, counted from 1.
    pub line: usize,
    /// The column of the first marked character, counted in characters from 1.
    pub column: usize,
    /// The number of marked characters, which is at least 1.
    pub width: usize,
    /// The text of the whole line, without the line break.
    pub text: String,
}

impl SourceSpan {
    /// Locates a byte range in the whole text of a file. The range is cut off at the end of its
    /// first line and at the end of the text.
    #[must_use]
    pub fn of_span(file: &str, text: &str, span: std::ops::Range<usize>) -> Self {
        let start = text.floor_char_boundary(span.start);
        let end = text.floor_char_boundary(span.end).max(start);
        let line_start = text[..start].rfind('\n').map_or(0, |newline| newline + 1);
        let line_end = text[start..]
            .find('\n')
            .map_or(text.len(), |newline| start + newline);
        let line = text[..start].matches('\n').count() + 1;
        let range = start - line_start..end.min(line_end) - line_start;
        Self::of_bytes(file, line, &text.as_bytes()[line_start..line_end], range)
    }

    /// Locates a byte range in one line. `line` is the line's number, and `content` has the line's
    /// bytes, which need not be UTF-8.
    #[must_use]
    pub fn of_bytes(
        file: &str,
        line: usize,
        content: &[u8],
        range: std::ops::Range<usize>,
    ) -> Self {
        let count = |range| {
            let bytes = content.get(range).unwrap_or_default();
            String::from_utf8_lossy(bytes).chars().count()
        };
        let text = String::from_utf8_lossy(content);
        SourceSpan {
            file: file.to_owned(),
            line,
            column: count(0..range.start) + 1,
            width: count(range).max(1),
            text: text.trim_end_matches('\r').to_owned(),
        }
    }

    /// Formats an error message with the file, line and column, followed by the source line with
    /// carets below the marked part:
    ///
    /// ```text
    /// corosync.conf:3:15: not a number
    ///   |
    /// 3 |     two_node: yes
    ///   |               ^^^
    /// ```
    #[must_use]
    pub fn render(&self, message: &dyn fmt::Display) -> String {
        let number = self.line.to_string();
        let gutter = " ".repeat(number.len());
        // Show only the part of a long line that surrounds the marked column.
        let skipped = (self.column - 1).saturating_sub(MAX_CONTEXT);
        let text: String = self
            .text
            .chars()
            .skip(skipped)
            .take(2 * MAX_CONTEXT)
            .collect();
        let width = self.width.min(MAX_CONTEXT);
        let marked = text.char_indices().nth(self.column - 1 - skipped);
        let (before, rest) = text.split_at(marked.map_or(text.len(), |(at, _)| at));
        // Tabs stay tabs to align the carets in any terminal.
        let indent = escape(before).replace(|c| c != '\t', " ");
        let marked: String = rest.chars().take(width).collect();
        let carets = "^".repeat(escape(&marked).chars().count().max(width));
        let text = escape(&text);
        format!("{self}: {message}\n{gutter} |\n{number} | {text}\n{gutter} | {indent}{carets}")
    }
}

impl fmt::Display for SourceSpan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.file, self.line, self.column)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn render_marks_place_with_carets() {
        let text = "a\n\tkey: yes\nb\n";
        let place = SourceSpan::of_span("f.conf", text, 8..11);
        assert_eq!((place.line, place.column, place.width), (2, 7, 3));
        assert_eq!(
            place.render(&"no"),
            "f.conf:2:7: no\n  |\n2 | \tkey: yes\n  | \t     ^^^"
        );
        let place = SourceSpan::of_span("f", "\u{1b}a\u{7}b", 2..3);
        assert_eq!(
            place.render(&"no"),
            "f:1:3: no\n  |\n1 | \\u001ba\\u0007b\n  |        ^^^^^^"
        );
    }

    #[test]
    fn of_span_accepts_any_range() {
        let text = "ä\nö";
        for start in 0..9 {
            for end in 0..9 {
                let place = SourceSpan::of_span("f", text, start..end);
                assert!(place.width >= 1 && place.line >= 1 && place.line <= 2);
            }
        }
    }
}
