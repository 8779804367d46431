//! Nodes and times on the command line.

use std::time::Duration;

use quorate_sim::config::ClusterConfig;
use quorate_sim::scenario::parse_time;

/// The most nodes of a cluster, and so of a range.
const MAX_NODES: u32 = 2000;

/// The longest timeout.
const MAX_SECONDS: u64 = 1_000_000_000_000;

/// The ids and names of a cluster's nodes.
#[derive(Debug, Default)]
pub(crate) struct NodeNames(Vec<(u32, String)>);

impl NodeNames {
    pub(crate) fn of_config(config: &ClusterConfig) -> Self {
        let nodes = config.nodes().iter();
        Self(nodes.map(|node| (node.id.0, node.name.clone())).collect())
    }

    pub(crate) fn of_status(status: quorate_control::Status) -> Self {
        Self(
            status
                .nodes
                .into_iter()
                .map(|node| (node.id, node.name))
                .collect(),
        )
    }

    /// The id that a word is or names. Whether the cluster has an id is for the caller to say.
    pub(crate) fn node(&self, word: &str) -> Result<u32, String> {
        let named = || {
            self.0
                .iter()
                .find(|(_, name)| name == word)
                .map(|(id, _)| *id)
        };
        let id = word.parse().ok().or_else(named);
        id.ok_or_else(|| format!("'{word}': expected the id or the name of a node"))
    }

    /// The ids of a list such as `1,3-5,alpha`.
    pub(crate) fn list(&self, word: &str) -> Result<Vec<u32>, String> {
        let item = |item: &str| {
            let ends = item.split_once('-');
            match ends.map(|(first, last)| (first.parse::<u32>(), last.parse::<u32>())) {
                Some((Ok(first), Ok(last))) if first <= last && last - first < MAX_NODES => {
                    Some((first..=last).collect())
                }
                _ => self.node(item).ok().map(|id| vec![id]),
            }
        };
        let items: Option<Vec<Vec<u32>>> = word.split(',').map(item).collect();
        let expected = "expected ids or names of nodes, as in 1,2 or 2-4";
        items
            .map(|items| items.concat())
            .ok_or_else(|| format!("'{word}': {expected}"))
    }
}

/// A timeout: a time, or a number of seconds.
pub(crate) fn timeout(text: &str) -> Result<Duration, String> {
    let time = text
        .parse()
        .map(Duration::from_secs)
        .ok()
        .or_else(|| parse_time(text));
    time.filter(|time| !time.is_zero() && time.as_secs() <= MAX_SECONDS)
        .ok_or_else(|| {
            format!(
                "expected a time like 90, 10s or 1m30s, above 0 and at most {MAX_SECONDS} seconds"
            )
        })
}

/// An interval: a time, or a number of milliseconds.
pub(crate) fn interval(text: &str) -> Result<Duration, String> {
    let time = text
        .parse()
        .map(Duration::from_millis)
        .ok()
        .or_else(|| parse_time(text));
    let time = time.filter(|time| (10..=3_600_000).contains(&time.as_millis()));
    time.ok_or_else(|| "expected a time like 500ms or 2s, from 10ms to 1h".to_owned())
}

/// A time as [`timeout`] reads it.
pub(crate) fn timeout_text(time: Duration) -> String {
    match time.subsec_nanos() {
        0 => time.as_secs().to_string(),
        _ => format!("{}us", time.as_micros()),
    }
}
