//! Compares what the simulated node has reported with what the recorded node reported.

use std::time::Duration;

use quorate_scenario::log::{NodeView, View};

use super::Deviation;
use super::events::{Observation, RecordedEvent};
use crate::log_text::{ParsedNotification as Parsed, parse_notification};

/// Returns the differences from `observation`, which is one recorded change, in the order of the
/// recording's lines. The last argument describes the simulated node: the virtual time, its
/// notifications, and its *view* (votequorum's state), which is `None` if the node is down.
pub(super) fn deviations(
    event: &RecordedEvent,
    observation: &Observation,
    (at, notifications, view): (Duration, &[String], Option<&View>),
) -> Vec<Deviation> {
    let mut deviations = Vec::new();
    let mut deviates = |line, text| deviations.push(Deviation { line, at, text });
    // Compare the notifications by position. A notification that only one list has counts as
    // different.
    let recorded = |n: usize| observation.notifications.get(n);
    let simulated = |n: usize| notifications.get(n);
    let same = |n| match (recorded(n), simulated(n)) {
        (Some((_, one)), Some(other)) => is_same(one, other),
        _ => false,
    };
    let longest = observation.notifications.len().max(notifications.len());
    // A missing notification shifts all later ones; only the first difference is reported.
    if let Some(n) = (0..longest).find(|&n| !same(n)) {
        // A surplus simulated notification has no line, so it is reported at the last recorded one.
        let last = observation
            .notifications
            .last()
            .map_or(event.line, |(line, _)| *line);
        let line = recorded(n).map_or(last, |(line, _)| *line);
        let [was, is] = [recorded(n).map(|(_, text)| text), simulated(n)]
            .map(|text| text.map_or("none", String::as_str));
        deviates(
            line,
            format!("notification: recorded {was}, simulated {is}"),
        );
    }
    if let Some((line, recorded)) = &observation.view {
        match view {
            None => deviates(*line, "in the simulation the node is down".to_owned()),
            Some(view) => {
                let differences = differences(recorded, view);
                if !differences.is_empty() {
                    deviates(*line, differences.join("; "));
                }
            }
        }
    }
    deviations
}

/// Returns whether the texts of two notifications are equal, apart from the ids of rings.
fn is_same(one: &str, other: &str) -> bool {
    match (parse_notification(one), parse_notification(other)) {
        (
            Some(Parsed::NodeList { members: one, .. }),
            Some(Parsed::NodeList { members: other, .. }),
        ) => one == other,
        _ => one == other,
    }
}

/// Describes each value in which two views differ.
fn differences(recorded: &View, simulated: &View) -> Vec<String> {
    let mut differences = Vec::new();
    let mut differ = |name: &str, was: String, is: String| {
        if was != is {
            differences.push(format!("{name}: recorded {was}, simulated {is}"));
        }
    };
    for ((name, was), (_, is)) in fields(recorded).into_iter().zip(fields(simulated)) {
        differ(name, was, is);
    }
    for was in &recorded.nodes {
        if let Some(is) = simulated.nodes.iter().find(|node| node.id == was.id) {
            differ(&format!("node {}", was.id), describe(was), describe(is));
        }
    }
    differences
}

/// Lists the compared values of a view, with their names. The votes and states of the individual
/// nodes are compared separately.
fn fields(view: &View) -> [(&'static str, String); 8] {
    let known = Vec::from_iter(view.nodes.iter().map(|node| node.id));
    [
        ("members", format!("{:?}", view.members)),
        ("quorate", view.quorate.to_string()),
        ("votes", view.votes.to_string()),
        ("expected votes", view.expected.to_string()),
        ("highest expected votes", view.highest_expected.to_string()),
        ("quorum", view.quorum.to_string()),
        ("flags", view.flags.to_string()),
        ("known nodes", format!("{known:?}")),
    ]
}

fn describe(node: &NodeView) -> String {
    format!(
        "state {} votes {} expected {} device {}",
        node.state, node.votes, node.expected, node.device
    )
}
