//! The committed headers are what cbindgen makes of the sources. With `QUORATE_WRITE_HEADERS=1` (`make headers`) they are
//! written instead.
//!
//! This is a test and not a build script, because compiling cbindgen would be a quarter of every user's build.

use std::fs;
use std::path::Path;

use cbindgen::{Config, Style};
use quorate_testkit::source_root;

struct Header {
    name: &'static str,
    style: Style,
    guard: &'static str,
    includes: &'static [&'static str],
    /// What C has and Rust does not: macros, inline functions, enums that come in from C.
    fragment: &'static str,
    sources: &'static [&'static str],
}

const HEADERS: [Header; 7] = [
    Header {
        name: "corosync/corotypes.h",
        style: Style::Tag,
        guard: "COROTYPES_H_DEFINED",
        includes: &["stdint.h", "errno.h", "time.h", "sys/time.h"],
        fragment: "src/headers/corotypes.h",
        sources: &["crates/proto/src/corotypes.rs", "src/corotypes.rs"],
    },
    Header {
        name: "corosync/votequorum.h",
        style: Style::Tag,
        guard: "COROSYNC_VOTEQUORUM_H_DEFINED",
        includes: &["corosync/corotypes.h"],
        fragment: "src/headers/votequorum.h",
        sources: &[
            "crates/proto/src/votequorum/info_flags.rs",
            "src/votequorum/types.rs",
            "src/votequorum/calls.rs",
            "src/votequorum/qdevice.rs",
        ],
    },
    Header {
        name: "corosync/quorum.h",
        style: Style::Tag,
        guard: "COROSYNC_QUORUM_H_DEFINED",
        includes: &["corosync/corotypes.h"],
        fragment: "src/headers/quorum.h",
        sources: &["src/quorum/types.rs", "src/quorum/calls.rs"],
    },
    Header {
        name: "corosync/cmap.h",
        style: Style::Tag,
        guard: "COROSYNC_CMAP_H_DEFINED",
        includes: &["corosync/corotypes.h", "corosync/hdb.h"],
        fragment: "src/headers/cmap.h",
        sources: &[
            "src/cmap/types.rs",
            "src/cmap/calls.rs",
            "src/cmap/numbers.rs",
            "src/cmap/trackers.rs",
        ],
    },
    Header {
        name: "corosync/cfg.h",
        style: Style::Tag,
        guard: "COROSYNC_CFG_H_DEFINED",
        includes: &["netinet/in.h", "corosync/corotypes.h"],
        fragment: "src/headers/cfg.h",
        sources: &["src/cfg/types.rs", "src/cfg/calls.rs"],
    },
    Header {
        name: "corosync/cpg.h",
        style: Style::Tag,
        guard: "COROSYNC_CPG_H_DEFINED",
        includes: &[
            "netinet/in.h",
            "sys/socket.h",
            "sys/uio.h",
            "corosync/corotypes.h",
        ],
        fragment: "src/headers/cpg.h",
        sources: &[
            "src/cpg/types.rs",
            "src/cpg/calls.rs",
            "src/cpg/multicast.rs",
            "src/cpg/iterations.rs",
        ],
    },
    Header {
        name: "ncssdk.h",
        style: Style::Both,
        guard: "NCSSDK_H_DEFINED",
        includes: &["stdint.h"],
        fragment: "src/headers/ncssdk.h",
        sources: &[
            "src/ncssdk/types.rs",
            "src/ncssdk/codes.rs",
            "src/ncssdk/calls.rs",
            "src/ncssdk/dispatch.rs",
        ],
    },
];

#[test]
fn committed_headers_equal_generated() {
    let root = source_root();
    for header in HEADERS {
        let mut config = config_in(&root);
        config.style = header.style;
        config.include_guard = Some(header.guard.to_owned());
        config.sys_includes = header.includes.iter().map(ToString::to_string).collect();
        config.after_includes =
            Some(fs::read_to_string(root.join(header.fragment)).expect(header.fragment));
        // C90 does not know the comments that cbindgen writes.
        let to_c90 = |line: &str| match line.split_once(" // ") {
            Some((code, comment)) => format!("{} /* {comment} */\n", code.trim_end()),
            None => format!("{line}\n"),
        };
        let text = generate(config, &root, header.sources);
        assert_is_committed(header.name, &String::from_iter(text.lines().map(to_c90)));
    }
}

#[test]
fn committed_header_of_libquorate_equals_generated() {
    let root = source_root().join("crates/libquorate");
    let sources = [
        "src/types.rs",
        "src/start.rs",
        "src/calls.rs",
        "src/query.rs",
    ];
    assert_is_committed("quorate.h", &generate(config_in(&root), &root, &sources));
}

fn config_in(directory: &Path) -> Config {
    Config::from_file(directory.join("cbindgen.toml")).expect("cbindgen.toml is valid")
}

fn generate(config: Config, root: &Path, sources: &[&str]) -> String {
    let mut builder = cbindgen::Builder::new().with_config(config);
    for source in sources {
        builder = builder.with_src(root.join(source));
    }
    let mut text = Vec::new();
    builder
        .generate()
        .expect("cbindgen understands the sources")
        .write(&mut text);
    let text = String::from_utf8(text).expect("cbindgen writes UTF-8");
    // cbindgen leaves an empty first line, and blanks at line ends.
    text.trim_start()
        .lines()
        .map(|line| line.trim_end().to_owned() + "\n")
        .collect()
}

fn assert_is_committed(name: &str, generated: &str) {
    let path = source_root().join("include").join(name);
    if fs::read_to_string(&path).unwrap_or_default() != generated {
        let may_write = std::env::var_os("QUORATE_WRITE_HEADERS").is_some();
        assert!(may_write, "include/{name} is stale: run 'make headers'");
        fs::write(&path, generated).expect("the header is writable");
    }
}
