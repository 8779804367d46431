//! Programs linked with any version of corosync's libraries start with ours, without warnings.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_testkit::library::LoaderTrace;
use quorate_testkit::{CProgram, Library, Load, Scratch, source_root};

use crate::{REPLACEMENTS, Replacement, output_of};

const COMMON: &str = "libcorosync_common.so.4";

fn program(library: Replacement, name: &str, directory: &Path) -> PathBuf {
    CProgram::new(&format!("abi-{}-{name}", library.name))
        .source(&library.program())
        .flag(&format!("-L{}", directory.display()))
        .link(library.name)
        .build()
}

/// With all symbols bound at the start; the loader complains on standard error about versions.
fn starts_on_ours(library: Replacement, name: &str, directory: &Path) {
    let program = program(library, name, directory);
    for load in [Load::Path, Load::Preload] {
        let mut command = Command::new(&program);
        Library::Ours.apply(&mut command, load);
        let printed = output_of(command.env("LD_BIND_NOW", "1"));
        let what = format!("{} built against {name}, {load:?}", library.name);
        assert_eq!(printed, library.printed, "{what}");
    }
}

#[quorate_testkit::test("build cc corosync/votequorum.h")]
fn program_linked_with_original_starts() {
    let directory = Library::Original.find().expect("checked before");
    for library in REPLACEMENTS {
        starts_on_ours(library, "original", &directory);
    }
}

#[quorate_testkit::test("build cc corosync/votequorum.h")]
fn program_linked_with_ours_starts() {
    for library in REPLACEMENTS {
        starts_on_ours(library, "ours", &source_root().join("build/lib"));
    }
}

#[quorate_testkit::test("build cc corosync/votequorum.h")]
fn program_linked_without_symbol_versions_starts() {
    for library in REPLACEMENTS {
        let scratch = Scratch::new("abi");
        output_of(
            Command::new("cc")
                .args(["-shared", "-fPIC"])
                .arg(format!("-Wl,-soname,{}", library.soname))
                .arg("-o")
                .arg(scratch.path().join(format!("lib{}.so", library.name)))
                .arg(library.stub()),
        );
        starts_on_ours(library, "unversioned", scratch.path());
    }
}

/// The soname is right: a preloaded library replaces the original instead of joining it.
#[quorate_testkit::test("build cc corosync/votequorum.h")]
fn preload_replaces_original() {
    let directory = Library::Original.find().expect("checked before");
    let program = program(REPLACEMENTS[0], "original", &directory);
    let mut command = Command::new(program);
    Library::Ours.apply(&mut command, Load::Preload);
    let log = output_of(command.env("LD_DEBUG", "libs"));
    let started: Vec<&str> = log
        .lines()
        .filter_map(|line| Some(line.split_once("calling init: ")?.1))
        .filter(|file| file.contains("libvotequorum"))
        .collect();
    assert_eq!(
        started,
        [Library::Ours.file().to_str().expect("text")],
        "{log}"
    );
}

/// The libcorosync_common that a program loads if only this file is preloaded.
fn common_with_preloaded(library: Replacement, file: &Path) -> PathBuf {
    let directory = Library::Original.find().expect("checked before");
    let mut command = Command::new(program(library, "original", &directory));
    let scratch = Scratch::new("preload");
    let trace = LoaderTrace::new(&scratch.path().join("trace"));
    trace.apply(command.env_remove("LD_LIBRARY_PATH"));
    assert_eq!(output_of(command.env("LD_PRELOAD", file)), library.printed);
    let mut loaded = trace.loaded(COMMON);
    assert_eq!(loaded.len(), 1, "{loaded:?}");
    loaded.remove(0)
}

/// A machine without corosync's packages has no other.
#[quorate_testkit::test("build cc corosync/votequorum.h")]
fn preloaded_library_finds_common_beside_it() {
    let ours = crate::library(COMMON)
        .canonicalize()
        .expect("the library is built");
    for library in REPLACEMENTS {
        let file = crate::library(library.soname);
        assert_eq!(common_with_preloaded(library, &file), ours);
    }
}

/// The Debian packages have each library in a directory of its own.
#[quorate_testkit::test("build cc corosync/votequorum.h")]
fn preloaded_library_alone_finds_installed_common() {
    let (library, scratch) = (REPLACEMENTS[0], Scratch::new("alone"));
    let copy = scratch.path().join(library.soname);
    fs::copy(crate::library(library.soname), &copy).expect("the library is built");
    let installed = Library::Original.find().expect("checked before");
    let installed = installed.join(COMMON).canonicalize();
    assert_eq!(
        common_with_preloaded(library, &copy),
        installed.expect("the original requires it")
    );
}

/// Compiled with the original's flags, which name libvotequorum and not libcorosync_common.
#[quorate_testkit::test("build cc pkg-config corosync/votequorum.h")]
fn plugin_finds_cs_strerror() {
    let scratch = Scratch::new("plugin");
    let plugin = scratch.path().join("plugin.so");
    let flags = output_of(
        Command::new("pkg-config")
            .env_remove("PKG_CONFIG_PATH")
            .args(["--cflags", "--libs", "libvotequorum"]),
    );
    output_of(
        Command::new("cc")
            .args(["-shared", "-fPIC", "-Wl,--as-needed"])
            .arg(source_root().join("tests/packaging/loading/plugin.c"))
            .args(flags.split_whitespace())
            .arg("-o")
            .arg(&plugin),
    );
    let program = CProgram::new("packaging-load-plugin")
        .source("tests/packaging/loading/load_plugin.c")
        .build();
    for library in Library::BOTH {
        let mut command = Command::new(&program);
        library.apply(&mut command, Load::Path);
        let printed = output_of(command.arg(&plugin));
        assert_eq!(printed, "CS_ERR_BAD_HANDLE\n", "{library:?}");
    }
}

#[quorate_testkit::test("build cc corosync/votequorum.h")]
fn linked_statically() {
    for library in REPLACEMENTS {
        let program = CProgram::new(&format!("abi-{}-static", library.name))
            .source(&library.program())
            .ours()
            .link(&format!(":lib{}.a", library.name))
            .build();
        assert_eq!(output_of(&mut Command::new(program)), library.printed);
    }
}
