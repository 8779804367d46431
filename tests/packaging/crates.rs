//! The package of the crate `quorate` is complete. `command/works_from_packaged_crates` builds all packages, in the
//! long form.

use std::path::Path;

use crate::cargo;

#[quorate_testkit::test]
fn package_has_inputs_of_build_script() {
    let packaged = cargo("package --list --allow-dirty --package quorate");
    for input in [
        "build.rs",
        "abi",
        "include",
        "pkgconfig",
        "LICENSE-APACHE",
        "LICENSE-MIT",
    ] {
        let mut files = packaged.lines().map(Path::new);
        assert!(
            files.any(|file| file.starts_with(input)),
            "the package lacks {input}"
        );
    }
}
