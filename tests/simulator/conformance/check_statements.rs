//! What `quorate check` says of a corosync.conf, tried on real clusters with that file.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_testkit::any_cluster::RunningProgram;
use quorate_testkit::command::{printed, quorate_command};
use quorate_testkit::{Cluster, Node, Signal};
use serde_json::{Value, json};

use crate::commands::check::advice::REFUSED;
use crate::programs::qnetd::{QnetdCluster, VOTES, VOTES_NOT};

const NEEDS: &str = "cluster corosync-qdevice corosync-qnetd corosync-quorumtool setpriv";

#[quorate_testkit::test("cluster")]
fn statements_hold_on_real_clusters() {
    try_all(&PLAIN);
}

#[quorate_testkit::test("cluster")]
fn advice_on_parts_holds() {
    std::thread::scope(|scope| {
        scope.spawn(low_expected_votes_let_two_parts_start);
        scope.spawn(two_node_without_wait_for_all_starts_alone);
    });
}

#[quorate_testkit::test(NEEDS)]
fn statements_hold_with_real_qnetd() {
    try_all(&WITH_QNETD);
}

/// A configuration, and failures to try.
struct Trial {
    votes: &'static [u32],
    quorum: &'static str,
    /// Empty without a quorum device.
    algorithm: &'static str,
    /// `1, 2` for two nodes one after another, `1+2` for both at once, `1|` for a split into node 1 and
    /// the others; `link` and `qnetd` fail as a whole.
    failures: &'static [&'static str],
}

const PLAIN: [Trial; 5] = [
    Trial {
        votes: &[1, 1],
        quorum: "two_node: 1",
        algorithm: "",
        failures: &["1", "1|"],
    },
    Trial {
        votes: &[1, 1, 1, 1],
        quorum: "",
        algorithm: "",
        failures: &["1 2|", "2+3"],
    },
    Trial {
        votes: &[1, 1, 1, 1],
        quorum: "auto_tie_breaker: 1",
        algorithm: "",
        failures: &["1 4|", "1+2", "2+3", "2, 1"],
    },
    Trial {
        votes: &[200, 200, 200],
        quorum: "",
        algorithm: "",
        failures: &["link"],
    },
    Trial {
        votes: &[1, 1, 1, 1],
        quorum: "last_man_standing: 1\nwait_for_all: 1",
        algorithm: "",
        failures: &["1, 2"],
    },
];

const WITH_QNETD: [Trial; 3] = [
    Trial {
        votes: &[1, 1],
        quorum: "",
        algorithm: "ffsplit",
        failures: &["1", "1|", "qnetd", "qnetd, 2"],
    },
    Trial {
        votes: &[1, 1, 1, 1],
        quorum: "",
        algorithm: "ffsplit",
        failures: &["1+2", "1 3|", "1, 2", "link"],
    },
    Trial {
        votes: &[1, 1, 1],
        quorum: "",
        algorithm: "lms",
        failures: &["1, 3", "1|", "link, 1", "qnetd, 1"],
    },
];

/// The reason for the advice on `quorum.expected_votes`.
fn low_expected_votes_let_two_parts_start() {
    let cluster = Cluster::builder()
        .nodes(4)
        .quorum("expected_votes: 3")
        .prepare();
    cluster.partition(&[&[1, 2], &[3, 4]]);
    cluster.nodes().iter().for_each(Node::launch);
    cluster.wait_members(&[1, 2], true);
    cluster.wait_members(&[3, 4], true);
}

/// The reason for the advice on `quorum.wait_for_all` with `two_node`.
fn two_node_without_wait_for_all_starts_alone() {
    for (waits, quorate) in [(0, true), (1, false)] {
        let quorum = format!("two_node: 1\nwait_for_all: {waits}");
        let cluster = Cluster::builder().nodes(2).quorum(&quorum).start();
        cluster.node(2).kill();
        cluster.partition(&[&[1], &[2]]);
        cluster.wait_members(&[1], true);
        cluster.node(2).launch();
        cluster.wait_members(&[2], quorate);
    }
}

/// The reason for the advice against `quorum.wait_for_all` with a quorum device.
#[quorate_testkit::test(NEEDS)]
fn wait_for_all_prolongs_loss_of_device() {
    let builder = Cluster::builder().nodes(2).quorum("wait_for_all: 1");
    let mut test = QnetdCluster::real(builder, "ffsplit");
    test.start_qnetd();
    let _devices = [1, 2].map(|node| test.start_device(node));
    test.expect(1, true, 3, &[(1, VOTES), (2, VOTES)]);
    test.cluster.kill(2);
    test.expect(1, true, 2, &[(1, VOTES)]);
    test.kill_qnetd();
    test.expect(1, false, 1, &[(1, VOTES_NOT)]);
    test.start_qnetd();
    test.expect(1, false, 2, &[(1, VOTES)]);
    test.cluster.up(2);
    let _device = test.start_device(2);
    test.expect(1, true, 3, &[(1, VOTES), (2, VOTES)]);
}

/// The reason for the advice against a short `quorum.device.sync_timeout`.
#[quorate_testkit::test(NEEDS)]
fn short_sync_timeout_stops_survivor() {
    let builder = Cluster::builder().nodes(2);
    let timeouts = "timeout: 9000\nsync_timeout: 1000";
    let mut test = QnetdCluster::real_with(builder, "ffsplit", timeouts);
    test.start_qnetd();
    let devices = [1, 2].map(|node| test.start_device(node));
    test.expect(1, true, 3, &[(1, VOTES), (2, VOTES)]);
    // As without power, its connections stay open.
    devices[1].process.signal(Signal::SIGSTOP);
    test.cluster.real().node(2).pause();
    test.expect(1, false, 1, &[(1, " NA,NV,NMW")]);
    test.expect(1, true, 2, &[(1, VOTES)]);
}

/// Values at the edge of those that corosync-qdevice accepts.
const ACCEPTED: [&str; 4] = [
    "quorum.device.net.tls=No",
    "quorum.device.net.connect_timeout=1000",
    "quorum.device.net.keep_active_partition_tie_breaker=OFF",
    "quorum.device.heuristics.interval=3600000",
];

#[quorate_testkit::test(NEEDS)]
fn device_refuses_what_check_says() {
    // A later line cannot remove a key.
    for change in REFUSED
        .iter()
        .chain(&ACCEPTED)
        .filter(|change| !change.ends_with('='))
    {
        let line = change.replace("quorum.device.", "").replace('=', ": ");
        let lines = line
            .split_once('.')
            .map_or(line.clone(), |(section, line)| {
                format!("{section} {{\n{line}\n}}")
            });
        let mut test = QnetdCluster::real_with(Cluster::builder().nodes(1), "ffsplit", &lines);
        let file = test.cluster.real().node(1).config_path();
        let text = printed(&quorate_command("check", &[file]));
        println!("{change}");
        test.start_qnetd();
        let mut device = test.start_device(1);
        if text.contains("the quorum device does not work") {
            let status = device.process.wait_for(Duration::from_mins(1));
            assert_eq!(status.expect("corosync-qdevice exits").code(), Some(1));
        } else {
            test.expect(1, true, 2, &[(1, VOTES)]);
        }
    }
}

fn try_all(trials: &[Trial]) {
    std::thread::scope(|scope| {
        for trial in trials {
            scope.spawn(|| trial.run());
        }
    });
}

/// A failure as in the output of `--json`.
fn failure(text: &str) -> Value {
    let node = |word: &str| word.parse::<u32>().expect("a node");
    match text {
        "link" => json!({"link": 0}),
        "qnetd" => json!("device"),
        _ => match text.strip_suffix('|') {
            Some(part) => json!({"split": part.split(' ').map(node).collect::<Vec<_>>()}),
            None => json!({"node": node(text)}),
        },
    }
}

fn ids(value: &Value) -> Vec<u32> {
    let ids = value.as_array().expect("a list").iter();
    ids.map(|id| id.as_u64().expect("a number") as u32)
        .collect()
}

impl Trial {
    fn run(&self) {
        let builder = Cluster::builder().nodes(self.votes.len()).votes(self.votes);
        let builder = builder.quorum(self.quorum);
        let mut test = QnetdCluster::real(builder, self.algorithm);
        let mut devices = BTreeMap::new();
        let file = test.cluster.real().node(1).config_path();
        let file = file.to_str().expect("a scratch directory is UTF-8");
        let options = ["--json", "--other-machine", file];
        let verdict = printed(&quorate_command("check", &options));
        let verdict: Value = serde_json::from_str(&verdict).expect("JSON");
        let cases = verdict["failures"]["cases"].as_array().expect("a list");
        for failures in self.failures {
            self.recover(&mut test, &mut devices);
            println!(
                "{} {} {:?}: {failures}",
                self.quorum, self.algorithm, self.votes
            );
            self.try_failures(&mut test, cases, failures);
        }
    }

    /// Restores the complete cluster.
    fn recover(&self, test: &mut QnetdCluster, devices: &mut BTreeMap<u32, RunningProgram>) {
        // A device can outlive its corosync for a while, and never registers with the next one.
        devices.retain(|&node, device| {
            let has_corosync = test.cluster.real().node(node).is_running();
            if !has_corosync {
                let status = device.process.wait_for(Duration::from_mins(1));
                status.expect("corosync-qdevice exits after its corosync");
            }
            has_corosync
        });
        test.cluster.real().recover();
        if self.algorithm.is_empty() {
            return;
        }
        test.start_qnetd();
        let nodes = 1..=self.votes.len() as u32;
        for node in nodes.clone() {
            devices
                .entry(node)
                .or_insert_with(|| test.start_device(node));
        }
        let device_votes = if self.algorithm == "lms" { 2 } else { 1 };
        let votes = self.votes.iter().sum::<u32>() + device_votes;
        let all: Vec<_> = nodes.clone().map(|node| (node, VOTES)).collect();
        for node in nodes {
            test.expect(node, true, votes, &all);
        }
    }

    fn try_failures(&self, test: &mut QnetdCluster, cases: &[Value], text: &str) {
        let at_once = text.contains('+');
        let texts: Vec<&str> = text.split(['+', ',']).map(str::trim).collect();
        let failures: Vec<Value> = texts.iter().map(|text| failure(text)).collect();
        for (index, failure) in failures.iter().enumerate() {
            self.fail(test, failure);
            let is_last = index + 1 == failures.len();
            if at_once && !is_last {
                continue;
            }
            let happened = json!(failures[..=index]);
            let is_it = |case: &&Value| case["failures"] == happened && case["at_once"] == at_once;
            let case = cases.iter().find(is_it).expect("every case is there");
            // Again, in case that the first answers were from before the failure.
            for _ in 0..2 {
                for (parts, quorate) in [(&case["quorate"], true), (&case["inquorate"], false)] {
                    for part in parts.as_array().expect("a list") {
                        test.cluster.real().wait_members(&ids(part), quorate);
                    }
                }
            }
            // "One after another" means that the window of last_man_standing passes in between.
            if self.quorum.contains("last_man_standing") && !is_last {
                let members = ids(&case["quorate"][0]);
                let count = members.len() as u32;
                for node in members {
                    test.cluster
                        .real()
                        .node(node)
                        .wait_state("a lower quorum", |state| {
                            state.expected == count && state.quorum == count / 2 + 1
                        });
                }
            }
        }
    }

    fn fail(&self, test: &mut QnetdCluster, failure: &Value) {
        if failure == "device" {
            return test.kill_qnetd();
        }
        let cluster = test.cluster.real();
        if let Some(node) = failure["node"].as_u64() {
            return cluster.node(node as u32).kill();
        }
        if failure["link"].is_u64() {
            return cluster.partition(&[]);
        }
        let part = ids(&failure["split"]);
        let all = 1..=self.votes.len() as u32;
        let rest: Vec<u32> = all.filter(|node| !part.contains(node)).collect();
        cluster.partition(&[&part, &rest]);
    }
}
