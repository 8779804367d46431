//! Membership changes on real clusters: all members get the same callbacks.

use quorate_testkit::{Cluster, Node, Signal};

use super::history::{Callback, assert_agreement, count_epochs, parse};
use super::member::{Callbacks, Member};

fn three_nodes() -> Cluster {
    Cluster::on_any_transport().nodes(3).start()
}

/// Waits until the last callback of each member shows `nodes`, and checks that the members agree.
/// Epochs are returned as [`count_epochs`] counts them.
pub(crate) fn settle(members: &[&Member], nodes: u32) -> Vec<Vec<Callback>> {
    let mut logs: Vec<Vec<_>> = members
        .iter()
        .map(|member| {
            let what = format!("{nodes:#x} to be members");
            let text = member.wait_last(&what, |last| parse(last).members == nodes);
            text.iter().map(|line| parse(line)).collect()
        })
        .collect();
    assert_agreement(&logs);
    count_epochs(&mut logs);
    logs
}

fn refs(members: &[Member]) -> Vec<&Member> {
    members.iter().collect()
}

/// The last callback, with its absolute epoch.
pub(crate) fn last_callback(member: &Member) -> Callback {
    let callbacks = member.callbacks();
    parse(callbacks.last().expect("there are callbacks"))
}

fn last(log: &[Callback]) -> Callback {
    *log.last().expect("there are callbacks")
}

/// After `Members == 0` the program found its calls refused, deregistered, and was accepted again.
fn assert_came_back(member: &Member) {
    let text = member.text();
    let lines: Vec<_> = text
        .lines()
        .skip_while(|line| !line.contains("members=0 "))
        .collect();
    assert_eq!(lines[1], "query NCS_NOT_MEMBER epoch=0 members=0", "{text}");
    assert_eq!(lines[2], "deregistered NCS_SUCCESS", "{text}");
    assert!(lines.contains(&"registered again"), "{text}");
    let refusals = lines.iter().filter(|line| line.starts_with("refused"));
    assert!(
        refusals
            .clone()
            .all(|line| *line == "refused NCS_NOT_MEMBER"),
        "{text}"
    );
}

/// The node fails with all its programs.
#[quorate_testkit::test("cluster dropin")]
fn killed_node_is_reported_to_all() {
    let cluster = three_nodes();
    let mut members = Member::on_all(&cluster, Callbacks::Thread);
    drop(members.pop());
    cluster.node(3).kill();
    for log in settle(&refs(&members), 0x3) {
        // Node 3 has the highest address, so it is master; then node 2.
        assert_eq!(log[0], parse("epoch=0 members=0x7 failed=0 master=0x4"));
        assert_eq!(log[1], parse("epoch=1 members=0x3 failed=0x4 master=0x2"));
        assert_eq!(log.len(), 2);
    }
    cluster.node(3).start();
    cluster.wait_all_members();
    members.push(Member::start(cluster.node(3), Callbacks::Thread));
    for log in settle(&refs(&members), 0x7) {
        // The master stays when a node joins.
        assert_eq!(last(&log), parse("epoch=2 members=0x7 failed=0 master=0x2"));
    }
}

/// corosync 3.1 does not announce that it is being stopped.
#[quorate_testkit::test("cluster dropin")]
fn stopped_node_counts_as_failed() {
    let cluster = three_nodes();
    let members = Member::on_all(&cluster, Callbacks::Thread);
    cluster.node(1).stop();
    let [_, two, three] = &members[..] else {
        unreachable!("three nodes")
    };
    for log in settle(&[two, three], 0x6) {
        assert_eq!(log[1], parse("epoch=1 members=0x6 failed=0x1 master=0x4"));
        assert_eq!(log.len(), 2);
    }
    settle(&[&members[0]], 0);
    cluster.node(1).start();
    cluster.wait_all_members();
    settle(&refs(&members), 0x7);
    assert_came_back(&members[0]);
}

/// The program on the node without quorum is refused until the network has healed.
#[quorate_testkit::test("cluster dropin")]
fn minority_leaves_and_rejoins_after_healing() {
    let cluster = three_nodes();
    let members = Member::on_all(&cluster, Callbacks::Poll);
    cluster.partition(&[&[3], &[1, 2]]);
    for log in settle(&refs(&members[..2]), 0x3) {
        assert_eq!(log[1], parse("epoch=1 members=0x3 failed=0x4 master=0x2"));
        assert_eq!(log.len(), 2);
    }
    let cut_off = &members[2];
    let end = settle(&[cut_off], 0).remove(0);
    assert_eq!(last(&end), parse("epoch=0 members=0 failed=0 master=0"));
    cut_off.wait_line("it is refused", |line| line == "refused NCS_NOT_MEMBER");
    assert!(!cut_off.text().contains("registered again"));
    cluster.heal();
    for log in settle(&refs(&members), 0x7) {
        assert_eq!(last(&log), parse("epoch=2 members=0x7 failed=0 master=0x2"));
    }
    assert_came_back(cut_off);
}

#[quorate_testkit::test("cluster dropin")]
fn quorum_loss_ends_all_memberships() {
    let cluster = three_nodes();
    let members = Member::on_all(&cluster, Callbacks::Thread);
    cluster.partition(&[&[1], &[2], &[3]]);
    for log in settle(&refs(&members), 0) {
        assert_eq!(last(&log).epoch, last(&log[..log.len() - 1]).epoch);
    }
    cluster.heal();
    for (member, log) in members.iter().zip(settle(&refs(&members), 0x7)) {
        let before = log[..log.len() - 1].iter().map(|callback| callback.epoch);
        assert!(before.max() <= Some(last(&log).epoch), "{log:?}");
        assert_came_back(member);
    }
}

/// Whether the daemon was stopped or killed.
#[quorate_testkit::test("cluster dropin")]
fn program_survives_daemon_restart() {
    let cluster = three_nodes();
    let members = Member::on_all(&cluster, Callbacks::Thread);
    for end in [Node::stop as fn(&Node), Node::kill] {
        let before = last(&settle(&[&members[0]], 0x7)[0]);
        end(cluster.node(2));
        let own = last(&settle(&[&members[1]], 0)[0]);
        assert_eq!((own.epoch, own.failed), (before.epoch, 0));
        for log in settle(&[&members[0], &members[2]], 0x5) {
            assert_eq!(last(&log).epoch, before.epoch + 1);
            assert_eq!(last(&log).failed, 0x2);
        }
        cluster.node(2).start();
        for log in settle(&refs(&members), 0x7) {
            assert_eq!(last(&log).epoch, before.epoch + 2);
        }
    }
    assert_came_back(&members[1]);
}

/// The last program ends, and another one starts on a node that had one.
#[quorate_testkit::test("cluster dropin")]
fn program_restart_keeps_epoch_and_master() {
    let cluster = three_nodes();
    let mut members = Member::on_all(&cluster, Callbacks::Thread);
    cluster.node(3).kill();
    settle(&refs(&members[..2]), 0x3);
    let before = last_callback(&members[0]);
    members[0].say("end");
    members[0].wait_line("its end", |line| line == "deregistered NCS_SUCCESS");
    members[1].process.signal(Signal::SIGKILL);
    members.clear();
    let again = Member::start(cluster.node(2), Callbacks::Thread);
    settle(&[&again], 0x3);
    assert!(last_callback(&again).epoch >= before.epoch);
    assert_eq!(last_callback(&again).master, before.master);
}

/// There is one program in the cluster. It moves to a node where none has run, and back.
#[quorate_testkit::test("cluster dropin")]
fn program_moved_to_new_node_sees_no_lower_epoch() {
    // A lost token would raise the epoch between two of the moves.
    let cluster = Cluster::on_any_transport().nodes(3).token(5000).start();
    let active = Member::start(cluster.node(1), Callbacks::Thread);
    settle(&[&active], 0x7);
    cluster.node(3).kill();
    settle(&[&active], 0x3);
    cluster.node(3).start();
    settle(&[&active], 0x7);
    let before = last_callback(&active);
    drop(active);
    let mut first = None;
    for node in [2, 1, 3] {
        let moved = Member::start(cluster.node(node), Callbacks::Thread);
        settle(&[&moved], 0x7);
        let now = last_callback(&moved);
        assert!(now.epoch >= before.epoch, "{now:?} after {before:?}");
        assert_eq!(now.master, 0x4, "the highest address");
        assert_eq!(*first.get_or_insert(now), now, "the same on every node");
    }
}

/// Another group comes and goes while the only node with a program is suspended.
#[quorate_testkit::test("cluster dropin")]
fn suspended_node_is_evicted_and_sees_no_lower_epoch() {
    let cluster = three_nodes();
    let suspended = Member::start(cluster.node(1), Callbacks::Thread);
    settle(&[&suspended], 0x7);
    cluster.node(1).pause();
    cluster.wait_members(&[2, 3], true);
    let mut other = Member::start(cluster.node(2), Callbacks::Thread);
    settle(&[&other], 0x6);
    let before = last_callback(&other);
    other.say("end");
    other.wait_line("its end", |line| line == "deregistered NCS_SUCCESS");
    drop(other);
    cluster.node(1).resume();
    cluster.wait_all_members();
    suspended.wait_last("a later epoch", |last| parse(last).epoch > before.epoch);
    suspended.wait_line("its return", |line| line == "registered again");
    assert_came_back(&suspended);
}

/// The only program is on a node that keeps quorum. Another node forms rings of its own while it is cut off.
#[quorate_testkit::test("cluster dropin")]
fn node_with_higher_ring_number_counts_once() {
    let cluster = three_nodes();
    let member = Member::start(cluster.node(1), Callbacks::Thread);
    settle(&[&member], 0x7);
    let first = last_callback(&member).epoch;
    cluster.partition(&[&[1, 2], &[3]]);
    settle(&[&member], 0x3);
    for _ in 0..2 {
        cluster.node(3).restart();
        cluster.wait_members(&[3], false);
    }
    cluster.heal();
    settle(&[&member], 0x7);
    assert_eq!(last_callback(&member).epoch, first + 2);
    // It leaves and joins, in one ring change or in two.
    cluster.node(3).kill();
    cluster.node(3).start();
    member.wait_last("node 3 to be back", |last| {
        parse(last).members == 0x7 && parse(last).epoch > first + 2
    });
    assert_eq!(last_callback(&member).epoch, first + 4);
}

/// The guide's instruction for `Members == 0`, carried out in the callback.
#[quorate_testkit::test("cluster dropin")]
fn callback_registers_again_and_is_accepted() {
    let cluster = three_nodes();
    let inside = Member::start(cluster.node(1), Callbacks::RegisterInside);
    let other = Member::start(cluster.node(2), Callbacks::Thread);
    settle(&[&inside, &other], 0x7);
    cluster.partition(&[&[1], &[2, 3]]);
    inside.wait_line("it is refused", |line| line == "refused NCS_NOT_MEMBER");
    settle(&[&other], 0x6);
    cluster.heal();
    settle(&[&inside, &other], 0x7);
    assert_came_back(&inside);
}

/// Neither callbacks nor locks of other nodes wait for a program that cleans up.
#[quorate_testkit::test("cluster dropin")]
fn slow_callback_delays_no_other_node() {
    let cluster = three_nodes();
    let mut slow = Member::start(cluster.node(1), Callbacks::Slow);
    let other = Member::start(cluster.node(2), Callbacks::Thread);
    settle(&[&slow, &other], 0x7);
    cluster.partition(&[&[1], &[2, 3]]);
    settle(&[&slow], 0);
    settle(&[&other], 0x6);
    cluster.heal();
    settle(&[&other], 0x7);
    cluster.node(3).kill();
    settle(&[&other], 0x3);
    assert_eq!(last_callback(&slow).members, 0);
    slow.say("continue");
    settle(&[&slow, &other], 0x3);
}

/// The oldest member is suspended, so another one sends the state. It misses no callback.
#[quorate_testkit::test("cluster dropin")]
fn suspended_member_delays_no_joining_process() {
    let cluster = three_nodes();
    let oldest = Member::start(cluster.node(1), Callbacks::Thread);
    settle(&[&oldest], 0x7);
    let second = Member::start(cluster.node(2), Callbacks::Thread);
    settle(&[&second], 0x7);
    oldest.process.signal(Signal::SIGSTOP);
    let newcomer = Member::start(cluster.node(3), Callbacks::Thread);
    settle(&[&newcomer], 0x7);
    cluster.node(2).kill();
    settle(&[&newcomer], 0x5);
    assert_eq!(oldest.callbacks().len(), 1);
    oldest.process.signal(Signal::SIGCONT);
    settle(&[&oldest, &newcomer], 0x5);
}

/// The node ids are in the reverse order of the addresses.
#[quorate_testkit::test("cluster dropin")]
fn master_is_node_with_highest_address() {
    let cluster = Cluster::on_any_transport().nodes(3).prepare();
    for node in cluster.nodes() {
        let text = std::fs::read_to_string(node.config_path()).expect("it was written");
        let swapped = text
            .replace("nodeid: 1\n", "nodeid: first\n")
            .replace("nodeid: 3\n", "nodeid: 1\n")
            .replace("nodeid: first\n", "nodeid: 3\n");
        assert_ne!(text, swapped);
        node.write_config(&swapped);
        node.launch();
    }
    cluster.wait_all_members();
    let mut members = Member::on_all(&cluster, Callbacks::Thread);
    // The third node has id 1.
    drop(members.pop());
    cluster.node(3).kill();
    for log in settle(&refs(&members), 0x6) {
        assert_eq!(log[0], parse("epoch=0 members=0x7 failed=0 master=0x1"));
        assert_eq!(log[1], parse("epoch=1 members=0x6 failed=0x1 master=0x2"));
    }
}
