//! README's program and its `LD_PRELOAD` line work from every documented installation.

use quorate_testkit::{Requirements, Shell, Suite, source_root};

const README: &str = include_str!("../../../README.md");

/// The functions of `installations.sh`, and what each requires.
const INSTALLATIONS: [(&str, &str); 8] = [
    ("copied_command", ""),
    ("installed_command", ""),
    ("wheel", "build/venv/bin/pip"),
    ("build_tree", ""),
    ("archive", ""),
    ("from_source", ""),
    // This rebuilds in the source tree, so it has a part of `make check-long` to itself.
    ("debian_packages", "long dh dpkg"),
    ("rpm_packages", "rpmbuild rpm2cpio cpio"),
];

#[quorate_testkit::test_table]
fn installations(suite: &mut Suite) {
    for (name, needs) in INSTALLATIONS {
        let needs = Requirements::of("root build make cc pkg-config unshare").and(needs);
        suite.test_with(&format!("program_passes/{name}"), &needs, move || {
            passes(name)
        });
    }
}

fn block(start: &str) -> &'static str {
    let block = README.split("```").find(|block| block.starts_with(start));
    let block = block.unwrap_or_else(|| panic!("README.md has no block {start:?}"));
    block.split_once('\n').expect("a block has lines").1
}

fn passes(installation: &str) {
    let shell = Shell::open_to_all("readme");
    shell.write("watch.c", block("c\n"));
    shell.write("failover.toml", block("toml\n"));
    let compile = block("sh\nexport")
        .lines()
        .last()
        .expect("the block compiles");
    shell.write(
        "readme.sh",
        format!("{compile}\n{}", block("sh\nLD_PRELOAD")),
    );
    let script = source_root().join("tests/packaging/readme/installations.sh");
    shell.expect(
        &format!("{script:?} {installation} readme.sh"),
        0,
        &[block("text\n")],
    );
}
