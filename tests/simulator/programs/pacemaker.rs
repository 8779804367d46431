//! `examples/pacemaker`. Pacemaker's daemons and `crm_mon` behave the same in a real and a simulated cluster, where they
//! run unprivileged in virtual time, and with corosync's libraries and ours.

use std::fmt::Write as _;
use std::path::Path;
use std::process::{Output, Stdio};
use std::thread;

use indoc::{formatdoc, indoc};
use quorate_machines::{Disk, Mount};
use quorate_testkit::any_cluster::AnyCluster;
use quorate_testkit::command::{as_nobody, config, errors, executable, printed};
use quorate_testkit::compare::assert_same;
use quorate_testkit::random::is_long;
use quorate_testkit::{Cluster, Library, Node, Shell, wait_until};

const NEEDS: &str = "user-namespaces pacemakerd crm_mon";

/// Options of the CIB in place of the example's.
const FENCING: &str = r#"name="stonith-enabled" value="true""#;
const NO_FENCING: &str = r#"name="stonith-enabled" value="false""#;
const NO_REBOOT: &str = r#"name="stonith-action" value="off""#;

const SCENARIO: &str = include_str!("../../../examples/pacemaker/pacemaker.toml");

/// A writable copy of the example.
fn with_example(option: &str) -> Shell {
    let cib = include_str!("../../../examples/pacemaker/cib.xml");
    assert!(SCENARIO.lines().count() <= 40 && cib.contains(FENCING));
    let shell = Shell::open_to_all("pacemaker");
    shell.write("cib.xml", cib.replace(FENCING, option));
    shell
}

/// The example's table `[[program]]`.
fn program_table() -> &'static str {
    let start = SCENARIO.find("[[program]]").expect("it has a program");
    SCENARIO[start..]
        .split("[[step]]")
        .next()
        .unwrap_or_default()
}

/// The strings in the value of a key of that table.
fn strings(key: &str) -> Vec<String> {
    let line = program_table().lines().find(|line| line.starts_with(key));
    let parts = line.expect("the program has the key").split('"');
    parts.skip(1).step_by(2).map(Into::into).collect()
}

/// Runs a subcommand on a scenario, as nobody.
fn quorate(shell: &Shell, words: &str, scenario: &str, library: Library) -> Output {
    shell.write("test.toml", scenario);
    let mut command = as_nobody(executable());
    command
        .args(words.split(' '))
        .args(["--timeout", "5m", "--scenario", "test.toml"]);
    if library == Library::Ours {
        command.env("LD_LIBRARY_PATH", library.find().expect("checked before"));
    }
    command.current_dir(shell.directory()).stdin(Stdio::null());
    command.output().expect("quorate starts")
}

#[quorate_testkit::test(NEEDS)]
fn fenced_node_reboots_and_takes_resource_back() {
    let shell = with_example(FENCING);
    // Pacemaker's defect "pending node" in docs/real-clusters.md: node 3 has joined, but is expected to be down.
    let is_pending =
        r#"cibadmin --query --xpath '//node_state[@id=3 and @join="member" and @expected="down"]'"#;
    let runs_on = |node| format!("crm_resource --resource service --locate | grep node{node}");
    let check = |script| {
        formatdoc! {"
            [[step]]
            check = {script:?}
            within = '2m'
        "}
    };
    let steps = [
        indoc! {"
            [[step]]
            partition = [[1, 2], [3]]
        "},
        &check(runs_on(2)),
        indoc! {"
            [[step]]
            heal = true
        "},
        &check(format!("{} || {is_pending}", runs_on(3))),
    ];
    let scenario = format!("{}{}", SCENARIO, steps.concat());
    printed(&quorate(
        &shell,
        "run --quiet --log log",
        &scenario,
        Library::Original,
    ));
    let log = shell.read("log");
    let power = Vec::from_iter(log.lines().filter(|line| line.contains("powered_o")));
    assert_eq!(power.len(), 2, "{power:?}");
    assert!(
        power.iter().all(|line| line.contains(r#""node":3"#)),
        "{power:?}"
    );
}

#[quorate_testkit::test(NEEDS)]
fn runs_with_one_seed_have_one_log() {
    let shell = with_example(FENCING);
    let steps = indoc! {"
        [[step]]
        after = '5s'
        partition = [[1, 2], [3]]
        [[step]]
        after = '20s'
        heal = true
    "};
    let head = indoc! {"
        schedule = 'seeded'
        random = 'seeded'
        date = '2030-01-31T12:00:00Z'
    "};
    let scenario = format!("{head}{}{steps}", SCENARIO);
    let _busy = crate::virtual_time::keep_processors_busy();
    for _ in 0..if is_long() { 10 } else { 1 } {
        printed(&quorate(
            &shell,
            "run --quiet --check-determinism",
            &scenario,
            Library::Original,
        ));
    }
}

#[quorate_testkit::test(NEEDS, "long")]
fn search_without_fencing_finds_resource_active_twice() {
    let shell = with_example(NO_FENCING);
    let words = "search --seed 1 --runs 50 --output found.toml";
    let search = quorate(&shell, words, SCENARIO, Library::Original);
    assert_eq!(search.status.code(), Some(123), "{}", errors(&search));
    let found = shell.read("found.toml");
    assert_active_twice(&shell, &found);
}

/// The history that this search finds.
#[quorate_testkit::test(NEEDS)]
fn resource_is_active_twice_without_fencing() {
    let shell = with_example(NO_FENCING);
    let found = formatdoc! {"
        schedule = 'seeded'
        {}[[step]]
        kill = 3
    ", SCENARIO};
    assert_active_twice(&shell, &found);
}

fn assert_active_twice(shell: &Shell, found: &str) {
    let replay = errors(&quorate(shell, "run --quiet", found, Library::Original));
    let is_active = |node: &u32| replay.contains(&format!("node{node}/run/Dummy-service.state"));
    assert_eq!((1..=3).filter(is_active).count(), 2, "{found}\n{replay}");
}

#[quorate_testkit::test(NEEDS, "long")]
fn search_with_fencing_finds_nothing() {
    let shell = with_example(FENCING);
    printed(&quorate(
        &shell,
        "search --seed 1 --runs 20",
        SCENARIO,
        Library::Original,
    ));
}

/// A step on real and on simulated nodes.
enum Step {
    /// Waits until a script succeeds on a node, and keeps its output.
    Observe(u32, String),
    /// Parts node 1 from the others.
    Partition,
    Heal,
    Kill(u32),
}

/// Waits until `crm_mon` on a node prints all these parts.
fn shows(node: u32, parts: &[&str]) -> Step {
    let mut script = "text=$(crm_mon -1)".to_owned();
    for part in parts {
        let _ = write!(script, r#" && echo "$text" | grep -qF "{part}""#);
    }
    Step::Observe(node, format!(r#"{script} && echo "$text""#))
}

/// Waits until each of these nodes has exactly them online. The line about the DC may begin with MIXED-VERSION: when a
/// partition heals, Pacemaker sometimes loses the attribute with a node's version (ClusterLabs/pacemaker#3295).
fn online(nodes: &[u32], quorum: &str) -> Vec<Step> {
    let list = |state: &str, here: bool| {
        let listed = (1..=3).filter(|node| nodes.contains(node) == here);
        let names: String = listed.map(|node| format!("node{node} ")).collect();
        (!names.is_empty()).then(|| format!("{state}: [ {names}]"))
    };
    let parts = [
        list("Online", true),
        list("OFFLINE", false),
        Some(format!(" partition {quorum} quorum")),
    ];
    let parts = Vec::from_iter(parts.iter().flatten().map(String::as_str));
    nodes.iter().map(|node| shows(*node, &parts)).collect()
}

/// The output of the scripts without what depends on timing, such as the DC.
fn certain(text: &str) -> String {
    let known = ["Stack:", "Online:", "OFFLINE:", "Status:"];
    let mut certain = String::new();
    for line in text.lines().map(|line| line.trim_start_matches([' ', '*'])) {
        if let Some((_, quorum)) = line.split_once(" partition ") {
            certain += &format!("partition {quorum}\n");
        } else if known.iter().any(|start| line.starts_with(start)) || line.contains("configured") {
            certain += &format!("{line}\n");
        }
    }
    certain
}

/// A script that succeeds if Pacemaker has loaded the client libraries of this implementation, and no others.
fn has_loaded(library: Library) -> Step {
    let directory = library.find().expect("checked before");
    let file = |name| {
        directory
            .join(name)
            .canonicalize()
            .expect("it is there")
            .display()
            .to_string()
    };
    let files = [
        "libcfg.so.7",
        "libcmap.so.4",
        "libcpg.so.4",
        "libquorum.so.5",
    ]
    .map(file)
    .join(" ");
    let maps = "$(pidof pacemakerd pacemaker-controld | sed -E 's,[0-9]+,/proc/&/maps,g')";
    let loaded = format!(
        r"grep -ohE '/.*/lib(cfg|cmap|cpg|quorum|votequorum)\.so.*' {maps} /dev/null | sort -u | xargs"
    );
    Step::Observe(
        1,
        format!(r#"{loaded} | tee /dev/stderr | grep -qFx "{files}""#),
    )
}

fn simulated(shell: &Shell, nodes: usize, steps: &[&Step], library: Library) -> String {
    config(&shell, nodes);
    let mut scenario = formatdoc! {"
        [cluster]
        config = 'corosync.conf'
        {}", program_table()};
    for step in steps {
        scenario += "[[step]]\n";
        scenario += &match step {
            Step::Observe(node, script) => {
                formatdoc! {"
                    node = {node}
                    within = '2m'
                    check = '''({script}) >> observed'''
                "}
            }
            Step::Partition => "partition = [[1], [2, 3]]\n".to_owned(),
            Step::Heal => "heal = true\n".to_owned(),
            Step::Kill(node) => format!("kill = {node}\n"),
        };
    }
    printed(&quorate(shell, "run --quiet", &scenario, library));
    certain(&shell.read("observed"))
}

/// The real nodes have the example's private paths and users. Their fence agent switches the nodes of a served cluster.
fn real(shell: &Shell, nodes: usize, steps: &[&Step], library: Library) -> String {
    let switched = AnyCluster::simulated("fenced", &config(&shell, nodes));
    let AnyCluster::Simulated { name, .. } = &switched else {
        unreachable!()
    };
    let nobody = "setpriv --reuid 65534 --regid 65534 --clear-groups";
    let agent = format!(
        "#!/bin/sh\nexec {nobody} {} fence --name {name} \"$@\"\n",
        executable()
    );
    let paths = Vec::from_iter(strings("private").into_iter().map(Into::into));
    let cluster = Cluster::builder().nodes(nodes).prepare_with(|node| {
        let directory = shell.path(format!("node{node}"));
        let mut disk = Disk::new(&directory, &paths).expect("the paths are directories");
        disk.add_accounts(&strings("users"))
            .expect("the files can be written");
        disk.add_file(
            Path::new("/usr/sbin/fence_quorate"),
            agent.as_bytes(),
            0o755,
        )
        .expect("it can be written");
        let served = Mount::Keep(format!("/dev/shm/quorate-served-65534-{name}").into());
        [
            disk.mounts().expect("the directories can be made"),
            vec![served],
        ]
        .concat()
    });
    cluster.nodes().iter().for_each(Node::launch);
    cluster.wait_all_members();
    let script_on = |node: &Node, script: &str| {
        let script = format!("cd {}; {script}", shell.directory().display());
        let mut command = node.command("sh").with_args(["-c", &script]);
        command.env("LD_LIBRARY_PATH", library.find().expect("checked before"));
        command
    };
    let start = |node| {
        let mut command = script_on(node, &strings("command")[0]);
        command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        command.spawn().expect("it starts")
    };
    let _pacemakers = Vec::from_iter(cluster.nodes().iter().map(start));
    let mut text = String::new();
    for step in steps {
        match step {
            Step::Observe(node, script) => {
                text += &wait_until(&format!("node {node}: {script}"), || {
                    let output = script_on(cluster.node(*node), script)
                        .output()
                        .expect("it runs");
                    if output.status.success() {
                        return Ok(printed(&output));
                    }
                    // Each attempt starts several programs.
                    thread::sleep(std::time::Duration::from_millis(500));
                    Err(errors(&output))
                });
            }
            Step::Partition => cluster.partition(&[&[1], &[2, 3]]),
            Step::Heal => cluster.heal(),
            Step::Kill(node) => cluster.node(*node).kill(),
        }
    }
    certain(&text)
}

/// Plays the steps in a real and a simulated cluster with both libraries, and compares the results.
fn compare(nodes: usize, option: &str, steps: &[Step]) {
    type Play = fn(&Shell, usize, &[&Step], Library) -> String;
    let play = |play: Play, library| {
        let loaded = has_loaded(library);
        let steps = Vec::from_iter(steps.iter().chain([&loaded]));
        play(&with_example(option), nodes, &steps, library)
    };
    // Real daemons spend their time waiting.
    let [expected, ours] = thread::scope(|scope| {
        let threads = Library::BOTH.map(|library| scope.spawn(move || play(real, library)));
        threads.map(|thread| {
            thread
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    });
    assert!(expected.contains("Stack: corosync"), "{expected}");
    assert_same("our libraries", &expected, &ours);
    for library in Library::BOTH {
        let _busy = (nodes == 1 && library == Library::Ours)
            .then(crate::virtual_time::waits::keep_processors_busy);
        assert_same(
            &format!("simulated, {library:?}"),
            &expected,
            &play(simulated, library),
        );
    }
}

#[quorate_testkit::test(NEEDS, "cluster dropin")]
fn one_node_behaves_the_same() {
    compare(
        1,
        NO_FENCING,
        &[shows(1, &["Online: [ node1 ]", " partition with quorum"])],
    );
}

#[quorate_testkit::test(NEEDS, "cluster dropin")]
fn three_nodes_behave_the_same() {
    let steps = [
        online(&[1, 2, 3], "with"),
        vec![Step::Partition],
        online(&[1], "WITHOUT"),
        online(&[2, 3], "with"),
        vec![Step::Heal],
        online(&[1, 2, 3], "with"),
        vec![Step::Kill(3)],
        online(&[1, 2], "with"),
    ];
    compare(3, NO_FENCING, &Vec::from_iter(steps.into_iter().flatten()));
}

#[quorate_testkit::test(NEEDS, "cluster dropin")]
fn killed_node_is_fenced_and_its_resource_moves() {
    let runs_on = |node: u32| format!("(ocf:pacemaker:Dummy):\t Started node{node}");
    let power = "for n in 1 2 3; do fence_quorate -o status -n node$n; done | xargs";
    let steps = [
        shows(1, &[&runs_on(3)]),
        Step::Kill(3),
        shows(1, &[&runs_on(2), "OFFLINE: [ node3 ]"]),
        Step::Observe(
            1,
            format!("{power} | grep -x 'Status: ON Status: ON Status: OFF'"),
        ),
    ];
    compare(3, NO_REBOOT, &steps);
}
