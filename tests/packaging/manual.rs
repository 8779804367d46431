//! Every function has a manual page with the header's prototype, and no page causes a formatter warning.
//! `libquorate/examples_of_the_manual` runs the examples.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use quorate_testkit::{CProgram, Scratch, source_root};

use crate::{
    LIBCFG, LIBCMAP, LIBCOROSYNC_COMMON, LIBCPG, LIBNCSSDK, LIBQUORATE, LIBQUORUM, LIBVOTEQUORUM,
    exports, output_of,
};

/// A library's header, and what its functions begin with.
const LIBRARIES: [(&str, &[&str], &str); 8] = [
    ("corosync/votequorum.h", &["votequorum_"], LIBVOTEQUORUM),
    ("corosync/quorum.h", &["quorum_"], LIBQUORUM),
    ("corosync/cfg.h", &["corosync_cfg_"], LIBCFG),
    ("corosync/cmap.h", &["cmap_"], LIBCMAP),
    ("corosync/cpg.h", &["cpg_"], LIBCPG),
    ("ncssdk.h", &["NCS_", "ncs_"], LIBNCSSDK),
    ("quorate.h", &["quorate_"], LIBQUORATE),
    (
        "corosync/corotypes.h",
        &["cs_", "qb_", "hdb_"],
        LIBCOROSYNC_COMMON,
    ),
];

fn page(name: &str) -> PathBuf {
    source_root().join("man").join(format!("{name}.3"))
}

/// The text of every page in section 3, with the names that its NAME section lists.
fn all_pages() -> Vec<(Vec<String>, String)> {
    let files = fs::read_dir(source_root().join("man")).expect("the pages are there");
    let files = files.map(|entry| entry.expect("the pages are there").path());
    files
        .filter(|path| path.extension().is_some_and(|section| section == "3"))
        .map(|path| {
            let text = fs::read_to_string(path).expect("text");
            let names = between(&text, ".SH NAME\n", " \\- ").split(", ");
            (names.map(str::to_owned).collect(), text)
        })
        .collect()
}

/// A library's functions with the pages that describe them.
fn pages(map: &str) -> impl Iterator<Item = (&str, String)> {
    let pages = all_pages();
    exports(map).into_iter().map(move |(name, _)| {
        let describes = |names: &Vec<String>| names.iter().any(|one| one == name);
        let mut found = pages.iter().filter(|(names, _)| describes(names));
        let (_, text) = found.next().unwrap_or_else(|| panic!("no page for {name}"));
        assert!(found.next().is_none(), "two pages describe {name}");
        (name, text.clone())
    })
}

#[quorate_testkit::test]
fn every_function_has_manual_page() {
    for (_, beginnings, map) in LIBRARIES {
        let mut count = 0;
        for (name, text) in pages(map) {
            count += 1;
            assert!(
                beginnings.iter().any(|part| name.starts_with(part)),
                "{name}"
            );
            for heading in [
                "NAME",
                "SYNOPSIS",
                "DESCRIPTION",
                "RETURN VALUE",
                "CALLBACKS",
                "EXAMPLE",
            ] {
                assert!(
                    text.contains(&format!(".SH {heading}\n")),
                    "{name}(3): {heading}"
                );
            }
        }
        assert!(count >= 3, "{count} functions");
    }
}

/// Including those that only other implementations return, since programs check them.
#[quorate_testkit::test]
fn initialize_page_lists_errors_of_original() {
    let text = fs::read_to_string(page("votequorum_initialize")).expect("the page is there");
    for error in [
        "TRY_AGAIN",
        "INVALID_PARAM",
        "ACCESS",
        "LIBRARY",
        "INTERRUPT",
        "NOT_SUPPORTED",
        "MESSAGE_ERROR",
        "NO_MEMORY",
    ] {
        assert!(
            text.contains(&format!(".TP\n.B CS_ERR_{error}\n")),
            "{error}"
        );
    }
}

/// The lines of a page between two of its requests.
fn between<'a>(text: &'a str, begin: &str, end: &str) -> &'a str {
    let (_, rest) = text.split_once(begin).expect("a page has this part");
    rest.split_once(end).expect("the part ends").0
}

fn compile(name: &str, header: &str, code: &str) {
    let scratch = Scratch::new("manual");
    let source = scratch.path().join("page.c");
    let text = format!(
        "#include <poll.h>\n#include <stdio.h>\n#include <string.h>\n#include <unistd.h>\n\
         #include <{header}>\n{code}\nint main(void) {{ return 0; }}\n"
    );
    fs::write(&source, text).expect("a file can be written");
    let _ = CProgram::new(&format!("manual-{name}"))
        .source(&source.to_string_lossy())
        .include(&source_root().join("include"))
        .flag("-Wno-unused-function")
        .flag("-c")
        .build();
}

/// A prototype that differs from the header's is an error of the compiler.
#[quorate_testkit::test("cc")]
fn manual_prototypes_match_headers() {
    for (header, _, map) in LIBRARIES {
        let mut code = String::new();
        for (name, text) in pages(map) {
            // Types of callbacks are shown where they are described.
            let shown = between(&text, ".SH SYNOPSIS\n", ".SH PARAMETERS");
            let lines = shown
                .lines()
                .filter_map(|line| line.strip_circumfix(".B \"", '"'));
            let prototype: Vec<&str> = lines.collect();
            assert!(
                prototype.concat().contains(&format!("{name}(")),
                "{name}(3)"
            );
            code.push_str(&prototype.join("\n"));
            code.push('\n');
        }
        compile(&header.replace('/', "-"), header, &code);
    }
}

/// It has all functions and no others.
#[quorate_testkit::test]
fn overview_of_libquorate() {
    let text = fs::read_to_string(page("libquorate_overview")).expect("the page is there");
    let tags = text
        .lines()
        .filter_map(|line| line.strip_prefix(".BR quorate_"));
    let described: BTreeSet<_> = tags.filter_map(|tag| tag.strip_suffix(" (3)")).collect();
    let exported = exports(LIBQUORATE).into_iter();
    let exported = exported.filter_map(|(name, _)| name.strip_prefix("quorate_"));
    assert_eq!(described, exported.collect());
}

#[quorate_testkit::test("mandoc groff")]
fn manual_pages_cause_no_warnings() {
    let directory = source_root().join("man");
    let mut count = 0;
    for entry in fs::read_dir(&directory).expect("the pages are there") {
        let path = entry.expect("the pages are there").path();
        let warnings = output_of(
            Command::new("groff")
                .args(["-ww", "-man", "-z", "-Tutf8"])
                .arg(&path),
        );
        assert_eq!(warnings, "", "{}", path.display());
        let mandoc = Command::new("mandoc")
            .args(["-T", "lint", "-W", "warning"])
            .arg(&path)
            .output();
        let warnings = String::from_utf8(mandoc.expect("mandoc runs").stdout).expect("text");
        assert_eq!(warnings, "", "{}", path.display());
        count += 1;
    }
    assert!(count > 25, "{count} pages");
}
