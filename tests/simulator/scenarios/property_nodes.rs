//! The nodes on which `invariant` and `eventually` run.

use std::collections::BTreeSet;

use indoc::{formatdoc, indoc};
use quorate_testkit::command::printed;

use super::service::{SERVICE, THREE, assert_fails, run_scenario, steps, with_scenario};

const UNTESTED: &str = "expect.allow = ['untested']\n";

#[quorate_testkit::test("cc corosync/cpg.h")]
fn property_runs_on_all_nodes_with_power() {
    let command = "echo $QUORATE_NODE >> $QUORATE_SHARED_DIR/seen";
    for (nodes, expected) in [("'all'", "13"), ("[2, 3]", "3")] {
        let invariant = format!("invariant = {{ command = '{command}', nodes = {nodes} }}\n");
        let shell = with_scenario(&[
            UNTESTED,
            &invariant,
            SERVICE,
            indoc! {"
                [[setup]]
                power_off = 2
            "},
        ]);
        printed(&run_scenario(&shell, &[]));
        let seen = shell.read("kept/shared/seen");
        assert_eq!(
            String::from_iter(BTreeSet::from_iter(seen.lines())),
            expected
        );
    }
    let shell = with_scenario(&["progress = { command = 'true', nodes = 4 }\n", SERVICE]);
    assert_fails(&run_scenario(&shell, &[]), 64, "s.toml:1:12");
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn property_fails_on_any_node_with_program() {
    let starts = [
        (SERVICE, ""),
        (THREE, "--node all -- ./service"),
        (THREE, "--node 2,3 -- ./service"),
        (THREE, "--on 3 -- ./service -- ./service"),
    ];
    for option in ["--invariant", "--eventually"] {
        for (scenario, start) in starts {
            let shell = with_scenario(&[scenario, &steps(&["heal = true"])]);
            let mut arguments = vec!["--stop-at-end", option, "test $QUORATE_NODE != 3"];
            arguments.extend(start.split_whitespace());
            let failure = format!("node 3: {} test", option.trim_start_matches('-'));
            assert_fails(&run_scenario(&shell, &arguments), 123, &failure);
        }
    }
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn property_skips_further_nodes_without_program_or_power() {
    let shell = with_scenario(&[indoc! {"
        invariant = 'echo $QUORATE_NODE >> $QUORATE_SHARED_DIR/seen'
        expect.allow = ['untested']
        [cluster]
        nodes = 5
        [[setup]]
        power_off = [1, 2]
        [[program]]
        nodes = [1, 2, 3]
        command = ['./service']
        [[program]]
        nodes = 4
        command = ['sleep', '999']
        client = true
    "}]);
    printed(&run_scenario(&shell, &[]));
    let seen = shell.read("kept/shared/seen");
    assert_eq!(
        BTreeSet::from_iter(seen.lines()),
        BTreeSet::from(["1", "3"])
    );
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn invariant_waits_for_first_start_on_further_node() {
    let shell = with_scenario(&[
        "invariant = 'test $QUORATE_NODE = 1 || test -s $QUORATE_NODE_DIR/life'\n",
        SERVICE,
        "[[setup]]\npower_off = 3\n",
        &steps(&["power_on = 3"]),
    ]);
    printed(&run_scenario(&shell, &[]));
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn eventually_skips_removed_node_unless_listed() {
    let node = |id| format!("node {{\nnodeid: {id}\nring0_addr: 192.0.2.{id}\n}}\n");
    let conf = |count| {
        formatdoc! {"
            totem {{
            version: 2
            cluster_name: shrinks
            }}
            quorum {{
            provider: corosync_votequorum
            }}
            nodelist {{
            {}}}
        ", String::from_iter((1..=count).map(node))}
    };
    for (nodes, expected) in [
        ("", "1\n2\n"),
        (", nodes = 'all'", "1\n2\n"),
        (", nodes = [2, 3]", "2\n3\n"),
    ] {
        let shell = with_scenario(&[&formatdoc! {"
            eventually = {{ command = 'echo $QUORATE_NODE >> $QUORATE_SHARED_DIR/seen'{nodes} }}
            cluster.config = 'three.conf'
            program = [{{ command = ['./service'] }}]
            step = [{{ reload = 'two.conf' }}]
        "}]);
        shell.write("three.conf", conf(3));
        shell.write("two.conf", conf(2));
        printed(&run_scenario(&shell, &[]));
        assert_eq!(shell.read("kept/shared/seen"), expected);
    }
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn waiting_invariants_of_further_nodes_delay_no_other_command() {
    let seconds_on_node_1 = |invariant: &str| {
        let shell = with_scenario(&[
            &formatdoc! {"
                date = '1970-01-01'
                invariant = '{invariant}'
                eventually = 'test $QUORATE_NODE != 1 || ! date +%s >> $QUORATE_SHARED_DIR/times'
                within = '20s'
                # The end of any sleep within this time would keep the programs from settling.
                settle = '1ms'
            "},
            SERVICE,
            &steps(&["after = '2s'\nheal = true"; 4]),
        ]);
        assert_fails(&run_scenario(&shell, &[]), 123, "20s after the cluster");
        shell.read("kept/shared/times")
    };
    let record = "test $QUORATE_NODE != 1 || date +%s >> $QUORATE_SHARED_DIR/times";
    assert_eq!(
        seconds_on_node_1(&format!("{record}; test $QUORATE_NODE = 1 || sleep 7")),
        seconds_on_node_1(record)
    );
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn further_nodes_are_examined_while_main_node_is_always_busy() {
    let is_broken = "test $QUORATE_NODE = 3 && date +%s | grep -qx '1.'";
    for wait in ["test $QUORATE_NODE != 1 || sleep 3", "sleep 3"] {
        let shell = with_scenario(&[
            &formatdoc! {r#"
                date = '1970-01-01'
                invariant = "{is_broken} && exit 1; {wait}"
            "#},
            SERVICE,
            &steps(&["after = '2s'\nheal = true"; 15]),
        ]);
        assert_fails(&run_scenario(&shell, &[]), 123, "node 3: invariant");
    }
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn quick_steps_cause_no_overlap_of_short_invariants() {
    let shell = with_scenario(&[
        "invariant = 'cd $QUORATE_SHARED_DIR; mkdir busy && sleep 0.1 && rmdir busy'\n",
        SERVICE,
        &steps(&["heal = true", "after = '50ms'\nheal = true"]),
    ]);
    printed(&run_scenario(&shell, &[]));
}

#[quorate_testkit::test("cc corosync/cpg.h")]
fn run_ends_only_after_waiting_invariants_of_further_nodes() {
    let shell = with_scenario(&[
        "invariant = 'test $QUORATE_NODE = 1 || sleep 9; test $QUORATE_NODE != 3'\n",
        SERVICE,
        &steps(&["heal = true"]),
    ]);
    assert_fails(&run_scenario(&shell, &[]), 123, "node 3: invariant");
}

#[quorate_testkit::test("cc corosync/cpg.h user-namespaces")]
fn invariant_counts_only_if_it_ends_before_further_node_loses_power() {
    for private in ["", "private = ['/run']\n"] {
        for (seconds, status) in [("2.2", 123), ("3.5", 0), ("7", 0)] {
            let first = "test $QUORATE_NODE = 2 && mkdir $QUORATE_SHARED_DIR/once || exit 0";
            let shell = with_scenario(&[
                &format!("invariant = '{first}; sleep {seconds}; false'\n"),
                SERVICE,
                private,
                &steps(&[
                    "heal = true",
                    "after = '3s'\npower_off = 2",
                    "after = '2s'\npower_on = 2",
                ]),
            ]);
            let output = run_scenario(&shell, &[]);
            assert_eq!(
                output.status.code(),
                Some(status),
                "{seconds} {private} {output:?}"
            );
        }
    }
}
