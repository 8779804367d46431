//! Edits the text of a valid corosync.conf, so that an intermediate file keeps the administrator's comments and spelling.
//!
//! Each line has a path, such as `totem.token`. A section's braces and comments have the path of the section. Nodes are
//! numbered by their id, and interfaces by their link: `nodelist.node.3.name`, `totem.interface.1.mcastport`.

use std::collections::BTreeMap;
use std::fmt::Display;

use quorate_conf::ClusterConfig;

use super::settings::is_within;

#[derive(Clone, Debug)]
struct Line {
    path: String,
    /// `None` for braces, comments and empty lines.
    value: Option<String>,
    /// Without the line feed.
    text: Vec<u8>,
}

impl Line {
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
pub(super) struct Draft(Vec<Line>);

impl Draft {
    /// `config` must be the result of parsing `text`.
    pub(super) fn new(text: &[u8], config: &ClusterConfig) -> Self {
        let mut lines: Vec<Line> = Vec::new();
        // The first line of each open section.
        let mut open: Vec<usize> = Vec::new();
        let mut positions = 0..;
        for text in text.split(|byte| *byte == b'\n') {
            let section = open.last().map_or("", |first| &lines[*first].path);
            let words = String::from_utf8_lossy(text);
            let words = if words.trim_start().starts_with('#') {
                ""
            } else {
                words.trim()
            };
            let mut line = Line {
                path: section.to_owned(),
                value: None,
                text: text.to_vec(),
            };
            if let Some((name, _)) = words.split_once('{') {
                line.path = join(section, name);
                open.push(lines.len());
            } else if let Some((name, value)) = words.split_once(':') {
                line.path = join(section, name);
                line.value = Some(value.trim().to_owned());
            }
            lines.push(line);
            if words == "}" {
                let section = &mut lines[open.pop().unwrap_or(0)..];
                if section[0].path == "nodelist.node" {
                    let position = positions.next();
                    let node = config
                        .nodes()
                        .iter()
                        .find(|node| Some(node.position) == position);
                    number(section, node.map_or(0, |node| node.id.0));
                } else if section[0].path == "totem.interface" {
                    number(section, link_number(section).unwrap_or(0));
                }
            }
        }
        Self(lines)
    }

    pub(super) fn text(&self) -> Vec<u8> {
        Vec::from_iter(self.0.iter().map(|line| &line.text[..])).join(&b'\n')
    }

    /// All values by their paths. Files with the same values differ only in their layout.
    pub(super) fn values(&self) -> BTreeMap<String, String> {
        let lines = self.0.iter();
        lines
            .filter_map(|line| Some((line.path.clone(), line.value.clone()?)))
            .collect()
    }

    pub(super) fn get(&self, path: &str) -> Option<&str> {
        self.0
            .iter()
            .rfind(|line| line.path == path)?
            .value
            .as_deref()
    }

    /// Removes a key or a section.
    pub(super) fn remove(&mut self, path: &str) {
        self.0.retain(|line| !is_within(&line.path, path));
    }

    /// Makes a key or a section the same as in another file, which may lack it.
    pub(super) fn take(&mut self, other: &Self, path: &str) {
        let lines = other.0.iter().filter(|line| is_within(&line.path, path));
        self.replace(path, lines.cloned().collect());
    }

    /// Sets a key of an existing section.
    pub(super) fn set(&mut self, path: &str, value: impl Display) {
        let (section, _) = path.rsplit_once('.').unwrap_or_default();
        let line = Line::key(path, value, &self.indentation(section));
        self.replace(path, vec![line]);
    }

    /// Sets `knet_link_priority`, in a new section `interface` if the link has none.
    pub(super) fn set_link_priority(&mut self, link: usize, priority: u8) {
        let section = format!("totem.interface.{link}");
        if !self.0.iter().any(|line| line.path == section) {
            let indent = self.indentation("totem");
            let brace = |text| Line {
                path: section.clone(),
                value: None,
                text: format!("{indent}{text}").into(),
            };
            let number = Line::key(&format!("{section}.linknumber"), link, &indent.repeat(2));
            self.replace(&section, vec![brace("interface {"), number, brace("}")]);
        }
        self.set(&format!("{section}.knet_link_priority"), priority);
    }

    /// The blanks before the first key of a section.
    fn indentation(&self, section: &str) -> String {
        let mut keys = self.0.iter().filter(|line| line.value.is_some());
        let first = keys.find(|line| is_within(&line.path, section));
        let bytes = first.into_iter().flat_map(|line| line.text.iter().copied());
        bytes
            .take_while(u8::is_ascii_whitespace)
            .map(char::from)
            .collect()
    }

    /// A new key or section goes before the closing brace of the innermost section that contains its path.
    fn replace(&mut self, path: &str, lines: Vec<Line>) {
        let old = self.0.iter().position(|line| is_within(&line.path, path));
        self.remove(path);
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

fn join(section: &str, name: &str) -> String {
    let name = name.trim_end_matches([' ', '\t', ':']);
    if section.is_empty() {
        name.to_owned()
    } else {
        format!("{section}.{name}")
    }
}

fn link_number(interface: &[Line]) -> Option<u32> {
    let is_number =
        |line: &&Line| line.path.ends_with(".linknumber") || line.path.ends_with(".ringnumber");
    interface
        .iter()
        .rfind(is_number)?
        .value
        .as_ref()?
        .parse()
        .ok()
}

/// Inserts the number of a repeated section into the paths of its lines.
fn number(section: &mut [Line], number: u32) {
    let end = section[0].path.len();
    for line in section {
        line.path.insert_str(end, &format!(".{number}"));
    }
}
