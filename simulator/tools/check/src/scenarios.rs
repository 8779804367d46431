//! Writes the files of `--scenarios`, with which a user can confirm the results on real daemons.
//!
//! Each row of the table of failures becomes a scenario that causes the row's failure and expects
//! its outcome, and so does the history of each advice on a split brain. With `--from`, the scenario
//! `00-edit.toml` rehearses the steps of the edit. The directory also gets copies of the
//! configuration files that these scenarios name.

use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use quorate_conf::{SplitHistory, without_secret_key};
use quorate_scenario::Operation;

use crate::assessment::Assessment;
use crate::question::Question;
use crate::table::Row;

/// The name of the copy of the judged corosync.conf.
pub(crate) const CONFIG: &str = "cluster.conf";
/// The name of the copy of the file of `--from`.
pub(crate) const OLD_CONFIG: &str = "old.conf";
const HOSTS: &str = "hosts";

/// Writes the scenarios, and the files that they name, into a new or empty directory.
///
/// # Errors
///
/// If the directory is not empty, or a file cannot be written.
pub fn write_scenarios(
    directory: &Path,
    question: &Question,
    assessment: &Assessment,
) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    if fs::read_dir(directory)?.next().is_some() {
        return Err(io::Error::other(
            "not empty; expected a new or empty directory",
        ));
    }
    // Copy the files that the scenarios name. A file for corosync 2 is written in its translation
    // for corosync 3, with which it was simulated.
    let config = assessment
        .upgraded
        .as_ref()
        .map_or(&question.file.text[..], String::as_bytes);
    write_config(&directory.join(CONFIG), config)?;
    if let Some(hosts) = &question.hosts {
        fs::write(directory.join(HOSTS), &hosts.text)?;
    }
    // With `--from`, write the scenario that rehearses the edit, and the files that it installs.
    if let Some((old, edit)) = question.from.as_ref().zip(assessment.edit.as_ref()) {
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
    // Write one scenario for each row of the table, named after the row's number and failure.
    for (number, row) in (1..).zip(&assessment.rows) {
        let words = row.failure.split(|c: char| !c.is_ascii_alphanumeric());
        let mut name = Vec::from_iter(words.filter(|word| !word.is_empty())).join("-");
        name.truncate(80);
        fs::write(
            directory.join(format!("{number:02}-{name}.toml")),
            scenario(question, assessment, row),
        )?;
    }
    // The advice is that of the healthy cluster, whatever `--down` names.
    for advice in &assessment.advice {
        if let Some(history) = &advice.history {
            let setting = advice.key.rsplit('.').next().unwrap_or_default();
            let file = directory.join(format!("split-brain-{setting}.toml"));
            fs::write(file, split_brain(question, &advice.key, history))?;
        }
    }
    Ok(())
}

/// Creates a copy of a corosync.conf. The copy keeps the cluster's secret key, because the user
/// installs the intermediate files of an edit. Only the owner may read such a copy.
fn write_config(file: &Path, text: &[u8]) -> io::Result<()> {
    let has_key = without_secret_key(text) != text;
    let mut options = OpenOptions::new();
    options
        .write(true)
        .create_new(true)
        .mode(if has_key { 0o600 } else { 0o666 });
    options.open(file)?.write_all(text)
}

/// Returns the beginning of a scenario: its name, and a table `[cluster]` that uses the file
/// `config`. The caller may append further keys of that table.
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
    text
}

/// Returns the TOML that makes a scenario start its cluster by `operations`: `start = false`, which
/// must directly follow the keys of `[cluster]`, and one table `[[setup]]` for each operation. The
/// text is empty if the operations just start all `nodes`, which a scenario does by default.
pub(crate) fn setup(operations: &[Operation], nodes: usize) -> String {
    if matches!(operations, [Operation::Up(started)] if started.len() == nodes) {
        return String::new();
    }
    let tables = operations
        .iter()
        .map(|operation| format!("\n[[setup]]\n{operation}\n"));
    format!("start = false\n{}", tables.collect::<String>())
}

/// Returns a scenario that causes the failures of a table's row, and expects the simulated outcome.
fn scenario(question: &Question, assessment: &Assessment, row: &Row) -> String {
    let name = format!("{}; quorate: {}", row.failure, row.quorate);
    let mut text = header(question, &name, CONFIG);
    if let Some(failures) = &assessment.failures {
        text += &setup(&failures.setup, failures.nodes.len());
    }
    for (index, operations) in row.case.operations.iter().enumerate() {
        for (position, operation) in operations.iter().enumerate() {
            // A step waits for an idle cluster by default, which would separate operations that
            // must happen at once.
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
    if assessment.rows.iter().any(|row| row.case.quorate.len() > 1) {
        text += "\n[expect]\nviolations = \"any\"\n";
    }
    text
}

/// Returns a scenario that plays the history of the advice on `key`, and expects its quorate sides.
fn split_brain(question: &Question, key: &str, history: &SplitHistory) -> String {
    let mut text = header(question, &format!("split brain by {key}"), CONFIG) + &history.setup;
    for step in &history.steps {
        text += &format!("\n[[step]]\n{step}\n");
    }
    text += "\n[[step]]\nexpect = [\n";
    for side in &history.quorate {
        text += &format!("    {{ node = {side:?}, quorate = true }},\n");
    }
    text + "]\n\n[expect]\nviolations = \"any\"\n"
}
