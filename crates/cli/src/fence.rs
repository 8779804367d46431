//! `quorate fence`: a fence agent for the nodes of a simulated cluster.

use std::collections::BTreeMap;
use std::io::Read as _;

use clap::ValueEnum as _;
use quorate_control::Request;
use quorate_engine::NodeId;
use quorate_scenario::Operation;

use crate::control::ClusterSelection;
use crate::exit::{CommandError, Exit};
use crate::output;
use crate::values::NodeNames;

/// Power simulated nodes off and on, as a fence agent.
///
/// Without --action it reads the lines action=ACTION and plug=NODE from standard input, as Pacemaker writes them.
/// Nodes with private paths have it as /usr/sbin/fence_quorate.
#[derive(Debug, clap::Args)]
#[command(after_help = HELP)]
pub(crate) struct Arguments {
    #[command(flatten)]
    cluster: ClusterSelection,
    /// What to do
    #[arg(short = 'o', long, value_enum)]
    action: Option<Action>,
    /// The name or id of the node
    #[arg(short = 'n', long, value_name = "NODE")]
    plug: Option<String>,
}

const HELP: &str = "\
Exit status:
    0  success; for status, the node is on
    1  failure
    2  for status, the node is off";

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Action {
    /// Powers the node off
    Off,
    /// Powers the node on
    On,
    /// Powers the node off and on
    Reboot,
    /// Prints whether the node has power
    Status,
    /// Prints the names of the nodes
    List,
    /// Succeeds if the cluster answers
    Monitor,
    /// Prints the description of the agent in XML
    Metadata,
}

/// The bytes of standard input that are read.
const LONGEST_INPUT: u64 = 1 << 20;

const METADATA: &str = r#"<?xml version="1.0"?>
<resource-agent name="fence_quorate" shortdesc="Fence agent for nodes that Quorate simulates">
  <longdesc>Powers a node of the simulated cluster in which it runs off and on.</longdesc>
  <parameters>
    <parameter name="action">
      <getopt mixed="-o, --action=[action]"/>
      <content type="string" default="reboot"/>
      <shortdesc lang="en">What to do</shortdesc>
    </parameter>
    <parameter name="plug">
      <getopt mixed="-n, --plug=[node]"/>
      <content type="string"/>
      <shortdesc lang="en">The name or id of the node</shortdesc>
    </parameter>
  </parameters>
  <actions>
    <action name="off"/>
    <action name="on" automatic="0"/>
    <action name="reboot"/>
    <action name="status"/>
    <action name="list"/>
    <action name="monitor"/>
    <action name="metadata"/>
  </actions>
</resource-agent>
"#;

pub(crate) fn run(arguments: &Arguments) -> Result<Exit, CommandError> {
    // Callers of fence agents know one status for all failures.
    act(arguments).map_err(|error| error.message.into())
}

fn act(arguments: &Arguments) -> Result<Exit, CommandError> {
    let (action, plug) = match arguments.action {
        Some(action) => (action, None),
        None => {
            let input = std::io::read_to_string(std::io::stdin().take(LONGEST_INPUT));
            parse(&input.map_err(|error| format!("standard input: {error}"))?)?
        }
    };
    if action == Action::Metadata {
        output::print(METADATA)?;
        return Ok(Exit::Success);
    }
    let mut client = arguments.cluster.connect()?;
    let status = client.status(u64::MAX)?;
    let nodes = status.nodes.clone();
    let node = || {
        let plug = arguments.plug.clone().or(plug);
        let plug = plug.ok_or("the action requires a node: --plug, or plug= on standard input")?;
        let id = NodeNames::of_status(status).node(&plug)?;
        let node = nodes.iter().find(|node| node.id == id);
        node.ok_or(format!("node {plug} is not in the cluster"))
    };
    let mut ask = |operation: fn(Vec<NodeId>) -> Operation, node: u32| {
        client
            .ask(&Request::from(&operation(vec![NodeId(node)])))
            .map(drop)
    };
    match action {
        Action::Off => ask(Operation::PowerOff, node()?.id)?,
        Action::On => match node()? {
            node if node.powered_off => ask(Operation::PowerOn, node.id)?,
            _ => {}
        },
        Action::Reboot => {
            let node = node()?.id;
            ask(Operation::PowerOff, node)?;
            ask(Operation::PowerOn, node)?;
        }
        Action::Status => {
            let (text, exit) = match node()?.powered_off {
                true => ("Status: OFF\n", Exit::PoweredOff),
                false => ("Status: ON\n", Exit::Success),
            };
            output::print(text)?;
            return Ok(exit);
        }
        Action::List => {
            let lines = nodes.iter().map(|node| format!("{}\n", node.name));
            output::print(lines.collect::<String>())?;
        }
        Action::Monitor | Action::Metadata => {}
    }
    Ok(Exit::Success)
}

/// The action and the node in the lines of a fencer, which also sends parameters of its own.
fn parse(input: &str) -> Result<(Action, Option<String>), String> {
    let lines = input.lines().filter_map(|line| line.trim().split_once('='));
    let values: BTreeMap<_, _> = lines.collect();
    let action = values.get("action").unwrap_or(&"reboot");
    let action = Action::from_str(action, true).map_err(|_| {
        format!(
            "unknown action {action:?}; expected off, on, reboot, status, list, monitor or metadata"
        )
    })?;
    let names = ["plug", "port", "nodename"];
    let plug = names.iter().find_map(|name| values.get(name));
    Ok((action, plug.map(ToString::to_string)))
}
