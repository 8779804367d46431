//! Groups in which some programs use the library of the last release.
//!
//! `make check-ncs-upgrade` builds that library from git's history, and names it in `QUORATE_RELEASED_NCSSDK`.

use std::env;
use std::path::PathBuf;

use quorate_testkit::{Cluster, Node, Requirements, Suite, wait_until};

use super::changes::{last_callback, settle};
use super::history::parse;
use super::member::{Callbacks, Member};

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = Requirements::of("cluster dropin");
    if let Some(library) = released_library() {
        let needs = needs.file(library);
        suite.test_with(
            "upgrade_evicts_nobody_and_keeps_the_guarantees",
            &needs,
            upgrade_evicts_nobody_and_keeps_the_guarantees,
        );
        suite.test_with("downgrade_evicts_nobody", &needs, downgrade_evicts_nobody);
    }
}

fn released_library() -> Option<PathBuf> {
    env::var_os("QUORATE_RELEASED_NCSSDK").map(PathBuf::from)
}

fn released(node: &Node) -> Member {
    Member::with_library(node, Callbacks::Thread, released_library())
}

fn current(node: &Node) -> Member {
    Member::start(node, Callbacks::Thread)
}

/// Restarts node 3, quickly and then slowly. Both programs must count each change, and stay registered.
fn restart_third_node(cluster: &Cluster, members: [&Member; 2], start: fn(&Node) -> Member) {
    for end in [Node::kill as fn(&Node), Node::stop] {
        let third = start(cluster.node(3));
        settle(&[members[0], members[1], &third], 0x7);
        let before = last_callback(members[0]).epoch;
        end(cluster.node(3));
        drop(third);
        cluster.node(3).start();
        for member in members {
            member.wait_last("node 3 to be back", |last| parse(last).epoch == before + 2);
            assert!(!member.text().contains("members=0 "), "{}", member.text());
        }
        settle(&members, 0x7);
    }
}

/// Replaces the library node by node, while a lock is held and nodes restart. Returns the programs of nodes 1 and 2.
fn replace_library(
    cluster: &Cluster,
    from: fn(&Node) -> Member,
    to: fn(&Node) -> Member,
) -> [Member; 2] {
    let mut holder = from(cluster.node(1));
    assert_eq!(holder.try_lock(), "NCS_SUCCESS holder=0");
    let mut second = to(cluster.node(2));
    for third in [from, to] {
        restart_third_node(cluster, [&holder, &second], third);
        assert_eq!(second.try_lock(), "NCS_TRYLOCK_HELD holder=0x1");
    }
    holder.say("end");
    wait_until("the lock to be free", || {
        let result = second.try_lock();
        result
            .starts_with("NCS_SUCCESS")
            .then_some(())
            .ok_or(result)
    });
    let mut first = to(cluster.node(1));
    restart_third_node(cluster, [&first, &second], to);
    assert_eq!(first.try_lock(), "NCS_TRYLOCK_HELD holder=0x2");
    [first, second]
}

fn upgrade_evicts_nobody_and_keeps_the_guarantees() {
    let cluster = Cluster::on_any_transport().nodes(3).start();
    let [first, holder] = replace_library(&cluster, released, current);
    drop(first);
    cluster.node(2).pause();
    cluster.wait_members(&[1, 3], true);
    cluster.node(2).resume();
    holder.wait_line("its eviction", |line| line.contains("members=0 "));
}

fn downgrade_evicts_nobody() {
    let cluster = Cluster::on_any_transport().nodes(3).start();
    replace_library(&cluster, current, released);
}
