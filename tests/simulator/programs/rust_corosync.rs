//! The crate `rust-corosync` from the public registry, unmodified, prints the same on a real and a simulated node,
//! with both libraries.

use std::ffi::OsString;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use quorate_testkit::command::{config, printed, simulated};
use quorate_testkit::compare::assert_same;
use quorate_testkit::compile::bindings_program;
use quorate_testkit::library::LoaderTrace;
use quorate_testkit::{Cluster, Library, Load, Outcome, Shell};

#[quorate_testkit::test(
    "cluster dropin setpriv corosync/cfg.h corosync/cmap.h corosync/cpg.h corosync/quorum.h"
)]
fn rust_corosync_prints_same_output() -> Outcome {
    let program = match bindings_program() {
        Ok(program) => program,
        Err(why) => return Outcome::Skipped(why),
    };
    let cluster = Cluster::builder().start();
    let node = cluster.node(1);
    let [real, ours] = Library::BOTH.map(|library| {
        let trace = LoaderTrace::new(&node.directory().join(format!("trace-{library:?}")));
        let mut command = node.command(&program);
        library.apply(&mut command, Load::Path);
        trace.apply(&mut command);
        let text = printed(&command.output().expect("the program starts"));
        trace.check(library);
        text
    });
    assert_same("rust-corosync, real", &real, &ours);
    assert!(
        real.contains("event quorum 0x4d true [nodeid: 1, state: Member]"),
        "{real}"
    );

    let shell = Shell::new("bindings");
    let config = config(&shell, 1);
    for library in Library::BOTH {
        let directory = shell.path(format!("trace-{library:?}"));
        let trace = LoaderTrace::new(&directory);
        // The program runs as nobody, and the loader writes there.
        fs::set_permissions(&directory, Permissions::from_mode(0o777)).expect("it is ours");
        let mut variables = trace.environment().to_vec();
        let path = library.find().expect("it is there");
        variables.push(("LD_LIBRARY_PATH", path.into()));
        let mut words = vec![OsString::from("env")];
        for (name, value) in variables {
            let mut word = OsString::from(format!("{name}="));
            word.push(value);
            words.push(word);
        }
        words.push(program.clone().into());
        let text = printed(&simulated(&config, &words));
        trace.check(library);
        assert_same(&format!("rust-corosync, {library:?}"), &real, &text);
    }
    Outcome::Passed
}
