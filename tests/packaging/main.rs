//! Tests of what users install: the libraries' ABI, the headers, the manual pages and the packages.

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::{env, fs};

use quorate_testkit::{Suite, source_root};

mod bindings;
mod callbacks_guide;
mod command;
mod crates;
mod deb_rebuild;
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
mod symbols;
mod types;
mod unwinding;

fn main() -> ExitCode {
    Suite::declared().run()
}

/// A replacement of one of corosync's libraries. `programs/NAME.c` calls all of its functions, and
/// `stubs/NAME.c` defines them.
#[derive(Clone, Copy)]
struct Replacement {
    name: &'static str,
    soname: &'static str,
    /// What the program prints: an argument is refused, then a handle, by every function.
    printed: &'static str,
    /// The number of functions that the original of corosync 3.1 lacks.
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
        format!("tests/packaging/programs/{}.c", self.name)
    }

    fn stub(self) -> PathBuf {
        source_root().join(format!("tests/packaging/stubs/{}.c", self.name))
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

/// The directory of the installed original's headers.
fn original_headers() -> &'static Path {
    Path::new("/usr/include")
}
