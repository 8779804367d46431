//! What a cluster manager needs of its machines: an address that moves, and time to stop.

use indoc::{formatdoc, indoc};
use quorate_testkit::Shell;

const INPUTS: &str = "tests/simulator/programs/cluster_manager";

const NEEDS: &str = "user-namespaces cc corosync ip python3 corosync/quorum.h";

#[quorate_testkit::test(NEEDS)]
fn added_address_moves_and_obeys_faults() {
    let shell = Shell::with_inputs(INPUTS, "true");
    shell.expect(
        "PATH=$PATH:/usr/sbin quorate run --real --scenario floating.toml",
        0,
        &[],
    );
}

#[quorate_testkit::test(NEEDS)]
fn only_manager_gets_sigterm_and_has_its_stop_timeout() {
    let shell = Shell::with_inputs(INPUTS, "cc -o manager manager.c -lquorum");
    let late = "it had not stopped 2s after SIGTERM; if it needs more time, raise stop_timeout";
    for (timeout, status, words) in [("1m", 0, "the resource was alive"), ("2s", 137, late)] {
        shell.write(
            "s.toml",
            formatdoc! {"
                settle = '100ms'
                cluster.nodes = 1
                step = [{{ connected = 1, within = '1m' }}]
                program = [{{ command = './manager', stop_timeout = '{timeout}' }}]"},
        );
        for real in ["", "--real"] {
            shell.expect(
                &format!("quorate run --scenario s.toml {real}"),
                status,
                &[words],
            );
        }
    }
}

/// The kernel keeps 15 bytes of a process's name, and here the last is the first half of `ä`.
#[quorate_testkit::test(NEEDS)]
fn manager_whose_name_is_cut_within_a_character_is_recognized() {
    let shell = Shell::with_inputs(INPUTS, "cc -o datenbestand-wächter manager.c -lquorum");
    shell.write(
        "s.toml",
        indoc! {"
            settle = '100ms'
            cluster.nodes = 1
            step = [{ connected = 1, within = '1m' }]
            program = [{ command = './datenbestand-wächter', stop_timeout = '1m' }]"},
    );
    for real in ["", "--real"] {
        let command = format!("quorate run --scenario s.toml {real}");
        shell.expect(&command, 0, &["the resource was alive"]);
    }
}
