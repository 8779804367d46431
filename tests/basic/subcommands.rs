//! Each subcommand of `quorate` does its main job. The name of a test starts with its subcommand.

use std::os::unix::fs::symlink;
use std::process;

use quorate_testkit::command::{printed, quorate_command};
use quorate_testkit::{CProgram, Shell, source_root};
use serde_json::{Value, json};

/// Subcommands that have a module of their own.
const TESTED_ELSEWHERE: [&str; 1] = ["export"];

/// A working directory with the links `examples` and `data`.
fn shell() -> Shell {
    let shell = Shell::new("subcommands");
    for (link, target) in [
        ("examples", "examples"),
        ("data", "tests/basic/subcommands"),
    ] {
        symlink(source_root().join(target), shell.path(link)).expect("the directory is writable");
    }
    shell
}

/// A working directory that also contains `examples/guard.c`, compiled with these flags.
fn shell_with_guard(flags: &[&str]) -> Shell {
    let program = CProgram::new("guard")
        .source("examples/guard.c")
        .include(&crate::exported().join("include"))
        .flag(&format!("-L{}/lib", crate::exported().display()))
        .link("votequorum");
    let program = flags.iter().copied().fold(program, CProgram::flag).build();
    let shell = shell();
    symlink(program, shell.path("guard")).expect("the directory is writable");
    shell
}

fn json_from(shell: &Shell, script: &str) -> Value {
    let text = printed(&shell.run(script));
    serde_json::from_str(&text).unwrap_or_else(|why| panic!("{script}: {why}\n{text}"))
}

/// A served cluster of three nodes whose time advances only on request.
struct Served {
    name: String,
    shell: Shell,
}

impl Served {
    fn start(purpose: &str) -> Self {
        let owner = process::id().to_string();
        let name = format!("basic-{purpose}-{owner}");
        let options = [
            "--detach",
            "--pace=manual",
            "--owner",
            &owner,
            "--name",
            &name,
        ];
        printed(&quorate_command("serve", &options));
        Self {
            name,
            shell: shell(),
        }
    }

    /// Runs a subcommand for this cluster, as [`Shell::expect`] does.
    #[track_caller]
    fn expect(&self, subcommand: &str, arguments: &str, status: i32, parts: &[&str]) -> String {
        let script = format!("quorate {subcommand} --name {} {arguments}", self.name);
        self.shell.expect(&script, status, parts)
    }

    /// Runs `quorate ctl`, and lets the cluster react.
    fn apply(&self, change: &str) {
        self.expect("ctl", change, 0, &[]);
        self.expect("ctl", "wait", 0, &[]);
    }

    /// The value of a field of `quorate ctl status` for each node.
    fn nodes(&self, field: &str) -> Value {
        let script = format!("quorate ctl --name {} status --json", self.name);
        let status = json_from(&self.shell, &script);
        let nodes = status["nodes"].as_array().expect("the status lists nodes");
        nodes.iter().map(|node| node[field].clone()).collect()
    }
}

impl Drop for Served {
    fn drop(&mut self) {
        quorate_command("ctl", &["--name", &self.name, "stop"]);
    }
}

#[quorate_testkit::test]
fn check_valid_file_lists_failures() {
    let shell = shell();
    let check = "quorate check --other-machine data/two-nodes.conf";
    shell.expect(
        check,
        0,
        &["quorum is 2", "the loss of any node stops the cluster"],
    );
    shell.expect(
        &format!("{check} --strict"),
        1,
        &["quorum.device: with two nodes"],
    );
}

#[quorate_testkit::test]
fn check_invalid_file_fails() {
    let shell = shell();
    let valid = shell.read("data/two-nodes.conf");
    shell.write("bad.conf", valid.replace("version: 2", "version: 3"));
    shell.expect(
        "quorate check --other-machine bad.conf",
        2,
        &["bad.conf", "version"],
    );
}

#[quorate_testkit::test]
fn completions_in_bash_complete_subcommand() {
    let script = r#"eval "$(quorate completions bash)"
        COMP_WORDS=(quorate tim) COMP_CWORD=1
        _quorate quorate tim quorate; echo "${COMPREPLY[@]}""#;
    assert_eq!(printed(&shell().run(script)), "timeline\n");
}

#[quorate_testkit::test]
fn ctl_partition_takes_quorum_from_minority() {
    let cluster = Served::start("partition");
    cluster.apply("partition 1 2,3");
    assert_eq!(cluster.nodes("quorate"), json!([false, true, true]));
    cluster.apply("heal");
    assert_eq!(cluster.nodes("quorate"), json!([true, true, true]));
}

#[quorate_testkit::test]
fn ctl_impossible_request_fails() {
    let cluster = Served::start("impossible");
    cluster.expect("ctl", "up 1", 1, &["node 1"]);
    cluster.expect("ctl", "kill 4", 64, &["node 4"]);
}

#[quorate_testkit::test]
fn env_selects_node_for_shell() {
    let cluster = Served::start("env");
    let variables = cluster.expect("env", "2", 0, &["QUORATE_RUN_DIR"]);
    let status = json_from(&cluster.shell, &format!("{variables}quorate status --json"));
    assert_eq!(status["node"], 2);
}

#[quorate_testkit::test]
fn exec_runs_program_on_node() {
    let cluster = Served::start("exec");
    let script = format!(
        "quorate exec --name {} --node 3 -- quorate status --json",
        cluster.name
    );
    assert_eq!(json_from(&cluster.shell, &script)["node"], 3);
    cluster.expect("exec", "-- bash -c 'exit 7'", 7, &[]);
}

#[quorate_testkit::test]
fn fence_powers_node_off_and_on() {
    let cluster = Served::start("fence");
    cluster.expect("fence", "--action off --plug node2", 0, &[]);
    cluster.expect("fence", "--action status --plug node2", 2, &[]);
    assert_eq!(cluster.nodes("powered_off"), json!([false, true, false]));
    cluster.expect("fence", "--action on --plug node2", 0, &[]);
    cluster.expect("fence", "--action status --plug node2", 0, &[]);
    assert_eq!(cluster.nodes("running"), json!(["up", "up", "up"]));
    cluster.expect("fence", "--action off --plug node9", 1, &["node9"]);
}

#[quorate_testkit::test]
fn help_describes_subcommand() {
    shell().expect("quorate help run", 0, &["Usage: quorate run", "--scenario"]);
}

#[quorate_testkit::test]
fn help_lists_only_tested_subcommands() {
    let help = printed(&shell().run("quorate --help"));
    let (_, list) = help
        .split_once("Commands:\n")
        .expect("the help lists subcommands");
    let lines = list.lines().take_while(|line| *line != "Options:");
    let names = lines.filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    // The second line of a description has no name.
    let names = Vec::from_iter(names.filter(|name| !name.is_empty()));
    assert!(names.contains(&"run") && names.contains(&"help"), "{help}");
    for name in names {
        let prefix = format!("{}_", name.replace('-', "_"));
        let has_test = include_str!("subcommands.rs").contains(&format!("test]\nfn {prefix}"));
        assert!(
            has_test || TESTED_ELSEWHERE.contains(&name),
            "'quorate {name}' has no test; add {prefix}... to tests/basic/subcommands.rs"
        );
    }
}

#[quorate_testkit::test]
fn record_writes_history_that_replays() {
    let shell = shell();
    let run = "quorate run --quiet --stop-at-end --scenario examples/split-brain.toml";
    shell.expect(
        &format!("{run} -- quorate record --log incident.jsonl"),
        0,
        &[],
    );
    let recording = shell.read("incident.jsonl");
    assert!(
        recording.contains(r#""members":[1],"quorate":false"#),
        "{recording}"
    );
    shell.expect(
        "quorate run --replay incident.jsonl",
        0,
        &["quorate: 2 members, 2 of 3 votes"],
    );
}

#[quorate_testkit::test]
fn run_correct_scenario_passes() {
    let script = "quorate run --scenario examples/split-brain.toml";
    shell().expect(script, 0, &["killed", "quorate: 2 members, 2 of 3 votes"]);
}

#[quorate_testkit::test]
fn run_wrong_expectation_fails() {
    let script = "quorate run --quiet --scenario data/wrong-expectation.toml";
    shell().expect(script, 123, &["expectation failed", "node 1"]);
}

#[quorate_testkit::test]
fn run_failed_program_sets_exit_status() {
    let shell = shell();
    shell.expect("quorate run --quiet -- bash -c 'exit 7'", 7, &[]);
    shell.expect("quorate run --quiet -- ./missing", 127, &["missing"]);
}

/// The same histories for the buggy and the corrected program.
const SEARCH: &str = "quorate search --libraries quorate --seed 400 --runs 4 --timeout 300 \
    --operations partition --output found.toml -- ./guard";

#[quorate_testkit::test]
fn search_buggy_program_finds_history_that_replays() {
    let shell = shell_with_guard(&[]);
    let complaint = "the service runs, and this node is not quorate";
    shell.expect(SEARCH, 123, &[complaint]);
    let replay = "quorate run --libraries quorate --scenario found.toml";
    shell.expect(replay, 123, &[complaint]);
}

#[quorate_testkit::test]
fn search_corrected_program_finds_nothing() {
    let shell = shell_with_guard(&["-DCORRECTED"]);
    shell.expect(SEARCH, 0, &["4 runs"]);
    assert!(!shell.path("found.toml").exists());
}

#[quorate_testkit::test]
fn serve_holds_name_until_stopped() {
    let cluster = Served::start("serve");
    assert_eq!(cluster.nodes("total_votes"), json!([3, 3, 3]));
    cluster.expect("serve", "", 125, &[&cluster.name]);
    cluster.expect("ctl", "stop", 0, &[]);
    cluster.expect("ctl", "status", 69, &[&cluster.name]);
}

#[quorate_testkit::test]
fn status_shows_view_of_own_node() {
    let cluster = Served::start("status");
    cluster.apply("kill 3");
    let script = format!(
        "quorate exec --name {} -- quorate status --json",
        cluster.name
    );
    let status = json_from(&cluster.shell, &script);
    assert_eq!(status["quorate"], true);
    assert_eq!(status["total_votes"], 2);
    assert_eq!(status["expected_votes"], 3);
    cluster.expect("exec", "--node 3 -- quorate status", 1, &["corosync"]);
}

#[quorate_testkit::test]
fn timeline_draws_partition() {
    let shell = shell();
    shell.expect(
        "quorate run --scenario examples/partition.toml --log run.jsonl",
        0,
        &[],
    );
    let parts = ["network partitioned: {1} {2 3}", "not quorate 1/3|###"];
    shell.expect("quorate timeline --ascii --width 80 run.jsonl", 0, &parts);
    shell.expect("quorate timeline run.jsonl --svg run.svg", 0, &[]);
    assert!(shell.read("run.svg").contains("</svg>"));
}

#[quorate_testkit::test]
fn watch_once_shows_each_node() {
    let cluster = Served::start("watch");
    cluster.apply("kill 3");
    cluster.expect(
        "watch",
        "--once",
        0,
        &["2 of 3 nodes quorate", "1 up", "3 down"],
    );
}
