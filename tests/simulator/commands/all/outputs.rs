//! No output replaces an input or a file of the user, and no result is lost.

use indoc::indoc;
use quorate_testkit::Shell;
use quorate_testkit::command::config;

#[quorate_testkit::test]
fn output_that_is_an_input_is_refused() {
    let shell = Shell::new("outputs");
    config(&shell, 3);
    shell.write("s.toml", "cluster.config = 'corosync.conf'\n");
    let prepare = "cp /bin/true program; echo true > script; ln s.toml hard; ln -s corosync.conf soft; quorate run --scenario s.toml --log log";
    shell.expect(prepare, 0, &[]);
    let files = || shell.expect("cksum *", 0, &[]);
    let before = files();
    for (command, other) in [
        ("run --scenario s.toml --log s.toml", "the input s.toml"),
        ("run --scenario s.toml --junit hard", "the input s.toml"),
        (
            "run --scenario s.toml --tap soft",
            "the input corosync.conf",
        ),
        ("run --scenario - --log s.toml < s.toml", "the input -"),
        (
            "run --config soft --log ./corosync.conf -- true",
            "the input soft",
        ),
        ("run --log program -- ./program", "the input ./program"),
        (
            "run --log new --junit ./new -- true",
            "the output of --log new",
        ),
        (
            "serve --owner $$ --scenario s.toml --log hard",
            "the input s.toml",
        ),
        (
            "search --scenario s.toml -o hard -- false",
            "the input s.toml",
        ),
        (
            "search --scenario s.toml --junit soft -- false",
            "the input corosync.conf",
        ),
        ("run --log script -- sh script", "the input script"),
        (
            "run --scenario s.toml --invariant 'sh <script' --tap script",
            "the input script",
        ),
        (
            "search --eventually 'cd .; sh ./script' -o script -- true",
            "the input ./script",
        ),
        ("timeline log --svg ./log", "the input log"),
    ] {
        shell.expect(
            &format!("quorate {command}"),
            64,
            &[&format!(": would replace {other}")],
        );
    }
    assert_eq!(files(), before);
    shell.expect("quorate run --log log -- test -f log", 0, &[]);
    shell.expect(
        "quorate run --log /dev/null --tap /dev/null --junit log -- true",
        0,
        &[],
    );
}

#[quorate_testkit::test]
fn search_examines_outputs_first() {
    let shell = Shell::new("outputs");
    shell.write("old.toml", "an earlier find");
    for option in [
        "-o absent/found.toml",
        "-o .",
        "--junit absent/xml",
        "--keep /proc/kept",
    ] {
        let name = option.rsplit(' ').next().unwrap_or_default();
        shell.expect(
            &format!("quorate search {option} -- touch ran"),
            125,
            &[name],
        );
    }
    shell.expect(
        "quorate search --seed 1 --runs 1 -o old.toml --keep kept --eventually true -- sh -c 'quorate status; exec sleep 1d'",
        0,
        &[],
    );
    assert_eq!(
        shell.expect("ls -A; cat old.toml", 0, &[]),
        "old.toml\nan earlier find"
    );
}

#[quorate_testkit::test]
fn find_is_printed_if_writing_fails() {
    let shell = Shell::new("outputs");
    let search = "mkdir gone; quorate search -o gone/found.toml -- sh -c 'rmdir gone; exit 3' > printed.toml";
    shell.expect(
        search,
        125,
        &["gone/found.toml: No such file", "the scenario was printed"],
    );
    shell.expect(
        "quorate run --scenario printed.toml",
        123,
        &["ended with 3"],
    );
    shell.expect(
        "quorate search --junit /dev/full -o found.toml -- false",
        125,
        &["/dev/full"],
    );
    shell.expect("quorate run --scenario found.toml", 123, &["ended with 1"]);
}

#[quorate_testkit::test("user-namespaces corosync ip")]
fn keep_leaves_files_of_user() {
    let shell = Shell::new("outputs");
    let scenario = indoc! {"
        cluster.nodes = 3
        program = [{ command = 'quorate status', private = ['/run'] }]
    "};
    shell.write("private.toml", scenario);
    let prepare = "mkdir -p a/node1/run b/shared; ln -s a link; echo mine | tee a/node1/run/notes b/shared/notes";
    shell.expect(prepare, 0, &[]);
    for (command, name) in [
        ("run --scenario private.toml --keep a", "node1"),
        ("search --scenario private.toml --keep link", "node1"),
        ("run --real --keep a -- true", "node1"),
        ("run --keep b -- true", "shared"),
    ] {
        let text = shell.expect(
            &format!("quorate {command}"),
            64,
            &[&format!("has {name} already")],
        );
        assert!(!text.contains("remove"), "{text}");
    }
    // Only programs use the directory of a node that is not private.
    shell.expect(
        "quorate run -q --keep a -- sh -c 'cat $QUORATE_NODE_DIR/run/notes'",
        0,
        &["mine"],
    );
    assert_eq!(
        shell.read("a/node1/run/notes") + &shell.read("b/shared/notes"),
        "mine\nmine\n"
    );
}
