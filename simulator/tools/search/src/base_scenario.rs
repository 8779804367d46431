//! Writes the files and options of a search into one scenario, which runs in any directory and
//! without options.
//!
//! That *base scenario* is what the search adds random steps to. A find is saved and replayed
//! elsewhere, so it must contain everything: the programs and properties from the command line, and
//! files such as corosync.conf, which go into the table `[files]`. The functions here edit the
//! scenario as a TOML table.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fmt::Write as _;
use std::path::Path;

use quorate_scenario::{
    Allowed, Main, NodeId, Program, Properties, Property, PropertyNodes, Scenario,
};
use toml::{Table, Value};

/// Parses a scenario's text into a self-contained table, which includes the files that the scenario
/// names. The words in `compat` are appended to the key `cluster.compat`.
///
/// # Errors
///
/// If the text is not TOML.
pub fn table(
    scenario: &Scenario,
    text: &str,
    files: BTreeMap<String, Vec<u8>>,
    compat: &[String],
) -> anyhow::Result<Table> {
    let mut table: Table = toml::from_str(text)?;
    embed_files(&mut table, files);
    if let Some(Value::Table(section)) = table.get_mut("cluster") {
        append(section, "compat", compat);
    }
    // Drop the keys for which the search writes its own values into each find.
    for key in ["found_by", "directory", "timeout"] {
        table.remove(key);
    }
    // An old find may have lost that key.
    if scenario.own_network.is_none() && scenario.found_by.is_some() {
        table.remove("own_network");
    }
    if scenario.libraries != scenario.default_libraries() || table.contains_key("libraries") {
        table.insert("libraries".to_owned(), scenario.libraries.name().into());
    }
    Ok(table)
}

/// Embeds `files` (contents by path) in the table `[files]`, and updates the keys that refer to
/// them. The names lose their directories: `/etc/a.conf` becomes `a.conf`, or `2-a.conf` if that
/// name is taken.
fn embed_files(table: &mut Table, files: BTreeMap<String, Vec<u8>>) {
    let mut included = match table.remove("files") {
        Some(Value::Table(included)) => included,
        _ => Table::new(),
    };
    // Files that the scenario already embeds must lose the secret key too.
    for (_, content) in included.iter_mut() {
        *content = file_value(&bytes_of(content));
    }
    let mut renamed = BTreeMap::new();
    for (name, content) in files {
        let file_name = Path::new(&name).file_name().unwrap_or_default();
        let file_name = file_name.to_string_lossy().into_owned();
        let mut free_name = file_name.clone();
        let mut number = 1;
        while included.contains_key(&free_name) {
            number += 1;
            free_name = format!("{number}-{file_name}");
        }
        included.insert(free_name.clone(), file_value(&content));
        renamed.insert(name, free_name);
    }
    for name in file_names(table) {
        if let Some(new) = renamed.get(name) {
            name.clone_from(new);
        }
    }
    if !included.is_empty() {
        table.insert("files".to_owned(), included.into());
    }
}

/// Returns the value for the table `[files]`: text if `content` is UTF-8, and otherwise a list of
/// bytes. corosync's secret key is removed, because users commit and publish finds.
fn file_value(content: &[u8]) -> Value {
    let text = String::from_utf8(quorate_conf::without_secret_key(content));
    text.map_or_else(|error| error.into_bytes().into(), Value::from)
}

/// Returns the content of a file from its value in the table `[files]`.
fn bytes_of(value: &Value) -> Vec<u8> {
    let numbers = value
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_integer);
    let bytes = numbers.map(|number| number as u8);
    value.as_str().map_or(bytes.collect(), Vec::from)
}

/// Writes the main program's command and node into the table `[main]`, or removes that table if
/// `main` is `None`.
pub fn set_main(table: &mut Table, main: Option<&Main>) {
    table.remove("main");
    if let Some(Main { words, node }) = main {
        let mut keys = table_of([("command", command(words))]);
        keys.extend(node.map(|node| ("node".to_owned(), node.0.into())));
        table.insert("main".to_owned(), keys.into());
    }
}

/// Sets the key `default_node`, which says where checks run. The key is removed instead where it is
/// needless: if `node` is the cluster's first node, or if `has_main` says that a table `[main]`
/// names the node.
pub fn set_default_node(table: &mut Table, scenario: &Scenario, node: NodeId, has_main: bool) {
    table.remove("default_node");
    if !has_main && scenario.nodes().first() != Some(&node) {
        table.insert("default_node".to_owned(), node.0.into());
    }
}

/// Copies the name, command and nodes of each program with `replaceable = true` from `scenario` back into
/// its `table`, because the command line may have substituted other programs.
pub fn update_replaceable(table: &mut Table, scenario: &Scenario) {
    for (keys, program) in tables(table, "program").zip(&scenario.programs) {
        if program.is_replaceable {
            keys.insert("name".to_owned(), program.name.clone().into());
            keys.insert("command".to_owned(), command(&program.words));
            keys.insert("replaceable".to_owned(), true.into());
            keys.insert("nodes".to_owned(), nodes_of(program, scenario));
        }
    }
}

/// Returns the tables of an array such as `[[step]]`.
pub(crate) fn tables<'a>(
    table: &'a mut Table,
    key: &str,
) -> impl DoubleEndedIterator<Item = &'a mut Table> + use<'a> {
    let list = table.get_mut(key).and_then(Value::as_array_mut);
    list.into_iter().flatten().filter_map(Value::as_table_mut)
}

pub(crate) fn table_of<const N: usize>(keys: [(&str, Value); N]) -> Table {
    Table::from_iter(keys.map(|(key, value)| (key.to_owned(), value)))
}

/// Overwrites the properties in `table` (`invariant`, `progress`, `eventually` and their time limit
/// `within`), because options may have changed them.
pub fn set_properties(table: &mut Table, properties: &Properties) {
    let value = |property: &Property| {
        let command = Value::from(property.command.as_str());
        let nodes = match &property.nodes {
            PropertyNodes::Default => return command,
            PropertyNodes::All => "all".into(),
            PropertyNodes::Listed(nodes) => node_list(nodes),
        };
        table_of([("command", command), ("nodes", nodes)]).into()
    };
    for (key, list) in properties.lists() {
        table.remove(key);
        append(table, key, &Vec::from_iter(list.iter().map(value)));
    }
    table.remove("within");
    if properties.within != Properties::default().within {
        let within = humantime::format_duration(properties.within).to_string();
        table.insert("within".to_owned(), within.into());
    }
}

pub(crate) fn node_list(nodes: &[NodeId]) -> Value {
    Value::Array(nodes.iter().map(|node| node.0.into()).collect())
}

fn nodes_of(program: &Program, scenario: &Scenario) -> Value {
    if program.nodes == scenario.nodes() {
        "all".into()
    } else {
        node_list(&program.nodes)
    }
}

/// Appends values to a key, which may be missing, a single value or an array.
fn append<T: Clone + Into<Value>>(table: &mut Table, key: &str, values: &[T]) {
    let mut all = match table.remove(key) {
        Some(Value::Array(all)) => all,
        other => Vec::from_iter(other),
    };
    all.extend(values.iter().cloned().map(Into::into));
    if !all.is_empty() {
        table.insert(key.to_owned(), all.into());
    }
}

/// Adds the programs of the command line. If a node already has a program of the same name, the new
/// name gets a number.
pub fn add_programs(table: &mut Table, scenario: &Scenario, programs: &[Program]) {
    // The pairs of a node and a program's name that are in use.
    let mut taken: BTreeSet<(NodeId, String)> = BTreeSet::new();
    for own in &scenario.programs {
        taken.extend(own.nodes.iter().map(|node| (*node, own.name.clone())));
    }
    for program in programs {
        let is_taken = |name: &str| {
            let mut nodes = program.nodes.iter();
            nodes.any(|node| taken.contains(&(*node, name.to_owned())))
        };
        let mut name = program.name.clone();
        let mut number = 1;
        while is_taken(&name) {
            number += 1;
            name = format!("{}-{number}", program.name);
        }
        taken.extend(program.nodes.iter().map(|node| (*node, name.clone())));
        let keys = table_of([
            ("name", name.into()),
            ("command", command(&program.words)),
            ("nodes", nodes_of(program, scenario)),
            ("replaceable", program.is_replaceable.into()),
        ]);
        append(table, "program", &[keys]);
    }
}

/// Converts a command line to the value of a key `command`: a list of words, or a line for the
/// shell if the words are not UTF-8. TOML cannot hold such bytes, so the line produces each of them
/// with `printf`.
pub(crate) fn command(words: &[OsString]) -> Value {
    let texts: Option<Vec<_>> = words.iter().map(|word| word.to_str()).collect();
    if let Some(texts) = texts {
        return texts.into();
    }
    let mut line = "exec".to_owned();
    for word in words {
        line += if word.is_empty() { " ''" } else { " " };
        for chunk in word.as_encoded_bytes().utf8_chunks() {
            // Quoting fails only for a NUL byte, which no argument of a program can contain.
            line += &shlex::try_quote(chunk.valid()).unwrap_or_default();
            for byte in chunk.invalid() {
                // Writing to a string does not fail.
                let _ = write!(line, "\"$(printf '\\{byte:o}')\"");
            }
        }
    }
    line.into()
}

/// Returns all values that name a file, so that the files can be renamed.
fn file_names(table: &mut Table) -> Vec<&mut String> {
    let mut names = Vec::new();
    for (key, value) in table.iter_mut() {
        // `file_keys` are the keys that hold a file name, and `tables` are where those keys occur.
        let (file_keys, tables) = match (key.as_str(), value) {
            ("cluster", cluster) => (&["config", "hosts"][..], vec![cluster]),
            ("step" | "setup" | "before", Value::Array(steps)) => {
                (&["reload"][..], steps.iter_mut().collect())
            }
            _ => continue,
        };
        for table in tables.into_iter().filter_map(Value::as_table_mut) {
            for (key, value) in table.iter_mut() {
                match value {
                    Value::String(name) if file_keys.contains(&key.as_str()) => names.push(name),
                    Value::Table(own_config) if key == "own_config" => {
                        if let Some(Value::String(name)) = own_config.get_mut("file") {
                            names.push(name);
                        }
                    }
                    _ => {}
                }
            }
        }
    }
    names
}

/// Adds the condition `allowed`, such as a brief split, to the list `allow` of the table
/// `[expect]`, unless it is listed already.
pub(crate) fn allow(expect: &mut Table, allowed: Allowed) {
    let word = allowed.name().into();
    match expect.entry("allow").or_insert(Value::Array(Vec::new())) {
        Value::Array(list) if !list.contains(&word) => list.push(word),
        _ => {}
    }
}
