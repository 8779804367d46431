//! Formats the table of what the runs of a search have covered.
//!
//! A search without failures proves little if its runs never reached the interesting code. The
//! table therefore counts the operations, calls, errors and events of all runs:
//!
//! ```text
//!   operations  kill 812, partition 640, pause 97
//!   errors      none
//! ```

use quorate_scenario::Counts;
use quorate_search::Explored;
use quorate_search::histories::Novelty;
use quorate_timeline::text::{plural, wrap};

/// The width, in characters, of the column with the titles of the rows.
const INDENT: usize = 14;

/// Returns the table, wrapped to `width` columns. The enabled operations, and the events of the
/// services that programs have used, are listed even if their count is 0.
pub(super) fn text(explored: &Explored, width: usize) -> String {
    let coverage = &explored.coverage;
    let mut rows = vec![
        ("operations", items(&coverage.operations)),
        ("timed by", items(&coverage.triggers)),
        ("calls", items(&coverage.calls)),
        ("errors", items(&coverage.errors)),
        ("events", items(&coverage.events)),
    ];
    // The rows about new behaviours, which are short sequences of calls and events on a node,
    // appear only if the search has observed any.
    if let Novelty {
        behaviours,
        runs,
        last: Some(last),
    } = explored.novelty
    {
        let seen = format!("first seen in {}", plural(runs, "run"));
        rows.push(("derived", vec![plural(explored.derived, "run")]));
        rows.push((
            "behaviours",
            vec![
                behaviours.to_string(),
                seen,
                format!("the last new one in run {last}"),
            ],
        ));
    }
    rows.iter()
        .map(|(title, items)| row(title, items, width))
        .collect()
}

/// Formats counters as items such as `kill 812`, with the most frequent first.
fn items(counts: &Counts) -> Vec<String> {
    let mut counts = Vec::from_iter(&counts.0);
    counts.sort_by_key(|(_, times)| std::cmp::Reverse(**times));
    counts
        .iter()
        .map(|(name, times)| format!("{name} {times}"))
        .collect()
}

/// Formats one row of the table: `title`, and then `items`, separated by commas and wrapped to
/// `width` columns. An item is split only if it is longer than a line.
fn row(title: &str, items: &[String], width: usize) -> String {
    let (space, mut lines) = (width - INDENT - 1, Vec::<String>::new());
    for item in items {
        // Append the item to the last line if it fits. Otherwise end that line with a comma, and
        // begin a new one.
        match lines.last_mut() {
            Some(line) if line.len() + item.len() + 2 <= space => *line += &format!(", {item}"),
            last => {
                last.into_iter().for_each(|line| line.push(','));
                lines.extend(wrap(item, space));
            }
        }
    }
    let lines = lines.join(&format!("\n{:INDENT$}", ""));
    let lines = if lines.is_empty() { "none" } else { &lines };
    format!("{:INDENT$}{lines}\n", format!("  {title}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn row_sorts_and_wraps_counts() {
        let mut counts = Counts::default();
        assert_eq!(row("errors", &items(&counts), 100), "  errors      none\n");
        let long = "x".repeat(75);
        for (name, times) in [("never", 0), ("rare", 1), (&long, 20)] {
            counts.add(name, times);
        }
        let expected = format!("  errors      {long} 20,\n              rare 1, never 0\n");
        assert_eq!(row("errors", &items(&counts), 100), expected);
    }
}
