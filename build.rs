//! Sets the linker options of the `cdylib`, and tells `quorate-spawn`, which carries the libraries, how they are built.
//!
//! cbindgen generates the headers in `include/` when you run `make headers`: see `tests/dropin/headers.rs`.

fn main() {
    // The libraries have to be linked again when a version script changes.
    println!("cargo::rerun-if-changed=abi");
    // nodelete: the threads of libncssdk may still run after dlclose(). crates/ffi explains -init.
    println!(
        "cargo::rustc-link-arg-cdylib=-Wl,-z,nodelete,-Bsymbolic-functions,-init,quorate_library_loaded"
    );
    for (key, variable) in [
        ("opt_level", "OPT_LEVEL"),
        ("sources", "CARGO_MANIFEST_DIR"),
    ] {
        let value = std::env::var(variable).expect("cargo sets the variable");
        println!("cargo::metadata={key}={value}");
    }
}
