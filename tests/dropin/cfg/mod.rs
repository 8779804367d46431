//! Compares our libcfg with the original on private corosync clusters. `host_programs` has what all client libraries
//! have in common.

use std::path::PathBuf;

use quorate_testkit::compare::{assert_same, run, run_tool_with_both, run_with_both};
use quorate_testkit::{CProgram, Cluster, Library, Load, wait_until};

const TOOL: &str = "corosync-cfgtool";

const NEEDS: &str = "cluster dropin corosync-cfgtool corosync/cfg.h corosync/cmap.h";

fn program() -> PathBuf {
    CProgram::new("cfg-calls")
        .source("tests/dropin/cfg/calls.c")
        .link("cfg")
        .link("cmap")
        .flag("-pthread")
        .build()
}

/// Three nodes with a token timeout that a busy machine does not reach: corosync refuses calls while
/// its membership changes.
fn cluster() -> Cluster {
    let cluster = Cluster::builder().nodes(3).token(10_000).start();
    cluster.node(1).wait_links_measured(2);
    cluster
}

#[quorate_testkit::test(NEEDS)]
fn calls_return_same_results() {
    let cluster = cluster();
    let (node, program) = (cluster.node(1), program());
    let long = "r".repeat(300);
    for (arguments, part) in [
        (&["status", "0", "1", "2", "3", "9"][..], "\"0 10.77.0.1\""),
        (
            &["addresses", "0", "1", "2", "3", "9"],
            "local_get = CS_OK 1",
        ),
        (&["tracking"], "dispatch = CS_ERR_TRY_AGAIN"),
        (&["kill", "9", "reason"], "CS_ERR_NOT_EXIST"),
        (&["kill", "9", &long[..255]], "CS_ERR_NOT_EXIST"),
        (&["kill", "9", &long[..256]], "kill_node"),
        (&["kill", "9", &long], "kill_node"),
        (&["shutdown", "0", "n"], "try_shutdown = CS_ERR_BUSY"),
        (&["shutdown", "0", "yn"], "try_shutdown = CS_ERR_BUSY"),
        (&["shutdown", "0", "sn"], "try_shutdown = CS_ERR_BUSY"),
        (&["shutdown", "0", "fn"], "try_shutdown = CS_ERR_BUSY"),
    ] {
        let text = run_with_both(node, &program, arguments);
        assert!(text.contains(part), "{arguments:?}: {text}");
    }
}

#[quorate_testkit::test(NEEDS)]
fn ipv6_addresses_are_same() {
    let cluster = Cluster::builder().prepare();
    let node = cluster.node(1);
    // Corosync does not report an address that begins with a zero byte, such as ::1.
    let address = "2001:db8::1";
    let added = node
        .command("ip")
        .args(["address", "add", address, "dev", "lo", "nodad"])
        .status();
    assert!(added.expect("ip runs").success());
    let text = std::fs::read_to_string(node.config_path()).unwrap();
    node.write_config(&text.replace("10.77.0.1", address));
    node.start();
    cluster.wait_all_members();
    let text = run_with_both(node, &program(), &["addresses", "1"]);
    assert!(text.contains("20010db8"), "{text}");
}

/// The original gives every address the family of the first.
#[quorate_testkit::test(NEEDS)]
fn links_of_both_families_keep_their_addresses() {
    const IPV4: &str = " length 16 020000000a4d0001";
    const IPV6: &str = " length 28 0a0000000000000020010db800000000000000000000000100000000";
    let cluster = Cluster::builder().prepare();
    let node = cluster.node(1);
    let mut add = node.command("ip");
    add.args(["address", "add", "2001:db8::1", "dev", "lo", "nodad"]);
    assert!(add.status().expect("ip runs").success());
    let text = std::fs::read_to_string(node.config_path()).unwrap();
    for (links, expected) in [
        ("10.77.0.1\nring1_addr: 2001:db8::1", [IPV4, IPV6]),
        ("2001:db8::1\nring1_addr: 10.77.0.1", [IPV6, IPV4]),
    ] {
        node.write_config(&text.replace("10.77.0.1", links));
        node.start();
        cluster.wait_all_members();
        let [original, ours] = Library::BOTH
            .map(|library| run(node, &program(), &["addresses", "1"], library, Load::Path));
        assert!(ours.contains(&expected.concat()), "{ours}");
        assert!(original.contains(expected[0]), "{original}");
        assert!(!original.contains(expected[1]), "{original}");
        node.stop();
    }
}

/// Accepted attempts, each of which ends the daemon.
#[quorate_testkit::test(NEEDS)]
fn shutdown_returns_same_results() {
    let cluster = Cluster::builder().start();
    let (node, program) = (cluster.node(1), program());
    for arguments in [["shutdown", "0", "yy"], ["shutdown", "1", "ny"]] {
        let [original, ours] = Library::BOTH.map(|library| {
            let text = run(node, &program, &arguments, library, Load::Path);
            wait_until("the daemon to end", || match node.is_running() {
                true => Err("it runs".to_owned()),
                false => Ok(()),
            });
            node.start();
            cluster.wait_all_members();
            text
        });
        assert!(original.contains("try_shutdown = CS_OK"), "{original}");
        assert_same(&arguments.join(" "), &original, &ours);
    }
}

#[quorate_testkit::test(NEEDS)]
fn cfgtool_prints_same_output() {
    let cluster = cluster();
    let node = cluster.node(1);
    for (arguments, part) in [
        (&["-s"][..], "Local node ID 1"),
        (&["-n"], "nodeid: 2"),
        (&["-b", "-s"], "Local node ID 1"),
        (&["-a", "2"], "10.77.0.2"),
        (&["-a", "99"], "exit status"),
        (&["-k", "99"], "exit status: 1"),
        (&["-L"], "exit status: 0"),
        (&["-R"], "exit status: 0"),
        (&["-h"], "exit status"),
    ] {
        let text = run_tool_with_both(node, TOOL, arguments, str::to_owned);
        assert!(text.contains(part), "{arguments:?}: {text}");
    }
}
