//! The tests in the C files of `tests/dropin/host_programs`; `tests/support/include/test.h` says how they are written.

use std::sync::LazyLock;

use crate::compile::{c_files, declared_output, tests_in};
use crate::random::is_long;
use crate::{CProgram, Cluster, Ended, Library, Node, NodeCommand};

const DIRECTORY: &str = "tests/dropin/host_programs";

/// The client libraries that every test of `each_service.h` runs with. Each has a header in `services/`.
pub const SERVICES: [&str; 4] = ["votequorum", "quorum", "cmap", "cpg"];

/// The header for libncssdk, which has no original.
pub const NCSSDK: &str = "ncssdk";

/// The headers for libcpg whose events are messages.
const MESSAGE_SIZES: [&str; 3] = ["cpg_small", "cpg_large", "cpg_fragmented"];

/// Whether a test of `each_service.h` applies to a header of `services/`.
fn applies(service: &str, file: &str, test: &str) -> bool {
    if service == NCSSDK {
        applies_to_ncssdk(file, test)
    } else if MESSAGE_SIZES.contains(&service) {
        // The other tests cause no event.
        !matches!(file, "inherited" | "interrupts") && !test.ends_with("_while_threads_call")
            || test.ends_with("_at_random_moments")
            || test == "connection_survives_going_into_background"
    } else {
        true
    }
}

/// `docs/novell-reference.md` documents each exception.
fn applies_to_ncssdk(file: &str, test: &str) -> bool {
    match (file, test) {
        // A child inherits no handle.
        ("inherited", _) => test == "programs_started_during_use",
        // The library needs memory and threads.
        ("allocations" | "refusals", _) => false,
        // No function is a cancellation point.
        (_, "functions_are_cancellation_points" | "cancel_while_connecting_loses_nothing") => false,
        // A thread's call withdraws that thread's earlier call.
        (_, "call_in_signal_handler_during_call") => false,
        // A callback reports corosync's end, and the dispatch succeeds.
        (_, "dispatch_after_idle_ones_notices_event_and_end") => false,
        _ => true,
    }
}

/// A `TEST`.
#[derive(Clone, Debug)]
pub struct HostTest {
    /// Its file, without directory and extension.
    pub file: String,
    /// Its function.
    pub name: String,
    /// The service that its file is compiled for, if that includes `each_service.h`.
    pub service: Option<&'static str>,
}

impl HostTest {
    /// The tests of all files, ordered by file.
    pub fn all() -> &'static [Self] {
        static ALL: LazyLock<Vec<HostTest>> = LazyLock::new(|| {
            let files = c_files(DIRECTORY);
            files
                .iter()
                .flat_map(|(file, text)| HostTest::in_file(file, text))
                .collect()
        });
        &ALL
    }

    fn in_file(file: &str, text: &str) -> Vec<Self> {
        let services = if text.contains("#include \"each_service.h\"") {
            SERVICES
                .into_iter()
                .chain(MESSAGE_SIZES)
                .chain([NCSSDK])
                .map(Some)
                .collect()
        } else {
            vec![None]
        };
        let tests = services.into_iter().flat_map(|service| {
            let names = tests_in(text)
                .filter(move |name| service.is_none_or(|service| applies(service, file, name)));
            names.map(move |name| Self {
                file: file.into(),
                name: name.into(),
                service,
            })
        });
        let tests: Vec<_> = tests.collect();
        assert!(!tests.is_empty(), "{DIRECTORY}/{file}.c has no TEST");
        tests
    }

    /// The test of this name, compiled for a service if its file includes `each_service.h`.
    pub fn named(name: &str, service: Option<&'static str>) -> Self {
        let test = Self::all().iter().find(|test| test.name == name);
        let test = test.unwrap_or_else(|| panic!("{DIRECTORY} has no TEST({name})"));
        Self {
            service,
            ..test.clone()
        }
    }

    /// The program of its file, which runs the test that its argument names.
    pub fn program(&self) -> CProgram {
        let program = match self.service {
            Some(service) => for_service(service, &self.file),
            None => {
                let program = CProgram::new(&self.file).flag("-Wl,--no-as-needed");
                SERVICES
                    .into_iter()
                    .fold(program.link("cfg"), CProgram::link)
            }
        };
        // Some files replace functions of the C library for the client library.
        program
            .flag("-rdynamic")
            .source(&format!("{DIRECTORY}/{}.c", self.file))
            .source(&format!("{DIRECTORY}/programs/main.c"))
    }

    /// Runs it on node 1.
    pub fn run(&self, cluster: &Cluster) {
        self.run_under(cluster, &[]);
    }

    /// Runs it on node 1 as the arguments of another command, such as `unshare`.
    pub fn run_under(&self, cluster: &Cluster, wrapper: &[&str]) {
        let program = self.program().build();
        if let Some(declared) = declared_output(&program, &self.name, Library::Original) {
            let command = self.command(cluster.node(1), wrapper);
            assert_output(cluster, Library::Original, command, &declared);
        }
        self.run_ours_under(cluster, wrapper);
    }

    /// [`Self::run_under`] without the output that the test declares for the original.
    pub fn run_ours_under(&self, cluster: &Cluster, wrapper: &[&str]) {
        let command = |node: &Node| self.command(node, wrapper);
        match declared_output(&self.program().build(), &self.name, Library::Ours) {
            Some(declared) => {
                assert_output(cluster, Library::Ours, command(cluster.node(1)), &declared)
            }
            None if self.service == Some(NCSSDK) => assert_own_checks_hold(cluster, command),
            None => assert_checks_hold(cluster, command),
        }
    }

    fn command(&self, node: &Node, wrapper: &[&str]) -> NodeCommand {
        let program = self.program().build();
        let words = [wrapper, &[program.to_str().expect("text"), &self.name]].concat();
        node.command(words[0]).with_args(&words[1..])
    }
}

/// A program without sources that uses the service's header of `services/` and its library.
pub fn for_service(service: &str, name: &str) -> CProgram {
    let program = CProgram::new(&format!("{service}-{name}"))
        .flag(&format!("-DSERVICE=\"services/{service}.h\""));
    match service {
        NCSSDK => program.ours().link(service),
        _ if MESSAGE_SIZES.contains(&service) => program.link("cpg"),
        _ => program.link(service),
    }
}

/// Runs a `TEST`, which must print and end as it declares for this library.
pub fn assert_output(
    cluster: &Cluster,
    library: Library,
    mut command: NodeCommand,
    declared: &str,
) {
    let (end, text) = match (
        declared.strip_suffix("(crashes)"),
        declared.strip_suffix("(hangs)"),
    ) {
        (Some(text), _) => (Ended::Crashed, text),
        (_, Some(text)) => (Ended::Hung, text),
        _ => (Ended::Normally, declared),
    };
    if end == Ended::Hung {
        command.env("TIME_LIMIT", "3");
    }
    if library == Library::Original {
        // Its races need time to show; such tests end with the first fault.
        command.env("QUORATE_LONG", "1");
    }
    let outcome = cluster.outcome(library, command);
    let has_text = match end {
        Ended::Normally => outcome.printed == text,
        _ => outcome.printed.starts_with(text),
    };
    assert!(
        outcome.ended == end && has_text,
        "{library:?}: expected\n{declared}\nbut it {outcome}"
    );
    for line in outcome.errors.lines() {
        println!("    {library:?}: {line}");
    }
}

/// Runs a program that prints checks, with our library. The outcome with the original decides nothing and often takes until
/// the time limit, so it is only shown after a failure, and in the long form.
pub fn assert_checks_hold(cluster: &Cluster, command: impl Fn(&Node) -> NodeCommand) {
    let ours = cluster.outcome(Library::Ours, command(cluster.node(1)));
    if ours.is_good() && !is_long() {
        return;
    }
    let mut command = command(cluster.node(1));
    // Seconds: it blocks in some tests.
    command.env("TIME_LIMIT", "15");
    let original = cluster.outcome(Library::Original, command);
    // The original can leave while its quorum device is being registered. Corosync then writes to freed memory, and
    // would crash during the next test.
    if cluster.node(1).is_running() {
        cluster.node(1).kill();
    }
    cluster.recover();
    assert!(
        ours.is_good(),
        "with the original: {original}\nwith our library: {ours}"
    );
    if !original.is_good() {
        println!("    with the original: {original}");
    }
}

/// [`assert_checks_hold`] for a library without an original.
pub fn assert_own_checks_hold(cluster: &Cluster, command: impl Fn(&Node) -> NodeCommand) {
    let outcome = cluster.outcome(Library::Ours, command(cluster.node(1)));
    assert!(outcome.is_good(), "{outcome}");
}
