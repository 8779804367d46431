//! `--finds` stores failures in a directory, which later searches and shards share.

use indoc::indoc;
use quorate_testkit::Shell;

/// The program of node 1 fails if it loses quorum, and any if it starts twice. None fails once `fixed` exists.
fn project() -> Shell {
    let shell = Shell::new("campaign");
    shell.write(
        "daemon",
        r#"test -e fixed && exec sleep 999999
        mkdir $QUORATE_NODE_DIR/started 2> /dev/null || { echo "process $$ starts again"; exit 3; }
        while sleep 3; do
            test $QUORATE_NODE != 1 || quorate status > /dev/null 2>&1 || { echo "no quorum at $(date +%s)"; exit 3; }
        done"#,
    );
    shell.write(
        "s.toml",
        indoc! {"
            cluster.nodes = 3
            expect.allow = ['no-connection']
            [[program]]
            command = 'sh daemon'
            nodes = [1, 2]
        "},
    );
    shell
}

const SEARCH: &str =
    "quorate search --scenario s.toml --seed 1 --steps 3 --operations partition,sigkill";

#[quorate_testkit::test]
fn distinct_failures_get_directories_and_are_tried_again() {
    let shell = project();
    let shown = shell.expect(
        &format!("{SEARCH} --runs 16 --finds finds --junit junit.xml"),
        123,
        &["of 16 runs failed"],
    );
    assert_eq!(shown.matches(": new; in ").count(), 2, "{shown}");
    assert_eq!(shell.read("junit.xml").matches("<failure").count(), 2);
    let each = r#"for find in finds/*; do
            ls $find; grep -c step $find/scenario.toml; grep gist $find/find.json; test -d $find/files/node1
            (cd /; quorate run -q --scenario "$OLDPWD/$find/scenario.toml") || echo "status $?"
        done"#;
    let files =
        "files\nfind.json\nlog.jsonl\noutput.txt\nscenario.toml\ntimeline.html\ntimeline.svg\n";
    let shown = shell.expect(
        each,
        0,
        &[files, "\"no quorum at #\"", "\"process # starts again\""],
    );
    assert_eq!(shown.matches("status 123").count(), 2, "{shown}");

    let again = format!("cp -r finds before; {SEARCH} --runs 6 --finds finds");
    let shown = shell.expect(&again, 123, &["still fails; found by quorate 0."]);
    assert!(!shown.contains("shrunk"), "{shown}");
    let fixed =
        format!("touch fixed; {SEARCH} --runs 2 --finds finds; diff -r -x .report before finds");
    shell.expect(
        &fixed,
        0,
        &[
            "no longer fails; found by quorate 0.",
            "none of 2 runs failed",
        ],
    );
}

#[quorate_testkit::test]
fn shards_divide_runs_and_merge_by_copying() {
    let shell = project();
    for (shard, runs) in [(1, "9 runs from seed 1"), (2, "8 runs from seed 1")] {
        let shown = shell.expect(
            &format!("{SEARCH} --runs 17 --shard {shard}/2 --finds finds{shard}"),
            123,
            &[runs],
        );
        let numbers = shown
            .lines()
            .filter_map(|line| line.strip_prefix("quorate: run ")?.split(' ').next());
        let numbers = Vec::from_iter(
            numbers.map(|number| number.parse::<u32>().expect("a run has a number")),
        );
        assert!(
            !numbers.is_empty() && numbers.iter().all(|run| run % 2 == shard - 1),
            "{shown}"
        );
        // The shards have different histories, and not only different numbers for them.
        let first = format!("run {} (seed {})", numbers[0], numbers[0] + 1);
        assert!(shown.contains(&first), "{shown}");
    }
    let merge = format!(
        "mkdir finds; cp -r finds1/* finds; cp -r finds2/* finds; {SEARCH} --runs 0 --finds finds"
    );
    let shown = shell.expect(&merge, 123, &[]);
    assert_eq!(shown.matches("still fails").count(), 2, "{shown}");
}

#[quorate_testkit::test]
fn damaged_find_is_named_and_nothing_runs() {
    let shell = project();
    let search = format!("{SEARCH} --runs 0 --finds finds");
    shell.expect(
        &format!("mkdir -p finds/notes finds/one; echo mine > finds/README; {search}"),
        0,
        &[],
    );
    shell.expect(
        &format!("echo '{{' > finds/one/find.json; {search}"),
        64,
        &["finds/one/find.json"],
    );
    shell.expect(
        &format!("{SEARCH} --finds s.toml"),
        125,
        &["--finds s.toml"],
    );
}
