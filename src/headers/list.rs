//! Lists the headers that `build.rs` generates, each with its Rust sources.

use cbindgen::Style;

pub(crate) struct Header {
    pub(crate) name: &'static str,
    pub(crate) style: Style,
    pub(crate) guard: &'static str,
    pub(crate) includes: &'static [&'static str],
    /// A file of C code that cannot be generated from Rust: macros, inline functions, and the enums
    /// that Rust receives as integers.
    pub(crate) fragment: &'static str,
    pub(crate) sources: &'static [&'static str],
}

pub(crate) const HEADERS: [Header; 7] = [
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

/// The sources of `quorate.h`, relative to `simulator/runtime/libquorate`.
pub(crate) const LIBQUORATE_SOURCES: [&str; 4] = [
    "src/types.rs",
    "src/start.rs",
    "src/calls.rs",
    "src/query.rs",
];
