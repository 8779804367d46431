//! The crates depend on each other only downwards. Above all, a production daemon links nothing of the simulator.
//!
//! A crate without unit tests or doc examples sets `test = false` or `doctest = false`, so that
//! `cargo test` prints no empty block for it. These flags must not hide a test that is added later.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_ipc::side_channels::Hint;
use quorate_preload_protocol::waits::hint;
use quorate_testkit::source_root;
use serde_json::Value;

#[derive(Clone, Copy, Debug, PartialEq, PartialOrd)]
enum Layer {
    DropIn,
    Model,
    Runtime,
    Tools,
    Users,
}

fn layer(directory: &Path) -> Layer {
    let parts = directory.strip_prefix(source_root()).unwrap().iter();
    match Vec::from_iter(parts.map(|part| part.to_str().unwrap()))[..] {
        [] | ["crates", "client" | "ffi" | "ipc" | "ncs" | "proto"] => Layer::DropIn,
        ["simulator", "model", _] => Layer::Model,
        ["simulator", "runtime", _] => Layer::Runtime,
        ["simulator", "tools", _] => Layer::Tools,
        _ => Layer::Users,
    }
}

fn packages() -> Vec<Value> {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--offline", "--no-deps", "--format-version=1"])
        .current_dir(source_root())
        .output()
        .unwrap();
    let metadata: Value =
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    metadata["packages"].as_array().unwrap().clone()
}

#[test]
fn no_crate_depends_on_higher_layer() {
    let mut of_drop_in = 0;
    for package in packages() {
        let own = layer(
            Path::new(package["manifest_path"].as_str().unwrap())
                .parent()
                .unwrap(),
        );
        let dependencies = package["dependencies"].as_array().unwrap().iter();
        let linked = dependencies.filter(|dependency| dependency["kind"] != "dev");
        for path in linked.filter_map(|dependency| dependency["path"].as_str()) {
            assert!(
                layer(path.as_ref()) <= own,
                "{} ({own:?}) depends on {path}",
                package["name"]
            );
            of_drop_in += usize::from(own == Layer::DropIn);
        }
    }
    assert!(
        of_drop_in > 0,
        "cargo has listed no dependency within the drop-in"
    );
}

/// The preload library links nothing of the drop-in, so it has its own copy of these numbers.
#[test]
fn hints_of_libraries_equal_those_of_preload_library() {
    assert_eq!(
        [Hint::Sleep, Hint::RefusedMulticast, Hint::SdkQuery].map(|hint| hint as usize),
        [hint::SLEEP, hint::REFUSED_MULTICAST, hint::SDK_QUERY]
    );
}

fn add_sources(directory: &Path, sources: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            add_sources(&path, sources);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            sources.push(path);
        }
    }
}

/// The source files of the libraries and programs for which a flag of Cargo.toml is false.
fn sources_without(flag: &str) -> Vec<PathBuf> {
    let mut sources = Vec::new();
    for package in packages() {
        for target in package["targets"].as_array().unwrap() {
            let directory = Path::new(target["src_path"].as_str().unwrap())
                .parent()
                .unwrap();
            // Cargo never runs the doc examples of a program.
            let flag_applies = flag != "doctest" || target["kind"][0] != "bin";
            if directory.ends_with("src") && flag_applies && target[flag] == false {
                add_sources(directory, &mut sources);
            }
        }
    }
    assert!(!sources.is_empty(), "no crate sets `{flag} = false`");
    sources
}

/// The doc comments of a source file, with the files that it includes as documentation.
fn documentation(path: &Path) -> String {
    let mut text = String::new();
    for line in fs::read_to_string(path).unwrap().lines().map(str::trim) {
        if let Some(comment) = line.strip_prefix("///").or(line.strip_prefix("//!")) {
            text += comment.trim_prefix(' ');
        } else if let Some((_, rest)) = line.split_once("doc = include_str!(\"") {
            let (name, _) = rest.split_once('"').unwrap();
            text += &fs::read_to_string(path.with_file_name(name)).unwrap();
        }
        text.push('\n');
    }
    text
}

/// Whether a code block is indented, or is fenced and names no language other than Rust.
fn contains_rust_example(markdown: &str) -> bool {
    const RUST_TAGS: [&str; 8] = [
        "rust",
        "no_run",
        "should_panic",
        "compile_fail",
        "ignore",
        "edition",
        "test_harness",
        "standalone_crate",
    ];
    let mut in_block = false;
    let mut previous = "";
    for line in markdown.lines() {
        let text = line.trim();
        if text.starts_with("```") || text.starts_with("~~~") {
            let tags = text.trim_start_matches(['`', '~', ' ']);
            let is_rust = tags.is_empty() || RUST_TAGS.iter().any(|tag| tags.starts_with(tag));
            if !in_block && is_rust {
                return true;
            }
            in_block = !in_block;
        } else if !in_block && previous.is_empty() && line.starts_with("    ") {
            return true;
        }
        previous = text;
    }
    false
}

#[test]
fn crate_with_test_false_contains_no_unit_test() {
    let mut sources = sources_without("test");
    sources.retain(|path| {
        let text = fs::read_to_string(path).unwrap();
        text.lines().any(|line| line.trim().starts_with("#[test]"))
    });
    assert!(
        sources.is_empty(),
        "`cargo test` skips the tests in these files; \
         remove `test = false` from the crate's Cargo.toml: {sources:#?}"
    );
}

#[test]
fn crate_with_doctest_false_contains_no_example() {
    let mut sources = sources_without("doctest");
    sources.retain(|path| contains_rust_example(&documentation(path)));
    assert!(
        sources.is_empty(),
        "`cargo test` skips the doc examples in these files; \
         remove `doctest = false` from the crate's Cargo.toml: {sources:#?}"
    );
}
