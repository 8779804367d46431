//! Unusual host programs: plugins that are unloaded, clock changes, containers, and a soak test with many
//! threads.

use std::env;
use std::path::PathBuf;

use quorate_testkit::random::rounds;
use quorate_testkit::{CProgram, Ended, Library, Node, Requirements, SharedClusters, Suite};

use super::{LONG, PROGRAM, run_program, running};

/// Seconds of the soak; `make check-long` asks for more.
const SOAK: &str = "QUORATE_SOAK_SECONDS";

pub(super) fn run(suite: &mut Suite, needs: &Requirements, cluster: &SharedClusters) {
    suite.test_on(
        cluster,
        "library_loaded_repeatedly_leaks_nothing",
        needs,
        |cluster| reload(running(cluster)),
    );
    suite.test_on(
        cluster,
        "clock_change_does_not_delay_notice_of_daemon_death",
        needs,
        |cluster| {
            for (library, expected) in [
                (Library::Original, (Ended::Hung, "getinfo 1\n")),
                (
                    Library::Ours,
                    (Ended::Normally, "getinfo 1\nin flight CS_ERR_LIBRARY\n"),
                ),
            ] {
                clock(running(cluster), library, expected);
            }
        },
    );
    let unshare = needs.clone().program("unshare");
    suite.test_on(
        cluster,
        "initialize_in_other_pid_namespace_succeeds",
        &unshare,
        |cluster| {
            another_process_namespace(running(cluster));
        },
    );
    suite.test_on(cluster, "soak", needs, |cluster| {
        soak_of_the_original(running(cluster));
        soak(running(cluster));
    });
}

fn program(name: &str) -> CProgram {
    CProgram::new(name).source(&format!("tests/host_programs/{name}.c"))
}

/// In a program that is not linked with the library.
fn reload(node: &Node) {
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

/// The original computes by that clock how long to sleep until it looks whether the daemon lives:
/// two seconds, which are an hour then.
fn clock(node: &Node, library: Library, expected: (Ended, &str)) {
    let program = program("clock")
        .flag("-rdynamic")
        .link("votequorum")
        .build();
    let mut command = node.command(program);
    command.arg(if library == Library::Ours { LONG } else { "8" });
    let (ended, printed, errors) = run_program(node, command, library);
    print!("    {library:?}: {errors}");
    assert_eq!((ended, printed.as_str()), expected, "{library:?}: {errors}");
}

/// As in a container: the daemon does not see the process id that the program believes to have.
fn another_process_namespace(node: &Node) {
    for library in Library::BOTH {
        let mut command = node.command("unshare");
        command.args(["--pid", "--fork", "--mount-proc"]);
        command
            .arg(&*PROGRAM)
            .args(["callback_may_call_every_function", LONG]);
        let (ended, printed, errors) = run_program(node, command, library);
        assert_eq!(ended, Ended::Normally, "{library:?}: {printed}{errors}");
        assert!(
            printed.ends_with("dispatch CS_OK CS_ERR_TRY_AGAIN\n"),
            "{library:?}: {printed}"
        );
    }
}

/// The original is not right for two seconds, so it is not asked for more.
fn soak_of_the_original(node: &Node) {
    let mut command = node.command(soak_program());
    command.arg("2");
    let (ended, printed, errors) = run_program(node, command, Library::Original);
    print!("    {errors}{printed}");
    let is_right = ended == Ended::Normally && printed.starts_with("wrong 0,");
    assert!(!is_right, "{printed}{errors}");
}

/// Where the program for the soak is, to be run with a number of seconds.
fn soak_program() -> PathBuf {
    program("soak").link("votequorum").build()
}

fn soak(node: &Node) {
    let seconds = env::var(SOAK).unwrap_or_else(|_| "1".into());
    let mut command = node.command(soak_program());
    command.arg(seconds);
    let (ended, printed, errors) = run_program(node, command, Library::Ours);
    assert_eq!(ended, Ended::Normally, "{errors}");
    print!("    {errors}");
    let expected = "wrong 0, handles left 0, enough calls 1, \
        lost: descriptors 0, rings 0, memory none\n";
    assert_eq!(printed, expected, "{errors}");
}
