//! `fence_virtd` with its module `cpg` behaves the same with corosync's libraries and ours, on real and on simulated nodes.

use quorate_testkit::Library;
use quorate_testkit::setting::{Setting, compare};

#[quorate_testkit::test("cluster dropin fence_virtd fence_virt setpriv")]
fn virtual_machine_on_another_node_is_fenced() {
    compare(2, history);
}

fn history(setting: &Setting) -> String {
    // A daemon answers when it has joined the group.
    let start = |node, operations: &[&str]| {
        let daemon = setting.start_script(node, "fence_virtd.sh", operations);
        let count = operations.len();
        daemon.wait_printed("the results", |text| {
            text.matches("result of ").count() == count
        });
        daemon
    };
    let _second = start(2, &["status"]);
    let first = start(1, &["status", "off", "status"]);
    first.wait_loaded(setting.library, &["libcpg.so.4"]);
    assert_eq!(
        first.has_mapped("libqb.so"),
        setting.library == Library::Original
    );
    let text = first.text();
    let lines = text
        .lines()
        .filter(|line| line.starts_with("Status:") || line.starts_with("result of "));
    lines.map(|line| format!("{line}\n")).collect()
}
