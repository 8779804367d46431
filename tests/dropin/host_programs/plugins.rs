//! Programs that load and unload the library with dlopen().

use quorate_testkit::command::printed;
use quorate_testkit::host_test::{
    NCSSDK, SERVICES, assert_checks_hold, assert_own_checks_hold, for_service,
};
use quorate_testkit::random::rounds;
use quorate_testkit::{Cluster, Library, Node, Requirements, Suite};

use super::{program, running};

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = Requirements::of("cluster dropin");
    for service in SERVICES.into_iter().chain([NCSSDK]) {
        let name = format!("program_continues_after_plugins_are_unloaded/{service}");
        suite.test_on(&name, &needs, move |cluster| unload(cluster, service));
    }
}

/// Two shared objects are linked with the service's library, and the program is not. `plugins.c` names its checks.
fn unload(cluster: &Cluster, service: &str) {
    let plugins = ["one", "other"].map(|name| {
        let plugin = for_service(service, &format!("plugin-{name}.so")).shared();
        plugin
            .source("tests/dropin/host_programs/programs/plugin.c")
            .build()
    });
    let program = program("plugins").build();
    let command = |node: &Node| node.command(&program).with_args(&plugins);
    if service == NCSSDK {
        // There is no original to compare with.
        assert_own_checks_hold(cluster, command);
    } else {
        assert_checks_hold(cluster, command);
    }
}

/// Each load repeats the allocations that a library makes once for a process. A lost session is larger.
#[quorate_testkit::test("cluster dropin")]
fn repeated_loading_loses_no_session(cluster: &Cluster) {
    let program = program("dlopen").build();
    let loads = rounds(1000);
    for (library, bytes_per_load) in [(Library::Ours, 256), (Library::Original, 1000)] {
        let command = running(cluster).command(&program);
        let output = command.with_args([library.file()]).output();
        let printed = printed(&output.expect("the program starts"));
        let expected =
            format!("used {loads} times, still mapped 0, lost: descriptors 0, rings 0, bytes ");
        let bytes = printed.trim_end().strip_prefix(&expected);
        let bytes: i64 = bytes.and_then(|it| it.parse().ok()).expect(&printed);
        assert!(
            bytes < bytes_per_load * loads as i64,
            "{library:?}: {printed}"
        );
    }
}

#[quorate_testkit::test("cluster dropin")]
fn worker_leaves_connection_of_ended_loading_thread_intact(cluster: &Cluster) {
    let command = running(cluster).command(program("dlopen_in_thread").build());
    let output = command.with_args([Library::Ours.file()]).output();
    let printed = output.expect("the program starts").stdout;
    assert_eq!(String::from_utf8_lossy(&printed), "worker 0 usable 1\n");
}
