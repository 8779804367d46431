//! Host programs under the system call filters that services run with.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use quorate_testkit::host_test::{NCSSDK, SERVICES};
use quorate_testkit::{Cluster, HostTest, Library, Load, Node, Requirements, Suite};

use super::running;

/// Docker's default profile, as Podman installs it.
const CONTAINER_PROFILE: &str = "/usr/share/containers/seccomp.json";

const TEST: &str = "ordinary_use";

const KILL: &str = "SECCOMP_RET_KILL_PROCESS";

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let systemd = Requirements::of("cluster dropin systemd-analyze");
    let container = Requirements::of("cluster dropin /usr/share/containers/seccomp.json");
    let strace = Requirements::of("cluster dropin strace");
    // systemd's default for a call outside SystemCallFilter= is to kill the process.
    for (sandbox, needs, refusal) in [
        ("system_service", systemd, KILL),
        ("container", container, "SECCOMP_RET_ERRNO | EPERM"),
    ] {
        for service in SERVICES.into_iter().chain([NCSSDK]) {
            let name = format!("sandbox_{sandbox}/{service}");
            suite.test_on(&name, &needs, move |cluster| {
                check(cluster, service, sandbox, refusal, &allowed_by(sandbox));
            });
        }
    }
    for service in SERVICES {
        for (other, refusal) in [
            ("EPERM", "SECCOMP_RET_ERRNO | EPERM"),
            ("ENOSYS", "SECCOMP_RET_ERRNO | ENOSYS"),
            ("SIGSYS", KILL),
        ] {
            let name = format!("sandbox_original_system_calls_else_{other}/{service}");
            suite.test_on(&name, &strace, move |cluster| {
                let calls = original_system_calls(running(cluster), service);
                check(cluster, service, other, refusal, &calls);
            });
        }
    }
}

/// Runs the test with both libraries under a filter that lets these system calls pass.
fn check(
    cluster: &Cluster,
    service: &'static str,
    sandbox: &str,
    refusal: &str,
    calls: &BTreeSet<String>,
) {
    let sandbox = build(cluster, &format!("{service}-{sandbox}"), refusal, calls);
    let test = HostTest::named(TEST, Some(service));
    test.run_under(cluster, &[sandbox.to_str().expect("text")]);
}

/// A program that runs another one under a filter that lets these system calls pass.
fn build(cluster: &Cluster, name: &str, refusal: &str, calls: &BTreeSet<String>) -> PathBuf {
    assert!(calls.contains("read"), "{calls:?}");
    let list = running(cluster).directory().join(format!("{name}.h"));
    // A list has calls of other machines and newer kernels.
    let lines = calls.iter();
    let lines = lines.map(|name| format!("#ifdef SYS_{name}\nSYS_{name},\n#endif\n"));
    fs::write(&list, lines.collect::<String>()).expect("a file can be written");
    super::program("sandbox")
        .flag(&format!("-DALLOWED=\"{}\"", list.display()))
        .flag(&format!("-DREFUSAL={refusal}"))
        .build()
}

fn allowed_by(sandbox: &str) -> BTreeSet<String> {
    match sandbox {
        "system_service" => system_service("@system-service"),
        _ => container_profile(),
    }
}

/// The system calls of one of systemd's sets, which contain each other.
fn system_service(set: &str) -> BTreeSet<String> {
    let output = Command::new("systemd-analyze")
        .args(["syscall-filter", set])
        .output()
        .expect("systemd-analyze runs");
    let text = String::from_utf8(output.stdout).expect("text");
    let names = text.lines().skip(1).map(str::trim);
    let names = names.filter(|name| !name.is_empty() && !name.starts_with('#'));
    names
        .flat_map(|name| match name.starts_with('@') {
            true => system_service(name),
            false => BTreeSet::from([name.to_owned()]),
        })
        .collect()
}

/// What a container may call that has no capabilities.
fn container_profile() -> BTreeSet<String> {
    let text = fs::read_to_string(CONTAINER_PROFILE).expect("checked before");
    let profile: serde_json::Value = serde_json::from_str(&text).expect("JSON");
    let rules = profile["syscalls"].as_array().expect("rules");
    let allowed = rules
        .iter()
        .filter(|rule| rule["action"] == "SCMP_ACT_ALLOW" && rule["includes"]["caps"].is_null());
    allowed
        .flat_map(|rule| rule["names"].as_array().expect("names"))
        .map(|name| name.as_str().expect("a name").to_owned())
        .collect()
}

/// What strace sees of the original library. Which calls it makes is partly a matter of timing.
fn original_system_calls(node: &Node, service: &'static str) -> BTreeSet<String> {
    let trace = node.directory().join("trace");
    let mut text = String::new();
    for test in [TEST, TEST, TEST, "exit_while_threads_call"] {
        let mut command = node.command("strace");
        command.args(["-f", "-qq", "-o"]).arg(&trace);
        let program = HostTest::named(test, Some(service)).program();
        command.arg(program.build()).arg(test);
        Library::Original.apply(&mut command, Load::Path);
        let output = command.output().expect("strace runs");
        assert!(output.status.success(), "{output:?}");
        text += &fs::read_to_string(&trace).expect("strace writes");
    }
    let calls = text.lines().filter_map(|line| {
        let (name, _) = line.split_once(' ')?.1.split_once('(')?;
        let name = name.trim_start();
        // Not of lines such as "<... wait4 resumed>" and "???( <unfinished ...>".
        let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
        name.chars().all(is_name).then(|| name.to_owned())
    });
    // A reply may always have arrived before the library waits for it.
    calls.chain(["futex".to_owned()]).collect()
}
