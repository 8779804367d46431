//! The system calls of established connections, beside the original's.

use std::collections::BTreeMap;

use quorate_testkit::compare::run;
use quorate_testkit::{Cluster, Library, Load, Node, Requirements, Suite, add_tests};

use crate::program;

pub(crate) fn run_all(suite: &mut Suite) {
    let needs = Requirements::cluster().ours().program("strace");
    add_tests!(
        suite,
        &needs.header("corosync/cpg.h"),
        [only_guard_and_peek_exceed_original]
    );
}

/// The names of the system calls of each use in `system_calls.c`, for each time that it ran.
fn trace(node: &Node, library: Library) -> BTreeMap<String, Vec<Vec<String>>> {
    let (file, program) = (node.directory().join("trace"), program("system_calls"));
    let arguments = ["-o", &file.to_string_lossy(), &program.to_string_lossy()];
    run(node, "strace".as_ref(), &arguments, library, Load::Path);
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
    uses
}

/// Compares the cheapest time of each use, because the scheduler decides how often a call waits.
fn only_guard_and_peek_exceed_original() {
    let cluster = Cluster::builder().start();
    let [original, ours] = Library::BOTH.map(|library| trace(cluster.node(1), library));
    // Each use, and how often it enters the guard.
    for (name, guards) in [
        ("call", 1),
        ("message", 1),
        ("one event", 1),
        ("all of one event", 1),
        ("no event", 0),
        ("event after none", 1),
        ("200 events", 200),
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
