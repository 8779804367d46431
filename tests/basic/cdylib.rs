//! C programs can link and preload `libquorate_clients.so`, the shared library of `cargo build`.

use std::os::unix::fs::symlink;

use quorate_testkit::compile::shared_library;
use quorate_testkit::{Shell, source_root};

/// A directory with links to the library, to the `source` tree and to the `exported` libraries.
fn shell() -> Shell {
    let shell = Shell::new("cdylib");
    for (name, target) in [
        (
            "libquorate_clients.so",
            shared_library("quorate", "libquorate_clients.so"),
        ),
        ("source", source_root()),
        ("exported", crate::exported().to_owned()),
    ] {
        symlink(target, shell.path(name)).expect("the directory is writable");
    }
    shell
}

#[quorate_testkit::test]
fn linked_library_delivers_all_callbacks() {
    let script =
        "cc source/examples/callbacks/monitor.c -Isource/include -L. -Wl,-rpath,$PWD -lquorate_clients
        quorate run -q --scenario source/examples/callbacks/callbacks.toml --stop-at-end -- ./a.out";
    let callbacks = [
        "nodelist:       1 2\n",
        "quorum:         quorate\n",
        "expected votes: 4\n",
        "members 0x3, failed 0x4",
    ];
    shell().expect(script, 0, &callbacks);
}

#[quorate_testkit::test]
fn preloaded_library_serves_versioned_calls() {
    let script = "cc -D_GNU_SOURCE source/tests/dropin/votequorum/wrap.c -Isource/{,tests/support/}include -Lexported/lib -lvotequorum
        quorate run -q --log log -- env LD_PRELOAD=$PWD/libquorate_clients.so LD_DEBUG=bindings LD_DEBUG_OUTPUT=bindings ./a.out
        grep -hE 'a.out.*getinfo|client_connected' bindings.* log";
    let binding =
        "libquorate_clients.so [0]: normal symbol `votequorum_getinfo' [COROSYNC_VOTEQUORUM_1.0]";
    shell().expect(
        script,
        0,
        &[binding, "expected 3\n", r#""library":"quorate""#],
    );
}

#[quorate_testkit::test]
fn library_stays_loaded_after_dlclose() {
    let script = "cc source/tests/basic/cdylib/unload.c -ldl; ./a.out ./libquorate_clients.so";
    shell().expect(script, 0, &[]);
}
