//! The commands of README.md, and `make demo`, print what they are shown to print.

use std::fs;
use std::os::unix::fs::symlink;

use quorate_testkit::command::executable;
use quorate_testkit::{Shell, source_root};

use crate::commands::run::libraries::without_corosync;

#[quorate_testkit::test("cc patch")]
fn demo_prints_expected_output() {
    let shell = Shell::new("demo");
    let build = shell.path("demo").display().to_string();
    let script = format!(
        "QUORATE=$0 BUILD={build} CC=cc '{}/examples/demo.sh'",
        source_root().display()
    );
    let output = shell.expect(&script, 0, &[]).replace(&build, "build/demo");
    assert_eq!(output, include_str!("demo.txt"));
}

/// Runs the blocks of README.md as printed, in a directory with the layout of a built source tree.
/// Its first two commands have tests of their own: the demo's is above, and CI runs `cargo test`.
#[quorate_testkit::test("user-namespaces dropin cc corosync/votequorum.h")]
fn readme_commands_print_what_it_shows() {
    let text = fs::read_to_string(source_root().join("README.md")).expect("README.md is text");
    let blocks = |language: &str| {
        let blocks = text.split("```").skip(1).step_by(2);
        Vec::from_iter(blocks.filter_map(|block| block.strip_prefix(language)))
    };
    let [link, pkg_config, preload] = blocks("sh\n")[..] else {
        panic!("README.md has other blocks");
    };
    let shell = Shell::new("readme");
    fs::create_dir_all(shell.path("target/debug")).expect("the directory is writable");
    symlink(executable(), shell.path("target/debug/quorate")).expect("the directory is writable");
    shell.write("watch.c", blocks("c\n").concat());
    shell.write("failover.toml", blocks("toml\n").concat());

    // Both builds of the program go through the test.
    let script = format!("exec 2>&1; cargo() {{ :; }}\n{link}{pkg_config}{preload}{link}{preload}");
    assert_eq!(
        without_corosync(&shell, &script),
        blocks("text\n").concat().repeat(2)
    );

    let without_callback = format!("sed -i 's/&callbacks/NULL/' watch.c\n{pkg_config}{preload}");
    shell.expect(&without_callback, 123, &["this callback was NULL"]);
}

/// Runs the daemon of README's picture, which the compiler builds with these flags.
fn run_pictured_daemon(shell: &Shell, flags: &str, status: i32, printed: &[&str]) {
    symlink(source_root().join("examples"), shell.path("examples"))
        .expect("the directory is writable");
    let script = format!(
        "quorate export sdk; export PKG_CONFIG_PATH=$PWD/sdk/lib/pkgconfig
        cc {flags} examples/quorumd/quorumd.c -o quorumd \
            $(pkg-config --cflags --libs libvotequorum libcorosync_common)
        quorate run -q --scenario examples/quorumd/restart.toml --stop-at-end --log run.jsonl \
            -- ./quorumd state"
    );
    shell.expect(&script, status, printed);
}

#[quorate_testkit::test("cc pkg-config")]
fn picture_shows_run_of_daemon() {
    let shell = Shell::new("picture");
    run_pictured_daemon(&shell, "", 0, &[]);
    shell.expect("quorate timeline run.jsonl --svg timeline.svg", 0, &[]);

    let picture = source_root().join("docs/timeline.svg");
    if std::env::var_os("QUORATE_WRITE_PICTURE").is_some() {
        fs::copy(shell.path("timeline.svg"), &picture).expect("the picture is writable");
    }
    let shown = fs::read_to_string(picture).expect("the picture is text");
    assert_eq!(
        shell.read("timeline.svg"),
        shown,
        "QUORATE_WRITE_PICTURE=1 writes the picture"
    );
}

#[quorate_testkit::test("cc pkg-config")]
fn pictured_scenario_fails_daemon_that_keeps_its_service() {
    let shell = Shell::new("picture");
    run_pictured_daemon(&shell, "-DBUG", 123, &["grep stopped state"]);
}
