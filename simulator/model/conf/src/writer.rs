//! Writes cmap keys as the text of a corosync.conf, and generates the file for a cluster with one
//! more node.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::IpAddr;

use quorate_engine::NodeId;

use crate::ClusterConfig;
use crate::keys::node_key;

/// A section of the corosync.conf that is being written, with its keys and subsections.
#[derive(Default)]
struct SectionTree {
    values: Vec<(String, String)>,
    /// The subsections, by name and index. Only the repeatable sections `node` and `interface` have
    /// an index, which is the N of cmap keys like `nodelist.node.N.name`.
    sections: BTreeMap<(String, Option<u32>), SectionTree>,
}

impl SectionTree {
    /// Adds a key, and creates the subsections that the dots in its name imply.
    fn insert(&mut self, key: &str, value: String) {
        let Some((name, rest)) = key.split_once('.') else {
            return self.values.push((key.to_owned(), value));
        };
        let numbered = rest
            .split_once('.')
            .and_then(|(number, rest)| Some((number.parse().ok()?, rest)));
        let (number, rest) = match (name, numbered) {
            ("node" | "interface", Some((number, rest))) => (Some(number), rest),
            _ => (None, rest),
        };
        // The cmap keys member.N stand in the file as repeated lines memberaddr.
        let rest = if name == "member" { "memberaddr" } else { rest };
        self.sections
            .entry((name.to_owned(), number))
            .or_default()
            .insert(rest, value);
    }

    fn write(&self, text: &mut String, indent: &str) -> std::fmt::Result {
        for (key, value) in &self.values {
            writeln!(text, "{indent}{key}: {value}")?;
        }
        for ((name, number), section) in &self.sections {
            writeln!(text, "{indent}{name} {{")?;
            if let ("interface", Some(number)) = (&name[..], number) {
                writeln!(text, "{indent}    linknumber: {number}")?;
            }
            section.write(text, &format!("{indent}    "))?;
            writeln!(text, "{indent}}}")?;
        }
        Ok(())
    }
}

/// Returns the text of a corosync.conf that has these cmap keys. Each item is a key's name and its
/// value as text.
pub fn file_text<K: AsRef<str>>(keys: impl IntoIterator<Item = (K, String)>) -> String {
    let mut file = SectionTree::default();
    for (key, value) in keys {
        // cmap has an account's id in the key's name, as in uidgid.config.uid.7, but the file has
        // the id as the value.
        let account = key.as_ref().strip_prefix("uidgid.config.");
        match account.and_then(|rest| rest.split_once('.')) {
            Some((kind, id)) => file.insert(&format!("uidgid.{kind}"), id.to_owned()),
            None => file.insert(key.as_ref(), value),
        }
    }
    let mut text = String::new();
    // Writing to a string does not fail.
    let _ = file.write(&mut text, "");
    text
}

impl ClusterConfig {
    /// Adds a node at the end of the node list as an administrator would, and returns the new
    /// node's id and the text of the new corosync.conf. Returns `None` if no id or address is left.
    ///
    /// The node's id and addresses follow the highest ones in use. `two_node` is removed, and
    /// `expected_votes` is raised by one if it is set.
    #[must_use]
    pub fn with_added_node(&self) -> Option<(NodeId, String)> {
        let nodes = self.nodes();
        let id = nodes.iter().map(|node| node.id.0).max()?.checked_add(1)?;
        let position = self.keys.node_positions().into_iter().max()? + 1;
        let all = self
            .keys
            .iter()
            .map(|(key, value)| (key.to_owned(), value.to_string()));
        let mut keys = BTreeMap::from_iter(all);
        keys.retain(|key, _| key != "quorum.two_node" && !key.starts_with("config."));
        if let Some(votes) = self.keys.u32("quorum.expected_votes") {
            keys.insert(
                "quorum.expected_votes".to_owned(),
                votes.checked_add(1)?.to_string(),
            );
        }
        keys.insert(node_key(position, "nodeid"), id.to_string());
        keys.insert(node_key(position, "name"), format!("node{id}"));
        for (link, _) in nodes.last()?.links() {
            let taken = nodes.iter().filter_map(|node| *node.addresses.get(link)?);
            let next = match taken.max()? {
                IpAddr::V4(last) => IpAddr::V4(last.to_bits().checked_add(1)?.into()),
                IpAddr::V6(last) => IpAddr::V6(last.to_bits().checked_add(1)?.into()),
            };
            let key = node_key(position, &format!("ring{link}_addr"));
            keys.insert(key, next.to_string());
        }
        Some((NodeId(id), file_text(keys)))
    }
}
