//! The arguments with which `run` and `search` name the programs to test, and the nodes to run them
//! on.
//!
//! The main program follows `--`. Each `--on` adds another program, and the main program then comes
//! last:
//!
//! ```text
//! --node 1 --on 2 -- ./a -x --on 3,4 -- ./b -- ./main
//!
//! node 1: ./main      node 2: ./a -x      nodes 3 and 4: ./b
//! ```
//!
//! clap sees only the first `--on`, and passes everything after the first `--` on as a list of
//! words. [`split_commands`] parses that list.
//!
//! A scenario may name programs too. The program after `--` takes the place of the scenario's
//! `[main]`, or of a `[[program]]` that is marked as replaceable or stored in a find.
//!
//! In the code, the program after `--` is called *typed*, as opposed to the programs that are
//! *stored* in a scenario.

use std::borrow::Cow;
use std::ffi::OsString;

use anyhow::{anyhow, bail};
use quorate_engine::NodeId;
use quorate_scenario::{NodeNames, Program, Scenario};
use quorate_search::stored::{self, Remaining, TypedProgram};

#[derive(Clone, Debug, clap::Args)]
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
    /// The name of the stored program that PROGRAM replaces, if a find has several
    #[arg(
        long,
        value_name = "NAME",
        requires = "words",
        help_heading = "Programs",
        hide_short_help = true
    )]
    replace: Option<String>,
    /// The program and its arguments, which replace the stored program of a find
    #[arg(last = true, value_name = "PROGRAM")]
    words: Vec<OsString>,
}

/// The programs that the command line starts, with the nodes on which they run.
pub(crate) struct Placement {
    /// The command line of the main program, or empty if there is none. A typed program that
    /// replaces a `[[program]]` is in the scenario instead.
    pub(crate) words: Vec<OsString>,
    /// The typed program with its options `--node` and `--replace`, if there is one.
    pub(crate) typed: Option<TypedProgram>,
    /// The node of the main program, or the first node if `--node` names several.
    pub(crate) node: NodeId,
    /// The nodes that each run a copy of the main program, if `--node` is a list or `all`.
    /// Otherwise `None`.
    pub(crate) list: Option<Vec<NodeId>>,
    /// The programs of `--on`.
    pub(crate) others: Vec<Program>,
}

impl ProgramArguments {
    /// Returns these arguments as if the user had typed the scenario's main program that `--node`
    /// moves.
    pub(crate) fn with_main_of(&self, scenario: &Scenario) -> Self {
        let mut arguments = self.clone();
        if let (Some(main), Some(_), []) = (&scenario.main, &self.node, &self.words[..]) {
            arguments.words.clone_from(&main.words);
        }
        arguments
    }

    /// Decides which programs run on which nodes. If the typed program replaces a `[[program]]`,
    /// this function changes that entry in `scenario`. `recorded` is the node on which the
    /// recording of `--replay` was made, which is then the default node.
    pub(crate) fn place(
        &self,
        scenario: &mut Scenario,
        recorded: Option<NodeId>,
    ) -> anyhow::Result<Placement> {
        // Resolve the nodes of `--node` and `--on`, and check that the cluster has them all.
        let known = scenario.nodes();
        let names = NodeNames::of_config(&scenario.config);
        let named = match &self.node {
            Some(word) => names
                .list_or_all(word, &known)
                .map_err(|error| anyhow!("--node {error}"))?,
            None => Vec::new(),
        };
        let (typed, others) = split_commands(&self.words, self.on.as_deref(), &names)?;
        let nodes = named.iter().map(|node| ("--node", node));
        let of_others = others.iter().flat_map(|program| &program.nodes);
        let mut nodes = nodes.chain(of_others.map(|node| ("--on", node)));
        if let Some((option, node)) = nodes.find(|(_, node)| !known.contains(node)) {
            bail!("{option} {node}: node {node} is not in the cluster");
        }
        let program = (!typed.is_empty()).then(|| TypedProgram {
            words: typed.to_vec(),
            node: named.first().copied(),
            replaces: self.replace.clone(),
        });
        let Remaining { has_typed, others } =
            self.replace(scenario, program.as_ref(), &named, others)?;
        // A program that has replaced a `[[program]]` must not also run as the main program.
        let replaces = program.is_some() && !has_typed;
        let typed = if replaces { &[] } else { typed };
        let words = match &scenario.main {
            Some(main) if typed.is_empty() => &main.words,
            _ => typed,
        };
        // The value of `--node` is a list or `all` if it does not parse as a single node.
        let is_list = !replaces
            && self
                .node
                .as_ref()
                .is_some_and(|word| names.node(word).is_err());
        if is_list && words.is_empty() {
            bail!("--node: several nodes require a program, after --");
        }
        // Take the node from `--node`, the recording or the scenario, in this order, or else the
        // first node.
        let stored = scenario.main.as_ref().and_then(|main| main.node);
        let stored = stored.or(scenario.default_node);
        let node = named.first().copied().or(recorded).or(stored);
        Ok(Placement {
            words: words.to_vec(),
            typed: program,
            // The last default is never used, because a configuration without nodes is refused when
            // it is read.
            node: node.or(known.first().copied()).unwrap_or(NodeId(1)),
            list: is_list.then_some(named),
            others,
        })
    }

    /// Puts the programs of the command line into the `[[program]]` entries that they replace, and
    /// returns what is left. `nodes` is the value of `--node`.
    fn replace(
        &self,
        scenario: &mut Scenario,
        typed: Option<&TypedProgram>,
        nodes: &[NodeId],
        others: Vec<Program>,
    ) -> anyhow::Result<Remaining> {
        let has_rules = scenario.found_by.is_some() || self.replace.is_some();
        if has_rules && !scenario.programs.is_empty() {
            return stored::replace_programs(scenario, typed, nodes, others)
                .map_err(|error| anyhow!("{}: {error}", scenario.file));
        }
        // A scenario that a user has written marks its replaceable programs. On other nodes than
        // theirs, the typed program runs in addition.
        let mut has_typed = typed.is_some();
        for program in &mut scenario.programs {
            if let Some(typed) = typed
                && program.is_replaceable
                && (nodes.is_empty() || nodes == program.nodes)
            {
                program.words.clone_from(&typed.words);
                has_typed = false;
            }
        }
        Ok(Remaining { has_typed, others })
    }
}

/// Splits the words after the first `--` into the main program's command line and the programs of
/// `--on`. For example, `--on 2 -- a --on 3 -- b -- c` runs `a` on node 2, `b` on node 3, and `c`
/// as the main program. `on` is the value of the first `--on`, which precedes the words. Without
/// it, all words belong to the main program.
fn split_commands<'a>(
    words: &'a [OsString],
    on: Option<&str>,
    names: &NodeNames,
) -> anyhow::Result<(&'a [OsString], Vec<Program>)> {
    let mut others = Vec::<Program>::new();
    let mut node = on.map(Cow::from);
    let mut rest = words;
    while let Some(here) = node {
        let end = rest.iter().position(|word| word == "--" || word == "--on");
        let (command, further) = rest.split_at(end.unwrap_or(rest.len()));
        if command.is_empty() {
            bail!("--on {here}: expected a command, as in --on {here} -- COMMAND");
        }
        for id in names.list(&here).map_err(|error| anyhow!("--on {error}"))? {
            // The same command on further nodes is the same program.
            match others.last_mut() {
                Some(last) if last.words == command && !last.nodes.contains(&NodeId(id)) => {
                    last.nodes.push(NodeId(id));
                }
                _ => others.push(Program::new(command.to_vec(), vec![NodeId(id)])),
            }
        }
        // The command is followed by nothing, by the next `--on NODES --`, or by `--` and the main
        // program.
        (node, rest) = match further {
            [] => (None, further),
            [on, number, dashes, rest @ ..] if on == "--on" && dashes == "--" => {
                (Some(number.to_string_lossy()), rest)
            }
            [on, ..] if on == "--on" => {
                bail!("--on: expected a node and a command, as in --on NODE -- COMMAND");
            }
            [_, rest @ ..] => (None, rest),
        };
    }
    Ok((rest, others))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str, on: Option<u32>) -> anyhow::Result<Vec<(u32, String)>> {
        let words: Vec<OsString> = text.split_whitespace().map(OsString::from).collect();
        let on = on.map(|node| node.to_string());
        let (own, others) = split_commands(&words, on.as_deref(), &NodeNames::default())?;
        let shown = (!own.is_empty())
            .then(|| Program::new(own.to_vec(), vec![NodeId(1)]))
            .into_iter()
            .chain(others)
            .map(|command| {
                let words = command.words.join(std::ffi::OsStr::new(" "));
                (command.nodes[0].0, words.into_string().unwrap())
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
            assert_eq!(parse(text, on).unwrap(), expected, "{text}");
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
