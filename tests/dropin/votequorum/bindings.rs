//! `quorate-client` answers as the crate `rust-corosync` does with the original libraries.

use quorate_testkit::compile::rust_program;
use quorate_testkit::{Cluster, Library, Load, Outcome, Requirements, Suite, add_tests};

pub(crate) fn run_all(suite: &mut Suite) {
    let needs = ["cfg", "cmap", "cpg", "quorum", "votequorum"]
        .iter()
        .fold(Requirements::cluster(), |needs, name| {
            needs.header(&format!("corosync/{name}.h"))
        })
        .ours();
    add_tests!(suite, &needs, [quorate_client_answers_like_original]);
}

/// The program compares the answers.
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
