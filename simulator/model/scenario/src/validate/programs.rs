//! Validates the tables `[[program]]` and `[main]`, and the top-level keys that say how programs
//! run and what they must achieve.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Component, Path};
use std::time::{Duration, SystemTime};

use quorate_engine::NodeId;
use toml::value::Offset;
use toml::{Spanned, Value};

use super::source::Source;
use crate::condition::is_empty_command;
use crate::disk_and_date::Losses;
use crate::error::{ScenarioError, ScenarioErrorKind};
use crate::operation::Operation;
use crate::program::{Main, Private, Program, Property, PropertyNodes};
use crate::scenario::{Scenario, Schedule};
use crate::toml_schema::{RawProgram, RawScenario};
use crate::toml_values::{Id, Word, ids};

/// The limit for the key `date`: the end of the year 2200, as a time since 1970. Clocks count
/// nanoseconds in 63 bits, which overflow in 2262.
const LAST_DATE: Duration = Duration::from_secs(7_289_654_400);

/// Validates the tables `[main]` and `[[program]]`, the properties and the top-level keys about
/// them, and adds them to the scenario. The scenario must already have its cluster and its steps.
pub(super) fn add(
    source: &Source<'_>,
    raw: &RawScenario,
    scenario: &mut Scenario,
) -> Result<(), ScenarioError> {
    set_environment(source, raw, scenario)?;
    let nodes = scenario.nodes();
    scenario.properties.invariants = properties(source, &raw.invariant, scenario)?;
    scenario.properties.progress = properties(source, &raw.progress, scenario)?;
    scenario.properties.eventually = properties(source, &raw.eventually, scenario)?;
    if let Some(within) = &raw.within {
        scenario.properties.within = source.time(within)?;
    }
    // The top-level key `lose_writes` becomes the first operation of the setup.
    let lose_writes = raw.lose_writes.as_ref();
    if let Some(raw) = lose_writes.filter(|raw| *raw.get_ref() != Losses::All(false)) {
        let losses = raw.get_ref().clone();
        let result = losses.validate(&nodes);
        result.or_else(|error| source.fail(raw, error.to_string()))?;
        scenario.setup.insert(0, Operation::LoseWrites(losses));
    }
    scenario.found_by.clone_from(&raw.found_by);
    scenario.directory.clone_from(&raw.directory);
    scenario.timeout = positive_time(source, &raw.timeout)?;
    scenario.default_node = known_node(source, &raw.default_node, &nodes)?;
    if let Some(raw) = &raw.main {
        // Only the command line of the program is needed, so it gets no nodes.
        let words = command(source, &raw.command, Vec::new())?.words;
        let node = known_node(source, &raw.node, &nodes)?;
        scenario.main = Some(Main { words, node });
    }
    add_programs(source, &raw.program, scenario)
}

/// Validates the top-level keys that say how programs run, such as `schedule`, `libraries` and
/// `date`, and stores them in `scenario`.
fn set_environment(
    source: &Source<'_>,
    raw: &RawScenario,
    scenario: &mut Scenario,
) -> Result<(), ScenarioError> {
    scenario.has_slow_children = raw.slow_children == Some(true);
    scenario.schedule = match (raw.stalls, scenario.has_slow_children) {
        (Some(true), _) => Schedule::SeededWithStalls,
        (_, true) => Schedule::Seeded,
        (_, false) => Schedule::Plain,
    };
    if let Some(word) = &raw.schedule {
        match (&**word.get_ref(), scenario.schedule) {
            ("seeded", _) => scenario.seed_by_default(),
            ("plain", Schedule::Plain) => {}
            ("plain", _) => return source.fail(word, "stalls and slow_children need \"seeded\""),
            _ => return source.fail(word, "expected \"seeded\" or \"plain\""),
        }
        scenario.names_schedule = true;
    }
    scenario.has_labels = scenario.schedule.is_seeded();
    if let Some(word) = &raw.random {
        if &**word.get_ref() != "seeded" {
            return source.fail(word, "expected \"seeded\"");
        }
        scenario.seeded_random = true;
    }
    scenario.progress_while_stopped = raw.progress_while_stopped == Some(true);
    scenario.progress_while_ended = raw.progress_while_ended == Some(true);
    scenario.shares_log = raw.share_log == Some(true);
    if let Some(key) = raw.own_network.as_ref().filter(|key| *key.get_ref()) {
        scenario.own_network = Some(scenario.place(source.line(&key.span())));
    }
    scenario.libraries = scenario.default_libraries();
    if let Some(word) = &raw.libraries {
        let libraries = word.get_ref().parse();
        scenario.libraries = libraries.map_err(|kind| source.error(word.span(), kind))?;
    }
    if let Some(raw) = &raw.date {
        let reason = "expected a date from 1970 to 2200, such as \"2030-01-31T12:00:00Z\"";
        scenario.date = Some(source.require(date(raw.get_ref()), raw, reason)?);
    }
    Ok(())
}

fn add_programs(
    source: &Source<'_>,
    tables: &[Spanned<RawProgram>],
    scenario: &mut Scenario,
) -> Result<(), ScenarioError> {
    let nodes = scenario.nodes();
    // Each entry is a node and the name of a program on it.
    let mut named: BTreeSet<(NodeId, String)> = BTreeSet::new();
    for raw in tables {
        let mut program = program(source, raw.get_ref(), &nodes)?;
        // A command like `cd dir && ./daemon` is named "cd" by default. If that name is taken, the
        // program is named after the command that follows. The first such program keeps the name
        // "cd", because steps may refer to it.
        let has_cd = |&node: &NodeId| named.contains(&(node, "cd".to_owned()));
        let is_taken = program.nodes.iter().any(has_cd);
        if is_taken && program.name == "cd" && raw.get_ref().name.is_none() {
            let line = raw.get_ref().command.get_ref().as_str().unwrap_or_default();
            let rest = line.split_once("&&").or(line.split_once(';'));
            program.name = rest.map_or(program.name, |(_, rest)| name_of_shell_command(rest));
        }
        for &node in &program.nodes {
            let name = &program.name;
            let is_new = named.insert((node, name.clone()));
            if !is_new {
                let reason = format!(
                    "node {node} has another program '{name}'; give each a name of its own"
                );
                return source.fail(raw, reason);
            }
        }
        scenario.add_program(program);
    }
    Ok(())
}

/// Validates the key `invariant`, `progress` or `eventually`. Its value is one property or a list
/// of them, and each is a shell command or a table with `command` and `nodes`.
fn properties(
    source: &Source<'_>,
    raw: &Option<Spanned<Value>>,
    scenario: &Scenario,
) -> Result<Vec<Property>, ScenarioError> {
    let Some(raw) = raw else {
        return Ok(Vec::new());
    };
    let reason = "expected a shell command in quotes, or a list of them; \
                  on several nodes, a table like { command = \"./check\", nodes = \"all\" }";
    // Validates one entry. Entries have no positions of their own, so errors point at the key's
    // whole value.
    let property = |value: &Value| {
        // A table with an unknown key takes the second case, and is refused below as no string.
        let (command, nodes) = match value {
            Value::Table(table) if table.keys().all(|key| key == "command" || key == "nodes") => {
                (table.get("command"), table.get("nodes"))
            }
            command => (Some(command), None),
        };
        let command = command.and_then(Value::as_str);
        // An empty command would always succeed, and no argument of `sh -c` can contain a NUL.
        let command = command.filter(|text| !is_empty_command(text) && !text.contains('\0'));
        Ok(Property {
            command: source.require(command, raw, reason)?.to_owned(),
            place: Some(scenario.place(source.line(&raw.span()))),
            nodes: match nodes {
                None => PropertyNodes::Default,
                Some(nodes) if nodes.as_str() == Some("all") => PropertyNodes::All,
                Some(nodes) => node_list(nodes, &scenario.nodes())
                    .map(PropertyNodes::Listed)
                    .map_err(|kind| source.error(raw.span(), kind))?,
            },
        })
    };
    one_or_more(raw.get_ref()).iter().map(property).collect()
}

/// Validates one table `[[program]]`. `all` lists every node that the cluster ever has.
fn program(
    source: &Source<'_>,
    raw: &RawProgram,
    all: &[NodeId],
) -> Result<Program, ScenarioError> {
    let nodes = match &raw.nodes {
        Some(nodes) if nodes.get_ref().as_str() != Some("all") => {
            let listed = node_list(nodes.get_ref(), all);
            listed.map_err(|kind| source.error(nodes.span(), kind))?
        }
        _ => all.to_vec(),
    };
    let mut program = command(source, &raw.command, nodes)?;
    program.name = raw.name.clone().unwrap_or(program.name);
    program.restart_after = positive_time(source, &raw.restart_after)?;
    program.stop_timeout = positive_time(source, &raw.stop_timeout)?;
    program.private = private(source, raw)?;
    program.is_replaceable = raw.replaceable;
    program.is_client = raw.client;
    Ok(program)
}

fn known_node(
    source: &Source<'_>,
    raw: &Option<Spanned<Id>>,
    all: &[NodeId],
) -> Result<Option<NodeId>, ScenarioError> {
    let Some(raw) = raw else { return Ok(None) };
    let Id(node) = *raw.get_ref();
    if !all.contains(&node) {
        return source.fail(raw, ScenarioErrorKind::UnknownNode(node));
    }
    Ok(Some(node))
}

/// Returns a program with default settings that runs the key `command`. A string is run by `sh -c`,
/// and a list is the executable with its arguments.
fn command(
    source: &Source<'_>,
    raw: &Spanned<Value>,
    nodes: Vec<NodeId>,
) -> Result<Program, ScenarioError> {
    let words = texts(raw.get_ref())
        .filter(|words| words.first().is_some_and(|word| !word.trim().is_empty()));
    let reason = "expected a shell command in quotes, or a list of a program and its arguments";
    let words = source.require(words, raw, reason)?;
    let Some(line) = raw.get_ref().as_str() else {
        let words = words.into_iter().map(OsString::from).collect();
        return Ok(Program::new(words, nodes));
    };
    let words = ["sh", "-c", line].map(OsString::from).to_vec();
    Ok(Program {
        name: name_of_shell_command(line),
        ..Program::new(words, nodes)
    })
}

/// Returns the default name for a shell command: the file name of its first word, after any `exec`
/// and assignments to variables. `A=1 exec ./bin/daemon -f` is named `daemon`.
fn name_of_shell_command(line: &str) -> String {
    let mut words = line.split_whitespace();
    let first = words.find(|word| *word != "exec" && !word.contains('='));
    let name = first.and_then(|word| Path::new(word).file_name());
    name.unwrap_or_default().to_string_lossy().into_owned()
}

fn positive_time(
    source: &Source<'_>,
    text: &Option<Spanned<Word>>,
) -> Result<Option<Duration>, ScenarioError> {
    match (text, source.optional_time(text)?) {
        (Some(text), Some(time)) if time.as_millis() == 0 => {
            source.fail(text, "expected a time of at least 1ms")
        }
        (_, time) => Ok(time),
    }
}

/// Validates a program's keys `private` (directories) and `users` (accounts). Returns `None` if the
/// program needs no private node.
fn private(source: &Source<'_>, raw: &RawProgram) -> Result<Option<Private>, ScenarioError> {
    let Some(raw_paths) = &raw.private else {
        let reason = "users exist only in a node's namespaces; add private = []";
        return match &raw.users {
            Some(raw_users) => source.fail(raw_users, reason),
            None => Ok(None),
        };
    };
    let mut users = Vec::new();
    if let Some(raw_users) = &raw.users {
        let reason = "expected a list of names like [\"hacluster\"] or [\"user:group\"]";
        let accounts = valid_texts(raw_users.get_ref(), is_account);
        users = source.require(accounts, raw_users, reason)?;
    }
    let reason = "expected a list of absolute paths like [\"/run\"], without \"/\", \"/proc\", \
                  \"/dev\" or \"..\"";
    let paths = valid_texts(raw_paths.get_ref(), can_be_private);
    let paths = source.require(paths, raw_paths, reason)?;
    let paths = paths.into_iter().map(Into::into).collect();
    Ok(Some(Private { paths, users }))
}

fn valid_texts(value: &Value, is_valid: fn(&str) -> bool) -> Option<Vec<String>> {
    let checked = |text: &str| is_valid(text).then(|| text.to_owned());
    texts(value)?.into_iter().map(checked).collect()
}

/// Returns whether a node can have its own copy of this directory. The copy must not hide "/",
/// "/dev" or anything in "/proc", which programs need.
fn can_be_private(path: &str) -> bool {
    let path = Path::new(path);
    let is_needed =
        path.parent().is_none() || path.starts_with("/proc") || path == Path::new("/dev");
    path.is_absolute() && !is_needed && path.components().all(|part| part != Component::ParentDir)
}

/// Returns whether the text has the form `USER` or `USER:GROUP`.
fn is_account(account: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "._-$".contains(letter);
    let mut names = account.splitn(2, ':');
    names.all(|name| !name.is_empty() && name.chars().all(is_plain))
}

fn node_list(value: &Value, all: &[NodeId]) -> Result<Vec<NodeId>, ScenarioErrorKind> {
    let nodes = ids(value).filter(|nodes| !nodes.is_empty());
    let nodes = nodes.ok_or("expected \"all\", a node id or a list of node ids")?;
    for (at, node) in nodes.iter().enumerate() {
        if !all.contains(node) {
            return Err(ScenarioErrorKind::UnknownNode(*node));
        }
        if nodes[..at].contains(node) {
            return Err(ScenarioErrorKind::Twice(*node));
        }
    }
    Ok(nodes)
}

/// Returns the elements of a TOML list, or any other value as a list of one.
fn one_or_more(value: &Value) -> &[Value] {
    let list = value.as_array();
    list.map_or(std::slice::from_ref(value), Vec::as_slice)
}

/// Reads a string or a list of strings. Returns `None` for other values, and if a string contains a
/// NUL, which no argument or path can.
fn texts(value: &Value) -> Option<Vec<&str>> {
    let texts = one_or_more(value)
        .iter()
        .map(|value| value.as_str().filter(|text| !text.contains('\0')));
    texts.collect()
}

/// Reads the key `date`, which is a TOML date with or without quotes. The time defaults to
/// midnight, and the time zone to UTC. Returns `None` unless the date is from 1970 to 2200.
fn date(value: &Value) -> Option<SystemTime> {
    let mut written = match value.as_str() {
        Some(text) => text.parse().ok()?,
        None => *value.as_datetime()?,
    };
    // humantime parses only UTC, so the offset is removed first and applied afterwards.
    let minutes_east = match written.offset.take() {
        Some(Offset::Custom { minutes }) => minutes,
        Some(Offset::Z) | None => 0,
    };
    let midnight = if written.time.is_none() {
        " 00:00:00"
    } else {
        ""
    };
    let local = humantime::parse_rfc3339_weak(&format!("{written}{midnight}")).ok()?;
    let offset = Duration::from_mins(minutes_east.unsigned_abs().into());
    let date = if minutes_east < 0 {
        local + offset
    } else {
        local - offset
    };
    let range = SystemTime::UNIX_EPOCH..SystemTime::UNIX_EPOCH + LAST_DATE;
    range.contains(&date).then_some(date)
}
