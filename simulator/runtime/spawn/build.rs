//! Passes on what the build script of the crate `quorate` reports, and lists the manual pages, for
//! `src/embedded.rs`.

use std::path::Path;
use std::{env, fs, io};

fn main() -> io::Result<()> {
    let reported = |key| {
        env::var(format!("DEP_QUORATE_CLIENTS_{key}")).expect("the crate quorate sets the key")
    };
    for key in ["SOURCES", "OPT_LEVEL"] {
        println!("cargo::rustc-env=QUORATE_{key}={}", reported(key));
    }

    let directory = Path::new(&reported("SOURCES")).join("man");
    println!("cargo::rerun-if-changed={}", directory.display());
    let mut pages = Vec::new();
    for file in fs::read_dir(directory)? {
        let file = file?;
        let path = file.path();
        // An editor may have left other files.
        if path.extension().is_some_and(|section| section.len() == 1) && path.is_file() {
            pages.push(format!("({:?}, include_str!({path:?}))", file.file_name()));
        }
    }
    pages.sort();
    let output = env::var_os("OUT_DIR").expect("cargo sets the variable");
    fs::write(
        Path::new(&output).join("manual.rs"),
        format!("&[{}]", pages.join(",")),
    )
}
