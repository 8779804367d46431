//! The files of `examples/ci`, and `action.yml`, pass with a correct daemon and fail with a broken one.
//!
//! Their commands run as they are written, except that releases are downloaded from a directory, that `cargo install` takes the
//! command from there too, and that no packages are installed.

use std::fs;
use std::path::Path;
use std::process::Command;

use quorate_testkit::command::executable;
use quorate_testkit::compile::make;
use quorate_testkit::{Scratch, source_root};
use yaml_rust2::{Yaml, YamlLoader};

const DOCUMENT: &str = include_str!("../../examples/ci/README.md");
const ACTION: &str = include_str!("../../action.yml");
const REPOSITORY: &str = "YOUR_ORGANIZATION/quorate";
const TAG: &str = concat!("v", env!("CARGO_PKG_VERSION"));
const INSTALL: &str = r#"cargo install --locked --root tools --git "$QUORATE_URL" quorate-cli"#;

/// Its only argument, `--foreground`, becomes the name of its state file.
const DAEMON: &str = include_str!("../../examples/quorumd/quorumd.c");

const NEEDS: &str = "build make cc curl corosync/votequorum.h";

#[quorate_testkit::test(NEEDS)]
fn action_program_may_set_variables() {
    assert_action_runs("FOO=1 ./d", "FOO=1 in .\n");
}

#[quorate_testkit::test(NEEDS)]
fn action_program_may_change_directory() {
    assert_action_runs("cd x && ./d", "FOO= in x\n");
}

#[quorate_testkit::test(NEEDS)]
fn action_without_program_checks_scenario() {
    for (quorate, expected) in [(false, 0), (true, 123)] {
        let (status, output, report) = run_action("", quorate, DAEMON);
        assert_eq!(status, Some(expected), "{output}");
        assert_eq!(report.contains("<failure"), expected != 0, "{report}");
    }
}

/// The job of `search.yml`, for 20 runs.
#[quorate_testkit::test(NEEDS)]
fn action_searches_and_keeps_finds() {
    let workflow = file("search.yml").replace("--duration 5h", "--runs 80");
    let workflow = workflow
        .replace("${{ github.run_id }}", "1")
        .replace("${{ matrix.job }}", "3");
    let step = action_step(1, &parse(&workflow)["jobs"]["cluster"]["steps"][3]["with"]);
    let script = format!(
        "make my_daemon; mkdir bin; ln -s '{}' bin/quorate; export RUNNER_TEMP=$PWD PATH=$PWD/bin:$PATH\n\
        trap 'ls finds/*/scenario.toml || :' EXIT\n{step}",
        executable()
    );
    let (status, output, _) = run_pipeline(&script, Path::new(""), DAEMON);
    assert_eq!(status, Some(0), "{output}");
    assert!(output.contains("none of 20 runs failed"), "{output}");

    let (status, output, report) = run_pipeline(&script, Path::new(""), &broken_daemon());
    assert_eq!(status, Some(123), "{output}");
    assert!(
        output.lines().any(|line| line.starts_with("finds/")),
        "{output}"
    );
    assert!(report.contains("<failure"), "{report}");
}

/// The program prints `line`, follows the scenario, and decides the result.
fn assert_action_runs(program: &str, line: &str) {
    let (status, output, report) = run_action(program, false, DAEMON);
    assert_eq!(status, Some(0), "{output}");
    assert!(output.contains(line), "{output}");
    assert_eq!(output.matches("service started").count(), 2, "{output}");
    assert!(report.contains(r#"failures="0""#), "{report}");

    let (status, output, report) = run_action(program, false, &broken_daemon());
    assert_ne!(status, Some(0), "{output}");
    assert!(report.contains("last words"), "{output}\n{report}");
}

/// Runs the action's last step with the command under test. The scenario expects `quorate` of an isolated node.
fn run_action(program: &str, quorate: bool, daemon: &str) -> (Option<i32>, String, String) {
    // `d` and `x/d` say how they were started, and become the daemon.
    const PREPARE: &str = r#"make my_daemon; mkdir x bin; export TOP=$PWD RUNNER_TEMP=$PWD
        printf '%s\n' '#!/bin/sh' 'echo "FOO=$FOO in $(realpath --relative-to="$TOP" .)"' \
            'exec "$TOP/my_daemon" state' | tee d > x/d
        chmod +x d x/d; PATH=$PWD/bin:$PATH
        printf 'totem {\nversion: 2\ncluster_name: c\n}\nquorum {\nprovider: corosync_votequorum\n}\n' > corosync.conf
        printf 'nodelist {\n%s\n}\n' >> corosync.conf \
            "$(printf 'node {\nnodeid: %s\nring0_addr: 192.0.2.%s\n}\n' 1 1 2 2 3 3)""#;
    // The scenario is passed as text, and names a file of the checkout.
    let scenario = format!(
        "[cluster]\nconfig = \"corosync.conf\"\nother_machine = true\n[[step]]\npartition = [[1], [2, 3]]\n\
        [[step]]\nexpect = {{ node = 1, quorate = {quorate} }}\n[[step]]\nheal = true"
    );
    let mut inputs = format!("scenario: {scenario:?}\n");
    if !program.is_empty() {
        inputs += &format!("program: {program:?}");
    }
    let step = action_step(1, &parse(&inputs));
    let script = format!("{PREPARE}\nln -s '{}' bin/quorate\n{step}", executable());
    run_pipeline(&script, Path::new(""), daemon)
}

/// Exits when it loses quorum.
fn broken_daemon() -> String {
    let crash = r#"if (running && !quorate) { fputs("last words\n", stderr); exit(3); }"#;
    DAEMON.replace("(void)nodes;", crash)
}

#[quorate_testkit::test(NEEDS)]
fn pipelines_fail_only_with_broken_daemon() {
    let server = Scratch::new("releases");
    let releases = server.path().join(REPOSITORY).join("releases");
    let latest = releases.join("latest/download");
    fs::create_dir_all(releases.join("download")).expect("the directory is writable");
    std::os::unix::fs::symlink(&latest, releases.join("download").join(TAG))
        .expect("the directory is writable");
    make("dist", &[format!("DIST={}", latest.display())]);
    assert_c_test_runs_after_action(server.path());
    let download = DOCUMENT.lines().find(|line| line.contains("curl "));
    let download = download.expect("the document shows the download");
    let pipelines = [github("cluster.yml"), gitlab(), jenkins()].map(|script| {
        assert!(script.contains(INSTALL), "{script}");
        script.replace(INSTALL, download)
    });
    for script in pipelines.into_iter().chain([github("cluster-action.yml")]) {
        let (status, output, report) = run_pipeline(&script, server.path(), DAEMON);
        assert_eq!(status, Some(0), "{script}\n{output}");
        assert_eq!(output.matches("service started").count(), 2, "{output}");
        assert!(report.contains(r#"failures="0""#), "{report}");

        let (status, output, report) = run_pipeline(&script, server.path(), &broken_daemon());
        assert_ne!(status, Some(0), "{script}\n{output}");
        assert!(report.contains("<failure"), "{output}\n{report}");
        assert!(report.contains("last words"), "{report}");
    }
}

fn assert_c_test_runs_after_action(server: &Path) {
    let test = include_str!("../../examples/minimal_test.c");
    let script = format!(
        "export RUNNER_TEMP=$PWD GITHUB_PATH=$PWD/path GITHUB_ENV=$PWD/env\n{}export $(cat env) PATH=$(cat path):$PATH
        cc my_daemon.c $(pkg-config --cflags --libs quorate libvotequorum) -o test; ./test",
        action_step(0, &Yaml::Null)
    );
    let (status, output, _) = run_pipeline(&script, server, test);
    assert_eq!(status, Some(0), "{output}");
}

/// Returns the exit status, the output and the JUnit report.
fn run_pipeline(script: &str, server: &Path, daemon: &str) -> (Option<i32>, String, String) {
    let repository = Scratch::new("repository");
    let repository = repository.path();
    fs::write(repository.join("my_daemon.c"), daemon).expect("it can be written");
    fs::write(repository.join("partition.toml"), file("partition.toml"))
        .expect("it can be written");
    let makefile = source_root().join("examples/quorumd/Makefile");
    fs::copy(makefile, repository.join("Makefile")).expect("it can be copied");
    let server = format!("file://{}", server.display());
    let script = script.replace("x86_64", "$(uname -m)");
    let output = Command::new("bash")
        .args(["-eo", "pipefail", "-c"])
        .arg(format!(
            "exec 2>&1; sudo() {{ :; }}; apt-get() {{ :; }}\n{script}"
        ))
        .env_clear()
        .env("QUORATE_URL", format!("{server}/{REPOSITORY}"))
        .env("GITHUB_SERVER_URL", server)
        .env("GITHUB_ACTION_PATH", source_root())
        .env("PATH", "/usr/bin:/bin")
        .current_dir(repository)
        .output()
        .expect("bash runs");
    let report = fs::read_to_string(repository.join("quorate.xml")).unwrap_or_default();
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    (output.status.code(), text, report)
}

fn file(name: &str) -> String {
    fs::read_to_string(source_root().join("examples/ci").join(name)).expect("the example has it")
}

fn parse(text: &str) -> Yaml {
    let documents = YamlLoader::load_from_str(text);
    documents.expect("it is YAML").remove(0)
}

fn text(value: &Yaml) -> &str {
    let text = value.as_str();
    text.unwrap_or_else(|| panic!("expected text, found {value:?}"))
}

fn github(name: &str) -> String {
    let workflow = parse(&file(name));
    let this_action = format!("{REPOSITORY}@{TAG}");
    let mut script = String::new();
    for step in workflow["jobs"]["cluster"]["steps"].clone() {
        match step["uses"].as_str() {
            None => script += &format!("{}\n", text(&step["run"])),
            Some(name) if name == this_action => script += &action(&step["with"]),
            Some(name) => assert!(name.starts_with("actions/"), "{name} is not {this_action}"),
        }
    }
    script
}

/// Each step has its own shell, with the `PATH` that earlier steps have asked for.
fn action(inputs: &Yaml) -> String {
    let mut script = String::from(
        "mkdir runner; export RUNNER_TEMP=$PWD/runner GITHUB_PATH=$PWD/runner/path GITHUB_ENV=$PWD/runner/env\n",
    );
    for number in 0..parse(ACTION)["runs"]["steps"].clone().into_iter().count() {
        script += &action_step(number, inputs);
        script += "PATH=$(cat \"$GITHUB_PATH\"):$PATH\n";
    }
    script
}

/// An input that is not given and has no default is empty.
fn action_step(number: usize, inputs: &Yaml) -> String {
    let action = parse(ACTION);
    let step = &action["runs"]["steps"][number];
    let mut script = String::from("(\n");
    for (variable, value) in step["env"].as_hash().expect("it has variables") {
        if text(value) == "${{ github.action_repository }}" {
            script += &format!("export {}={REPOSITORY}\n", text(variable));
            continue;
        }
        let name = text(value).trim_start_matches("${{ inputs.");
        let name = name.trim_end_matches(" }}");
        let input = &action["inputs"][name];
        assert!(!input.is_badvalue(), "the action has no input {name}");
        let value = inputs[name].borrowed_or(&input["default"]).as_str();
        script += &format!(
            "export {}='{}'\n",
            text(variable),
            value.unwrap_or_default()
        );
    }
    script + text(&step["run"]) + ")\n"
}

fn gitlab() -> String {
    let commands = parse(&file(".gitlab-ci.yml"))["cluster"]["script"].clone();
    let lines = commands
        .into_iter()
        .map(|line| text(&line).to_owned() + "\n");
    lines.collect()
}

fn jenkins() -> String {
    let pipeline = file("Jenkinsfile");
    let commands = pipeline
        .lines()
        .filter_map(|line| line.trim().strip_circumfix("sh '", '\''));
    commands.flat_map(|command| [command, "\n"]).collect()
}
