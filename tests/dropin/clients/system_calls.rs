//! The system calls of established connections, beside the original's.

use std::collections::BTreeMap;
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::path::{Path, PathBuf};

use quorate_testkit::{CProgram, Cluster, Library, Load, Node};

use super::program;

const BLOCK_SIGNALS: &str = "QUORATE_BLOCK_SIGNALS";

/// The first and the last of each 64 events take the guard.
const GUARDS_OF_200_EVENTS: usize = 8;

const NEEDS: &str = "cluster dropin strace corosync/cpg.h";

/// The names of the system calls of each use in `system_calls.c`, for each time that it ran.
fn trace(node: &Node, library: Library, block_signals: Option<&str>) -> Uses {
    let (uses, errors) = trace_of(node, &program("system_calls"), library, block_signals);
    let _ = library.check_first_line(&errors);
    uses
}

type Uses = BTreeMap<String, Vec<Vec<String>>>;

/// The uses that a program marks, with this value of `QUORATE_BLOCK_SIGNALS`, and its standard error.
fn trace_of(
    node: &Node,
    program: &Path,
    library: Library,
    block_signals: Option<&str>,
) -> (Uses, String) {
    let file = node.directory().join("trace");
    let mut command = node.command("strace");
    command.arg("-o").arg(&file).arg(program);
    command.env_remove(BLOCK_SIGNALS);
    command.envs(block_signals.map(|value| (BLOCK_SIGNALS, value)));
    library.apply(&mut command, Load::Path);
    let output = command.output().expect("strace starts");
    assert!(output.status.success(), "{output:?}");
    let text = std::fs::read_to_string(&file).expect("strace has written its file");
    let mut uses = BTreeMap::<_, Vec<_>>::new();
    let (mut last_mark, mut calls) = ("", Vec::new());
    for (name, arguments) in text.lines().filter_map(|line| line.split_once('(')) {
        if name.contains("access") {
            let mark = arguments.split('"').nth(1).expect("a path");
            let calls = std::mem::take(&mut calls);
            if mark.is_empty() {
                uses.entry(last_mark.into()).or_default().push(calls);
            }
            last_mark = mark;
        } else if name != "clock_gettime" {
            // Reading the clock is a system call only where the vDSO has no clock source.
            calls.push(name.into());
        }
    }
    (uses, String::from_utf8_lossy(&output.stderr).into_owned())
}

/// The fewest and the most calls of `rt_sigprocmask` among the times that a use ran.
fn masks(times: &[Vec<String>]) -> [usize; 2] {
    let count = |calls: &Vec<String>| {
        calls
            .iter()
            .filter(|call| *call == "rt_sigprocmask")
            .count()
    };
    let counts = times.iter().map(count);
    [counts.clone().min(), counts.max()].map(|count| count.expect("the use has run"))
}

#[quorate_testkit::test(NEEDS)]
fn block_signals_0_leaves_out_guard() {
    let cluster = Cluster::on_any_transport().start();
    let with = |value| trace(cluster.node(1), Library::Ours, value);
    let without_guard = with(Some("0"));
    for value in [None, Some(""), Some("1")] {
        let guarded = with(value);
        for (name, expected) in [
            ("call", 2),
            ("message", 2),
            ("one event", 2),
            ("200 events", 2 * GUARDS_OF_200_EVENTS),
        ] {
            assert_eq!(masks(&guarded[name])[0], expected, "{name} with {value:?}");
        }
    }
    assert_eq!(without_guard.len(), 12);
    for (name, times) in &without_guard {
        assert_eq!(masks(times), [0, 0], "{name}");
    }
}

/// Linked statically, because the loader ignores LD_LIBRARY_PATH in set-group-ID programs.
fn static_program() -> PathBuf {
    let program =
        CProgram::new("clients-static_calls").source("tests/dropin/clients/static_calls.c");
    program
        .ours()
        .link(":libvotequorum.a")
        .link(":libncssdk.a")
        .build()
}

#[quorate_testkit::test(NEEDS)]
fn block_signals_0_leaves_out_guard_of_ncssdk() {
    let cluster = Cluster::on_any_transport().start();
    let with = |value| trace_of(cluster.node(1), &static_program(), Library::Ours, value).0;
    assert_eq!(masks(&with(None)["ncssdk"])[0], 2);
    assert_eq!(masks(&with(Some("0"))["ncssdk"]), [0, 0]);
}

#[quorate_testkit::test(NEEDS)]
fn block_signals_0_is_ignored_in_set_group_id_program() {
    let cluster = Cluster::on_any_transport().start();
    let node = cluster.node(1);
    // Not the scratch directory, whose file system may be mounted with nosuid.
    let copy = Path::new("/run/privileged");
    let from_outside = format!("/proc/{}/root{}", node.space().pid(), copy.display());
    std::fs::copy(static_program(), &from_outside).expect("the node's /run is writable");
    chown(&from_outside, None, Some(65534)).expect("root can give a file away");
    for (mode, expected) in [(0o755, 0), (0o2755, 2)] {
        let permissions = std::fs::Permissions::from_mode(mode);
        std::fs::set_permissions(&from_outside, permissions).expect("the mode can be changed");
        let (uses, _) = trace_of(node, copy, Library::Ours, Some("0"));
        for name in ["votequorum", "ncssdk"] {
            assert_eq!(masks(&uses[name])[0], expected, "{name} with mode {mode:o}");
        }
    }
}

/// Compares the cheapest time of each use, because the scheduler decides how often a call waits.
#[quorate_testkit::test(NEEDS)]
fn only_guard_and_peek_exceed_original() {
    let cluster = Cluster::on_any_transport().start();
    let [original, ours] = Library::BOTH.map(|library| trace(cluster.node(1), library, None));
    // Each use, and how often it enters the guard.
    for (name, guards) in [
        ("call", 1),
        ("message", 1),
        ("one event", 1),
        ("all of one event", 1),
        ("no event", 0),
        ("first dispatch without an event", 1),
        ("event after none", 1),
        ("200 events", GUARDS_OF_200_EVENTS),
        ("200 events after a fork", GUARDS_OF_200_EVENTS),
        ("200 messages, one by one", GUARDS_OF_200_EVENTS),
        ("context", 0),
        // The second guard frees the message after its callback.
        ("large message", 2),
    ] {
        let cheapest = |times: &[Vec<String>]| {
            let calls = times.iter().min_by_key(|calls| calls.len());
            calls.expect("the use has run").clone()
        };
        let (original, ours) = (cheapest(&original[name]), cheapest(&ours[name]));
        let count = |calls: &[String], name| calls.iter().filter(|call| *call == name).count();
        let (masks, waits) = (count(&ours, "rt_sigprocmask"), count(&ours, "futex"));
        let others = ours.len() - masks - waits;
        // It polls first, as the original does, and then also peeks at the notification bytes.
        let peeks = usize::from(name == "event after none");
        let both = format!("{name}: original {original:?}, ours {ours:?}");
        assert!(masks <= 2 * guards, "{both}");
        assert!(
            others - peeks <= original.len() - count(&original, "futex"),
            "{both}"
        );
        assert!(name == "call" || waits == 0, "{both}");
        println!(
            "    {name}: original {}, ours {} and {masks} of the guard",
            original.len(),
            others + waits
        );
    }
}
