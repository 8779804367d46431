//! Every complete line of a program survives the program's end.

use quorate_testkit::{Requirements, Suite, add_tests};

use super::{DAEMON, inputs};

pub(super) fn run_all(suite: &mut Suite) {
    let needs = Requirements::none().programs(&["cc", "python3", "corosync-quorumtool"]);
    let needs = needs.header("corosync/votequorum.h");
    add_tests!(
        suite,
        &needs,
        [
            lines_of_terminated_program_reach_pipe_and_file,
            find_has_last_line_of_aborted_program,
            own_files_and_brief_tools_keep_their_buffering
        ]
    );
}

const RUN: &str = "quorate run -q --libraries quorate --stop-at-end --scenario loss.toml";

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
    let python = "env -u PYTHONUNBUFFERED quorate run -q -- python3 -c 'import os; print(6 * 7); os._exit(0)'";
    assert_eq!(shell.expect(python, 0, &[]), "42\n");
    shell.expect(
        &format!("{RUN} -- corosync-quorumtool -m"),
        0,
        &["Activity blocked"],
    );
}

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

fn own_files_and_brief_tools_keep_their_buffering() {
    let shell = inputs(DAEMON);
    shell.write("lose.py", "import os; print(1); os._exit(0)");
    shell.expect(
        "unset PYTHONUNBUFFERED; quorate run -q -- sh -c 'python3 lose.py > own'; test ! -s own",
        0,
        &[],
    );
    shell.expect(
        &format!("{RUN} -- sh -c 'exec ./daemon > own'; test ! -s own"),
        0,
        &[],
    );
    assert_eq!(
        shell.expect(&format!("{RUN} -- stdbuf -o64K ./daemon"), 0, &[]),
        ""
    );
    shell.expect(
        "for _ in {1..20}; do quorate run -q -- corosync-quorumtool -s | grep -q Quorum; done",
        0,
        &[],
    );
}
