//! Generation and shrinking of random histories.

use std::collections::BTreeSet;

use quorate_scenario::{Coverage, DaemonState, Nodes, Operation, Scenario};
use quorate_sim::search::{BaseScenario, Generator, History, StepKind, shrink};
use quorate_testkit::random::is_long;

use crate::scenarios::parse;

fn generator(text: &str, kinds: &[StepKind], steps: usize) -> Generator {
    let base = BaseScenario::parse("base.toml", text, &|_| Err("no file".to_owned()));
    Generator::new(base.unwrap(), kinds, steps)
}

fn scenario(history: &History) -> Scenario {
    let text = history.to_toml();
    parse(&text).unwrap_or_else(|error| panic!("{text}\n{}", error.render()))
}

/// Also checks that every step is possible and that no invariant is violated.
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
        let text = format!("[cluster]\n{nodes}\n[[step]]\nat = \"1s\"\nkill = 2\n");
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
            let (report, _) = quorate_sim::scenario::run(&scenario).unwrap();
            let failed: Vec<_> = report.failures().collect();
            assert!(failed.is_empty(), "{failed:?}\n{}", history.to_toml());
        }
    }
}

/// Without programs no call comes, and no message is delivered.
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
        let (report, mut cluster) = quorate_sim::scenario::run(&scenario(&history)).unwrap();
        assert!(report.is_success(), "{report:?}\n{}", history.to_toml());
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
    assert!(uniform >= 5, "{uniform}");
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
            assert!(matches!(operation, Operation::Kill(_) | Operation::Up(_)));
        }
    }
    assert_eq!(StepKind::named("set_votes"), Some(StepKind::SetVotes));
    assert_eq!(StepKind::named("reload"), None);
}

/// Whether node 1 lost quorum by the failure of others, not by a partition.
fn lost_by_failures(history: &History) -> bool {
    let (_, mut cluster) = quorate_sim::scenario::run(&scenario(history)).unwrap();
    cluster.run_until_idle();
    let down = cluster
        .nodes()
        .filter(|node| cluster.engine(*node).is_none())
        .count();
    let first = cluster.nodes().next().and_then(|node| cluster.engine(node));
    down >= 3 && first.is_some_and(|engine| !engine.is_quorate())
}

/// Three of five nodes have to fail.
#[test]
fn shrink_finds_shortest_failing_history() {
    let generator = generator(
        "name = \"five\"\n[cluster]\nnodes = 5\n",
        &StepKind::ALL,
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
        let shortest = shrink(&history, &mut |history| {
            tried.push(history.to_toml());
            lost_by_failures(history)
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

/// The base scenario keeps its steps, faults and expectations.
#[test]
fn history_keeps_base_scenario() {
    let text = "[cluster]\nnodes = 2\nseed = 3\ncompat = [\"uint8-quorum\"]\n[[fault]]\nstall = true\n\
        [[step]]\nat = \"1s\"\nkill = 2\nexpect = { node = 1, quorate = false }\n\
        [expect]\nexit_code = 4\n";
    let generator = generator(text, &[StepKind::Up, StepKind::Fault], 3);
    let nothing = scenario(&generator.nothing());
    assert_eq!(
        (nothing.seed, nothing.exit_code, nothing.faults.len()),
        (3, Some(4), 1)
    );
    assert!(nothing.compat.uint8_quorum);
    for seed in 0..20 {
        let history = generator.history(seed);
        let scenario = scenario(&history);
        assert_eq!(scenario.steps[0].expect.len(), 1);
        assert_eq!(
            (scenario.exit_code, scenario.faults[0].name.as_str()),
            (Some(4), "")
        );
    }
}

/// Any two sets of nodes that were ever quorate have a node in common, and the whole cluster is quorate in the end.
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
        for history in (0..150).map(|seed| generator.history(seed)) {
            changes += history
                .operations()
                .filter(|name| name.starts_with("set_"))
                .count();
            let scenario = scenario(&history);
            let mut cluster = quorate_sim::scenario::start(&scenario).unwrap();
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
    assert!(changes > 300, "{changes}");
}
