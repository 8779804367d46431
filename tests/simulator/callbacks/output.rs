//! Every complete line of a program survives the program's end.

use indoc::indoc;

use super::{DAEMON, inputs};

const NEEDS: &str = "cc python3 corosync-quorumtool corosync/votequorum.h";

const RUN: &str = "quorate run -q --libraries quorate --stop-at-end --scenario loss.toml";

#[quorate_testkit::test(NEEDS)]
fn lines_of_terminated_program_reach_pipe_and_file() {
    let shell = inputs(DAEMON);
    for rest in [
        "-- ./daemon | cat",
        "-- ./daemon > file; cat file",
        "--junit report.xml -- ./daemon",
        "-- bash -c 'exec env -u QUORATE_FIRST_PROCESS ./daemon'",
    ] {
        assert_eq!(
            shell.expect(&format!("{RUN} {rest}"), 0, &[]),
            "quorate 1\nquorate 0\n"
        );
    }
    shell.write(
        "term.toml",
        indoc! {"
            cluster.nodes = 3
            step = [{ at = '1s', signal = { node = 1, signal = 'TERM' } }]"},
    );
    shell.expect(
        "quorate run -q --libraries quorate --scenario term.toml -- ./daemon | cat",
        0,
        &["quorate 1"],
    );
    let python = "env -u PYTHONUNBUFFERED quorate run -q -- python3 -c 'import os; print(6 * 7); os._exit(0)' > file; cat file";
    assert_eq!(shell.expect(python, 0, &[]), "42\n");
    shell.expect(
        &format!("{RUN} -- corosync-quorumtool -m"),
        0,
        &["Activity blocked"],
    );
}

#[quorate_testkit::test(NEEDS)]
fn find_has_last_line_of_aborted_program() {
    let shell = inputs(&format!(
        "{DAEMON} '-DON_LOSS=puts(\"last words\"); abort()'"
    ));
    let search = "quorate search --seed 1 --nodes 2 --runs 1 --steps 2 --operations partition --finds finds -- ./daemon";
    shell.expect(search, 123, &[]);
    for file in ["output.txt", "timeline.html"] {
        shell.expect(&format!("cat finds/*/{file}"), 0, &["last words"]);
    }
}

#[quorate_testkit::test(NEEDS)]
fn own_files_keep_their_buffering() {
    let shell = inputs(DAEMON);
    shell.write("lose.py", "import os; print(1); os._exit(0)");
    for schedule in ["schedule = 'plain'", "schedule = 'seeded'"] {
        shell.write(
            "own.toml",
            format!("{schedule}\ncluster.nodes = 3\nexpect.allow = ['no-connection']"),
        );
        let run = "quorate run -q --scenario own.toml -- sh -c 'python3 lose.py > own'";
        shell.expect(
            &format!("unset PYTHONUNBUFFERED; {run}; test ! -s own"),
            0,
            &[],
        );
    }
    shell.expect(
        &format!("{RUN} -- sh -c 'exec ./daemon > own'; test ! -s own"),
        0,
        &[],
    );
    assert_eq!(
        shell.expect(&format!("{RUN} -- stdbuf -o64K ./daemon"), 0, &[]),
        ""
    );
}
