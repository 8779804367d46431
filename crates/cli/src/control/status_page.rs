//! Builds the page with which `quorate ctl status` and `quorate watch` show a served cluster.
//!
//! A real corosync reveals only one node's view. A served cluster reports the state of all its
//! nodes, so this page shows each node's own ring, votes and programs.

use std::collections::BTreeMap;

use quorate_scenario::DaemonState;
use quorate_scenario::message::{Connection, NodeStatus, Status};
use quorate_timeline::text::{groups, ranges};
use ratatui::style::Style;

use crate::page::{ABSENT, BAD, GOOD, PLAIN, Page, Row, WARNING};

/// The maximum number of failed expectations that the page lists. Further failures are only
/// counted.
const MAX_FAILURES: usize = 3;

pub(crate) fn page(status: &Status) -> Page {
    // A program with several connections is listed once.
    let mut programs: BTreeMap<u32, Vec<String>> = BTreeMap::new();
    for connection in &status.connections {
        let programs = programs.entry(connection.node).or_default();
        let name = program_name(connection);
        if !programs.contains(&name) {
            programs.push(name);
        }
    }
    // The first column fits the longest node id, and at least its heading "node".
    let ids = status.nodes.iter().map(|node| node.id.to_string().len());
    let width = ids.max().unwrap_or(0).max(4);
    let rows = status.nodes.iter().map(|node| {
        let programs = programs.get(&node.id).map(|names| names.join(" "));
        row(node, width, &programs.unwrap_or_default())
    });
    let events = status.events.iter().map(|event| {
        let node = event.node.map(|node| format!("node {node}"));
        let place = node.unwrap_or_else(|| "cluster".to_owned());
        format!("{:>18} {place:<10} {}", seconds(event.time_us), event.text)
    });
    // At speed 0, virtual time advances only on request.
    let pace = match status.speed {
        0.0 => "on request".to_owned(),
        1.0 => "with real time".to_owned(),
        speed => format!("{speed} times as fast as real time"),
    };
    let time = seconds(status.time_us);
    Page {
        title: format!(" cluster {}, {time}, advances {pace}", status.name),
        summary: summary(status),
        heading: format!(
            "{:>width$} {:<8} {:<7} {:>5} {:>8} {:<7} {:<9} {:<10} programs",
            "node", "state", "quorate", "votes", "has/need", "qdevice", "ring", "members"
        ),
        rows: rows.collect(),
        events: events.collect(),
        ..Page::default()
    }
}

/// Formats a time in microseconds as seconds, as in `12.345678 s`.
fn seconds(time_us: u64) -> String {
    format!("{}.{:06} s", time_us / 1_000_000, time_us % 1_000_000)
}

/// Returns `NAME(PID)` for the process of a connection, or only the process id if the name is
/// unknown.
fn program_name(connection: &Connection) -> String {
    match connection.program.as_str() {
        "" => connection.process.to_string(),
        name => format!("{name}({})", connection.process),
    }
}

/// Returns the lines above the table of nodes: the number of quorate nodes, the partitions, the
/// scenario's remaining steps and the failures.
fn summary(status: &Status) -> Vec<(Style, String)> {
    // The first line counts the nodes. A paused or leaving node counts as up.
    let up = status
        .nodes
        .iter()
        .filter(|node| node.state() != DaemonState::Down);
    let quorate = status.nodes.iter().filter(|node| node.quorate).count();
    let activity = if status.idle { "" } else { ", not idle" };
    let (up, all) = (up.count(), status.nodes.len());
    let mut summary = vec![(
        if quorate > 0 { GOOD } else { BAD },
        format!("{quorate} of {all} nodes quorate, {up} up{activity}"),
    )];
    // A single group means that the network is not partitioned.
    if status.groups.len() > 1 {
        summary.push((WARNING, format!("partitions: {}", groups(&status.groups))));
    }
    if status.steps_left > 0 {
        let text = format!("{} steps of the scenario remain", status.steps_left);
        summary.push((PLAIN, text));
    }
    let mut errors: Vec<String> = status.log_error.iter().cloned().collect();
    let failures = status.failures.iter().take(MAX_FAILURES);
    errors.extend(failures.map(|failure| format!("FAILED: {failure}")));
    let more = status.failures.len().saturating_sub(MAX_FAILURES);
    if more > 0 {
        errors.push(format!("{more} more expectations FAILED"));
    }
    if status.violations > 0 {
        errors.push(format!(
            "{} violations of quorum invariants",
            status.violations
        ));
    }
    summary.extend(errors.into_iter().map(|error| (BAD, error)));
    summary
}

/// Returns one node's row in the table of nodes. `width` is the width of the column with the node
/// ids, and `programs` lists the programs that are connected to the node.
fn row(node: &NodeStatus, width: usize, programs: &str) -> Row {
    let (id, running) = (node.id, node.running.as_str());
    if node.state() == DaemonState::Down {
        let line = format!("{id:>width$} down");
        return Row {
            style: ABSENT,
            short: line.clone(),
            line,
        };
    }
    let (style, state) = match node.state() {
        DaemonState::Up if node.quorate => (GOOD, "quorate"),
        DaemonState::Up => (BAD, "NOT QUO."),
        _ => (WARNING, running),
    };
    let quorate = if node.quorate { "yes" } else { "NO" };
    let votes = format!("{}/{}", node.total_votes, node.quorum);
    let qdevice = match &node.qdevice {
        None => "-",
        Some(device) if !device.alive => "silent",
        Some(device) if device.casts_vote => "votes",
        Some(_) => "no vote",
    };
    // corosync's tools print a ring's id in hexadecimal too.
    let ring = format!("{:x}.{:x}", node.ring.node, node.ring.seq);
    Row {
        style,
        line: format!(
            "{id:>width$} {running:<8} {quorate:<7} {:>5} {votes:>8} {qdevice:<7} {ring:<9} {:<10} {programs}",
            node.votes,
            ranges(&node.members),
        ),
        short: format!("{id:>width$} {state:<8} {votes}"),
    }
}
