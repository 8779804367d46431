//! ABI compatibility of the shared libraries with the originals: symbols, versions, sonames, dependencies
//! and types; headers, manual pages and installation.

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::{env, fs};

use quorate_testkit::{Library, Suite, source_root};

mod bindings;
mod callbacks_guide;
mod command;
mod crates;
mod dependencies;
mod dropin;
mod headers;
mod install;
mod loading;
mod manual;
mod ncssdk;
mod notices;
mod pipelines;
mod readme;
mod rpm;
mod static_linking;
mod types;
mod unwinding;

fn main() -> ExitCode {
    Suite::declared().run()
}

/// A replacement of one of corosync's libraries, with two programs in this directory: `NAME_program.c` calls all of
/// its functions, `NAME_stub.c` defines them.
#[derive(Clone, Copy)]
struct Replacement {
    name: &'static str,
    soname: &'static str,
    /// What the program prints: an argument is refused, then a handle, by every function.
    printed: &'static str,
    /// The number of functions that are in no release of the original.
    added: usize,
    /// The version script.
    map: &'static str,
}

const REPLACEMENTS: [Replacement; 5] = [
    Replacement {
        name: "votequorum",
        soname: "libvotequorum.so.8",
        printed: "7 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9\n",
        added: 3,
        map: LIBVOTEQUORUM,
    },
    Replacement {
        name: "quorum",
        soname: "libquorum.so.5",
        printed: "7 9 9 9 9 9 9 9 9\n",
        added: 0,
        map: LIBQUORUM,
    },
    Replacement {
        name: "cmap",
        soname: "libcmap.so.4",
        printed: "7 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9\n",
        added: 0,
        map: LIBCMAP,
    },
    Replacement {
        name: "cfg",
        soname: "libcfg.so.7",
        printed: "7 9 9 9 9 9 9 9 9 9 9 9 9 9 9\n",
        added: 0,
        map: LIBCFG,
    },
    Replacement {
        name: "cpg",
        soname: "libcpg.so.4",
        printed: "7 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 1 1\n",
        added: 0,
        map: LIBCPG,
    },
];

impl Replacement {
    fn program(self) -> String {
        format!("tests/packaging/{}_program.c", self.name)
    }

    fn stub(self) -> PathBuf {
        source_root().join(format!("tests/packaging/{}_stub.c", self.name))
    }
}

/// A library as `make` builds it.
fn library(name: &str) -> PathBuf {
    source_root().join("build/lib").join(name)
}

/// Runs a command that must succeed and returns what it printed, on either stream.
#[track_caller]
fn output_of(command: &mut Command) -> String {
    let output = command
        .output()
        .unwrap_or_else(|why| panic!("{command:?}: {why}"));
    let text = format!(
        "{}{}",
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    );
    assert!(
        output.status.success(),
        "{command:?}: {}\n{text}",
        output.status
    );
    text
}

/// Runs cargo in the source tree, without the network, and returns its standard output.
#[track_caller]
fn cargo(arguments: &str) -> String {
    let output = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
        .args(arguments.split_whitespace())
        .args(["--offline", "--locked"])
        .current_dir(source_root())
        .output()
        .expect("cargo starts");
    assert!(output.status.success(), "cargo {arguments}: {output:?}");
    String::from_utf8(output.stdout).expect("cargo prints UTF-8")
}

/// The names of files and links below a directory, sorted.
fn files_below(directory: &Path) -> Vec<String> {
    let mut files = Vec::new();
    let mut pending = vec![directory.to_path_buf()];
    while let Some(next) = pending.pop() {
        for entry in fs::read_dir(next).into_iter().flatten().flatten() {
            let path = entry.path();
            if path.is_dir() && !path.is_symlink() {
                pending.push(path);
            } else {
                let name = path.strip_prefix(directory).expect("below it");
                files.push(name.to_str().expect("text").to_owned());
            }
        }
    }
    files.sort();
    files
}

/// The functions that a version script exports, with their versions, in alphabetical order.
fn exports(map: &str) -> Vec<(&str, &str)> {
    let mut version = "";
    let mut exports = Vec::new();
    for line in map.lines().map(str::trim) {
        if let Some(node) = line.strip_suffix('{') {
            version = node.trim();
        } else if let Some(name) = line.strip_suffix(';') {
            let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
            if name.chars().all(is_name) {
                exports.push((name, version));
            }
        }
    }
    exports.sort_unstable();
    exports
}

const LIBVOTEQUORUM: &str = include_str!("../../abi/libvotequorum.map");
const LIBQUORUM: &str = include_str!("../../abi/libquorum.map");
const LIBCFG: &str = include_str!("../../abi/libcfg.map");
const LIBCMAP: &str = include_str!("../../abi/libcmap.map");
const LIBCPG: &str = include_str!("../../abi/libcpg.map");
const LIBCOROSYNC_COMMON: &str = include_str!("../../abi/libcorosync_common.map");
const LIBNCSSDK: &str = include_str!("../../abi/libncssdk.map");
const LIBQUORATE: &str = include_str!("../../abi/libquorate.map");

/// Nothing but the exported functions is visible, each with its version.
#[quorate_testkit::test("build nm readelf")]
fn symbols() {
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

/// The static libraries define the same functions and nothing else.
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

/// The directory of the installed original's headers.
fn original_headers() -> &'static Path {
    Path::new("/usr/include")
}
