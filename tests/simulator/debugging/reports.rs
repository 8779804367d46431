//! What a failed run or search prints, and what it leaves out.

use std::fs;

use indoc::{formatdoc, indoc};
use quorate_scenario::Scenario;
use quorate_testkit::{Outcome, Shell, source_root};

fn with_program(keys: &str, command: &str) -> Shell {
    let shell = Shell::new("reports");
    let program = formatdoc! {"
        [[program]]
        name = 'p'
        nodes = 'all'
        restart_after = '1s'
        command = '{command}'"};
    shell.write(
        "s.toml",
        formatdoc! {"
            {keys}
            cluster.nodes = 3
            expect.allow = ['no-connection', 'lost-connection']
            {program}"},
    );
    shell
}

/// The property fails too, but later.
#[quorate_testkit::test]
fn find_names_program_node_and_replay() {
    let command = "while sleep 4; do quorate status > /dev/null || test $QUORATE_NODE != 2 || \
                   { touch $QUORATE_SHARED_DIR/lost; echo last words; kill -SEGV $$; }; done";
    let shell = with_program(
        indoc! {"
            eventually = 'test ! -e $QUORATE_SHARED_DIR/lost'
            within = '1s'"},
        command,
    );
    let search = "CLICOLOR_FORCE=1 NO_COLOR= quorate search --scenario s.toml --seed 1 --steps 1 --operations kill -o 'a find.toml'";
    shell.expect(
        search,
        123,
        &[
            "failed: expected p to succeed, but it ended with 139 (SIGSEGV)",
            "node 2     p: last words",
            "\x1b[1;31mquorate: node 2: p: ended with 139",
            "\n  quorate run --scenario 'a find.toml'\n",
        ],
    );
    let found = shell.read("a find.toml");
    for default in ["seed = 0", "nodes = \"all\"", "pace = "] {
        assert!(!found.contains(default), "{found}");
    }
}

#[quorate_testkit::test]
fn failing_program_is_started_three_times() {
    let shell = with_program(
        "step = [{ after = '100s', heal = true }]",
        "echo no configuration; exit 3",
    );
    let text = shell.expect(
        "quorate run --scenario s.toml",
        3,
        &["has failed 3 times in a row, and is not restarted"],
    );
    assert_eq!(text.matches("no configuration").count(), 9, "{text}");
    assert!(!text.contains('\x1b'), "{text}");
}

#[quorate_testkit::test]
fn summary_fits_and_leaves_out_checks() {
    let search =
        "COLUMNS=50 quorate search --scenario s.toml --seed 1 --runs 1 --operations partition";
    let checked = with_program("eventually = 'quorate status'", "sleep 1000");
    checked.expect(
        search,
        0,
        &["calls       none", "events      none", "covered by 1 run,"],
    );
    let text = with_program("", "quorate status; sleep 1000").expect(
        search,
        0,
        &["votequorum_initialize 3"],
    );
    assert!(
        text.lines().all(|line| line.len() <= 50) && !text.contains("1 runs"),
        "{text}"
    );
}

#[quorate_testkit::test("cc gdb corosync/cpg.h corosync/quorum.h")]
fn crash_names_core_file() -> Outcome {
    let shell = Shell::new("core");
    shell.write(
        "crash.c",
        "void faulty(int *p) { *p = 1; } int main(void) { faulty(0); }",
    );
    let script = "cc -g crash.c; ulimit -c $(ulimit -H -c); echo limit $(ulimit -c); quorate run -q -- ./a.out";
    let text = shell.expect(script, 139, &["core file"]);
    let is_here =
        fs::read_to_string("/proc/sys/kernel/core_pattern").is_ok_and(|it| it.starts_with("core"));
    if !(is_here && text.contains("limit unlimited")) {
        return Outcome::Skipped(
            "requires kernel.core_pattern=core and an unlimited size of core dumps".to_owned(),
        );
    }
    let (_, file) = text.split_once("its core file is ").expect(&text);
    shell.expect(
        &format!("gdb -nx -batch -ex bt a.out {file}"),
        0,
        &["in faulty"],
    );
    // The first run's file now looks like that of a crash at the same time.
    shell.expect(
        "ulimit -c 0; quorate run -q -- sh -c 'touch core*; exec ./a.out'",
        139,
        &["ulimit -c unlimited"],
    );
    Outcome::Passed
}

#[quorate_testkit::test]
fn short_help_has_options_of_guides() {
    let shell = Shell::new("help");
    let guides = shell.expect(
        &format!(
            "cat {:?}/docs/{{tutorial,callbacks,search,real-clusters,check}}.md",
            source_root()
        ),
        0,
        &[],
    );
    assert!(!guides.contains("--check ") && !guides.contains("--always"));
    for verb in ["run", "search"] {
        let short = shell.expect(
            &format!("COLUMNS=100 quorate {verb} -h"),
            0,
            &["Properties:", "--invariant"],
        );
        assert!(short.lines().count() < 50, "{short}");
        let options = short
            .split([' ', '\n'])
            .filter(|word| word.starts_with("--"));
        for option in options.map(|word| word.trim_end_matches([',', ':'])) {
            assert!(guides.contains(option), "{option}");
        }
        // Every other option has a heading.
        shell.expect(
            &format!("quorate {verb} --help"),
            0,
            &["Options:\n  -h, --help", "--no-confine", "Examples:"],
        );
    }
}

#[quorate_testkit::test]
fn examples_have_no_key_with_its_default() {
    let script = format!(
        "find {:?}/examples -name '*.toml' ! -path '*/rust/*'",
        source_root()
    );
    for file in Shell::new("examples")
        .expect(&script, 0, &["replicated.toml"])
        .lines()
    {
        let text = fs::read_to_string(file).expect("an example is readable");
        let short = Scenario::without_defaults(&text);
        let needless = Vec::from_iter(text.lines().filter(|line| !short.contains(line)));
        assert!(short == text, "{file}: {needless:?}");
    }
}
