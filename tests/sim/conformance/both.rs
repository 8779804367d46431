//! Scenarios whose expectations hold in the simulation and with `--real`: the files in `both`, and random ones.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use quorate_scenario::{DaemonState, Nodes, Scenario};
use quorate_sim::search::{BaseScenario, Generator, StepKind};
use quorate_testkit::command::{config, errors, unprivileged};
use quorate_testkit::random::is_long;
use quorate_testkit::{Requirements, Scratch, Suite};

const FILES: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../tests/sim/conformance/both"
);

pub(crate) fn run_all(suite: &mut Suite) {
    let needs = Requirements::none().user_namespaces().programs(&[
        "corosync",
        "corosync-qdevice",
        "corosync-qnetd",
        "ip",
    ]);
    for name in ["network", "nodes", "older-file", "two-sites"] {
        suite.test_with(&format!("file_{name}"), &needs, move || file_holds(name));
    }
    for seed in 0..if is_long() { 50 } else { 2 } {
        suite.test_with(&format!("random_{seed}"), &needs, move || {
            random_scenario_holds(seed)
        });
    }
}

fn holds_on_both(file: &Path) {
    for daemons in ["--compat=corosync-3.1", "--real"] {
        let output = unprivileged(&[daemons.as_ref(), "--scenario".as_ref(), file.as_os_str()]);
        let text = fs::read_to_string(file).expect("it has been written");
        assert!(
            output.status.success(),
            "{daemons}:\n{text}\n{}",
            errors(&output)
        );
    }
}

fn file_holds(name: &str) {
    // Nobody may be unable to read the checkout.
    let scratch = Scratch::new("both");
    for entry in fs::read_dir(FILES).expect("it is there").flatten() {
        fs::copy(entry.path(), scratch.path().join(entry.file_name())).expect("it can be copied");
    }
    holds_on_both(&scratch.path().join(format!("{name}.toml")));
}

/// Each step of a random history expects the state in which it leaves the simulation.
fn random_scenario_holds(seed: u64) {
    let scratch = Scratch::new("both");
    let config = config(&scratch, 3 + seed as usize % 2);
    let mut text = format!("[cluster]\nconfig = {config:?}\ncompat = ['corosync-3.1']\n");
    let read = |name: &str| fs::read(name).map_err(|error| error.to_string());
    let base = BaseScenario::parse("base", &text, &read).expect("it is valid");
    let has_kind = |kind: &StepKind| !kind.is_simulated_only() && !kind.requires_programs();
    let kinds = Vec::from_iter(StepKind::ALL.into_iter().filter(has_kind));
    let history = Generator::new(base, &kinds, 6).history(seed).to_toml();
    let history = Scenario::parse("history", &history, &read).expect("it is valid");
    let mut cluster = quorate_sim::scenario::start(&history).expect("it starts");
    text += "[expect]\nviolations = 'any'\n";
    for operation in history.operations().take(6) {
        cluster.operate(operation).expect("it is possible");
        cluster.run_until_idle();
        writeln!(
            text,
            "[[step]]\n{operation}\nexpect = [\n{}]",
            expectations(&cluster)
        )
        .expect("a string grows");
    }
    let file = scratch.path().join("random.toml");
    fs::write(&file, text).expect("it can be written");
    holds_on_both(&file);
}

fn expectations(cluster: &dyn Nodes) -> String {
    let of_node = |node| {
        let state = cluster.daemon_state(node).expect("it is a node");
        let votes = cluster
            .votequorum(node)
            .filter(|_| state == DaemonState::Up)
            .map(|own| {
                format!(
                    ", members = {:?}, votes = {}, expected = {}, quorum = {}, quorate = {}",
                    own.members, own.total_votes, own.expected_votes, own.quorum, own.quorate
                )
            });
        format!(
            "{{ node = {node}, state = '{state}'{} }},\n",
            votes.unwrap_or_default()
        )
    };
    cluster.ids().into_iter().map(of_node).collect()
}
