//! The three ways in which a C test program can reach corosync.

use std::env;
use std::path::PathBuf;
use std::process::Command;
use std::sync::LazyLock;

use quorate_testkit::compile::output_directory;
use quorate_testkit::{Library, Load, source_root};

/// The library of `rust_api/adapter`. `cargo test --test dropin` does not build examples.
static ADAPTER: LazyLock<PathBuf> = LazyLock::new(|| {
    let profile = output_directory()
        .parent()
        .expect("target/debug")
        .to_owned();
    let built = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
        .args([
            "build",
            "--locked",
            "--offline",
            "--workspace",
            "--example",
            "rust_api",
        ])
        .current_dir(source_root())
        .output()
        .expect("cargo runs");
    assert!(
        built.status.success(),
        "{}",
        String::from_utf8_lossy(&built.stderr)
    );
    profile.join("examples/librust_api.so")
});

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Api {
    /// Corosync's libraries.
    Original,
    /// Our C libraries.
    C,
    /// `quorate-client`, behind an adapter.
    Rust,
}

impl Api {
    pub(super) const ALL: [Self; 3] = [Self::Original, Self::C, Self::Rust];

    pub(super) fn apply(self, command: &mut Command) {
        self.library().apply(command, Load::Path);
        if self == Self::Rust {
            command.env("LD_PRELOAD", &*ADAPTER);
        }
    }

    /// Checks the line by which a program names its library.
    pub(super) fn check_first_line(self, line: &str) {
        match self {
            Self::Rust => assert_eq!(line, format!("library: {}", ADAPTER.display())),
            _ => assert_eq!(self.library().check_first_line(line), ""),
        }
    }

    fn library(self) -> Library {
        match self {
            Self::C => Library::Ours,
            Self::Original | Self::Rust => Library::Original,
        }
    }
}
