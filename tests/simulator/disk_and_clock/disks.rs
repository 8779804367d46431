//! Power cuts lose what was not synced, and disks fail.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::LazyLock;

use indoc::formatdoc;
use quorate_random::Rng;
use quorate_testkit::command::{as_nobody, errors, executable, finish, printed, spawn};
use quorate_testkit::random::is_long;
use quorate_testkit::{CProgram, Requirements, Shell, Suite, source_root};

use super::{program, run_scenario, run_scenario_by, step, with_scenario};
use crate::commands::serve::ServedCluster;

const LOSING: &str = "lose_writes = true";

static FILES: LazyLock<PathBuf> = LazyLock::new(|| {
    let program = CProgram::new("files").source("tests/simulator/disk_and_clock/files.c");
    program.build()
});

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let none = Requirements::of("");
    for (journal, synchronous) in [
        ("DELETE", "EXTRA"),
        ("WAL", "EXTRA"),
        ("DELETE", "OFF"),
        ("WAL", "OFF"),
    ] {
        let name = format!("sqlite_keeps_its_promise/{journal}_{synchronous}");
        let shell = move || sqlite_keeps_its_promise(journal, synchronous);
        suite.test_with(&name, &none.clone().and("sqlite3"), shell);
    }
}

fn files(way: &str) -> String {
    program(&format!(
        "cd \"$QUORATE_NODE_DIR\" && exec {} {way}",
        FILES.display()
    ))
}

/// `100n 1100o` for 100 new bytes and 1100 old ones.
fn content(file: &Path) -> String {
    let Ok(bytes) = fs::read(file) else {
        return "missing".to_owned();
    };
    let runs = bytes.chunk_by(|a, b| a == b);
    Vec::from_iter(runs.map(|run| format!("{}{}", run.len(), run[0] as char))).join(" ")
}

/// What each of these files of node 1 has after runs with many seeds. `examine` gets the log and the files of each.
fn outcomes<'a>(
    shell: &Shell,
    names: impl IntoIterator<Item = &'a str> + Clone,
    seeds: u32,
    examine: impl Fn(&str, &BTreeMap<&str, String>),
) -> BTreeMap<&'a str, BTreeSet<String>> {
    let mut all: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for seed in 0..seeds {
        let output = run_scenario(shell, &["--seed", &seed.to_string()]);
        printed(&output);
        let read = |name| (name, content(&shell.path("kept/node1").join(name)));
        let files = BTreeMap::from_iter(names.clone().into_iter().map(read));
        examine(&errors(&output), &files);
        for (name, content) in files {
            all.entry(name).or_default().insert(content);
        }
    }
    all
}

#[quorate_testkit::test("cc")]
fn power_cut_loses_only_what_was_not_synced() {
    let synced = "aged aged-mapping fsync fdatasync syscall o_sync o_dsync rwf_dsync msync stdio \
                  new/deep/file dir/tmpfile";
    // The first is what the program has left.
    let mut expected = BTreeMap::from([
        ("dir/removed", vec!["missing"]),
        ("dir/from", vec!["missing"]),
        ("moved", vec!["1200o"]),
        ("temporary", vec!["missing"]),
        ("removed", vec!["missing", "1200o"]),
        (
            "unsynced",
            vec!["1200n", "missing", "", "100n", "512n", "1024n"],
        ),
        (
            "overwritten",
            vec!["1200n", "1200o", "512n 688o", "1024n 176o"],
        ),
        (
            "rewritten",
            vec!["1200n", "1200o", "", "100n", "512n", "1024n"],
        ),
        (
            "replaced",
            vec!["1200n", "1200o", "", "100n", "512n", "1024n"],
        ),
        (
            "appended",
            vec![
                "1200o 1200n",
                "1200o",
                "1200o 100n",
                "1200o 336n",
                "1200o 848n",
            ],
        ),
    ]);
    expected.extend(synced.split_whitespace().map(|name| (name, vec!["1200n"])));
    let shell = with_scenario(LOSING, &(files("write") + &step("40s", "power_off = 1")));
    let found = outcomes(&shell, expected.keys().copied(), 80, |log, files| {
        for (name, content) in files {
            let is_logged = log.contains(&format!("node 1     lost writes: {name} "));
            assert_eq!(
                is_logged,
                *content != expected[name][0],
                "{name}: {content}\n{log}"
            );
        }
        let mode = fs::metadata(shell.path("kept/node1/appended")).expect("it was synced");
        assert_eq!(mode.permissions().mode() & 0o777, 0o640);
    });
    for (name, contents) in expected {
        let contents = BTreeSet::from_iter(contents.into_iter().map(str::to_owned));
        assert_eq!(found[name], contents, "{name}");
    }
}

#[quorate_testkit::test("cc")]
fn only_listed_files_of_power_cuts_suffer() {
    for (head, operation, suffering) in [
        ("", "power_off = 1", None),
        (LOSING, "power_off = 2", None),
        (LOSING, "signal = { node = 1, signal = 'KILL' }", None),
        (
            "lose_writes = ['node1/replaced', 'node2']",
            "power_off = 1",
            Some("replaced"),
        ),
    ] {
        let shell = with_scenario(head, &(files("write") + &step("40s", operation)));
        shell.write(
            "s.toml",
            shell
                .read("s.toml")
                .replace("allow = [", "allow = ['untested', "),
        );
        for (name, found) in outcomes(&shell, ["unsynced", "rewritten", "replaced"], 6, |_, _| ()) {
            let is_intact = found == BTreeSet::from(["1200n".to_owned()]);
            assert_eq!(
                is_intact,
                suffering != Some(name),
                "{head} {operation}: {name}"
            );
        }
    }
}

#[quorate_testkit::test]
fn sync_lasts_only_after_its_end() {
    for command in ["sync", "sync -f .", "sync file"] {
        let script = format!(
            "cd \"$QUORATE_NODE_DIR\"; sleep 1; printf n | tee file ../shared/file; {command}; sleep 100"
        );
        for (cut, is_safe) in [("1.9ms", false), ("10.1ms", true)] {
            let steps = formatdoc! {"
                [[step]]
                on_event = {{ event = 'fsync', delay = '{cut}' }}
                power_off = 1
            "};
            let shell = with_scenario(LOSING, &(program(&script) + &steps));
            let found = outcomes(&shell, ["file", "../shared/file"], 4, |_, _| ());
            let intact = BTreeSet::from(["1n".to_owned()]);
            assert_eq!(
                found["file"] == intact,
                is_safe,
                "{command}, {cut}: {found:?}"
            );
            assert_eq!(found["../shared/file"], intact);
        }
    }
}

#[quorate_testkit::test("user-namespaces")]
fn private_paths_lose_writes_without_root() {
    let script = "cd /var/lib/x; for n in 1 2 3 4 5 6; do printf n >$n; done; mkdir d; printf n >d/kept; sync d/kept; \
                  printf n >/run/volatile; printf n >d/lost; chmod 0 1 d/lost; chmod 500 d; sleep 100";
    let program = program(script) + "private = ['/var/lib/x', '/run']\n";
    let shell = with_scenario(LOSING, &(program + &step("2s", "power_off = 1")));
    let mut logs = String::new();
    for seed in ["1", "2", "3"] {
        let output = run_scenario_by(&shell, as_nobody(executable()), &["--seed", seed]);
        printed(&output);
        logs += &errors(&output);
        assert_eq!(content(&shell.path("kept/node1/var/lib/x/d/kept")), "1n");
    }
    assert!(logs.contains("lost writes: var/lib/x/d/lost is "), "{logs}");
    assert!(!logs.contains("lost writes: run"), "{logs}");
}

/// Symbolic links, hard links and a mount lead to files outside, also where a directory was.
#[quorate_testkit::test("root user-namespaces")]
fn restoring_stays_inside_directory() {
    let script = "out=$PWD/outside; cd \"$QUORATE_NODE_DIR\"; mkdir dir mounted; printf o >dir/file; ln $out/file hard; sync; \
                  rm -r dir; ln -s $out dir; ln -s $out/file soft; mount --bind $out mounted; \
                  printf n >>hard; printf n >mounted/new; sleep 100";
    let shell = with_scenario(LOSING, &(program(script) + &step("2s", "power_off = 1")));
    let mut logs = String::new();
    for seed in 0..8 {
        fs::create_dir_all(shell.path("outside")).expect("a directory can be made");
        shell.write("outside/file", "o");
        let mut unshare = Command::new("unshare");
        unshare.args(["--mount", executable()]);
        let output = run_scenario_by(&shell, unshare, &["--seed", &seed.to_string()]);
        printed(&output);
        logs += &errors(&output);
        let outside = ["outside/file", "outside/new"].map(|name| content(&shell.path(name)));
        assert_eq!(outside, ["1o 1n", "1n"], "{logs}");
    }
    for loss in [
        "dir/file exists again",
        "soft is missing",
        "hard has lost the last 1 of 2 bytes",
    ] {
        assert!(logs.contains(loss), "{loss}: {logs}");
    }
}

/// The long form makes several runs, because a single one would exceed the time limit of a process on a busy machine.
fn sqlite_keeps_its_promise(journal: &str, synchronous: &str) {
    let (runs, cuts) = if is_long() { (5, 100) } else { (1, 40) };
    for seed in 1..=runs {
        cut_power_under_sqlite(journal, synchronous, cuts, Rng::new(seed));
    }
}

fn cut_power_under_sqlite(journal: &str, synchronous: &str, cuts: usize, mut rng: Rng) {
    let script = source_root().join("tests/simulator/disk_and_clock/rows.sh");
    let mut scenario = program(&format!(
        "exec {} {journal} {synchronous}",
        script.display()
    ));
    for _ in 0..cuts {
        scenario += &step(&format!("{}us", 5000 + rng.below(150_000)), "power_off = 1");
        scenario += &step("1ms", "power_on = 1");
    }
    let shell = with_scenario(
        &formatdoc! {"
            {LOSING}
            random = 'seeded'"},
        &scenario,
    );
    let output = run_scenario(&shell, &[]);
    let (text, log) = (printed(&output), errors(&output));
    assert!(log.matches("lost writes: db").count() > cuts / 4, "{log}");
    if synchronous == "OFF" {
        assert!(text.contains("p: lost"), "{text}");
    } else {
        assert_eq!(text, "");
        let committed = shell.read("kept/shared/committed");
        let rows = committed.lines().last().and_then(|last| last.parse().ok());
        assert!(rows > Some(cuts), "{committed}");
    }
}

#[quorate_testkit::test("cc")]
fn failing_disk_refuses_writes_and_syncs() {
    let calls = "write writev pwrite pwritev sendfile copy_file_range fallocate fsync fdatasync syncfs fflush fclose";
    let mut firsts = BTreeSet::new();
    for (seed, error) in ["ENOSPC", "EIO"].into_iter().cycle().take(8).enumerate() {
        let fail = format!("disk_error = {{ node = 1, error = '{error}', for = '5s' }}");
        let steps = step("500ms", &fail) + &step("10s", "heal = true");
        let output = run_scenario(
            &with_scenario("", &(files("fail") + &steps)),
            &["--seed", &seed.to_string()],
        );
        let text = printed(&output);
        let mut lines = text
            .lines()
            .filter_map(|line| Some(line.split_once("p: ")?.1));
        let first: i32 = lines
            .next()
            .and_then(|line| line[6..].parse().ok())
            .expect("it is a number");
        assert!(first < 1200, "{text}");
        firsts.insert(first.signum());
        let expected = calls.split(' ').map(|call| format!("{call} {error}"));
        let with_space = if error == "EIO" { error } else { "ok" };
        let expected = expected
            .chain(["ferror 1", "outside 1200"].map(str::to_owned))
            .chain(["msync", "fdatasync", "write"].map(|call| format!("{call} {with_space}")))
            .chain(["later 1200".to_owned()]);
        assert_eq!(Vec::from_iter(lines), Vec::from_iter(expected));
        assert!(
            errors(&output).contains(&format!("stream fails with {error}")),
            "{output:?}"
        );
    }
    assert_eq!(firsts, BTreeSet::from([-1, 1]));
}

#[track_caller]
fn assert_refused(output: &Output, status: i32, text: &str) {
    assert_eq!(output.status.code(), Some(status), "{output:?}");
    assert!(errors(output).contains(text), "{text}: {}", errors(output));
}

#[quorate_testkit::test("cc")]
fn static_program_is_refused() {
    let built = CProgram::new("static_files").source("tests/simulator/disk_and_clock/files.c");
    let built = built.flag("-static").build();
    for prefix in ["exec", "true; exec"] {
        let shell = with_scenario(
            LOSING,
            &program(&format!("{prefix} {} write", built.display())),
        );
        let reason = format!(
            "lose_writes: the syncs of {} cannot be seen, because it is a static",
            built.display()
        );
        assert_refused(&run_scenario(&shell, &[]), 125, &reason);
    }
}

#[quorate_testkit::test("go")]
fn go_program_is_refused() {
    let shell = with_scenario(LOSING, &program("exec ./go"));
    let mut go = Command::new("go");
    go.args(["build", "-buildmode=pie", "-o"])
        .arg(shell.path("go"));
    printed(&finish(spawn(go.arg(
        source_root().join("tests/simulator/virtual_time/runtimes/timers.go"),
    ))));
    assert_refused(
        &run_scenario(&shell, &[]),
        125,
        "go cannot be seen, because it is written in Go",
    );
}

#[quorate_testkit::test("cc")]
fn unseen_syncs_last() {
    let shell = with_scenario(LOSING, &(files("unseen") + &step("5s", "power_off = 1")));
    let names = [
        "stdio-o_sync",
        "aio_fsync",
        "dprintf",
        "hidden",
        "mkostemp",
        "io_submit",
    ];
    for (name, found) in outcomes(&shell, names, 8, |_, _| ()) {
        assert_eq!(Vec::from_iter(found), ["1200n"], "{name}");
    }
}

#[quorate_testkit::test("/usr/bin/python3")]
fn random_operations_obey_manual() {
    let script = source_root().join("tests/simulator/disk_and_clock/random_files.py");
    let runs = if is_long() { 500 } else { 20 };
    let losses = (0..runs).map(|seed| {
        let programs = formatdoc! {"
            [[program]]
            command = ['/usr/bin/python3', {script:?}, 'write', '{seed}']
        "};
        let shell = with_scenario(LOSING, &(programs + &step("8s", "power_off = [1, 2]")));
        printed(&run_scenario(&shell, &["--seed", &seed.to_string()]));
        let mut judge = Command::new("/usr/bin/python3");
        let verdict = finish(spawn(
            judge.arg(&script).arg("judge").arg(shell.path("kept")),
        ));
        assert!(
            verdict.status.success(),
            "seed {seed}: {}",
            errors(&verdict)
        );
        printed(&verdict).trim().parse::<u32>().unwrap()
    });
    assert!(losses.sum::<u32>() > runs / 2);
}

#[quorate_testkit::test]
fn old_writes_last_among_many_files() {
    // The worst case: the write just misses a writeback, and time does not skip to the next one.
    let script = "cd \"$QUORATE_NODE_DIR\"; seq 300 | split -l 1; sync; sleep 20.1; printf n > file; \
                  while sleep 0.5; do :; done";
    for (cut, is_safe) in [("29s", false), ("50.2s", true)] {
        let shell = with_scenario(LOSING, &(program(script) + &step(cut, "power_off = 1")));
        let found = outcomes(&shell, ["file"], 4, |_, _| ());
        let is_intact = found["file"] == BTreeSet::from(["1n".to_owned()]);
        assert_eq!(is_intact, is_safe, "{cut}: {found:?}");
    }
}

#[quorate_testkit::test("/usr/bin/python3")]
fn ten_thousand_files_work_under_usual_limit() {
    let script = "cd \"$QUORATE_NODE_DIR\"; seq 10000 | split -l 1 -a 3; sync x*; sleep 1000";
    let shell = with_scenario(LOSING, &(program(script) + &step("200s", "power_off = 1")));
    let mut limited = Command::new("sh");
    limited.args(["-ec", "ulimit -Sn 1024; exec \"$@\"", "sh", executable()]);
    printed(&run_scenario_by(&shell, limited, &[]));
    assert_eq!(
        fs::read_dir(shell.path("kept/node1")).unwrap().count(),
        10_000
    );
}

#[quorate_testkit::test]
fn sparse_file_stays_sparse() {
    let script =
        "cd \"$QUORATE_NODE_DIR\"; truncate -s 1T big; sync big; env printf n >>big; sleep 100";
    let shell = with_scenario(LOSING, &(program(script) + &step("2s", "power_off = 1")));
    let lengths = (0..8).map(|seed| {
        printed(&run_scenario(&shell, &["--seed", &seed.to_string()]));
        let metadata = fs::metadata(shell.path("kept/node1/big")).unwrap();
        assert!(metadata.blocks() < 1000);
        metadata.len()
    });
    assert_eq!(lengths.min(), Some(1 << 40));
}

#[quorate_testkit::test]
fn faults_that_hit_nothing_are_reported() {
    let steps = step("1s", "disk_error = { node = 1, error = 'EIO', for = '1s' }")
        + &step("5s", "power_off = 1");
    let warnings = |name: &str, pause: &str| {
        let script =
            format!("while sleep {pause}; do echo >>$QUORATE_NODE_DIR/log; done 2>/dev/null");
        let shell = with_scenario(
            &format!("lose_writes = ['node1/{name}']"),
            &(program(&script) + &steps),
        );
        errors(&run_scenario(&shell, &["-q"]))
    };
    assert_eq!(warnings("log", "0.3"), "");
    assert!(warnings("log", "3").contains("disk_error: no call failed"));
    assert!(warnings("other", "0.3").contains("'node1/other' matched no file"));
}

#[quorate_testkit::test]
fn files_elsewhere_are_reported() {
    let shell = with_scenario(
        LOSING,
        &(program("echo >file; sleep 100") + &step("1s", "power_off = 1")),
    );
    assert_refused(
        &run_scenario(&shell, &[]),
        125,
        "no node that lost its power had a file in $QUORATE_NODE_DIR",
    );
}

#[quorate_testkit::test]
fn invalid_keys_are_refused() {
    let date = "clock_step = { node = 1, by = '-30s' }";
    let disk = "disk_error = { node = 1, error = 'EIO', for = '1s' }";
    for (head, operation, option, status, text) in [
        (
            "lose_writes = 1",
            date,
            "-q",
            64,
            "s.toml:1:15: lose_writes: expected true, false",
        ),
        (
            "lose_writes = ['log']",
            date,
            "-q",
            64,
            "'log' is on no node",
        ),
        ("", LOSING, "-q", 64, "move it before the first table"),
        (
            "",
            &date.replace("-30s", "-30"),
            "-q",
            64,
            "expected a time like \"-30s\"",
        ),
        ("", &date.replace("= 1", "= 3"), "-q", 64, "node 3"),
        (
            "",
            &disk.replace("EIO", "EROFS"),
            "-q",
            64,
            "expected \"ENOSPC\" or \"EIO\"",
        ),
        (
            LOSING,
            "heal = true",
            "--real",
            64,
            "lose_writes: only the simulation",
        ),
        (
            "",
            date,
            "--real",
            64,
            "s.toml:6: clock_step: only the simulation",
        ),
        (
            "",
            disk,
            "--real",
            64,
            "s.toml:6: disk_error: only the simulation",
        ),
        (
            "",
            disk,
            "--pace=real",
            125,
            "disk_error requires simulated nodes and virtual time",
        ),
    ] {
        assert_refused(
            &run_scenario(&with_scenario(head, &step("1s", operation)), &[option]),
            status,
            text,
        );
    }
}

#[quorate_testkit::test]
fn served_cluster_has_all_three() {
    let cluster = ServedCluster::start("machines", &["--pace", "manual", "--seed", "1"]);
    let shell = |node: &str, script: &str| {
        let mut exec = Command::new(executable());
        exec.args([
            "exec",
            "--name",
            &cluster.name,
            "--node",
            node,
            "--",
            "sh",
            "-c",
        ]);
        finish(spawn(
            exec.arg(format!("cd \"$QUORATE_NODE_DIR\" && {script}")),
        ))
    };
    cluster.run_ctl("clock-step 2 -1h");
    let dates = ["1", "2"].map(|node| printed(&shell(node, "date +%s")).trim().parse::<i64>());
    assert_eq!(dates[0], dates[1].clone().map(|date| date + 3600));
    cluster.run_ctl("disk-error 1 ENOSPC 5s");
    assert!(errors(&shell("1", "env printf n >file")).contains("No space left on device"));
    cluster.run_ctl("disk-error 1 ENOSPC 0s");
    cluster.run_ctl("lose-writes");
    printed(&shell("1", "for n in $(seq 20); do printf n >$n; done"));
    cluster.run_ctl("power-off 1");
    assert!(printed(&shell("1", "cat *")).len() < 20);
}
