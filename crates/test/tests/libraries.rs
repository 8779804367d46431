//! The crate carries Quorate's C libraries, and leaves the Rust program as it is.
//!
//! `tests/packaging/bindings.rs` also runs this file in another workspace, where cargo ignores Quorate's profiles.

use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_test::Cluster;

#[test]
fn ncssdk_program_runs_without_installation() -> quorate_test::Result {
    let cluster = Cluster::start(3)?;
    let directory = env!("CARGO_TARGET_TMPDIR");
    std::fs::write(
        format!("{directory}/register.c"),
        include_str!("register.c"),
    )?;
    let mut compile = Command::new("sh");
    compile.args([
        "-c",
        "LIBRARY_PATH=$LD_LIBRARY_PATH cc register.c -l:libncssdk.so.1 -o register",
    ]);
    let compiled = cluster.node(1).run(compile.current_dir(directory))?;
    assert!(compiled.status.success(), "{compiled:?}");

    let output = cluster
        .node(1)
        .run(&mut Command::new(format!("{directory}/register")))?;
    assert_eq!(output.stdout, b"members 0x7\n", "{output:?}");
    Ok(())
}

#[test]
fn guard_keeps_panic_hook_of_rust_program() {
    static WAS_CALLED: AtomicBool = AtomicBool::new(false);
    let default_hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |info| {
        WAS_CALLED.store(true, Ordering::Relaxed);
        default_hook(info);
    }));
    assert!(quorate_ffi::catch_panic(|| panic!("on purpose")).is_err());
    assert!(WAS_CALLED.load(Ordering::Relaxed));
}
