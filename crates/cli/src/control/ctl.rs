//! `quorate ctl`: controls a served cluster.

use std::collections::BTreeMap;
use std::process::ExitCode;

use quorate_control::{Client, ClusterName, Reply, Request, step};

use super::ClusterSelection;
use super::commands::{Command, Device, Switch};
use crate::output::{self, CommandError};
use crate::values::NodeNames;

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
    let words = std::env::args_os().map(|word| word.to_string_lossy().into_owned());
    let mut rest = words.skip_while(|word| word != "ctl").skip(1);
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
    let mut nodes = Nodes(&mut client);
    let change = |step| Request::Change {
        step,
        files: BTreeMap::new(),
    };
    let request = match command {
        Command::List => unreachable!("it requires no cluster"),
        Command::Status { json } => {
            let status = client.status(0)?;
            let printed = match json {
                true => crate::json::print(&quorate_control::with_old_keys(&status)),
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
            match connected {
                None => Request::Wait { limit_ms },
                Some(node) => Request::WaitConnected {
                    node: nodes.one(node)?,
                    connections: *connections,
                    limit_ms,
                },
            }
        }
        Command::Up(list) => change(step::nodes("up", &nodes.lists(&list.nodes)?.concat())),
        Command::Kill(list) => change(step::nodes("kill", &nodes.lists(&list.nodes)?.concat())),
        Command::Leave(list) => change(step::nodes("leave", &nodes.lists(&list.nodes)?.concat())),
        Command::Restart(list) => {
            change(step::nodes("restart", &nodes.lists(&list.nodes)?.concat()))
        }
        Command::PowerOff(list) => change(step::nodes(
            "power_off",
            &nodes.lists(&list.nodes)?.concat(),
        )),
        Command::Pause(list) => change(step::nodes("pause", &nodes.lists(&list.nodes)?.concat())),
        Command::Resume(list) => change(step::nodes("resume", &nodes.lists(&list.nodes)?.concat())),
        Command::Partition { groups } => change(step::partition(&nodes.lists(groups)?)),
        Command::Heal => change("heal = true".to_owned()),
        Command::LinkDown(link) => change(step::link(nodes.one(&link.node)?, link.link, false)),
        Command::LinkUp(link) => change(step::link(nodes.one(&link.node)?, link.link, true)),
        Command::Setvotes { node, votes, on } => {
            let on = on.as_ref().map(|on| nodes.one(on)).transpose()?;
            change(step::set_votes(nodes.one(node)?, *votes, on))
        }
        Command::Setexpected { votes, on } => {
            let on = match on {
                Some(node) => nodes.one(node)?,
                None => {
                    let nodes = client.status(u64::MAX)?.nodes;
                    let up = nodes.iter().find(|node| node.running == "up");
                    up.ok_or("no node is up".to_owned())?.id
                }
            };
            change(step::set_expected(on, *votes))
        }
        Command::Qdevice { node, action } => {
            let action = match action {
                Device::Vote => "vote = true",
                Device::Abstain => "vote = false",
                Device::Stop => "stop = true",
                Device::Unregister => "unregister = true",
            };
            change(step::qdevice(nodes.one(node)?, action))
        }
        Command::Reload { file } => {
            let name = file.display().to_string();
            let text = quorate_sim::input::bytes(file);
            let text = text.map_err(|error| CommandError::new(error, crate::USAGE))?;
            Request::Change {
                step: step::reload(&name),
                files: [(name, text)].into(),
            }
        }
        Command::SetKey {
            node, key, value, ..
        } => change(step::set_key(nodes.one(node)?, key, value.as_deref())),
        Command::Fault { fault, state } => change(step::fault(fault, *state == Switch::On)),
        Command::Do { step } => change(step.clone()),
    };
    match client.ask(&request)? {
        Reply::Done {
            happened: false, ..
        } => Err("there is no scheduled event".to_owned().into()),
        _ => Ok(()),
    }
}

/// Reads the nodes of arguments. It asks the cluster only for names.
struct Nodes<'a>(&'a mut Client);

impl Nodes<'_> {
    fn read<T>(
        &mut self,
        read: impl Fn(&NodeNames) -> Result<T, String>,
    ) -> Result<T, CommandError> {
        read(&NodeNames::default()).or_else(|_| {
            let names = NodeNames::of_status(self.0.status(u64::MAX)?);
            read(&names).map_err(|error| CommandError::new(error, crate::USAGE))
        })
    }

    fn one(&mut self, word: &str) -> Result<u32, CommandError> {
        self.read(|names| names.node(word))
    }

    fn lists(&mut self, words: &[String]) -> Result<Vec<Vec<u32>>, CommandError> {
        self.read(|names| words.iter().map(|word| names.list(word)).collect())
    }
}
