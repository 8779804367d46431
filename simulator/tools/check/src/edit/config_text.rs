//! Edits the text of a valid corosync.conf, line by line.
//!
//! The user installs the intermediate files of an edit on the cluster. They should therefore keep
//! the administrator's comments and spelling, which a file that is generated from the parsed keys
//! would lose.
//!
//! Each line has a *path*, by which it is found. The braces and comments of a section have the path
//! of the section. Nodes are numbered by their id and interfaces by their link, so that a path
//! means the same in the old and in the new file:
//!
//! ```text
//! nodelist {              nodelist
//!     node {              nodelist.node.3
//!         name: pve3      nodelist.node.3.name
//!         nodeid: 3       nodelist.node.3.nodeid
//!     }                   nodelist.node.3
//! }                       nodelist
//! ```

use std::collections::BTreeMap;
use std::fmt::Display;

use quorate_conf::ClusterConfig;

use super::settings::is_within;

#[derive(Clone, Debug)]
struct ConfigLine {
    /// The full name of the line's key, such as `totem.token`, or else of the line's section.
    path: String,
    /// The value of the line's key. `None` for braces, comments and empty lines.
    value: Option<String>,
    /// The bytes of the line, without the line feed.
    text: Vec<u8>,
}

impl ConfigLine {
    /// Creates the line `name: value`, where the name is the last part of `path`.
    fn key(path: &str, value: impl Display, indent: &str) -> Self {
        let (_, name) = path.rsplit_once('.').unwrap_or_default();
        Self {
            path: path.to_owned(),
            value: Some(value.to_string()),
            text: format!("{indent}{name}: {value}").into(),
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct ConfigText(Vec<ConfigLine>);

impl ConfigText {
    /// Divides `text` into lines, and gives each line its path. `config` must be the result of
    /// parsing `text`.
    pub(super) fn new(text: &[u8], config: &ClusterConfig) -> Self {
        let mut lines: Vec<ConfigLine> = Vec::new();
        // The index of the first line of each section that is still open.
        let mut open: Vec<usize> = Vec::new();
        // Counts the sections `node`, by whose position `config` tells each node's id.
        let mut positions = 0..;
        for text in text.split(|byte| *byte == b'\n') {
            let section = open.last().map_or("", |first| &lines[*first].path);
            let content = String::from_utf8_lossy(text);
            let content = if content.trim_start().starts_with('#') {
                ""
            } else {
                content.trim()
            };
            let mut line = ConfigLine {
                path: section.to_owned(),
                value: None,
                text: text.to_vec(),
            };
            if let Some((name, _)) = content.split_once('{') {
                line.path = join(section, name);
                open.push(lines.len());
            } else if let Some((name, value)) = content.split_once(':') {
                line.path = join(section, name);
                line.value = Some(value.trim().to_owned());
            }
            lines.push(line);
            // The number of a node or an interface is certain only at the end of its section.
            if content == "}" {
                let section = &mut lines[open.pop().unwrap_or(0)..];
                if section[0].path == "nodelist.node" {
                    let position = positions.next();
                    let node = config
                        .nodes()
                        .iter()
                        .find(|node| Some(node.position) == position);
                    insert_number(section, node.map_or(0, |node| node.id.0));
                } else if section[0].path == "totem.interface" {
                    insert_number(section, link_number(section).unwrap_or(0));
                }
            }
        }
        Self(lines)
    }

    pub(super) fn to_bytes(&self) -> Vec<u8> {
        Vec::from_iter(self.0.iter().map(|line| &line.text[..])).join(&b'\n')
    }

    /// Returns the values of all keys, by their paths. Files with the same values differ only in
    /// their layout and comments.
    pub(super) fn values(&self) -> BTreeMap<String, String> {
        let lines = self.0.iter();
        lines
            .filter_map(|line| Some((line.path.clone(), line.value.clone()?)))
            .collect()
    }

    /// Returns the value of the key at `path`. If the key is repeated, the last value counts.
    pub(super) fn get(&self, path: &str) -> Option<&str> {
        self.0
            .iter()
            .rfind(|line| line.path == path)?
            .value
            .as_deref()
    }

    /// Removes the key or the whole section at `path`.
    pub(super) fn remove(&mut self, path: &str) {
        self.0.retain(|line| !is_within(&line.path, path));
    }

    /// Makes the key or section at `path` the same as in `other`, or removes it if `other` lacks
    /// it.
    pub(super) fn copy_from(&mut self, other: &Self, path: &str) {
        let lines = other.0.iter().filter(|line| is_within(&line.path, path));
        self.replace(path, lines.cloned().collect());
    }

    /// Sets or adds a key. The key's section must exist.
    pub(super) fn set(&mut self, path: &str, value: impl Display) {
        let (section, _) = path.rsplit_once('.').unwrap_or_default();
        let line = ConfigLine::key(path, value, &self.indentation(section));
        self.replace(path, vec![line]);
    }

    /// Sets a link's `knet_link_priority`, and creates a section `interface` if the link has none.
    pub(super) fn set_link_priority(&mut self, link: usize, priority: u8) {
        let section = format!("totem.interface.{link}");
        if !self.0.iter().any(|line| line.path == section) {
            let indent = self.indentation("totem");
            let brace = |text| ConfigLine {
                path: section.clone(),
                value: None,
                text: format!("{indent}{text}").into(),
            };
            let number = ConfigLine::key(&format!("{section}.linknumber"), link, &indent.repeat(2));
            self.replace(&section, vec![brace("interface {"), number, brace("}")]);
        }
        self.set(&format!("{section}.knet_link_priority"), priority);
    }

    /// Returns the blanks before the first key of a section.
    fn indentation(&self, section: &str) -> String {
        let mut keys = self.0.iter().filter(|line| line.value.is_some());
        let first = keys.find(|line| is_within(&line.path, section));
        let bytes = first.into_iter().flat_map(|line| line.text.iter().copied());
        bytes
            .take_while(u8::is_ascii_whitespace)
            .map(char::from)
            .collect()
    }

    /// Replaces the key or section at `path` by `lines`. If the file does not have `path`, the
    /// lines go before the closing brace of the innermost section that would contain it.
    fn replace(&mut self, path: &str, lines: Vec<ConfigLine>) {
        let old = self.0.iter().position(|line| is_within(&line.path, path));
        self.remove(path);
        // Of the lines of the enclosing sections, the longest path is the innermost section's.
        // `max_by_key` returns the last such line, which is the closing brace.
        let outer = self
            .0
            .iter()
            .enumerate()
            .filter(|(_, line)| is_within(path, &line.path));
        let brace = outer
            .max_by_key(|(_, line)| line.path.len())
            .map(|(index, _)| index);
        let index = old.or(brace).unwrap_or(self.0.len());
        self.0.splice(index..index, lines);
    }
}

/// Returns the path of the key or section `name` within `section`.
fn join(section: &str, name: &str) -> String {
    let name = name.trim_end_matches([' ', '\t', ':']);
    if section.is_empty() {
        name.to_owned()
    } else {
        format!("{section}.{name}")
    }
}

/// Returns the link that the lines of a section `interface` configure, if they state its number.
fn link_number(interface: &[ConfigLine]) -> Option<u32> {
    let is_number = |line: &&ConfigLine| {
        line.path.ends_with(".linknumber") || line.path.ends_with(".ringnumber")
    };
    interface
        .iter()
        .rfind(is_number)?
        .value
        .as_ref()?
        .parse()
        .ok()
}

/// Inserts a number into the paths of a section's lines, so that `nodelist.node.name` becomes
/// `nodelist.node.3.name`.
fn insert_number(section: &mut [ConfigLine], number: u32) {
    let end = section[0].path.len();
    for line in section {
        line.path.insert_str(end, &format!(".{number}"));
    }
}
