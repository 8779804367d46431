//! Kernels with pages of 4, 16 and 64 KiB: the size of the rings depends on it.

use std::path::PathBuf;

use quorate_testkit::{CProgram, Cluster, Library, wait_until};

use super::compare::program;

/// `tests/dropin/votequorum/page_size.c`.
pub(crate) fn preload() -> PathBuf {
    CProgram::new("page_size.so")
        .source("tests/dropin/votequorum/page_size.c")
        .shared()
        .build()
}

#[quorate_testkit::test("cluster dropin")]
fn corosync_replies_with_any() {
    let (preload, program) = (preload(), program("wrap"));
    let preload = preload.to_str().expect("text");
    for size in ["4096", "16384", "65536"] {
        let cluster = Cluster::on_any_transport().prepare();
        let node = cluster.node(1);
        let environment = [("LD_PRELOAD", preload), ("PAGE_SIZE", size)];
        node.launch_with(&environment);
        for library in Library::BOTH {
            wait_until(&format!("{library:?} to work with pages of {size}"), || {
                let mut command = node.command(&program);
                command
                    .env("LD_LIBRARY_PATH", library.find()?)
                    .envs(environment);
                let output = command.output().expect("the program starts");
                let errors = String::from_utf8_lossy(&output.stderr).into_owned();
                let rest = library.check_first_line(&errors);
                if output.status.success() {
                    return Ok(());
                }
                // The daemon may still be starting.
                assert!(rest.starts_with("votequorum_initialize: "), "{rest}");
                Err(rest)
            });
        }
    }
}
