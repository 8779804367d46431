//! Tests the generation and shrinking of histories, which are scenarios with random steps.

use std::assert_matches;
use std::collections::BTreeSet;
use std::time::Duration;

use quorate_scenario::{
    Coverage, DaemonState, Nodes, Observations, Operation, Point, PointKind, QuietTime, Scenario,
    When,
};
use quorate_search::histories::{BaseScenario, Generator, History, Planner, StepKind, shrink};
use quorate_testkit::random::{is_long, rounds};

fn parse(text: &str) -> Result<Scenario, quorate_scenario::ScenarioError> {
    Scenario::parse("s.toml", text, &|_| Err("no file".to_owned()))
}

fn generator(text: &str, kinds: &[StepKind], steps: usize) -> Generator {
    let base = BaseScenario::parse("base.toml", text, &|_| Err("no file".to_owned()));
    Generator::new(base.unwrap(), kinds, steps)
}

fn scenario(history: &History) -> Scenario {
    let text = history.to_toml();
    Scenario::parse("s.toml", &text, &|_| Ok(WITH_DEVICE.into()))
        .unwrap_or_else(|error| panic!("{text}\n{}", error.render()))
}

/// Checks that generated scenarios parse, contain only possible steps, and violate no invariant.
#[test]
fn generated_histories_are_valid_scenarios() {
    let factor = if is_long() { 10 } else { 1 };
    let sizes = [
        ("nodes = 1", 30),
        ("nodes = 2", 30),
        ("nodes = [2, 5, 9, 70]", 60),
    ];
    let votes = |kind: &StepKind| matches!(kind, StepKind::SetVotes | StepKind::SetExpected);
    let without: Vec<_> = StepKind::ALL
        .into_iter()
        .filter(|kind| !votes(kind))
        .collect();
    for ((nodes, runs), kinds) in sizes
        .into_iter()
        .flat_map(|size| [(size, &without[..]), (size, &StepKind::ALL)])
    {
        let text =
            format!("schedule = 'plain'\n[cluster]\n{nodes}\n[[step]]\nat = \"1s\"\nkill = 2\n");
        let text = match nodes {
            "nodes = 1" => text.replace("kill = 2", "pause = 1"),
            _ => text,
        };
        let generator = generator(&text, kinds, 12);
        for seed in 0..runs * factor {
            let history = generator.history(seed);
            assert!((1..=12).contains(&history.len()), "{}", history.len());
            let scenario = scenario(&history);
            assert!(scenario.steps.len() > history.len());
            let (report, _) = quorate_cluster::player::run(&scenario).unwrap();
            assert!(
                report.is_success() && !report.is_void(),
                "{report:?}\n{}",
                history.to_toml()
            );
        }
    }
}

/// Checks that generated scenarios cover all default step kinds and end with every node quorate.
/// The programs are not started, so steps that wait for a call or a message run at their timeout.
#[test]
fn histories_of_programs_have_few_kinds_and_end_whole() {
    let text =
        "[cluster]\nnodes = 3\n[[program]]\ncommand = 'a'\n[[program]]\ncommand = 'b'\nnodes = 2\n";
    let base = parse(text).unwrap();
    let kinds = Vec::from_iter(
        StepKind::ALL
            .into_iter()
            .filter(|kind| kind.is_default(&base)),
    );
    let (mut generator, mut coverage) = (generator(text, &kinds, 12), Coverage::default());
    coverage.calls.add("cpg_initialize", 3);
    generator.learn(&coverage);
    let (mut all, mut texts, mut uniform) = (BTreeSet::new(), String::new(), 0);
    for seed in 0..if is_long() { 5000 } else { 300 } {
        let history = generator.history(seed);
        let (report, mut cluster) = quorate_cluster::player::run(&scenario(&history)).unwrap();
        assert!(
            report.is_success() && !report.is_void(),
            "{report:?}\n{}",
            history.to_toml()
        );
        cluster.run_until_idle();
        for node in cluster.nodes() {
            let is_up = cluster.daemon_state(node) == Some(DaemonState::Up);
            assert!(
                is_up && cluster.engine(node).unwrap().is_quorate(),
                "{}",
                history.to_toml()
            );
        }
        let own = BTreeSet::from_iter(history.operations());
        uniform += usize::from(history.len() >= 8 && own.len() <= 2);
        all.extend(own);
        texts += &history.to_toml();
    }
    assert!(
        generator.operations().all(|kind| all.contains(&kind)),
        "{all:?}"
    );
    // Few long histories are limited to two operations, because nine in ten histories draw from all
    // kinds of steps.
    assert!(uniform >= 2, "{uniform}");
    for part in [
        "cpg_initialize",
        "delivery",
        "membership",
        "sync_phase",
        "program = \"b\"",
        "seq = 42949672",
    ] {
        assert!(texts.contains(part), "{part}");
    }
}

#[test]
fn clock_of_frozen_node_often_jumps_back() {
    let text = "[cluster]\nnodes = 3\n[[program]]\ncommand = 'a'\n";
    let generator = generator(text, &StepKind::ALL, 12);
    let has_pair = |seed: &u64| {
        let steps = scenario(&generator.history(*seed)).steps;
        steps.windows(2).any(|pair| {
            matches!((&pair[0].operation, &pair[1].operation),
                (Some(Operation::Pause(nodes)), Some(Operation::ClockStep(jump)))
                    if nodes.contains(&jump.node) && jump.by.micros < 0)
        })
    };
    let count = (0..300).filter(has_pair).count();
    assert!(count >= 20, "{count}");
}

#[test]
fn generator_is_deterministic() {
    let generator = generator("[cluster]\nnodes = 3\n", &StepKind::ALL, 20);
    let text = |seed| generator.history(seed).to_toml();
    assert_eq!(text(7), text(7));
    assert_ne!(text(7), text(8));
    assert!(generator.nothing().is_empty());
    assert_eq!(scenario(&generator.nothing()).steps.len(), 0);
}

#[test]
fn generator_uses_only_given_kinds() {
    let generator = generator(
        "[cluster]\nnodes = 3\n",
        &[StepKind::Kill, StepKind::Up],
        20,
    );
    for seed in 0..50 {
        for step in scenario(&generator.history(seed)).steps {
            let operation = step.operation.unwrap();
            assert_matches!(operation, Operation::Kill(_) | Operation::Up(_));
        }
    }
    assert_eq!(StepKind::named("set_votes"), Some(StepKind::SetVotes));
    assert_eq!(StepKind::named("reboot"), None);
}

/// Runs a history, and returns whether node 1 ends without quorum while at least three nodes are
/// down.
fn lost_by_failures(history: &History) -> bool {
    let (_, mut cluster) = quorate_cluster::player::run(&scenario(history)).unwrap();
    cluster.run_until_idle();
    let down = cluster
        .nodes()
        .filter(|node| cluster.engine(*node).is_none())
        .count();
    let first = cluster.nodes().next().and_then(|node| cluster.engine(node));
    down >= 3 && first.is_some_and(|engine| !engine.is_quorate())
}

/// Checks that a loss of quorum in a five-node cluster shrinks to killing exactly three nodes.
#[test]
fn shrink_finds_shortest_failing_history() {
    // Exclude reloads: they add a sixth node, which would count as down without having failed.
    let mut kinds = StepKind::ALL.to_vec();
    kinds.retain(|kind| *kind != StepKind::Reload);
    let generator = generator(
        "schedule = 'plain'\nname = \"five\"\n[cluster]\nnodes = 5\n",
        &kinds,
        25,
    );
    let mut found = 0;
    for seed in 0..200 {
        let history = generator.history(seed);
        if !lost_by_failures(&history) {
            continue;
        }
        found += 1;
        let mut tried = Vec::new();
        let shortest = shrink(&history, usize::MAX, &mut |all| {
            all.iter().position(|history| {
                tried.push(history.to_toml());
                lost_by_failures(history)
            })
        });
        assert!(lost_by_failures(&shortest));
        let text = shortest.to_toml();
        assert!(
            text.contains("name = \"five\"\n") && text.contains("seed = 0\n"),
            "{text}"
        );
        let steps = scenario(&shortest).steps;
        let killed = steps.iter().map(|step| match &step.operation {
            Some(Operation::Kill(nodes)) => nodes.len(),
            other => panic!("{other:?}\n{text}"),
        });
        assert_eq!(killed.sum::<usize>(), 3, "{text}");
        let all = tried.len();
        tried.sort();
        tried.dedup();
        assert_eq!(tried.len(), all, "a history was tried twice");
    }
    assert!(found > 5, "{found}");
}

/// Checks that a generated history keeps the base scenario's steps, faults and expectations.
#[test]
fn history_keeps_base_scenario() {
    let text = "[cluster]\nnodes = 2\nseed = 3\ncompat = [\"dead-members\"]\n[[fault]]\nstall = true\n\
        [[step]]\nat = \"1s\"\nkill = 2\nexpect = { node = 1, quorate = false }\n\
        [expect]\nexit_code = 4\n";
    let generator = generator(text, &[StepKind::Up, StepKind::Fault], 3);
    let nothing = scenario(&generator.nothing());
    assert_eq!(
        (nothing.seed, nothing.exit_code, nothing.faults.len()),
        (3, Some(4), 1)
    );
    assert!(nothing.compat.dead_members);
    for seed in 0..20 {
        let history = generator.history(seed);
        let scenario = scenario(&history);
        assert_eq!((scenario.seed, scenario.steps[0].expect.len()), (seed, 1));
        assert_eq!(
            (scenario.exit_code, scenario.faults[0].name.as_str()),
            (Some(4), "")
        );
    }
}

/// Checks that, with only safe vote changes, any two sets of nodes that were ever quorate share a
/// node, and that the whole cluster is quorate in the end.
#[test]
fn safe_votes_never_make_disjoint_sets_quorate() {
    use StepKind::{Kill, Partition, SetExpected, SetVotes, Up};
    let mut changes = 0;
    for cluster in [
        "nodes = 3",
        "nodes = 4",
        "nodes = 5\nvotes = [3, 1, 2, 1, 1]",
    ] {
        let text = format!("[cluster]\n{cluster}\n[[program]]\ncommand = 'a'\n");
        let base = BaseScenario::parse("base.toml", &text, &|_| Err("no file".to_owned()));
        let kinds = [Up, Kill, Partition, SetVotes, SetExpected];
        let generator = Generator::new(base.unwrap().with_safe_votes(), &kinds, 12);
        for history in (0..rounds(150) as u64).map(|seed| generator.history(seed)) {
            changes += history
                .operations()
                .filter(|name| name.starts_with("set_"))
                .count();
            let scenario = scenario(&history);
            let mut cluster = quorate_cluster::player::start(&scenario).unwrap();
            let mut quorate: BTreeSet<BTreeSet<u32>> = BTreeSet::new();
            for operation in scenario.operations() {
                cluster.operate(operation).unwrap();
                cluster.run_until_idle();
                let all = cluster
                    .nodes()
                    .filter_map(|node| Nodes::votequorum(&cluster, node));
                quorate.extend(
                    all.filter(|it| it.quorate)
                        .map(|it| BTreeSet::from_iter(it.members)),
                );
            }
            let meets_all =
                |one: &BTreeSet<u32>| quorate.iter().all(|other| !one.is_disjoint(other));
            assert!(quorate.iter().all(meets_all), "{}", history.to_toml());
            let is_quorate = |node| Nodes::votequorum(&cluster, node).unwrap().quorate;
            assert!(cluster.nodes().all(is_quorate), "{}", history.to_toml());
        }
    }
    assert!(changes > rounds(300), "{changes}");
}

const PROGRAM: &str = "[cluster]\nnodes = 3\n[[program]]\ncommand = 'a'\n";

/// Imitates a search with up to `jobs` parallel runs, of which the newest always ends first.
/// Returns each history's parent run, if any, and TOML text.
fn explored(generator: &Generator, jobs: usize) -> Vec<(Option<u64>, String)> {
    let (mut planner, mut running, mut all) = (Planner::new(generator), Vec::new(), Vec::new());
    while all.len() < 200 {
        let next = (running.len() < jobs)
            .then(|| planner.plan(500 + planner.next_run()))
            .flatten();
        if let Some(planned) = next {
            all.push((planned.parent, planned.history.to_toml()));
            running.push(planned);
            continue;
        }
        let planned = running
            .pop()
            .expect("only runs that are under way keep the next one waiting");
        let steps = planned.history.len();
        let point = Point {
            steps,
            wait: Duration::ZERO,
            node: 2,
            kind: PointKind::Call("cpg_mcast_joined".to_owned()),
            nth: 77,
            rank: 1,
            round: 0,
            is_setup: false,
            opens_round: false,
        };
        let behaviours = Vec::new();
        let points = vec![
            point.clone(),
            Point {
                steps: steps / 2,
                ..point
            },
        ];
        planner.end(
            planned,
            Some(Observations {
                points,
                behaviours,
                ..Observations::default()
            }),
        );
    }
    all
}

/// Returns how many of 1,500 histories wait for minutes, if each run reports `quiet`.
fn long_outages(quiet: QuietTime) -> usize {
    let generator = generator(PROGRAM, &[StepKind::Kill, StepKind::Up], 4);
    let mut planner = Planner::new(&generator);
    let is_long = |when: &When| matches!(when, When::After(wait) if wait.as_secs() >= 120);
    let has_long_outage = |seed: &u64| {
        let planned = planner.plan(*seed).expect("all earlier runs have ended");
        let steps = scenario(&planned.history).steps;
        let seen = Observations {
            quiet,
            ..Observations::default()
        };
        planner.end(planned, Some(seen));
        steps.iter().any(|step| is_long(&step.when))
    };
    (0..1500).filter(has_long_outage).count()
}

#[test]
fn long_outages_are_rare_if_they_are_costly() {
    let with_timers = |turns_per_second: u64| QuietTime {
        time: Duration::from_secs(50),
        turns: 50 * turns_per_second,
        follows_wall_clock: false,
    };
    // About one history in 10, and in 60.
    assert_matches!(long_outages(with_timers(1)), 100..200);
    assert_matches!(long_outages(with_timers(500)), 10..45);
    let in_real_time = QuietTime {
        follows_wall_clock: true,
        ..with_timers(1)
    };
    assert_eq!(long_outages(in_real_time), 0);
}

#[test]
fn cut_is_a_default_only_on_own_networks() {
    let is_default = |keys: &str| {
        let scenario = parse(&format!("{keys}\n{PROGRAM}")).unwrap();
        StepKind::Cut.is_default(&scenario)
    };
    assert!(is_default("own_network = true"));
    assert!(!is_default(""));
}

#[test]
fn derived_histories_do_not_depend_on_order_of_ends() {
    let generator = generator(PROGRAM, &StepKind::ALL, 12);
    let all = explored(&generator, 1);
    assert_eq!(all, explored(&generator, 16));
    let mut aimed = 0;
    for (run, (parent, text)) in (500..).zip(&all) {
        let Some(parent) = parent else {
            assert_eq!(*text, generator.history(run).to_toml());
            continue;
        };
        // A derived history must repeat its parent's seed and steps up to the inserted failure.
        let (own, of_parent) = (
            parse(text).unwrap(),
            parse(&all[*parent as usize].1).unwrap(),
        );
        assert_eq!(own.seed, of_parent.seed);
        assert!(!own.steps.is_empty(), "{text}");
        let steps =
            |scenario: &Scenario| Vec::from_iter(scenario.steps.iter().map(|step| step.to_toml()));
        let (own, of_parent) = (steps(&own), steps(&of_parent));
        let changed = own
            .iter()
            .zip(&of_parent)
            .take_while(|(one, other)| one == other)
            .count();
        aimed += usize::from(
            own.get(changed)
                .is_some_and(|step| step.contains("nth = 77, node = 2")),
        );
    }
    assert!(aimed > 20, "{aimed}");
}

#[test]
fn histories_with_progress_often_end_with_minority_down() {
    let base = format!("progress = 'true'\n{PROGRAM}");
    let kinds = Vec::from_iter(
        StepKind::ALL
            .into_iter()
            .filter(|kind| kind.is_default(&parse(&base).unwrap())),
    );
    let generator = generator(&base, &kinds, 12);
    let (mut minorities, mut without_start) = (0, 0);
    for seed in 0..200 {
        let scenario = scenario(&generator.history(seed));
        let (_, mut cluster) = quorate_cluster::player::run(&scenario).unwrap();
        cluster.run_until_idle();
        let quorate = cluster
            .nodes()
            .filter_map(|node| Nodes::votequorum(&cluster, node))
            .filter(|it| it.quorate);
        let lacks_one = quorate.map(|status| status.members.len()).max() == Some(2);
        minorities += usize::from(lacks_one);
        without_start += usize::from(
            lacks_one && matches!(scenario.operations().last(), Some(Operation::PowerOff(_))),
        );
    }
    assert!(
        minorities > 60 && without_start > 15,
        "{minorities} {without_start}"
    );
}

const WITH_DEVICE: &str = "totem {\nversion: 2\ncluster_name: c\n}\nnodelist {\n\
    node {\nnodeid: 1\nring0_addr: 192.0.2.1\n}\nnode {\nnodeid: 2\nring0_addr: 192.0.2.2\n}\n}\n\
    quorum {\nprovider: corosync_votequorum\ndevice {\nmodel: net\nvotes: 1\nnet {\nhost: 192.0.2.99\n}\n}\n}\n";

/// Runs generated histories, and returns three counts: histories in which a fourth node joined, in
/// which a vote change alone restored quorum, and in which two nodes lacked a quorum device's vote.
fn administer(cluster: &str, kinds: &[StepKind]) -> [usize; 3] {
    let text = format!("[cluster]\n{cluster}\n[[program]]\ncommand = 'a'\n");
    let base = BaseScenario::parse("base.toml", &text, &|_| Ok(WITH_DEVICE.into())).unwrap();
    let mut generator = Generator::new(base.with_safe_votes(), kinds, 12);
    let mut coverage = Coverage::default();
    coverage.calls.add("cpg_initialize", 3);
    generator.learn(&coverage);
    let mut counts = [0; 3];
    for history in (0..rounds(100) as u64).map(|seed| generator.history(seed)) {
        let scenario = scenario(&history);
        let (report, _) = quorate_cluster::player::run(&scenario).unwrap();
        assert!(
            report.is_success() && !report.is_void(),
            "{report:?}\n{}",
            history.to_toml()
        );
        let (mut cluster, mut seen, mut was_quorate) = (
            quorate_cluster::player::start(&scenario).unwrap(),
            [false; 3],
            true,
        );
        for operation in scenario.operations() {
            cluster.operate(operation).unwrap();
            cluster.run_until_idle();
            let all = Vec::from_iter(
                cluster
                    .nodes()
                    .filter_map(|node| Nodes::votequorum(&cluster, node)),
            );
            let is_quorate = all.iter().any(|it| it.quorate);
            seen[0] |= all
                .iter()
                .any(|it| it.members.len() == 4 && it.expected_votes == 4);
            seen[1] |= operation.key().starts_with("set_") && is_quorate && !was_quorate;
            seen[2] |= all
                .iter()
                .any(|it| it.members.len() == 2 && it.total_votes == 2);
            was_quorate = is_quorate;
        }
        counts
            .iter_mut()
            .zip(seen)
            .for_each(|(count, seen)| *count += usize::from(seen));
    }
    counts
}

#[test]
fn administration_adds_node_regains_quorum_and_fails_device() {
    use StepKind::{Kill, Partition, Pause, PowerOff, Qdevice, Reload, SetExpected, SetVotes, Up};
    let few = if is_long() { 10 } else { 0 };
    let grown = administer("nodes = 3", &[Up, Kill, Pause, Partition, PowerOff, Reload])[0];
    assert!(grown > few, "{grown}");
    administer("nodes = 3", &[Up, Reload, StepKind::LateReader]);
    for kind in [SetVotes, SetExpected] {
        assert!(
            administer("nodes = 3", &[Up, Kill, kind])[1] > few,
            "{kind}"
        );
    }
    let device = "config = 'corosync.conf'";
    let without_vote = administer(device, &[Up, Kill, Qdevice])[2];
    assert!(without_vote > few, "{without_vote}");
    administer(device, &StepKind::ALL);
}
