//! `quorate fence`, as Pacemaker and as an administrator call it.

use quorate_testkit::Shell;
use quorate_testkit::command::{config, errors, printed, unprivileged};

fn run(script: &str) -> std::process::Output {
    let script = format!("quorate status > /dev/null; {script}; exit 0");
    unprivileged(&["--quiet", "--nodes", "3", "--", "sh", "-c", &script])
}

#[quorate_testkit::test("setpriv")]
fn actions_switch_power() {
    let script = r#"status() { quorate fence -o status -n node2; echo $?; }
        agent() { printf '%s\n' '# a comment' "$@" CRM_meta_timeout=20000 | quorate fence || echo failed; }
        agent action=list; agent action=monitor; agent action=metadata | grep -c 'name="fence_quorate"'
        quorate ctl kill 2; status
        agent action=off port=node2; agent action=off plug=2; status
        agent action=on nodename=node2; agent action=on plug=node2; status
        agent action=off plug=2; agent plug=node2; status"#;
    let expected = "node1 node2 node3 1 Status: ON 0 Status: OFF 2 Status: ON 0 Status: ON 0 ";
    assert_eq!(printed(&run(script)).replace('\n', " "), expected);
}

#[quorate_testkit::test("setpriv")]
fn status_in_any_spelling_leaves_power() {
    for line in [
        "action = status",
        "option=status",
        " ACTION=Status\\r",
        "action=\"status\"",
        "action=off\\noption=status",
    ] {
        let script = format!("printf '{line}\\nplug=\\nport=node2\\n' | quorate fence");
        assert_eq!(printed(&run(&script)), "Status: ON\n", "{line}");
    }
    let validate = "echo action=validate-all | quorate fence --name no-such-cluster; echo $?";
    assert_eq!(printed(&run(validate)), "0\n");
}

#[quorate_testkit::test("setpriv")]
fn name_precedes_id() {
    let shell = Shell::new("fence");
    config(&shell, 3);
    let script = "sed -i 's/name: node1/name: 3/' corosync.conf
        quorate run --config corosync.conf --node 2 -- quorate fence -o off -n 3";
    let text = shell.expect(script, 0, &["node 1     powered off"]);
    assert!(!text.contains("node 3     powered off"), "{text}");
}

/// The delays are so long that only virtual time gets through them.
#[quorate_testkit::test("setpriv")]
fn node_whose_fencing_is_delayed_survives() {
    let shell = Shell::new("fence");
    shell.write(
        "duel",
        r"case $QUORATE_NODE in
        1) printf 'action=off\nplug=2\ndelay=%s\n' $2 | quorate fence ;;
        2) quorate fence --action off --plug 1 --delay $1 ;;
        esac
        sleep 1000",
    );
    shell.write(
        "s.toml",
        r#"cluster.nodes = 3
        expect.allow = ["no-connection"]
        step = [{ at = "400s", heal = true }]"#,
    );
    for (delays, survivor, victim) in [("300 200", 1, 2), ("200 300", 2, 1)] {
        let run = format!("quorate run --scenario s.toml --node 1,2 -- sh duel {delays}");
        let powered_off = |node| format!("node {node}     powered off");
        let text = shell.expect(&run, 0, &[&powered_off(victim)]);
        assert!(!text.contains(&powered_off(survivor)), "{text}");
    }
}

#[quorate_testkit::test("setpriv")]
fn invalid_requests_fail_with_1() {
    for (command, message) in [
        ("quorate fence -o off", "requires a node"),
        ("quorate fence -o off -n 9", "node 9 is not in the cluster"),
        (
            "echo action: status | quorate fence -n 2",
            "standard input:1: \"action: status\": expected NAME=VALUE",
        ),
        ("quorate fence -o off -n other", "other"),
        (
            "echo delay=soon | quorate fence -n 2",
            "invalid delay \"soon\"",
        ),
        (
            "echo action=melt | quorate fence",
            "unknown action \"melt\"",
        ),
        (
            "quorate fence --name no-such-cluster -o monitor",
            "no-such-cluster",
        ),
    ] {
        let output = run(&format!("{command}; echo $?"));
        assert_eq!(printed(&output), "1\n", "{command}");
        assert!(errors(&output).contains(message), "{command}: {output:?}");
    }
}
