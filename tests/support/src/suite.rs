//! Test suites on `libtest-mimic`, for tests that may be skipped: they need real daemons, a
//! compiler or other programs.
//!
//! A test is declared where it stands, with the words of [`Requirements::of`]:
//!
//! ```text
//! #[quorate_testkit::test("cc corosync/cpg.h")]
//! fn subject_condition_result() { … }
//! ```
//!
//! A test with a parameter `&Cluster` gets one real node, which other tests of its directory may
//! have used. A function with `#[quorate_testkit::test_table]` gets the [`Suite`], and adds tests
//! whose names it computes.
//!
//! The name of a test starts with the file that adds it, relative to the suite's `main.rs`:
//! `programs/pacemaker/one_node_behaves_the_same` is in `programs/pacemaker.rs`.

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::fs;
use std::panic::Location;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::thread;

use libtest_mimic::{Arguments, Completion, Failed, Trial};
use nix::sys::signal::Signal;
use parking_lot::Mutex;

use crate::cluster::{Cluster, SharedClusters};
use crate::random::is_long;
use crate::requirements::Requirements;
use crate::source_root;

/// The result of a test that did not panic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The test passed.
    Passed,
    /// The test can't run on this machine, with the reason.
    Skipped(String),
    /// The same because of a missing toolchain, which no package installs.
    NoToolchain(String),
    /// The same in a suite of `cargo test`, which must pass without any package. Such a skip never fails.
    NotInstalled(String),
}

impl From<()> for Outcome {
    fn from((): ()) -> Self {
        Self::Passed
    }
}

/// Set to `1`: a skipped test fails, unless it lacks a toolchain.
pub const REQUIRE_ALL: &str = "QUORATE_REQUIRE_ALL";
/// Set to `1`: a test skipped for lack of a toolchain fails.
pub const REQUIRE_TOOLCHAINS: &str = "QUORATE_REQUIRE_TOOLCHAINS";

/// Tests that run at once for each processor, unless `--test-threads` is given: most wait for daemons.
const PER_PROCESSOR: usize = 3;

/// Set in the process of a single test.
const IS_ALONE: &str = "QUORATE_TEST_IS_ALONE";

/// The names of the tests that were skipped, by the reason.
static SKIPPED: Mutex<BTreeMap<String, Vec<String>>> = Mutex::new(BTreeMap::new());

/// The tests of a suite. They run in parallel.
#[derive(Debug)]
pub struct Suite {
    arguments: Arguments,
    /// The directory of the suite's `main.rs`.
    directory: &'static Path,
    tests: Vec<Trial>,
    /// Whether each test has a process of its own.
    separate: bool,
    /// The clusters of [`Self::test_on`], by the directory of their tests.
    clusters: BTreeMap<&'static Path, SharedClusters>,
}

impl Suite {
    /// An empty suite. It understands the arguments of Rust's own test programs.
    #[must_use]
    #[track_caller]
    pub fn from_arguments() -> Self {
        let mut arguments = Arguments::from_args();
        let processors = thread::available_parallelism().map_or(1, usize::from);
        arguments
            .test_threads
            .get_or_insert(PER_PROCESSOR * processors);
        Self {
            arguments,
            directory: caller().parent().expect("a file has a directory"),
            tests: Vec::new(),
            separate: false,
            clusters: BTreeMap::new(),
        }
    }

    /// The suite of all tests that this program declares.
    #[must_use]
    #[track_caller]
    pub fn declared() -> Self {
        Self::from_arguments().with_declared_tests()
    }

    #[track_caller]
    fn with_declared_tests(mut self) -> Self {
        let mut declarations = Vec::from_iter(inventory::iter::<Declaration>);
        declarations.sort_by_key(|it| (it.file, it.line));
        let main = source_root().join(caller());
        let mut files = vec![main.clone()];
        if main.ends_with("main.rs") {
            files = sources(&source_root().join(self.directory));
        }
        let compiled = declarations.iter().map(|it| source_root().join(it.file));
        let compiled = BTreeSet::from_iter(compiled);
        for file in files {
            let text = fs::read_to_string(&file).expect("a source file is text");
            if let Some(remedy) = overlooked_test(&text, compiled.contains(&file)) {
                panic!("{}: a test would never run; {remedy}", file.display());
            }
        }
        for declaration in declarations {
            (declaration.add)(&mut self);
        }
        self
    }

    /// As [`Self::declared`], but each test runs in its own process, because it counts what the
    /// whole process holds: descriptors, threads, memory.
    #[must_use]
    #[track_caller]
    pub fn with_processes() -> Self {
        Self {
            separate: env::var_os(IS_ALONE).is_none(),
            ..Self::from_arguments()
        }
        .with_declared_tests()
    }

    /// Adds a test.
    #[track_caller]
    pub fn test<O: Into<Outcome>>(
        &mut self,
        name: &str,
        body: impl FnOnce() -> O + Send + 'static,
    ) {
        self.test_with(name, &Requirements::none(), body);
    }

    /// Adds a test that is skipped if this machine lacks something it needs.
    #[track_caller]
    pub fn test_with<O: Into<Outcome>>(
        &mut self,
        name: &str,
        needs: &Requirements,
        body: impl FnOnce() -> O + Send + 'static,
    ) {
        if needs.is_long && !is_long() {
            return;
        }
        let file = caller().strip_prefix(self.directory);
        let name = full_name(file.expect("the test is in the suite's directory"), name);
        let is_new = self.tests.iter().all(|test| test.name() != name);
        assert!(is_new, "two tests have the name {name}");
        let (needs, separate) = (needs.clone(), self.separate.then(|| name.clone()));
        self.tests
            .push(Trial::ignorable_test(name.clone(), move || {
                let outcome = match needs.check() {
                    Err(missing) => Outcome::Skipped(missing),
                    Ok(()) => match &separate {
                        Some(name) => run_alone(name)?.into(),
                        None => body().into(),
                    },
                };
                // cargo-nextest reads only the exit status, so it would count a skipped test as passed.
                let required = |variable| is_set(variable) || is_set("NEXTEST");
                let completion =
                    completion(outcome, required(REQUIRE_ALL), required(REQUIRE_TOOLCHAINS))?;
                if let Completion::Ignored {
                    reason: Some(reason),
                } = &completion
                {
                    SKIPPED.lock().entry(reason.clone()).or_default().push(name);
                }
                Ok(completion)
            }));
    }

    /// Adds a test that runs on one real node, which other tests of its directory may have used.
    #[track_caller]
    pub fn test_on<O: Into<Outcome>>(
        &mut self,
        name: &str,
        needs: &Requirements,
        body: impl FnOnce(&Cluster) -> O + Send + 'static,
    ) {
        let directory = caller().parent().expect("a file has a directory");
        let new = || SharedClusters::new(Cluster::on_any_transport());
        let cluster = self.clusters.entry(directory).or_insert_with(new).clone();
        self.test_with(name, needs, move || cluster.with(body));
    }

    /// Runs the tests that the arguments select, and names those that were skipped.
    pub fn run(self) -> ExitCode {
        // A cluster then ends with the last test that uses it.
        drop(self.clusters);
        // The programs of the tests would inherit what `nohup` or a shell's `&` has ignored.
        for signal in [Signal::SIGHUP, Signal::SIGINT, Signal::SIGQUIT] {
            quorate_machines::signals::restore_default(signal);
        }
        let conclusion = libtest_mimic::run(&self.arguments, self.tests);
        for (reason, names) in &mut *SKIPPED.lock() {
            names.sort();
            println!("skipped ({reason}): {}", names.join(", "));
        }
        conclusion.exit_code()
    }
}

/// What an attribute of a test expands to.
#[derive(Debug)]
#[doc(hidden)]
pub struct Declaration {
    pub file: &'static str,
    pub line: u32,
    pub add: fn(&mut Suite),
}

inventory::collect!(Declaration);

#[doc(hidden)]
pub use inventory::submit;

#[doc(hidden)]
#[macro_export]
macro_rules! declare {
    ($method:ident, $test:ident, [$($needs:expr),* $(,)?]) => {
        $crate::declare!(|suite| {
            let needs = $crate::Requirements::none()$(.and($needs))*;
            suite.$method(stringify!($test), &needs, $test);
        });
    };
    ($add:expr) => {
        $crate::suite::submit! {
            $crate::suite::Declaration { file: file!(), line: line!(), add: $add }
        }
    };
}

/// Lists the Rust files below a directory, except those of other suites and crates.
fn sources(directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        let path = entry.path();
        if path.extension().is_some_and(|it| it == "rs") {
            files.push(path);
        } else if !path.join("main.rs").exists() && !path.join("Cargo.toml").exists() {
            files.extend(sources(&path));
        }
    }
    files
}

/// Says what to do if this source of a suite contains a test that the suite does not run.
fn overlooked_test(source: &str, is_compiled: bool) -> Option<&'static str> {
    let has = |attribute| source.lines().any(|it| it.trim().starts_with(attribute));
    if has("#[test]") {
        Some("write #[quorate_testkit::test] in place of #[test]")
    } else if has("#[quorate_testkit::test") && !is_compiled {
        Some("add the file as a module to the mod.rs or main.rs of its directory")
    } else {
        None
    }
}

#[track_caller]
fn caller() -> &'static Path {
    Path::new(Location::caller().file())
}

/// The name of a test that this file of a suite adds.
#[track_caller]
fn full_name(file: &Path, name: &str) -> String {
    let module = file.with_extension("");
    let parts = module.iter().filter_map(|part| part.to_str());
    let mut parts: Vec<_> = parts
        .filter(|part| !["main", "mod"].contains(part))
        .collect();
    let is_repeated = |(prefix, _)| parts.contains(&prefix);
    assert!(
        !name.split_once('/').is_some_and(is_repeated),
        "{name}: the suite adds the prefix, write the name without it"
    );
    parts.push(name);
    parts.join("/")
}

/// Runs a test of this program in a new process.
fn run_alone(name: &str) -> Result<(), Failed> {
    let output = Command::new(env::current_exe()?)
        .args([name, "--exact", "--test-threads", "1"])
        .env(IS_ALONE, "1")
        .output()?;
    let text = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&text);
    if output.status.success() && text.contains(" 1 passed;") {
        Ok(())
    } else {
        // Without its summary, which would look like that of the whole suite.
        Err(text
            .split("test result: ")
            .next()
            .unwrap_or_default()
            .into())
    }
}

fn is_set(variable: &str) -> bool {
    env::var(variable).is_ok_and(|value| value == "1")
}

fn completion(
    outcome: Outcome,
    require_all: bool,
    require_toolchains: bool,
) -> Result<Completion, Failed> {
    let (reason, required, variable) = match outcome {
        Outcome::Passed => return Ok(Completion::Completed),
        Outcome::NotInstalled(reason) => return Ok(Completion::ignored_with(reason)),
        Outcome::Skipped(reason) => (reason, require_all, REQUIRE_ALL),
        Outcome::NoToolchain(reason) => (reason, require_toolchains, REQUIRE_TOOLCHAINS),
    };
    if required {
        Err(format!("skipped with {variable} or under cargo-nextest: {reason}").into())
    } else {
        Ok(Completion::ignored_with(reason))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_starts_with_file() {
        let name = |file| full_name(Path::new(file), "one");
        assert_eq!(name("programs/dlm.rs"), "programs/dlm/one");
        assert_eq!(name("original/mod.rs"), "original/one");
        assert_eq!(name("main.rs"), "one");
    }

    #[test]
    fn test_that_would_never_run_is_refused() {
        let declared = "#[quorate_testkit::test]\nfn one() {}";
        assert_eq!(overlooked_test(declared, true), None);
        assert_eq!(overlooked_test("fn helper() {}", false), None);
        assert!(overlooked_test(declared, false).is_some());
        assert!(overlooked_test("#[test]\nfn one() {}", true).is_some());
    }

    #[test]
    fn skipped_test_fails_if_all_tests_are_required() {
        let skipped = || Outcome::Skipped("no such program".into());
        let Ok(Completion::Ignored { reason }) = completion(skipped(), false, true) else {
            panic!("a skip is allowed");
        };
        assert_eq!(reason.as_deref(), Some("no such program"));
        let Err(failed) = completion(skipped(), true, false) else {
            panic!("a skip is not allowed");
        };
        assert!(failed.message().unwrap().contains("no such program"));
    }

    #[test]
    fn missing_toolchain_fails_only_if_toolchains_are_required() {
        let skipped = || Outcome::NoToolchain("no nightly".into());
        assert!(completion(skipped(), true, false).is_ok());
        assert!(completion(skipped(), false, true).is_err());
    }
}
