//! The shipped C libraries contain the known packages and no others.

use std::collections::BTreeSet;
use std::env;
use std::process::Command;

use quorate_testkit::source_root;

/// A library's package, its features, and its dependencies outside this workspace, macros included.
const LIBRARIES: [(&str, &str, &[&str]); 3] = [
    // libvotequorum, libcorosync_common, libncssdk
    (
        "quorate",
        "c-library",
        &[
            "libc",
            "once_cell",
            "proc-macro2",
            "quote",
            "syn",
            "thiserror",
            "thiserror-impl",
            "unicode-ident",
            "zerocopy",
            "zerocopy-derive",
        ],
    ),
    // libquorate, which only tests link. It writes operations as scenarios do.
    (
        "libquorate",
        "",
        &[
            "bitflags",
            "cfg-if",
            "core_detect",
            "encoding_rs",
            "encoding_rs_io",
            "fnv",
            "humantime",
            "itoa",
            "libc",
            "linux-raw-sys",
            "memchr",
            "multiversion_no_op",
            "nix",
            "once_cell",
            "proc-macro2",
            "quote",
            "rustix",
            "scopeguard",
            "serde",
            "serde_core",
            "serde_derive",
            "serde_json",
            "serde_spanned",
            "shlex",
            "simdutf8",
            "strsim",
            "syn",
            "thiserror",
            "thiserror-impl",
            "toml",
            "toml_datetime",
            "toml_parser",
            "toml_writer",
            "unicode-ident",
            "which",
            "winnow",
            "zerocopy",
            "zerocopy-derive",
            "zmij",
        ],
    ),
    // libquorate_preload
    (
        "quorate-preload",
        "",
        &[
            "libc",
            "memchr",
            "proc-macro2",
            "quote",
            "syn",
            "unicode-ident",
            "zerocopy",
            "zerocopy-derive",
        ],
    ),
];

/// A single path to a panic would add more than 300 KB, and these functions have no guard.
#[quorate_testkit::test("build")]
fn common_library_has_no_panic_handling() {
    let file = source_root().join("build/lib/libcorosync_common.so.4");
    let size = file.metadata().expect("the library is built").len();
    assert!(size < 50_000, "{size} bytes");
}

#[quorate_testkit::test]
fn control_clients_do_not_link_simulator() {
    for (package, has_simulator) in [
        ("libquorate", false),
        ("quorate-spawn", false),
        ("quorate-control", true),
    ] {
        let found = packages_of(package, "").contains("quorate-cluster");
        assert_eq!(found, has_simulator, "{package}");
    }
}

#[quorate_testkit::test]
fn libraries_contain_only_known_packages() {
    for (package, features, known) in LIBRARIES {
        let mut found = packages_of(package, features);
        found.retain(|name| !name.contains("quorate"));
        assert_eq!(Vec::from_iter(found), known, "{package}");
    }
}

/// `cargo tree` selects the features of a build of that package alone.
fn packages_of(package: &str, features: &str) -> BTreeSet<String> {
    let cargo = env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let output = Command::new(cargo)
        .args(["tree", "--offline", "--locked", "--edges", "normal"])
        .args(["--target", "x86_64-unknown-linux-gnu", "--prefix", "none"])
        .args(["--package", package, "--features", features])
        .current_dir(source_root())
        .output()
        .expect("cargo starts");
    assert!(output.status.success(), "{output:?}");
    let tree = String::from_utf8(output.stdout).expect("names are text");
    let names = tree.lines().filter_map(|line| line.split(' ').next());
    names.map(str::to_owned).collect()
}
