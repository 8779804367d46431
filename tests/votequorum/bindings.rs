//! Programs that use the crate `rust-corosync`, and its answers beside those of `quorate-client`.

use quorate_testkit::compile::{bindings_program, rust_program};
use quorate_testkit::library::LoaderTrace;
use quorate_testkit::{Cluster, Library, Load, Outcome, Requirements, Suite, add_tests};

use crate::compare::assert_same;

pub(crate) fn run_all(suite: &mut Suite) {
    let needs = ["cfg", "cmap", "cpg", "quorum", "votequorum"]
        .iter()
        .fold(Requirements::cluster(), |needs, name| {
            needs.header(&format!("corosync/{name}.h"))
        })
        .ours();
    add_tests!(
        suite,
        &needs,
        [
            rust_corosync_output_is_identical,
            quorate_client_answers_like_original
        ]
    );
}

fn rust_corosync_output_is_identical() -> Outcome {
    let program = match bindings_program() {
        Ok(program) => program,
        Err(why) => return Outcome::Skipped(why),
    };
    let cluster = Cluster::builder().start();
    let node = cluster.node(1);
    let [original, ours] = Library::BOTH.map(|library| {
        let trace = LoaderTrace::new(&node.directory().join(format!("trace-{library:?}")));
        let mut command = node.command(&program);
        library.apply(&mut command, Load::Path);
        trace.apply(&mut command);
        let output = command.output().expect("the program runs");
        assert!(output.status.success(), "{library:?}: {output:?}");
        trace.check(library);
        String::from_utf8_lossy(&output.stdout).into_owned()
    });
    assert!(
        original.contains("event quorum 0x4d true [nodeid: 1, state: Member]"),
        "{original}"
    );
    assert_same("rust-corosync", &original, &ours);
    Outcome::Passed
}

/// The program compares the answers.
fn quorate_client_answers_like_original() -> Outcome {
    let program = match rust_program("tests/votequorum/rust-corosync", "side_by_side") {
        Ok(program) => program,
        Err(why) => return Outcome::Skipped(why),
    };
    for system in ["", "qb_ipc_type: socket"] {
        let cluster = Cluster::builder().nodes(3).system(system).start();
        let mut command = cluster.node(1).command(&program);
        Library::Original.apply(&mut command, Load::Path);
        let output = command.output().expect("the program runs");
        assert!(output.status.success(), "{output:?}");
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(text.contains("try_shutdown = CS_ERR_BUSY"), "{text}");
    }
    Outcome::Passed
}
