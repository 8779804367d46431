//! `quorate run` needs little shared memory, and names a resource that the machine lacks.

use quorate_testkit::Library;

use super::clients::shell;

/// A command line that runs `quorate` with a small file system on this directory.
fn with_small(directory: &str, size: &str, arguments: &str) -> String {
    format!(
        "unshare -rm sh -c 'mount -t tmpfs -o size={size} none {directory}; exec \"$@\"' - quorate {arguments}"
    )
}

#[quorate_testkit::test("user-namespaces dropin cc corosync/cpg.h")]
fn full_file_system_is_named() {
    let shell = shell();
    shell.write("fills", "./client 1 exit && head -c 2M /dev/zero > $1/file");
    shell.expect("mkdir disk", 0, &[]);
    for verb in ["run --junit xml", "search --junit xml -o found.toml"] {
        for (size, program) in [
            ("64k", "./client 9 exit"),
            ("1m", "./client 1 flood"),
            ("1m", "sh -c 'sh fills $QUORATE_NODE_DIR'"),
        ] {
            let run = with_small("/dev/shm", size, &format!("{verb} -- {program}"));
            shell.expect(&run, 125, &["no space is left in /dev/shm"]);
            assert!(shell.read("xml").contains("no space is left"));
        }
        let run = with_small("disk", "1m", &format!("{verb} -- sh fills disk"));
        shell.expect(
            &format!("TMPDIR=$PWD/disk {run}"),
            125,
            &["no space is left in", "/disk"],
        );
    }
    assert!(!shell.path("found.toml").exists());
}

/// Corosync's rings would take 3 MiB each.
#[quorate_testkit::test("user-namespaces dropin cc corosync/cpg.h")]
fn connections_take_little_shared_memory() {
    let shell = shell();
    for library in Library::BOTH {
        let path = library.find().expect("the library is required");
        let run = with_small("/dev/shm", "8m", "run -q -- ./client 50 exit");
        shell.expect(&format!("LD_LIBRARY_PATH={} {run}", path.display()), 0, &[]);
    }
}

#[quorate_testkit::test("user-namespaces dropin cc corosync/cpg.h")]
fn rings_stay_sparse_after_mlockall() {
    let arguments = "run -q --libraries quorate -- ./client 1 locked";
    shell().expect(&with_small("/dev/shm", "2m", arguments), 0, &[]);
}

#[quorate_testkit::test("dropin cc corosync/cpg.h")]
fn lack_of_descriptors_is_named() {
    let shell = shell();
    for arguments in [
        "run -q -- ./client 30 exit",
        "run -q --node all -- ./client 10 exit",
        "run -q --pace idle -- sh -c 'for n in $(seq 40); do sleep 1 & done; wait'",
        "search -- ./client 30 exit",
    ] {
        shell.expect(
            &format!("ulimit -n 100; quorate {arguments}"),
            125,
            &["many open files"],
        );
    }
}
