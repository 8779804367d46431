//! The key `callbacks`, and the warning about a `received` that is weaker than it looks.

use indoc::formatdoc;

use super::{DAEMON, inputs};

const RUN: &str = "quorate run -q --libraries quorate --stop-at-end --scenario";

#[quorate_testkit::test("cc corosync/votequorum.h")]
fn each_callback_counts_only_if_it_has_printed() {
    let callbacks = [
        ("votequorum", "quorum"),
        ("votequorum", "nodelist"),
        ("votequorum", "expectedvotes"),
        ("quorum", "quorum"),
        ("quorum", "nodelist"),
        ("cmap", "notify"),
        ("cfg", "shutdown"),
        ("cpg", "deliver"),
        ("cpg", "confchg"),
        ("cpg", "totem_confchg"),
    ];
    let shell = inputs("cc all.c -pthread -lvotequorum -lquorum -lcpg -lcmap -lcfg -o all");
    let tables = callbacks.map(|(service, event)| {
        format!("{{ callbacks = [{{ service = '{service}', event = '{event}' }}] }}")
    });
    shell.write(
        "all.toml",
        formatdoc! {"
            cluster.nodes = 3
            [[step]]
            at = '2s'
            expect = [{}]", tables.join(",")},
    );
    for (service, event) in callbacks {
        let script = format!("{RUN} all.toml -- ./all {service}_{event}");
        let output = shell.expect(&script, 123, &[&format!("[{service} {event}] did not run")]);
        assert_eq!(output.matches("did not run").count(), 1, "{output}");
        for (service, event) in callbacks {
            let has_printed = output
                .lines()
                .any(|line| line == format!("{service}_{event}"));
            let has_failed = output.contains(&format!("[{service} {event}] did not run"));
            assert_ne!(has_printed, has_failed, "{output}");
        }
    }
}

/// The library has copied all events into its batch before the callback hangs.
#[quorate_testkit::test("cc corosync/votequorum.h")]
fn backlog_counts_up_to_the_callback_that_hangs() {
    let shell = inputs("cc backlog.c -lvotequorum -o backlog; sed s/6/7/ backlog.toml > next.toml");
    shell.expect(&format!("{RUN} backlog.toml -- ./backlog"), 0, &[]);
    shell.expect(
        &format!("{RUN} next.toml -- ./backlog"),
        123,
        &["did not run"],
    );
}

#[quorate_testkit::test("cc corosync/votequorum.h")]
fn lost_callback_fails_with_either_key() {
    for (mistake, scenario, cause, weakness) in [
        (
            "CALLBACK=NULL",
            "loss",
            "was NULL",
            "for which the program has no callback",
        ),
        (
            "FLAGS=CS_TRACK_CURRENT",
            "return",
            "pass CS_TRACK_CHANGES",
            "from before this step",
        ),
    ] {
        let shell = inputs(&format!(
            "{DAEMON}; cc -D{mistake} daemon.c -lvotequorum -o broken
            sed s/callbacks/received/ {scenario}.toml > received.toml"
        ));
        shell.expect(&format!("{RUN} {scenario}.toml -- ./broken"), 123, &[cause]);
        shell.expect(
            &format!("{RUN} received.toml -- ./broken"),
            123,
            &[weakness],
        );
        for file in [scenario, "received"] {
            let script = format!("{RUN} {file}.toml -- ./daemon > output");
            assert_eq!(shell.expect(&script, 0, &[]), "");
        }
    }
}

#[quorate_testkit::test("cc corosync/votequorum.h")]
fn callback_counts_once_in_the_step_in_which_it_runs() {
    let shell = inputs(DAEMON);
    shell.expect(&format!("{RUN} late.toml -- ./daemon"), 0, &[]);
    let twice =
        format!("tail -n 2 late.toml | cat late.toml - > twice.toml; {RUN} twice.toml -- ./daemon");
    shell.expect(
        &twice,
        123,
        &["twice.toml:26:", "no such event since the step began"],
    );
}

#[quorate_testkit::test("cc corosync/votequorum.h")]
fn key_is_refused_where_run_cannot_know() {
    let shell = inputs(DAEMON);
    let run = "quorate run -q --stop-at-end --scenario loss.toml";
    shell.expect(
        &format!("{run} --libraries installed -- ./daemon"),
        123,
        &["loss.toml:5:", "cannot be checked", "--libraries quorate"],
    );
    shell.expect(
        &format!("{run} --real -- ./daemon"),
        64,
        &["loss.toml:3:", "callbacks"],
    );
}

#[quorate_testkit::test("cc corosync/votequorum.h")]
fn each_named_node_needs_its_own_callback() {
    let shell = inputs(&format!(
        "{DAEMON}; echo 'expect.node = [1, 2]' | tee -a loss.toml return.toml"
    ));
    shell.expect(&format!("{RUN} return.toml --node all -- ./daemon"), 0, &[]);
    let output = shell.expect(
        &format!("{RUN} loss.toml --node all -- ./daemon"),
        123,
        &["on node 2 ran"],
    );
    assert!(!output.contains("on node 1 ran"), "{output}");
}
