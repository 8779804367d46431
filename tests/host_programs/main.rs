//! Unusual host programs with the original library and with ours: both must behave as `docs/reference/differences-libraries.md`
//! documents.

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::LazyLock;

use quorate_testkit::{
    CProgram, Cluster, Ended, Library, Node, NodeCommand, ProgramOutcome, Requirements,
    SharedClusters, Suite,
};

mod cases;
mod cpg_messages;
mod descriptor;
mod environment;
mod hostile;
mod hosts;
mod malformed_replies;
mod runtimes;
mod sandboxes;
mod services;

use cases::{Case, Ends};

/// A case that never ends is given this many seconds; one that ends, many more.
const SHORT: &str = "3";
const LONG: &str = "300";

static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| cases::program("cases").build());

fn main() -> ExitCode {
    let mut suite = Suite::from_arguments();
    let needs = Requirements::cluster()
        .ours()
        .header("corosync/votequorum.h");
    let cluster = SharedClusters::new(Cluster::builder());
    for case in &cases::CASES {
        suite.test_on(&cluster, case.name, &needs, |cluster| {
            run_case(cluster, case)
        });
    }
    suite.test_on(
        &cluster,
        "initialize_out_of_memory_returns_no_memory",
        &needs,
        |cluster| out_of_memory(running(cluster)),
    );
    suite.test_on(
        &cluster,
        "getinfo_without_socket_buffers_returns_timeout",
        &needs,
        |cluster| shortage(running(cluster)),
    );
    suite.test_on(
        &cluster,
        "getinfo_with_full_socket_returns_timeout",
        &needs,
        |cluster| full_socket(running(cluster)),
    );
    suite.test_on(
        &cluster,
        "model_initialize_returns_documented_results",
        &needs,
        |cluster| models(running(cluster)),
    );
    services::run(&mut suite, &needs, &cluster);
    sandboxes::run(&mut suite, &needs, &cluster);
    runtimes::run(&mut suite, &needs, &cluster);
    environment::run(&mut suite, &needs, &cluster);
    descriptor::run(&mut suite);
    hostile::run(&mut suite);
    malformed_replies::run(&mut suite);
    cpg_messages::run(&mut suite);
    hosts::run(&mut suite, &needs, &cluster);
    suite.run()
}

/// The node, with its daemon up again if a case has killed it.
fn running(cluster: &Cluster) -> &Node {
    let node = cluster.node(1);
    if !node.is_running() {
        node.start();
    }
    node
}

fn run_case(cluster: &Cluster, case: &Case) {
    for (library, expected) in [
        (Library::Original, case.original),
        (Library::Ours, Some(case.ours)),
    ] {
        let Some(expected) = expected else { continue };
        let node = running(cluster);
        let mut command = match case.name {
            "initialize_without_daemon_writes_no_handle"
            | "quorum_initialize_without_daemon_writes_no_result" => {
                cluster.switch().space().command(&*PROGRAM)
            }
            _ => node.command(&*PROGRAM),
        };
        let seconds = if expected == Ends::Never { SHORT } else { LONG };
        command.args([case.name, seconds]);
        if library == Library::Original {
            // Its races need time to show; such cases end with the first fault.
            command.env("QUORATE_LONG", "1");
        }
        if case.name.starts_with("stopped_daemon_returns_timeout") {
            command.env("QUORATE_TIMEOUT_MS", "200");
        }
        let (ended, printed, errors) = run_program(node, command, library);
        let matches = match expected {
            Ends::With(text) => ended == Ended::Normally && printed == text,
            Ends::Crashing => ended == Ended::Crashed,
            Ends::Never => ended == Ended::Hung,
        };
        assert!(
            matches,
            "{library:?}: expected {expected:?}, but {ended:?}, having printed\n{printed}\n{errors}"
        );
        print!("{}", indented(library, &errors));
    }
}

/// How the program ended, what it printed, and its errors.
fn run_program(node: &Node, command: NodeCommand, library: Library) -> (Ended, String, String) {
    let outcome = ProgramOutcome::of(node, command, library);
    (outcome.ended, outcome.printed, outcome.errors)
}

fn indented(library: Library, text: &str) -> String {
    text.lines()
        .map(|line| format!("    {library:?}: {line}\n"))
        .collect()
}

fn out_of_memory(node: &Node) {
    let program = CProgram::new("memory")
        .source("tests/host_programs/memory.c")
        .flag("-rdynamic")
        .link("votequorum")
        .build();
    let later = "some allocations 1, refused with CS_ERR_NO_MEMORY, initialize CS_OK\n\
        without memory: CS_OK CS_OK CS_OK CS_ERR_NAME_NOT_FOUND CS_OK CS_OK CS_OK CS_OK, 1 events, 0 allocations\n";
    // Without memory for its first connection, the original never makes one.
    let never = "some allocations 0, refused with CS_ERR_LIBRARY, initialize CS_ERR_LIBRARY\n";
    for (library, first) in [(Library::Original, never), (Library::Ours, later)] {
        for (arguments, warm, expected) in [
            (&[][..], "", first),
            (&["again"], "again CS_OK CS_OK\n", later),
            (&["alone"], "", later),
            (&["again", "alone"], "again CS_OK CS_OK\n", later),
        ] {
            if arguments == ["alone"] && library == Library::Original {
                continue;
            }
            let command = node.command(&program).with_args(arguments);
            let (ended, printed, errors) = run_program(node, command, library);
            assert_eq!(ended, Ended::Normally, "{library:?}: {errors}");
            let expected = format!("lines are buffered now\n{warm}{expected}");
            assert_eq!(printed, expected, "{library:?}");
        }
    }
}

fn shortage(node: &Node) {
    let program = CProgram::new("enobufs")
        .source("tests/host_programs/enobufs.c")
        .flag("-rdynamic")
        .link("votequorum")
        .build();
    let mut command = node.command(&program);
    command.env("QUORATE_TIMEOUT_MS", "200");
    let (ended, printed, errors) = run_program(node, command, Library::Ours);
    assert_eq!(ended, Ended::Normally, "{errors}");
    let expected = "initialize CS_OK\ngetinfo CS_ERR_TIMEOUT\n\
        getinfo of unknown node CS_ERR_NOT_EXIST\ngetinfo CS_OK node 1\n";
    assert_eq!(printed, expected);
}

/// The original tries again and again until there is room. Ours sleeps, and keeps to its limit.
fn full_socket(node: &Node) {
    let program = CProgram::new("full_socket")
        .source("tests/host_programs/full_socket.c")
        .flag("-rdynamic")
        .link("votequorum")
        .build();
    for (library, expected) in [
        (Library::Original, "initialize CS_OK\nspun\ngetinfo CS_OK\n"),
        (
            Library::Ours,
            "initialize CS_OK\nwaited\ngetinfo CS_ERR_TIMEOUT\n",
        ),
    ] {
        let mut command = node.command(&program);
        command.env("QUORATE_TIMEOUT_MS", "2000");
        let (ended, printed, errors) = run_program(node, command, library);
        assert_eq!(ended, Ended::Normally, "{library:?}: {errors}");
        assert_eq!(printed, expected, "{library:?}");
    }
}

fn models(node: &Node) {
    let program = CProgram::new("model")
        .source("tests/host_programs/model.c")
        .ours()
        .link("votequorum")
        .build();
    let (ended, printed, errors) = run_program(node, node.command(&program), Library::Ours);
    assert_eq!(ended, Ended::Normally, "{errors}");
    assert_eq!(printed, cases::MODELS);
}
