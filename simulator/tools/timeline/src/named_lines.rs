//! Finds the lines of programs that a failed check names.
//!
//! A check names a line if it prints one of the line's rare identifiers, such as `5fa3c9e1`, or quotes the whole line.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use crate::timeline::{Kind, MOMENT, Row};

/// An identifier in more lines than these does not single any out.
const MOST_LINES: usize = 24;

/// The most lines that are named. The rarest identifiers come first.
const MOST_NAMED: usize = 48;

/// The most bytes of the lines that [`Clues`] keeps.
const MAX_SIZE: usize = 8 << 20;

const SHORTEST_IDENTIFIER: usize = 6;

fn has_digit(text: &str) -> bool {
    text.contains(|letter: char| letter.is_ascii_digit())
}

fn identifiers(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|letter: char| !letter.is_alphanumeric());
    words.filter(|word| word.len() >= SHORTEST_IDENTIFIER && has_digit(word))
}

/// `entry 1` is not quoted by `entry 12 is lost`.
fn is_quoted(line: &str, message: &str) -> bool {
    let is_whole = |(at, _)| !message[at + line.len()..].starts_with(char::is_alphanumeric);
    line.len() >= SHORTEST_IDENTIFIER
        && has_digit(line)
        && message.match_indices(line).any(is_whole)
}

/// The indexes of the lines that the message of a failed check names.
pub(crate) fn named<'a>(
    message: &str,
    lines: impl Iterator<Item = (usize, &'a str)>,
) -> BTreeSet<usize> {
    let wanted = BTreeSet::from_iter(identifiers(message));
    let mut found = BTreeMap::<&str, BTreeSet<usize>>::new();
    for (index, line) in lines {
        let words = identifiers(line).filter(|word| wanted.contains(word));
        for key in words.chain(is_quoted(line, message).then_some(line)) {
            found.entry(key).or_default().insert(index);
        }
    }
    let mut rare = Vec::from_iter(
        found
            .into_values()
            .filter(|indexes| indexes.len() <= MOST_LINES),
    );
    rare.sort_by_key(BTreeSet::len);
    rare.into_iter().flatten().take(MOST_NAMED).collect()
}

/// The last lines of programs, including those that a timeline leaves out.
#[derive(Debug, Default)]
pub(crate) struct Clues {
    lines: VecDeque<Line>,
    size: usize,
    named: BTreeSet<Line>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Line {
    at: Duration,
    node: u32,
    text: String,
}

impl Clues {
    pub(crate) fn add_line(&mut self, at: Duration, node: u32, text: String) {
        if has_digit(&text) {
            self.size += size_of::<Line>() + text.len();
            self.lines.push_back(Line { at, node, text });
        }
        while self.size > MAX_SIZE {
            let Some(oldest) = self.lines.pop_front() else {
                break;
            };
            self.size -= size_of::<Line>() + oldest.text.len();
        }
    }

    /// Keeps the lines that a failed check names.
    pub(crate) fn add_failure(&mut self, message: &str) {
        if self.named.len() < MOST_NAMED {
            let indexes = named(
                message,
                self.lines.iter().map(|line| &*line.text).enumerate(),
            );
            self.named
                .extend(indexes.into_iter().map(|index| self.lines[index].clone()));
        }
    }

    /// Marks the rows of the named lines, and adds those that were left out.
    pub(crate) fn mark(self, rows: &mut Vec<Row>) {
        for Line { at, node, text } in self.named {
            let shows_line = |row: &&mut Row| {
                let is_same = match row.kind {
                    Kind::Output => row.nodes.contains(&node),
                    kind => kind == Kind::Clue,
                };
                is_same && row.at.abs_diff(at) < MOMENT && row.text.contains(&text)
            };
            if let Some(row) = rows.iter_mut().find(shows_line) {
                row.kind = Kind::Clue;
                row.add_nodes(&[node]);
                continue;
            }
            let is_later = |row: &Row| row.at > at || (row.at == at && row.kind.is_failure());
            let place = rows.iter().position(is_later).unwrap_or(rows.len());
            if let Some(before) = rows.get(place.saturating_sub(1)) {
                let cells = before.cells.clone();
                rows.insert(
                    place,
                    Row {
                        cells,
                        ..Row::new(at, Kind::Clue, &[node], text)
                    },
                );
            }
        }
    }
}
