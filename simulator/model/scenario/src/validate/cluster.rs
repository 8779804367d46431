//! Validates the table `[cluster]`, which gives the nodes and their configuration.

use std::collections::BTreeSet;

use quorate_engine::{Compat, NodeId};
use toml::{Spanned, Value};

use super::source::Source;
use crate::error::{ScenarioError, ScenarioErrorKind};
use crate::node_names::MAX_NODES;
use crate::scenario::Scenario;
use crate::toml_schema::RawCluster;
use crate::toml_values::number;
use quorate_conf::{ClusterConfig, Machine, is_quorum_key};

/// Validates the table `[cluster]`, and returns a scenario in which only the cluster's fields are
/// set.
pub(super) fn cluster(
    source: &Source<'_>,
    raw: &Spanned<RawCluster>,
) -> Result<Scenario, ScenarioError> {
    let cluster = raw.get_ref();
    let mut warnings = Vec::new();
    // The configuration is either generated for the given nodes, or read from a corosync.conf.
    let mut config = match (&cluster.nodes, &cluster.config) {
        (Some(nodes), None) => {
            let ids = node_ids(nodes.get_ref());
            ClusterConfig::with_nodes(source.require(ids, nodes, ScenarioErrorKind::Nodes)?)
        }
        (None, Some(file)) => {
            let text = source.content(file)?;
            let machine = machine(source, cluster, &mut warnings)?;
            ClusterConfig::parse_on(&machine, file.get_ref(), text)?
        }
        _ => return source.fail(raw, "requires either nodes or config"),
    };
    // The key `votes` and the table `[cluster.quorum]` override the generated or parsed
    // configuration.
    if let Some(votes) = &cluster.votes {
        let count = config.nodes().len();
        let reason = format!(
            "expected one number for all nodes, or a list with one for each of {count} nodes"
        );
        source.require(set_votes(&mut config, votes.get_ref()), votes, reason)?;
    }
    for (name, value) in &cluster.quorum {
        let result = set_quorum_key(&mut config, name, value.get_ref());
        result.map_err(|text| source.error(value.span(), ScenarioErrorKind::Key(text)))?;
    }
    let mut compat = Compat::default();
    for word in &cluster.compat {
        let added = add_compat(&mut compat, word.get_ref());
        source.require(added, word, ScenarioErrorKind::Compat)?;
    }
    Ok(Scenario {
        config,
        seed: cluster.seed.unwrap_or(0),
        compat,
        start: cluster.start.unwrap_or(true),
        warnings,
        ..Scenario::default()
    })
}

/// Returns the `Machine` that resolves the host names and checks the paths in the scenario's
/// corosync.conf.
fn machine(
    source: &Source<'_>,
    cluster: &RawCluster,
    warnings: &mut Vec<String>,
) -> Result<Machine, ScenarioError> {
    let mut machine = Machine::default();
    if let Some(file) = &cluster.hosts {
        (machine, *warnings) = machine.with_hosts_file(file.get_ref(), &source.content(file)?);
    }
    if cluster.other_machine {
        machine = machine.other();
    }
    Ok(machine)
}

/// Reads the key `nodes`, which is a number of nodes or a list of unique ids above 0.
fn node_ids(value: &Value) -> Option<Vec<u32>> {
    let limit = MAX_NODES as usize;
    let ids: Vec<u32> = match value {
        // One id too many is enough to refuse a huge count, without allocating all its ids.
        Value::Integer(_) => (1..=number(value)?).take(limit + 1).collect(),
        Value::Array(ids) => ids.iter().map(number).collect::<Option<_>>()?,
        _ => return None,
    };
    let is_unique = BTreeSet::from_iter(&ids).len() == ids.len();
    ((1..=limit).contains(&ids.len()) && is_unique && !ids.contains(&0)).then_some(ids)
}

/// Applies the key `votes`, which is one number for all nodes or a list with a number for each
/// node. Returns `None` if the value is neither.
fn set_votes(config: &mut ClusterConfig, value: &Value) -> Option<()> {
    let nodes: Vec<NodeId> = config.nodes().iter().map(|node| node.id).collect();
    let votes: Vec<u32> = match value {
        Value::Integer(_) => vec![number(value)?; nodes.len()],
        Value::Array(votes) if votes.len() == nodes.len() => {
            votes.iter().map(number).collect::<Option<_>>()?
        }
        _ => return None,
    };
    for (node, votes) in nodes.into_iter().zip(votes) {
        config.set_votes(node, votes);
    }
    Some(())
}

/// Sets a key of `[cluster.quorum]`, or returns the reason why the key or its value is invalid.
/// `true` and `false` are stored as 1 and 0, as corosync.conf writes them.
fn set_quorum_key(config: &mut ClusterConfig, name: &str, value: &Value) -> Result<(), String> {
    if !is_quorum_key(name) {
        return Err(format!(
            "quorum.{name}: votequorum does not read such a key"
        ));
    }
    let text = match value {
        Value::Integer(number) => number.to_string(),
        Value::Boolean(on) => u8::from(*on).to_string(),
        Value::String(text) => text.clone(),
        _ => return Err("expected a number or a text".to_owned()),
    };
    let result = config.set_quorum(name, &text);
    result.map_err(|error| error.to_string())
}

/// Turns on the behaviour of corosync that a word of the key `compat` names, such as
/// `dead-members`. Returns `None` if the word is unknown.
pub fn add_compat(compat: &mut Compat, word: &str) -> Option<()> {
    match word {
        // Stored files have the second word.
        "corosync-3.2" | "corosync-main" => compat.has_extra_info = true,
        "dead-members" => compat.dead_members = true,
        // These words describe the default.
        "corosync-3.1" | "uint8-quorum" | "lost-tracking" | "wrapping-votes" | "no-extra-info" => {}
        _ => return None,
    }
    Some(())
}
