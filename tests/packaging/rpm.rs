//! The RPM packages for Fedora, RHEL and SLES.

use std::fs;
use std::path::Path;
use std::process::Command;

use quorate_testkit::compile::make;
use quorate_testkit::{Library, Scratch, source_root};

use crate::{files_below, notices, output_of};

/// Everything except licenses, manual pages and links to debug information.
const FILES: [(&str, &[&str]); 5] = [
    (
        "ncssdk",
        &[
            "/usr/bin/ncs_lock",
            "/usr/lib64/libncssdk.so.1",
            "/usr/lib64/libncssdk.so.1.0.0",
            "/usr/share/ncssdk",
            "/usr/share/ncssdk/ncs-alert.sh",
        ],
    ),
    (
        "ncssdk-devel",
        &[
            "/usr/include/ncssdk.h",
            "/usr/lib64/libncssdk.a",
            "/usr/lib64/libncssdk.so",
            "/usr/lib64/pkgconfig/ncssdk.pc",
        ],
    ),
    (
        "quorate",
        &[
            "/usr/bin/quorate",
            "/usr/include/quorate.h",
            "/usr/lib/quorate",
            "/usr/lib/quorate/libquorate_preload.so",
            "/usr/lib64/libquorate.so",
            "/usr/lib64/libquorate.so.0",
            "/usr/lib64/libquorate.so.0.1.0",
            "/usr/lib64/pkgconfig/quorate.pc",
            "/usr/share/bash-completion/completions/quorate",
            "/usr/share/fish/vendor_completions.d/quorate.fish",
            "/usr/share/zsh/site-functions/_quorate",
        ],
    ),
    (
        "quorate-corosynclib",
        &[
            "/etc/ld.so.conf.d/00-quorate-x86_64.conf",
            "/usr/lib64/quorate",
            "/usr/lib64/quorate/libcfg.so.7",
            "/usr/lib64/quorate/libcfg.so.7.3.0",
            "/usr/lib64/quorate/libcmap.so.4",
            "/usr/lib64/quorate/libcmap.so.4.1.0",
            "/usr/lib64/quorate/libcorosync_common.so.4",
            "/usr/lib64/quorate/libcorosync_common.so.4.0.0",
            "/usr/lib64/quorate/libcpg.so.4",
            "/usr/lib64/quorate/libcpg.so.4.1.0",
            "/usr/lib64/quorate/libquorum.so.5",
            "/usr/lib64/quorate/libquorum.so.5.1.0",
            "/usr/lib64/quorate/libvotequorum.so.8",
            "/usr/lib64/quorate/libvotequorum.so.8.1.0",
        ],
    ),
    (
        "quorate-corosynclib-devel",
        &[
            "/usr/include/quorate",
            "/usr/include/quorate/corosync",
            "/usr/include/quorate/corosync/cfg.h",
            "/usr/include/quorate/corosync/cmap.h",
            "/usr/include/quorate/corosync/corodefs.h",
            "/usr/include/quorate/corosync/corotypes.h",
            "/usr/include/quorate/corosync/cpg.h",
            "/usr/include/quorate/corosync/hdb.h",
            "/usr/include/quorate/corosync/quorum.h",
            "/usr/include/quorate/corosync/votequorum.h",
            "/usr/lib64/quorate/libcfg.a",
            "/usr/lib64/quorate/libcfg.so",
            "/usr/lib64/quorate/libcmap.a",
            "/usr/lib64/quorate/libcmap.so",
            "/usr/lib64/quorate/libcorosync_common.a",
            "/usr/lib64/quorate/libcorosync_common.so",
            "/usr/lib64/quorate/libcpg.a",
            "/usr/lib64/quorate/libcpg.so",
            "/usr/lib64/quorate/libquorum.a",
            "/usr/lib64/quorate/libquorum.so",
            "/usr/lib64/quorate/libvotequorum.a",
            "/usr/lib64/quorate/libvotequorum.so",
            "/usr/lib64/quorate/pkgconfig",
            "/usr/lib64/quorate/pkgconfig/corosync.pc",
            "/usr/lib64/quorate/pkgconfig/libcfg.pc",
            "/usr/lib64/quorate/pkgconfig/libcmap.pc",
            "/usr/lib64/quorate/pkgconfig/libcorosync_common.pc",
            "/usr/lib64/quorate/pkgconfig/libcpg.pc",
            "/usr/lib64/quorate/pkgconfig/libquorum.pc",
            "/usr/lib64/quorate/pkgconfig/libvotequorum.pc",
        ],
    ),
];

/// The `.rpm` file of a package.
fn package(directory: &Path, name: &str) -> std::path::PathBuf {
    let files = files_below(directory);
    let is_package = |file: &&String| {
        let base = file.rsplit('/').next().unwrap_or_default();
        base.strip_prefix(name)
            .and_then(|rest| rest.strip_prefix('-'))
            .is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
    };
    let file = files.iter().find(is_package);
    directory.join(file.unwrap_or_else(|| panic!("{name} is not among {files:?}")))
}

fn query(package: &Path, what: &str) -> Vec<String> {
    let output = output_of(Command::new("rpm").args(["-qp", what]).arg(package));
    output.lines().map(str::to_owned).collect()
}

#[quorate_testkit::test(
    "build rpmbuild rpm2cpio cpio pkg-config /sbin/ldconfig corosync/votequorum.h"
)]
fn packages_replace_corosynclib_without_its_files() {
    let scratch = Scratch::new("rpm");
    let packages = scratch.path().join("packages");
    make("rpm", &[format!("RPM={}", packages.display())]);
    for (name, expected) in FILES {
        let mut files = query(&package(&packages, name), "--list");
        files.retain(|file| {
            ![
                "/usr/lib/.build-id",
                "/usr/share/licenses",
                "/usr/share/man",
            ]
            .iter()
            .any(|prefix| file.starts_with(prefix))
        });
        assert_eq!(files, expected, "{name}");
    }

    let replacement = package(&packages, "quorate-corosynclib");
    let development = package(&packages, "quorate-corosynclib-devel");
    // A package manager never takes these for the originals, and installs them without the originals.
    let of_corosync = |package: &Path, what: &str| {
        let mut names = query(package, what);
        let prefixes = [
            "libcfg",
            "libcmap",
            "libcorosync",
            "libcpg",
            "libquorum",
            "libvotequorum",
            "corosync",
            "pkgconfig(",
        ];
        names.retain(|name| prefixes.iter().any(|prefix| name.starts_with(prefix)));
        names
    };
    assert_eq!(
        of_corosync(&replacement, "--provides"),
        ["libvotequorum.so.8(COROSYNC_VOTEQUORUM_1.1)(64bit)"]
    );
    assert_eq!(of_corosync(&development, "--provides"), [""; 0]);
    for package in [&replacement, &development] {
        assert_eq!(of_corosync(package, "--requires"), [""; 0]);
    }

    // The dynamic linker prefers the replacement to the original in /usr/lib64.
    let root = scratch.path().join("root");
    let originals = root.join("usr/lib64");
    fs::create_dir_all(&originals).expect("the directory is new");
    let installed = Library::Original.find().expect("checked before");
    fs::copy(
        installed.join("libvotequorum.so.8"),
        originals.join("libvotequorum.so.8"),
    )
    .expect("it can be copied");
    let others = ["quorate", "ncssdk", "ncssdk-devel"].map(|name| package(&packages, name));
    for package in [&replacement, &development].into_iter().chain(&others) {
        output_of(
            Command::new("sh")
                .args(["-c", "rpm2cpio \"$0\" | cpio --quiet -idm"])
                .arg(package)
                .current_dir(&root),
        );
    }
    // The other two packages require one of these.
    for name in ["quorate", "quorate-corosynclib", "ncssdk"] {
        let files = query(&package(&packages, name), "--licensefiles");
        let directory = Path::new(&files[0][1..]).parent();
        notices::assert_are_in(&root.join(directory.expect("a file has a directory")));
    }
    let configuration = "include ld.so.conf.d/*.conf\n/usr/lib64\n";
    fs::write(root.join("etc/ld.so.conf"), configuration).expect("it can be written");
    let ldconfig = |option: &str| {
        output_of(
            Command::new("/sbin/ldconfig")
                .arg("-r")
                .arg(&root)
                .arg(option),
        )
    };
    ldconfig("-X");
    let cache = ldconfig("-p");
    let first = cache
        .lines()
        .find(|line| line.contains("libvotequorum.so.8"));
    assert!(
        first.is_some_and(|line| line.ends_with("=> /usr/lib64/quorate/libvotequorum.so.8")),
        "{cache}"
    );

    // The pkg-config files name the directories that the package has.
    let flags = output_of(
        Command::new("pkg-config")
            .env(
                "PKG_CONFIG_LIBDIR",
                root.join("usr/lib64/quorate/pkgconfig"),
            )
            .env("PKG_CONFIG_SYSROOT_DIR", &root)
            .args(["--cflags", "--libs", "corosync", "libcpg"]),
    );
    runs_programs(&root);
    let root = root.display();
    assert_eq!(
        flags.trim(),
        format!("-I{root}/usr/include/quorate -L{root}/usr/lib64/quorate -lcpg")
    );
}

/// C programs compile and run with the packages that are unpacked in `root`.
fn runs_programs(root: &Path) {
    let lib = root.join("usr/lib64");
    let lib = lib.display();
    output_of(
        Command::new(source_root().join("packaging/smoke-test.sh"))
            .arg(root.join("usr/bin/quorate"))
            .env("PKG_CONFIG_SYSROOT_DIR", root)
            .env(
                "PKG_CONFIG_LIBDIR",
                format!("{lib}/quorate/pkgconfig:{lib}/pkgconfig"),
            )
            .env("LD_LIBRARY_PATH", format!("{lib}/quorate:{lib}")),
    );
}
