//! The commands and files of "Test callbacks" work with an installation in a private prefix.

use std::fs;

use quorate_testkit::compile::make;
use quorate_testkit::{Requirements, Shell, Suite, source_root};

const GUIDE: &str = include_str!("../../../docs/callbacks.md");

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = Requirements::of("build make cc pkg-config");
    for (tool, script, passed) in [
        (
            "cmake",
            "cmake -B b; cmake --build b; ctest --test-dir b",
            "100% tests passed",
        ),
        ("meson", "meson setup b; meson test -C b", "subtests passed"),
        (
            "automake",
            "autoreconf --install; mkdir b; cd b; ../configure; make check",
            "PASS: test_monitor",
        ),
    ] {
        suite.test_with(&format!("{tool}_runs_tests"), &needs.clone().and(tool), move || {
            let shell = example();
            make("install", &[format!("PREFIX={}", shell.path("prefix").display())]);
            let variables = "export MAKEFLAGS= PKG_CONFIG_PATH=$PWD/prefix/lib/pkgconfig PATH=$PWD/prefix/bin:$PATH";
            let mut command = std::process::Command::new("sh");
            command.args(["-ec", &format!("{variables}; {script}")]).current_dir(shell.path(""));
            let output = crate::output_of(&mut command);
            assert!(output.contains(passed), "{output}");
        });
    }
}

/// A copy of `examples/callbacks`.
fn example() -> Shell {
    let shell = Shell::new("callbacks");
    for file in fs::read_dir(source_root().join("examples/callbacks"))
        .expect("the example exists")
        .flatten()
    {
        if file.path().is_file() {
            fs::copy(file.path(), shell.directory().join(file.file_name()))
                .expect("the directory is writable");
        }
    }
    shell
}

/// The language and the text of each block of code about the example in C.
fn blocks() -> impl Iterator<Item = (&'static str, &'static str)> {
    let (in_c, _) = GUIDE
        .split_once("## Tests in Python")
        .expect("the page has this heading");
    in_c.split("```")
        .skip(1)
        .step_by(2)
        .filter_map(|block| block.split_once('\n'))
}

fn text_in(language: &str) -> String {
    blocks()
        .filter(|block| block.0 == language)
        .map(|block| block.1)
        .collect()
}

#[quorate_testkit::test("build make cc pkg-config")]
fn excerpts_are_in_example() {
    let files = example().expect("cat *.*", 0, &[]);
    for (_, excerpt) in blocks().filter(|(language, _)| ["c", "toml"].contains(language)) {
        assert!(
            files.contains(excerpt),
            "the example does not contain:\n{excerpt}"
        );
    }
}

#[quorate_testkit::test("build make cc pkg-config")]
fn commands_print_what_guide_shows() {
    let shell = example();
    let run = || without_labels(&shell.expect(&text_in("sh"), 0, &[]));
    let first = run();
    assert!(first.contains(&text_in("text")), "{first}");
    for _ in 0..3 {
        assert_eq!(run(), first);
    }
}

/// A model chose these mistakes from `monitor.c` and the headers alone. The program's own output is
/// the judge: the test must fail unless the program has printed all that the guide shows.
#[quorate_testkit::test("build make cc pkg-config")]
fn mistakes_fail_with_their_cause() {
    let commands = Vec::from_iter(
        blocks()
            .filter(|block| block.0 == "sh")
            .map(|block| block.1),
    );
    let (export, compile) = commands[0]
        .split_once('\n')
        .expect("the first block exports");
    let shell = example();
    shell.expect(&format!("{export}; mv monitor.c correct.c"), 0, &[]);
    let mut failures = 0;
    let mistakes = fs::read_dir(source_root().join("tests/packaging/callbacks_guide/mistakes"));
    for mistake in mistakes.expect("the directory exists").flatten() {
        let edit = fs::read_to_string(mistake.path()).expect("the script is text");
        shell.write("mistake.sed", &edit);
        let script = format!(
            "sed -f mistake.sed correct.c > monitor.c\n{compile}{}",
            commands[1]
        );
        let output = shell.run(&script);
        assert_ne!(shell.read("monitor.c"), shell.read("correct.c"), "{edit}");
        let printed = without_labels(&String::from_utf8_lossy(&output.stdout));
        if output.status.success() {
            assert_eq!(
                sorted_lines(&printed),
                sorted_lines(&text_in("text")),
                "{edit}"
            );
            continue;
        }
        let message = edit
            .lines()
            .find_map(|line| line.strip_prefix("# Message: "));
        let errors = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(123), "{edit}\n{errors}");
        assert!(
            errors.contains(message.expect("the script names a message")),
            "{edit}\n{errors}"
        );
        failures += 1;
    }
    // A single dispatch for each edge of epoll only delays callbacks within their step.
    assert!(failures >= 19, "{failures}");
}

fn sorted_lines(text: &str) -> Vec<&str> {
    let mut lines = Vec::from_iter(text.lines());
    lines.sort_unstable();
    lines
}

/// Also leaves out the paths of the libraries, which are in a new directory for each run.
fn without_labels(output: &str) -> String {
    let lines = output.split_inclusive('\n');
    let lines = lines.map(|line| line.rsplit("monitor: ").next().unwrap_or(line));
    lines.filter(|line| !line.starts_with("loaded ")).collect()
}
