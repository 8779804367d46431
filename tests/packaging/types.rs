//! abidiff compares types by debug information, not only names.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::{Mutex, PoisonError};

use quorate_testkit::{Library, Scratch, source_root};

use crate::{REPLACEMENTS, Replacement, output_of};

const NEEDS: &str = "abidiff cc make corosync/votequorum.h";

/// Our library as `make test-programs` builds it for this: the debug information has all types.
fn ours(library: Replacement) -> PathBuf {
    quorate_testkit::compile::update("debug-programs");
    source_root().join("build/debug/lib").join(library.soname)
}

/// A library of the original's functions with debug information; the distribution's has none.
fn declared(library: Replacement, scratch: &Scratch, include: &Path, source: &Path) -> PathBuf {
    let map = scratch.path().join("map");
    std::fs::write(&map, library.map).expect("writable");
    let file = scratch.path().join("declared.so");
    output_of(
        Command::new("cc")
            .args(["-g", "-shared", "-fPIC", "-I"])
            .arg(include)
            .arg(format!("-Wl,-soname,{}", library.soname))
            .arg(format!("-Wl,--version-script={}", map.display()))
            .args([Path::new("-o"), &file, source]),
    );
    file
}

/// The types of our library as XML. Read once, because that takes seconds.
fn our_types(library: Replacement) -> String {
    static READ: Mutex<BTreeMap<&str, String>> = Mutex::new(BTreeMap::new());
    let mut read = READ.lock().unwrap_or_else(PoisonError::into_inner);
    let abidw = || output_of(Command::new("abidw").arg(ours(library)));
    read.entry(library.soname).or_insert_with(abidw).clone()
}

fn abidiff(original: &Path, library: Replacement) -> Output {
    let scratch = Scratch::new("abi");
    let ours = scratch.path().join("ours.xml");
    std::fs::write(&ours, our_types(library)).expect("writable");
    Command::new("abidiff")
        .args([original, &ours])
        .output()
        .expect("abidiff runs")
}

/// What abidiff's exit status says: an error of its own or of usage, a change, an incompatible one.
fn verdict(output: &Output) -> (bool, bool, bool) {
    let bits = output.status.code().expect("abidiff exits");
    (bits & 3 != 0, bits & 4 != 0, bits & 8 != 0)
}

fn assert_only_additions(library: Replacement, original: &Path) {
    let output = abidiff(original, library);
    let report = String::from_utf8_lossy(&output.stdout);
    let (failed, _, incompatible) = verdict(&output);
    assert!(!failed && !incompatible, "{report}");
    if library.added == 0 && report.is_empty() {
        return;
    }
    let summary = report.lines().next().unwrap_or_default();
    let changes = layout_changes(&report);
    assert!(
        summary.starts_with("Functions changes summary: 0 Removed,")
            && summary.contains(&format!(" {} Added function", library.added))
            && changes.is_empty(),
        "{report}\n{}: expected only additions, found {changes:#?}",
        library.soname
    );
}

/// The lines of a report about sizes, offsets, members and parameters. abidiff 2.6 also reports that the types have
/// other names in Rust, and that `c_void` has a byte.
fn layout_changes(report: &str) -> Vec<&str> {
    let kinds = [
        "size changed",
        "offset changed",
        "member insertion",
        "member deletion",
        "was added",
        "was removed",
        "from value",
    ];
    let lines = report.lines().filter(|line| !line.contains("from 0 to 8 "));
    lines
        .filter(|line| kinds.iter().any(|kind| line.contains(kind)))
        .collect()
}

#[quorate_testkit::test(NEEDS)]
fn match_header() {
    for library in REPLACEMENTS {
        let scratch = Scratch::new("abi");
        let include = crate::original_headers();
        let declared = declared(library, &scratch, include, &library.stub());
        assert_only_additions(library, &declared);
    }
}

#[quorate_testkit::test(NEEDS)]
fn symbols_versions_and_types_of_original_are_kept() {
    let directory = Library::Original.find().expect("checked before");
    for library in REPLACEMENTS {
        let original = directory.join(library.soname).canonicalize();
        assert_only_additions(library, &original.expect("it is installed"));
    }
}

/// abidiff reports a change of each kind; otherwise the comparison above would prove nothing.
#[quorate_testkit::test(NEEDS)]
fn changes_are_detected() {
    let header = std::fs::read_to_string(crate::original_headers().join("corosync/votequorum.h"))
        .expect("checked before");
    let library = REPLACEMENTS[0];
    let stub = std::fs::read_to_string(library.stub()).expect("committed");
    for (from, to) in [
        ("unsigned int node_votes;", "uint64_t node_votes;"),
        ("\tuint64_t seq;", "\tuint32_t seq;"),
        ("int *fd", "char *fd"),
        ("unsigned int votes)", "uint64_t votes)"),
        (
            "cs_dispatch_flags_t dispatch_types",
            "uint64_t dispatch_types",
        ),
    ] {
        assert!(
            header.contains(from),
            "the header has no {from:?} to change"
        );
        let scratch = Scratch::new("abi");
        let include = scratch.path().join("include/corosync");
        std::fs::create_dir_all(&include).expect("writable");
        std::fs::write(include.join("votequorum.h"), header.replace(from, to)).expect("writable");
        let source = scratch.path().join("stub.c");
        std::fs::write(&source, stub.replace(from, to)).expect("writable");
        let changed = declared(library, &scratch, &scratch.path().join("include"), &source);
        let output = abidiff(&changed, library);
        let report = String::from_utf8_lossy(&output.stdout);
        assert!(
            !layout_changes(&report).is_empty(),
            "{from} -> {to} was not noticed: {report}"
        );
    }
}
