//! The headers compile in every version of C and C++, and are source-compatible with the original's.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use quorate_testkit::{CProgram, Library, Scratch, source_root};

use crate::output_of;

const NEEDS: &str = "build cc c++ corosync/votequorum.h";

/// All that corosync installs, except the header of libsam.
const HEADERS: [&str; 8] = [
    "cfg.h",
    "cmap.h",
    "corodefs.h",
    "corotypes.h",
    "cpg.h",
    "hdb.h",
    "quorum.h",
    "votequorum.h",
];

/// Compilers with an old and a new version of their language.
const STANDARDS: [(&str, &str, &str); 4] = [
    ("cc", "c", "-std=c99"),
    ("cc", "c", "-std=gnu17"),
    ("c++", "c++", "-std=c++11"),
    ("c++", "c++", "-std=gnu++20"),
];

pub(crate) const PEDANTIC: [&str; 4] = ["-Wall", "-Wextra", "-Wpedantic", "-Werror"];

pub(crate) fn compile(
    compiler: &str,
    standard: &str,
    source: impl AsRef<Path>,
    flags: &[&str],
    include: &Path,
) {
    let mut command = Command::new(compiler);
    let language = if compiler == "c++" { "c++" } else { "c" };
    command
        .arg(standard)
        .args(flags)
        .arg("-I")
        .arg(include)
        .args(["-fsyntax-only", "-x", language]);
    output_of(command.arg(source_root().join("tests/packaging").join(source)));
}

#[quorate_testkit::test("build cc c++")]
fn compile_in_every_c_and_cxx_version() {
    let include = source_root().join("include");
    compile("cc", "-ansi", "programs/ncs.c", &PEDANTIC, &include);
    for source in [
        "programs/votequorum.c",
        "programs/quorum.c",
        "programs/cmap.c",
        "programs/cfg.c",
        "programs/cpg.c",
        "programs/ncs.c",
        "programs/control.c",
        "headers/names.c",
    ] {
        for standard in ["-std=c99", "-std=c11", "-std=c17", "-std=c2x", "-std=gnu17"] {
            compile("cc", standard, source, &PEDANTIC, &include);
        }
        for standard in ["-std=c++11", "-std=c++17", "-std=c++20"] {
            compile("c++", standard, source, &PEDANTIC, &include);
        }
    }
}

#[quorate_testkit::test(NEEDS)]
fn compile_programs_of_original() {
    // Strictly standard C is more than the original's header offers.
    let include = crate::original_headers();
    for source in [
        "programs/votequorum.c",
        "programs/quorum.c",
        "programs/cmap.c",
        "programs/cfg.c",
        "programs/cpg.c",
    ] {
        for (compiler, standard) in [("cc", "-std=gnu11"), ("c++", "-std=gnu++17")] {
            let flags = ["-Wall", "-Wextra", "-Werror"];
            compile(compiler, standard, source, &flags, include);
        }
    }
}

/// Options that replace the compiler's search path with a copy that lacks these directories.
fn system_headers_without(
    hidden: &[&str],
    compiler: &str,
    language: &str,
    scratch: &Scratch,
) -> Vec<String> {
    let report = output_of(
        Command::new(compiler)
            .args(["-E", "-v", "-x", language, "/dev/null"])
            .env("LC_ALL", "C"),
    );
    let directories = report
        .lines()
        .skip_while(|line| !line.starts_with("#include <...>"))
        .skip(1)
        .map_while(|line| line.strip_prefix(' '));
    let mut options = vec!["-nostdinc".to_owned()];
    for (index, directory) in directories.enumerate() {
        let copy = scratch.path().join(index.to_string());
        fs::create_dir(&copy).expect("the scratch directory is writable");
        for entry in fs::read_dir(directory)
            .expect("the compiler lists existing directories")
            .flatten()
        {
            if !hidden.iter().any(|name| entry.file_name() == *name) {
                symlink(entry.path(), copy.join(entry.file_name())).expect("the link is new");
            }
        }
        options.push(format!("-isystem{}", copy.display()));
    }
    options
}

#[quorate_testkit::test("build cc c++")]
fn compile_without_corosync_and_libqb() {
    let include = source_root().join("include");
    for (compiler, language, standard) in STANDARDS {
        let scratch = Scratch::new("headers");
        let options = system_headers_without(&["corosync", "qb"], compiler, language, &scratch);
        let mut flags: Vec<&str> = options.iter().map(String::as_str).collect();
        flags.extend(PEDANTIC);
        compile(compiler, standard, "headers/names.c", &flags, &include);
        for header in HEADERS {
            let source = scratch.path().join("alone.c");
            fs::write(&source, format!("#include <corosync/{header}>\n"))
                .expect("the scratch directory is writable");
            compile(compiler, standard, &source, &flags, &include);
        }
    }
}

#[quorate_testkit::test(NEEDS, "qb/qbhdb.h")]
fn names_work_as_with_original() {
    let scratch = Scratch::new("headers");
    let program = scratch.path().join("program");
    for include in [&source_root().join("include"), crate::original_headers()] {
        for (compiler, language, standard) in
            [("cc", "c", "-std=gnu11"), ("c++", "c++", "-std=gnu++20")]
        {
            for source in ["headers/names.c", "headers/handle_database.c"] {
                output_of(
                    Command::new(compiler)
                        .args([
                            standard, "-Wall", "-Wextra", "-Werror", "-x", language, "-I",
                        ])
                        .arg(include)
                        .arg(source_root().join("tests/packaging").join(source))
                        .args(["-pthread", "-lqb", "-o"])
                        .arg(&program),
                );
                output_of(&mut Command::new(&program));
            }
        }
    }
}

/// The macros include the guards of the standard headers, so this finds a missing `#include` as well.
#[quorate_testkit::test(NEEDS, "qb/qbhdb.h")]
fn macros_include_the_originals() {
    for header in HEADERS {
        let macros = |include: &Path| -> BTreeSet<String> {
            let definitions = output_of(
                Command::new("cc")
                    .args(["-E", "-dM", "-x", "c", "/dev/null", "-include"])
                    .arg(include.join("corosync").join(header))
                    .arg("-I")
                    .arg(include),
            );
            let names = definitions
                .lines()
                .filter_map(|line| line.split([' ', '(']).nth(1));
            names.map(str::to_owned).collect()
        };
        let ours = macros(&source_root().join("include"));
        let original = macros(crate::original_headers());
        let missing: Vec<_> = original.difference(&ours).collect();
        assert!(missing.is_empty(), "{header} lacks {missing:?}");
    }
}

#[quorate_testkit::test(NEEDS)]
fn types_have_layout_of_original() {
    for include in [&source_root().join("include"), crate::original_headers()] {
        compile(
            "cc",
            "-std=gnu11",
            "headers/layout.c",
            &["-Wall", "-Wextra", "-Werror"],
            include,
        );
    }
}

#[quorate_testkit::test(NEEDS)]
fn common_functions() {
    let program = CProgram::new("common")
        .source("tests/packaging/headers/libcorosync_common.c")
        .link("corosync_common");
    let program = program.build();
    let [original, ours] = Library::BOTH.map(|library| {
        let mut command = Command::new(&program);
        library.apply(&mut command, quorate_testkit::Load::Path);
        let loaded = output_of(command.env("LD_DEBUG", "files"));
        let expected = library
            .find()
            .expect("checked before")
            .join("libcorosync_common.so.4");
        let proof = format!("calling init: {}", expected.display());
        let real = expected.canonicalize().expect("it was found");
        let resolved = format!("calling init: {}", real.display());
        let usr_merged = proof.replace("/usr/lib", "/lib");
        assert!(
            [proof, resolved, usr_merged]
                .iter()
                .any(|line| loaded.contains(line.as_str())),
            "{library:?} was not loaded:\n{loaded}"
        );
        output_of(command.env_remove("LD_DEBUG"))
    });
    assert_eq!(original, ours);
}
