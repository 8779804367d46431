//! A run fails with a CPG group that would crash a real corosync. Quorate's libcpg prevents it.

use quorate_testkit::{CProgram, Shell};

const FAILURE: &str = r#"the CPG group "crowd" has at most 128 members"#;

#[quorate_testkit::test("corosync/cpg.h")]
fn only_group_above_128_members_fails() {
    let program = CProgram::new("large_group").source("tests/simulator/scenarios/large_group.c");
    let program = program.link("cpg").build();
    let run = |libraries, count| {
        let program = program.display();
        format!("quorate run -q --libraries {libraries} -- '{program}' {count}")
    };
    let shell = Shell::new("large-group");
    assert_eq!(shell.expect(&run("installed", 128), 0, &[]), "");
    let printed = shell.expect(&run("installed", 129), 123, &[]);
    assert_eq!(printed.matches(FAILURE).count(), 1, "{printed}");
    assert_eq!(shell.expect(&run("quorate", 128), 0, &[]), "");
    assert!(!shell.expect(&run("quorate", 129), 1, &[]).contains(FAILURE));
}
