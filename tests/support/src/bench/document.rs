//! Replaces the generated sections of the pages on performance.

use std::fs;

use crate::source_root;

/// The full tables.
pub const BENCHMARKS: &str = "docs/internals/benchmarks.md";
/// The summary for users.
pub const PERFORMANCE: &str = "docs/reference/performance.md";

/// Replaces the text between `<!-- begin NAME -->` and `<!-- end NAME -->`.
pub fn replace(page: &str, name: &str, text: &str) {
    let path = &source_root().join(page);
    let whole = fs::read_to_string(path).unwrap_or_else(|why| panic!("{}: {why}", path.display()));
    let (begin, end) = (
        format!("<!-- begin {name} -->"),
        format!("<!-- end {name} -->"),
    );
    let parts = whole
        .split_once(&begin)
        .and_then(|(before, rest)| Some((before, rest.split_once(&end)?.1)));
    let Some((before, after)) = parts else {
        panic!("{}: no lines '{begin}' and '{end}'", path.display());
    };
    fs::write(path, format!("{before}{begin}\n{text}{end}{after}"))
        .unwrap_or_else(|why| panic!("{}: {why}", path.display()));
}
