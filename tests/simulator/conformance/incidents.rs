//! What administrators set in cmap during an incident, and the counters that they read afterwards.

use std::time::Duration;

use quorate_testkit::any_cluster::AnyCluster;
use quorate_testkit::command::{config, printed};
use quorate_testkit::compare::assert_same;
use quorate_testkit::{Cluster, Shell, wait_until};

/// Runs a history on two real and two simulated nodes, with a token timeout of 1 s.
fn compare(history: fn(&AnyCluster) -> String) -> String {
    let shell = Shell::new("incidents");
    let file = config(&shell, 2);
    let real = history(&AnyCluster::Real(Cluster::builder().nodes(2).start()));
    assert_same(
        "the history",
        &real,
        &history(&AnyCluster::simulated("incidents", &file)),
    );
    real
}

fn shell(cluster: &AnyCluster, node: u32, script: &str) -> String {
    printed(&cluster.run(node, &["sh", "-c", script]))
}

/// The counters of membership changes and links that are not 0. How often a real node counts
/// depends on the load.
fn counted(cluster: &AnyCluster, node: u32) -> String {
    let script = "corosync-cmapctl -m stats | sed -n -E \
        '/operational_(token_lost|entered)|consensus_timeouts|(up|down)_count/{/= 0$/!s/ .*//p}'";
    shell(cluster, node, script)
}

#[quorate_testkit::test("cluster corosync-cmapctl")]
fn keys_have_the_same_effect() {
    let text = compare(|cluster| {
        cluster.wait_members(&[1, 2], true);
        let set = "corosync-cmapctl -s totem.token u32 15000; corosync-cmapctl -g \
            runtime.config.totem.token runtime.config.totem.consensus runtime.config.totem.hold";
        // Node 1 is last, because it then holds the token for longer than the old timeout.
        let mut text = shell(cluster, 2, set) + &shell(cluster, 1, set);
        // A running timer keeps the old timeout until the token has passed again.
        shell(cluster, 1, "sleep 1; corosync-cmapctl -m stats -C totem");
        cluster.pause_for(2, Duration::from_secs(3));
        assert!(!counted(cluster, 1).contains("srp"), "no ring has formed");
        let force = "corosync-cmapctl -s runtime.force_gather str yes; corosync-cmapctl -g runtime.force_gather";
        text += &shell(cluster, 1, force);
        wait_until("a new ring", || {
            let counted = counted(cluster, 1);
            counted
                .contains("operational_entered")
                .then_some(())
                .ok_or(counted)
        });
        let delete =
            "corosync-cmapctl -d totem.token; corosync-cmapctl -g runtime.config.totem.token";
        text + &shell(cluster, 1, delete)
    });
    assert!(text.contains("consensus (u32) = 18000"), "{text}");
}

#[quorate_testkit::test("cluster corosync-cmapctl")]
fn counters_show_the_same() {
    let text = compare(|cluster| {
        cluster.wait_members(&[1, 2], true);
        let clear = "corosync-cmapctl -m stats -C all";
        let mut text = counted(cluster, 1)
            .lines()
            .filter(|key| key.contains("knet"))
            .collect::<String>();
        shell(cluster, 2, clear);
        cluster.pause_for(2, Duration::from_millis(1500));
        let misses = "corosync-cmapctl -m stats stats.schedmiss | awk -v now=$(date +%s) '\
            /delay/ && $4 > 1400 { print \"a long delay\", $2 } \
            /timestamp/ && ($4 / 1000 - now) ^ 2 > 3600 { print \"a wrong time\" }' | sort -u";
        text += &wait_until("the scheduling miss", || {
            Some(shell(cluster, 2, misses))
                .filter(|misses| !misses.is_empty())
                .ok_or(String::new())
        });
        shell(cluster, 2, clear);
        text += &shell(cluster, 2, misses);
        // The pause may have taken the link down.
        shell(
            cluster,
            1,
            "sleep 2; until corosync-cfgtool -n | grep -q ' connected'; do sleep 0.1; done",
        );
        cluster.wait_members(&[1, 2], true);
        shell(cluster, 1, clear);
        cluster.kill(2);
        cluster.wait_members(&[1], false);
        let after_kill = counted(cluster, 1);
        let kept = after_kill.lines().filter(|key| !key.contains("up_count"));
        text + &kept.collect::<Vec<_>>().join("\n")
    });
    for part in [
        "a long delay (flt)",
        "node2.link0.down_count",
        "token_lost",
        "consensus_timeouts",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
}
