//! The C programs and their arguments. Most belong to the suites that run them on real daemons.

use quorate_testkit::compile::{c_files, tests_in};

use super::case::Expected::{Checks, Declared, File, LastLine, Recorded, Text};
use super::case::Start::{ByScript, Directly, InRealTime, OnNode};
use super::case::{Case, Program, data, read};

const VOTEQUORUM: &[&str] = &["libvotequorum.so.8"];

/// Tests of `tests/dropin/ncssdk` that mount file systems or create namespaces.
const NEEDS_ROOT: [&str; 3] = [
    "register_fails_when_shared_memory_is_full",
    "register_fails_without_shared_memory",
    "same_pid_in_another_container_is_admitted",
];

/// Tests of `tests/dropin/ncssdk` with hundreds of threads or registrations, which take too long in an unoptimized simulator.
const TOO_SLOW: [&str; 6] = [
    "calls_jump_at_random_points",
    "reloading_leaks_nothing",
    "requests_to_suspended_daemon_are_sent_later",
    "signals_in_callback_interrupt_no_call",
    "signals_interrupt_no_call",
    "threads_exit_at_random_points",
];

pub(super) fn all() -> Vec<Case> {
    let groups = [
        votequorum_tests,
        votequorum_calls,
        quorum,
        cmap,
        cfg,
        cpg,
        batches,
        corosync_common,
        ncssdk_tests,
        ncssdk_timeouts,
        libquorate,
    ];
    groups.into_iter().flat_map(|group| group()).collect()
}

pub(super) fn uncalled() -> Case {
    let program = Program {
        source: "basic/functions/uncalled.c",
        start: Directly,
        originals: &[],
    };
    program.case("uncalled", "", Checks)
}

/// A case for each `TEST` of a program that prints checks.
fn checks(prefix: &str, program: Program) -> Vec<Case> {
    let text = read(program.source.as_ref());
    tests_in(&text)
        .map(|test| program.case(&format!("{prefix}/{test}"), test, Checks))
        .collect()
}

/// A case whose output was recorded with the original library.
fn recorded(subject: &str, program: Program, arguments: &str) -> Case {
    program.case(&format!("{subject}_as_original"), arguments, Recorded)
}

fn votequorum_tests() -> Vec<Case> {
    let mut cases = Vec::new();
    for file in c_files("tests/dropin/votequorum").keys() {
        let program = Program {
            source: &format!("dropin/votequorum/{file}.c"),
            start: OnNode("device"),
            originals: VOTEQUORUM,
        };
        cases.extend(checks(&format!("votequorum/{file}"), program));
    }
    cases
}

fn votequorum_calls() -> Vec<Case> {
    let calls = Program {
        source: "dropin/votequorum/calls.c",
        start: OnNode("three-nodes"),
        originals: VOTEQUORUM,
    };
    let watch = Program {
        source: "dropin/votequorum/watch.c",
        start: OnNode("failures"),
        ..calls
    };
    let polling = Program {
        start: InRealTime("three-nodes"),
        ..calls
    };
    // The libvotequorum of corosync 3.1 lacks these functions.
    let extra_info = Program {
        source: "simulator/conformance/qdevice_extra_info.c",
        start: ByScript {
            scenario: "extra-info",
            script: "extra_info.sh",
        },
        originals: &[],
    };
    let mut cases = vec![
        recorded("votequorum/callbacks", watch, "blocking"),
        recorded("votequorum/votes", polling, "votes"),
        recorded("votequorum/device", polling, "device"),
        extra_info.case(
            "votequorum/extra_info_reaches_other_node",
            "",
            File("simulator/conformance/qdevice_extra_info.expected"),
        ),
    ];
    for section in [
        "handles",
        "contexts",
        "infos",
        "tracking",
        "dispatches",
        "expectations",
    ] {
        cases.push(recorded(&format!("votequorum/{section}"), calls, section));
    }
    cases
}

fn quorum() -> Vec<Case> {
    let calls = Program {
        source: "dropin/quorum/calls.c",
        start: OnNode("three-nodes"),
        originals: &["libquorum.so.5"],
    };
    let watch = Program {
        source: "dropin/quorum/watch.c",
        start: OnNode("failures"),
        ..calls
    };
    vec![
        recorded("quorum/calls", calls, ""),
        recorded("quorum/model_0_callbacks", watch, "0 blocking"),
        recorded("quorum/model_1_callbacks", watch, "1 poll"),
    ]
}

fn cmap() -> Vec<Case> {
    let calls = Program {
        source: "dropin/cmap/calls.c",
        start: OnNode("three-nodes"),
        originals: &["libcmap.so.4"],
    };
    vec![recorded("cmap/calls", calls, "")]
}

fn cfg() -> Vec<Case> {
    let calls = Program {
        source: "dropin/cfg/calls.c",
        start: OnNode("three-nodes"),
        originals: &["libcfg.so.7", "libcmap.so.4"],
    };
    vec![
        recorded("cfg/status", calls, "status 0 1 2 9"),
        recorded("cfg/addresses", calls, "addresses 0 1 2 9"),
        recorded("cfg/tracking", calls, "tracking"),
        recorded("cfg/reload", calls, "reload"),
        recorded("cfg/kill", calls, "kill 3 reason"),
        recorded("cfg/kill_of_unknown_node", calls, "kill 9 reason"),
        recorded("cfg/refused_shutdown", calls, "shutdown 0 yn"),
        recorded("cfg/accepted_shutdown", calls, "shutdown 0 yy"),
    ]
}

fn cpg() -> Vec<Case> {
    let calls = Program {
        source: "dropin/cpg/calls.c",
        start: OnNode("three-nodes"),
        originals: &["libcpg.so.4"],
    };
    let zero_copy = Program {
        source: "basic/functions/zero_copy.c",
        originals: &[],
        ..calls
    };
    let mut cases = checks("cpg/zero_copy", zero_copy);
    for section in [
        "handles",
        "names",
        "states",
        "fragments",
        "iterations",
        "two_connections",
    ] {
        cases.push(recorded(&format!("cpg/{section}"), calls, section));
    }
    cases
}

fn batches() -> Vec<Case> {
    let program = Program {
        source: "basic/functions/batches.c",
        start: InRealTime("one-node"),
        originals: &[],
    };
    let text = read("dropin/host_programs/batches.c".as_ref());
    tests_in(&text)
        .map(|test| program.case(&format!("batches/{test}"), test, Declared))
        .collect()
}

fn corosync_common() -> Vec<Case> {
    let program = Program {
        source: "packaging/headers/libcorosync_common.c",
        start: Directly,
        originals: &["libcorosync_common.so.4"],
    };
    vec![recorded("corosync_common/errors", program, "")]
}

fn ncssdk_tests() -> Vec<Case> {
    let mut cases = Vec::new();
    for file in ["calls", "threads", "forks", "hosts", "exits"] {
        let source = &format!("dropin/ncssdk/ncs_{file}.c");
        let text = read(source.as_ref()).replace("TEST_PART(", "TEST(");
        for test in tests_in(&text) {
            if NEEDS_ROOT.contains(&test) || TOO_SLOW.contains(&test) {
                continue;
            }
            let start = match test {
                "register_during_callback_is_accepted" => OnNode("two-nodes"),
                _ => OnNode("one-node"),
            };
            let program = Program {
                source,
                start,
                originals: &[],
            };
            let name = format!("ncssdk/{file}/{test}");
            cases.push(match test {
                "register_fails" => program
                    .case(&name, test, Text("register NCS_BAD_PARAMETER untouched\n"))
                    .with_variable("QUORATE_TIMEOUT_MS", "soon"),
                _ => program.case(&name, test, Declared),
            });
        }
    }
    cases
}

fn ncssdk_timeouts() -> Vec<Case> {
    let program = Program {
        source: "dropin/ncssdk/ncs_timeouts.c",
        start: OnNode("one-node"),
        originals: &[],
    };
    let case = |test, timeout, output| {
        program
            .case(&format!("ncssdk/timeouts/{test}"), test, Text(output))
            .with_variable("QUORATE_TIMEOUT_MS", timeout)
    };
    let requests = "lock NCS_SUCCESS\n\
        lock NCS_FAILURE trylock NCS_FAILURE unlock NCS_FAILURE query NCS_SUCCESS deregister NCS_SUCCESS\n\
        free NCS_SUCCESS NCS_SUCCESS NCS_SUCCESS\n\
        deregister NCS_SUCCESS NCS_SUCCESS\n";
    let registration =
        "register NCS_FAILURE NCS_FAILURE untouched\nlock NCS_SUCCESS deregister NCS_SUCCESS\n";
    let holder = "first NCS_SUCCESS\nunlock NCS_SUCCESS second NCS_SUCCESS\n";
    vec![
        case("requests", "300", requests),
        case("registration", "300", registration),
        case("holder", "2000", holder),
        case("full_socket", "0", "query NCS_SUCCESS\nfailed 0\n"),
    ]
}

fn libquorate() -> Vec<Case> {
    let control = Program {
        source: "simulator/libquorate/control.c",
        start: Directly,
        originals: &[],
    };
    let with_client = Program {
        originals: VOTEQUORUM,
        ..control
    };
    let node_control = Program {
        source: "basic/functions/node_control.c",
        ..control
    };
    let stopped = "quorate_heal(c): 3, quorate_heal: not a cluster, or it was stopped";
    let mut cases = vec![
        recorded(
            "libquorate/client_sees_changes",
            with_client,
            "every_function",
        ),
        control.case(
            "libquorate/invalid_arguments_return_errors",
            "invalid_arguments",
            LastLine(stopped),
        ),
        control.case(
            "libquorate/threads_control_their_own_clusters",
            "threads",
            Text("done\n"),
        ),
        control.case(
            "libquorate/forked_child_controls_cluster_of_parent",
            "forks",
            Text("child 7\nerrno ECHILD\nquorate 0\n"),
        ),
    ];
    let scenario = data("clusters/service.toml").display().to_string();
    for case in checks("libquorate", node_control) {
        cases.push(case.with_variable("SCENARIO", &scenario));
    }
    cases
}
