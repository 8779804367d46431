//! The files, headings, messages and figures that the documents quote exist, and the index has
//! every page.

use std::collections::HashSet;
use std::fs;
use std::path::{Path, PathBuf};

use quorate_testkit::source_root;

fn files_below(directory: &Path, extensions: &[&str], found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(directory).expect("a directory") {
        let path = entry.expect("an entry").path();
        let matches = |extension: &&str| path.extension().is_some_and(|end| end == *extension);
        if path.is_dir() {
            files_below(&path, extensions, found);
        } else if extensions.iter().any(matches) {
            found.push(path);
        }
    }
}

/// The documents, with their text.
fn documents() -> Vec<(PathBuf, String)> {
    let mut paths = Vec::new();
    for directory in [
        "benches",
        "crates",
        "docs",
        "examples",
        "packaging",
        "simulator",
        "tests",
    ] {
        files_below(&source_root().join(directory), &["md"], &mut paths);
    }
    for name in [
        "README.md",
        "CONTRIBUTING.md",
        "CHANGELOG.md",
        "SECURITY.md",
    ] {
        paths.push(source_root().join(name));
    }
    let read = |path: PathBuf| {
        let text = fs::read_to_string(&path).expect("text");
        (path, text)
    };
    paths.into_iter().map(read).collect()
}

fn link_targets(document: &str) -> impl Iterator<Item = &str> {
    let targets = document.split("](").skip(1);
    targets.filter_map(|rest| rest.split(')').next())
}

/// The anchors that GitHub gives a document's headings, and those that the document sets itself.
fn anchors(document: &str) -> Vec<String> {
    let headings = document.lines().filter(|line| line.starts_with('#'));
    let anchor = |heading: &str| {
        let mut text = heading.trim_start_matches('#').trim().to_lowercase();
        text.retain(|c| c.is_alphanumeric() || " -_".contains(c));
        text.replace(' ', "-")
    };
    let explicit = document.split("<a id=\"").skip(1);
    let explicit = explicit.filter_map(|rest| Some(rest.split_once('"')?.0.to_owned()));
    headings.map(anchor).chain(explicit).collect()
}

#[test]
fn linked_files_and_headings_exist() {
    let mut missing = Vec::new();
    for (path, text) in documents() {
        for target in link_targets(&text).filter(|target| !target.starts_with("https://")) {
            let (name, anchor) = target.split_once('#').unwrap_or((target, ""));
            let file = match name {
                "" => path.clone(),
                name => path.with_file_name(name),
            };
            let has_anchor = |page: String| anchors(&page).iter().any(|one| one == anchor);
            let exists = match anchor {
                "" => file.exists(),
                _ => fs::read_to_string(&file).is_ok_and(has_anchor),
            };
            if !exists {
                missing.push(format!("{}: {target}", path.display()));
            }
        }
    }
    assert!(missing.is_empty(), "broken links: {missing:#?}");
}

#[test]
fn index_links_every_page() {
    let docs = source_root().join("docs");
    let index = fs::read_to_string(docs.join("README.md")).expect("the index is readable");
    let linked: HashSet<_> = link_targets(&index).map(|name| docs.join(name)).collect();
    let mut pages = Vec::new();
    files_below(&docs, &["md"], &mut pages);
    pages.retain(|page| !linked.contains(page));
    assert_eq!(pages, [docs.join("README.md")]);
}

#[test]
fn index_of_examples_links_every_entry() {
    let examples = source_root().join("examples");
    let index = fs::read_to_string(examples.join("README.md")).expect("the index is readable");
    let linked = link_targets(&index).filter_map(|target| target.split('/').next());
    let linked: HashSet<_> = linked.collect();
    let entries = fs::read_dir(examples).expect("a directory").flatten();
    let mut names = Vec::from_iter(entries.map(|entry| entry.file_name()));
    names.retain(|name| !linked.contains(&*name.to_string_lossy()));
    assert_eq!(names, ["README.md"]);
}

#[test]
fn readme_quotes_ratios_of_page_on_performance() {
    let words = Vec::from_iter(include_str!("../README.md").split_whitespace());
    let readme = words.join(" ");
    for (claim, row) in [
        ("connects to votequorum", "connecting and disconnecting"),
        ("receives 2,500 events", "receiving a burst of 2,500 events"),
        ("10,000 events of 32 nodes", "a burst of 10,000 events"),
        ("messages arrive", "until they are delivered"),
        ("the call that sends one is", "until they are queued"),
        ("simulated nodes start", "starting three nodes"),
    ] {
        let mut lines = include_str!("../docs/performance.md").lines();
        let line = lines.find(|line| line.contains(row)).expect(row);
        let last_cell = line.rsplit('|').nth(1).expect(row);
        let sentence = format!("{claim} {}", last_cell.trim_matches([' ', '*']));
        assert!(readme.contains(&sentence), "README.md lacks {sentence:?}");
    }
}

#[test]
fn troubleshooting_quotes_messages_that_exist() {
    let mut paths = Vec::new();
    for directory in ["crates/cli/src", "simulator"] {
        files_below(&source_root().join(directory), &["rs"], &mut paths);
    }
    let sources = String::from_iter(paths.iter().map(|path| fs::read_to_string(path).unwrap()));
    let page = include_str!("../docs/troubleshooting.md");
    let messages = Vec::from_iter(
        page.lines()
            .filter_map(|line| line.strip_prefix("| `")?.split_once('`'))
            .filter(|(_, rest)| rest.starts_with(" |")),
    );
    assert!(messages.len() > 5, "{messages:?}");
    for (message, _) in messages {
        assert!(sources.contains(message), "{message}");
    }
}

/// The aliases in a Rust source, except those of an item that has `#[doc(hidden)]` itself.
fn visible_aliases(source: &str) -> Vec<String> {
    let lines = Vec::from_iter(source.lines().map(str::trim));
    lines
        .split(|line| !line.starts_with("#[") && !line.starts_with("//"))
        .filter(|attributes| !attributes.contains(&"#[doc(hidden)]"))
        .flatten()
        .filter_map(|line| line.strip_circumfix("#[doc(alias = \"", "\")]"))
        .map(str::to_owned)
        .collect()
}

/// The names that a source file passes to `event_methods!`, which makes aliases of them.
fn aliases_of_event_methods(source: &str) -> Vec<String> {
    let calls = source.split("\nevent_methods!(").skip(1);
    let arguments = calls.filter_map(|rest| rest.split(')').next());
    let names = arguments.flat_map(|arguments| arguments.split('"').skip(1).step_by(2));
    names.map(str::to_owned).collect()
}

#[test]
fn client_documentation_has_alias_for_every_c_function() {
    let root = source_root();
    // quorate-client re-exports `CsError` from this file.
    let mut paths = vec![root.join("crates/proto/src/corotypes.rs")];
    files_below(&root.join("crates/client/src"), &["rs"], &mut paths);
    let sources = paths.iter().map(|path| fs::read_to_string(path).unwrap());
    let aliases = sources.flat_map(|it| [visible_aliases(&it), aliases_of_event_methods(&it)]);
    let aliases = Vec::from_iter(aliases.flatten());

    let mut functions = Vec::new();
    for library in [
        "votequorum",
        "quorum",
        "cmap",
        "cfg",
        "cpg",
        "corosync_common",
    ] {
        let map = fs::read_to_string(root.join(format!("abi/lib{library}.map"))).unwrap();
        let names = map
            .lines()
            .filter_map(|line| line.trim().strip_suffix(';'))
            .filter(|name| name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_'));
        functions.extend(names.map(str::to_owned));
    }
    assert!(functions.len() > 100, "{functions:?}");
    functions.retain(|function| !aliases.contains(function));
    assert!(
        functions.is_empty(),
        "the documentation of quorate-client lacks these C functions; \
         add #[doc(alias = \"NAME\")] to a visible item: {functions:#?}"
    );
}
