//! Sizes at corosync's limits, and bursts of events, with our C libraries and the Rust API
//! beside the original libraries on a real daemon.

use quorate_testkit::compare::{assert_same, run, run_with_both};
use quorate_testkit::{Cluster, Library, Load, Node, Requirements, Suite};

use super::api::Api;
use super::program;

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = Requirements::of("cluster dropin corosync/cpg.h");
    for (part, line) in [
        ("cmap_keys", "key of 255: CS_OK\n"),
        ("cmap_values", "  event: 16385 bytes, before 16385\n"),
        (
            "cmap_statistics",
            "uint32 CS_ERR_INVALID_PARAM, then CS_OK\n",
        ),
        ("cpg_names", "name of 128: CS_OK\n"),
        ("cpg_messages", "  delivered 1047553 "),
        ("other_names", "device of 254: CS_OK\n"),
        ("bursts", "cmap: 250 of 250\n"),
    ] {
        let name = format!("{part}_return_same_results");
        suite.test_with(&name, &needs, move || {
            let cluster = Cluster::on_any_transport().start();
            let text = run_with_both(cluster.node(1), &program("limits"), &[part]);
            assert!(text.contains(line), "{text}");
            assert_same(
                "original and Rust",
                &text,
                &run_with_rust(cluster.node(1), part),
            );
        });
    }
}

fn run_with_rust(node: &Node, part: &str) -> String {
    let mut command = node.command(program("limits")).with_args([part]);
    Api::Rust.apply(&mut command);
    let output = command.output().expect("the program starts");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{}: {errors}", output.status);
    Api::Rust.check_first_line(errors.trim_end());
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[quorate_testkit::test("cluster dropin corosync/cpg.h")]
fn listed_results_differ() {
    let cluster = Cluster::on_any_transport().start();
    let run = |library| {
        run(
            cluster.node(1),
            &program("limits"),
            &["differences"],
            library,
            Load::Path,
        )
    };
    assert_eq!(
        run(Library::Original),
        "type 262: CS_OK\ndeleted tracker: CS_ERR_BAD_HANDLE\n\
        zero copy of 1048577: CS_ERR_TOO_BIG\nfree: CS_ERR_BAD_HANDLE\n"
    );
    assert_eq!(
        run(Library::Ours),
        "type 262: CS_ERR_INVALID_PARAM\ndeleted tracker: CS_OK\n\
        zero copy of 1048577: CS_OK\nfree: CS_OK\n"
    );
}
