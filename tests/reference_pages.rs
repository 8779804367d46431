//! Generates `docs/commands.md` and `docs/scenario.md` from the manual pages, and checks that they
//! are current. `QUORATE_WRITE_PAGE=1` writes them.
//!
//! The conversion knows only the few macros that these manual pages use, and fails on any other.
//! It reads both pages twice: once to learn the anchor of each section, subcommand, option and key,
//! and once to write the text, in which a bold mention of those names becomes a link.

use std::collections::BTreeMap;
use std::{env, fs};

use quorate_testkit::source_root;

struct Page {
    source: &'static str,
    file: &'static str,
    head: &'static str,
    example_language: &'static str,
}

const COMMANDS: Page = Page {
    source: include_str!("../man/quorate.1"),
    file: "commands.md",
    head: "<!-- Generated from man/quorate.1 by tests/reference_pages.rs. -->
# Command reference

This page lists every subcommand and option, as `man quorate` does. For an introduction, see the [tutorial](tutorial.md).
",
    example_language: "sh",
};

const SCENARIO: Page = Page {
    source: include_str!("../man/quorate-scenario.5"),
    file: "scenario.md",
    head: "<!-- Generated from man/quorate-scenario.5 by tests/reference_pages.rs. -->
# Scenario reference

This page lists every key of a scenario, as `man quorate-scenario` does. For an introduction, see the [tutorial](tutorial.md).
",
    example_language: "toml",
};

/// The sections of quorate-scenario(5) that list keys, and the table to which the keys belong.
const TABLES: [(&str, &str); 9] = [
    ("FILE", ""),
    ("PROPERTIES", ""),
    ("CLUSTER", "[cluster]"),
    ("MAIN PROGRAM", "[main]"),
    ("PROGRAMS", "[[program]]"),
    ("STEPS", "[[step]]"),
    ("EXPECTATIONS", "step.expect"),
    ("FINAL EXPECTATIONS", "[expect]"),
    ("FAULTS", "[[fault]]"),
];

/// Keys whose names the pages also use for something else, so that a link would mislead.
const NOT_LINKED: [&str; 7] = [
    "on",
    "service",
    "delay",
    "nth",
    "function",
    "quorate",
    "directory",
];

const WIDTH: usize = 100;

const ESCAPES: [(&str, &str); 6] = [
    ("\\-", "-"),
    ("\\(dq", "\""),
    ("\\(lq", "\""),
    ("\\(rq", "\""),
    ("\\(aq", "'"),
    ("\\e", "&#92;"),
];

fn unescape(text: &str) -> String {
    let replace = |text: String, (escape, plain): &(&str, &str)| text.replace(escape, plain);
    let text = ESCAPES.iter().fold(text.to_owned(), replace);
    assert!(!text.contains('\\'), "unknown escape in {text:?}");
    text
}

/// Splits a line into pieces of text, each with whether it is bold or italic.
fn pieces(line: &str) -> Vec<(bool, String)> {
    let (fonts, words) = match line.strip_prefix('.').and_then(|rest| rest.split_once(' ')) {
        Some((fonts @ ("B" | "I"), text)) => (fonts, vec![text.trim_matches('"')]),
        Some((fonts @ ("BR" | "BI" | "IR" | "RB" | "RI"), text)) => (fonts, arguments(text)),
        _ if line.starts_with('.') => panic!("unknown macro: {line}"),
        _ => ("R", vec![line]),
    };
    let mut pieces = Vec::new();
    for (font, word) in fonts.chars().cycle().zip(words) {
        let mut parts = word.split("\\f");
        pieces.push((font != 'R', unescape(parts.next().unwrap())));
        for (new_font, text) in parts.map(|part| part.split_at(1)) {
            let is_marked = new_font != "R" && (new_font != "P" || font != 'R');
            pieces.push((is_marked, unescape(text)));
        }
    }
    pieces.retain(|(_, text)| !text.is_empty());
    // Markdown cannot put two spans of code next to each other.
    pieces.dedup_by(|next, previous| {
        let is_joined = next.0 == previous.0;
        if is_joined {
            previous.1 += &next.1;
        }
        is_joined
    });
    pieces
}

/// Splits the arguments of a macro at the spaces outside of quotes.
fn arguments(text: &str) -> Vec<&str> {
    let mut words = Vec::new();
    for (at, part) in text.split('"').enumerate() {
        if at % 2 == 1 {
            words.push(part);
        } else {
            words.extend(part.split_whitespace());
        }
    }
    words
}

fn plain(line: &str) -> String {
    String::from_iter(pieces(line).into_iter().map(|(_, text)| text))
}

/// The anchor that GitHub gives a heading.
fn anchor(heading: &str) -> String {
    let mut text = heading.to_lowercase();
    text.retain(|c| c.is_alphanumeric() || " -_".contains(c));
    text.replace(' ', "-")
}

/// Maps each name to the places that define it.
type Targets = BTreeMap<String, Vec<String>>;

struct Writer<'a> {
    page: &'a Page,
    /// The result of the first pass over both pages, or nothing during that pass.
    known: &'a Targets,
    found: Targets,
    text: String,
    contents: String,
    section: &'a str,
    subsection: Option<&'a str>,
    /// The example of the key that is being described.
    example: String,
}

impl<'a> Writer<'a> {
    fn convert(page: &'a Page, known: &'a Targets) -> Self {
        let mut writer = Self {
            page,
            known,
            found: Targets::new(),
            text: String::new(),
            contents: String::new(),
            section: "",
            subsection: None,
            example: String::new(),
        };
        writer.write_all();
        writer
    }

    fn write_all(&mut self) {
        let lines = self.page.source.lines();
        let mut lines = lines
            .skip_while(|line| *line != ".SH DESCRIPTION")
            .peekable();
        let mut is_nested = false;
        // The indentation of the paragraphs of the present item, and that of the present line.
        let (mut item, mut indent) = (String::new(), String::new());
        while let Some(line) = lines.next() {
            let (name, rest) = line.split_once(' ').unwrap_or((line, ""));
            match name {
                ".SH" | ".SS" => {
                    self.write_heading(name, rest);
                    indent.clear();
                    if rest.starts_with("quorate ") {
                        let synopsis = lines.by_ref().take_while(|line| *line != ".PP");
                        let synopsis = Vec::from_iter(synopsis.map(plain)).join(" ");
                        self.text += &format!("    {synopsis}\n\n");
                    }
                }
                ".TP" => {
                    let mut tags = vec![lines.next().unwrap()];
                    while lines.next_if_eq(&".TQ").is_some() {
                        tags.extend(lines.next());
                    }
                    item = self.write_item(&tags, is_nested);
                    indent.clone_from(&item);
                }
                ".IP" if !rest.is_empty() => {
                    let mark = arguments(rest)[0].replace("\\(bu", "*");
                    self.text += &format!("\n{mark}\n");
                    indent = " ".repeat(mark.len() + 1);
                }
                ".IP" | ".br" => {
                    self.text += "\n";
                    indent.clone_from(&item);
                }
                ".PP" => {
                    self.text += "\n";
                    indent.clear();
                }
                ".RS" => is_nested = true,
                ".RE" => (is_nested, item) = (false, String::new()),
                ".EX" => {
                    self.text += &format!("```{}\n", self.page.example_language);
                    for line in lines.by_ref().take_while(|line| *line != ".EE") {
                        self.text += &format!("{}\n", unescape(line));
                    }
                    self.text += "```\n";
                }
                _ => self.fill(&indent, &self.inline(line)),
            }
        }
    }

    /// Appends running text to the present paragraph. Code and links stay on one line.
    fn fill(&mut self, indent: &str, text: &str) {
        let mut is_in_code = false;
        let words = text.split(|c| {
            is_in_code ^= c == '`';
            c == ' ' && !is_in_code
        });
        for word in words.filter(|word| !word.is_empty()) {
            let line = self.text.lines().next_back().unwrap_or_default();
            let is_in_paragraph = !line.is_empty() && line != "```";
            let fits = line.len() + " ".len() + word.len() <= WIDTH;
            // At the start of a line, a word such as "2." or "-" would begin a list.
            let is_mark = word.ends_with(['.', ')', '-', '+', '#', '>'])
                && !word.contains(char::is_alphabetic);
            if is_in_paragraph && (fits || is_mark) {
                self.text.pop();
                self.text += &format!(" {word}\n");
            } else {
                self.text += &format!("{indent}{word}\n");
            }
        }
    }

    fn write_heading(&mut self, name: &str, title: &'a str) {
        self.example.clear();
        if name == ".SH" {
            (self.section, self.subsection) = (title, None);
            let heading = format!("{}{}", &title[..1], title[1..].to_lowercase());
            self.text += &format!("\n## {heading}\n\n");
            self.contents += &format!("\n* [{heading}](#{})", anchor(title));
        } else {
            self.subsection = Some(title);
            self.text += &format!("\n### {title}\n\n");
            self.contents += &format!("\n  * [{title}](#{})", anchor(title));
        }
        self.define(title, &anchor(title));
    }

    /// Begins the description of a key, an option or another term. Returns its indentation.
    fn write_item(&mut self, tags: &[&str], is_nested: bool) -> String {
        let tags = Vec::from_iter(tags.iter().map(|tag| plain(tag)));
        let table = TABLES.iter().find(|(section, _)| *section == self.section);
        if let (Some((_, table)), false) = (table, is_nested) {
            self.write_key(&tags[0], table);
            return String::new();
        }
        let has_parent = is_nested && table.is_none();
        let margin = if has_parent { "  " } else { "" };
        self.text += &format!("\n{margin}* ");
        let terms = Vec::from_iter(tags.iter().flat_map(|tag| tag.split(", ")));
        let command = self.subsection.and_then(|it| it.strip_prefix("quorate "));
        for term in &terms {
            let name = term.split(' ').next().unwrap();
            if let (Some(command), true) = (command, name.starts_with("--")) {
                let id = format!("{command}{name}");
                self.text += &format!("<a id=\"{id}\"></a>");
                self.define(name, &id);
            }
        }
        self.text += &format!("`{}`:\n", terms.join("`, `"));
        format!("{margin}  ")
    }

    /// Gives a key a heading. `example` is `KEY = VALUE`, or the header of a table.
    fn write_key(&mut self, example: &str, table: &str) {
        let key = example.split(" = ").next().unwrap();
        let heading = match table {
            _ if key.starts_with('[') => format!("The table `{key}`"),
            "" => format!("`{key}`"),
            _ => format!("`{key}` in `{table}`"),
        };
        let level = if self.subsection.is_some() {
            "####"
        } else {
            "###"
        };
        self.text += &format!("\n{level} {heading}\n\n");
        if key != example {
            self.text += &format!("    {example}\n\n");
        }
        self.contents += &format!(" · [`{key}`](#{})", anchor(&heading));
        self.define(key, &anchor(&heading));
        example.clone_into(&mut self.example);
    }

    fn define(&mut self, name: &str, anchor: &str) {
        let places = self.found.entry(name.to_owned()).or_default();
        places.push(format!("{}#{anchor}", self.page.file));
    }

    /// Converts a line of running text. Bold and italic words become code, or links.
    fn inline(&self, line: &str) -> String {
        let pieces = pieces(line);
        let mut text = String::new();
        for (at, (is_marked, piece)) in pieces.iter().enumerate() {
            let is_page = pieces
                .get(at + 1)
                .is_some_and(|(_, next)| next.starts_with('('));
            let target = match piece.as_str() {
                "quorate" if is_page => Some(COMMANDS.file),
                "quorate-scenario" => Some(SCENARIO.file),
                _ if is_page => None,
                name => self.target(name),
            };
            text += &match target {
                _ if !is_marked => piece.replace('*', "&#42;"),
                Some(target) => format!("[`{piece}`]({target})"),
                None => format!("`{piece}`"),
            };
        }
        text
    }

    /// Returns the place that defines a name, unless the name is ambiguous.
    fn target(&self, name: &str) -> Option<&str> {
        let is_in_example = self.example.contains(&format!("{name} = "));
        if is_in_example || NOT_LINKED.contains(&name) {
            return None;
        }
        let places = self.known.get(name)?;
        let command = self.subsection.and_then(|it| it.strip_prefix("quorate "));
        let own = command.map(|command| format!("#{command}{name}"));
        let own = own.and_then(|own| places.iter().find(|place| place.ends_with(&own)));
        let place = match &places[..] {
            // An option is that of the present subcommand, or else that of `quorate run`.
            [first, ..] if name.starts_with("--") => own.unwrap_or(first),
            [only] => only,
            _ => return None,
        };
        Some(place.trim_prefix(self.page.file))
    }
}

#[test]
fn pages_are_generated_from_manual_pages() {
    let mut targets = Targets::new();
    for page in [&COMMANDS, &SCENARIO] {
        for (name, places) in Writer::convert(page, &Targets::new()).found {
            targets.entry(name).or_default().extend(places);
        }
    }
    for page in [&COMMANDS, &SCENARIO] {
        let Writer { contents, text, .. } = Writer::convert(page, &targets);
        let markdown = format!("{}{contents}\n{text}", page.head).replace("\n\n\n", "\n\n");
        let file = source_root().join("docs").join(page.file);
        if env::var_os("QUORATE_WRITE_PAGE").is_some() {
            fs::write(&file, &markdown).unwrap();
        }
        assert!(
            fs::read_to_string(file).unwrap() == markdown,
            "run: QUORATE_WRITE_PAGE=1 cargo test --test reference_pages"
        );
    }
}
