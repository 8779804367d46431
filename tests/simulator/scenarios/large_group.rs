//! A run warns of a CPG group that would crash a real corosync. Quorate's libcpg prevents it.

use quorate_testkit::{CProgram, Shell};

const WARNING: &str = r#"more than 128 members in the CPG group "crowd""#;

#[quorate_testkit::test("corosync/cpg.h")]
fn only_group_above_128_members_causes_warning() {
    let program = CProgram::new("large_group").source("tests/simulator/scenarios/large_group.c");
    let program = program.link("cpg").build();
    let run = |libraries, count| {
        let program = program.display();
        format!("quorate run -q --libraries {libraries} -- '{program}' {count}")
    };
    let shell = Shell::new("large-group");
    assert_eq!(shell.expect(&run("installed", 128), 0, &[]), "");
    let printed = shell.expect(&run("installed", 129), 0, &[]);
    assert_eq!(printed.matches(WARNING).count(), 1, "{printed}");
    assert_eq!(shell.expect(&run("quorate", 128), 0, &[]), "");
    assert!(!shell.expect(&run("quorate", 129), 1, &[]).contains(WARNING));
}
