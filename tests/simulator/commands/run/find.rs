//! `quorate run --scenario FILE` alone replays a find, wherever that is.

use quorate_testkit::Shell;
use quorate_testkit::command::config;

/// Searches in `project` for a history in which node 2 has no quorum, at which `./daemon` exits with 3.
fn search(options: &str) -> Shell {
    let shell = Shell::new("finds");
    config(&shell, 3);
    shell.write("daemon", "#!/bin/sh\nwhile sleep 4; do quorate status > /dev/null || test $QUORATE_NODE != 2 || exit 3; done\n");
    let script = format!(
        "mkdir -p project/out; chmod +x daemon; mv daemon corosync.conf project; cd project
         quorate search --seed 1 --steps 2 --operations partition --config $PWD/corosync.conf -o out/found.toml {options} -- ./daemon"
    );
    shell.expect(&script, 123, &["10 of 10 replays failed"]);
    let found = shell.read("project/out/found.toml");
    assert!(
        !found.contains(&*shell.path("").to_string_lossy()),
        "{found}"
    );
    shell
}

#[quorate_testkit::test]
fn find_replays_alone_from_anywhere() {
    for options in ["--node 2", "--node all"] {
        let shell = search(options);
        shell.expect(
            "rm project/corosync.conf; cp project/out/found.toml copy.toml; mv project moved",
            0,
            &[],
        );
        for script in [
            "cd moved; quorate run -q --scenario out/found.toml",
            "cd moved; quorate run -q --scenario ../copy.toml",
            "cd moved/out; quorate run -q --scenario found.toml",
            "quorate run -q --scenario moved/out/found.toml --log log",
            "quorate search --steps 1 --scenario moved/out/found.toml -o again.toml",
            "quorate run -q --scenario again.toml",
        ] {
            shell.expect(script, 123, &["ended with 3"]);
        }
        assert!(shell.path("log").exists());
    }
}

/// The command line is the one that earlier releases printed.
#[quorate_testkit::test]
fn given_program_replaces_stored_one() {
    let run = "cd project; quorate run --scenario out/found.toml --pace idle --stop-at-end --timeout 30 --node 2 --";
    let shell = search("--node 2");
    shell.expect(&format!("{run} ./daemon"), 123, &["ended with 3"]);
    shell.expect(
        &format!("{run} sh -c 'quorate status; exec sleep 1000'"),
        0,
        &[],
    );
}

#[quorate_testkit::test]
fn hang_replays_alone() {
    let shell = Shell::new("finds");
    let search =
        "quorate search --timeout 1 -o found.toml --node all -- sh -c 'while :; do :; done'";
    shell.expect(search, 123, &["ends within 1s"]);
    shell.expect(
        "quorate run -q --scenario found.toml",
        123,
        &["ends within 1s"],
    );
}

#[quorate_testkit::test]
fn printed_find_keeps_arguments() {
    let shell = Shell::new("finds");
    for (node, word) in [
        ("1", r#"$'"\xe2\x80\x8f'"#),
        ("all", r#"$'\\\n"\xe2\x80\xa8\r\n\xc2\x85\e'"#),
    ] {
        let script = format!(
            "quorate search --node {node} -- sh -c 'printf %s \"$0\" > got; false' {word} > found.toml && exit 1
             rm got; quorate run --scenario found.toml && exit 1
             printf %s {word} | cmp - got"
        );
        shell.expect(&script, 0, &[]);
    }
}
