//! libncssdk calls back the same in a simulated and a real cluster.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use indoc::{formatdoc, indoc};
use quorate_testkit::command::{config, executable, printed, unprivileged};
use quorate_testkit::{
    CProgram, Cluster, Library, Process, Requirements, Shell, Suite, source_root, wait_until,
};

use crate::commands::serve::ServedCluster;

#[quorate_testkit::test_table]
fn cases(suite: &mut Suite) {
    let needs = Requirements::of("cluster dropin setpriv mkfifo");
    for (name, history) in [
        ("killed_node_causes_same_callbacks", NODE_KILLED),
        ("stopped_node_causes_same_callbacks", NODE_STOPPED),
        (
            "healed_partition_causes_same_callbacks",
            PARTITION_AND_HEALING,
        ),
        (
            "quorum_loss_causes_same_callbacks",
            QUORUM_LOST_AND_REGAINED,
        ),
    ] {
        suite.test_with(name, &needs, move || history.compare());
    }
}

/// A step in a simulated cluster, the same in a real one, and the expected callbacks.
type Step = (&'static str, fn(&Cluster), LastCallbacks);

/// Steps, each with the last callback that members on these nodes must receive.
struct History(&'static [Step]);

type LastCallbacks = &'static [(u32, &'static str)];

const ALL: LastCallbacks = &[
    (1, "members=0x7 "),
    (2, "members=0x7 "),
    (3, "members=0x7 "),
];

const NODE_KILLED: History = History(&[
    (
        "kill = 3",
        |cluster| cluster.node(3).kill(),
        &[(1, "members=0x3 "), (2, "members=0x3 "), (3, "members=0 ")],
    ),
    ("up = 3", |cluster| cluster.node(3).start(), ALL),
]);

const NODE_STOPPED: History = History(&[
    (
        "leave = 1",
        |cluster| cluster.node(1).stop(),
        &[(1, "members=0 "), (2, "members=0x6 "), (3, "members=0x6 ")],
    ),
    ("up = 1", |cluster| cluster.node(1).start(), ALL),
]);

const PARTITION_AND_HEALING: History = History(&[
    (
        "partition = [[3], [1, 2]]",
        |cluster| cluster.partition(&[&[3], &[1, 2]]),
        &[(1, "members=0x3 "), (2, "members=0x3 "), (3, "members=0 ")],
    ),
    ("heal = true", Cluster::heal, ALL),
]);

const QUORUM_LOST_AND_REGAINED: History = History(&[
    (
        "partition = [[1], [2], [3]]",
        |cluster| cluster.partition(&[&[1], &[2], &[3]]),
        &[(1, "members=0 "), (2, "members=0 "), (3, "members=0 ")],
    ),
    ("heal = true", Cluster::heal, ALL),
]);

impl History {
    fn compare(&self) {
        let program = program("ncs_member");
        let real = self.in_real_rings(&program);
        let simulated = self.simulated(&program, &real);
        assert_eq!(real.map(with_epoch_order), simulated.map(with_epoch_order));
    }

    /// Returns the callbacks in a real cluster. On a busy machine its nodes may join in two steps,
    /// with a callback for each; then it tries again.
    fn in_real_rings(&self, program: &Path) -> [Vec<String>; 3] {
        let mut others = String::new();
        for _ in 0..5 {
            let real = self.real(program);
            if real
                .iter()
                .all(|callbacks| callbacks.len() == 1 + self.0.len())
            {
                return real;
            }
            others += &format!("{real:#?}\n");
        }
        panic!("each step must cause one callback:\n{others}");
    }

    /// The callbacks of the members of the three nodes.
    fn real(&self, program: &Path) -> [Vec<String>; 3] {
        let cluster = Cluster::builder().nodes(3).start();
        let members = [0, 1, 2].map(|index| {
            let node = &cluster.nodes()[index];
            let log = node.directory().join("member.log");
            let mut command = node.command(program).with_args(["thread"]);
            command.stdin(Stdio::piped());
            command.stdout(File::create(&log).expect("it can be made"));
            let process: Process = command.spawn().expect("it starts");
            (log, process)
        });
        let wait = |expected: &[(u32, &str)]| {
            for (node, last) in expected {
                wait_until(&format!("node {node} to receive {last}"), || {
                    let callbacks = callbacks(&members[*node as usize - 1].0);
                    match callbacks.last() {
                        Some(line) if line.contains(last) => Ok(()),
                        _ => Err(callbacks.join("\n")),
                    }
                });
            }
        };
        wait(ALL);
        for (_, act, expected) in self.0 {
            act(&cluster);
            wait(expected);
        }
        [0, 1, 2].map(|index| callbacks(&members[index].0))
    }

    /// The same in a simulated cluster, until each member has received as many callbacks.
    fn simulated(&self, program: &Path, real: &[Vec<String>; 3]) -> [Vec<String>; 3] {
        let shell = Shell::open_to_all("ncs");
        let corosync = config(&shell, 3);
        let scenario = shell.path("scenario.toml");
        let steps = self.0.iter().map(|(step, ..)| {
            formatdoc! {r#"
                [[step]]
                pace = "idle"
                {step}
            "#}
        });
        let text = formatdoc! {"
            # The seed would let nodes join in two steps.
            schedule = 'plain'
            [cluster]
            config = {:?}
            {}", corosync.file_name().expect("it has a name"), steps.collect::<String>()};
        fs::write(&scenario, text).expect("it can be written");
        let log = |index: usize| shell.path(format!("{index}.log"));
        let scenario = scenario.display().to_string();
        let mut all = ["--quiet", "--pace", "idle", "--scenario", &scenario]
            .map(str::to_owned)
            .to_vec();
        let member = format!(
            "mkfifo $0.in; exec {} thread 0<>$0.in >$0",
            program.display()
        );
        for index in [1, 2] {
            let node = (index + 1).to_string();
            let log = log(index).display().to_string();
            all.extend(["--on", &node, "--", "sh", "-c", &member, &log].map(str::to_owned));
        }
        let counts = [0, 1, 2].map(|index| {
            let (log, count) = (log(index).display().to_string(), real[index].len());
            format!(
                "until n=$(grep -sc ^epoch= {log}); [ ${{n:-0}} -ge {count} ]; do sleep 1; done"
            )
        });
        let until = counts.join("; ");
        let script = format!("({member}) & member=$!; {until}; kill $member; wait");
        let first = log(0).display().to_string();
        all.extend(["--", "sh", "-c", &script, &first].map(str::to_owned));
        let all: Vec<_> = all.iter().map(OsStr::new).collect();
        printed(&unprivileged(&all));
        [0, 1, 2].map(|index| callbacks(&log(index)))
    }
}

fn callbacks(log: &Path) -> Vec<String> {
    let text = fs::read_to_string(log).unwrap_or_default();
    let lines = text.lines().filter(|line| line.starts_with("epoch="));
    lines.map(str::to_owned).collect()
}

/// Replaces each epoch by whether it rose: by how much depends on the rings that real nodes needed.
fn with_epoch_order(callbacks: Vec<String>) -> Vec<(bool, String)> {
    let mut before = 0;
    let split = |line: &String| -> Option<(bool, String)> {
        let (epoch, rest) = line.strip_prefix("epoch=")?.split_once(' ')?;
        let epoch: u32 = epoch.parse().ok()?;
        let rose = epoch > std::mem::replace(&mut before, epoch);
        Some((rose, rest.to_owned()))
    };
    let callbacks: Option<Vec<_>> = callbacks.iter().map(split).collect();
    callbacks.expect("callbacks")
}

/// Without events of the group, calls fail after `QUORATE_TIMEOUT_MS`, and have no effect later.
#[quorate_testkit::test("dropin")]
fn calls_without_events_time_out() {
    let shell = Shell::new("ncs-timeouts");
    let scenario = shell.path("scenario.toml");
    let fault = indoc! {r#"
        [cluster]
        nodes = 2
        [[fault]]
        name = "silent"
        service = "cpg"
        hold_events = true
        on = false
    "#};
    fs::write(&scenario, fault).expect("it can be written");
    let scenario = scenario.display().to_string();
    let served = ServedCluster::start("no-events", &["--scenario", &scenario]);
    let program = program("ncs_timeouts").display().to_string();
    for (case, expected) in [
        (
            "requests",
            "lock NCS_SUCCESS\n\
             lock NCS_FAILURE trylock NCS_FAILURE unlock NCS_FAILURE query NCS_SUCCESS deregister NCS_SUCCESS\n\
             free NCS_SUCCESS NCS_SUCCESS NCS_SUCCESS\n\
             deregister NCS_SUCCESS NCS_SUCCESS\n",
        ),
        (
            "registration",
            "register NCS_FAILURE NCS_FAILURE untouched\n\
             lock NCS_SUCCESS deregister NCS_SUCCESS\n",
        ),
    ] {
        let mut command = Command::new(executable());
        command.args([
            "exec",
            "--name",
            &served.name,
            "--node",
            "1",
            "--",
            &program,
            case,
        ]);
        command.env("QUORATE_TIMEOUT_MS", "300");
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = Process::new(command.spawn().expect("quorate starts"));
        let printed = process.run_with_commands(|line| {
            let state = match line {
                "stop" => "on",
                "continue" => "off",
                _ => return false,
            };
            served.run_ctl(&format!("fault silent {state}"));
            true
        });
        assert_eq!(printed, expected, "{case}");
    }
}

#[quorate_testkit::test("dropin")]
fn full_queue_delays_no_callback() {
    let scenario = source_root().join("tests/simulator/conformance/ncssdk/full-queue.toml");
    let mut command = Command::new(executable());
    command.args(["run", "--quiet", "--scenario"]).arg(scenario);
    command.env("MEMBER", program("ncs_member"));
    let output = command.output().expect("quorate starts");
    assert!(output.status.success(), "{output:?}");
}

fn program(name: &str) -> PathBuf {
    let directory = Library::Ours.find().expect("checked before");
    CProgram::new(&format!("{name}-sim"))
        .source(&format!("tests/dropin/ncssdk/{name}.c"))
        .include(&source_root().join("include"))
        .flag(&format!("-L{}", directory.display()))
        .flag(&format!("-Wl,-rpath,{}", directory.display()))
        .link("ncssdk")
        .build()
}
