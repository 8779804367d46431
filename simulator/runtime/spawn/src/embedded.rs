//! The libraries, headers, manual pages and pkg-config templates that are compiled into the command
//! and into `quorate-test`.

use std::io;

/// A hash of the shared libraries, and the file name and the content of each library.
static BUILD: (u64, &[(&str, &[u8])]) = quorate_embed::include_libraries!();

/// Embeds text files of the source tree at compile time, as a slice of `(name, content)`. The path
/// of each file is the prefix, its name and the suffix, joined.
macro_rules! source_files {
    ($prefix:literal, [$($name:literal),+ $(,)?], $suffix:literal) => {
        &[$(($name, include_str!(concat!(env!("QUORATE_SOURCES"), "/", $prefix, $name, $suffix)))),+]
    };
}

/// The path below `include` and the text of each C header.
pub static HEADERS: &[(&str, &str)] = source_files!(
    "include/",
    [
        "corosync/cfg.h",
        "corosync/cmap.h",
        "corosync/corodefs.h",
        "corosync/corotypes.h",
        "corosync/cpg.h",
        "corosync/hdb.h",
        "corosync/quorum.h",
        "corosync/votequorum.h",
        "ncssdk.h",
        "quorate.h"
    ],
    ""
);

/// The name and the template of each file for pkg-config.
pub static PKGCONFIG: &[(&str, &str)] = source_files!(
    "pkgconfig/",
    [
        "corosync.pc",
        "libcfg.pc",
        "libcmap.pc",
        "libcorosync_common.pc",
        "libcpg.pc",
        "libquorum.pc",
        "libvotequorum.pc",
        "ncssdk.pc",
        "quorate.pc"
    ],
    ".in"
);

/// The file name and the text of each manual page.
pub static MANUAL: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/manual.rs"));

/// The name of the file in which `quorate export` lists what it has written. It lies beside the
/// exported libraries.
pub const EXPORT_LIST: &str = "quorate-export.txt";

/// Returns the file name and the content of each embedded shared library.
pub fn libraries() -> &'static [(&'static str, &'static [u8])] {
    BUILD.1
}

/// Returns a warning if the embedded libraries lack full optimization. The guard of `quorate-ffi`,
/// which wraps each call from C, needs optimization to survive a thread that is cancelled or exits
/// during a call.
pub fn optimization_warning() -> Option<&'static str> {
    match env!("QUORATE_OPT_LEVEL") {
        "2" | "3" => None,
        _ => Some(
            "Quorate's C libraries were compiled without full optimization, so a thread that is cancelled or exits during \
             a call can abort its program; build with opt-level = 2, for example under [profile.dev.package.\"*\"] in Cargo.toml",
        ),
    }
}

/// Returns a hash of the embedded libraries, which keeps the cached files of different builds
/// apart.
pub(crate) fn hash() -> u64 {
    BUILD.0
}

/// Returns the content of the embedded library with this SONAME.
pub(crate) fn library(soname: &str) -> io::Result<&'static [u8]> {
    let found = libraries()
        .iter()
        .find(|(file, _)| file.starts_with(soname));
    let (_, bytes) =
        found.ok_or_else(|| io::Error::other(format!("this build contains no {soname}")))?;
    Ok(bytes)
}
