//! What a node tells its clients about a ring that breaks before any service reports it.
//!
//! A step cannot hit that moment on real daemons, so the expectations come from `main.c`, `cpg.c` and
//! `vsf_quorum.c` of corosync 3.1.7. `both/join-count.toml` compares reported rings with real daemons.

use std::os::unix::fs::symlink;

use quorate_testkit::{CProgram, Shell};

#[quorate_testkit::test("cc corosync-cmapctl corosync/cpg.h corosync/quorum.h")]
fn unreported_ring_shows_only_in_cmap() {
    let shell = Shell::new("join-count");
    let program =
        CProgram::new("listener").source("tests/simulator/conformance/join_count/listener.c");
    let program = program.link("cpg").link("quorum").build();
    symlink(program, shell.path("listener")).expect("a link");
    shell.write("s.toml", include_str!("join_count/unreported-ring.toml"));
    shell.expect("quorate run --scenario s.toml", 0, &[]);
}
