//! Writes the results of benchmarks: the full tables to `build/bench`, and their summaries to the page on performance.

use std::fs;

use crate::source_root;

const PAGE: &str = "docs/performance.md";

/// Writes a file of results, and says where it is.
pub fn save(name: &str, text: &str) {
    let directory = source_root().join("build/bench");
    let path = directory.join(name);
    let written = fs::create_dir_all(directory).and_then(|()| fs::write(&path, text));
    written.unwrap_or_else(|why| panic!("{}: {why}", path.display()));
    println!("saved {}", path.display());
}

/// Replaces the page's text between `<!-- begin NAME -->` and `<!-- end NAME -->`.
pub fn replace(name: &str, text: &str) {
    let path = &source_root().join(PAGE);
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
