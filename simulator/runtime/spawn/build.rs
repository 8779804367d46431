//! Passes on what the build script of the crate `quorate` reports, for `src/carried.rs`.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    for key in ["SOURCES", "OPT_LEVEL"] {
        let value = std::env::var(format!("DEP_QUORATE_CLIENTS_{key}"));
        let value = value.expect("the crate quorate sets the key");
        println!("cargo::rustc-env=QUORATE_{key}={value}");
    }
}
