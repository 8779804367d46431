//! The programs' own TCP and UDP.

use indoc::formatdoc;
use quorate_testkit::{Shell, source_root};

use super::{inputs, isolated};

const ESCAPED: &str = "has escaped the fault; put `own_network = true`";
const NO_ADDRESS: &str = "simulated nodes have no addresses";

const PARTITION: &str = "partition = [[1], [2, 3]]";
const RUN: &str = "quorate run -q --scenario s.toml --node all";

fn peers(step: &str) -> Shell {
    let header = source_root().join("tests/support/include/filters.h");
    let shell = inputs(&format!("cp {header:?} .; cc -w peer.c -o peer"));
    write_scenario(&shell, step);
    shell
}

fn write_scenario(shell: &Shell, step: &str) {
    let scenario = formatdoc! {"
        cluster.nodes = 3
        expect.allow = ['no-connection']
        step = [{{ at = '2.5s', {step} }}]
    "};
    shell.write("s.toml", scenario);
}

#[quorate_testkit::test("user-namespaces cc ip")]
fn only_traffic_across_fault_takes_verdict() {
    let shell = peers(PARTITION);
    for (step, arguments, messages) in [
        (PARTITION, "tcp 127.0.0.1 7002", 1),
        (PARTITION, "tcp ::ffff:127.0.0.1 7002", 1),
        (PARTITION, "brief 127.0.0.2 7002", 1),
        (PARTITION, "udp 127.0.0.1 7002", 1),
        ("cut = { from = [2, 3], to = 1 }", "tcp 127.0.0.1 7002", 1),
        (
            "link_down = { node = 2, link = 0 }",
            "tcp 127.0.0.1 7002",
            1,
        ),
        ("power_off = 2", "tcp 127.0.0.1 7002", 1),
        ("power_off = 2", "brief 127.0.0.1 7002", 1),
        (PARTITION, "brief 127.0.0.1 7002 chroot", 1),
        (PARTITION, "brief 127.0.0.1 7002 sandbox", 1),
        (PARTITION, "udp 127.0.0.1 7002 sandbox", 1),
        ("kill = 2", "tcp 127.0.0.1 7002", 0),
        ("partition = [[1, 2], [3]]", "tcp 127.0.0.1 7002", 0),
        (PARTITION, "tcp 127.0.0.1 7001", 0),
        (PARTITION, "udp 127.0.0.1 7001", 0),
    ] {
        write_scenario(&shell, step);
        let script = format!("{RUN} -- ./peer {arguments}");
        let status = if messages == 0 { 0 } else { 125 };
        let output = isolated(&shell, &script, status, &["arrived"]);
        assert_eq!(
            output.matches(ESCAPED).count(),
            messages,
            "{step}, {arguments}: {output}"
        );
        assert!(!output.contains("warning"), "{output}");
    }
}

#[quorate_testkit::test("user-namespaces cc ip")]
fn standby_that_probes_its_own_port_before_it_listens_keeps_verdict() {
    let shell = peers(PARTITION);
    let program = "if [ $QUORATE_NODE = 1 ]; then sleep 3; : > /dev/tcp/127.0.0.1/7002; fi
        QUORATE_NODE=2 exec timeout 2 ./peer tcp";
    shell.write("service", program);
    for step in [PARTITION, "power_off = 2"] {
        write_scenario(&shell, step);
        let script = "quorate run -q --scenario s.toml --node 1,2 -- sh -c 'bash service; :'";
        isolated(&shell, script, 0, &["Connection refused"]);
    }
}

/// Starts servers outside the cluster at port 7009. They end with the test's PID namespace.
const SERVER_OF_TEST: &str = "for protocol in tcp udp; do
        QUORATE_NODE=9 ./peer $protocol &
        until grep -q :1B61 /proc/net/$protocol; do sleep 0.01; done
    done\n";

#[quorate_testkit::test("user-namespaces cc ip")]
fn outside_server_causes_warning_in_virtual_time() {
    let shell = peers(PARTITION);
    for (pace, protocol, warnings) in [("idle", "tcp", 1), ("idle", "udp", 1), ("real", "tcp", 0)] {
        let script =
            format!("{SERVER_OF_TEST}{RUN} --pace {pace} -- ./peer {protocol} 127.0.0.1 7009");
        let output = isolated(&shell, &script, 0, &[]);
        for text in ["quorate:", "a server outside the run", "port 7009"] {
            assert_eq!(output.matches(text).count(), warnings, "{output}");
        }
    }
}

#[quorate_testkit::test("user-namespaces cc ip")]
fn connection_of_static_program_takes_verdict() {
    let shell = peers(&format!("{PARTITION} }}, {{ after = '1ms', heal = true"));
    let script = format!(
        "cc -static peer.c -o peer; sed -i '1i settle = \"1ms\"' s.toml; {RUN} -- ./peer tcp 127.0.0.1 7002"
    );
    isolated(
        &shell,
        &script,
        125,
        &["node 1 stayed connected to node 2 at port 7002/tcp"],
    );
}

#[quorate_testkit::test("user-namespaces cc ip")]
fn escaped_traffic_takes_verdict_in_each_front_end_unless_it_is_allowed() {
    let shell = peers(PARTITION);
    let scenario = shell.read("s.toml") + "program = [{ command = './peer tcp 127.0.0.1 7002' }]";
    for word in ["uncut-traffic", "untested"] {
        let allowed = format!("['no-connection', '{word}']");
        shell.write("s.toml", scenario.replace("['no-connection']", &allowed));
        for (script, status) in [
            ("quorate run -q --scenario s.toml --junit run.xml", 0),
            (
                "quorate run -q --scenario s.toml --eventually false --within 1s",
                123,
            ),
            (
                "quorate search --scenario s.toml --runs 3 --jobs 1 --junit search.xml",
                0,
            ),
            (
                "quorate serve --detach --pace manual --scenario s.toml
                quorate ctl advance 5s; quorate ctl stop",
                0,
            ),
        ] {
            if word == "uncut-traffic" {
                let output = isolated(&shell, script, status, &[]);
                assert!(!output.contains(ESCAPED), "{script}: {output}");
            } else {
                isolated(&shell, script, 125, &[ESCAPED, "[\"uncut-traffic\"]"]);
            }
        }
    }
    for file in ["run.xml", "search.xml"] {
        assert!(shell.read(file).contains(ESCAPED), "{file}");
    }
}

#[quorate_testkit::test("user-namespaces cc ip")]
fn crash_stays_failure_although_traffic_has_escaped() {
    let shell = peers(PARTITION);
    let script = format!("{RUN} -- sh -c './peer tcp 127.0.0.1 7002 & sleep 4; kill -SEGV $$'");
    isolated(&shell, &script, 139, &[ESCAPED]);
}

#[quorate_testkit::test("user-namespaces cc ip")]
fn private_node_that_calls_node_without_network_causes_warning() {
    let shell = peers(PARTITION);
    let scenario = shell.read("s.toml");
    for (peer, warnings) in [("node2 7002", 1), ("127.0.0.1 7001", 0)] {
        shell.write(
            "s.toml",
            formatdoc! {"
                {scenario}[[program]]
                command = './peer tcp {peer}'
                private = ['/run']
                nodes = [1]
            "},
        );
        let output = isolated(&shell, "quorate run -q --scenario s.toml", 0, &[]);
        assert_eq!(output.matches(NO_ADDRESS).count(), warnings, "{output}");
        assert_eq!(output.matches("quorate:").count(), warnings, "{output}");
    }
}

/// Gives the test's network the addresses of `live.conf`, and another one for the name of node 2.
const LIVE_NETWORK: &str = "for host in 1 2 22 99; do ip address add 192.0.2.$host/24 dev lo; done
    echo '192.0.2.22 beta' > hosts; mount --bind hosts /etc/hosts
    sed -i \"s/^cluster.*/cluster.config = 'live.conf'/\" s.toml\n";

#[quorate_testkit::test("user-namespaces cc ip")]
fn live_node_gets_no_byte() {
    let shell = peers("heal = true");
    let run = |arguments| {
        let script =
            format!("{LIVE_NETWORK}{SERVER_OF_TEST}{RUN} -- ./peer {arguments}; sleep 0.1");
        isolated(&shell, &script, 0, &[])
    };
    for arguments in [
        "tcp 192.0.2.2 7009",
        "udp 192.0.2.2 7009",
        "udp 192.0.2.2 7009 sandbox",
        "tcp 192.0.2.2 7009 chroot",
        "tcp ::ffff:192.0.2.1 7009",
        "tcp beta 7009",
        "tcp BETA 7009",
    ] {
        let output = run(arguments);
        assert!(
            output.contains(NO_ADDRESS) && !output.contains("arrived"),
            "{arguments}: {output}"
        );
    }
    let output = run("tcp 192.0.2.99 7009");
    assert!(
        output.contains("arrived") && !output.contains(NO_ADDRESS),
        "{output}"
    );
}

#[quorate_testkit::test("user-namespaces cc ip")]
fn address_of_node_works_where_program_listens() {
    let shell = peers("heal = true");
    for protocol in ["tcp", "udp"] {
        let script = format!("{LIVE_NETWORK}{RUN} -- ./peer {protocol} 192.0.2.2 7002");
        assert!(!isolated(&shell, &script, 0, &["arrived"]).contains("quorate:"));
    }
    // A program that listens on all addresses does not listen on those of another machine.
    let script =
        format!("echo 1 > /proc/sys/net/ipv4/ip_nonlocal_bind; {RUN} -- ./peer tcp 192.0.2.2 7002");
    isolated(&shell, &script, 0, &[NO_ADDRESS]);
}

#[quorate_testkit::test("user-namespaces cc ip")]
fn port_of_other_node_or_job_is_explained() {
    let shell = peers(PARTITION);
    let explained = ["found port 7009 in use", "put `own_network = true`"];
    let program = "env QUORATE_NODE=9 ./peer tcp";
    isolated(
        &shell,
        &format!("{RUN} -- sh -c '{program}; sleep 9'"),
        0,
        &explained,
    );
    isolated(
        &shell,
        &format!("{SERVER_OF_TEST}quorate run -q -- {program}"),
        125,
        &explained,
    );
    isolated(
        &shell,
        &format!("{SERVER_OF_TEST}quorate search --runs 1 -- {program}"),
        125,
        &explained,
    );
}
