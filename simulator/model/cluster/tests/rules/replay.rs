//! Replay of recordings of one node.

use std::collections::BTreeMap;
use std::time::Duration;

use proptest::prelude::*;
use quorate_cluster::Cluster;
use quorate_cluster::player::ScenarioPlayer;
use quorate_cluster::replay::{Replay, replay};
use quorate_conf::ClusterConfig;
use quorate_engine::{ClientId, Compat, NodeId, Request};
use quorate_scenario::log::{LogEvent, LogLine, Record, View};
use quorate_scenario::{DaemonState, ExpectedVotes, Operation, Votes};
use quorate_testkit::random::is_long;

/// The recorded node.
const HERE: NodeId = NodeId(1);

/// Records as `quorate record` does on [`HERE`].
struct Recorder {
    records: Vec<Record>,
    client: Option<ClientId>,
}

impl Recorder {
    fn new() -> Self {
        let began = "2026-01-01T00:00:00Z".to_owned();
        let mut recorder = Self {
            records: Vec::new(),
            client: None,
        };
        recorder.write(Duration::ZERO, LogEvent::Recording { version: 1, began });
        recorder
    }

    fn write(&mut self, at: Duration, event: LogEvent) {
        let node = Some(HERE);
        self.records.push(Record { at, node, event });
    }

    fn record_state(&mut self, cluster: &mut Cluster) {
        self.record_outputs(cluster);
        let now = cluster.now();
        match (self.client, cluster.daemon_state(HERE)) {
            (None, Some(DaemonState::Up)) => {
                let keys = cluster.config().keys().iter();
                let keys = keys.map(|(key, value)| (key.to_owned(), value.to_string()));
                let keys: BTreeMap<_, _> = keys.collect();
                self.write(now, LogEvent::Connected);
                self.write(now, LogEvent::Configured { keys });
                let client = cluster.connect(HERE).unwrap();
                let (context, flags) = (0, 2);
                cluster
                    .request(client, Request::TrackStart { context, flags })
                    .unwrap();
                self.client = Some(client);
                self.record_outputs(cluster);
            }
            (Some(_), Some(DaemonState::Down)) => {
                self.write(
                    now,
                    LogEvent::Disconnected {
                        reason: "gone".to_owned(),
                    },
                );
                self.client = None;
            }
            _ => {}
        }
        if let (Some(_), Some(engine)) = (self.client, cluster.engine(HERE)) {
            self.write(now, LogEvent::View(View::of(engine)));
        }
    }

    fn record_outputs(&mut self, cluster: &mut Cluster) {
        let is_service_event = |record: &Record| match record.event {
            LogEvent::Notification { client, .. } => Some(ClientId(client)) == self.client,
            _ => false,
        };
        let log = cluster.take_log();
        self.records
            .extend(log.into_iter().filter(is_service_event));
    }

    fn lines(self) -> Vec<LogLine> {
        let lines = (1..).zip(self.records);
        lines
            .map(|(number, record)| LogLine { number, record })
            .collect()
    }
}

/// Records operations, each on an idle cluster.
fn record(config: &ClusterConfig, operations: &[Operation]) -> Vec<LogLine> {
    record_from(0, config, operations)
}

/// As `record`, without the first operations.
fn record_from(first: usize, config: &ClusterConfig, operations: &[Operation]) -> Vec<LogLine> {
    let mut cluster = Cluster::new(config.clone(), Compat::default(), 7);
    let mut recorder = Recorder::new();
    cluster.start_all().unwrap();
    cluster.run_until_idle();
    for (number, operation) in operations.iter().enumerate() {
        cluster.run_until(cluster.now() + Duration::from_secs(5));
        if number >= first {
            recorder.record_state(&mut cluster);
        }
        if cluster.operate(operation).is_ok() {
            cluster.run_until_idle();
        }
    }
    recorder.record_state(&mut cluster);
    recorder.lines()
}

fn replayed(config: &ClusterConfig, operations: &[Operation]) -> Replay {
    replay("recording", &record(config, operations), Compat::default()).unwrap()
}

/// Runs the scenario as `quorate run` does and checks its expectations.
fn check(replay: &Replay) {
    assert_eq!(replay.deviations, []);
    assert_eq!(replay.node, HERE);
    let scenario = &replay.scenario;
    let mut cluster = quorate_cluster::player::start(scenario).unwrap();
    let mut player = ScenarioPlayer::new(scenario);
    for _ in &scenario.steps {
        player.run_step(&mut cluster);
    }
    for check in player.finish(&cluster, &Default::default(), None) {
        assert_eq!(check.failure, None, "{}", check.name);
    }
}

fn ids(nodes: &[u32]) -> Vec<NodeId> {
    nodes.iter().copied().map(NodeId).collect()
}

fn set_votes(node: u32, votes: u32) -> Operation {
    let node = NodeId(node);
    Operation::SetVotes(Votes {
        on: Some(node),
        node,
        votes,
    })
}

#[test]
fn replay_of_history_has_no_deviation() {
    let config = ClusterConfig::with_nodes(1..=3);
    let on = NodeId(2);
    check(&replayed(
        &config,
        &[
            Operation::Kill(ids(&[3])),
            Operation::Up(ids(&[3])),
            Operation::Partition(vec![ids(&[1]), ids(&[2, 3])]),
            Operation::Heal,
            set_votes(3, 2),
            Operation::SetExpected(ExpectedVotes { node: on, votes: 5 }),
            Operation::Leave(ids(&[3])),
            Operation::Up(ids(&[3])),
            Operation::Kill(ids(&[1])),
            Operation::Kill(ids(&[2])),
            Operation::Up(ids(&[1])),
            Operation::Up(ids(&[2])),
            Operation::Pause(ids(&[2])),
            Operation::Resume(ids(&[2])),
        ],
    ));
}

/// A busy corosync shows the members of its next ring before it sends their list.
#[test]
fn view_during_synchronization_is_no_deviation() {
    let config = ClusterConfig::with_nodes(1..=3);
    let partition = Operation::Partition(vec![ids(&[1]), ids(&[2, 3])]);
    let mut lines = record(&config, &[partition, Operation::Heal]);
    let views = lines.iter().enumerate();
    let mut views = views.filter_map(|(index, line)| match &line.record.event {
        LogEvent::View(view) => Some((index, view.clone())),
        _ => None,
    });
    let (_, healed) = views.next_back().unwrap();
    let (index, alone) = views.next_back().unwrap();
    let mut early = lines[index + 1].clone();
    early.record.event = LogEvent::View(View {
        ring: healed.ring,
        members: healed.members,
        ..alone
    });
    lines.insert(index + 1, early);
    check(&replay("recording", &lines, Compat::default()).unwrap());
}

/// A restarted node has its configured votes, a separated node keeps the changed ones.
#[test]
fn replay_tells_restart_from_partition() {
    let config = ClusterConfig::with_nodes(1..=3);
    let kill = [
        set_votes(3, 4),
        Operation::Kill(ids(&[3])),
        Operation::Up(ids(&[3])),
    ];
    let cut = [
        set_votes(3, 4),
        Operation::Partition(vec![ids(&[3])]),
        Operation::Heal,
    ];
    for (history, expected) in [(kill, "Kill"), (cut, "Partition")] {
        let replay = replayed(&config, &history);
        check(&replay);
        let steps = format!("{:?}", replay.scenario.steps);
        assert!(
            steps.contains(&format!("{expected}([")),
            "{expected}: {steps}"
        );
    }
}

/// A node is already lost when the recording starts.
#[test]
fn replay_of_recording_that_starts_late_has_no_deviation() {
    let config = ClusterConfig::with_nodes(1..=4);
    let history = [
        Operation::Kill(ids(&[3])),
        set_votes(2, 3),
        Operation::Partition(vec![ids(&[1]), ids(&[2, 4])]),
        Operation::Up(ids(&[3])),
        Operation::Heal,
    ];
    let begun = |first| {
        let lines = record_from(first, &config, &history);
        replay("recording", &lines, Compat::default()).unwrap()
    };
    for first in 0..3 {
        check(&begun(first));
    }
    // The ring in which votes were changed determines the others' expected votes, which show too
    // late.
    let deviations = begun(3).deviations;
    assert_eq!(deviations.len(), 2, "{deviations:?}");
    assert!(
        deviations[0]
            .text
            .starts_with("notification: recorded expected 6, simulated ")
    );
    assert!(
        deviations[1]
            .text
            .starts_with("node 2: recorded state 1 votes 3 expected 5 ")
    );
}

#[test]
fn replay_invalid_recording_returns_error() {
    let line = |number, record: &str| {
        let record = serde_json::from_str(record).unwrap();
        LogLine { number, record }
    };
    let began = r#"{"time_us":0,"event":"recording","version":1,"began":""}"#;
    let keys =
        |keys: &str| format!(r#"{{"time_us":1,"node":1,"event":"configured","keys":{{{keys}}}}}"#);
    let event =
        r#"{"time_us":2,"node":1,"event":"notification","client":1,"notification":"nonsense"}"#;
    let one = r#""quorum.provider":"corosync_votequorum","nodelist.node.0.nodeid":"1""#;
    let other = one.replace(":\"1\"", ":\"2\"");
    for (lines, expected) in [
        (vec![event.to_owned()], "f:1: not a recording"),
        (vec![began.to_owned()], "f:1: corosync did not run"),
        (vec![began.to_owned(), keys("")], "f:2: the configuration: "),
        (
            vec![began.to_owned(), keys(&other)],
            "f:2: nodelist does not contain",
        ),
        (
            vec![began.to_owned(), keys(one), event.to_owned()],
            "f:3: unknown notification",
        ),
    ] {
        let lines: Vec<_> = (1..).zip(&lines).map(|(n, text)| line(n, text)).collect();
        let error = replay("f", &lines, Compat::default())
            .unwrap_err()
            .to_string();
        assert!(error.starts_with(expected), "{error}");
    }
}

fn topology(nodes: u32) -> impl Strategy<Value = Operation> {
    let node = 1..=nodes;
    let part = proptest::collection::vec(0..3usize, nodes as usize).prop_map(|parts| {
        let group = |part| {
            let nodes = (1..).zip(&parts).filter(|(_, other)| **other == part);
            nodes.map(|(node, _)| NodeId(node)).collect::<Vec<_>>()
        };
        Operation::Partition((0..3).map(group).collect())
    });
    prop_oneof![
        2 => node.clone().prop_map(|node| Operation::Kill(ids(&[node]))),
        2 => node.clone().prop_map(|node| Operation::Up(ids(&[node]))),
        1 => node.prop_map(|node| Operation::Leave(ids(&[node]))),
        2 => part,
        2 => Just(Operation::Heal),
    ]
}

fn votes(nodes: u32) -> impl Strategy<Value = Operation> {
    let node = 1..=nodes;
    let expected = |(node, votes)| {
        Operation::SetExpected(ExpectedVotes {
            node: NodeId(node),
            votes,
        })
    };
    prop_oneof![
        (node.clone(), 0..4u32).prop_map(|(node, votes)| set_votes(node, votes)),
        (node, 1..9u32).prop_map(expected),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: if is_long() { 100 } else { 25 }, ..ProptestConfig::default() })]

    /// Any topology change, including those of the recorded node, can be reproduced.
    #[test]
    fn replay_of_random_topology_has_no_deviation(history in proptest::collection::vec(topology(4), 1..14)) {
        check(&replayed(&ClusterConfig::with_nodes(1..=4), &history));
    }

    /// Vote changes that the node did not observe are unknown. They are either reported as
    /// deviations or have no effect on the node.
    #[test]
    fn replay_of_random_votes_has_no_deviation(
        history in proptest::collection::vec(prop_oneof![topology(3), votes(3)], 1..14)
    ) {
        let replay = replayed(&ClusterConfig::with_nodes(1..=3), &history);
        if replay.deviations.is_empty() {
            check(&replay);
        }
    }
}
