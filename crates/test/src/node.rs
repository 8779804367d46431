//! A node: its state, sessions of the test, and programs.

use std::fs::File;
use std::io::Write as _;
use std::io::{self, Read as _, Seek as _};
use std::path::PathBuf;
use std::process::{Child, Command, Output};
use std::thread;

use quorate_client::{Endpoint, Options};
use quorate_control::NodeStatus;
use quorate_spawn::confinement::{self, Sockets};
use quorate_spawn::{environment, libraries, privileges};
use rustix::fs::{MemfdFlags, memfd_create};
use rustix::process::Pid;

use crate::connection::Connection;
use crate::error::{Error, Result};
use crate::program::Program;
use crate::spawned::Spawned;

/// A node of a [`Cluster`](crate::Cluster).
#[derive(Clone, Copy, Debug)]
pub struct Node<'a> {
    connection: &'a Connection,
    id: u32,
}

impl<'a> Node<'a> {
    pub(crate) fn new(connection: &'a Connection, id: u32) -> Self {
        Self { connection, id }
    }

    /// The node as it sees itself and its partition.
    pub fn status(&self) -> Result<NodeStatus> {
        let mut nodes = self.connection.status()?.nodes.into_iter();
        let node = nodes.find(|node| node.id == self.id);
        node.ok_or(Error::UnknownNode(self.id))
    }

    /// Whether it is up and its partition is quorate.
    pub fn is_quorate(&self) -> Result<bool> {
        Ok(self.status()?.quorate)
    }

    /// The directory of its sockets.
    pub fn run_dir(&self) -> Result<PathBuf> {
        self.connection.run_dir(self.id)
    }

    /// The directory for its files, which programs have in `QUORATE_NODE_DIR`. Lost writes and disk errors happen there.
    pub fn directory(&self) -> Result<PathBuf> {
        Ok(environment::node_dir(&self.run_dir()?))
    }

    /// The options that connect a session of [`client`](crate::client) to this node.
    ///
    /// From now on virtual time also passes with real time, so that blocking calls, polling loops and futures see the cluster change.
    /// To keep it stopped, build the options from [`Self::run_dir`].
    pub fn options(&self) -> Result<Options> {
        let endpoint = Endpoint::RunDir(self.run_dir()?);
        self.connection.follow_real_time()?;
        Ok(Options {
            endpoint,
            timeout: None,
            busy_poll: false,
        })
    }

    /// Starts a program on this node, as [`Command::spawn`], and returns when it has blocked for the first time.
    ///
    /// It returns earlier if the program computes for more than a second, or keeps calling corosync for 5 s.
    pub fn spawn(&self, command: &mut Command) -> Result<Program<'a>> {
        let run_dir = self.run_dir()?;
        let cluster = run_dir.parent().unwrap_or(&run_dir);
        for (name, value) in environment::of_program(&run_dir, None)
            .map_err(|error| Error::Setup(error.to_string()))?
        {
            let own = command.get_envs().find(|(own, _)| *own == name);
            match (name, own.and_then(|(_, own)| own.map(ToOwned::to_owned))) {
                ("LD_PRELOAD", Some(own)) if own != value => {
                    command.env(name, [value, own].join(" ".as_ref()))
                }
                (libraries::SEARCH_PATH, Some(own)) if own != value => {
                    let value = libraries::search_path(cluster, None, &own);
                    command.env(
                        name,
                        value.map_err(|error| Error::Setup(error.to_string()))?,
                    )
                }
                (_, None) => command.env(name, value),
                _ if name.starts_with("QUORATE_") => command.env(name, value),
                (_, Some(_)) => command,
            };
        }
        libraries::yield_in(command);
        if let Some(warning) = libraries::optimization_warning(command, cluster) {
            warn_once(warning);
        }
        let child = spawn_confined(command).map_err(|error| {
            let program = command.get_program().to_string_lossy();
            io::Error::new(error.kind(), format!("{program}: {error}"))
        })?;
        let spawned = Spawned {
            process: Pid::from_child(&child),
            node: self.id,
        };
        let program = Program::attach(self.connection, self.id, child)?;
        self.connection.spawned().push(spawned);
        Ok(program)
    }

    /// Runs a program on this node to its end, and collects its standard output and standard error.
    pub fn run(&self, command: &mut Command) -> Result<Output> {
        // Time would pass while a program waits for space in a pipe.
        let file = || memfd_create("output", MemfdFlags::CLOEXEC).map(File::from);
        let [stdout, stderr] = [file(), file()].map(|file| file.map_err(io::Error::from));
        let (stdout, stderr) = (stdout?, stderr?);
        command.stdout(stdout.try_clone()?);
        command.stderr(stderr.try_clone()?);
        Ok(Output {
            status: self.spawn(command)?.wait()?,
            stdout: content(stdout)?,
            stderr: content(stderr)?,
        })
    }
}

fn content(mut file: File) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    file.rewind()?;
    file.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Keeps also static and set-user-ID programs from a corosync of this machine.
fn spawn_confined(command: &mut Command) -> io::Result<Child> {
    privileges::drop_for_machine()?;
    let Some(sockets) = confinement::corosync() else {
        return command.spawn();
    };
    // Confinement lasts, so it gets a thread of its own.
    let confined = || {
        if confinement::restrict().is_err() || sockets == Sockets::Files {
            eprintln!(
                "warning: corosync runs on this machine, and static and set-user-ID programs can reach it"
            );
        }
        command.spawn()
    };
    let joined = thread::scope(|scope| scope.spawn(confined).join());
    joined.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Prints the warning about unoptimized libraries. `cargo test` would hide the output of `eprintln` in a test that passes.
pub(crate) fn warn_once(warning: &str) {
    static WARNED: std::sync::Once = std::sync::Once::new();
    WARNED.call_once(|| drop(writeln!(io::stderr(), "quorate: warning: {warning}")));
}
