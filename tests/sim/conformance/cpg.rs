//! Programs with the original libcpg receive the same events in the same order in a real and a
//! simulated cluster.

mod stream;

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use quorate_testkit::command::{config, printed, simulated};
use quorate_testkit::compare::assert_same;
use quorate_testkit::{CProgram, Cluster, Requirements, Scratch, Suite, add_tests};

use stream::{
    different_order_is_detected, messages_during_partition_agree, messages_have_total_order,
};

pub(crate) fn run_all(suite: &mut Suite) {
    let needs = Requirements::cluster()
        .program("corosync-cpgtool")
        .program("setpriv")
        .user_namespaces()
        .program("mkfifo")
        .header("corosync/cpg.h");
    add_tests!(
        suite,
        &needs,
        [
            calls_return_same,
            cpgtool_prints_same_output,
            messages_have_total_order,
            messages_during_partition_agree
        ]
    );
    add_tests!(suite, [different_order_is_detected]);
}

fn program(name: &str) -> PathBuf {
    CProgram::new(&format!("cpg-{name}"))
        .source(&format!("tests/cpg/{name}.c"))
        .link("cpg")
        .build()
}

/// A directory that is writable for programs of other users.
fn shared_scratch() -> Scratch {
    let scratch = Scratch::new("groups");
    fs::set_permissions(scratch.path(), fs::Permissions::from_mode(0o777)).expect("its own");
    scratch
}

/// Every function, with success and errors.
fn calls_return_same() {
    let program = program("calls");
    let scratch = Scratch::new("groups");
    for nodes in [1, 3] {
        let config = config(&scratch, nodes);
        let cluster = Cluster::builder().nodes(nodes).start();
        // The last section leaves state in the real cluster.
        for section in [
            "handles",
            "names",
            "states",
            "fragments",
            "iterations",
            "two_connections",
            "stale_members",
        ] {
            let command = cluster.node(1).command(&program).with_args([section]);
            let real = printed(&{ command }.output().expect("it runs"));
            let simulated = printed(&simulated(
                &config,
                &[program.as_os_str(), section.as_ref()],
            ));
            assert_same(&format!("{section}, {nodes} nodes"), &real, &simulated);
            assert!(real.lines().count() > 8, "{section} printed {real}");
        }
    }
}

/// `corosync-cpgtool`, while a program is a member of two groups.
fn cpgtool_prints_same_output() {
    let member = program("script");
    let scratch = shared_scratch();
    let config = config(&scratch, 3);
    let cluster = Cluster::builder().nodes(3).start();
    for arguments in ["-e", "-n", "-d ,", "-e -d :", "-n -e -d /"] {
        // Replaces the process id, which varies.
        let script = format!(
            "mkfifo $1; {member} init join 'a group' until joined=1 wake $1 wait $1 & member=$!\n\
             read ready < $1; corosync-cpgtool {arguments} | sed 's/ *'$member/PID/; : > $1\n\
             wait; rm $1",
            member = member.display(),
        );
        let shell = |kind: &str| {
            let pipe = scratch.path().join(kind);
            [
                "sh".into(),
                "-c".into(),
                script.clone(),
                "sh".into(),
                pipe.display().to_string(),
            ]
        };
        let words = shell("real");
        let command = cluster.node(1).command("/bin/sh").with_args(&words[1..]);
        let real = printed(&{ command }.output().expect("it runs"));
        let simulated = printed(&simulated(&config, &shell("simulated")));
        assert_same(arguments, &real, &simulated);
        let lists_members = !arguments.contains("-n");
        assert_eq!(real.contains("PID"), lists_members, "{real}");
    }
}
