//! `quorate fence`: a fence agent for the nodes of a simulated cluster.
//!
//! A cluster manager such as Pacemaker runs a fence agent to cut the power of a node that no longer
//! answers. This agent follows the conventions of the package fence-agents, and turns each action
//! into a request to the simulated cluster in which it runs.

use std::collections::BTreeMap;
use std::io::Read as _;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use clap::ValueEnum as _;
use quorate_engine::NodeId;
use quorate_scenario::Operation;
use quorate_scenario::message::{NodeStatus, Request};

use crate::control::{ClusterSelection, NO_EVENTS};
use crate::exit::{CommandError, Exit};
use crate::output;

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
    /// Waits this long before off and reboot
    #[arg(long, value_name = "SECONDS")]
    delay: Option<u32>,
}

/// The parameters that a fencer, such as Pacemaker, has written to the agent's standard input.
#[derive(Default)]
struct Input {
    action: Option<Action>,
    plug: Option<String>,
    delay: Option<u32>,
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
    /// Succeeds if the parameters are valid, without a cluster
    ValidateAll,
}

/// The maximum number of bytes that the fence agent reads from standard input, so that endless
/// input cannot exhaust its memory.
const LONGEST_INPUT: u64 = 1 << 20;

/// The description of the agent's parameters and actions, which a fencer requests by the action
/// `metadata`.
const METADATA: &str = r#"<?xml version="1.0"?>
<resource-agent name="fence_quorate" shortdesc="Fence agent for nodes that Quorate simulates">
  <longdesc>Powers a node of the simulated cluster in which it runs off and on.</longdesc>
  <vendor-url>man:quorate(1)</vendor-url>
  <parameters>
    <parameter name="action" unique="0" required="0">
      <getopt mixed="-o, --action=[action]"/>
      <content type="string" default="reboot"/>
      <shortdesc lang="en">What to do</shortdesc>
    </parameter>
    <parameter name="plug" unique="0" required="0">
      <getopt mixed="-n, --plug=[node]"/>
      <content type="string"/>
      <shortdesc lang="en">The name or id of the node</shortdesc>
    </parameter>
    <parameter name="delay" unique="0" required="0">
      <getopt mixed="--delay=[seconds]"/>
      <content type="second" default="0"/>
      <shortdesc lang="en">Waits this long before off and reboot</shortdesc>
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
    <action name="validate-all"/>
  </actions>
</resource-agent>
"#;

pub(crate) fn run(arguments: &Arguments) -> Result<Exit, CommandError> {
    // Callers of fence agents expect the exit status 1 for every failure, so drop the specific
    // status.
    act(arguments).map_err(|error| error.cause.into())
}

/// Carries out the fence action. The parameters come from the command line and, unless that has
/// `--action`, from standard input. An option overrides the same parameter on standard input.
fn act(arguments: &Arguments) -> Result<Exit, CommandError> {
    let input = match arguments.action {
        Some(_) => Input::default(),
        None => {
            let input = std::io::read_to_string(std::io::stdin().take(LONGEST_INPUT));
            parse(&input.context("standard input")?)?
        }
    };
    let action = arguments.action.or(input.action).unwrap_or(Action::Reboot);
    let delay = arguments.delay.or(input.delay).unwrap_or(0);
    // Two actions need no cluster, and two begin with the delay.
    match action {
        Action::Metadata => return Ok(output::print(METADATA).map(|()| Exit::Success)?),
        Action::ValidateAll => return Ok(Exit::Success),
        Action::Off | Action::Reboot => std::thread::sleep(Duration::from_secs(delay.into())),
        _ => {}
    }

    let mut client = arguments.cluster.connect()?;
    let nodes = client.status(NO_EVENTS)?.nodes;
    let plug = arguments.plug.as_deref().or(input.plug.as_deref());
    match action {
        Action::Off => {
            let node = find_node(&nodes, plug)?;
            let power_off = Operation::PowerOff(vec![NodeId(node.id)]);
            client.ask(&Request::from(&power_off))?;
        }
        Action::On => {
            let node = find_node(&nodes, plug)?;
            if node.powered_off {
                let power_on = Operation::PowerOn(vec![NodeId(node.id)]);
                client.ask(&Request::from(&power_on))?;
            }
        }
        Action::Reboot => {
            let node = find_node(&nodes, plug)?;
            client.ask(&Request::Reboot { node: node.id })?;
        }
        Action::Status => {
            let (text, exit) = if find_node(&nodes, plug)?.powered_off {
                ("Status: OFF\n", Exit::PoweredOff)
            } else {
                ("Status: ON\n", Exit::Success)
            };
            output::print(text)?;
            return Ok(exit);
        }
        Action::List => {
            let lines = nodes.iter().map(|node| format!("{}\n", node.name));
            output::print(lines.collect::<String>())?;
        }
        // For `monitor`, it is enough that the cluster has answered. The others have returned.
        Action::Monitor | Action::Metadata | Action::ValidateAll => {}
    }
    Ok(Exit::Success)
}

fn find_node<'a>(nodes: &'a [NodeStatus], plug: Option<&str>) -> anyhow::Result<&'a NodeStatus> {
    let plug = plug.context("the action requires a node: --plug, or plug= on standard input")?;
    // A fencer passes the node's name, which may be a number. So names take precedence over ids.
    let named = nodes.iter().find(|node| node.name == plug);
    let node = named.or_else(|| nodes.iter().find(|node| plug.parse() == Ok(node.id)));
    node.with_context(|| format!("node {plug} is not in the cluster"))
}

/// Parses the `NAME=VALUE` lines of standard input, as FenceAgentAPI of fence-agents describes
/// them:
///
/// ```text
/// action=off
/// plug=node2
/// delay=5
/// ```
///
/// Unknown names are ignored. A malformed line is an error, because ignoring it could select the
/// default action, which is to reboot.
fn parse(input: &str) -> anyhow::Result<Input> {
    let mut values = BTreeMap::new();
    // Skip a byte order mark.
    let lines = input.trim_start_matches('\u{feff}').lines();
    for (number, line) in (1..).zip(lines.map(str::trim)) {
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let (name, value) = line.split_once('=').with_context(|| {
            format!("standard input:{number}: {line:?}: expected NAME=VALUE, as in action=status")
        })?;
        let name = name.trim().trim_start_matches('-').to_ascii_lowercase();
        // `option` is the deprecated name of `action`.
        let name = if name == "option" {
            "action".to_owned()
        } else {
            name
        };
        values.insert(name, value.trim().trim_matches('"'));
    }
    let action = values.get("action").copied();
    let delay = values.get("delay").filter(|delay| !delay.is_empty());
    // Fencers name the node by any of these three parameters. The first with a value counts.
    let mut plugs = ["plug", "port", "nodename"]
        .into_iter()
        .filter_map(|name| values.get(name));
    let plug = plugs.find(|plug| !plug.is_empty());
    Ok(Input {
        action: action.map(parse_action).transpose()?,
        plug: plug.map(ToString::to_string),
        delay: delay.copied().map(parse_delay).transpose()?,
    })
}

fn parse_action(text: &str) -> anyhow::Result<Action> {
    let expected = "off, on, reboot, status, list, monitor, metadata or validate-all";
    Action::from_str(text, true)
        .map_err(|_| anyhow!("unknown action {text:?}; expected {expected}"))
}

/// Parses a delay in whole seconds. Also accepts `5s`, which is how Pacemaker's configuration
/// spells its other durations.
fn parse_delay(text: &str) -> anyhow::Result<u32> {
    let seconds = text.trim_suffix('s').parse();
    seconds.map_err(|_| anyhow!("invalid delay {text:?}; expected whole seconds, as in delay=5"))
}
