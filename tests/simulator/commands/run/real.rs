//! `--real`. `conformance/both.rs` compares its results with the simulation's.

use std::fs::{self};
use std::path::Path;
use std::process::{Child, Output};

use indoc::{formatdoc, indoc};
use quorate_testkit::check_files::{DEVICE, File, LMS};
use quorate_testkit::command::{as_nobody, config, errors, executable, finish, printed, spawn};
use quorate_testkit::{Process, Shell, Signal, wait_until};

const NEEDS: &str = "user-namespaces corosync ip python3";

/// A directory with `test.toml`, which has two nodes.
fn with_scenario(rest: &str) -> Shell {
    let shell = Shell::open_to_all("real");
    config(&shell, 2);
    let text = formatdoc! {"
        [cluster]
        config = 'corosync.conf'
        {rest}"};
    shell.write("test.toml", text);
    shell
}

fn start_as_nobody(shell: &Shell, words: &str) -> Child {
    let mut command = as_nobody(executable());
    command
        .args(words.split(' '))
        .env("TMPDIR", shell.directory());
    spawn(command.current_dir(shell.directory()))
}

fn run_as_nobody(shell: &Shell, words: &str) -> Output {
    finish(start_as_nobody(shell, words))
}

const RUN: &str = "run --real --scenario test.toml";

#[quorate_testkit::test(NEEDS)]
fn simulated_parts_are_refused_by_name() {
    for (rest, words, message) in [
        (
            indoc! {"
                [[step]]
                on_call = { function = 'cpg_join' }
                kill = 2"},
            RUN,
            "test.toml:3: on_call: only the simulation",
        ),
        (
            indoc! {"
                [[step]]
                flow_control = { node = 1, for = '1s' }"},
            RUN,
            "test.toml:3: flow_control: only the simulation",
        ),
        (
            "",
            "serve --real --corosync /bin/true",
            "true: expected the daemon corosync",
        ),
        ("", "run --real --pace idle -- true", "--pace"),
        (
            "",
            "search --real --operations ring_seq -- true",
            "--operations ring_seq: only the simulation",
        ),
    ] {
        let output = run_as_nobody(&with_scenario(rest), words);
        assert_eq!(output.status.code(), Some(64), "{words}: {output:?}");
        assert!(errors(&output).contains(message), "{words}: {output:?}");
    }
}

/// The program is not restarted, so after the power cut it has to start when corosync answers.
#[quorate_testkit::test(NEEDS)]
fn programs_live_on_their_nodes() {
    let connect = "python3 -c 'import socket; socket.create_connection((\"node2\", 8000), 2)'";
    let shell = with_scenario(&formatdoc! {"
        [[program]]
        command = ['sh', '-ec', 'corosync-cmapctl -g totem.version; exec python3 -m http.server 8000']
        [[step]]
        power_off = 2
        [[step]]
        power_on = 2
        [[step]]
        node = 1
        within = '60s'
        check = '''{connect} '''
        [[step]]
        partition = [[1], [2]]
        node = 1
        check = '''! {connect} '''
    "});
    let output = run_as_nobody(&shell, RUN);
    let text = printed(&output) + &errors(&output);
    assert_eq!(text.matches("totem.version (u32) = 2").count(), 3, "{text}");
}

#[quorate_testkit::test(NEEDS)]
fn failure_keeps_logs_of_daemons() {
    let shell = with_scenario(indoc! {"
        [[step]]
        expect = [{ node = 1, votes = 3 }]"});
    let output = run_as_nobody(&shell, RUN);
    let text = errors(&output);
    assert_eq!(output.status.code(), Some(123), "{text}");
    assert!(text.contains("votes: expected 3, found 2"), "{text}");
    let (_, directory) = text
        .split_once("the daemons' logs are in ")
        .expect("it says where");
    let log = fs::read_to_string(Path::new(directory.trim_end()).join("node2-corosync.log"));
    assert!(log.expect("it is there").contains("Members[2]: 1 2"));
}

#[quorate_testkit::test(NEEDS)]
fn detached_server_returns() {
    let (shell, own) = (with_scenario(""), std::process::id());
    let serve =
        format!("serve --real --detach --name detached-{own} --owner {own} --scenario test.toml");
    printed(&run_as_nobody(&shell, &serve));
    printed(&run_as_nobody(
        &shell,
        &format!("ctl --name detached-{own} stop"),
    ));
}

/// If their devices start with them, a node usually aborts. With `debug`, the devices block unless their syslog is read.
#[quorate_testkit::test(NEEDS, "corosync-qdevice corosync-qnetd")]
fn five_nodes_start_with_udpu_and_device() {
    let shell = with_scenario(indoc! {"
        other_machine = true
        [[step]]
        expect = { members = [1, 2, 3, 4, 5], votes = 9 }"});
    let file = File::of(5)
        .with("logging.debug=on totem.transport=udpu nodelist.node.ring1_addr=")
        .with(DEVICE)
        .with(LMS);
    shell.write("corosync.conf", file.text());
    printed(&run_as_nobody(&shell, RUN));
}

/// Node 2 has an address that ends in 255, and later another key.
#[quorate_testkit::test(NEEDS)]
fn addresses_and_keys_decide_the_ring() {
    let shell = with_scenario(indoc! {"
        other_machine = true
        [[step]]
        expect = { members = [1, 2] }
        [[step]]
        own_config = { node = 2, file = 'other.conf' }
        [[step]]
        restart = 2
        expect = { node = 1, members = [1] }"});
    let file = |name| shell.path(name);
    let text = fs::read_to_string(file("corosync.conf")).expect("it was written");
    let text = text.replace("10.77.0.2", "10.77.0.255");
    let text = text.replace("hash: none", "hash: sha256");
    let other = text.replace("hash: sha256", "hash: sha256\nkeyfile: /etc/other");
    fs::write(file("corosync.conf"), text).expect("it can be written");
    fs::write(file("other.conf"), other).expect("it can be written");
    let output = run_as_nobody(&shell, RUN);
    printed(&output);
    assert!(
        errors(&output).contains("form no common ring"),
        "{output:?}"
    );
}

#[quorate_testkit::test(NEEDS)]
fn served_cluster_leaves_nothing_after_sigkill() {
    let (shell, name) = (
        with_scenario(""),
        format!("--name real-{}", std::process::id()),
    );
    let server = Process::new(start_as_nobody(
        &shell,
        &format!("serve {name} --real --quiet --scenario test.toml"),
    ));
    let ctl = |words| run_as_nobody(&shell, &format!("ctl {name} {words}"));
    wait_until("the cluster", || {
        ctl("status")
            .status
            .success()
            .then_some(())
            .ok_or(String::new())
    });
    printed(&ctl("kill 2"));
    printed(&ctl("wait"));
    let exec = |words| run_as_nobody(&shell, &format!("exec {name} --node 1 -- {words}"));
    let status = String::from_utf8_lossy(&exec("corosync-quorumtool -s").stdout).into_owned();
    assert!(status.contains("Activity blocked"), "{status}");
    assert_eq!(
        run_as_nobody(&shell, &format!("env {name}")).status.code(),
        Some(64)
    );

    let namespace = printed(&exec("readlink /proc/self/ns/pid"));
    let directory = printed(&exec("printenv QUORATE_REAL_DIR"));
    let remains = || {
        let processes = fs::read_dir("/proc")
            .expect("it is there")
            .flatten()
            .map(|entry| entry.path());
        let running = processes.filter(|path| fs::read_link(path.join("cwd")).is_ok());
        let mut spaces = running.flat_map(|path| fs::read_link(path.join("ns/pid")));
        [
            spaces.any(|space| space == Path::new(namespace.trim_end())),
            Path::new(directory.trim_end()).exists(),
        ]
    };
    assert_eq!(remains(), [true; 2]);
    server.signal(Signal::SIGKILL);
    wait_until("processes and files to be gone", || match remains() {
        [false, false] => Ok(()),
        left => Err(format!("{left:?}")),
    });
}

#[quorate_testkit::test(NEEDS)]
fn node_without_power_runs_nothing() {
    let (shell, name) = (
        with_scenario("start = false"),
        format!("--name off-{}", std::process::id()),
    );
    let _server = Process::new(start_as_nobody(
        &shell,
        &format!("serve {name} --real --quiet --scenario test.toml"),
    ));
    wait_until("the cluster", || {
        run_as_nobody(&shell, &format!("ctl {name} status"))
            .status
            .success()
            .then_some(())
            .ok_or(String::new())
    });
    let output = run_as_nobody(&shell, &format!("exec {name} -- touch ran"));
    assert!(errors(&output).contains("no power"), "{output:?}");
    assert!(!shell.path("ran").exists());
}

/// Whichever node is killed, its program fails.
/// It replays its find ten times, in real time.
#[quorate_testkit::test(NEEDS, "long")]
fn search_finds_failure() {
    // The program crashes when corosync ends, but not at the final SIGTERM.
    let shell = with_scenario(indoc! {"
        [[program]]
        command = 'corosync-quorumtool -m; test $? = 143 || kill -ABRT $$'"});
    let output = run_as_nobody(
        &shell,
        "search --real --scenario test.toml --operations kill --steps 1 --runs 1 --seed 1",
    );
    assert_eq!(output.status.code(), Some(123), "{output:?}");
    let found = String::from_utf8_lossy(&output.stdout);
    assert!(
        found.contains("quorate run --scenario FILE --real\n") && found.contains("kill = "),
        "{found}"
    );
}
