//! The command works however it was installed: outside the checkout, which is hidden, and as an ordinary user.

use std::fs;
use std::path::Path;
use std::process::Command;

use quorate_testkit::command::executable;
use quorate_testkit::compile::make;
use quorate_testkit::{CProgram, Scratch, source_root};

use crate::{files_below, output_of};

/// Runs a script as the user nobody, with the PATH of such a user and the command as `$1`.
fn as_user(quorate: &Path, script: &str) -> String {
    let hide = r#"mount -t tmpfs tmpfs "$0"; mount -t tmpfs -o mode=1777 tmpfs /var/tmp
        exec setpriv --reuid 65534 --regid 65534 --clear-groups env -i PATH=/usr/bin:/bin "$@""#;
    let mut command = Command::new("unshare");
    command
        .args(["--mount", "sh", "-ec", hide])
        .arg(source_root());
    command.args(["sh", "-ec", script, "sh"]).arg(quorate);
    output_of(command.current_dir("/"))
}

/// `run`, `exec` and `env` lead a program with corosync's own libraries to a node.
fn does_its_job(quorate: &Path) {
    let script = r#"
        "$1" run -q --pace idle --timeout 30 -- sh -c 'sleep 1000; corosync-quorumtool -s'
        "$1" serve --detach --name installed-$$ --owner $$
        "$1" exec --name installed-$$ -- corosync-quorumtool -s
        eval "$("$1" env --name installed-$$)"
        /usr/sbin/corosync-quorumtool -s"#;
    let text = as_user(quorate, script);
    assert_eq!(text.matches("Total votes:      3").count(), 3, "{text}");
    has_dropin(quorate);
}

/// The command gives programs libncssdk, and on request the replacements of corosync's libraries.
fn has_dropin(quorate: &Path) {
    let scratch = Scratch::new("command");
    let program = CProgram::new("register").source("crates/test/tests/register.c");
    let copy = scratch.path().join("register");
    fs::copy(program.ours().link("ncssdk").build(), &copy).expect("the program was built");
    let script = format!(r#""$1" run -q -- {}"#, copy.display());
    assert_eq!(as_user(quorate, &script), "members 0x7\n");
    let log = as_user(
        quorate,
        r#""$1" run -q --libraries quorate --log - -- corosync-quorumtool -s"#,
    );
    assert!(log.contains(r#""library":"quorate""#), "{log}");
    assert!(!log.contains(r#""library":"corosync""#), "{log}");
}

#[quorate_testkit::test("cluster build make")]
fn works_when_copied_alone() {
    let scratch = Scratch::new("command");
    let prefix = scratch.path().join("prefix");
    make("install-command", &[format!("PREFIX={}", prefix.display())]);
    let alone = scratch.path().join("quorate");
    fs::rename(prefix.join("bin/quorate"), &alone).expect("it was installed");
    fs::remove_dir_all(prefix).expect("it is ours");
    does_its_job(&alone);
}

#[quorate_testkit::test("cluster build make")]
fn cached_library_is_rewritten_only_if_damaged() {
    let scratch = Scratch::new("command");
    let alone = scratch.path().join("quorate");
    fs::copy(executable(), &alone).expect("the command can be copied");
    as_user(&alone, include_str!("damaged_cache.sh"));
}

#[quorate_testkit::test("cluster build make")]
fn works_from_archive_with_its_libraries() {
    let scratch = Scratch::new("command");
    make("dist", &[format!("DIST={}", scratch.path().display())]);
    let unpack = "mkdir 'a b:c' && tar --strip-components=1 -C 'a b:c' -xf *.tar.gz";
    output_of(
        Command::new("sh")
            .args(["-c", unpack])
            .current_dir(scratch.path()),
    );
    let quorate = scratch.path().join("a b:c/bin/quorate");
    does_its_job(&quorate);
    for (source, library, expected) in [
        ("ncs", "ncssdk", "2 9 9 9 9 9 9 9 9 9\n"),
        ("control", "quorate", "3 1 3 3 3 1\n"),
    ] {
        let program = CProgram::new(source).source(&format!("tests/packaging/programs/{source}.c"));
        let copy = scratch.path().join(source);
        fs::copy(program.ours().link(library).build(), &copy).expect("it was built");
        let script = format!("\"$1\" run -q -- {}", copy.display());
        assert_eq!(as_user(&quorate, &script), expected);
    }
}

#[quorate_testkit::test("cluster build make")]
fn install_command_leaves_corosyncs_libraries() {
    let scratch = Scratch::new("command");
    let variables = [format!("PREFIX={}", scratch.path().display())];
    make("install-command", &variables);
    let files = files_below(scratch.path());
    assert!(
        files.iter().all(|file| file.contains("quorate")),
        "{files:?}"
    );
    assert!(files.contains(&"share/man/man1/quorate.1".to_owned()));
    does_its_job(&scratch.path().join("bin/quorate"));
    make("uninstall", &variables);
    assert_eq!(files_below(scratch.path()), [""; 0]);
}

#[quorate_testkit::test("cluster build make")]
fn runs_program_with_address_sanitizer() {
    let scratch = Scratch::new("command");
    make(
        "install-command",
        &[format!("PREFIX={}", scratch.path().display())],
    );
    let program = CProgram::new("start").source("tests/simulator/commands/all/confinement/start.c");
    let program = program
        .flag("-fsanitize=address")
        .link("votequorum")
        .build();
    let copy = scratch.path().join("start");
    fs::copy(program, &copy).expect("it was built");
    let script = format!(
        r#""$1" run -q --pace idle --timeout 30 -- env -i {} clearenv ''"#,
        copy.display()
    );
    let text = as_user(&scratch.path().join("bin/quorate"), &script);
    assert_eq!(text, "Total votes:      3\n");
}

/// Runs a script that installs the command in `$ROOT` with cargo, and removes what cargo has built on the way.
fn installed_by_cargo(script: &str) {
    let scratch = Scratch::new("cargo");
    let mut command = Command::new("sh");
    command.args(["-ec", &format!("{script}\nrm -r \"$CARGO_TARGET_DIR\"")]);
    command.env("CARGO_TARGET_DIR", scratch.path().join("target"));
    output_of(
        command
            .env("ROOT", scratch.path())
            .current_dir(source_root()),
    );
    does_its_job(&scratch.path().join("bin/quorate"));
}

/// This test compiles the command.
#[quorate_testkit::test("long cluster build make git")]
fn works_from_cargo_install_git() {
    installed_by_cargo(r#"cargo install --locked --root "$ROOT" --git "file://$PWD" quorate-cli"#);
}

/// This test compiles the command.
#[quorate_testkit::test("long cluster build make git")]
fn works_from_cargo_install_path() {
    installed_by_cargo(r#"cargo install --locked --root "$ROOT" --path crates/cli"#);
}

/// `cargo package` builds each crate from its package. The unpacked crates stand in for those of the registry.
/// This test compiles the command.
#[quorate_testkit::test("long cluster build make git")]
fn works_from_packaged_crates() {
    installed_by_cargo(
        r#"cargo package --workspace --exclude 'quorate-testkit*' --exclude quorate-suites --allow-dirty
        mkdir "$ROOT/crates"; cd "$ROOT/crates"
        for crate in "$CARGO_TARGET_DIR"/package/*.crate; do tar -xf "$crate"; done
        for crate in *; do
            echo "patch.crates-io.${crate%-*}.path = '$PWD/$crate'"
        done > "$ROOT/patch.toml"
        cargo install --debug --root "$ROOT" --config "$ROOT/patch.toml" --path quorate-cli-*"#,
    );
}
