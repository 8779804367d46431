//! The storage of `examples/ncs_worker.c` rejects a dropped node by the token that it has issued.

use std::fs;
use std::os::unix::fs::symlink;

use indoc::indoc;
use quorate_testkit::{CProgram, Shell, source_root};

#[quorate_testkit::test("dropin cc")]
fn late_write_is_rejected() {
    for seed in 0..5 {
        assert_late_write_rejected(&format!("--seed {seed}"));
    }
}

#[quorate_testkit::test("user-namespaces dropin cc corosync ip")]
fn late_write_on_real_daemons_is_rejected() {
    assert_late_write_rejected("--real");
}

fn with_worker() -> Shell {
    let shell = Shell::new("fencing-token");
    let program =
        CProgram::new("worker").source("tests/simulator/programs/fencing_token/control.c");
    symlink(program.ours().link("ncssdk").build(), shell.path("worker")).expect("a link");
    shell
}

/// The counts that the storage has accepted from a worker.
fn counts(output: &str) -> Vec<u32> {
    let records = output.lines().filter(|line| line.starts_with("stored "));
    let counts = records.filter_map(|line| line.rsplit(' ').next()?.parse().ok());
    counts.collect()
}

fn assert_late_write_rejected(option: &str) {
    let shell = with_worker();
    shell.write("s.toml", include_str!("fencing_token/frozen-holder.toml"));
    shell.expect(&format!("quorate run {option} --scenario s.toml"), 0, &[]);
    let first = shell.read("first");
    let second = shell.read("second");
    let both = format!("{option}\nfirst:\n{first}second:\n{second}");
    let (before, _) = first.split_once("token ").expect(&both);
    // The control: a check before the write would have let the write pass.
    assert!(before.ends_with("query succeeds\n"), "{both}");
    // No write of the dropped node came after the new holder's read.
    assert_eq!(counts(before).last(), counts(&second).first(), "{both}");
    assert!(!second.contains("rejected"), "{both}");
}

/// The earlier recipe has stored an epoch as the token.
#[quorate_testkit::test("dropin cc")]
fn any_stored_token_has_a_successor() {
    let shell = with_worker();
    let scenario = indoc! {"
        [cluster]
        nodes = 1
        [[step]]
        at = '5s'
        connected = 1"};
    shell.write("s.toml", scenario);
    for stored in [1, 1 << 30, u32::MAX] {
        shell.write("count", [stored, 7].map(u32::to_ne_bytes).concat());
        let script = "quorate run -q --stop-at-end --scenario s.toml -- ./worker count";
        let output = shell.expect(
            script,
            0,
            &[&format!("stored {} 8", stored.wrapping_add(1))],
        );
        assert!(!output.contains("is rejected"), "{output}");
    }
}

/// The lock passes on before a node leaves cleanly, so both holders have the same epoch.
#[quorate_testkit::test("dropin cc")]
fn late_write_after_clean_stop_is_rejected() {
    let shell = with_worker();
    shell.write("s.toml", include_str!("fencing_token/clean-stop.toml"));
    shell.expect(
        "quorate run -q --scenario s.toml",
        0,
        &["token 1 is rejected"],
    );
}

#[quorate_testkit::test("dropin cc")]
fn guide_scenario_prints_what_the_guide_shows() {
    let guide = fs::read_to_string(source_root().join("docs/novell-sdk.md")).expect("text");
    let (_, section) = guide.split_once("ncs-frozen.toml").expect("the section");
    let block = |start: &str| {
        let (_, rest) = section.split_once(start).expect("the block");
        rest.split_once("```").expect("the block ends").0
    };
    let shell = Shell::new("fencing-guide");
    let program = CProgram::new("ncs_worker").source("examples/ncs_worker.c");
    let program = program.ours().link("ncssdk").build();
    symlink(program, shell.path("ncs_worker")).expect("a link");
    shell.write(
        "frozen.toml",
        include_str!("../../../examples/ncs-frozen.toml"),
    );
    let script = "quorate run -q --scenario frozen.toml > out; sed 's/.*node . *//' out";
    assert_eq!(shell.expect(script, 0, &[]), block("```text\n"));
}

#[quorate_testkit::test("dropin cc")]
fn holder_is_accepted_after_the_epoch_has_gone_back() {
    let shell = with_worker();
    shell.write("s.toml", include_str!("fencing_token/earlier-epoch.toml"));
    shell.write(
        "corosync.conf",
        include_str!("../../../tests/ncs_guarantees/clusters/two-device.conf"),
    );
    let output = shell.expect("quorate run -q --scenario s.toml", 0, &[]);
    assert!(!output.contains("is rejected"), "{output}");
}
