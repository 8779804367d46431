//! Programs that load and unload the library with dlopen().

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
        let name = format!("plugins_unloaded/{service}");
        suite.test_on(&name, &needs, move |cluster| unload(cluster, service));
    }
}

/// Two shared objects are linked with the service's library, and the program is not.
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
        assert_own_checks_hold(cluster, command);
    } else {
        assert_checks_hold(cluster, command);
    }
}

/// In a program that is not linked with the library.
#[quorate_testkit::test("cluster dropin")]
fn library_loaded_repeatedly_leaks_nothing(cluster: &Cluster) {
    let node = running(cluster);
    let program = program("dlopen").build();
    for library in Library::BOTH {
        let output = node
            .command(&program)
            .with_args([library.file()])
            .output()
            .expect("the program starts");
        let errors = String::from_utf8_lossy(&output.stderr);
        print!("    {library:?}: {errors}");
        assert!(output.status.success(), "{}: {errors}", output.status);
        // What is made once for a process is made once for each life of the library.
        let more = errors
            .split(' ')
            .find_map(|word| word.rsplit('\n').next()?.parse::<usize>().ok());
        let times = rounds(1000) + 1;
        let used =
            format!("used {times} times, still mapped 0, lost: descriptors 0, rings 0, memory");
        let printed = String::from_utf8_lossy(&output.stdout);
        assert!(printed.starts_with(&used), "{library:?}: {printed}{errors}");
        let limit = if library == Library::Ours {
            256 * times
        } else {
            1000 * times
        };
        assert!(more.is_none_or(|bytes| bytes < limit), "{errors}");
    }
}

#[quorate_testkit::test("cluster dropin")]
fn worker_leaves_connection_of_ended_loading_thread_intact(cluster: &Cluster) {
    let command = running(cluster).command(program("dlopen_in_thread").build());
    let output = command.with_args([Library::Ours.file()]).output();
    let printed = output.expect("the program starts").stdout;
    assert_eq!(String::from_utf8_lossy(&printed), "worker 0 usable 1\n");
}
