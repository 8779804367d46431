//! Compares quorate(1) with the commands and options, and quorate-scenario(5) with the parser.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use indoc::{formatdoc, indoc};
use quorate_scenario::Scenario;
use quorate_testkit::command::{printed, quorate, quorate_command};
use quorate_testkit::{Shell, source_root};

fn page(name: &str) -> String {
    let text = fs::read_to_string(source_root().join("man").join(name));
    text.expect("the page is there").replace("\\-", "-")
}

/// The sections of a page with this kind of heading, by name.
fn parts<'a>(page: &'a str, heading: &str) -> Vec<(&'a str, &'a str)> {
    let parts = page.split(heading).skip(1);
    parts
        .filter_map(|part| part.split_once('\n'))
        .map(|(name, text)| (name, text.split("\n.SH ").next().unwrap_or(text)))
        .collect()
}

/// The words of lines that start in bold.
fn bold(text: &str) -> BTreeSet<&str> {
    text.lines()
        .filter(|line| line.starts_with(".B"))
        .flat_map(|line| line.split(|c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c)))
        .collect()
}

/// The options at the start of lines, in a help text or in the tags of a page.
fn flags<'a>(lines: impl Iterator<Item = &'a str>) -> BTreeSet<&'a str> {
    lines
        .filter(|line| line.starts_with('-'))
        .flat_map(|line| line.split(|c: char| !c.is_ascii_alphanumeric() && c != '-'))
        .filter(|word| word.len() > 2 && word.starts_with("--") && *word != "--help")
        .collect()
}

fn help(words: &[&str]) -> String {
    printed(&quorate_command("help", words))
}

/// The commands that a help text lists.
fn commands(help: &str) -> Vec<&str> {
    let (_, list) = help.split_once("Commands:\n").expect("it has commands");
    let list = list.split("\n\n").next().expect("a part");
    list.lines()
        .filter(|line| line.starts_with("  ") && !line.starts_with("   "))
        .filter_map(|line| line.split_whitespace().next())
        .filter(|word| *word != "help")
        .collect()
}

#[quorate_testkit::test]
fn lists_every_command_and_option() {
    let page = page("quorate.1");
    let all = help(&[]);
    let sections = parts(&page, ".SS quorate ");
    let described: BTreeSet<_> = sections.iter().map(|(name, _)| *name).collect();
    assert_eq!(described, commands(&all).into_iter().collect());
    for (name, text) in sections {
        let mut helps = help(&[name]);
        if name == "ctl" {
            let verbs = helps.clone();
            for verb in commands(&verbs) {
                assert!(bold(text).contains(verb), "quorate ctl {verb}");
                helps.push_str(&help(&[name, verb]));
            }
        }
        let options = helps.lines().filter_map(|line| line.strip_prefix("  "));
        let tags = text.lines().filter_map(|line| line.strip_prefix(".B"));
        let tags = tags.filter_map(|line| Some(line.split_once(' ')?.1));
        let known = flags(options.map(str::trim_start));
        assert_eq!(flags(tags), known, "quorate {name}");
    }
}

/// Each table of a scenario, with `?` in place of a key, and the section that describes its keys.
const TABLES: [(&str, &str); 8] = [
    ("?", "FILE"),
    (
        indoc! {"
            [cluster]
            ?"},
        "CLUSTER",
    ),
    (
        indoc! {"
            [main]
            ?"},
        "MAIN PROGRAM",
    ),
    (
        indoc! {"
            [[program]]
            ?"},
        "PROGRAMS",
    ),
    (
        indoc! {"
            [[fault]]
            ?"},
        "FAULTS",
    ),
    (
        indoc! {"
            [[step]]
            ?"},
        "STEPS",
    ),
    (
        indoc! {"
            [[step]]
            expect = { ? }"},
        "EXPECTATIONS",
    ),
    (
        indoc! {"
            [expect]
            ?"},
        "FINAL EXPECTATIONS",
    ),
];

/// The keys that the parser offers in place of an unknown one; none if no table is expected there.
fn offered(table: &str) -> Vec<String> {
    let text = table.replace('?', "unknown = 1");
    let error =
        Scenario::parse("keys", &text, &|name| Err(name.to_owned())).expect_err("an unknown key");
    let reason = error.reason();
    let keys = reason
        .strip_prefix("unknown: unknown key; expected ")
        .unwrap_or_default();
    let words = keys.trim_start_matches("one of ").split([',', ' ']);
    words
        .filter(|word| !["", "or"].contains(word))
        .map(str::to_owned)
        .collect()
}

#[quorate_testkit::test]
fn lists_every_scenario_key() {
    let page = page("quorate-scenario.5");
    let sections = parts(&page, ".SH ");
    let mut known: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for (table, heading) in TABLES {
        let mut keys = offered(table);
        assert!(keys.len() > 1, "{table}: {keys:?}");
        if table
            == indoc! {"
                [[step]]
                ?"}
        {
            let inner = keys.iter().filter(|key| *key != "expect");
            let inner: Vec<_> = inner
                .flat_map(|key| {
                    offered(&formatdoc! {"
                        [[step]]
                        {key} = {{ ? }}"})
                })
                .collect();
            assert!(inner.iter().any(|key| key == "master_wins"), "{inner:?}");
            keys.extend(inner);
        }
        let section = sections.iter().find(|(title, _)| *title == heading);
        let (_, text) = section.expect("the section is there");
        for key in &keys {
            assert!(bold(text).contains(key.as_str()), "{key} in {heading}");
        }
        known.entry(heading).or_default().extend(keys);
    }
    for (heading, keys) in known {
        let (_, text) = sections
            .iter()
            .find(|(title, _)| *title == heading)
            .expect("found");
        let tags = text.split(".TP\n.B ").skip(1);
        for key in tags.filter_map(|tag| Some(tag.lines().next()?.split_once(" = ")?.0)) {
            assert!(keys.contains(key), "{key} in {heading} is not a key");
        }
    }
}

#[quorate_testkit::test]
fn example_scenario_passes() {
    let page = page("quorate-scenario.5");
    let (_, example) = page.split_once(".EX\n").expect("it has an example");
    let (example, _) = example.split_once(".EE").expect("it ends");
    let shell = Shell::new("manual");
    let file = shell.path("scenario.toml");
    fs::write(&file, example).expect("a file can be written");
    let file = file.to_str().expect("text");
    printed(&quorate(&["--scenario", file, "--check-determinism"]));
}
