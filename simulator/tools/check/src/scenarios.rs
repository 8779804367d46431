//! `--scenarios`: writes each row of the table and the procedure of an edit as scenarios, with the files that they need.

use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use quorate_scenario::Operation;

use crate::table::Row;
use crate::assessment::{Assessment, Question};

pub(crate) const CONFIG: &str = "cluster.conf";
pub(crate) const OLD_CONFIG: &str = "old.conf";
const HOSTS: &str = "hosts";

/// Writes the scenarios of a verdict, and the files that they name, into a new or empty directory.
///
/// # Errors
///
/// If the directory is not empty, or a file cannot be written.
pub fn write_scenarios(
    directory: &Path,
    question: &Question,
    verdict: &Assessment,
) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    if fs::read_dir(directory)?.next().is_some() {
        return Err(io::Error::other(
            "not empty; expected a new or empty directory",
        ));
    }
    let config = verdict
        .upgraded
        .as_ref()
        .map_or(&question.file.text[..], String::as_bytes);
    write_config(&directory.join(CONFIG), config)?;
    if let Some(hosts) = &question.hosts {
        fs::write(directory.join(HOSTS), &hosts.text)?;
    }
    if let Some((old, edit)) = question.from.as_ref().zip(verdict.edit.as_ref()) {
        if let Some(steps) = &edit.scenario {
            write_config(&directory.join(OLD_CONFIG), &old.text)?;
            fs::write(
                directory.join("00-edit.toml"),
                header(question, "the edit", OLD_CONFIG) + steps,
            )?;
        }
        for stage in &edit.stages {
            write_config(&directory.join(&stage.file), &stage.text)?;
        }
    }
    for (number, row) in (1..).zip(&verdict.rows) {
        let words = row.failure.split(|c: char| !c.is_ascii_alphanumeric());
        let mut name = Vec::from_iter(words.filter(|word| !word.is_empty())).join("-");
        name.truncate(80);
        fs::write(
            directory.join(format!("{number:02}-{name}.toml")),
            scenario(question, verdict, row),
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
fn header(question: &Question, name: &str, config: &str) -> String {
    let mut text = format!(
        "name = {}\n\n[cluster]\nconfig = \"{config}\"\n",
        toml::Value::from(name)
    );
    if question.hosts.is_some() {
        text += &format!("hosts = \"{HOSTS}\"\n");
    }
    if question.is_other_machine {
        text += "other_machine = true\n";
    }
    text + "compat = [\"corosync-3.1\"]\n"
}

/// The end of `[cluster]` and the tables `[[setup]]`; nothing if the operations just start all nodes.
pub(crate) fn setup(operations: &[Operation], nodes: usize) -> String {
    if matches!(operations, [Operation::Up(started)] if started.len() == nodes) {
        return String::new();
    }
    let tables = operations
        .iter()
        .map(|operation| format!("\n[[setup]]\n{operation}\n"));
    format!("start = false\n{}", tables.collect::<String>())
}

fn scenario(question: &Question, verdict: &Assessment, row: &Row) -> String {
    let name = format!("{}; quorate: {}", row.failure, row.quorate);
    let mut text = header(question, &name, CONFIG);
    if let Some(failures) = &verdict.failures {
        text += &setup(&failures.setup, failures.nodes.len());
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
    if verdict.advice.iter().any(|advice| advice.split_brain) {
        text += "\n[expect]\nviolations = \"any\"\n";
    }
    text
}
