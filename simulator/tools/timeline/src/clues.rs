//! Finds the lines of programs that a failed check speaks of.

use std::collections::HashMap;

use crate::model::{Kind, Row};

/// A word in more rows than these does not single any out.
const MOST_ROWS: usize = 3;

/// Words that look like identifiers: long, and with a digit.
pub(crate) fn identifiers(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|c: char| !c.is_alphanumeric());
    words.filter(|word| word.len() >= 6 && word.contains(|c: char| c.is_ascii_digit()))
}

/// Marks the output of programs that has a rare identifier in common with the output of a failed check.
pub(crate) fn mark(rows: &mut [Row]) {
    let output = rows
        .iter()
        .enumerate()
        .filter(|(_, row)| row.kind == Kind::Output);
    let (checks, programs): (Vec<_>, Vec<_>) = output.partition(|(_, row)| row.nodes.is_empty());
    let named = checks.iter().flat_map(|(_, row)| identifiers(&row.text));
    let mut found: HashMap<&str, Vec<usize>> = named.map(|word| (word, Vec::new())).collect();
    for (index, row) in programs {
        for word in identifiers(&row.text) {
            if let Some(indexes) = found.get_mut(word) {
                indexes.push(index);
            }
        }
    }
    let rare = found
        .into_values()
        .filter(|indexes| indexes.len() <= MOST_ROWS);
    for index in rare.flatten().collect::<Vec<_>>() {
        rows[index].kind = Kind::Clue;
    }
}
