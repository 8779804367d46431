//! The Python package and `quorate-test` are complete, and work outside the checkout however they were installed.

use std::fs;
use std::path::Path;
use std::process::Command;

use quorate_scenario::Operation;
use quorate_testkit::command::executable;
use quorate_testkit::{Scratch, source_root};

use crate::{notices, output_of};

const GUIDE: &str = "docs/callbacks.md";
/// `make deps` installs it.
const OLDEST_PYTEST: &str = "build/pytest-6.2.5";

/// Creates an empty virtual environment, and defines `pip` for it.
const NEW_VENV: &str = r#"tools=$SOURCE/build/venv
    "$tools/bin/python" -m venv --without-pip venv
    pip() { "$tools/bin/pip" --python venv/bin/python --quiet --disable-pip-version-check "$@"; }"#;
const INSTALL_BUILT: &str = r#"venv/bin/python "$SOURCE/tests/packaging/wheel.py" "$BUILT" .; pip install --no-index ./*.whl"#;

const NEEDS: &str = "cc corosync-quorumtool pkg-config corosync/votequorum.h build/venv/bin/pytest";

fn read(file: &str) -> String {
    fs::read_to_string(source_root().join(file)).expect("the file is committed")
}

/// The first block of code in this language.
fn example(page: &str, language: &str) -> String {
    let text = read(page);
    let (_, rest) = text
        .split_once(&format!("```{language}\n"))
        .expect("the page has an example");
    rest.split_once("```")
        .expect("the example ends")
        .0
        .to_owned()
}

#[quorate_testkit::test]
fn every_operation_is_a_method() {
    let error = serde_json::from_str::<Operation>(r#"{"?": 1}"#).expect_err("an unknown operation");
    let error = error.to_string();
    let keys: Vec<_> = error.split('`').skip(3).step_by(2).collect();
    assert!(keys.contains(&"partition"), "{error}");
    let methods = keys.into_iter().flat_map(|key| match key {
        // An old spelling.
        "ring_number" => vec![],
        "qdevice" => vec![
            "qdevice_vote",
            "qdevice_master_wins",
            "qdevice_stop",
            "qdevice_unregister",
        ],
        key => vec![key],
    });
    for method in methods {
        for (file, keyword) in [
            ("python/quorate/_operations.py", "def"),
            ("crates/test/src/operations.rs", "pub fn"),
        ] {
            assert!(
                read(file).contains(&format!("{keyword} {method}(")),
                "{file} lacks {method}"
            );
        }
    }
}

#[quorate_testkit::test]
fn rust_example_of_guide_is_a_test() {
    assert!(read("crates/test/tests/guide.rs").ends_with(&example(GUIDE, "rust")));
}

fn shell(script: &str, directory: &Path) -> String {
    let mut command = Command::new("sh");
    command.args(["-ec", script]).current_dir(directory);
    command
        .env("SOURCE", source_root())
        .env("BUILT", executable());
    command.env("CARGO_TARGET_DIR", directory.join("target"));
    output_of(
        command
            .env_remove("QUORATE_COMMAND")
            .env_remove("PYTHONPATH"),
    )
}

/// Runs a script that installs the package in a new virtual environment, then the package's tests and the pages' examples.
fn passes_pytest(install: &str) {
    let scratch = Scratch::new("python");
    for (name, page) in [
        ("test_guide.py", GUIDE),
        ("test_readme.py", "python/README.md"),
    ] {
        fs::write(scratch.path().join(name), example(page, "python"))
            .expect("a file can be written");
    }
    // pytest is that of `make deps`, so that the test needs no network.
    let script = format!(
        r#"{NEW_VENV}
        {install}
        echo "$tools"/lib/*/site-packages > "$(echo venv/lib/*/site-packages)/tools.pth"
        cp -r venv/lib/*/site-packages/quorate-*.dist-info/licenses .
        cp "$SOURCE"/python/tests/*.py .
        cc "$SOURCE/examples/quorumd/quorumd.c" -lvotequorum -lcorosync_common -o quorumd
        venv/bin/quorate run -q --libraries quorate -- corosync-quorumtool -s
        venv/bin/quorate export sdk
        PKG_CONFIG_PATH=$PWD/sdk/lib/pkgconfig "$SOURCE/packaging/smoke-test.sh" venv/bin/quorate
        QUORUMD=$PWD/quorumd timeout 600 venv/bin/python -m pytest -n2 --basetemp=tmp ./test_*.py"#
    );
    let output = shell(&script, scratch.path());
    assert!(
        output.contains("Total votes:      3") && output.contains(" passed"),
        "{output}"
    );
    notices::assert_are_in(&scratch.path().join("licenses"));
}

#[quorate_testkit::test(NEEDS)]
fn wheel_of_built_command_passes_pytest() {
    passes_pytest(INSTALL_BUILT);
}

/// pytest loads the plugin in every run, also for tests that know nothing of it.
#[quorate_testkit::test(NEEDS, "build/pytest-6.2.5")]
fn plugin_works_with_pytest_6() {
    const TESTS: &str = "def test_unrelated(): pass
def test_quorate(cluster): assert cluster.node(1).is_quorate()
def test_failing(make_cluster): assert not make_cluster(2).node(1).is_quorate()
";
    let scratch = Scratch::new("pytest");
    fs::write(scratch.path().join("test_old.py"), TESTS).expect("a file can be written");
    // Its rewriting of assertions does not work with every later Python.
    let script = format!(
        r#"{NEW_VENV}
        {INSTALL_BUILT}
        PYTHONPATH=$SOURCE/{OLDEST_PYTEST} timeout 600 venv/bin/python -m pytest --assert=plain --quorate-seed=7 || true"#
    );
    let output = shell(&script, scratch.path());
    for expected in [
        "pytest-6.",
        "1 failed, 2 passed",
        "quorate (repeat with --quorate-seed=7)",
    ] {
        assert!(output.contains(expected), "no {expected:?} in {output}");
    }
}

/// This test compiles the simulation.
#[quorate_testkit::test(NEEDS, "long git")]
fn wheel_of_maturin_passes_pytest() {
    passes_pytest(r#"make -C "$SOURCE" wheel DIST="$PWD"; pip install --no-index ./*.whl"#);
}

/// This test compiles the simulation.
#[quorate_testkit::test(NEEDS, "long git")]
fn pip_from_git_passes_pytest() {
    passes_pytest(r#"pip install "git+file://$SOURCE""#);
}

/// This test compiles the simulation.
#[quorate_testkit::test(NEEDS, "long git")]
fn crate_from_git_passes_guide() {
    let scratch = Scratch::new("crate");
    let script = r#"cargo init --quiet --lib --vcs none --name outside
        for crate in test ffi; do cargo add --dev quorate-$crate --git "file://$SOURCE"; done
        mkdir tests; for file in guide.rs libraries.rs register.c; do cp "$SOURCE/crates/test/tests/$file" tests; done
        cargo test"#;
    let output = shell(script, scratch.path());
    assert!(output.contains("minority_loses_quorum ... ok"), "{output}");
    assert!(output.contains("without full optimization"), "{output}");
}
