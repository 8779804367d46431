//! Programs in a user namespace that does not map the machine's root, as in a rootless container.

use quorate_testkit::compare::run;
use quorate_testkit::{CProgram, Cluster, Library, Load, Node};

use super::program;

/// The command line that runs its arguments as the user whom [`cluster`] admits.
const ADMITTED: &str = "setpriv --reuid=4242 --regid=4242 --clear-groups";

/// What `user_namespace.c` prints before its last line.
const RESULTS: &str = "votequorum: votes 1\nquorum: notifications 1\ncmap: node 1\ncfg: node 1\n\
    cpg: bytes 1765720\n";

const NEEDS: &str = "cluster user-namespaces dropin corosync/cpg.h";

fn cluster() -> Cluster {
    let admitted = "uidgid {\n    uid: 4242\n    gid: 4242\n}\n";
    Cluster::on_any_transport()
        .nodes(1)
        .section(admitted)
        .start()
}

/// The output of the program after this command line of the shell, with the original and with ours.
fn run_both(node: &Node, wrapper: &str) -> [String; 2] {
    let script = format!("{wrapper} {}", program("user_namespace").display());
    Library::BOTH.map(|library| run(node, "sh".as_ref(), &["-ec", &script], library, Load::Path))
}

#[quorate_testkit::test(NEEDS)]
fn unmapped_root_connects_without_mapping_rings() {
    let cluster = cluster();
    for namespace in [
        "unshare --map-root-user",
        "unshare --map-current-user",
        "unshare --map-user=65534",
        "unshare --user",
        // The inner map is "0 0 1", as if it had the machine's root.
        "unshare --map-root-user unshare --map-root-user",
        "unshare --map-root-user --pid --fork --mount-proc",
    ] {
        let [original, ours] = run_both(cluster.node(1), &format!("{ADMITTED} {namespace}"));
        assert_eq!(original, format!("{RESULTS}mapped\n"), "{namespace}");
        assert_eq!(ours, format!("{RESULTS}not mapped\n"), "{namespace}");
    }
}

/// A wrapper whose program sees an empty directory of its own user in place of this one.
fn hiding(directory: &str) -> String {
    let script = format!("mount -t tmpfs none {directory} && exec $0");
    format!("{ADMITTED} unshare --map-root-user --mount sh -c '{script}'")
}

#[quorate_testkit::test(NEEDS)]
fn unmapped_root_without_proc_connects() {
    let outputs = run_both(cluster().node(1), &hiding("/proc"));
    // The program cannot see its mappings there.
    assert_eq!(outputs, [(); 2].map(|()| format!("{RESULTS}not mapped\n")));
}

#[quorate_testkit::test(NEEDS)]
fn unmapped_root_with_other_dev_shm_returns_not_exist() {
    let [original, ours] = run_both(cluster().node(1), &hiding("/dev/shm"));
    assert!(original.ends_with(": CS_ERR_NOT_EXIST\n"), "{original}");
    assert_eq!(ours, original);
}

#[quorate_testkit::test(NEEDS)]
fn unmapped_root_refuses_user_who_is_not_admitted() {
    let wrapper = "setpriv --reuid=4243 --regid=4243 --clear-groups unshare --map-root-user";
    let [original, ours] = run_both(cluster().node(1), wrapper);
    assert!(original.ends_with(": CS_ERR_ACCESS\n"), "{original}");
    assert_eq!(ours, original);
}

/// There is no original to compare with.
#[quorate_testkit::test(NEEDS)]
fn unmapped_root_ncssdk_registers_and_locks() {
    let program = CProgram::new("ordinary_ncs").source("tests/dropin/clients/ordinary_ncs.c");
    let program = program.ours().link("ncssdk").build();
    let script = format!("{ADMITTED} unshare --map-root-user {}", program.display());
    let cluster = cluster();
    let mut command = cluster.node(1).command("sh").with_args(["-ec", &script]);
    Library::Ours.apply(&mut command, Load::Path);
    let output = command.output().expect("sh starts");
    assert_eq!(
        String::from_utf8_lossy(&output.stdout),
        "ok register\nok callback\nok query\nok lock\nok unlock\nok deregister\n",
        "{output:?}"
    );
}

/// As with systemd's `PrivateUsers=yes` in a system service.
#[quorate_testkit::test(NEEDS)]
fn mapped_root_maps_rings() {
    let outputs = run_both(cluster().node(1), "unshare --map-root-user");
    assert_eq!(outputs, [(); 2].map(|()| format!("{RESULTS}mapped\n")));
}
