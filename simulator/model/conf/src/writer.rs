//! Writes cmap keys as a corosync.conf.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::IpAddr;

use quorate_engine::NodeId;

use crate::ClusterConfig;
use crate::keys::node_key;

#[derive(Default)]
struct Section {
    values: Vec<(String, String)>,
    /// By name, and by the number of those that are repeated.
    sections: BTreeMap<(String, Option<u32>), Section>,
}

impl Section {
    fn insert(&mut self, key: &str, value: String) {
        let Some((name, rest)) = key.split_once('.') else {
            return self.values.push((key.to_owned(), value));
        };
        let numbered = rest
            .split_once('.')
            .and_then(|(number, rest)| Some((number.parse().ok()?, rest)));
        let (number, rest) = numbered
            .filter(|_| ["node", "interface"].contains(&name))
            .map_or((None, rest), |(number, rest)| (Some(number), rest));
        // The keys member.N come from memberaddr.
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
            if let Some(number) = number.filter(|_| name == "interface") {
                writeln!(text, "{indent}    linknumber: {number}")?;
            }
            section.write(text, &format!("{indent}    "))?;
            writeln!(text, "{indent}}}")?;
        }
        Ok(())
    }
}

/// The file that has these keys and values.
pub fn file_text<K: AsRef<str>>(keys: impl IntoIterator<Item = (K, String)>) -> String {
    let mut file = Section::default();
    for (key, value) in keys {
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
    /// The id of a further node, and the file in which an administrator has added it after the last one. `None` if no
    /// id or address is left.
    #[must_use]
    pub fn with_added_node(&self) -> Option<(NodeId, String)> {
        let id = self
            .nodes()
            .iter()
            .map(|node| node.id.0)
            .max()?
            .checked_add(1)?;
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
        for (link, _) in self.nodes().last()?.links() {
            let taken = self
                .nodes()
                .iter()
                .filter_map(|node| *node.addresses.get(link)?);
            let next = match taken.max()? {
                IpAddr::V4(last) => IpAddr::V4(last.to_bits().checked_add(1)?.into()),
                IpAddr::V6(last) => IpAddr::V6(last.to_bits().checked_add(1)?.into()),
            };
            keys.insert(
                node_key(position, &format!("ring{link}_addr")),
                next.to_string(),
            );
        }
        Some((NodeId(id), file_text(keys)))
    }
}
