//! `make deb` in a tree that has built packages before. `deb/check.sh` tests the packages themselves.

use std::fs;
use std::process::Command;

use quorate_testkit::{Scratch, source_root};

use crate::output_of;

/// Builds one file, because the real rules take minutes.
const RULES: &str = "#!/usr/bin/make -f
%: ; dh $@
override_dh_auto_build: ; cp source built
override_dh_builddeb: ; dh_builddeb --destdir=$(PACKAGE_DIR)
";

#[quorate_testkit::test("dh_builddeb make root")]
fn second_build_packs_changed_sources() {
    let script = r#"mkdir debian; cp "$0/debian/changelog" debian
        sed '/^$/q' "$0/debian/control" > debian/control
        printf 'Package: quorate\nArchitecture: all\nDescription: one file\n' >> debian/control
        echo 'built opt' > debian/install
        printf %s "$1" > debian/rules; chmod +x debian/rules
        for version in old new; do
            echo $version > source
            make -f "$0/packaging/packages.mk" deb
            dpkg-deb --fsys-tarfile build/deb/*.deb | tar -xO ./opt/built >> packed
        done"#;
    let scratch = Scratch::new("deb-rebuild");
    let mut command = Command::new("sh");
    command.args(["-ec", script]).arg(source_root()).arg(RULES);
    output_of(command.current_dir(scratch.path()).env_remove("MAKEFLAGS"));
    let packed = fs::read_to_string(scratch.path().join("packed")).unwrap();
    assert_eq!(packed, "old\nnew\n");
}
