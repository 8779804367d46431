//! The arguments by which `run` and `search` name programs and their nodes.

use std::borrow::Cow;
use std::ffi::OsString;

use quorate_engine::NodeId;
use quorate_scenario::{NodeNames, Scenario};

#[derive(Debug, clap::Args)]
pub(crate) struct ProgramArguments {
    /// Run the program on this node, on a list such as 1,2, or on all [default: the first]
    ///
    /// On several nodes, the program is treated like a [[program]] of a scenario. With --replay, the default is the recorded node.
    #[arg(long, value_name = "NODES", help_heading = "Programs")]
    node: Option<String>,
    /// Run another program on these nodes; its command ends at the next --on or --
    #[arg(
        long,
        value_name = "NODES> -- <COMMAND",
        help_heading = "Programs",
        hide_short_help = true
    )]
    on: Option<String>,
    /// The program and its arguments, which replace the stored program of a find
    #[arg(last = true, value_name = "PROGRAM")]
    words: Vec<OsString>,
}

/// A program and its node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Command {
    pub(crate) node: NodeId,
    pub(crate) words: Vec<OsString>,
}

/// The programs of the command line, with their nodes.
pub(crate) struct Placement {
    /// The program after `--`, or else the scenario's `[main]`; empty if there is neither.
    pub(crate) words: Vec<OsString>,
    /// Whether the command line has that program.
    pub(crate) is_typed: bool,
    /// The first node of that program.
    pub(crate) node: NodeId,
    /// All its nodes, if `--node` is a list or `all`.
    pub(crate) list: Option<Vec<NodeId>>,
    /// The programs of `--on`, once for each node.
    pub(crate) others: Vec<Command>,
}

impl ProgramArguments {
    /// `recorded` is the node of a recording that is replayed. If the scenario has replaceable programs, they take the
    /// program after `--`, unless `--node` puts that on other nodes.
    pub(crate) fn place(
        &self,
        scenario: &mut Scenario,
        recorded: Option<NodeId>,
    ) -> Result<Placement, String> {
        let known = scenario.nodes();
        let names = NodeNames::of_config(&scenario.config);
        let named = match &self.node {
            Some(word) => names
                .list_or_all(word, &known)
                .map_err(|error| format!("--node {error}"))?,
            None => Vec::new(),
        };
        let (typed, others) = commands(&self.words, self.on.as_deref(), &names)?;
        let nodes = named.iter().map(|node| ("--node", node));
        let mut nodes = nodes.chain(others.iter().map(|command| ("--on", &command.node)));
        if let Some((option, node)) = nodes.find(|(_, node)| !known.contains(node)) {
            return Err(format!(
                "{option} {node}: node {node} is not in the cluster"
            ));
        }
        let is_typed = !typed.is_empty();
        let mut replaces = false;
        for program in &mut scenario.programs {
            if is_typed && program.is_replaceable && (named.is_empty() || named == program.nodes) {
                program.words = typed.to_vec();
                replaces = true;
            }
        }
        let typed = if replaces { &[] } else { typed };
        let words = match &scenario.main {
            Some(main) if typed.is_empty() => &main.words,
            _ => typed,
        };
        let is_list = !replaces
            && self
                .node
                .as_ref()
                .is_some_and(|word| names.node(word).is_err());
        if is_list && words.is_empty() {
            return Err("--node: several nodes require a program, after --".to_owned());
        }
        let stored = scenario.main.as_ref().and_then(|main| main.node);
        let node = named.first().copied().or(recorded).or(stored);
        Ok(Placement {
            words: words.to_vec(),
            is_typed,
            // A configuration without nodes is refused when it is read.
            node: node.or(known.first().copied()).unwrap_or(NodeId(1)),
            list: is_list.then_some(named),
            others,
        })
    }
}

/// Splits the words after the first `--` into the main program's and the other commands. `on` is the node of the
/// first one, unless that is the main program.
fn commands<'a>(
    words: &'a [OsString],
    on: Option<&str>,
    names: &NodeNames,
) -> Result<(&'a [OsString], Vec<Command>), String> {
    let mut others = Vec::new();
    let mut node = on.map(Cow::from);
    let mut rest = words;
    while let Some(here) = node {
        let end = rest.iter().position(|word| word == "--" || word == "--on");
        let (command, further) = rest.split_at(end.unwrap_or(rest.len()));
        if command.is_empty() {
            return Err(format!(
                "--on {here}: expected a command, as in --on {here} -- COMMAND"
            ));
        }
        for id in names.list(&here).map_err(|error| format!("--on {error}"))? {
            let (node, words) = (NodeId(id), command.to_vec());
            others.push(Command { node, words });
        }
        (node, rest) = match further {
            [] => (None, further),
            [on, number, dashes, rest @ ..] if on == "--on" && dashes == "--" => {
                (Some(number.to_string_lossy()), rest)
            }
            [on, ..] if on == "--on" => {
                return Err(
                    "--on: expected a node and a command, as in --on NODE -- COMMAND".to_owned(),
                );
            }
            [_, rest @ ..] => (None, rest),
        };
    }
    Ok((rest, others))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str, on: Option<u32>) -> Result<Vec<(u32, String)>, String> {
        let words: Vec<OsString> = text.split_whitespace().map(OsString::from).collect();
        let on = on.map(|node| node.to_string());
        let (own, others) = commands(&words, on.as_deref(), &NodeNames::default())?;
        let main = Command {
            node: NodeId(1),
            words: own.to_vec(),
        };
        let shown = (!own.is_empty())
            .then_some(main)
            .into_iter()
            .chain(others)
            .map(|command| {
                let words = command.words.join(std::ffi::OsStr::new(" "));
                (command.node.0, words.into_string().unwrap())
            });
        Ok(shown.collect())
    }

    #[test]
    fn commands_are_split_at_on_and_dashes() {
        let is = |text: &str, on, expected: &[(u32, &str)]| {
            let expected: Vec<_> = expected
                .iter()
                .map(|(n, c)| (*n, (*c).to_owned()))
                .collect();
            assert_eq!(parse(text, on), Ok(expected), "{text}");
        };
        is("", None, &[]);
        is("a -- b --on 2 -- c", None, &[(1, "a -- b --on 2 -- c")]);
        is("a b", Some(2), &[(2, "a b")]);
        is("a b -- c -- d", Some(2), &[(1, "c -- d"), (2, "a b")]);
        let three = [(1, "c"), (2, "a"), (3, "b -x")];
        is("a --on 3 -- b -x -- c", Some(2), &three);
        is("a --on 3 -- b", Some(2), &[(2, "a"), (3, "b")]);
    }

    #[test]
    fn commands_without_program_or_node_are_refused() {
        for text in [
            "",
            "-- a",
            "a --on",
            "a --on 3",
            "a --on 3 b",
            "a --on x -- b",
            "a --on 3 --",
        ] {
            assert!(parse(text, Some(2)).is_err(), "{text}");
        }
    }
}
