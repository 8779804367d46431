//! Finds the lines of program output that a failed check names.
//!
//! A check that fails with `entry 5fa3c9e1 is lost` says what is wrong, but the cause is usually in
//! a line that a program printed long before, such as `stored 5fa3c9e1`. The timeline highlights
//! such lines, and shows them even where it leaves out the output around them.
//!
//! A check *names* a line if the check's output contains one of the line's identifiers, or quotes
//! the whole line. An identifier is a word of at least six characters that contains a digit. Only
//! rare identifiers count, because an identifier that occurs in many lines does not single out any
//! line.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use crate::timeline::{MOMENT, Row, RowKind};

/// An identifier or a quotation that matches more lines than this is not rare, and names none of
/// them.
const MAX_OCCURRENCES: usize = 24;

/// The most lines that one check can name. The rarest identifiers take precedence.
const MAX_NAMED: usize = 48;

/// The memory, in bytes, in which [`NamedLines`] keeps the latest lines of output.
const MAX_SIZE: usize = 8 << 20;

/// The minimum length of an identifier or a quoted line, in bytes. Shorter texts would match by
/// chance.
const SHORTEST_IDENTIFIER: usize = 6;

fn has_digit(text: &str) -> bool {
    text.contains(|letter: char| letter.is_ascii_digit())
}

/// Returns the identifiers in a text: long words that contain a digit.
fn identifiers(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|letter: char| !letter.is_alphanumeric());
    words.filter(|word| word.len() >= SHORTEST_IDENTIFIER && has_digit(word))
}

/// Returns whether `message` quotes the whole `line`. The quotation must not end within a word, so
/// `entry 12 is lost` does not quote `entry 1`. Short lines and lines without a digit never count.
fn is_quoted(line: &str, message: &str) -> bool {
    let is_whole = |(at, _)| !message[at + line.len()..].starts_with(char::is_alphanumeric);
    line.len() >= SHORTEST_IDENTIFIER
        && has_digit(line)
        && message.match_indices(line).any(is_whole)
}

/// Returns the indexes of the `lines` that `message`, the output of a failed check, names.
pub(crate) fn named<'a>(
    message: &str,
    lines: impl Iterator<Item = (usize, &'a str)>,
) -> BTreeSet<usize> {
    let wanted = BTreeSet::from_iter(identifiers(message));
    // For each identifier or quotation in the message: the indexes of the lines that match.
    let mut found = BTreeMap::<&str, BTreeSet<usize>>::new();
    for (index, line) in lines {
        let words = identifiers(line).filter(|word| wanted.contains(word));
        for key in words.chain(is_quoted(line, message).then_some(line)) {
            found.entry(key).or_default().insert(index);
        }
    }
    let mut rare = Vec::from_iter(found.into_values());
    rare.retain(|indexes| indexes.len() <= MAX_OCCURRENCES);
    rare.sort_by_key(BTreeSet::len);
    rare.into_iter().flatten().take(MAX_NAMED).collect()
}

/// Remembers the latest lines of output, including those that the timeline leaves out, because a
/// check may name them later.
#[derive(Debug, Default)]
pub(crate) struct NamedLines {
    /// The latest lines, oldest first. A line without a digit cannot be named, and is not stored.
    lines: VecDeque<OutputLine>,
    /// The memory that `lines` takes, in bytes.
    size: usize,
    /// The lines that failed checks have named so far.
    named: BTreeSet<OutputLine>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct OutputLine {
    at: Duration,
    node: u32,
    text: String,
}

impl NamedLines {
    /// Remembers a line of output, and forgets the oldest lines beyond `MAX_SIZE`.
    pub(crate) fn add_line(&mut self, at: Duration, node: u32, text: String) {
        if has_digit(&text) {
            self.size += size_of::<OutputLine>() + text.len();
            self.lines.push_back(OutputLine { at, node, text });
        }
        while self.size > MAX_SIZE {
            let Some(oldest) = self.lines.pop_front() else {
                break;
            };
            self.size -= size_of::<OutputLine>() + oldest.text.len();
        }
    }

    /// Keeps the lines that `message`, the output of a failed check, names, so that `mark` can
    /// highlight them.
    pub(crate) fn add_failure(&mut self, message: &str) {
        if self.named.len() < MAX_NAMED {
            let indexes = named(
                message,
                self.lines.iter().map(|line| &*line.text).enumerate(),
            );
            self.named
                .extend(indexes.into_iter().map(|index| self.lines[index].clone()));
        }
    }

    /// Highlights the `rows` that show a named line, and inserts a row for each named line that the
    /// timeline has left out.
    pub(crate) fn mark(self, rows: &mut Vec<Row>) {
        for OutputLine { at, node, text } in self.named {
            let shows_line = |row: &&mut Row| {
                let is_same = match row.kind {
                    RowKind::Output => row.nodes.contains(&node),
                    kind => kind == RowKind::NamedOutput,
                };
                is_same && row.at.abs_diff(at) < MOMENT && row.text.contains(&text)
            };
            if let Some(row) = rows.iter_mut().find(shows_line) {
                row.kind = RowKind::NamedOutput;
                row.add_nodes(&[node]);
                continue;
            }
            // The line has no row. It goes before a failure of the same time, which it explains.
            let is_later = |row: &Row| row.at > at || (row.at == at && row.kind.is_failure());
            let place = rows.iter().position(is_later).unwrap_or(rows.len());
            if let Some(before) = rows.get(place.saturating_sub(1)) {
                let cells = before.cells.clone();
                rows.insert(
                    place,
                    Row {
                        cells,
                        ..Row::new(at, RowKind::NamedOutput, &[node], text)
                    },
                );
            }
        }
    }
}
