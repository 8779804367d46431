//! `corosync-cmapctl` prints the same with both libraries.

use quorate_testkit::Cluster;
use quorate_testkit::compare::run_tool_with_both;

const TOOL: &str = "corosync-cmapctl";

const NEEDS: &str = "cluster dropin corosync-cmapctl stdbuf corosync/cmap.h";

/// Removes counters and times, which change at any moment.
fn without_counters(text: &str) -> String {
    let is_constant = |line: &&str| {
        !["runtime.services.", "stats.", "resources."]
            .iter()
            .any(|prefix| line.starts_with(prefix))
    };
    let lines = text.lines().filter(is_constant);
    lines.map(|line| format!("{line}\n")).collect()
}

#[quorate_testkit::test(NEEDS)]
fn output_of_each_option_is_identical() {
    let cluster = Cluster::builder().nodes(3).start();
    let node = cluster.node(1);
    let usages: [(&[&str], &str); 14] = [
        (&[], "nodelist.node.0.nodeid (u32) = 1"),
        (&["nodelist."], "nodelist.node.2.nodeid (u32) = 3"),
        (&["-b", "totem."], "totem.version"),
        (&["-g", "totem.version"], "totem.version (u32) = 2"),
        (&["-g", "no.such.key"], "exit status: 1"),
        (&["-s", "test.number", "i16", "5"], "exit status: 0"),
        (&["-s", "test.float", "flt", "1.5"], "exit status: 0"),
        (&["-s", "test.text", "str", "some text"], "exit status: 0"),
        (&["-s", "totem.version", "u32", "3"], "exit status: 1"),
        (&["test."], "test.text (str) = some text"),
        (&["-d", "no.such.key"], "exit status: 1"),
        (&["-D", "no.such.prefix."], "exit status: 0"),
        (&["-m", "stats", "no.such.key"], ""),
        (&["-h"], "usage"),
    ];
    for (arguments, part) in usages {
        let text = run_tool_with_both(node, TOOL, arguments, without_counters);
        assert!(
            text.contains(part),
            "{arguments:?} should print {part:?}:\n{text}"
        );
    }
    node.kill();
    run_tool_with_both(node, TOOL, &[], without_counters);
}

/// `-T` prints changes until it reads a `q`.
const TRACK: &str = r#"
    cd "$(mktemp -d)" || exit
    trap 'rm -r "$PWD"' EXIT
    await() { until grep -q "$1" printed; do sleep 0.01; done; }
    touch printed
    mkfifo input
    stdbuf -oL corosync-cmapctl -T test. < input > printed &
    exec 3> input
    await finish
    for value in 1 1 2; do corosync-cmapctl -s test.number u32 $value; done
    corosync-cmapctl -s test.number str text
    corosync-cmapctl -d test.number
    await 'delete'
    echo q >&3
    wait $!
    cat printed
"#;

#[quorate_testkit::test(NEEDS)]
fn tracked_changes_are_identical() {
    let cluster = Cluster::builder().start();
    let text = run_tool_with_both(cluster.node(1), "sh", &["-c", TRACK], str::to_owned);
    assert!(text.contains("test.number (str) = text"), "{text}");
}
