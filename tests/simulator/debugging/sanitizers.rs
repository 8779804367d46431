//! Sanitizers in virtual time, with their runtimes before and after the preload library.

use indoc::{formatdoc, indoc};
use quorate_testkit::random::is_long;
use quorate_testkit::{Requirements, Shell, Suite};

use super::with_workers;

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = Requirements::of("dropin cc gcc clang corosync/cpg.h corosync/quorum.h");
    for (name, compiler) in [
        ("gcc", "gcc"),
        ("gcc_static", "gcc -static-libtsan"),
        ("clang", "clang"),
    ] {
        suite.test_with(
            &format!("thread_sanitizer_reports_only_the_race/{name}"),
            &needs,
            move || {
                thread_sanitizer_reports_only_the_race(compiler);
            },
        );
    }
}

fn thread_sanitizer_reports_only_the_race(compiler: &str) {
    let shell = with_workers(&format!("{compiler} -fsanitize=thread"));
    shell.write(
        "s.toml",
        indoc! {"
            libraries = 'quorate'
            cluster.nodes = 2
            step = [{ at = '1m', heal = true }, { at = '2h', heal = true }]"},
    );
    for nodes in ["1", "all"] {
        let run = format!("quorate run -q --timeout 200 --scenario s.toml --node {nodes}");
        let text = shell.expect(
            &format!("{run} -- ./workers"),
            0,
            &["12 messages in 60 minutes"],
        );
        assert!(
            !text.contains("Sanitizer") && !text.contains("real time"),
            "{text}"
        );
        shell.expect(
            &format!("{run} --stop-at-end -- ./workers race serve"),
            66,
            &["data race", "in send_work"],
        );
    }
    shell.write("order.c", "#include <pthread.h>\npthread_mutex_t m[2];\nint main(void) { for (int i = 0; i < 2; i++) {\
        pthread_mutex_lock(m + i); pthread_mutex_lock(m + !i); pthread_mutex_unlock(m); pthread_mutex_unlock(m + 1); } }");
    shell.expect(
        &format!("{compiler} -fsanitize=thread order.c; quorate run -q --node all -- ./a.out"),
        66,
        &["lock-order-inversion"],
    );
    // A search reads the report of each runtime as a run does.
    if compiler != "gcc" && !is_long() {
        return;
    }
    let search = "quorate search --scenario s.toml -o found.toml -- ./workers race serve";
    shell.expect(
        search,
        123,
        &["node 1: ./workers: has a sanitizer's report: ThreadSanitizer: data race"],
    );
    let found = shell.read("found.toml");
    assert!(
        found.contains("# WARNING: ThreadSanitizer") && found.contains("#0 send_work"),
        "{found}"
    );
    shell.expect("quorate run -q --scenario found.toml", 123, &["data race"]);
}

/// The status is that of a shell, of SIGTERM, or excused, and the report is not in the output.
#[quorate_testkit::test("dropin cc gcc clang corosync/cpg.h corosync/quorum.h")]
fn report_fails_run_whatever_ends_the_program() {
    let shell = Shell::new("sanitizers");
    shell.write(
        "sum.c",
        "int pause(void); int main(int n, char **a) { n += 2147483647; pause(); return n; }",
    );
    for (compiler, command) in [
        ("clang", "./a.out 2> /dev/null; sleep 100"),
        ("clang", "exec ./a.out 2> /dev/null"),
        ("gcc", "UBSAN_OPTIONS= exec ./a.out 2> /dev/null"),
    ] {
        shell.write(
            "s.toml",
            formatdoc! {"
                cluster.nodes = 1
                expect.allow = ['restart', 'no-connection']
                program = [{{ name = 'p', command = '{command}', restart_after = '9s' }}]"},
        );
        let script =
            format!("{compiler} -fsanitize=undefined sum.c; quorate run -q --scenario s.toml");
        shell.expect(&script, 66, &["node 1: p: has a sanitizer's report"]);
    }
    // The sanitizer exits with 1 as well.
    for (program, main) in [
        ("", "-- ./a.out"),
        ("program = [{ command = './a.out' }]", ""),
    ] {
        shell.write(
            "s.toml",
            formatdoc! {"
                cluster.nodes = 1
                expect.exit_code = 1
                {program}"},
        );
        let script = format!("quorate run -q --scenario s.toml {main}");
        shell.expect(&script, 1, &["has a sanitizer's report"]);
    }
    // The time is that of the child's report.
    shell.expect(
        "quorate run -q --node all -- sh -c 'sleep 2; ./a.out; sleep 2; sleep 99'",
        66,
        &[" at 2."],
    );
}
