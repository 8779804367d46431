//! Compiles a C program, runs it on a simulated node, and checks its output.

use std::collections::BTreeSet;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::{env, fs};

use quorate_testkit::command::{executable, finish, printed, spawn};
use quorate_testkit::compare::assert_same;
use quorate_testkit::{CProgram, Library, Scratch, source_root};

use super::bindings::{Function, called_by};

const LIBRARIES: [&str; 8] = [
    "votequorum",
    "quorum",
    "cmap",
    "cfg",
    "cpg",
    "corosync_common",
    "ncssdk",
    "quorate",
];

/// A C program, and how it runs.
#[derive(Clone, Copy)]
pub(super) struct Program<'a> {
    /// The source file, relative to `tests/`.
    pub(super) source: &'a str,
    pub(super) start: Start,
    /// The sonames of the original libraries with which the program must pass as well.
    pub(super) originals: &'static [&'static str],
}

/// How a program is started. Scenarios are files in `clusters/`.
#[derive(Clone, Copy)]
pub(super) enum Start {
    /// By `orders.sh`, on node 1 of this scenario and in virtual time.
    OnNode(&'static str),
    /// Like `OnNode`, in real time. A program that repeats a call without a pause would hold up virtual time.
    InRealTime(&'static str),
    /// Like `OnNode`, by another script.
    ByScript {
        scenario: &'static str,
        script: &'static str,
    },
    /// Directly: the program starts a cluster with libquorate, or needs no cluster.
    Directly,
}

/// What a program must print. It must also exit with 0.
#[derive(Clone, Copy)]
pub(super) enum Expected {
    /// At least one line, and only lines that start with `ok`.
    Checks,
    /// The output that the `TEST` declares.
    Declared,
    /// The case's file in `expected/`. `QUORATE_RECORD=1` writes the file with the original libraries, never with ours.
    Recorded,
    /// This file, relative to `tests/`.
    File(&'static str),
    Text(&'static str),
    /// This last line, of a program that checks its own results.
    LastLine(&'static str),
}

/// One run of a program.
pub(super) struct Case {
    pub(super) name: String,
    source: String,
    start: Start,
    originals: &'static [&'static str],
    arguments: String,
    variables: Vec<String>,
    expected: Expected,
    called: OnceLock<BTreeSet<Function>>,
}

impl Program<'_> {
    /// Spaces separate the arguments.
    pub(super) fn case(self, name: &str, arguments: &str, expected: Expected) -> Case {
        Case {
            name: name.into(),
            source: format!("tests/{}", self.source),
            start: self.start,
            originals: self.originals,
            arguments: arguments.into(),
            variables: Vec::new(),
            expected,
            called: OnceLock::new(),
        }
    }
}

impl Case {
    /// Sets an environment variable for the program alone.
    pub(super) fn with_variable(mut self, name: &str, value: &str) -> Self {
        self.variables.push(format!("{name}={value}"));
        self
    }

    /// Checks the program with our libraries, once in each test process. Returns the calls that our libraries served.
    pub(super) fn check_ours(&self) -> &BTreeSet<Function> {
        self.called.get_or_init(|| {
            let (output, mut called) = self.run(&[]);
            self.check_output("our libraries", &output);
            let ours = our_libraries();
            called.retain(|function| function.library.starts_with(&ours));
            assert!(
                !called.is_empty(),
                "{} did not call our libraries",
                self.name
            );
            called
        })
    }

    /// The files of the original libraries with which the program must pass as well, or why one is missing.
    pub(super) fn find_originals(&self) -> Result<Vec<PathBuf>, String> {
        let find = |soname: &&str| {
            let file = Library::Original.find()?.join(soname);
            if file.exists() {
                Ok(file)
            } else {
                Err(format!("{soname} of corosync is not installed"))
            }
        };
        self.originals.iter().map(find).collect()
    }

    /// Checks the recording against the original libraries, if they are installed: this suite must also
    /// run without corosync. With `QUORATE_RECORD=1`, it renews the recording first.
    pub(super) fn check_originals(&self) {
        let files = self.find_originals().unwrap_or_default();
        if files.is_empty() {
            return;
        }
        let (output, called) = self.run(&files);
        let original = files[0].canonicalize().expect("the library exists");
        let was_used = called.iter().any(|function| function.library == original);
        assert!(
            was_used,
            "{} did not call {}",
            self.name,
            original.display()
        );
        let is_recording = env::var("QUORATE_RECORD").is_ok_and(|value| value == "1");
        if is_recording && matches!(self.expected, Expected::Recorded) {
            fs::write(self.recording(), &output).expect("the source tree is writable");
        }
        self.check_output("the original libraries", &output);
    }

    fn recording(&self) -> PathBuf {
        data(&format!("expected/{}.txt", self.name.replace('/', "-")))
    }

    /// Binds lazily, because the test learns the called functions from the dynamic linker's bindings.
    fn build(&self) -> PathBuf {
        let program = CProgram::new(&self.source.trim_end_matches(".c").replace('/', "-"))
            .source(&self.source)
            .with_test_main()
            .source("tests/basic/functions/no_mounts.c")
            .include(&crate::exported().join("include"))
            .flag(&format!("-L{}", our_libraries().display()))
            .flag("-fplt")
            .flag("-Wl,-z,lazy,--as-needed,--wrap=mount");
        LIBRARIES.into_iter().fold(program, CProgram::link).build()
    }

    /// Returns the program's output and calls. The given libraries take the place of ours.
    fn run(&self, originals: &[PathBuf]) -> (String, BTreeSet<Function>) {
        let program = self.build();
        let scratch = Scratch::new("functions");
        let directory = scratch.path();
        for file in originals {
            let soname = file.file_name().expect("a file has a name");
            symlink(file, directory.join(soname)).expect("the directory is writable");
        }
        let logs = directory.join("loader");
        fs::create_dir(&logs).expect("the directory is writable");
        // `env` sets the loader's variables, so that they do not affect the simulator.
        let mut command = match self.start {
            Start::OnNode(scenario) => env_on_node(scenario, "idle", "orders.sh"),
            Start::InRealTime(scenario) => env_on_node(scenario, "real", "orders.sh"),
            Start::ByScript { scenario, script } => env_on_node(scenario, "idle", script),
            Start::Directly => Command::new("env"),
        };
        command
            .current_dir(directory)
            .env("TEST_DIRECTORY", directory)
            .env("QUORATE_COMMAND", executable())
            .env_remove("LD_BIND_NOW")
            .arg(format!(
                "LD_LIBRARY_PATH={}:{}",
                directory.display(),
                our_libraries().display()
            ))
            .arg("LD_DEBUG=bindings")
            .arg(format!("LD_DEBUG_OUTPUT={}/process", logs.display()))
            .args(&self.variables)
            .arg(&program)
            .args(self.arguments.split_whitespace());
        let output = printed(&finish(spawn(&mut command)));
        (output, called_by(&program, &logs))
    }

    fn check_output(&self, libraries: &str, output: &str) {
        let what = format!("{} with {libraries}", self.name);
        match self.expected {
            Expected::Checks => {
                let all_hold = output.lines().all(|line| line.starts_with("ok "));
                assert!(all_hold && !output.is_empty(), "{what}:\n{output}");
            }
            Expected::Declared => assert_same(&what, &self.declared_output(), output),
            Expected::Recorded => assert_same(&what, &read(&self.recording()), output),
            Expected::File(file) => assert_same(&what, &read(Path::new(file)), output),
            Expected::Text(text) => assert_same(&what, text, output),
            Expected::LastLine(line) => assert_eq!(output.lines().last(), Some(line), "{what}"),
        }
    }

    fn declared_output(&self) -> String {
        let mut command = Command::new(self.build());
        command
            .args([&self.arguments, "ours"])
            .env("LD_LIBRARY_PATH", our_libraries());
        let declared = printed(&finish(spawn(&mut command)));
        assert!(
            !declared.is_empty(),
            "{} declares no output; add .ours",
            self.name
        );
        declared
    }
}

/// A `quorate run` in which the script starts `env`.
fn env_on_node(scenario: &str, pace: &str, script: &str) -> Command {
    let mut command = Command::new(executable());
    command
        .args(["run", "--quiet", "--pace", pace, "--scenario"])
        .arg(data(&format!("clusters/{scenario}.toml")))
        .args(["--", "bash"])
        .arg(data(script))
        .arg("env");
    command
}

fn our_libraries() -> PathBuf {
    let directory = crate::exported().join("lib");
    directory
        .canonicalize()
        .expect("the libraries are exported")
}

/// The path of a file beside this module.
pub(super) fn data(name: &str) -> PathBuf {
    source_root().join("tests/basic/functions").join(name)
}

/// Reads a file. A relative path starts in `tests/`.
pub(super) fn read(file: &Path) -> String {
    let file = source_root().join("tests").join(file);
    fs::read_to_string(&file).unwrap_or_else(|why| panic!("{}: {why}", file.display()))
}
