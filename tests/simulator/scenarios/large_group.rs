//! A run warns of a CPG group that would crash a real corosync.

use quorate_testkit::{CProgram, Shell};

const WARNING: &str = r#"more than 128 members in the CPG group "crowd""#;

#[quorate_testkit::test("corosync/cpg.h")]
fn only_group_above_128_members_causes_warning() {
    let program = CProgram::new("large_group").source("tests/simulator/scenarios/large_group.c");
    let program = program.link("cpg").build();
    let run = |count| {
        format!(
            "quorate run -q --libraries quorate -- '{}' {count}",
            program.display()
        )
    };
    let shell = Shell::new("large-group");
    assert_eq!(shell.expect(&run(128), 0, &[]), "");
    let printed = shell.expect(&run(129), 0, &[]);
    assert_eq!(printed.matches(WARNING).count(), 1, "{printed}");
}
