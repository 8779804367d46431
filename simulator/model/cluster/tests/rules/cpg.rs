//! cpg: membership and message order while nodes fail.

use std::collections::BTreeMap;
use std::time::Duration;

use proptest::collection::vec;
use proptest::prelude::*;
use quorate_cluster::{Cluster, OutputKind};
use quorate_engine::{ClientId, Compat, NodeId};
use quorate_proto::CsError::{self, *};
use quorate_proto::cpg::{Event, Request};
use quorate_scenario::DaemonState;
use quorate_scenario::log::{KeptUntil, LogEvent};

use crate::{cluster, cluster_of, config, ids, ms};

/// An event that a member received.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Delivery {
    /// Node and process ids of the members.
    View(Vec<(u32, u32)>),
    Message(u32, Vec<u8>),
    Other,
}

fn decode(message: &[u8]) -> Delivery {
    match Event::decode(message).expect("well formed") {
        Some(Event::Confchg { members, .. }) => {
            let member = |a: &quorate_proto::cpg::Address| (a.nodeid.get(), a.pid.get());
            Delivery::View(members.iter().map(member).collect())
        }
        Some(Event::Deliver { nodeid, data, .. }) => Delivery::Message(nodeid, data.to_vec()),
        _ => Delivery::Other,
    }
}

/// A cluster and the events that its cpg clients received.
struct TestCluster {
    cluster: Cluster,
    events: BTreeMap<ClientId, Vec<Delivery>>,
}

impl TestCluster {
    fn new(mut cluster: Cluster) -> Self {
        for node in cluster.nodes().collect::<Vec<_>>() {
            cluster.subscribe(node).expect("it is known");
        }
        TestCluster {
            cluster,
            events: BTreeMap::new(),
        }
    }

    fn request(&mut self, client: ClientId, request: &Request<'_>) -> CsError {
        self.cluster
            .request_cpg(client, request)
            .map_or(CS_ERR_LIBRARY, |reply| reply.error)
    }

    fn connect(&mut self, node: u32) -> ClientId {
        self.cluster
            .connect_cpg(NodeId(node))
            .expect("the node is up")
    }

    /// Connects and joins the group.
    fn member(&mut self, node: u32, pid: u32) -> ClientId {
        let client = self.connect(node);
        let (group, flags) = (&b"group"[..], 0);
        assert_eq!(
            self.request(client, &Request::Join { group, pid, flags }),
            CS_OK
        );
        client
    }

    fn mcast(&mut self, client: ClientId, data: &[u8]) -> CsError {
        let guarantee = 2;
        self.request(client, &Request::Mcast { guarantee, data })
    }

    fn settle(&mut self) {
        self.cluster.run_until_idle();
        self.collect_events();
    }

    fn collect_events(&mut self) {
        for output in self.cluster.take_outputs() {
            if let OutputKind::Event { client, message } = output.kind {
                self.events
                    .entry(client)
                    .or_default()
                    .push(decode(&message));
            }
        }
    }

    fn take(&mut self, client: ClientId) -> Vec<Delivery> {
        self.settle();
        let all = self.events.remove(&client).unwrap_or_default();
        all.into_iter()
            .filter(|event| *event != Delivery::Other)
            .collect()
    }
}

fn three_members() -> (TestCluster, [ClientId; 3]) {
    let mut test = TestCluster::new(cluster(&[1; 3], &[]));
    let members = [1, 2, 3].map(|node| {
        let member = test.member(node, 100 + node);
        test.settle();
        member
    });
    test.events.clear();
    (test, members)
}

const ALL: [(u32, u32); 3] = [(1, 101), (2, 102), (3, 103)];

#[test]
fn stopping_node_answers_no_request() {
    let (mut test, _) = three_members();
    let earlier = test.connect(1);
    test.cluster.leave(NodeId(1)).expect("the node is up");
    let later = test.connect(1);
    let group = b"group";
    let join = Request::Join {
        group,
        pid: 7,
        flags: 0,
    };
    for request in [join, Request::LocalGet, Request::Membership { group }] {
        assert!(test.cluster.request_cpg(earlier, &request).is_err());
        assert!(test.cluster.request_cpg(later, &request).is_err());
    }
}

/// All members receive all messages in one order, those of a sender in the order of sending.
#[test]
fn mcast_is_delivered_in_total_order() {
    let (mut test, members) = three_members();
    for (member, data) in [(2, b"a"), (0, b"b"), (1, b"c"), (0, b"d")] {
        assert_eq!(test.mcast(members[member], data), CS_OK);
    }
    let [one, two, three] = members.map(|member| test.take(member));
    assert!(one == two && two == three, "{one:?} {two:?} {three:?}");
    let at = |node, data: &[u8]| {
        let message = Delivery::Message(node, data.to_vec());
        one.iter().position(|event| *event == message)
    };
    let [a, b, c, d] = [at(3, b"a"), at(1, b"b"), at(2, b"c"), at(1, b"d")];
    assert!(
        a.is_some() && b.is_some() && c.is_some() && b < d,
        "{one:?}"
    );
    assert_eq!(one.len(), 4);
}

/// cpg's clients learn of a new ring before votequorum has synchronized.
#[test]
fn cpg_synchronizes_before_votequorum() {
    let (mut test, _) = three_members();
    test.cluster.take_log();
    test.cluster.kill(NodeId(3)).unwrap();
    test.settle();
    let log: Vec<String> = test.cluster.log().iter().map(ToString::to_string).collect();
    let first = |text: &str| log.iter().position(|line| line.contains(text));
    let steps = [
        "ring 1.",
        "cpg confchg group \"group\", members 1 2, joined none, left 3",
        "cpg totem_confchg",
        " quorate: ",
    ];
    let steps = steps.map(first);
    assert!(
        steps[0].is_some() && steps.is_sorted(),
        "{steps:?} {log:#?}"
    );
}

/// Messages sent during a partition are delivered after the membership change, within each part.
#[test]
fn pending_multicast_is_delivered_after_confchg() {
    let (mut test, [one, two, three]) = three_members();
    test.cluster.partition(&[ids(&[1]), ids(&[2, 3])]).unwrap();
    assert_eq!(test.mcast(one, b"alone"), CS_OK);
    assert_eq!(test.mcast(two, b"together"), CS_OK);
    let alone = vec![
        Delivery::View(ALL[..1].to_vec()),
        Delivery::Message(1, b"alone".to_vec()),
    ];
    let together = vec![
        Delivery::View(ALL[1..].to_vec()),
        Delivery::Message(2, b"together".to_vec()),
    ];
    assert_eq!(test.take(one), alone);
    assert_eq!(test.take(two), together);
    assert_eq!(test.take(three), together);
}

/// A message that was pending before a merge reaches both parts, after the membership change.
#[test]
fn pending_multicast_reaches_all_after_merge() {
    let (mut test, members) = three_members();
    test.cluster.partition(&[ids(&[1]), ids(&[2, 3])]).unwrap();
    test.settle();
    test.events.clear();
    test.cluster.kill(NodeId(3)).unwrap();
    test.cluster.heal();
    // Node 2 waits for the token, which does not come.
    assert_eq!(test.mcast(members[1], b"late"), CS_OK);
    let late = [
        Delivery::View(ALL[..2].to_vec()),
        Delivery::Message(2, b"late".to_vec()),
    ];
    for member in &members[..2] {
        let received = test.take(*member);
        assert!(received.ends_with(&late), "{received:?}");
    }
}

/// Flow control is on during synchronization and while the send queue is full.
#[test]
fn flow_control_is_on_during_sync_and_with_full_queue() {
    let (mut test, [one, ..]) = three_members();
    let node = NodeId(1);
    assert!(!test.cluster.is_flow_controlled(node));
    let data = vec![0; 1 << 20];
    for _ in 0..3 {
        assert!(!test.cluster.is_flow_controlled(node));
        assert_eq!(test.mcast(one, &data), CS_OK);
    }
    assert!(test.cluster.is_flow_controlled(node));
    assert!(!test.cluster.is_flow_controlled(NodeId(2)));
    assert_eq!(test.take(one).len(), 3);
    assert!(!test.cluster.is_flow_controlled(node));
    test.cluster.kill(NodeId(3)).unwrap();
    let mut held = false;
    while !test.cluster.is_idle() && test.cluster.run_event() {
        held |= test.cluster.is_flow_controlled(node);
    }
    assert!(held && !test.cluster.is_flow_controlled(node));
}

/// Larger ones overflow the buffer of the receiver's C library.
#[test]
fn mcast_fragments_must_match_total_size() {
    let (mut test, [one, two, _]) = three_members();
    let mut part = |client, kind, total, data: &[u8]| {
        let request = Request::PartialMcast {
            guarantee: 2,
            total,
            kind,
            data,
        };
        test.request(client, &request)
    };
    assert_eq!(part(one, 1, 4, b"abcde"), CS_ERR_INVALID_PARAM);
    assert_eq!(part(one, 2, 4, b"a"), CS_ERR_INVALID_PARAM);
    assert_eq!(part(one, 1, 4, b"ab"), CS_OK);
    assert_eq!(part(one, 3, 5, b"cd"), CS_ERR_INVALID_PARAM);
    assert_eq!(part(one, 2, 4, b"cde"), CS_ERR_INVALID_PARAM);
    assert_eq!(part(one, 3, 4, b"cd"), CS_OK);
    assert_eq!(part(one, 3, 4, b""), CS_ERR_INVALID_PARAM);
    assert_eq!(part(one, 9, 4, b""), CS_ERR_INVALID_PARAM);
    // A membership change aborts the message.
    assert_eq!(part(one, 1, 4, b"ab"), CS_OK);
    test.cluster.disconnect(two);
    test.settle();
    let last = Request::PartialMcast {
        guarantee: 2,
        total: 4,
        kind: 3,
        data: b"cd",
    };
    assert_eq!(test.request(one, &last), CS_ERR_INTERRUPT);
}

#[test]
fn zero_copy_returns_not_supported() {
    let (mut test, [one, ..]) = three_members();
    assert_eq!(test.request(one, &Request::ZeroCopy), CS_ERR_NOT_SUPPORTED);
}

/// The process list that the node has multicast earlier must not add it again.
#[test]
fn process_that_ends_during_sync_is_removed() {
    for steps in 0..40 {
        let (mut test, [one, _, three]) = three_members();
        test.cluster.partition(&[ids(&[1, 2]), ids(&[3])]).unwrap();
        test.settle();
        test.cluster.heal();
        while !test.cluster.is_flow_controlled(NodeId(1)) {
            assert!(test.cluster.run_event());
        }
        for _ in 0..steps {
            test.cluster.run_event();
        }
        test.cluster.disconnect(three);
        let received = test.take(one);
        let last = received
            .iter()
            .rev()
            .find(|event| matches!(event, Delivery::View(_)));
        assert_eq!(
            last,
            Some(&Delivery::View(ALL[..2].to_vec())),
            "after {steps}: {received:?}"
        );
    }
}

const NODE_DOWN: u32 = 3;

/// Node and reason of each process that left and joined, for each membership change that a client
/// receives until the cluster is idle.
fn changes(test: &mut TestCluster, events: ClientId) -> Vec<[Vec<(u32, u32)>; 2]> {
    test.cluster.run_until_idle();
    let outputs = test.cluster.take_outputs().into_iter();
    let messages = outputs.filter_map(|output| match output.kind {
        OutputKind::Event { client, message } if client == events => Some(message),
        _ => None,
    });
    let list = |processes: &[quorate_proto::cpg::Address]| {
        let reasons = processes.iter().map(|a| (a.nodeid.get(), a.reason.get()));
        reasons.collect::<Vec<_>>()
    };
    let changes = messages.filter_map(|message| match Event::decode(&message) {
        Ok(Some(Event::Confchg { left, joined, .. })) => Some([list(left), list(joined)]),
        _ => None,
    });
    changes.collect()
}

/// Lost nodes are determined against the last synchronized ring: groups were not notified of later
/// ones.
#[test]
fn aborted_sync_reports_lost_nodes_with_next_ring() {
    let (mut test, [one, ..]) = three_members();
    test.cluster.partition(&[ids(&[1, 2]), ids(&[3])]).unwrap();
    while !test.cluster.is_flow_controlled(NodeId(1)) {
        assert!(test.cluster.run_event());
    }
    test.collect_events();
    assert_eq!(
        test.events.remove(&one),
        None,
        "the ring has not synchronized"
    );

    test.cluster.kill(NodeId(2)).unwrap();
    let both = vec![(2, NODE_DOWN), (3, NODE_DOWN)];
    assert_eq!(changes(&mut test, one), [[both, vec![]]]);
}

/// A node that restarts before the others notice is a member of both rings, but its processes are
/// gone.
#[test]
fn quickly_restarted_node_reports_node_down() {
    let (mut test, [one, ..]) = three_members();
    test.cluster.kill(NodeId(3)).unwrap();
    test.cluster.up(NodeId(3)).unwrap();
    let lost = vec![(3, NODE_DOWN)];
    assert_eq!(changes(&mut test, one), [[lost, vec![]]]);
}

#[derive(Clone, Debug)]
enum Op {
    Member(u32),
    End(usize),
    Leave(usize),
    Mcast(usize, usize),
    Up(u32),
    Kill(u32),
    Stop(u32),
    Pause(u32),
    Resume(u32),
    Partition(Vec<usize>),
    Heal,
    Steps(usize),
    Wait(u64),
    Settle,
}

const NODES: u32 = 4;

fn op() -> impl Strategy<Value = Op> {
    let node = || 1..=NODES;
    prop_oneof![
        6 => node().prop_map(Op::Member),
        2 => any::<usize>().prop_map(Op::End),
        1 => any::<usize>().prop_map(Op::Leave),
        12 => (any::<usize>(), 0..4usize).prop_map(|(index, count)| Op::Mcast(index, count)),
        3 => node().prop_map(Op::Up),
        2 => node().prop_map(Op::Kill),
        1 => node().prop_map(Op::Stop),
        1 => node().prop_map(Op::Pause),
        2 => node().prop_map(Op::Resume),
        3 => vec(0..3usize, NODES as usize).prop_map(Op::Partition),
        2 => Just(Op::Heal),
        4 => (1..12usize).prop_map(Op::Steps),
        3 => (0..9000u64).prop_map(Op::Wait),
        2 => Just(Op::Settle),
    ]
}

/// A member: its node, its process id, its connection.
type Member = (u32, u32, ClientId);

fn play_op(test: &mut TestCluster, members: &mut Vec<Member>, number: u32, op: &Op) {
    let pick = |index: usize| (!members.is_empty()).then(|| index % members.len().max(1));
    match op {
        Op::Member(node) => {
            if test.cluster.daemon_state(NodeId(*node)) == Some(DaemonState::Up) {
                members.push((*node, number, test.member(*node, number)));
            }
        }
        Op::End(index) => {
            if let Some(at) = pick(*index) {
                test.cluster.disconnect(members.remove(at).2);
            }
        }
        Op::Leave(index) => {
            if let Some(at) = pick(*index) {
                let (_, pid, client) = members.remove(at);
                let group = &b"group"[..];
                test.request(client, &Request::Leave { group, pid });
                test.cluster.disconnect(client);
            }
        }
        Op::Mcast(index, count) => {
            for part in 0..*count {
                if let Some(at) = pick(*index) {
                    test.mcast(members[at].2, format!("{number} {part}").as_bytes());
                }
            }
        }
        Op::Up(node) => drop(test.cluster.up(NodeId(*node))),
        Op::Kill(node) => drop(test.cluster.kill(NodeId(*node))),
        Op::Stop(node) => drop(test.cluster.leave(NodeId(*node))),
        Op::Pause(node) => drop(test.cluster.pause(NodeId(*node))),
        Op::Resume(node) => drop(test.cluster.resume(NodeId(*node))),
        Op::Partition(group_of) => {
            let group = |group| {
                let here = |&node: &u32| group_of[node as usize - 1] == group;
                ids(&(1..=NODES).filter(here).collect::<Vec<_>>())
            };
            let groups = [group(0), group(1), group(2)];
            test.cluster.partition(&groups).expect("known nodes");
        }
        Op::Heal => test.cluster.heal(),
        Op::Steps(steps) => (0..*steps).for_each(|_| {
            test.cluster.run_event();
        }),
        Op::Wait(wait) => test.cluster.run_until(test.cluster.now() + ms(*wait)),
        Op::Settle => test.cluster.run_until_idle(),
    }
    test.collect_events();
    // A stopped node closes its connections.
    members.retain(|(node, ..)| {
        let running = test.cluster.daemon_state(NodeId(*node));
        !matches!(running, Some(DaemonState::Down | DaemonState::Leaving))
    });
}

/// Plays a history, merges all nodes, and lets every member multicast once more.
fn play(ops: &[Op]) -> (TestCluster, Vec<Member>) {
    let config = config(&[1; NODES as usize], &[]);
    let mut test = TestCluster::new(cluster_of(config, Compat::default()));
    let mut members = Vec::new();
    for (number, op) in (1..).zip(ops) {
        play_op(&mut test, &mut members, number, op);
    }
    test.cluster.heal();
    test.settle();
    for node in 1..=NODES {
        let _ = test.cluster.resume(NodeId(node));
        let _ = test.cluster.up(NodeId(node));
    }
    test.settle();
    for (node, pid, client) in &members {
        assert_eq!(
            test.mcast(*client, format!("last of {node} {pid}").as_bytes()),
            CS_OK
        );
    }
    test.settle();
    members.sort_unstable_by_key(|(node, pid, _)| (*node, *pid));
    (test, members)
}

/// The messages that both received, in the order of the first.
fn common(one: &[Delivery], other: &[Delivery]) -> Vec<Delivery> {
    let is_message = |event: &&Delivery| matches!(event, Delivery::Message(..));
    let received = one.iter().filter(is_message);
    received
        .filter(|message| other.contains(message))
        .cloned()
        .collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    /// Finally every member sees the same membership; any two received common messages once and in
    /// the same order; all receive the last messages.
    #[test]
    fn random_history_keeps_members_consistent(ops in vec(op(), 1..60)) {
        let (test, members) = play(&ops);
        let nothing = Vec::new();
        let received = |client: &ClientId| test.events.get(client).unwrap_or(&nothing);
        let expected: Vec<_> = members.iter().map(|(node, pid, _)| (*node, *pid)).collect();
        for (_, _, client) in &members {
            let events = received(client);
            let last = events.iter().rposition(|event| matches!(event, Delivery::View(_)));
            let last = last.expect("it has joined");
            prop_assert_eq!(&events[last], &Delivery::View(expected.clone()));
            let received_last = |pair: &(u32, u32)| {
                let text = format!("last of {} {}", pair.0, pair.1);
                events[last..].contains(&Delivery::Message(pair.0, text.into_bytes()))
            };
            prop_assert!(expected.iter().all(received_last), "{events:?}");
        }
        let clients: Vec<_> = test.events.keys().collect();
        for (at, one) in clients.iter().enumerate() {
            let own = common(received(one), received(one));
            let mut once = own.iter().map(|event| format!("{event:?}")).collect::<Vec<_>>();
            once.sort_unstable();
            once.dedup();
            prop_assert_eq!(once.len(), own.len(), "{:?}", own);
            for other in &clients[at + 1..] {
                prop_assert_eq!(
                    common(received(one), received(other)),
                    common(received(other), received(one))
                );
            }
        }
    }

    #[test]
    fn random_history_is_deterministic(ops in vec(op(), 1..40)) {
        let (one, _) = play(&ops);
        let (other, _) = play(&ops);
        prop_assert_eq!(one.cluster.log(), other.cluster.log());
        prop_assert_eq!(one.events, other.events);
    }
}

/// The cluster of [`three_members`] with these defects, after node 3 has been killed and before the
/// others notice that.
fn broken_ring(compat: Compat) -> (TestCluster, [ClientId; 3]) {
    let mut test = TestCluster::new(cluster_of(config(&[1; 3], &[]), compat));
    let members = [1, 2, 3].map(|node| test.member(node, 100 + node));
    test.settle();
    test.cluster.kill(NodeId(3)).expect("the node is up");
    (test, members)
}

impl TestCluster {
    /// Runs until node 1 has been in its next ring for this long.
    fn enter_next_ring(&mut self, delay: Duration) {
        let rings = |cluster: &Cluster| cluster.progress(NodeId(1)).membership_changes;
        let before = rings(&self.cluster);
        while rings(&self.cluster) == before {
            assert!(self.cluster.run_event(), "no ring has formed");
        }
        self.cluster.run_until(self.cluster.now() + delay);
    }

    /// The process ids that a node lists in the group.
    fn listed_on(&mut self, node: u32) -> Vec<u32> {
        self.settle();
        let witness = self.member(node, 999);
        let events = self.take(witness);
        self.cluster.disconnect(witness);
        self.settle();
        let [Delivery::View(members)] = &events[..] else {
            panic!("a joining process has received {events:?}");
        };
        let pids = members.iter().map(|(_, pid)| *pid);
        pids.filter(|pid| *pid != 999).collect()
    }

    fn logged_dead_members(&mut self) -> Vec<KeptUntil> {
        let events = self.cluster.take_log().into_iter();
        let dead = events.filter_map(|record| match record.event {
            LogEvent::DeadMember { until, .. } => Some(until),
            _ => None,
        });
        dead.collect()
    }
}

fn with_dead_members() -> Compat {
    Compat {
        dead_members: true,
        ..Compat::default()
    }
}

#[test]
fn leave_that_overtakes_join_keeps_process_until_its_node_stops() {
    for (compat, listed, logged) in [
        (Compat::default(), &[101, 102][..], &[][..]),
        (with_dead_members(), &[7, 101, 102], &[KeptUntil::Restart]),
    ] {
        let (mut test, _) = broken_ring(compat);
        let victim = test.member(1, 7);
        test.enter_next_ring(Duration::ZERO);
        test.cluster.disconnect(victim);
        assert_eq!([test.listed_on(1), test.listed_on(2)], [listed; 2]);
        assert_eq!(test.logged_dead_members(), logged);

        test.cluster.up(NodeId(3)).expect("the node is down");
        assert_eq!(test.listed_on(3), listed);
        test.cluster.kill(NodeId(1)).expect("the node is up");
        assert_eq!(test.listed_on(2), [102]);
    }
}

#[test]
fn leave_after_list_of_processes_keeps_process_on_other_nodes_until_next_ring() {
    for compat in [Compat::default(), with_dead_members()] {
        let mut ghosts = 0;
        for micros in (0..2000).step_by(50) {
            let (mut test, members) = broken_ring(compat);
            test.enter_next_ring(Duration::from_micros(micros));
            test.cluster.disconnect(members[0]);
            assert_eq!(test.listed_on(1), [102]);
            let listed = test.listed_on(2);
            match test.logged_dead_members()[..] {
                [] => assert_eq!(listed, [102]),
                [KeptUntil::NextRing] => assert_eq!(listed, [101, 102]),
                ref other => panic!("the log has {other:?}"),
            }
            ghosts += listed.len() - 1;

            test.cluster.up(NodeId(3)).expect("the node is down");
            assert_eq!(test.listed_on(2), [102]);
        }
        assert_eq!(ghosts > 0, compat.dead_members);
    }
}
