//! Output does not fill the memory, and no process or directory stays.

use std::path::Path;

use indoc::{formatdoc, indoc};
use quorate_testkit::command::{as_nobody, executable, finish, printed, spawn};
use quorate_testkit::{Shell, wait_until};

#[quorate_testkit::test("setsid setpriv strace")]
fn search_keeps_end_of_output() {
    let program = "test -e again || head -c 200M /dev/zero; touch again; yes | head -n 200000; echo the end; false";
    let search = format!("ulimit -d 150000; quorate search -- sh -c '{program}'");
    let text = Shell::new("leftovers").expect(
        &search,
        123,
        &["earlier bytes were cut)\n", "y\nthe end\n"],
    );
    assert!(text.len() < 300_000, "{} bytes", text.len());
}

/// The command waits until the file that has its output is small again.
#[quorate_testkit::test("setsid setpriv strace")]
fn commands_keep_end_of_output() {
    let command = "exec 3>&1; yes | head -c 20M; until [ $(stat -L -c %b /dev/fd/3) -lt 100 ]; do :; done; echo the end; false";
    let shell = Shell::new("leftovers");
    shell.write(
        "invariant.toml",
        formatdoc! {"
            invariant = '{command}'
            cluster.nodes = 1
        "},
    );
    shell.write(
        "check.toml",
        formatdoc! {"
            cluster.nodes = 1
            step = [{{ check = '{command}', within = '0s' }}]
        "},
    );
    for options in ["invariant.toml", "check.toml", "check.toml --pace real"] {
        let run = format!("quorate run -q --scenario {options}");
        shell.expect(
            &run,
            123,
            &["\n(20961528 earlier bytes were cut)\n", "y\nthe end\n"],
        );
    }
}

#[quorate_testkit::test("setsid setpriv strace")]
fn sigkill_to_process_group_leaves_nothing() {
    let shell = Shell::new("leftovers");
    shell.write(
        "daemon",
        "echo /proc/$$/exe $QUORATE_RUN_DIR > new; mv new left; exec sleep 600",
    );
    shell.write(
        "s.toml",
        indoc! {"
            cluster.nodes = 1
            program = [{ command = 'setsid sh daemon & sleep 600' }]
        "},
    );
    for command in [
        "run -q -- sh -c 'setsid sh daemon & sleep 600'",
        "search --node 1,1 -- sh -c 'setsid sh daemon & while :; do :; done'",
        "serve -q --name killed-$$ --scenario s.toml",
    ] {
        let script = format!(
            "rm -f left; set -m; quorate {command} > /dev/null 2>&1 &
             until test -e left; do sleep 0.01; done; kill -KILL -$!"
        );
        shell.expect(&script, 0, &[]);
        wait_until("the daemon and the directory to disappear", || {
            let left = shell.read("left");
            let existing = left
                .split_whitespace()
                .find(|path| Path::new(path).exists());
            existing.map_or(Ok(()), |path| Err(format!("{command}: {path}")))
        });
    }
}

/// strace delays the launcher, as a busy machine can. The fifth field of `stat` is the process group.
#[quorate_testkit::test("setsid setpriv strace")]
fn launcher_leaves_process_group_before_program_begins() {
    let shell = Shell::new("leftovers");
    shell.write(
        "groups",
        "cut -d ' ' -f 5 /proc/$$/stat /proc/$PPID/stat | uniq > found",
    );
    let strace = "strace -f -o trace -e trace=setsid -e inject=setsid:delay_enter=1000000";
    shell.expect(
        &format!("{strace} quorate run -q --pace real -- sh ./groups"),
        0,
        &[],
    );
    assert_eq!(shell.read("found").lines().count(), 2);
}

#[quorate_testkit::test("setsid setpriv strace")]
fn read_only_directory_is_removed() {
    let script = "cd $QUORATE_NODE_DIR; mkdir -p a/b; touch a/b/c; chmod 0 a/b; chmod 500 a .; printf %s $PWD";
    let mut run = as_nobody(executable());
    let directory = printed(&finish(spawn(
        run.args(["run", "-q", "--", "sh", "-ec", script]),
    )));
    assert!(
        directory.ends_with("node1") && !Path::new(&directory).exists(),
        "{directory}"
    );
}
