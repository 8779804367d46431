//! `quorate-client` answers as the crate `rust-corosync` does with the original libraries.

use quorate_testkit::compile::rust_program;
use quorate_testkit::{Cluster, Library, Load, Outcome};

/// The program compares the answers.
#[quorate_testkit::test(
    "cluster dropin corosync/cfg.h corosync/cmap.h corosync/cpg.h corosync/quorum.h"
)]
fn quorate_client_answers_like_original() -> Outcome {
    let program = match rust_program("tests/dropin/votequorum/rust-corosync", "side_by_side") {
        Ok(program) => program,
        Err(why) => return Outcome::Skipped(why),
    };
    for system in ["", "qb_ipc_type: socket"] {
        let cluster = Cluster::on_any_transport().nodes(3).system(system).start();
        let mut command = cluster.node(1).command(&program);
        Library::Original.apply(&mut command, Load::Path);
        let output = command.output().expect("the program runs");
        assert!(output.status.success(), "{output:?}");
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(text.contains("try_shutdown = CS_ERR_BUSY"), "{text}");
    }
    Outcome::Passed
}
