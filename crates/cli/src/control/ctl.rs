//! `quorate ctl`: controls a served cluster.

use std::collections::BTreeMap;
use std::process::ExitCode;

use quorate_control::{Client, ClusterName, Reply, Request, step};

use super::ClusterSelection;
use super::commands::{Command, Device, Switch};
use crate::output::{self, CommandError};

/// Control a served cluster.
///
/// Commands that change the cluster are equivalent to steps of a scenario, see quorate-scenario(5).
#[derive(Debug, clap::Args)]
#[command(after_help = HELP)]
pub(crate) struct Ctl {
    #[command(flatten)]
    cluster: ClusterSelection,
    #[command(subcommand)]
    command: Command,
}

const HELP: &str = "\
Exit status:
    0  success
    1  failure: the cluster's state does not permit it, votequorum refused it, or a timeout expired
   64  invalid arguments, an unknown node for example
   69  there is no cluster of this name

Examples:
  quorate ctl partition 1,2 3
  quorate ctl kill 3
  quorate ctl do 'set_votes = { node = 2, votes = 3, on = 1 }'
  quorate ctl status --json | jq '.nodes[] | select(.quorate) | .id'";

pub(crate) fn ctl(arguments: &Ctl) -> Result<ExitCode, CommandError> {
    if let Command::List = arguments.command {
        // A server that was killed has left its directory.
        let names = ClusterName::all()
            .into_iter()
            .filter(|name| Client::find(name, super::timeout()).is_ok());
        output::print(names.map(|name| format!("{name}\n")).collect::<String>())?;
        return Ok(ExitCode::SUCCESS);
    }
    let client = arguments.cluster.connect()?;
    let done = run(&arguments.command, client).map_err(|mut error| {
        error.message = format!("{}: {}", command_line(), error.message);
        error
    });
    done.map(|()| ExitCode::SUCCESS)
}

/// The command line, for error messages.
fn command_line() -> String {
    let mut rest = std::env::args().skip_while(|word| word != "ctl").skip(1);
    let mut words = String::new();
    while let Some(word) = rest.next() {
        if word == "--name" {
            rest.next();
        } else if !word.starts_with("--name=") {
            words.push_str(&word);
            words.push(' ');
        }
    }
    words.trim_end().to_owned()
}

fn run(command: &Command, mut client: Client) -> Result<(), CommandError> {
    let request = match command {
        Command::Status { json } => {
            let status = client.status(0)?;
            let printed = match json {
                true => crate::json::print(&status.with_old_keys()),
                false => crate::watch::served::page(&status).text().print(),
            };
            return printed.map_err(Into::into);
        }
        Command::Stop => return Ok(client.stop()?),
        Command::Step => Request::Step,
        Command::Advance { time } => Request::Advance { us: *time },
        Command::Wait {
            limit,
            connected,
            connections,
        } => {
            let limit_ms = limit.div_ceil(1000);
            match *connected {
                None => Request::Wait { limit_ms },
                Some(node) => Request::WaitConnected {
                    node,
                    connections: *connections,
                    limit_ms,
                },
            }
        }
        change => change_request(change, &mut client)?,
    };
    match client.ask(&request)? {
        Reply::Done {
            happened: false, ..
        } => Err("there is no scheduled event".to_owned().into()),
        _ => Ok(()),
    }
}

fn change_request(command: &Command, client: &mut Client) -> Result<Request, CommandError> {
    let mut files = BTreeMap::new();
    let step = match command {
        Command::Up(nodes) => step::nodes("up", &nodes.nodes),
        Command::Kill(nodes) => step::nodes("kill", &nodes.nodes),
        Command::Leave(nodes) => step::nodes("leave", &nodes.nodes),
        Command::Restart(nodes) => step::nodes("restart", &nodes.nodes),
        Command::PowerOff(nodes) => step::nodes("power_off", &nodes.nodes),
        Command::Pause(nodes) => step::nodes("pause", &nodes.nodes),
        Command::Resume(nodes) => step::nodes("resume", &nodes.nodes),
        Command::Partition { groups } => {
            let groups: Vec<_> = groups.iter().map(|group| group.0.clone()).collect();
            step::partition(&groups)
        }
        Command::LinkDown(link) => step::link(link.node, link.link, false),
        Command::LinkUp(link) => step::link(link.node, link.link, true),
        Command::Setvotes { node, votes, on } => step::set_votes(*node, *votes, *on),
        Command::Setexpected { votes, on } => {
            let on = match on {
                Some(node) => *node,
                None => {
                    let nodes = client.status(u64::MAX)?.nodes;
                    let up = nodes.iter().find(|node| node.running == "up");
                    up.ok_or("no node is up".to_owned())?.id
                }
            };
            step::set_expected(on, *votes)
        }
        Command::Qdevice { node, action } => {
            let action = match action {
                Device::Vote => "vote = true",
                Device::Abstain => "vote = false",
                Device::Stop => "stop = true",
                Device::Unregister => "unregister = true",
            };
            step::qdevice(*node, action)
        }
        Command::Reload { file } => {
            let name = file.display().to_string();
            let text = std::fs::read(file);
            let text = text.map_err(|error| CommandError::new(error, crate::USAGE))?;
            files.insert(name.clone(), text);
            step::reload(&name)
        }
        Command::SetKey {
            node, key, value, ..
        } => step::set_key(*node, key, value.as_deref()),
        Command::Fault { fault, state } => step::fault(fault, *state == Switch::On),
        Command::Do { step } => step.clone(),
        // The other commands do not change the cluster.
        _ => "heal = true".to_owned(),
    };
    Ok(Request::Change { step, files })
}
