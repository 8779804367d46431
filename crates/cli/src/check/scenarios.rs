//! Writes each row of the table as a scenario with its expectation.

use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use quorate_scenario::Operation;
use quorate_sim::failures::Failures;

use super::rows::Row;

pub(super) const CONFIG: &str = "cluster.conf";
const OLD_CONFIG: &str = "old.conf";
const HOSTS: &str = "hosts";

/// What all scenarios of a cluster have in common.
pub(super) struct Cluster<'a> {
    pub(super) config: &'a [u8],
    pub(super) hosts: Option<&'a [u8]>,
    pub(super) is_other_machine: bool,
    /// Whether its settings let sides without a majority be quorate.
    pub(super) splits_brain: bool,
    pub(super) failures: &'a Failures,
    /// With `--from`: the old file, and the steps that lead to the new one.
    pub(super) edit: Option<(&'a [u8], &'a str)>,
}

/// Writes the scenarios, and the files that they name, into a new or empty directory.
pub(super) fn write(directory: &Path, cluster: &Cluster<'_>, rows: &[Row]) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    if fs::read_dir(directory)?.next().is_some() {
        return Err(io::Error::other(
            "not empty; expected a new or empty directory",
        ));
    }
    write_config(&directory.join(CONFIG), cluster.config)?;
    if let Some((old, steps)) = cluster.edit {
        write_config(&directory.join(OLD_CONFIG), old)?;
        let text = header(cluster, "the edit", OLD_CONFIG) + steps;
        fs::write(directory.join("00-edit.toml"), text)?;
    }
    if let Some(hosts) = cluster.hosts {
        fs::write(directory.join(HOSTS), hosts)?;
    }
    for (number, row) in (1..).zip(rows) {
        let words = row.failure.split(|c: char| !c.is_ascii_alphanumeric());
        let mut name = Vec::from_iter(words.filter(|word| !word.is_empty())).join("-");
        name.truncate(80);
        fs::write(
            directory.join(format!("{number:02}-{name}.toml")),
            scenario(cluster, row),
        )?;
    }
    Ok(())
}

fn write_config(file: &Path, text: &[u8]) -> io::Result<()> {
    // The file can contain the cluster's key.
    let has_key = text.windows(4).any(|bytes| bytes == b"key:");
    let mut options = OpenOptions::new();
    options
        .write(true)
        .create_new(true)
        .mode(if has_key { 0o600 } else { 0o666 });
    options.open(file)?.write_all(text)
}

/// The beginning of a scenario, up to the end of `[cluster]`.
fn header(cluster: &Cluster<'_>, name: &str, config: &str) -> String {
    let mut text = format!(
        "name = {}\n\n[cluster]\nconfig = \"{config}\"\n",
        toml::Value::from(name)
    );
    if cluster.hosts.is_some() {
        text += &format!("hosts = \"{HOSTS}\"\n");
    }
    if cluster.is_other_machine {
        text += "other_machine = true\n";
    }
    text + "compat = [\"corosync-3.1\"]\n"
}

fn scenario(cluster: &Cluster<'_>, row: &Row) -> String {
    let name = format!("{}; quorate: {}", row.failure, row.quorate);
    let mut text = header(cluster, &name, CONFIG);
    let Failures { setup, nodes, .. } = cluster.failures;
    if !matches!(&setup[..], [Operation::Up(started)] if started.len() == nodes.len()) {
        text += "start = false\n";
        text.extend(
            setup
                .iter()
                .map(|operation| format!("\n[[setup]]\n{operation}\n")),
        );
    }
    for (index, operations) in row.case.operations.iter().enumerate() {
        for (position, operation) in operations.iter().enumerate() {
            let follows = position > 0 || index > 0 && row.case.at_once;
            let time = if follows { "after = \"0s\"\n" } else { "" };
            text += &format!("\n[[step]]\n{time}{operation}\n");
        }
    }
    text += "\n[[step]]\nexpect = [\n";
    for (parts, quorate) in [(&row.case.quorate, true), (&row.case.inquorate, false)] {
        for part in parts {
            text +=
                &format!("    {{ node = {part:?}, quorate = {quorate}, members = {part:?} }},\n");
        }
    }
    text += "]\n";
    if cluster.splits_brain {
        text += "\n[expect]\nviolations = \"any\"\n";
    }
    text
}
