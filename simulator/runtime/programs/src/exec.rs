//! Implements `quorate exec`, which starts a user's program on a node of a running cluster.

use std::ffi::{OsStr, OsString};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;
use std::{fs, io};

use anyhow::{Context as _, anyhow};
use nix::sys::signal::{Signal, kill};
use nix::sys::signalfd::SignalFd;
use nix::unistd::Pid;
use quorate_machines::{OpenNamespaces, join_network};
use quorate_preload_protocol::programs::{ATTACHED, NAMESPACES, NETWORK};
use quorate_scenario::Libraries;
use quorate_spawn::environment::{Variable, of_program};

use crate::launch::{self, Leftovers, Options};
use crate::output::Console;
use crate::{real, signals};

/// The environment variables and namespaces that put a program on its node.
#[derive(Debug)]
pub struct NodeEntry {
    variables: Vec<Variable>,
    namespaces: Option<OpenNamespaces>,
}

impl NodeEntry {
    /// Looks up the environment of the node whose sockets are in `run_dir`. Without `libraries`,
    /// the program gets the cluster's choice of client libraries. If the node has its own network
    /// without being private, this process enters that, so it must have no other thread yet.
    pub fn new(run_dir: &Path, libraries: Option<Libraries>) -> anyhow::Result<Self> {
        let mut variables = of_program(run_dir, libraries)?;
        real::adapt(&mut variables, run_dir);
        let name_node = || {
            let node = run_dir.file_name().unwrap_or_default().to_string_lossy();
            format!("node {}", node.trim_start_matches("node"))
        };
        let namespaces = open_namespaces(run_dir).with_context(name_node)?;
        if has_own_network(run_dir) {
            join_network(&fs::read_to_string(run_dir.join(NETWORK))?).with_context(name_node)?;
        }
        Ok(Self {
            variables,
            namespaces,
        })
    }

    /// Replaces this process by the program `words`, with `name` as its `argv[0]`. The cluster
    /// keeps track of the daemons that the program forks. Only a child process can enter a private
    /// node's namespaces. So on such a node, `name` is not used, and this function returns with the
    /// exit status of the program's first process.
    pub fn run_in_place(&self, name: &OsStr, words: &[OsString]) -> io::Result<u8> {
        if let Some(namespaces) = &self.namespaces {
            let mut variables = self.variables.clone();
            let name = ATTACHED.to_str().unwrap_or_default();
            variables.push((name, std::process::id().to_string().into()));
            return run_inside(namespaces, Leftovers::Leave, &variables, words);
        }
        let mut command = Command::new(&words[0]);
        command
            .arg0(name)
            .args(&words[1..])
            .envs(self.variables.clone());
        quorate_spawn::libraries::prefer_run_path(&mut command);
        quorate_spawn::privileges::drop_clock_and_reboot()?;
        Err(command.exec())
    }

    /// Runs the program to its end, and returns its exit status as a shell shows it.
    pub fn run(self, words: &[OsString], console: &dyn Console) -> io::Result<u8> {
        if let Some(namespaces) = &self.namespaces {
            return run_inside(namespaces, Leftovers::End, &self.variables, words);
        }
        let line = launch::command_line(Options::default(), &self.variables, words);
        launch::supervise(&line, console)
    }
}

pub fn is_private(run_dir: &Path) -> bool {
    run_dir.join(NAMESPACES).exists()
}

pub fn has_own_network(run_dir: &Path) -> bool {
    run_dir.join(NETWORK).exists()
}

/// Opens the namespaces that a program must enter to run on this node. Returns `None` unless the
/// node is private.
pub fn open_namespaces(run_dir: &Path) -> anyhow::Result<Option<OpenNamespaces>> {
    match fs::read_to_string(run_dir.join(NAMESPACES)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error.into()),
        Ok(address) if address.is_empty() => Err(anyhow!("it has private paths, and no power")),
        Ok(address) => Ok(OpenNamespaces::open(&address)?),
    }
}

/// Runs the program `words` under a launcher inside a node's namespaces, forwards signals to the
/// launcher, and returns its exit status. `leftovers` says what becomes of the processes that
/// outlive the first process.
fn run_inside(
    namespaces: &OpenNamespaces,
    leftovers: Leftovers,
    variables: &[Variable],
    words: &[OsString],
) -> io::Result<u8> {
    let options = Options {
        leftovers,
        is_private: true,
        ..Options::default()
    };
    let signals = launch::supervised();
    signals.thread_block()?;
    let signals = SignalFd::new(&signals)?;
    let mut child = namespaces.spawn(launch::command(options, variables, words))?;
    loop {
        if let Some(status) = child.try_wait()? {
            return Ok(launch::code(status) as u8);
        }
        let info = signals.read_signal()?;
        let is_from_terminal = info.is_some_and(|info| info.ssi_code == signals::FROM_TERMINAL);
        match info.as_ref().and_then(signals::note) {
            Some(Signal::SIGCHLD) | None => {}
            Some(_) if is_from_terminal => {}
            Some(signal) => kill(Pid::from_raw(child.id() as i32), signal)?,
        }
    }
}
