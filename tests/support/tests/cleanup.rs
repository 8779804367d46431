//! The testkit removes its clusters and detects a program that loaded the wrong library.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::process::{Command, ExitCode, Stdio};
use std::sync::Arc;

use quorate_testkit::compare::fails;
use quorate_testkit::library::{LoaderTrace, SONAME};
use quorate_testkit::{CProgram, Cluster, Library, NodeSpace, Scratch, Suite, scratch, wait_until};

/// The argument that makes this program start a cluster, print its processes, and wait to be killed.
const HOLD: &str = "--hold-a-cluster";

fn main() -> ExitCode {
    if std::env::args().nth(1).is_some_and(|role| role == HOLD) {
        hold();
    }
    Suite::declared().run()
}

/// Processes and files of a cluster, which must not outlive it.
struct Resources {
    processes: Vec<i32>,
    directory: PathBuf,
}

impl Resources {
    fn of(cluster: &Cluster) -> Self {
        let mut processes = vec![cluster.server().pid().as_raw()];
        for node in cluster.nodes() {
            let holder = node.space().pid().as_raw();
            let inside = members_of_namespace(holder);
            assert!(inside.contains(&node.daemon_pid().as_raw()), "{inside:?}");
            processes.push(holder);
            processes.extend(inside);
        }
        Self {
            processes,
            directory: cluster.scratch().path().to_path_buf(),
        }
    }

    fn assert_present(&self) {
        for pid in &self.processes {
            assert!(alive(*pid), "process {pid} should be alive");
        }
        assert!(self.directory.exists());
    }

    fn wait_processes_gone(&self) {
        wait_until("the cluster's processes to be gone", || {
            match self.processes.iter().find(|pid| alive(**pid)) {
                None => Ok(()),
                Some(pid) => Err(format!("process {pid} is alive")),
            }
        });
    }
}

/// Processes in the pid namespace of the children of `holder`.
fn members_of_namespace(holder: i32) -> Vec<i32> {
    let namespace = |path: String| fs::read_link(path).ok();
    let wanted = namespace(format!("/proc/{holder}/ns/pid_for_children"));
    assert!(wanted.is_some(), "process {holder} has a namespace");
    fs::read_dir("/proc")
        .expect("processes can be listed")
        .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
        .filter(|pid| namespace(format!("/proc/{pid}/ns/pid")) == wanted)
        .collect()
}

/// A zombie does not count as alive: its new parent may reap it late.
fn alive(pid: i32) -> bool {
    let Ok(stat) = fs::read_to_string(format!("/proc/{pid}/stat")) else {
        return false;
    };
    !stat
        .rsplit(')')
        .next()
        .unwrap_or_default()
        .trim_start()
        .starts_with('Z')
}

/// The host's network interfaces and mounts that a cluster outside its own namespaces would change.
fn visible() -> Vec<String> {
    let output = Command::new("ip")
        .args(["-o", "link"])
        .output()
        .expect("ip runs");
    let links = String::from_utf8_lossy(&output.stdout).into_owned();
    let link = |line: &&str| [": wire", "@wire"].iter().any(|name| line.contains(name));
    let mounts = fs::read_to_string("/proc/mounts").expect("mounts can be read");
    let places = [
        "/run",
        "/proc",
        "/dev/shm",
        "/proc/sysrq-trigger",
        "/dev/watchdog",
    ];
    let mount = |line: &&str| {
        line.split(' ')
            .nth(1)
            .is_some_and(|place| places.contains(&place) || place.contains("qrt-"))
    };
    let links = links.lines().filter(link);
    links
        .chain(mounts.lines().filter(mount))
        .map(str::to_string)
        .collect()
}

#[quorate_testkit::test("cluster")]
fn dropped_cluster_leaves_nothing() {
    let before = visible();
    assert!(!before.is_empty(), "at least /proc is mounted");
    let cluster = Cluster::builder().nodes(2).start();
    assert_eq!(
        visible(),
        before,
        "a running cluster can be seen from outside"
    );
    let resources = Resources::of(&cluster);
    resources.assert_present();
    let mut background = cluster.node(1).command("sleep").with_args(["600"]);
    let sleeper = background.spawn().expect("sleep starts");
    drop(background);
    drop(cluster);
    drop(sleeper);
    resources.wait_processes_gone();
    assert!(!resources.directory.exists());
    assert_eq!(visible(), before);
}

#[quorate_testkit::test("cluster")]
fn panicking_test_leaves_nothing() {
    let mut resources = None;
    let result = catch_unwind(AssertUnwindSafe(|| {
        let cluster = Cluster::builder().start();
        resources = Some(Resources::of(&cluster));
        std::panic::resume_unwind(Box::new("on purpose"));
    }));
    assert!(result.is_err());
    let resources = resources.expect("the cluster was started");
    resources.wait_processes_gone();
    assert!(!resources.directory.exists());
}

/// Its directory is removed by the next test run.
#[quorate_testkit::test("cluster")]
fn killed_test_leaves_no_processes() {
    let program = std::env::current_exe().expect("a running program has a path");
    let mut child = Command::new(program)
        .arg(HOLD)
        .stdout(Stdio::piped())
        .spawn()
        .expect("this program starts again");
    let mut line = String::new();
    let pipe = child.stdout.take().expect("a pipe");
    BufReader::new(pipe)
        .read_line(&mut line)
        .expect("a line can be read");
    let mut words = line.split_whitespace();
    let directory = PathBuf::from(words.next().expect("a directory"));
    let processes = words
        .map(|pid| pid.parse().expect("a process id"))
        .collect();
    let resources = Resources {
        processes,
        directory,
    };
    resources.assert_present();
    child.kill().expect("a child can be killed");
    child.wait().expect("a child can be waited for");
    resources.wait_processes_gone();
    // Test programs that start meanwhile may remove it first.
    scratch::sweep();
    assert!(!resources.directory.exists(), "{:?}", resources.directory);
}

/// The process that the test above kills.
fn hold() -> ! {
    let cluster = Cluster::builder().start();
    // An orphan that only the pid namespace can end.
    let mut orphan = cluster
        .node(1)
        .command("sh")
        .with_args(["-c", "sleep 600 > /dev/null 2>&1 &"]);
    assert!(orphan.status().expect("sh runs").success());
    let resources = Resources::of(&cluster);
    let mut line = resources.directory.display().to_string();
    for pid in resources.processes {
        line.push_str(&format!(" {pid}"));
    }
    println!("{line}");
    std::io::stdout().flush().expect("a pipe can be written");
    loop {
        std::thread::park();
    }
}

/// Comparisons prove nothing if both programs load the same library.
#[quorate_testkit::test("cluster")]
fn wrong_library_is_detected() {
    let space = Arc::new(NodeSpace::new().expect("namespaces can be made"));
    let scratch = Scratch::new("guard");
    let impostor = scratch.path().join(SONAME);
    fs::copy(Library::Original.file(), &impostor).expect("a library can be copied");
    let trace = LoaderTrace::new(&scratch.path().join("trace"));
    let program = CProgram::new("client").source("tests/dropin/votequorum/client.c");
    let mut command = space.command(program.link("votequorum").build());
    command
        .env("LD_LIBRARY_PATH", scratch.path())
        .env_remove("LD_PRELOAD");
    trace.apply(&mut command);
    let output = command.output().expect("the program runs");
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(stderr, format!("library: {}\n", impostor.display()));
    assert_eq!(trace.loaded(SONAME), [impostor]);
    for detected in [
        fails(|| trace.check(Library::Original)),
        fails(|| drop(Library::Original.check_first_line(&stderr))),
    ] {
        assert!(detected, "the check should fail");
    }
}
