//! One test for each statement of Novell's page for NCS_EPOCH_CHANGE_CALLBACK, on a history of three nodes:
//! node 3 fails, and comes back.

use std::sync::LazyLock;

use quorate_testkit::Cluster;

use super::history::{Callback, count_epochs, parse};
use super::member::{Callbacks, Member};

/// What one program printed, and its callbacks.
struct Log {
    text: String,
    callbacks: Vec<Callback>,
}

/// The programs on nodes 1 to 3. Those that stay have three callbacks: all nodes, without node 3, all.
static LOGS: LazyLock<Vec<Log>> = LazyLock::new(|| {
    let cluster = Cluster::on_any_transport().nodes(3).start();
    let members = Member::on_all(&cluster, Callbacks::Thread);
    cluster.node(3).kill();
    for (member, nodes) in members.iter().zip([0x3, 0x3, 0]) {
        member.wait_last("node 3 to fail", |last| parse(last).members == nodes);
    }
    members[2].wait_line("it is refused", |line| line.starts_with("refused"));
    cluster.node(3).start();
    for member in &members {
        member.wait_last("node 3 to be back", |last| parse(last).members == 0x7);
    }
    members[2].wait_line("it is accepted", |line| line == "registered again");
    let log = |member: &Member| Log {
        text: member.text(),
        callbacks: member.callbacks().iter().map(|line| parse(line)).collect(),
    };
    members.iter().map(log).collect()
});

/// One field of the callbacks on a node that stayed.
fn field(log: &Log, field: impl Fn(&Callback) -> u32) -> Vec<u32> {
    log.callbacks.iter().map(field).collect()
}

#[quorate_testkit::test("cluster dropin")]
fn every_node_is_called_when_a_node_joins_or_leaves() {
    let calls: Vec<_> = LOGS.iter().map(|log| log.callbacks.len()).collect();
    assert_eq!(calls, [3, 3, 3]);
    assert_eq!(LOGS[0].callbacks, LOGS[1].callbacks);
}

#[quorate_testkit::test("cluster dropin")]
fn handle_is_the_one_from_register() {
    for log in LOGS.iter() {
        assert!(!log.text.contains("another handle"), "{}", log.text);
    }
}

#[quorate_testkit::test("cluster dropin")]
fn group_epoch_rises_by_one_when_a_node_joins_or_leaves() {
    let mut logs = [LOGS[0].callbacks.clone()];
    count_epochs(&mut logs);
    let epochs: Vec<_> = logs[0].iter().map(|callback| callback.epoch).collect();
    assert_eq!(epochs, [0, 1, 2]);
}

#[quorate_testkit::test("cluster dropin")]
fn members_has_the_nodes_in_the_cluster() {
    let members = field(&LOGS[0], |callback| callback.members);
    assert_eq!(members, [0x7, 0x3, 0x7]);
}

#[quorate_testkit::test("cluster dropin")]
fn failed_mask_has_the_nodes_failed_since_the_last_callback() {
    assert_eq!(field(&LOGS[0], |callback| callback.failed), [0, 0x4, 0]);
}

/// Node 3 has the highest address, then node 2.
#[quorate_testkit::test("cluster dropin")]
fn master_mask_has_the_master() {
    assert_eq!(field(&LOGS[0], |callback| callback.master), [0x4, 0x2, 0x2]);
}

#[quorate_testkit::test("cluster dropin")]
fn members_is_0_when_this_node_leaves() {
    let members = field(&LOGS[2], |callback| callback.members);
    assert_eq!(members, [0x7, 0, 0x7]);
}

#[quorate_testkit::test("cluster dropin")]
fn register_fails_until_the_node_is_back() {
    let refusals: Vec<_> = LOGS[2]
        .text
        .lines()
        .filter(|line| line.starts_with("refused"))
        .collect();
    assert_eq!(refusals, ["refused NCS_NOT_MEMBER"]);
}

#[quorate_testkit::test("cluster dropin")]
fn register_is_accepted_after_deregister() {
    let lines: Vec<_> = LOGS[2].text.lines().collect();
    let place = |wanted| lines.iter().position(|line| *line == wanted);
    let (deregistered, registered) = (place("deregistered NCS_SUCCESS"), place("registered again"));
    assert!(deregistered.is_some() && deregistered < registered);
}
