//! Compares the advice on split brains with random histories of the model, for generated files.

use quorate_cluster::Cluster;
use quorate_conf::{Advice, ClusterConfig};
use quorate_engine::{Compat, NodeId};
use quorate_scenario::Operation;
use quorate_testkit::Random;
use quorate_testkit::check_files::File;
use quorate_testkit::random::{is_long, rounds};

use crate::Check;

const HISTORIES: usize = 12;
const STEPS: usize = 12;

fn started(file: &File, seed: u64) -> Cluster {
    let config = ClusterConfig::parse("new.conf", file.text().as_bytes()).unwrap();
    let mut cluster = Cluster::new(config, Compat::default(), seed);
    cluster.start_qnetd();
    cluster.start_all().unwrap();
    cluster.run_until_idle();
    cluster
}

/// Applies an operation, if it is possible, and returns whether two sides then have quorum for good.
fn splits(cluster: &mut Cluster, operation: &Operation) -> bool {
    let _ = cluster.operate(operation);
    cluster.run_until_idle();
    cluster.take_log();
    let is_quorate = |node: &NodeId| cluster.engine(*node).is_some_and(|it| it.is_quorate());
    let groups = cluster.groups().into_iter();
    groups.filter(|side| side.iter().any(is_quorate)).count() > 1
}

fn random_operation(random: &mut Random, nodes: u32) -> Operation {
    let one = vec![NodeId(1 + random.below(nodes))];
    let some = Vec::from_iter((1..=nodes).filter(|_| random.one_in(2)).map(NodeId));
    let chosen = if some.is_empty() || random.one_in(2) {
        one
    } else {
        some
    };
    match random.below(16_u32) {
        0 => Operation::Heal,
        1 => Operation::Kill(chosen),
        2 => Operation::Leave(chosen),
        3 | 4 => Operation::Up(chosen),
        5 | 6 => Operation::Restart(chosen),
        7 if random.one_in(2) => Operation::QnetdDown,
        7 => Operation::QnetdUp,
        _ => {
            let mut sides = vec![Vec::new(); random.pick(&[2, 2, 3, nodes as usize])];
            let server = random.one_in(4).then_some(NodeId::QDEVICE);
            for node in (1..=nodes).map(NodeId).chain(server) {
                let side = random.below(sides.len());
                sides[side].push(node);
            }
            sides.retain(|side| !side.is_empty());
            Operation::Partition(sides)
        }
    }
}

fn random_split_brain(file: &File, random: &mut Random) -> Option<Vec<String>> {
    (0..rounds(5 * HISTORIES)).find_map(|seed| {
        let mut cluster = started(file, seed as u64);
        let mut history = Vec::new();
        let has_split = (0..STEPS).any(|_| {
            let operation = random_operation(random, file.nodes() as u32);
            history.push(operation.to_string());
            splits(&mut cluster, &operation)
        });
        has_split.then_some(history)
    })
}

fn split_advice(file: &File) -> Vec<Advice> {
    let mut advice = Check::of(file).verdict().advice;
    advice.retain(|advice| advice.split_brain);
    advice
}

fn followed(file: &File, advice: &Advice) -> File {
    advice.fix.iter().fold(file.clone(), |file, (key, value)| {
        file.with(&format!("{key}={}", value.as_deref().unwrap_or_default()))
    })
}

#[test]
fn advice_appears_exactly_if_a_history_has_two_quorate_sides() {
    let mut random = Random::new(1);
    let mut counts = [0, 0];
    for _ in 0..if is_long() { 300 } else { 25 } {
        let file = File::with_random_quorum(&mut random);
        let verdict = Check::of(&file).verdict();
        if !verdict.valid {
            continue;
        }
        let blamed = Vec::from_iter(verdict.advice.iter().filter(|advice| advice.split_brain));
        counts[usize::from(blamed.is_empty())] += 1;
        for advice in &blamed {
            let history = advice.history.as_ref().unwrap();
            let mut cluster = started(&file, if history.is_race { 1 } else { 7 });
            let steps = &history.steps;
            let ends = steps
                .iter()
                .map(|step| splits(&mut cluster, &toml::from_str(step).unwrap()));
            assert_eq!(ends.last(), Some(true), "{advice:#?}\n{}", file.text());
        }
        if blamed.is_empty() {
            let history = random_split_brain(&file, &mut random);
            assert_eq!(history, None, "{}", file.text());
            for advice in verdict
                .advice
                .iter()
                .filter(|advice| !advice.fix.is_empty())
            {
                // Other votes can bring a harmless setting into effect, and the advice must say so.
                for brought in split_advice(&followed(&file, advice)) {
                    let is_named = advice.brings.iter().any(|it| it.starts_with(&brought.key));
                    let is_recommended = advice.fix.contains_key(&brought.key);
                    assert!(is_named && !is_recommended, "{advice:#?}\n{}", file.text());
                }
            }
        }
    }
    assert!(counts.iter().all(|count| *count >= 5), "{counts:?}");
}

#[test]
fn each_kind_is_named_and_its_fix_helps() {
    let lms =
        "quorum.device.model=net quorum.device.net.host=10.0.0.100 quorum.device.net.algorithm=lms";
    for &nodes in if is_long() { &[6, 12, 32][..] } else { &[6] } {
        for (changes, key) in [
            ("quorum.two_node=1", "quorum.two_node"),
            ("quorum.auto_tie_breaker=1", "quorum.auto_tie_breaker"),
            (
                "quorum.auto_tie_breaker=1 quorum.auto_tie_breaker_node=highest",
                "quorum.auto_tie_breaker",
            ),
            (
                "quorum.auto_tie_breaker=1 quorum.auto_tie_breaker_node=5+2",
                "quorum.auto_tie_breaker",
            ),
            (
                "quorum.last_man_standing=1 quorum.wait_for_all=1",
                "quorum.last_man_standing",
            ),
            ("quorum.allow_downscale=1", "quorum.allow_downscale"),
            (
                "quorum.allow_downscale=1 quorum.expected_votes=3",
                "quorum.allow_downscale",
            ),
            ("quorum.expected_votes=3", "quorum.expected_votes"),
            (lms, "quorum.device.net.algorithm"),
        ] {
            let file = File::of(nodes).with(changes);
            let advice = split_advice(&file);
            assert_eq!(
                Vec::from_iter(advice.iter().map(|it| &it.key)),
                [key],
                "{nodes} {changes}"
            );
            assert_eq!(
                split_advice(&followed(&file, &advice[0])),
                [],
                "{nodes} {changes}"
            );
        }
    }
}

#[test]
fn every_effective_setting_is_named_and_no_ignored_one() {
    for (file, keys) in [
        (
            File::of(2).with("quorum.two_node=1 quorum.expected_votes=1"),
            &["two_node", "expected_votes"][..],
        ),
        (
            File::of(5).with("quorum.last_man_standing=1 quorum.expected_votes=3"),
            &["last_man_standing", "expected_votes"],
        ),
        (
            File::of(5).with("quorum.expected_votes=3 quorum.allow_downscale=1"),
            &["allow_downscale"],
        ),
        (
            File::of(5).with("quorum.expected_votes=3 quorum.expected_votes_tracking=1"),
            &[],
        ),
        (File::of(5).with("quorum.auto_tie_breaker=1"), &[]),
        (
            File::of(4).with("quorum.two_node=1 quorum.auto_tie_breaker=1"),
            &["auto_tie_breaker"],
        ),
        (
            File::with_votes(&[2, 1, 1, 1]).with("quorum.last_man_standing=1"),
            &[],
        ),
    ] {
        let advice = split_advice(&file);
        let named = Vec::from_iter(advice.iter().map(|it| it.key.trim_prefix("quorum.")));
        assert_eq!(named, keys, "{}", file.text());
    }
}
