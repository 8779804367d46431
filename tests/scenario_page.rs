//! `docs/scenario.md` is generated from quorate-scenario(5). `QUORATE_WRITE_PAGE=1` writes it.
//!
//! The conversion knows only the few macros that the manual page uses, and fails on any other.

use std::{env, fs};

use quorate_testkit::source_root;

const SOURCE: &str = include_str!("../man/quorate-scenario.5");

const HEAD: &str = "<!-- Generated from man/quorate-scenario.5 by tests/scenario_page.rs. -->
# Scenario reference

This page lists every key of a scenario, as `man quorate-scenario` does. For an introduction, see the [tutorial](tutorial.md).
";

const ESCAPES: [(&str, &str); 8] = [
    ("\\-", "-"),
    ("\\(dq", "\""),
    ("\\(lq", "\""),
    ("\\(rq", "\""),
    ("\\(aq", "'"),
    ("\\fB", ""),
    ("\\fI", ""),
    ("\\fR", ""),
];

/// A line of text, or of a macro that selects fonts. Bold and italic words become code.
fn inline(line: &str) -> String {
    match line.split_once(' ') {
        Some((".B" | ".I", text)) => format!("`{}`", text.trim_matches('"')),
        Some((".BR" | ".IR", text)) => {
            let parts = text.split('"').enumerate();
            let arguments = parts.flat_map(|(at, part)| {
                if at % 2 == 1 {
                    vec![part]
                } else {
                    part.split_whitespace().collect()
                }
            });
            arguments
                .enumerate()
                .map(|(at, word)| {
                    if at % 2 == 0 {
                        format!("`{word}`")
                    } else {
                        word.to_owned()
                    }
                })
                .collect()
        }
        _ => {
            assert!(!line.starts_with('.'), "unknown macro: {line}");
            line.to_owned()
        }
    }
}

fn markdown() -> String {
    let mut page = HEAD.to_owned();
    let mut lines = SOURCE.lines().skip_while(|line| *line != ".SH DESCRIPTION");
    // The indentation of a list's bullets, and that of the present paragraph.
    let mut list = "";
    let mut indent = String::new();
    while let Some(line) = lines.next() {
        match line {
            ".TP" | ".IP \\(bu 2" => {
                let colon = if line == ".TP" { ":" } else { "" };
                page += &format!("\n{list}* {}{colon}\n", inline(lines.next().unwrap()));
                indent = format!("{list}  ");
            }
            ".PP" | ".IP" => {
                page += "\n";
                indent = if line == ".IP" { "  " } else { "" }.to_owned();
            }
            ".RS" => list = "  ",
            ".RE" => list = "",
            ".EX" => page += "```toml\n",
            ".EE" => page += "```\n",
            _ => match line.strip_prefix(".SH ") {
                Some(title) => {
                    page += &format!("\n## {}{}\n\n", &title[..1], title[1..].to_lowercase());
                    indent.clear();
                }
                None => page += &format!("{indent}{}\n", inline(line)),
            },
        }
    }
    let page = ESCAPES
        .iter()
        .fold(page, |page, (escape, text)| page.replace(escape, text));
    assert!(
        !page.contains('\\'),
        "the manual page has an unknown escape"
    );
    page
}

#[test]
fn page_is_generated_from_manual_page() {
    let file = source_root().join("docs/scenario.md");
    if env::var_os("QUORATE_WRITE_PAGE").is_some() {
        fs::write(&file, markdown()).unwrap();
    }
    assert!(
        fs::read_to_string(file).unwrap() == markdown(),
        "run: QUORATE_WRITE_PAGE=1 cargo test --test scenario_page"
    );
}
