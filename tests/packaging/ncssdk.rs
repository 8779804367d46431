//! `ncssdk.h` and libncssdk: layout, documentation and unloading.

use std::process::Command;

use quorate_testkit::source_root;

use crate::headers::{PEDANTIC, compile};
use crate::output_of;

/// Identical types stand beside the header's; others of the same widths take their place.
#[quorate_testkit::test("build cc c++")]
fn header_accepts_types_of_program() {
    let include = source_root().join("include");
    let [warnings @ .., _] = PEDANTIC;
    for own in ["-DNCS_OWN_TYPES", "-DOWN_TYPES_ALIKE"] {
        let flags = [&warnings[..], &["-Werror", own]].concat();
        compile("cc", "-std=c11", "programs/ncs.c", &flags, &include);
        compile("c++", "-std=c++17", "programs/ncs.c", &flags, &include);
    }
    let flags = [&PEDANTIC[..], &["-DNCS_OWN_TYPES"]].concat();
    compile("cc", "-std=c99", "programs/ncs.c", &flags, &include);
}

#[quorate_testkit::test("build cc c++")]
fn layout() {
    let include = source_root().join("include");
    compile(
        "cc",
        "-std=gnu11",
        "headers/ncs_layout.c",
        &PEDANTIC,
        &include,
    );
}

/// The comment before every declaration says whether it is Novell's or ours.
#[quorate_testkit::test("build cc c++")]
fn header_tells_novells_declarations_from_ours() {
    let header = source_root().join("include/ncssdk.h");
    let header = std::fs::read_to_string(header).expect("committed");
    let mut comment = String::new();
    let mut declarations = 0;
    for line in header.lines() {
        let text = line.trim_start();
        if text.starts_with("/*") {
            comment.clear();
        }
        if text.starts_with("/*") || text.starts_with('*') {
            comment.push_str(text);
            continue;
        }
        let is_macro = text.starts_with("#define") && !text.contains("NCSSDK_H_DEFINED");
        let is_member = line.starts_with("    ") && text.ends_with(';');
        let is_other = line.starts_with("typedef") || line.starts_with("NCS_RETURN ");
        if is_macro || is_member || is_other {
            declarations += 1;
            let named = comment.contains("[DOC]") || comment.contains("[OURS]");
            assert!(named, "{line}: {comment}");
        }
    }
    assert!(declarations > 70, "{declarations}");
}

/// The man page names everything that the header declares, with its author.
#[quorate_testkit::test("build cc c++")]
fn manual_page_lists_every_declaration() {
    let read = |path: &str| std::fs::read_to_string(source_root().join(path)).expect("committed");
    let page = read("man/ncssdk_overview.3");
    let header = read("include/ncssdk.h");
    let mut names = Vec::new();
    for line in header.lines() {
        let words: Vec<&str> = line
            .split(|c: char| !c.is_alphanumeric() && c != '_')
            .filter(|word| !word.is_empty())
            .collect();
        names.extend(match words.as_slice() {
            ["define", "NCSSDK_H_DEFINED"] => None,
            ["define", name, ..] => Some(*name),
            ["typedef", "void", name, ..] => Some(*name),
            ["typedef", .., name] => Some(*name),
            ["NCS_RETURN", name, ..] if line.starts_with("NCS_RETURN ") => Some(*name),
            _ => None,
        });
    }
    assert!(names.len() > 55, "{names:?}");
    for name in names {
        let with_author = page.lines().any(|line| {
            let named = line.split(|c: char| !c.is_alphanumeric() && c != '_');
            named.clone().any(|word| word == name)
                && (line.contains("[DOC]") || line.contains("[OURS]"))
        });
        assert!(with_author, "the man page does not say whose {name} is");
    }
}

#[quorate_testkit::test("build cc c++ readelf")]
fn dlclose_does_not_unload() {
    let library = crate::library("libncssdk.so.1");
    let section = output_of(Command::new("readelf").arg("--dynamic").arg(library));
    assert!(section.contains("NODELETE"), "{section}");
}
