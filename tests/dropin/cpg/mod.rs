//! Compares our libcpg with the original on private corosync clusters. `host_programs` has what all client libraries
//! have in common; `sim` runs the same programs in simulated clusters.

mod forks;

use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::{env, fs};

use quorate_testkit::compare::{assert_same, run, run_tool_with_both, run_with_both};
use quorate_testkit::{CProgram, Cluster, Library, Load, Requirements, Suite, Transport, wait};

const TOOL: &str = "corosync-cpgtool";

const NEEDS: &str = "cluster dropin mkfifo corosync/cpg.h";

fn program(name: &str) -> PathBuf {
    CProgram::new(&format!("cpg-{name}"))
        .source(&format!("tests/dropin/cpg/{name}.c"))
        .link("cpg")
        .flag("-pthread")
        .build()
}

/// Each test runs a section of `calls.c`, whose transcript must contain the given text.
#[quorate_testkit::test_table]
fn same_results(suite: &mut Suite) {
    for (name, section, part) in [
        ("handles", "handles", "size = 1047552"),
        ("group_names", "names", "count = 1"),
        ("calls_before_and_after_join", "states", "from 1*: 18 bytes"),
        (
            "large_message_arrives_whole",
            "fragments",
            "from 1*: 5242880 bytes",
        ),
        ("iterations", "iterations", "  list b 1 1"),
        ("two_connections", "two_connections", "from 1*: 6 bytes"),
    ] {
        let name = format!("same_results/{name}");
        suite.test_with(&name, &Requirements::of(NEEDS), move || {
            for nodes in [1, 3] {
                let cluster = Cluster::builder().nodes(nodes).start();
                let text = run_with_both(cluster.node(1), &program("calls"), &[section]);
                assert!(text.contains(part), "{text}");
            }
        });
    }
}

/// What the programs on three nodes execute (`script.c`); `{1}` and `{2}` stand for named pipes. The second one awaits
/// the first, because corosync would send it the ring when any process joins a group.
const SCRIPTS: [&str; 3] = [
    "init; wait {1}; join g; until joined=1*/1; wake {1}; until joined=3/1; mcast one; until three; \
     names; all; one g; members g; big 2500000; until bytes=2500000; until left=2/2; until left=3/5; \
     leave g; until left=1*/2; nothing; finalize",
    "init; wake {1}; wait {1}; await g; join g; until joined=2*/1; wake {2}; until joined=3/1; until one; \
     mcast two; until three; until bytes=2500000; leave g; until left=2*/2; wake {2}; finalize",
    "plain; wait {2}; join g; until joined=3*/1; until two; mcast three; until bytes=2500000; \
     until left=2/2; wait {2}; finalize",
];

/// Alone and mixed in one group, since the messages between nodes must be the same.
#[quorate_testkit::test(NEEDS)]
fn members_with_either_library_receive_same_events() {
    use Library::{Original, Ours};
    // With a timeout of one second, a busy machine can lose the token during the large message, which adds a ring.
    let cluster = Cluster::builder().nodes(3).token(10_000).start();
    let directory = cluster.scratch().path();
    let pipes = ["first", "second"].map(|name| directory.join(name));
    assert!(
        Command::new("mkfifo")
            .args(&pipes)
            .status()
            .expect("it runs")
            .success()
    );
    let program = program("script");
    let run = |libraries: [Library; 3]| {
        let programs = [0, 1, 2].map(|index| {
            let script = SCRIPTS[index]
                .replace("{1}", &pipes[0].to_string_lossy())
                .replace("{2}", &pipes[1].to_string_lossy());
            let words = script
                .split("; ")
                .flat_map(|command| command.splitn(2, ' '));
            let log = directory.join(format!("{index}.log"));
            let mut command = cluster.nodes()[index].command(&program).with_args(words);
            libraries[index].apply(&mut command, Load::Path);
            let errors = log.with_extension("err");
            command.write_to(&log, &errors);
            (log, command.spawn().expect("it starts"))
        });
        let mut libraries = libraries.into_iter();
        programs.map(|(log, mut process)| {
            let status = process.wait_for(wait::LIMIT);
            let library = libraries.next().expect("there are three");
            let text = fs::read_to_string(&log).expect("text");
            assert!(
                status.is_ok_and(|status| status.success()),
                "{library:?}: {text}"
            );
            let errors = fs::read_to_string(log.with_extension("err")).expect("text");
            let _ = library.check_first_line(&errors);
            text
        })
    };
    let originals = run([Original; 3]);
    assert!(originals[0].contains("bytes=2500000"), "{}", originals[0]);
    for libraries in [
        [Ours; 3],
        [Original, Ours, Original],
        [Ours, Original, Ours],
    ] {
        for (original, got) in originals.iter().zip(run(libraries)) {
            assert_same(&format!("{libraries:?}"), original, &got);
        }
    }
}

/// Node 2 is frozen until the call returns. A call that blocks until corosync drops the node returns another result.
#[quorate_testkit::test(NEEDS)]
fn large_message_with_full_queue_returns_try_again() {
    let cluster = Cluster::builder()
        .transport(Transport::Udpu)
        .nodes(2)
        .token(20_000)
        .start();
    for arguments in [["6000000", "1"], ["9000000", "30"]] {
        for library in Library::BOTH {
            let mut command = cluster
                .node(1)
                .command(program("full_queue"))
                .with_args(arguments);
            library.apply(&mut command, Load::Path);
            command
                .stdin(Stdio::piped())
                .stdout(Stdio::piped())
                .stderr(Stdio::null());
            let printed = command
                .spawn()
                .expect("it starts")
                .run_with_commands(|line| {
                    match line {
                        "pause" => cluster.node(2).pause(),
                        "resume" => cluster.node(2).resume(),
                        _ => return false,
                    }
                    true
                });
            let what = format!("{library:?}, {arguments:?}");
            assert_same(&what, "CS_ERR_TRY_AGAIN\nintact\nCS_OK\n", &printed);
        }
    }
}

/// Corosync leaves its flag of flow control set when it ends.
#[quorate_testkit::test(NEEDS)]
fn send_after_shutdown_in_flow_control_returns_library() {
    for library in Library::BOTH {
        let builder = Cluster::builder().transport(Transport::Udpu);
        let cluster = builder.nodes(2).token(20_000).start();
        let mut command = cluster.node(1).command(program("shutdown"));
        library.apply(&mut command, Load::Path);
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null());
        let mut sender = command.spawn().expect("the program starts");
        let printed = sender.run_with_commands(|line| {
            match line {
                "pause" => cluster.node(2).pause(),
                "shut down" => cluster.node(1).stop(),
                _ => return false,
            }
            true
        });
        assert_eq!(printed, "CS_ERR_LIBRARY\n", "{library:?}");
    }
}

/// Corosync reads nothing while its queue is full, which lasts until it has dropped the dead node.
#[quorate_testkit::test(NEEDS)]
fn exit_during_failover_loses_no_message() {
    let cluster = Cluster::builder().nodes(2).token(3000).start();
    let mut command = cluster.node(1).command(program("failover"));
    Library::Ours.apply(&mut command, Load::Path);
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null());
    let mut program = command.spawn().expect("the program starts");
    let printed = program.run_with_commands(|line| {
        let is_order = line == "kill";
        if is_order {
            cluster.node(2).kill();
        }
        is_order
    });
    assert_eq!(printed, "all delivered\n");
}

/// Messages in all, for `make check-long`.
const MESSAGES: &str = "QUORATE_CPG_MESSAGES";

/// Two, four and eight threads send, one requests and one dispatches. The original is not run, since its race shows by chance.
#[quorate_testkit::test(NEEDS)]
fn threads_on_one_handle_lose_no_message() {
    let cluster = Cluster::builder().start();
    let program = program("threads");
    let wanted: usize = env::var(MESSAGES).map_or(0, |number| number.parse().expect("a number"));
    let mut sent = 0;
    while sent <= wanted {
        for (arguments, count) in [
            (["2", "5000", "64", "0"], 10_000),
            (["4", "2500", "1000", "0"], 10_000),
            (["8", "1000", "8", "9000"], 8_000),
            (["3", "20", "500", "1500000"], 60),
        ] {
            let node = cluster.node(1);
            let text = run(node, &program, &arguments, Library::Ours, Load::Path);
            let expected = format!("{count} messages, 0 faults, then CS_ERR_TRY_AGAIN\n");
            assert_same(&arguments.join(" "), &expected, &text);
            sent += count;
        }
    }
}

#[quorate_testkit::test(NEEDS, "corosync-cpgtool")]
fn cpgtool_prints_same_output() {
    let cluster = Cluster::builder().nodes(3).start();
    for arguments in [&[][..], &["-e"], &["-n"], &["-d", ":"], &["-h"]] {
        run_tool_with_both(cluster.node(1), TOOL, arguments, str::to_owned);
    }
}
