//! What the runs of a search have covered, as text.

use quorate_scenario::{Counts, Coverage};
use quorate_sim::search::Novelty;

use super::explore::Explored;
use crate::output::plural;

/// The longest line, unless one count is longer.
const WIDTH: usize = 100;

/// The width of the first column.
const INDENT: usize = 14;

/// A few lines for each kind of count, the most frequent first. What never happened is named too.
pub(super) fn text(coverage: &Coverage) -> String {
    let rows = [
        ("operations", &coverage.operations),
        ("timed by", &coverage.triggers),
        ("calls", &coverage.calls),
        ("errors", &coverage.errors),
        ("events", &coverage.events),
    ];
    rows.map(|(title, counts)| row(title, counts)).concat()
}

/// Whether the search still reaches something new, in the same form.
pub(super) fn novelty(explored: &Explored) -> String {
    let Novelty {
        behaviours,
        runs,
        last,
    } = explored.novelty;
    let Some(last) = last else {
        return String::new();
    };
    let text = format!(
        "{behaviours}, first seen in {}; the last new one in run {last}",
        plural(runs, "run")
    );
    format!(
        "{:INDENT$}{}\n{:INDENT$}{text}\n",
        "  derived",
        plural(explored.derived, "run"),
        "  behaviours"
    )
}

fn row(title: &str, counts: &Counts) -> String {
    let mut counts: Vec<_> = counts.0.iter().collect();
    counts.sort_by_key(|(_, times)| std::cmp::Reverse(**times));
    let mut lines: Vec<String> = Vec::new();
    for (name, times) in counts {
        let count = format!("{name} {times}");
        match lines.last_mut() {
            Some(line) if INDENT + line.len() + count.len() + 3 <= WIDTH => {
                *line += &format!(", {count}")
            }
            _ => lines.push(count),
        }
    }
    let lines = lines.join(&format!(",\n{:INDENT$}", ""));
    let lines = if lines.is_empty() { "none" } else { &lines };
    format!("{:INDENT$}{lines}\n", format!("  {title}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn row_sorts_and_wraps_counts() {
        let mut counts = Counts::default();
        assert_eq!(row("errors", &counts), "  errors      none\n");
        let long = "x".repeat(75);
        for (name, times) in [("never", 0), ("rare", 1), (&long, 20)] {
            counts.add(name, times);
        }
        let expected = format!("  errors      {long} 20,\n              rare 1, never 0\n");
        assert_eq!(row("errors", &counts), expected);
    }
}
