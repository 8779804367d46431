//! Files as people save them, nodes and times as they type them, and the limits of both.

use indoc::{formatdoc, indoc};
use quorate_scenario::Scenario;
use quorate_testkit::Shell;
use quorate_testkit::command::{config, errors, printed};

const SCENARIO: &str = indoc! {r#"
    # ü
    [cluster]
    nodes = 3
    [[step]]
    at = "1m30s"
    kill = 3
    [[step]]
    expect = { node = 1, votes = 2 }
"#};

/// A directory with `s.toml` and `corosync.conf`.
fn directory() -> Shell {
    let directory = Shell::new("files");
    directory.write("s.toml", SCENARIO);
    config(&directory, 4);
    directory
}

#[track_caller]
fn assert_refused(directory: &Shell, script: &str, status: i32, part: &str) {
    let text = directory.expect(script, status, &[part]);
    assert!(text.len() < 50_000, "{script}: {} bytes", text.len());
}

/// The exit status of a subcommand for a file that it cannot read.
fn unreadable(subcommand: &str) -> i32 {
    if subcommand == "timeline" { 1 } else { 64 }
}

fn variants(text: &str) -> [Vec<u8>; 4] {
    let marked = format!("\u{feff}{text}").replace('\n', "\r\n");
    [
        format!("\u{feff}{text}").into(),
        text.replace('\n', "\r\n").into(),
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ]
}

#[quorate_testkit::test("prove")]
fn encodings_give_same_result() {
    let directory = directory();
    let (run, draw) = (
        "quorate run -q --scenario s.toml --log -",
        "quorate timeline log",
    );
    let log = printed(&directory.run(run));
    directory.write("log", &log);
    let picture = printed(&directory.run(draw));
    assert!(picture.contains("killed"), "{picture}");
    for (scenario, saved_log) in variants(SCENARIO).into_iter().zip(variants(&log)) {
        directory.write("s.toml", scenario);
        directory.write("log", saved_log);
        assert_eq!(printed(&directory.run(run)), log);
        assert_eq!(printed(&directory.run(draw)), picture);
    }
}

#[quorate_testkit::test("prove")]
fn file_that_is_no_text_is_named() {
    let directory = directory();
    for writer in [
        "gzip < s.toml",
        "iconv -t UTF-16LE s.toml",
        "iconv -t UTF-16BE s.toml",
        "iconv -t UTF-32 s.toml",
        r"printf 'BZh91AY&SY\273\1\2\3\0\0'",
        r"printf '\50\265\57\375\4\130'",
        "cat /bin/sh",
    ] {
        for words in [
            "run --scenario",
            "run --replay",
            "timeline",
            "check",
            "check corosync.conf --hosts",
        ] {
            let script = format!("{writer} > binary; quorate {words} binary");
            let error = directory.expect(&script, unreadable(words), &["binary: is not text"]);
            assert!(error.len() < 200, "{script}: {error}");
        }
    }
    let conf = directory.read("corosync.conf");
    directory.write("latin1.conf", [b"# f\xfcr\n", conf.as_bytes()].concat());
    printed(&directory.run("quorate check latin1.conf"));
    directory.write("hosts", b"10.0.0.1 kn\xf6ten\n");
    printed(&directory.run("quorate check corosync.conf --hosts hosts"));
    directory.write("latin1.toml", b"name = \"Gr\xf6\xdfe\"\n");
    let script = "quorate run --scenario latin1.toml";
    directory.expect(script, unreadable("run"), &["line 1 is not text"]);
}

#[quorate_testkit::test("prove")]
fn cut_log_is_read_with_warning() {
    let directory = directory();
    let log = printed(&directory.run("quorate run -q --scenario s.toml --log - | tee log"));
    let whole = printed(&directory.run("quorate timeline log"));
    let warning = format!("log:{}: the log is cut off", log.lines().count() + 1);
    for end in [&b"{\"time_us\":9"[..], b"{\"text\":\"\xc3", &[0; 5000]] {
        directory.write("log", [log.as_bytes(), end].concat());
        let output = directory.run("quorate timeline log");
        assert_eq!(printed(&output), whole);
        assert!(errors(&output).contains(&warning), "{}", errors(&output));
    }
    directory.write("log", log.repeat(2));
    assert_refused(
        &directory,
        "quorate timeline log",
        1,
        "a second recording or log begins",
    );
}

#[quorate_testkit::test("prove")]
fn hosts_are_read_or_reported() {
    let directory = directory();
    let named = directory
        .read("corosync.conf")
        .replace("10.77.0.1", "first.invalid");
    directory.write("corosync.conf", named);
    for hosts in variants("10.1.0.1 first.invalid\n# none\n10.1.0 second\n") {
        directory.write("hosts", hosts);
        for words in [
            "check corosync.conf --hosts hosts",
            "run -q --config corosync.conf --hosts hosts -- true",
        ] {
            let output = directory.run(&format!("quorate {words}"));
            printed(&output);
            let warning = "hosts:3: the line is ignored; expected an address and names";
            assert_eq!(errors(&output), format!("quorate: warning: {warning}\n"));
        }
    }
}

#[quorate_testkit::test("prove")]
fn invisible_cause_is_named() {
    let directory = directory();
    let clean = directory.read("corosync.conf");
    let [marked, _, utf16, ..] = variants(&clean);
    let spaced = clean.replace("version: 2", "version:\u{a0}2").into();
    for (text, cause) in [
        (marked, "byte order mark"),
        (utf16, "UTF-16"),
        (spaced, "a no-break space"),
    ] {
        directory.write("bad.conf", text);
        assert_refused(&directory, "quorate check bad.conf", 2, cause);
    }
    directory.write("nul.conf", [clean.as_bytes(), &[0; 3000]].concat());
    printed(&directory.run("quorate check nul.conf"));
    for (step, cause) in [
        ("kill = 2-4", "a list such as [2, 3, 4]"),
        ("at = “10s”", "typographic quotes"),
    ] {
        directory.write(
            "s.toml",
            formatdoc! {"
                cluster.nodes = 4
                [[step]]
                {step}
            "},
        );
        assert_refused(&directory, "quorate run --scenario s.toml", 64, cause);
    }
}

#[quorate_testkit::test("prove")]
fn pipes_work_as_files() {
    let directory = directory();
    let script = "quorate run -q --scenario - --log - < s.toml | quorate timeline - --svg -";
    assert!(printed(&directory.run(script)).contains("<svg"));
    printed(&directory.run("quorate check <(cat corosync.conf)"));
    directory.write(
        "s.toml",
        indoc! {"
            cluster.config = 'corosync.conf'
            [[setup]]
            reload = 'corosync.conf'
        "},
    );
    for scenario in ["<(cat s.toml)", "s.toml"] {
        let output = directory.run(&format!(
            "quorate search --runs 1 --scenario {scenario} -- false"
        ));
        let found = String::from_utf8_lossy(&output.stdout);
        let parts = ["reload = \"corosync.conf\"", "cluster_name: quorate"];
        assert!(
            parts.iter().all(|part| found.contains(part)),
            "{found}{}",
            errors(&output)
        );
    }
}

/// The find replays when the files are gone. Node 4 is only in the file, and its address only in the hosts file.
#[quorate_testkit::test("prove")]
fn search_includes_files_that_cannot_be_named() {
    for options in [
        "--config <(cat conf) --hosts <(cat hosts)",
        "--config - --hosts hosts < conf",
        "--config /dev/stdin --hosts hosts < conf",
        r"--config $'c\xff' --hosts $'h\xfe'",
        r"--scenario $'d\xff'/s.toml",
    ] {
        let directory = directory();
        let conf = directory
            .read("corosync.conf")
            .replace("10.77.0.4", "fourth.invalid");
        directory.write("conf", [b"# caf\xe9\n", conf.as_bytes()].concat());
        directory.write("hosts", "10.77.0.4 fourth.invalid\n");
        let script = format!(
            r#"cp conf $'c\xff'; cp hosts $'h\xfe'; mkdir $'d\xff'; cp conf hosts $'d\xff'
            printf 'cluster.config = "conf"\ncluster.hosts = "hosts"' > $'d\xff'/s.toml
            quorate search --runs 1 --node 4 -o found {options} -- false || test $? = 123
            rm -r conf ?$'\xff' $'h\xfe'
            quorate run -q --scenario found --node 4 -- "$0" status"#
        );
        printed(&directory.run(&script));
    }
}

#[quorate_testkit::test("prove")]
fn nodes_have_lists_ranges_and_names() {
    let directory = directory();
    let script = r#"quorate run -q --config corosync.conf --node node2 --timeout 2min -- sh -ec '
        echo ${QUORATE_RUN_DIR##*/}
        quorate ctl kill 3-4; quorate ctl up node3,4; quorate ctl partition node1,2 3-4
        quorate exec --node node4 -- sh -c "echo \${QUORATE_RUN_DIR##*/}"
        quorate ctl status --json | tr -d " \n" | grep -o "\"groups\":[][0-9,]*]"'"#;
    assert_eq!(
        printed(&directory.run(script)),
        "node2\nnode4\n\"groups\":[[1,2],[3,4]]\n"
    );
    assert_refused(
        &directory,
        "quorate run -q -- quorate ctl kill 3-1",
        64,
        "as in 1,2 or 2-4",
    );
    assert_refused(
        &directory,
        "quorate run --node gamma -- true",
        64,
        "'gamma': expected ids or names of nodes",
    );
}

#[quorate_testkit::test("prove")]
fn found_scenario_keeps_any_argument() {
    let directory = directory();
    let script = r#"words=(sh -c 'printf "%s|" "$@" > seen; false' sh 'a b' "it's" $'x\n[y\x01' $'\xff' '')
        quorate search --runs 1 --timeout 1m -o FILE -- "${words[@]}" || mv seen first
        eval "$(sed -n 's/^#   //p' FILE)" || cmp first seen"#;
    printed(&directory.run(script));
}

#[quorate_testkit::test("prove")]
fn found_program_keeps_any_argument() {
    let directory = directory();
    for word in ["ä", r"$'a\xff\'b'"] {
        let script = format!(
            r#"words=(sh -c 'printf "%s|" "$@" > seen; false' sh 'a b' "it's" $'x\n[y\x01\n' {word} '')
            "${{words[@]}}" || mv seen first
            quorate search --nodes 1 --node all --runs 1 -o FILE -- "${{words[@]}}" || rm seen
            quorate run -q --scenario FILE || cmp first seen"#
        );
        printed(&directory.run(&script));
    }
}

#[quorate_testkit::test("prove")]
fn excess_is_refused_briefly() {
    let directory = directory();
    for words in [
        "run --scenario",
        "run --replay",
        "run --config",
        "timeline",
        "check",
    ] {
        assert_refused(
            &directory,
            &format!("tr '\\0' x < /dev/zero | quorate {words} /dev/stdin"),
            unreadable(words),
            "the limit of 16 MiB",
        );
    }
    directory.expect(
        "ulimit -n 1024; quorate run --nodes 2000 -- true",
        125,
        &["20010 open files"],
    );
    printed(&directory.run("ulimit -Sn 100; quorate run -q --nodes 20 -- true"));
    directory.write("deep.conf", "a {\n".repeat(100_000));
    assert_refused(
        &directory,
        "quorate check deep.conf",
        2,
        "128:1: the names of the open sections",
    );
    directory.write("s.toml", format!("cluster.nodes = {}", "[".repeat(100_000)));
    assert_refused(&directory, "quorate run --scenario s.toml", 64, "s.toml:1:");
    assert_refused(
        &directory,
        "quorate run --timeout 18446744073709551615 -- true",
        64,
        "at most",
    );
}

/// The log is larger than the memory that the command gets.
#[quorate_testkit::test("prove")]
fn large_log_is_drawn_or_refused_in_bounded_memory() {
    let directory = directory();
    let text = "x".repeat(100_000);
    directory.write(
        "line",
        format!(r#"{{"time_us":1,"node":1,"event":"timer","timer":"{text}"}}"#),
    );
    directory.write("last", r#"{"time_us":2,"node":1,"event":"paused"}"#);
    let log = r#"{ head -n 1000 < <(yes "$(cat line)"); cat last; }"#;
    let drawn = printed(&directory.run(&format!("{log} | (ulimit -d 65536; quorate timeline -)")));
    assert!(drawn.contains("node 1 paused"), "{drawn}");
    let replay = format!("{log} | (ulimit -d 65536; quorate run --replay -)");
    assert_refused(
        &directory,
        &replay,
        64,
        "-:336: the recording exceeds the limit",
    );
}

/// Characters of two units are at every position of the parts in which the file is converted.
#[quorate_testkit::test("prove")]
fn long_utf16_log_gives_same_result() {
    let directory = directory();
    let line = |second| {
        format!(
            "{{\"time_us\":{second}000000,\"event\":\"violation\",\"text\":\"{}\"}}\n",
            "😀".repeat(400)
        )
    };
    let log: String = (1..=400).map(line).collect();
    let draw = |log: &[u8]| {
        directory.write("log", log);
        printed(&directory.run("LANG=C.UTF-8 quorate timeline log --width 1000"))
    };
    let utf16: Vec<u8> = format!("\u{feff}{log}")
        .encode_utf16()
        .flat_map(u16::to_be_bytes)
        .collect();
    let drawn = draw(&utf16);
    assert_eq!(drawn.matches('😀').count(), 400 * 400);
    assert!(drawn == draw(log.as_bytes()));
}

#[quorate_testkit::test("prove")]
fn prove_accepts_report() {
    let script = "quorate run -q --scenario s.toml --tap s.tap; prove --exec cat s.tap";
    assert!(printed(&directory().run(script)).contains("Result: PASS"));
}

#[quorate_testkit::test("prove")]
fn crlf_in_command_means_lf() {
    let directory = directory();
    let scenario = indoc! {r#"
        invariant = """
        ! test -e s.toml
        """
        cluster.nodes = 3
    "#}
    .replace('\n', "\r\n");
    let parsed = Scenario::parse("s.toml", &scenario, &|name| Err(name.to_owned()))
        .expect("the scenario is valid");
    assert_eq!(
        parsed.properties.invariants[0].command,
        "! test -e s.toml\n"
    );
    directory.write("s.toml", scenario);
    for command in [
        "run --scenario s.toml",
        "search --scenario s.toml -- quorate status",
    ] {
        directory.expect(
            &format!("quorate {command}"),
            123,
            &["invariant ! test -e s.toml"],
        );
    }
}

#[quorate_testkit::test("prove")]
fn doubtful_values_are_read_as_meant_or_refused() {
    let directory = directory();
    let run = "quorate run -q --scenario s.toml -- sh -c 'quorate status; date -u +%FT%R'";
    let hint = "invariant: belongs to the table above it here; move it before the first table";
    for (line, status, part) in [
        (
            "date = '2030-01-31T12:00:00.5+02:00'",
            0,
            "2030-01-31T10:00",
        ),
        ("date = 2030-01-31T23:00:00-01:30", 0, "2030-02-01T00:30"),
        ("date = '2030-01-31 12:00:00'", 0, "2030-01-31T12:00"),
        ("date = 2030-01-31", 0, "2030-01-31T00:00"),
        (
            "date = '2030-01-31T12:00:00.5 CET'",
            64,
            "date: expected a date",
        ),
        ("settle = '5M'", 64, "settle: expected a time"),
        (
            indoc! {"
                [[step]]
                kill = 3
                invariant = 'false'"},
            64,
            hint,
        ),
        (
            indoc! {"
                [cluster.quorum]
                invariant = 'false'"},
            64,
            hint,
        ),
        (
            indoc! {"
                [files]
                invariant = 'false'"},
            64,
            hint,
        ),
    ] {
        directory.write(
            "s.toml",
            formatdoc! {"
                cluster.nodes = 3
                {line}
            "},
        );
        directory.expect(run, status, &[part]);
    }
}
