//! `THIRD-PARTY-NOTICES` is current, and the Debian packages have it. The tests of the archive, the wheel and the RPM
//! packages check theirs.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use quorate_testkit::{Scratch, source_root};

use crate::{cargo, output_of};

const NOTICES: &str = "THIRD-PARTY-NOTICES";

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// The directory has the project's licenses and the notices, as they are committed.
#[track_caller]
pub(crate) fn assert_are_in(directory: &Path) {
    for name in ["LICENSE-APACHE", "LICENSE-MIT", NOTICES] {
        let is_same = read(&directory.join(name)) == read(&source_root().join(name));
        assert!(is_same, "{}: {name} differs", directory.display());
    }
}

#[quorate_testkit::test]
fn name_shipped_crates_and_no_others() {
    let tree = cargo(
        "tree --edges normal --prefix none --target x86_64-unknown-linux-gnu \
        --package quorate --package libquorate --package quorate-cli --package quorate-preload",
    );
    let name_and_version = |line: &str| {
        let (name, rest) = line.split_once(" v")?;
        let version = rest.split(' ').next()?;
        (!name.contains("quorate")).then(|| format!("{name} {version}"))
    };
    let shipped: BTreeSet<_> = tree.lines().filter_map(name_and_version).collect();
    assert!(shipped.iter().any(|name| name.starts_with("libc ")));

    let notices = read(&source_root().join(NOTICES));
    let crates = notices
        .lines()
        .filter_map(|line| line.strip_prefix("crate: "));
    let named: BTreeSet<_> = crates.filter_map(name_and_version).collect();
    let different = Vec::from_iter(named.symmetric_difference(&shipped));
    assert!(different.is_empty(), "run 'make notices': {different:?}");
    // cargo-about inserts a template if it does not find a crate's own text.
    assert!(
        !notices.contains("<copyright holders>"),
        "a crate's license file was not found: link LICENSE-MIT into a crate of ours, clarify another in packaging/notices/about.toml"
    );
}

/// Runs only the steps of `debian/rules` that concern these files; `deb.sh` installs whole packages.
#[quorate_testkit::test("dh_installdocs make")]
fn debian_packages_have_them_and_mit_text() {
    let scratch = Scratch::new("debian");
    let script = r#"mkdir debian; cp "$0/THIRD-PARTY-NOTICES" .
        for name in changelog control copyright rules; do cp "$0/debian/$name" debian; done
        debian/rules override_dh_installdocs override_dh_compress"#;
    let mut command = Command::new("sh");
    command.args(["-ec", script]).arg(source_root());
    output_of(command.current_dir(scratch.path()).env_remove("MAKEFLAGS"));

    let words =
        |text: &str| Vec::from_iter(text.split_whitespace().filter(|word| *word != ".")).join(" ");
    let mit = read(&source_root().join("LICENSE-MIT"));
    let permission = words(&mit[mit.find("Permission").expect("the license grants it")..]);
    let control = read(&source_root().join("debian/control"));
    let packages = Vec::from_iter(
        control
            .lines()
            .filter_map(|line| line.strip_prefix("Package: ")),
    );
    assert!(packages.contains(&"quorate"), "{packages:?}");
    for package in packages {
        let directory = scratch
            .path()
            .join(format!("debian/{package}/usr/share/doc/{package}"));
        let is_same = read(&directory.join(NOTICES)) == read(&source_root().join(NOTICES));
        assert!(is_same, "{package}: {NOTICES} differs");
        let copyright = read(&directory.join("copyright"));
        assert!(words(&copyright).contains(&permission), "{copyright}");
    }
}
