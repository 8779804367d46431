//! Compiles test programs outside the workspace.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, OnceLock};
use std::{env, fs};

use parking_lot::Mutex;

use crate::command::printed;
use crate::{Library, Load, source_root};

/// A C program to compile with `cc -std=c11 -Wall -Wextra -Werror`.
#[derive(Clone, Debug, Hash)]
#[must_use]
pub struct CProgram {
    name: String,
    compiler: Option<String>,
    sources: Vec<PathBuf>,
    includes: Vec<PathBuf>,
    flags: Vec<String>,
    libraries: Vec<String>,
}

impl CProgram {
    /// A program of this name.
    pub fn new(name: &str) -> Self {
        Self {
            name: name.into(),
            compiler: None,
            sources: Vec::new(),
            includes: Vec::new(),
            flags: Vec::new(),
            libraries: Vec::new(),
        }
    }

    /// Sets the compiler, by default `$CC` or `cc`; `c++` compiles C++17.
    pub fn compiler(mut self, compiler: &str) -> Self {
        self.compiler = Some(compiler.into());
        self
    }

    /// Adds a source file, relative to the root of the source tree.
    pub fn source(mut self, path: &str) -> Self {
        self.sources.push(source_root().join(path));
        self
    }

    /// Adds a function `main` that runs a `TEST`, unless the sources have their own.
    pub fn with_test_main(self) -> Self {
        self.source("tests/support/c/test_main.c")
    }

    /// Adds an include directory.
    pub fn include(mut self, path: &Path) -> Self {
        self.includes.push(path.to_path_buf());
        self
    }

    /// Adds a compiler flag.
    pub fn flag(mut self, flag: &str) -> Self {
        self.flags.push(flag.into());
        self
    }

    /// Builds a shared object.
    pub fn shared(self) -> Self {
        self.flag("-shared").flag("-fPIC")
    }

    /// Uses the headers of the source tree and the libraries that `make` has built.
    pub fn ours(self) -> Self {
        let libraries = Library::Ours.find().unwrap_or_else(|why| panic!("{why}"));
        self.include(&source_root().join("include"))
            .flag(&format!("-L{}", libraries.display()))
    }

    /// Links a library: `votequorum` for `-lvotequorum`.
    pub fn link(mut self, library: &str) -> Self {
        self.libraries.push(library.into());
        self
    }

    /// Compiles the program, unless a test of this process has, and returns its path.
    ///
    /// # Panics
    ///
    /// If it does not compile.
    #[must_use]
    pub fn build(self) -> PathBuf {
        static BUILT: Mutex<BTreeMap<u64, Arc<OnceLock<PathBuf>>>> = Mutex::new(BTreeMap::new());
        let mut recipe = DefaultHasher::new();
        self.hash(&mut recipe);
        let recipe = recipe.finish();
        let built = Arc::clone(BUILT.lock().entry(recipe).or_default());
        built.get_or_init(|| self.compile(recipe)).clone()
    }

    fn compile(self, recipe: u64) -> PathBuf {
        let directory = output_directory().join(format!("{recipe:016x}"));
        fs::create_dir_all(&directory).expect("a directory can be made beside the tests");
        let path = directory.join(&self.name);
        // Another process may build it as well.
        let unfinished = directory.join(format!("{}.{}", self.name, std::process::id()));
        let default = || env::var("CC").unwrap_or_else(|_| "cc".into());
        let compiler = self.compiler.unwrap_or_else(default);
        let standard = match compiler.as_str() {
            "c++" => "-std=c++17",
            _ => "-std=c11",
        };
        let mut command = Command::new(&compiler);
        // The original header calls clock_gettime() inline, which strict C does not declare.
        command
            .arg("-D_GNU_SOURCE")
            .args([standard, "-Wall", "-Wextra", "-Werror", "-g", "-O1"])
            .arg("-I")
            .arg(source_root().join("tests/support/include"));
        for include in &self.includes {
            command.arg("-I").arg(include);
        }
        command
            .args(&self.flags)
            .args(&self.sources)
            .arg("-o")
            .arg(&unfinished);
        command.args(self.libraries.iter().map(|library| format!("-l{library}")));
        command.args(["-ldl", "-lpthread"]);
        let output = command
            .output()
            .unwrap_or_else(|why| panic!("{compiler}: {why}"));
        assert!(
            output.status.success(),
            "{} does not compile:\n{}",
            self.name,
            String::from_utf8_lossy(&output.stderr)
        );
        fs::rename(&unfinished, &path).expect("a file can be renamed in its directory");
        path
    }
}

/// The C files in a directory of the source tree, in order: the name without `.c`, and the text.
pub fn c_files(directory: &str) -> BTreeMap<String, String> {
    let entries = fs::read_dir(source_root().join(directory)).expect("a directory");
    let file = |entry: fs::DirEntry| {
        let name = entry.file_name().to_str()?.strip_suffix(".c")?.to_owned();
        Some((
            name,
            fs::read_to_string(entry.path()).expect("a source file is text"),
        ))
    };
    entries.flatten().filter_map(file).collect()
}

/// The names in `TEST(name, ...)` of a C program that uses `tests/support/include/test.h`.
pub fn tests_in(source: &str) -> impl Iterator<Item = &str> {
    let lines = source.lines();
    lines.filter_map(|line| line.trim().strip_prefix("TEST(")?.split([',', ')']).next())
}

/// The output that a `TEST` of a built program declares for this library.
pub fn declared_output(program: &Path, test: &str, library: Library) -> Option<String> {
    let field = match library {
        Library::Original => "original",
        Library::Ours => "ours",
    };
    let mut command = Command::new(program);
    Library::Ours.apply(command.args([test, field]), Load::Path);
    let text = printed(&command.output().expect("the program starts"));
    (!text.is_empty()).then_some(text)
}

/// The directory of the running test's profile, such as `target/debug`.
#[must_use]
pub fn profile_directory() -> PathBuf {
    let test = env::current_exe().expect("a running program has a path");
    let profile = test.ancestors().nth(5);
    profile
        .expect("tests lie in PROFILE/build/PACKAGE/HASH/out")
        .to_owned()
}

/// The shared library that cargo has built last for a package on which the running test depends.
#[must_use]
pub fn shared_library(package: &str, file: &str) -> PathBuf {
    let builds = fs::read_dir(profile_directory().join("build").join(package));
    let builds = builds.expect("cargo has built the package").flatten();
    let files = builds.map(|build| build.path().join("out").join(file));
    let dated = files.filter_map(|file| Some((file.metadata().ok()?.modified().ok()?, file)));
    dated.max().expect("cargo has built the library").1
}

/// Directory of compiled test programs, in cargo's target directory.
#[must_use]
pub fn output_directory() -> PathBuf {
    profile_directory().join("c-programs")
}

/// Updates `tests/dropin/votequorum/rust-corosync`, a program that uses the rust-corosync bindings of crates.io.
///
/// # Errors
///
/// As [`rust_program`].
///
/// # Panics
///
/// If it does not compile.
pub fn bindings_program() -> Result<PathBuf, String> {
    rust_program(
        "tests/dropin/votequorum/rust-corosync",
        "quorate-test-rust-corosync",
    )
}

/// Updates a program of the crate in this directory of the source tree, which is not part of the workspace.
///
/// # Errors
///
/// If `make test-programs` has not built it: the first build downloads crates and takes longer than most suites.
///
/// # Panics
///
/// If it does not compile.
pub fn rust_program(directory: &str, binary: &str) -> Result<PathBuf, String> {
    let manifest = source_root().join(directory).join("Cargo.toml");
    let output = output_directory();
    let target = output.ancestors().nth(2).expect("it is in target/PROFILE");
    let program = target.join("debug").join(binary);
    if !program.exists() {
        return Err(format!("{} is not built", program.display()));
    }
    let built = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
        .args(["build", "--locked", "--offline", "--manifest-path"])
        .arg(manifest)
        .env("CARGO_TARGET_DIR", target)
        .output()
        .expect("cargo runs");
    assert!(
        built.status.success(),
        "{}",
        String::from_utf8_lossy(&built.stderr)
    );
    Ok(program)
}

/// Brings a target of `make` up to date, once in a process. Cargo does not link the C libraries, so
/// a test would otherwise run on those of an earlier build.
///
/// Nothing is built if `QUORATE_LIB_DIR` names the libraries to test.
pub fn update(target: &'static str) {
    static UPDATED: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let mut updated = UPDATED.lock();
    if updated.contains(target) || env::var_os("QUORATE_LIB_DIR").is_some() {
        return;
    }
    // Several suites may run at once.
    let makefile = fs::File::open(source_root().join("Makefile")).expect("the tree has a Makefile");
    makefile.lock().expect("a file can be locked");
    make(target, &[]);
    updated.insert(target);
}

/// Runs `make` in the source tree.
///
/// # Panics
///
/// When it fails.
pub fn make(target: &str, variables: &[String]) {
    let mut command = Command::new("make");
    // Do not inherit the flags of an outer make.
    command.env_remove("MAKEFLAGS").env_remove("MAKELEVEL");
    command
        .arg("-C")
        .arg(source_root())
        // Packages take the command that is under test, because an optimized one builds for minutes.
        .args([target, "OPTIMIZE=0"])
        .args(variables);
    let output = command.output().expect("make runs");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
}
