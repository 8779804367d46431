//! Host programs in C++, Go, Java, Python and Rust, whose runtimes have their own ways to exit, handle
//! signals, end threads and unwind. Each prints its checks like a C program with `test.h`.

use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_testkit::host_test::assert_checks_hold;
use quorate_testkit::{CProgram, NodeCommand, Requirements, Suite, source_root};

const PYTHON: &str = "/usr/bin/python3";

type Build = fn(&Path) -> Vec<PathBuf>;

/// The test's name, the programs it needs, and how its command is made in a directory.
const RUNTIMES: [(&str, &[&str], Build); 6] = [
    ("runtime_cxx", &["c++"], cxx),
    ("runtime_cxx_messages", &["c++"], cxx_messages),
    ("runtime_go", &["go"], go),
    ("runtime_java", &["javac"], java),
    ("runtime_python", &[PYTHON], python),
    ("runtime_rust", &["rustc"], rust),
];

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = Requirements::of("cluster dropin");
    for (name, programs, build) in RUNTIMES {
        let needs = needs.clone().programs(programs);
        suite.test_on(name, &needs, move |cluster| {
            let directory = quorate_testkit::compile::output_directory().join(name);
            std::fs::create_dir_all(&directory).expect("a directory can be made beside the tests");
            let words = build(&directory);
            assert_checks_hold(cluster, |node| -> NodeCommand {
                node.command(&words[0]).with_args(&words[1..])
            });
        });
    }
}

fn source(name: &str) -> PathBuf {
    source_root()
        .join("tests/dropin/host_programs/runtimes")
        .join(name)
}

fn compile(command: &mut Command) {
    let output = command.output().unwrap_or_else(|why| panic!("{why}"));
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {errors}");
}

fn cxx(_: &Path) -> Vec<PathBuf> {
    let program = CProgram::new("host-cxx").compiler("c++");
    let program = program.source("tests/dropin/host_programs/runtimes/host.cpp");
    // Usual in C: `{0}`.
    let program = program.flag("-Wno-missing-field-initializers");
    vec![program.link("votequorum").build()]
}

fn cxx_messages(_: &Path) -> Vec<PathBuf> {
    let program = CProgram::new("messages-cxx").compiler("c++");
    let program = program.source("tests/dropin/host_programs/runtimes/messages.cpp");
    vec![program.link("cpg").build()]
}

fn go(directory: &Path) -> Vec<PathBuf> {
    let program = directory.join("host");
    let include = source_root().join("tests/support/include");
    compile(
        Command::new("go")
            .args(["build", "-o"])
            .arg(&program)
            .arg(source("host.go"))
            .env(
                "CGO_CFLAGS",
                format!("-I{} -I{}", include.display(), source("..").display()),
            )
            .env("GOCACHE", directory.join("cache"))
            .env("GO111MODULE", "off"),
    );
    vec![program]
}

fn java(directory: &Path) -> Vec<PathBuf> {
    let javac = Path::new("/usr/bin/javac")
        .canonicalize()
        .expect("checked before");
    let home = javac.ancestors().nth(2).expect("bin/javac").join("include");
    compile(
        Command::new("javac")
            .arg("-d")
            .arg(directory)
            .arg(source("Host.java")),
    );
    let library = CProgram::new("libhost_jni.so")
        .source("tests/dropin/host_programs/runtimes/host_jni.c")
        .include(&home)
        .include(&home.join("linux"))
        .shared()
        .link("votequorum")
        .build();
    // With the original it dies of a stack overflow and would leave a report.
    let words = ["java", "-XX:ErrorFile=/dev/null", "-cp"].map(PathBuf::from);
    [&words[..], &[directory.into(), "Host".into(), library]].concat()
}

fn python(_: &Path) -> Vec<PathBuf> {
    vec![PYTHON.into(), source("host.py")]
}

fn rust(directory: &Path) -> Vec<PathBuf> {
    let program = directory.join("host");
    compile(
        Command::new("rustc")
            .args(["--edition", "2024", "-o"])
            .arg(&program)
            .arg(source("host.rs")),
    );
    vec![program]
}
