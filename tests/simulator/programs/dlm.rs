//! `dlm_controld` behaves the same with corosync's libraries and ours, on real and on simulated nodes.

use quorate_testkit::Library;
use quorate_testkit::any_cluster::RunningProgram;
use quorate_testkit::setting::{Setting, compare};

#[quorate_testkit::test("cluster dropin dlm_controld setpriv")]
fn group_changes_are_the_same() {
    compare(3, history);
}

fn history(setting: &Setting) -> String {
    let start = |node| setting.start_script(node, "dlm.sh", &[]);
    let first = start(1);
    members(&first, "1 1 0 memb 1 join 1 left");
    let second = start(2);
    members(&first, "2 1 0 memb 1 2 join 2 left");
    let _third = start(3);
    members(&first, "3 1 0 memb 1 2 3 join 3 left");
    let libraries = [
        "libcfg.so.7",
        "libcmap.so.4",
        "libcpg.so.4",
        "libquorum.so.5",
    ];
    first.wait_loaded(setting.library, &libraries);
    assert_eq!(
        first.has_mapped("libqb.so"),
        setting.library == Library::Original
    );
    setting.cluster.kill(3);
    members(&first, "2 0 1 memb 1 2 join 0 left 3");
    drop(second);
    members(&first, "1 0 1 memb 1 join 0 left 2");
    first.wait_printed("why node 2 left", |text| text.contains("procdown 1"));
    // Its other lines depend on timing.
    let changes = ["dlm:controld conf", "dlm:controld left", "daemon joined"];
    let text = first.text();
    let lines = text
        .lines()
        .filter_map(|line| Some(line.split_once(' ')?.1));
    let lines = lines.filter(|line| changes.iter().any(|change| line.starts_with(change)));
    lines.map(|line| format!("{line}\n")).collect()
}

/// Waits until the daemon has received a configuration change of its group.
fn members(daemon: &RunningProgram, members: &str) {
    let line = format!("dlm:controld conf {members}");
    daemon.wait_printed(&line, |text| text.contains(&line));
}
