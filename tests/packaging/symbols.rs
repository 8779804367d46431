//! The libraries export the symbols of the originals and no others, and load what those load.
//! The maps in `abi/` list the symbols; `types.rs` compares them with corosync's binaries.

use std::path::Path;
use std::process::Command;

use quorate_testkit::Library;

use crate::{LIBCOROSYNC_COMMON, LIBNCSSDK, LIBQUORATE, REPLACEMENTS, exports, library, output_of};

#[quorate_testkit::test("build nm readelf")]
fn shared_libraries_export_only_api_with_its_versions() {
    let replacements = REPLACEMENTS.map(|library| (library.soname, library.map));
    let others = [
        ("libcorosync_common.so.4", LIBCOROSYNC_COMMON),
        ("libncssdk.so.1", LIBNCSSDK),
        ("libquorate.so.0", LIBQUORATE),
    ];
    for (soname, map) in replacements.into_iter().chain(others) {
        let table = output_of(
            Command::new("nm")
                .args([
                    "--dynamic",
                    "--defined-only",
                    "--with-symbol-versions",
                    "--format=posix",
                ])
                .arg(library(soname)),
        );
        // Lines of type A are the version nodes themselves.
        let mut exported: Vec<(&str, &str)> = table
            .lines()
            .filter(|line| line.split(' ').nth(1) != Some("A"))
            .filter_map(|line| line.split(' ').next())
            .map(|symbol| symbol.split_once("@@").unwrap_or((symbol, "")))
            .collect();
        exported.sort_unstable();
        assert_eq!(exported, exports(map), "{soname}");
    }
}

#[quorate_testkit::test("build nm readelf")]
fn static_libraries_define_only_api() {
    let replacements = REPLACEMENTS.map(|library| (library.name, library.map));
    let others = [
        ("corosync_common", LIBCOROSYNC_COMMON),
        ("ncssdk", LIBNCSSDK),
    ];
    for (name, map) in replacements.into_iter().chain(others) {
        let archive = &format!("lib{name}.a");
        let table = output_of(
            Command::new("nm")
                .args(["--defined-only", "--extern-only", "--format=posix"])
                .arg(library(archive)),
        );
        let mut exported: Vec<&str> = table
            .lines()
            .filter(|line| line.contains(' '))
            .filter_map(|line| line.split(' ').next())
            .collect();
        exported.sort_unstable();
        let names: Vec<&str> = exports(map).into_iter().map(|(name, _)| name).collect();
        assert_eq!(exported, names, "{archive}");
    }
}

/// The values of a tag in a library's dynamic section.
fn dynamic_values(library: &Path, tag: &str) -> Vec<String> {
    let section = output_of(Command::new("readelf").arg("--dynamic").arg(library));
    let mut values: Vec<String> = section
        .lines()
        .filter(|line| line.contains(&format!("({tag})")))
        .filter_map(|line| Some(line.split_once('[')?.1.trim_end_matches(']').to_owned()))
        .collect();
    values.sort();
    values
}

#[quorate_testkit::test("build nm readelf")]
fn sonames_and_dependencies_match_original() {
    let common = &["libcorosync_common.so.4"][..];
    let replacements = REPLACEMENTS.map(|library| (library.soname, common));
    let others = [
        "libcorosync_common.so.4",
        "libncssdk.so.1",
        "libquorate.so.0",
    ];
    let others = others.map(|soname| (soname, &[][..]));
    for (soname, siblings) in replacements.into_iter().chain(others) {
        let file = library(soname);
        assert_eq!(dynamic_values(&file, "SONAME"), [soname]);
        let needed = dynamic_values(&file, "NEEDED");
        let is_known = |name: &String| {
            ["libc.so.6", "libgcc_s.so.1"].contains(&name.as_str())
                || name.starts_with("ld-linux")
                || siblings.contains(&name.as_str())
        };
        assert!(needed.iter().all(is_known), "{soname} needs {needed:?}");
        // Set-user-ID programs follow a run path too, and RPATH would overrule LD_LIBRARY_PATH.
        let own_directory = Vec::from_iter(siblings.first().map(|_| "$ORIGIN"));
        assert_eq!(dynamic_values(&file, "RUNPATH"), own_directory, "{soname}");
        assert_eq!(dynamic_values(&file, "RPATH"), [""; 0], "{soname}");
    }
}

/// A program may call a function of a library that it does not link, because the original loads that
/// library. libqb is the exception: `docs/differences.md` says so.
#[quorate_testkit::test("build nm readelf corosync/votequorum.h")]
fn needed_libraries_include_the_originals() {
    let directory = Library::Original.find().expect("checked before");
    let replacements = REPLACEMENTS.map(|library| library.soname);
    for soname in replacements.into_iter().chain(["libcorosync_common.so.4"]) {
        let ours = dynamic_values(&library(soname), "NEEDED");
        for needed in dynamic_values(&directory.join(soname), "NEEDED") {
            let expected = !needed.starts_with("libqb.so");
            assert_eq!(ours.contains(&needed), expected, "{soname}: {needed}");
        }
    }
}
