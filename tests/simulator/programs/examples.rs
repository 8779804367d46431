//! The programs of `examples/`, built as their headers say, in simulated clusters.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use indoc::{formatdoc, indoc};
use quorate_testkit::any_cluster::{AnyCluster, RunningProgram};
use quorate_testkit::command::{config, config_with, executable, printed, quorate};
use quorate_testkit::compile::{make, rust_program};
use quorate_testkit::{Outcome, Shell, Signal, source_root};

#[quorate_testkit::test("build cc pkg-config setpriv")]
fn watcher_prints_quorum_changes() {
    watches("watcher");
}

#[quorate_testkit::test("build cc pkg-config setpriv glib-2.0/glib.h")]
fn glib_watcher_prints_quorum_changes() {
    watches("glib_watcher");
}

fn examples() -> PathBuf {
    source_root().join("examples")
}

#[quorate_testkit::test]
fn sources_are_short() {
    let sources = |directory: PathBuf, kind: &'static str| {
        let entries = fs::read_dir(directory).expect("it is there");
        let paths = entries.map(|entry| entry.expect("one").path());
        paths.filter(move |path| path.extension().is_some_and(|found| found == kind))
    };
    let rust = sources(examples().join("rust/src/bin"), "rs");
    let sources: Vec<_> = sources(examples(), "c").chain(rust).collect();
    assert!(sources.len() >= 10, "{sources:?}");
    for path in sources {
        let lines = fs::read_to_string(&path).expect("text").lines().count();
        // ncs_lock is two programs in a file that users copy: the lock's holder, and a watcher.
        let limit = if path.ends_with("ncs_lock.c") {
            330
        } else {
            150
        };
        assert!(lines < limit, "{} has {lines} lines", path.display());
    }
}

/// An example that is built with the installed library.
/// Runs the build command in the header of the example.
fn built_example(name: &str) -> Shell {
    let shell = Shell::new("examples");
    fs::set_permissions(shell.directory(), fs::Permissions::from_mode(0o755)).expect("its own");
    let prefix = shell.directory().to_str().expect("text").to_owned();
    make("install", &[format!("PREFIX={prefix}")]);
    let source = fs::read_to_string(examples().join(format!("{name}.c"))).expect("text");
    let start = format!("cc {name}.c $(pkg-config ");
    let lines = source
        .lines()
        .map(|line| line.trim_start_matches([' ', '*']));
    let line = lines.into_iter().find(|line| line.starts_with(&start));
    let line = line.unwrap_or_else(|| panic!("{name}.c does not say how to build it"));
    let program = shell.path("bin").join(name);
    let ending = format!("-o {name}");
    assert!(line.ends_with(&ending), "{line}");
    let line = line.replace("cc ", "cc -Wall -Wextra -Werror -O1 ");
    let line = line.replace(&ending, &format!("-o {}", program.display()));
    let mut sh = Command::new("sh");
    sh.args(["-ec", &line]).current_dir(examples());
    sh.env("PKG_CONFIG_PATH", format!("{prefix}/lib/pkgconfig"));
    printed(&sh.output().expect("it runs"));
    shell
}

/// The command line with our libraries.
fn command_line(shell: &Shell, name: &str, arguments: &[&str]) -> Vec<String> {
    let libraries = format!("LD_LIBRARY_PATH={}/lib", shell.directory().display());
    let program = shell.path("bin").join(name);
    let program = program.to_str().expect("text");
    let words = ["env", &libraries, program]
        .into_iter()
        .chain(arguments.iter().copied());
    words.map(str::to_owned).collect()
}

/// The output of a watcher on node 1 of `examples/split-brain.toml`, until corosync ends.
const WATCHED: &str = "\
members: 1 2 3  (ring 1.9)
QUORATE: 3 of 3 votes, 2 needed
members: 1 2  (ring 1.d)
QUORATE: 2 of 3 votes, 2 needed
members: 1  (ring 1.11)
NOT QUORATE: 1 of 3 votes, 2 needed
members: 1 2  (ring 1.15)
QUORATE: 2 of 3 votes, 2 needed
members: 1 2 3  (ring 1.19)
QUORATE: 3 of 3 votes, 2 needed
no corosync";

/// Removes the error texts, which differ in Rust.
fn without_reasons(text: &str) -> String {
    let lines = text
        .lines()
        .map(|line| match line.split_once("no corosync") {
            Some(_) => "no corosync",
            None => line,
        });
    lines.collect::<Vec<_>>().join("\n")
}

fn watches_with(words: &[String]) {
    let split = examples().join("split-brain.toml");
    let run = |scenario: &Path, seconds: &str| {
        let scenario = scenario.to_str().expect("text");
        let start = ["--quiet", "--pace", "idle", "--scenario", scenario, "--"];
        let words = words.iter().map(String::as_str);
        let words: Vec<_> = start.into_iter().chain(words).chain([seconds]).collect();
        without_reasons(&printed(&quorate(&words)))
    };
    assert_eq!(run(&split, "1"), WATCHED);
    // Corosync returns CS_ERR_TRY_AGAIN twice, and is killed during a later call.
    let shell = Shell::new("examples");
    let starting = shell.path("starting.toml");
    let text = indoc! {r#"
        [cluster]
        nodes = 1
        [[fault]]
        function = "votequorum_initialize"
        nth = "1-2"
        error = "CS_ERR_TRY_AGAIN"
        [[step]]
        on_call = { function = "votequorum_getinfo" }
        kill = 1
    "#};
    fs::write(&starting, text).expect("it can be written");
    let members = "members: 1  (ring 1.5)";
    let expected = format!("no corosync\nno corosync\n{members}\nno corosync");
    assert_eq!(run(&starting, "3"), expected);
}

fn watches(name: &str) {
    watches_with(&command_line(&built_example(name), name, &[]));
}

#[quorate_testkit::test]
fn rust_watcher_prints_quorum_changes() -> Outcome {
    match rust_program("examples/rust", "watcher") {
        Err(why) => Outcome::Skipped(why),
        Ok(program) => {
            watches_with(&[program.to_str().expect("text").to_owned()]);
            Outcome::Passed
        }
    }
}

/// The examples of `quorate-client`, on node 1 of three.
#[quorate_testkit::test]
fn rust_programs_print_cluster_state() -> Outcome {
    let run = |program: &Path, arguments: &[&str]| {
        let program = program.to_str().expect("text");
        let words = [&["--quiet", "--pace", "idle"], arguments, &["--", program]].concat();
        printed(&quorate(&words))
    };
    for (name, lines) in [
        (
            "quorum",
            &["quorate: true", "Quorum { quorate: true, ring: RingId {"][..],
        ),
        (
            "votequorum",
            &[
                "flags: QUORATE | QDEVICE_REGISTERED,",
                "qdevice_name: \"example\"",
                "(NodeId(3), Member), ",
            ],
        ),
        (
            "cmap",
            &[
                "the number is -788",
                "example.fraction = 2.5",
                "old: Some(Text(\"Hello from Rust\")), new: None",
            ],
        ),
        (
            "cpg",
            &[
                "TotemConfchg { ring: RingId {",
                "node 1: [Member { node: NodeId(1), pid: ",
                "}: Hello from Rust",
            ],
        ),
        ("cfg", &["node 1: [(\"0 ", "corosync stays"]),
    ] {
        let program = match rust_program("examples/rust", name) {
            Ok(program) => program,
            Err(why) => return Outcome::Skipped(why),
        };
        let text = run(&program, &["--nodes", "3"]);
        for line in lines {
            assert!(text.contains(line), "{name}: no {line}: {text}");
        }
    }
    let tokio = rust_program("examples/rust", "tokio").expect("it was built");
    let shell = Shell::new("examples");
    let scenario = shell.path("partition.toml");
    let text = indoc! {r#"
        [cluster]
        nodes = 3
        [[step]]
        connected = 1
        [[step]]
        partition = [[1], [2, 3]]
        [[step]]
        at = "60s"
        heal = true
        [[step]]
        at = "90s"
        restart = 1
        [[fault]]
        function = 'quorum_trackstart'
        nth = '2-6'
        error = 'CS_ERR_TRY_AGAIN'
        [[step]]
        at = "120s"
        expect = { quorate = true }
    "#};
    fs::write(&scenario, text).expect("it can be written");
    let scenario = scenario.to_str().expect("text");
    assert_eq!(
        run(&tokio, &["--stop-at-end", "--scenario", scenario]),
        "quorate: true, 3 members\nquorate: false, 1 members\nquorate: true, 3 members\n\
         quorate: false, no corosync\nquorate: true, 3 members\n"
    );
    Outcome::Passed
}

/// Those without a loop that connects again; `watcher` and `tokio` have one.
#[quorate_testkit::test]
fn rust_programs_fail_when_corosync_is_killed() -> Outcome {
    for (name, function, last_line) in [
        ("quorum", "quorum_trackstart", "quorate: true\n"),
        ("votequorum", "votequorum_getinfo", ""),
        ("cmap", "cmap_delete", "example.fraction = 2.5\n"),
        ("cpg", "cpg_mcast_joined", "\n"),
        ("cfg", "corosync_cfg_try_shutdown", "\n"),
    ] {
        let program = match rust_program("examples/rust", name) {
            Ok(program) => program,
            Err(why) => return Outcome::Skipped(why),
        };
        let when = format!("on_call = {{ function = \"{function}\" }}");
        let shell = Shell::new("examples");
        let scenario = shell.path("kill.toml");
        let text = formatdoc! {"
            [cluster]
            nodes = 3
            [[step]]
            {when}
            kill = 1
        "};
        fs::write(&scenario, text).expect("it can be written");
        let [scenario, program] = [&scenario, &program].map(|path| path.to_str().expect("text"));
        let output = quorate(&[
            "-q",
            "--pace",
            "idle",
            "--scenario",
            scenario,
            "--",
            program,
        ]);
        let [stdout, stderr] =
            [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
        assert_eq!(output.status.code(), Some(1), "{name}: {output:?}");
        assert!(stdout.ends_with(last_line), "{name}: {stdout}");
        assert!(stderr.contains("Ipc(Disconnected)"), "{name}: {stderr}");
    }
    Outcome::Passed
}

/// The watchers and quorumd have tests of their own; `tests/simulator/libquorate` runs the examples that are tests themselves.
#[quorate_testkit::test("build cc pkg-config setpriv")]
fn daemons_connect_again_when_corosync_is_killed() {
    let shell = Shell::new("examples");
    let device = "expected_votes: 3\ndevice {\nmodel: net\nvotes: 1\n}";
    let config = config_with(&shell, 2, device);
    for (name, arguments, expected) in [
        ("guard", &[][..], ""),
        ("qdevice", &["/"], "votes\n"),
        ("ncs_worker", &[], "has the job\nstops\nhas the job\n"),
    ] {
        let cluster = match name {
            "qdevice" => format!("config = {config:?}"),
            _ => "nodes = 1".to_owned(),
        };
        let scenario = shell.path("restart.toml");
        let steps = indoc! {r#"
            [[step]]
            at = "10s"
            kill = 1
            [[step]]
            at = "20s"
            up = 1
            [[step]]
            at = "30s"
            connected = 1
        "#};
        fs::write(
            &scenario,
            formatdoc! {"
                [cluster]
                {cluster}
                {steps}"},
        )
        .expect("it can be written");
        let built = built_example(name);
        let program = command_line(&built, name, arguments);
        let start = [
            "-q",
            "--stop-at-end",
            "--scenario",
            scenario.to_str().expect("text"),
            "--",
        ];
        let words: Vec<_> = start
            .into_iter()
            .chain(program.iter().map(String::as_str))
            .collect();
        assert_eq!(printed(&quorate(&words)), expected, "{name}");
    }
}

fn start(cluster: &AnyCluster, node: u32, words: &[String]) -> RunningProgram {
    cluster.start(node, &words.iter().map(String::as_str).collect::<Vec<_>>())
}

/// One of two nodes stays quorate while its device votes; on SIGTERM the device unregisters.
#[quorate_testkit::test("build cc pkg-config setpriv corosync-quorumtool")]
fn qdevice_keeps_node_quorate() {
    let built = built_example("qdevice");
    let shell = Shell::new("examples");
    let config = config_with(
        &shell,
        2,
        "expected_votes: 3\ndevice {\nmodel: net\nvotes: 1\n}",
    );
    let cluster = AnyCluster::simulated("qdevice", &config);
    let file = cluster.directory().join("vote");
    fs::write(&file, "").expect("it can be written");
    let words = command_line(&built, "qdevice", &[file.to_str().expect("text")]);
    let mut device = start(&cluster, 1, &words);
    cluster.wait_status(1, &["Total votes:      3", "1    A,V,NMW"]);
    cluster.kill(2);
    cluster.wait_status(
        1,
        &[
            "Nodes:            1",
            "Quorate:          Yes",
            "Total votes:      2",
        ],
    );
    fs::remove_file(&file).expect("it is there");
    cluster.wait_status(1, &["Quorate:          No", "1   A,NV,NMW"]);
    cluster.up(2);
    cluster.wait_status(
        1,
        &[
            "Nodes:            2",
            "Quorate:          Yes",
            "Total votes:      2",
        ],
    );
    device.process.signal(Signal::SIGTERM);
    let status = device
        .process
        .wait_for(quorate_testkit::wait::LIMIT)
        .expect("it ends");
    assert!(status.success(), "{status}: {}", device.text());
    assert_eq!(device.text(), "votes\ndoes not vote\n");
    cluster.wait_status(1, &["Flags:            Quorate \n"]);
}

/// One of three members has the job; another one takes over when its node fails or loses quorum.
#[quorate_testkit::test("build cc pkg-config setpriv")]
fn ncs_worker_fails_over() {
    let built = built_example("ncs_worker");
    let shell = Shell::new("examples");
    let cluster = AnyCluster::simulated("worker", &config(&shell, 3));
    let workers = [1, 2, 3].map(|node| {
        (
            node,
            start(&cluster, node, &command_line(&built, "ncs_worker", &[])),
        )
    });
    let has = |text: &str| text.ends_with("has the job\n");
    let wait_holder = |among: &[u32]| {
        quorate_testkit::wait_until("a node to have the job", || {
            let among = workers.iter().filter(|(node, _)| among.contains(node));
            let holders: Vec<_> = among.filter(|(_, worker)| has(&worker.text())).collect();
            match holders.as_slice() {
                [(node, _)] => Ok(*node),
                others => Err(format!("{} have it", others.len())),
            }
        })
    };
    let first = wait_holder(&[1, 2, 3]);
    cluster.kill(first);
    let others: Vec<u32> = [1, 2, 3]
        .into_iter()
        .filter(|node| *node != first)
        .collect();
    let second = wait_holder(&others);
    // The previous holder has stopped.
    let worker = |node: u32| &workers[node as usize - 1].1;
    worker(first).wait_printed("that it stops", |text| text == "has the job\nstops\n");
    cluster.partition(&[&[others[0]], &[others[1]]]);
    worker(second).wait_printed("that it stops", |text| text == "has the job\nstops\n");
    cluster.heal();
    wait_holder(&others);
}

#[quorate_testkit::test("build cc")]
fn novell_guide_fails_over_only_with_majority() {
    let text = fs::read_to_string(source_root().join("docs/novell-sdk.md")).expect("text");
    let between = |start: &str, end: &str| {
        let (_, rest) = text.split_once(start).expect("the page has the part");
        rest.split_once(end).expect("the part ends").0
    };
    let shell = Shell::new("novell");
    let path = |name: &str| shell.path(name);
    shell.expect(
        &format!("mkdir examples; cp {:?}/ncs_worker.c examples", examples()),
        0,
        &[],
    );
    fs::create_dir_all(path("bin")).expect("a directory");
    symlink(executable(), path("bin/quorate")).expect("a link");
    let workers = |scenario: &str| {
        fs::write(path("examples/ncs-failover.toml"), scenario).expect("it can be written");
        let mut sh = Command::new("sh");
        sh.args(["-ec", between("run the scenario:\n\n", "\n\n")]);
        sh.env("PATH", format!("{}:/usr/bin:/bin", path("bin").display()));
        let output = sh
            .current_dir(shell.directory())
            .output()
            .expect("sh starts");
        let printed = String::from_utf8_lossy(&output.stdout).into_owned();
        let jobs = printed.lines().filter(|line| line.ends_with("has the job"));
        let is_first: Vec<_> = jobs.map(|line| line.contains("first")).collect();
        (output.status.success(), is_first)
    };
    let scenario = include_str!("../../../examples/ncs-failover.toml");
    assert_eq!(workers(scenario), (true, vec![true, false]));
    assert_eq!(
        workers(&scenario.replace("[2, 3]", "[2], [3]")),
        (false, vec![true])
    );
}

/// `make check` passes, `make search` finds the bug.
#[quorate_testkit::test("cc corosync/votequorum.h")]
fn quorumd_makefile_tests_and_searches() {
    let make = |arguments: &[&str]| {
        let shell = Shell::new("quorumd");
        for name in ["Makefile", "quorumd.c", "restart.toml", "stops.sh"] {
            let source = examples().join("quorumd").join(name);
            fs::copy(source, shell.path(name)).expect("it can be copied");
        }
        let mut make = Command::new("make");
        make.arg(format!("QUORATE={quorate}", quorate = executable()))
            .args(arguments);
        let output = make
            .current_dir(shell.directory())
            .output()
            .expect("it runs");
        let report = fs::read_to_string(shell.path("report.xml"));
        (output, report.unwrap_or_default())
    };
    let (output, report) = make(&["check"]);
    printed(&output);
    assert!(report.contains("failures=\"0\""), "{report}");
    let (output, report) = make(&["check", "CFLAGS=-DBUG"]);
    assert!(!output.status.success());
    assert!(report.contains("failures=\"1\""), "{report}");
    let (output, _) = make(&["search", "CFLAGS=-DBUG", "SEARCH=--seed 1 --steps 3"]);
    assert!(!output.status.success());
    let found = String::from_utf8_lossy(&output.stdout);
    assert!(
        found.contains("stops.sh does not hold") && found.contains("[[step]]"),
        "{found}"
    );
    printed(&make(&["search", "SEARCH=--seed 1 --runs 15"]).0);
}
