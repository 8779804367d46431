//! `make install` installs all files that programs require; `make uninstall` removes them.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_testkit::compile::make;
use quorate_testkit::{Scratch, Shell, source_root};

use crate::{
    LIBCFG, LIBCMAP, LIBCOROSYNC_COMMON, LIBCPG, LIBNCSSDK, LIBQUORATE, LIBQUORUM, LIBVOTEQUORUM,
    exports, files_below, notices, output_of,
};

/// The order of the directories is that of Debian for arm64.
#[quorate_testkit::test("user-namespaces build make cc pkg-config corosync/votequorum.h")]
fn shadowed_libraries_get_warning_with_working_advice() {
    let shell = Shell::new("precedence");
    let install = format!(
        "env -u MAKEFLAGS make -s -C {:?} install-dropin PREFIX=$PWD/local",
        source_root()
    );
    let script = format!(
        "cp -r /etc/ld.so.conf.d conf; echo $PWD/local/lib > conf/zz.conf; mount --bind conf /etc/ld.so.conf.d
        {install} 2> first; eval \"$(sed -n 's/ && ldconfig$//p' first)\"; {install} 2> second"
    );
    shell.write("script", script);
    shell.expect(
        "unshare --map-root-user --mount sh -e script; cat first",
        0,
        &["programs will still load"],
    );
    assert_eq!(shell.read("second"), "");
}

const INSTALLED: [&str; 57] = [
    "bin/ncs_lock",
    "bin/quorate",
    "include/corosync/cfg.h",
    "include/corosync/cmap.h",
    "include/corosync/corodefs.h",
    "include/corosync/corotypes.h",
    "include/corosync/cpg.h",
    "include/corosync/hdb.h",
    "include/corosync/quorum.h",
    "include/corosync/votequorum.h",
    "include/ncssdk.h",
    "include/quorate.h",
    "lib/libcfg.a",
    "lib/libcfg.so",
    "lib/libcfg.so.7",
    "lib/libcfg.so.7.3.0",
    "lib/libcmap.a",
    "lib/libcmap.so",
    "lib/libcmap.so.4",
    "lib/libcmap.so.4.1.0",
    "lib/libcorosync_common.a",
    "lib/libcorosync_common.so",
    "lib/libcorosync_common.so.4",
    "lib/libcorosync_common.so.4.0.0",
    "lib/libcpg.a",
    "lib/libcpg.so",
    "lib/libcpg.so.4",
    "lib/libcpg.so.4.1.0",
    "lib/libncssdk.a",
    "lib/libncssdk.so",
    "lib/libncssdk.so.1",
    "lib/libncssdk.so.1.0.0",
    "lib/libquorate.so",
    "lib/libquorate.so.0",
    "lib/libquorate.so.0.1.0",
    "lib/libquorum.a",
    "lib/libquorum.so",
    "lib/libquorum.so.5",
    "lib/libquorum.so.5.1.0",
    "lib/libvotequorum.a",
    "lib/libvotequorum.so",
    "lib/libvotequorum.so.8",
    "lib/libvotequorum.so.8.1.0",
    "lib/pkgconfig/corosync.pc",
    "lib/pkgconfig/libcfg.pc",
    "lib/pkgconfig/libcmap.pc",
    "lib/pkgconfig/libcorosync_common.pc",
    "lib/pkgconfig/libcpg.pc",
    "lib/pkgconfig/libquorum.pc",
    "lib/pkgconfig/libvotequorum.pc",
    "lib/pkgconfig/ncssdk.pc",
    "lib/pkgconfig/quorate.pc",
    "lib/quorate/libquorate_preload.so",
    "share/bash-completion/completions/quorate",
    "share/fish/vendor_completions.d/quorate.fish",
    "share/ncssdk/ncs-alert.sh",
    "share/zsh/site-functions/_quorate",
];

/// One for every page of the source tree and one for every function.
fn manual_pages() -> BTreeSet<String> {
    let directory = fs::read_dir(source_root().join("man")).expect("the pages are there");
    let sources = directory
        .map(|entry| entry.expect("the pages are there").file_name())
        .map(|name| name.into_string().expect("text"));
    let libraries = [
        LIBCFG,
        LIBCMAP,
        LIBCOROSYNC_COMMON,
        LIBCPG,
        LIBNCSSDK,
        LIBQUORATE,
        LIBQUORUM,
        LIBVOTEQUORUM,
    ];
    let functions = libraries.into_iter().flat_map(exports);
    sources
        .chain(functions.map(|(name, _)| format!("{name}.3")))
        .map(|name| format!("share/man/man{}/{name}", &name[name.len() - 1..]))
        .collect()
}

/// With the flags of `pkg-config`, those of `pkg-config --static` for `-static`.
fn build_with_pkg_config(prefix: &Path, packages: &[&str], source: &str, linking: &str) -> PathBuf {
    let flags = output_of(
        Command::new("pkg-config")
            .env("PKG_CONFIG_PATH", prefix.join("lib/pkgconfig"))
            .args((!linking.is_empty()).then_some("--static"))
            .args(["--cflags", "--libs"])
            .args(packages),
    );
    let program = prefix.join("program");
    output_of(
        Command::new("cc")
            .arg(source_root().join("tests/packaging").join(source))
            .arg("-o")
            .arg(&program)
            .args(flags.split_whitespace())
            .args((!linking.is_empty()).then_some(linking)),
    );
    program
}

/// Programs find the libraries, and the command its own, below this directory.
fn programs_compile_and_run(prefix: &Path) {
    for (packages, source, expected, linking) in [
        (
            &["libvotequorum >= 3.1", "libcorosync_common"][..],
            "programs/votequorum.c",
            "7 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9\n",
            &["", "-static"][..],
        ),
        (
            &["libquorum >= 3.1"],
            "programs/quorum.c",
            "7 9 9 9 9 9 9 9 9\n",
            &["", "-static"],
        ),
        (
            &["libcmap >= 3.1"],
            "programs/cmap.c",
            "7 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9\n",
            &["", "-static"],
        ),
        (
            &["libcfg >= 3.1"],
            "programs/cfg.c",
            "7 9 9 9 9 9 9 9 9 9 9 9 9 9 9\n",
            &["", "-static"],
        ),
        (
            &["libcpg >= 3.1"],
            "programs/cpg.c",
            "7 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 9 1 1\n",
            &["", "-static"],
        ),
        (
            &["ncssdk"],
            "programs/ncs.c",
            "2 9 9 9 9 9 9 9 9 9\n",
            &["", "-static"],
        ),
        (&["corosync >= 3.1"], "headers/names.c", "", &[""]),
        // It finds the command that was installed with it.
        (&["quorate"], "programs/control.c", "3 1 3 3 3 1\n", &[""]),
    ] {
        for linking in linking {
            let program = build_with_pkg_config(prefix, packages, source, linking);
            let mut command = Command::new(&program);
            let command = command.env("LD_LIBRARY_PATH", prefix.join("lib"));
            assert_eq!(output_of(command.env("LD_BIND_NOW", "1")), expected);
            fs::remove_file(program).expect("it was built");
        }
    }
    // Pacemaker's configure asks for this directory, which is the daemon's wherever the libraries are.
    let directory = output_of(
        Command::new("pkg-config")
            .env("PKG_CONFIG_LIBDIR", prefix.join("lib/pkgconfig"))
            .args(["--variable=corosysconfdir", "corosync"]),
    );
    assert_eq!(directory, "/etc/corosync\n");
    // The command finds its library where it was installed.
    let shown = output_of(Command::new(prefix.join("bin/quorate")).args([
        "run",
        "--quiet",
        "--",
        "printenv",
        "LD_PRELOAD",
    ]));
    let preloaded = fs::canonicalize(shown.trim()).expect("it exists");
    let installed = fs::canonicalize(prefix.join("lib/quorate/libquorate_preload.so"));
    assert_eq!(preloaded, installed.expect("it was installed"));
}

/// With no other directory of `.pc` files, as on a machine without corosync's packages.
#[quorate_testkit::test("build make cc pkg-config")]
fn pkg_config_names_build_tree() {
    let root = source_root().canonicalize().expect("the tree exists");
    let flags = output_of(
        Command::new("pkg-config")
            .current_dir(&root)
            .env_remove("PKG_CONFIG_PATH")
            .env("PKG_CONFIG_LIBDIR", "build/pkgconfig")
            .args(["--cflags", "--libs", "libvotequorum", "ncssdk", "quorate"]),
    );
    let tree = root.display();
    let directories = format!("-I{tree}/include -L{tree}/build/lib ");
    assert!(flags.starts_with(&directories), "{flags}");
    let scratch = Scratch::new("build-tree");
    let program = scratch.path().join("program");
    output_of(
        Command::new("cc")
            .arg(root.join("tests/packaging/programs/ncs.c"))
            .args(flags.split_whitespace())
            .arg("-o")
            .arg(&program),
    );
    let printed = output_of(Command::new(program).env("LD_LIBRARY_PATH", root.join("build/lib")));
    assert_eq!(printed, "2 9 9 9 9 9 9 9 9 9\n");
}

#[quorate_testkit::test("build make cc pkg-config")]
fn build_run_and_remove() {
    let scratch = Scratch::new("install");
    let prefix = scratch.path();
    let variables = [format!("PREFIX={}", prefix.display())];
    make("install", &variables);
    let (pages, others): (Vec<_>, Vec<_>) = files_below(prefix)
        .into_iter()
        .partition(|file| file.starts_with("share/man/"));
    assert_eq!(others, INSTALLED);
    assert_eq!(BTreeSet::from_iter(pages), manual_pages());

    programs_compile_and_run(prefix);

    make("uninstall", &variables);
    assert_eq!(files_below(prefix), [""; 0]);
}

/// Corosync's files have the names of those that `install-dropin` installs.
#[quorate_testkit::test("build make cc pkg-config corosync/votequorum.h")]
fn uninstall_keeps_files_of_corosync() {
    let shell = Shell::new("uninstall");
    shell.expect(
        r"libraries=$(pkg-config --variable=libdir libvotequorum)
        mkdir -p usr/include usr/lib/pkgconfig
        cp -r /usr/include/corosync usr/include
        cp -P $libraries/lib{vote,}quorum.so* usr/lib
        cp $libraries/pkgconfig/lib{vote,}quorum.pc usr/lib/pkgconfig",
        0,
        &[],
    );
    let prefix = shell.path("usr");
    let originals = files_below(&prefix);
    let variables = [format!("PREFIX={}", prefix.display())];
    make("install-command", &variables);
    make("uninstall", &variables);
    assert_eq!(files_below(&prefix), originals);
}

#[quorate_testkit::test("build make cc pkg-config corosync/votequorum.h")]
fn install_over_files_of_corosync_is_refused() {
    let shell = Shell::new("overwrite");
    let copy = "mkdir -p usr/lib; cp -P $(pkg-config --variable=libdir libcpg)/libcpg.so* usr/lib";
    let sums = "find usr -type f -exec cksum {} +";
    let before = shell.expect(&format!("{copy}; {sums}"), 0, &["libcpg"]);
    let make = format!(
        "env -u MAKEFLAGS make -s -C {:?} PREFIX=$PWD/usr",
        source_root()
    );
    for target in ["install", "install-dropin"] {
        shell.expect(
            &format!("{make} {target}"),
            2,
            &["usr/lib/libcpg.so", "is not Quorate's"],
        );
    }
    assert_eq!(
        shell.expect(&format!("{make} uninstall; {sums}"), 0, &[]),
        before
    );
}

#[quorate_testkit::test("build make cc pkg-config")]
fn install_under_strict_umask_is_readable_and_repeatable() {
    let install = format!(
        "env -u MAKEFLAGS make -s -C {:?} install DESTDIR=$PWD/root",
        source_root()
    );
    let script = format!("umask 077; {install} > log && {install} > log && find root ! -perm -044");
    assert_eq!(Shell::new("umask").expect(&script, 0, &[]), "");
}

#[quorate_testkit::test("build make cc pkg-config")]
fn destdir() {
    let scratch = Scratch::new("install");
    let variables = [
        format!("DESTDIR={}", scratch.path().display()),
        "PREFIX=/usr".to_owned(),
        "LIBDIR=/usr/lib/multi".to_owned(),
        "INCLUDEDIR=/usr/include/own".to_owned(),
    ];
    make("install", &variables);
    let files = files_below(scratch.path());
    let mut expected: Vec<String> = INSTALLED
        .iter()
        .map(|name| match name.strip_prefix("lib/") {
            Some(private) if private.starts_with("quorate/") => format!("usr/{name}"),
            Some(rest) => format!("usr/lib/multi/{rest}"),
            None => match name.strip_prefix("include/") {
                Some(rest) => format!("usr/include/own/{rest}"),
                None => format!("usr/{name}"),
            },
        })
        .chain(manual_pages().iter().map(|page| format!("usr/{page}")))
        .collect();
    expected.sort();
    assert_eq!(files, expected);
    let pc = scratch
        .path()
        .join("usr/lib/multi/pkgconfig/libvotequorum.pc");
    let pc = fs::read_to_string(pc).expect("it was installed");
    assert!(
        pc.contains("libdir=/usr/lib/multi\nincludedir=/usr/include/own\n"),
        "{pc}"
    );
    make("uninstall", &variables);
    assert_eq!(files_below(scratch.path()), [""; 0]);
    let pages = fs::read_dir(scratch.path().join("usr/share/man")).expect("it is there");
    assert_eq!(pages.count(), 0, "directories of sections are left");
}

#[quorate_testkit::test("build make cc pkg-config")]
fn tarball_works_where_it_is_unpacked() {
    let scratch = Scratch::new("tarball");
    make("dist", &[format!("DIST={}", scratch.path().display())]);
    let archive = files_below(scratch.path())
        .into_iter()
        .find(|name| name.ends_with(".tar.gz"))
        .expect("it was built");
    let directory = scratch.path().join("anywhere");
    fs::create_dir(&directory).expect("it is new");
    output_of(
        Command::new("sha256sum")
            .current_dir(scratch.path())
            .args(["--check", &format!("{archive}.sha256")]),
    );
    output_of(
        Command::new("tar")
            .args(["--strip-components=1", "--directory"])
            .arg(&directory)
            .arg("--file")
            .arg(scratch.path().join(&archive))
            .arg("--extract"),
    );
    notices::assert_are_in(&directory);
    programs_compile_and_run(&directory);
    for file in ["README.md", "docs/README.md", "examples/quorumd/quorumd.c"] {
        assert!(directory.join(file).is_file(), "{file}");
    }
    let command = directory.join("bin/quorate");
    let sections = output_of(Command::new("readelf").arg("--sections").arg(command));
    assert!(!sections.contains(".symtab"), "not stripped: {sections}");
}
