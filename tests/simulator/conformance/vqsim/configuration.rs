//! Random quorum configurations for the comparisons with `corosync-vqsim`.
//!
//! They have no explicit `wait_for_all`, no `last_man_standing`, and no fewer expected votes than nodes. vqsim runs the
//! activate phase before it delivers the messages of the process phase, so its results for those depend on races between
//! its nodes. `conformance/histories` compares these options with real clusters.

use std::fmt::Write;

use quorate_engine::{NodelistEntry, QuorumConfig};
use quorate_random::Rng;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Group {
    Plain,
    Votes,
    ExpectedVotes,
    TwoNode,
    TieBreaker,
}

pub(crate) const GROUPS: [Group; 5] = [
    Group::Plain,
    Group::Votes,
    Group::ExpectedVotes,
    Group::TwoNode,
    Group::TieBreaker,
];

pub(crate) fn random(group: Group, random: &mut Rng) -> QuorumConfig {
    let count = match group {
        Group::TwoNode => 2,
        _ => 2 + random.below(5),
    };
    let mut ids: Vec<u32> = (1..=9).collect();
    while ids.len() > count {
        ids.remove(random.below(ids.len()));
    }
    let mut config = QuorumConfig::with_nodes(ids.clone());
    match group {
        Group::Plain => {}
        Group::Votes => {
            for entry in &mut config.nodelist {
                let votes = if random.chance(20) { 100 } else { 4 };
                entry.quorum_votes = Some(u32::try_from(random.below(votes)).unwrap());
            }
        }
        Group::ExpectedVotes => {
            let votes = count + random.below(count + 2);
            config.expected_votes = Some(u32::try_from(votes).unwrap());
        }
        Group::TwoNode => {
            config.two_node = true;
            config.wait_for_all = Some(random.chance(50)).filter(|&on| !on);
        }
        Group::TieBreaker => {
            config.auto_tie_breaker = true;
            config.auto_tie_breaker_node = match random.below(4) {
                0 => None,
                1 => Some("lowest".to_owned()),
                2 => Some("highest".to_owned()),
                _ => {
                    let list: Vec<_> = (0..=random.below(3)).map(|_| random.pick(&ids)).collect();
                    Some(
                        list.iter()
                            .map(u32::to_string)
                            .collect::<Vec<_>>()
                            .join(" "),
                    )
                }
            };
        }
    }
    config
}

/// The configuration as a corosync.conf for vqsim, which requires one key per line.
pub(crate) fn file_of(config: &QuorumConfig) -> String {
    let mut text = String::from("totem {\n version: 2\n cluster_name: x\n}\nquorum {\n");
    text += " provider: corosync_votequorum\n";
    if let Some(votes) = config.expected_votes {
        writeln!(text, " expected_votes: {votes}").unwrap();
    }
    for (key, on) in [
        ("two_node", config.two_node),
        ("auto_tie_breaker", config.auto_tie_breaker),
    ] {
        if on {
            writeln!(text, " {key}: 1").unwrap();
        }
    }
    if let Some(on) = config.wait_for_all {
        writeln!(text, " wait_for_all: {}", u8::from(on)).unwrap();
    }
    if let Some(node) = &config.auto_tie_breaker_node {
        writeln!(text, " auto_tie_breaker_node: {node}").unwrap();
    }
    text += "}\nnodelist {\n";
    for NodelistEntry { node, quorum_votes } in &config.nodelist {
        write!(
            text,
            " node {{\n  ring0_addr: 127.0.0.{node}\n  nodeid: {node}\n"
        )
        .unwrap();
        if let Some(votes) = quorum_votes {
            writeln!(text, "  quorum_votes: {votes}").unwrap();
        }
        text += " }\n";
    }
    text + "}\n"
}
