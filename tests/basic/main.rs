//! What `cargo test` proves of the C libraries and the command. It needs a C compiler, and neither root nor corosync.

mod cdylib;
mod export;
mod functions;
mod ncssdk;
mod subcommands;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::LazyLock;

use quorate_testkit::Suite;
use quorate_testkit::command::{printed, quorate_command};

fn main() -> ExitCode {
    Suite::declared().run()
}

/// The directory into which the command under test has exported its libraries.
fn exported() -> &'static Path {
    static DIRECTORY: LazyLock<PathBuf> = LazyLock::new(|| {
        let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join("exported");
        // cargo-nextest runs each test in a process of its own.
        std::fs::create_dir_all(&directory).expect("the target directory is writable");
        let file = std::fs::File::open(&directory).expect("the directory exists");
        file.lock().expect("a directory can be locked");
        printed(&quorate_command("export", &[&directory]));
        directory
    });
    &DIRECTORY
}
