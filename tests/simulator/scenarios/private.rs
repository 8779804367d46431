//! `private` and `users`: nodes with paths and namespaces of their own.

use std::assert_matches;
use std::fs::{self};
use std::path::Path;
use std::process::{Command, Output};

use indoc::{formatdoc, indoc};
use quorate_testkit::command::{as_nobody, errors, executable, finish, printed, spawn};
use quorate_testkit::{CProgram, Cluster, Process, Shell, Signal, wait_until};

/// A directory with `test.toml`, which has two nodes.
/// `script` runs on both nodes with `sh -e`, and then waits. `rest` begins with further keys of the program.
fn with_script(script: &str, rest: &str) -> Shell {
    let shell = Shell::open_to_all("private");
    let scenario = formatdoc! {"
        [cluster]
        nodes = 2
        [expect]
        allow = ['no-connection']
        [[program]]
        command = ['sh', '-ec', '''{script}
        exec sleep infinity''']
        {rest}"};
    shell.write("test.toml", scenario);
    shell
}

fn on_scenario(shell: &Shell, mut quorate: Command, words: &str) -> Command {
    quorate
        .args(words.split(' '))
        .args(["--scenario", "test.toml"]);
    quorate.current_dir(shell.directory());
    quorate
}

/// Runs the scenario as nobody.
fn run_as_nobody(shell: &Shell) -> Output {
    finish(spawn(&mut on_scenario(
        shell,
        as_nobody(executable()),
        "run --quiet",
    )))
}

/// A step that runs a command once.
fn check(node: u32, command: &str) -> String {
    formatdoc! {"
        [[step]]
        node = {node}
        within = '0s'
        check = '''set -e; {command}'''
    "}
}

/// There the libraries cannot tell the daemon's user, and accept only files below /dev/shm.
#[quorate_testkit::test("user-namespaces unshare")]
fn program_connects_from_user_namespace_of_its_own() {
    let status = format!("unshare --map-user=1 {:?} status", executable());
    let shell = with_script("true", &format!("private = []\n{}", check(1, &status)));
    printed(&finish(spawn(&mut on_scenario(
        &shell,
        Command::new(executable()),
        "run --quiet",
    ))));
}

#[quorate_testkit::test("setpriv")]
fn invalid_keys_are_refused() {
    for (keys, message) in [
        ("private = ['run']", "test.toml:8:11: "),
        ("private = ['/']", "absolute paths"),
        ("private = ['/var/../proc']", "absolute paths"),
        ("private = true", "absolute paths"),
        ("users = ['daemon']", "add private = []"),
        (
            indoc! {"
                private = []
                users = ['a:b:c']"},
            "list of names",
        ),
        (
            "private = ['/etc/passwd']",
            "node 1: /etc/passwd: only a directory",
        ),
    ] {
        let output = run_as_nobody(&with_script("true", keys));
        assert!(
            !output.status.success() && errors(&output).contains(message),
            "{keys}: {output:?}"
        );
    }
}

#[quorate_testkit::test("user-namespaces")]
fn each_node_has_its_own_paths_and_namespaces() {
    let paths = ["/var/run", "/var/lib/quorate-test/data", "/quorate-test"];
    let script = format!(
        "for path in {} /dev/shm; do echo $QUORATE_NODE >> $path/qrt-own; done",
        paths.join(" ")
    );
    let mut rest = formatdoc! {"
        private = {paths:?}
        users = ['daemon', 'qrt-user:qrt-group']
    "};
    for node in [1, 2] {
        let facts = "cat /run/qrt-own /var/lib/quorate-test/data/qrt-own /quorate-test/qrt-own /dev/shm/qrt-own
            cat /proc/sys/kernel/hostname; grep -lx sleep /proc/[0-9]*/comm | wc -l; grep -c : /proc/net/dev
            id -un; id -u daemon; id -u qrt-user; getent group qrt-group; ls /var/lib | grep -vx quorate-test | wc -l";
        rest += &check(
            node,
            &format!("({facts}) | xargs > $QUORATE_NODE_DIR/facts"),
        );
        rest += &check(
            node,
            "cd /proc/self/ns; readlink user mnt net pid >> $QUORATE_SHARED_DIR/namespaces",
        );
    }
    let entries = fs::read_dir("/var/lib").expect("it is there").count();
    for user in [as_nobody(executable()), Command::new(executable())] {
        let shell = with_script(&script, &rest);
        printed(&finish(spawn(&mut on_scenario(
            &shell,
            user,
            "run --quiet --keep kept",
        ))));
        for n in [1, 2] {
            let facts = format!("{n} {n} {n} {n} node{n} 1 3 root 0 0 qrt-group:x:0: {entries}\n");
            assert_eq!(shell.read(&format!("kept/node{n}/facts")), facts);
            assert_eq!(
                shell.read(&format!("kept/node{n}/quorate-test/qrt-own")),
                format!("{n}\n")
            );
        }
        let namespaces = shell.read("kept/shared/namespaces");
        let namespaces = std::collections::BTreeSet::from_iter(namespaces.lines());
        assert_eq!(namespaces.len(), 8, "{namespaces:?}");
        for path in [
            "/run/qrt-own",
            "/dev/shm/qrt-own",
            "/var/lib/quorate-test",
            "/quorate-test",
        ] {
            assert!(!Path::new(path).exists(), "{path}");
        }
    }
}

#[quorate_testkit::test("user-namespaces")]
fn power_cut_keeps_only_disk() {
    // Each process of a chain would notice the end of the one before it.
    let script = "for path in /var/lib /run /dev/shm; do echo boot >> $path/boots; done
        notice() { cat; echo noticed >> /var/lib/boots; }
        (sleep infinity | notice | notice | notice) &
        trap 'touch /var/lib/cleaned-up' EXIT";
    let mut rest = "private = ['/run', '/var/lib']\n".to_owned();
    for _ in 0..10 {
        rest += indoc! {"
            [[step]]
            power_off = 2
        "};
        rest += &check(1, "test ! -e $QUORATE_NODE_DIR/../node2/run/boots");
        rest += &check(
            2,
            "if grep -x sleep /proc/[0-9]*/comm; then exit 1; fi; touch /run/stale",
        );
        rest += indoc! {"
            [[step]]
            power_on = 2
        "};
    }
    rest += &check(
        2,
        "(ls /run /var/lib; cat /var/lib/boots /run/boots /dev/shm/boots | wc -l) | xargs > result",
    );
    let shell = with_script(script, &rest);
    printed(&run_as_nobody(&shell));
    assert_eq!(shell.read("result"), "/run: boots /var/lib: boots 13\n");
}

#[quorate_testkit::test("user-namespaces")]
fn check_is_repeated_after_power_cut() {
    let script = "if [ $QUORATE_NODE = 1 ]; then sleep 21; fence_quorate -o reboot -n node2; fi";
    let step = indoc! {"
        [[step]]
        at = '20s'
        node = 2
        check = 'echo began >> result; sleep 2; echo ended >> result'
    "};
    let shell = with_script(
        script,
        &formatdoc! {"
            private = []
            {step}"},
    );
    printed(&run_as_nobody(&shell));
    // The agent's reboot is two requests. A check that starts between them is ended by the second.
    let result = shell.read("result");
    let once_more = result.strip_suffix("began\nbegan\nended\n");
    assert_matches!(once_more, Some("" | "began\n"), "{result}");
}

#[quorate_testkit::test("user-namespaces")]
fn run_directories_stay_visible_below_private_paths() {
    let paths = [std::env::temp_dir(), "/var/tmp".into(), "/dev/shm".into()];
    let command = "test -e test.toml; test -d $QUORATE_SHARED_DIR; quorate status; sleep 0.1; fence_quorate -o list > result";
    let shell = with_script(
        "true",
        &formatdoc! {"
            private = {paths:?}
            {}", check(1, command)},
    );
    assert_eq!(errors(&run_as_nobody(&shell,)), "");
    assert_eq!(shell.read("result"), "node1\nnode2\n");
}

#[quorate_testkit::test("user-namespaces")]
fn killed_run_leaves_nothing() {
    let script = "mkdir -p /run/locked/below; chmod 0 /run/locked; trap '' TERM; setsid sleep infinity &
        echo $(readlink /proc/self/ns/pid) $QUORATE_RUN_DIR > new$QUORATE_NODE; mv new$QUORATE_NODE node$QUORATE_NODE";
    for ending in [
        indoc! {"
            [[step]]
            at = '1h'
            heal = true"},
        "",
    ] {
        let shell = with_script(
            script,
            &formatdoc! {"
                private = ['/run']
                {ending}"},
        );
        let words = if ending.is_empty() {
            "serve --quiet --name private-killed"
        } else {
            "run --quiet --pace real"
        };
        let words = words.replace("killed", &std::process::id().to_string());
        let run = Process::new(spawn(&mut on_scenario(
            &shell,
            as_nobody(executable()),
            &words,
        )));
        let nodes = ["node1", "node2"].map(|node| {
            wait_until("the node to start", || {
                fs::read_to_string(shell.path(node)).map_err(|why| why.to_string())
            })
        });
        let remains = || {
            let processes = fs::read_dir("/proc").expect("it is there").flatten();
            let has_exited = |path: &Path| fs::read_link(path.join("cwd")).is_err();
            let processes = processes
                .map(|entry| entry.path())
                .filter(|path| !has_exited(path));
            let mut present =
                Vec::from_iter(processes.flat_map(|path| fs::read_link(path.join("ns/pid"))));
            let own = nodes
                .iter()
                .flat_map(|text| text.split_whitespace())
                .map(Path::new);
            present.extend(
                own.clone()
                    .filter(|path| path.parent().is_some_and(Path::exists))
                    .map(Into::into),
            );
            own.filter(|path| present.iter().any(|other| other == path))
                .count()
        };
        assert_eq!(remains(), 4);
        run.signal(Signal::SIGKILL);
        wait_until("processes and files to be gone", || match remains() {
            0 => Ok(()),
            count => Err(format!("{count} of {nodes:?} remain")),
        });
    }
}

/// The limits are those of a user namespace around the command.
#[quorate_testkit::test("user-namespaces")]
fn refusal_names_setting() {
    for kind in ["user", "net"] {
        let run = |keys| {
            let script = format!("echo 0 > /proc/sys/user/max_{kind}_namespaces && exec \"$@\"");
            let mut limited = as_nobody("unshare");
            limited.args(["-r", "sh", "-c", &script, "sh", executable()]);
            let shell = with_script("true", keys);
            finish(spawn(&mut on_scenario(&shell, limited, "run --quiet")))
        };
        let refused = run("private = []");
        assert_eq!(refused.status.code(), Some(125), "{refused:?}");
        assert!(
            errors(&refused).contains(&format!("sysctl -w user.max_{kind}_namespaces=")),
            "{refused:?}"
        );
        printed(&run(""));
    }
}

#[quorate_testkit::test("user-namespaces")]
fn exec_enters_namespaces() {
    let shell = with_script("echo $QUORATE_NODE > /run/own", "private = ['/run']");
    let name = format!("private-exec-{}", std::process::id());
    let serve = format!(
        "serve --detach --owner {} --name {name}",
        std::process::id()
    );
    printed(&finish(spawn(&mut on_scenario(
        &shell,
        as_nobody(executable()),
        &serve,
    ))));
    let quorate = |verb: &str, words: &[&str]| {
        let mut command = as_nobody(executable());
        finish(spawn(
            command
                .args([verb, "--name", &name])
                .args(words)
                .current_dir(shell.directory()),
        ))
    };
    let exec = |script: &str| quorate("exec", &["--node", "2", "--", "sh", "-c", script]);
    wait_until("the program to start", || {
        match exec("cat /run/own test.toml") {
            output if output.stdout.starts_with(b"2\n[cluster]") => Ok(()),
            output => Err(errors(&output)),
        }
    });
    assert_eq!(
        exec("quorate exec --node 2 -- sh -c 'exit 7'")
            .status
            .code(),
        Some(7)
    );
    assert!(errors(&exec("quorate exec --node 1 -- true")).contains("node 1: its namespaces"));
    assert!(errors(&quorate("env", &["2"])).contains("private paths"));
    printed(&quorate("ctl", &["power-off", "2"]));
    assert!(errors(&exec("true")).contains("node 2: it has private paths, and no power"));
    printed(&quorate("ctl", &["stop"]));
}

#[quorate_testkit::test("user-namespaces cc")]
fn reboot_restarts_only_its_node() {
    let reboot = CProgram::new("reboot")
        .source("tests/simulator/scenarios/private/reboot.c")
        .build();
    let script = format!(
        "echo boot >> boots$QUORATE_NODE; sleep 1
        case $QUORATE_NODE$(wc -l < boots$QUORATE_NODE) in 21) {reboot:?};; 22) {reboot:?} off;; esac"
    );
    let status = indoc! {"
        [[step]]
        at = '1m'
        check = 'fence_quorate -o status -n 2 | grep OFF'"};
    let shell = with_script(
        &script,
        &formatdoc! {"
            private = []
            {status}"},
    );
    printed(&run_as_nobody(&shell));
    assert_eq!(
        [shell.read("boots1"), shell.read("boots2")],
        ["boot\n", "boot\nboot\n"]
    );
}

/// The machine is a real node, so the command confines itself before it creates the namespaces.
#[quorate_testkit::test("cluster user-namespaces")]
fn corosync_of_machine_is_out_of_reach() {
    let machine = Cluster::builder().nodes(1).start();
    let command = "corosync-quorumtool -s | grep 'Total votes: *2'; if grep @cmap /proc/net/unix; then exit 1; fi";
    let shell = with_script(
        "true",
        &formatdoc! {"
            private = ['/run']
            {}", check(1, command)},
    );
    let script = "grep -q @cmap /proc/net/unix; cd $1; shift; \"$@\"; setpriv --reuid 65534 --regid 65534 --clear-groups \"$@\"";
    let mut command = machine
        .node(1)
        .command("sh")
        .with_args(["-ec", script, "sh"]);
    command.arg(shell.directory()).args([
        executable(),
        "run",
        "--quiet",
        "--scenario",
        "test.toml",
    ]);
    let output = command.output().expect("it runs");
    printed(&output);
    assert_eq!(errors(&output), "");
}

/// With `/etc` among the private paths it stays writable, and the machine's files stay as they are.
#[quorate_testkit::test("user-namespaces")]
fn node_has_names_configuration_and_terminals() {
    let files = || ["/etc/hosts", "/etc/corosync/corosync.conf"].map(|file| fs::read(file).ok());
    let before = files();
    for (private, write) in [
        ("", "true"),
        (
            "'/etc/corosync'",
            "echo mine > /etc/corosync/own; echo >> /etc/corosync/corosync.conf",
        ),
    ] {
        let facts = format!(
            "getent -s files hosts $(uname -n) node1 localhost; test $(grep -c nodeid /etc/corosync/corosync.conf) = 2
            script -qc tty /dev/null | grep /dev/pts/; {write}"
        );
        let shell = with_script(
            "true",
            &formatdoc! {"
                private = [{private}]
                {}", check(2, &facts)},
        );
        printed(&run_as_nobody(&shell));
    }
    assert_eq!(files(), before);
}

#[quorate_testkit::test("user-namespaces")]
fn syslog_appears_in_output() {
    let shell = with_script("logger -t marker of $QUORATE_NODE", "private = []");
    let output = run_as_nobody(&shell);
    let text = printed(&output) + &errors(&output);
    for node in [1, 2] {
        let is_line = |line: &&str| {
            line.contains(&format!("node {node}")) && line.ends_with(&format!("marker: of {node}"))
        };
        assert_eq!(text.lines().filter(is_line).count(), 1, "{text}");
    }
}

#[quorate_testkit::test("user-namespaces")]
fn node_that_fences_itself_comes_back() {
    let script = "echo boot >> boots$QUORATE_NODE
        if test $QUORATE_NODE$(wc -l < boots$QUORATE_NODE) = 11; then fence_quorate -o reboot -n node1; fi";
    let shell = with_script(
        script,
        indoc! {"
            private = []
            [[step]]
            at = '1m'
            expect = { members = [1, 2] }"},
    );
    printed(&run_as_nobody(&shell));
    assert_eq!(
        [shell.read("boots1"), shell.read("boots2")],
        ["boot\nboot\n", "boot\n"]
    );
}
