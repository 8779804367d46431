//! Gives a test access to one node: reads the node's state, connects to it, and starts programs on
//! it.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, Write as _};
use std::path::{Path, PathBuf};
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

/// A handle for one node of a simulated cluster, which [`Cluster::node`](crate::Cluster::node)
/// returns. Use it to read the node's state, to connect to the node, and to run programs on it.
#[derive(Clone, Copy, Debug)]
pub struct Node<'a> {
    connection: &'a Connection,
    id: u32,
}

impl<'a> Node<'a> {
    pub(crate) fn new(connection: &'a Connection, id: u32) -> Self {
        Self { connection, id }
    }

    /// Returns the node's own view of its membership, votes and quorum.
    pub fn status(&self) -> Result<NodeStatus> {
        let mut nodes = self.connection.status()?.nodes.into_iter();
        let node = nodes.find(|node| node.id == self.id);
        node.ok_or(Error::UnknownNode(self.id))
    }

    /// Returns whether the node's partition is quorate. Returns false if the node is down.
    pub fn is_quorate(&self) -> Result<bool> {
        Ok(self.status()?.quorate)
    }

    /// Returns the directory that contains the node's sockets. Programs on the node have this path
    /// in the variable `QUORATE_RUN_DIR`.
    pub fn run_dir(&self) -> Result<PathBuf> {
        self.connection.run_dir(self.id)
    }

    /// Returns the directory that serves as the node's disk. Programs on the node have this path in
    /// the variable `QUORATE_NODE_DIR`. [`Cluster::lose_writes`](crate::Cluster::lose_writes) and
    /// [`Cluster::disk_error`](crate::Cluster::disk_error) affect only the files in this directory.
    pub fn directory(&self) -> Result<PathBuf> {
        Ok(environment::node_dir(&self.run_dir()?))
    }

    /// Returns the options with which the test itself connects a [`client`](crate::client) session
    /// to this node.
    ///
    /// After this call, virtual time also advances with real time, so that your blocking calls,
    /// polling loops and futures see the cluster change. If time must stand still between your
    /// explicit advances, build the options yourself from [`Self::run_dir`].
    pub fn options(&self) -> Result<Options> {
        let endpoint = Endpoint::RunDir(self.run_dir()?);
        self.connection.follow_real_time()?;
        Ok(Options {
            endpoint,
            timeout: None,
            busy_poll: false,
        })
    }

    /// Starts a program on this node, as [`Command::spawn`] does, and returns when the program
    /// first waits for something, such as input or a timer. The variables that connect the program
    /// to the node are added to `command`.
    ///
    /// The function returns earlier if the program computes for more than a second, or keeps
    /// calling corosync for 5 s.
    pub fn spawn(&self, command: &mut Command) -> Result<Program<'a>> {
        let run_dir = self.run_dir()?;
        let cluster = run_dir.parent().unwrap_or(&run_dir);
        set_node_variables(command, &run_dir, cluster)?;
        // Libraries that only stand in for missing ones must not hide those in the program's own
        // run path.
        libraries::prefer_run_path(command);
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

    /// Runs a program on this node until it exits, and returns its exit status and output, as
    /// [`Command::output`] does. Virtual time advances meanwhile.
    pub fn run(&self, command: &mut Command) -> Result<Output> {
        // Collect the output in memory files. A program that filled a pipe would block, and virtual
        // time would pass while it waited.
        let file = || memfd_create("output", MemfdFlags::CLOEXEC).map(File::from);
        let stdout = file().map_err(io::Error::from)?;
        let stderr = file().map_err(io::Error::from)?;
        command.stdout(stdout.try_clone()?);
        command.stderr(stderr.try_clone()?);
        Ok(Output {
            status: self.spawn(command)?.wait()?,
            stdout: read_from_start(stdout)?,
            stderr: read_from_start(stderr)?,
        })
    }
}

/// Adds the environment variables that place a program on the node with this `run_dir`. `cluster`
/// is the cluster's directory.
///
/// If the test has already set such a variable on `command`, the lists of preloaded libraries and
/// of library directories are merged, a `QUORATE_` variable is overwritten, and any other variable
/// keeps the test's value.
fn set_node_variables(command: &mut Command, run_dir: &Path, cluster: &Path) -> Result {
    for (name, value) in environment::of_program(run_dir, None).map_err(Error::setup)? {
        let given = command.get_envs().find(|(key, _)| *key == name);
        let given = given.and_then(|(_, given)| given.map(ToOwned::to_owned));
        let value = match (name, given) {
            ("LD_PRELOAD", Some(given)) if given != value => [value, given].join(" ".as_ref()),
            (libraries::SEARCH_PATH, Some(given)) if given != value => {
                libraries::search_path(cluster, None, &given).map_err(Error::setup)?
            }
            (_, Some(_)) if !name.starts_with("QUORATE_") => continue,
            _ => value,
        };
        command.env(name, value);
    }
    Ok(())
}

fn read_from_start(mut file: File) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    file.rewind()?;
    file.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Spawns a program without the rights to set the machine's clock or to reboot it. If a real
/// corosync runs on this machine, also blocks the program's access to it, or warns if that is
/// impossible. The preload library cannot do this for static and set-user-ID programs.
fn spawn_confined(command: &mut Command) -> io::Result<Child> {
    privileges::drop_clock_and_reboot()?;
    let Some(sockets) = confinement::corosync() else {
        return command.spawn();
    };
    // A thread can never leave its confinement, so a temporary thread spawns the program.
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

/// Prints the warning that Quorate's libraries are unoptimized, at most once in this process.
/// Writes to standard error directly, because `cargo test` would hide the output of `eprintln` in a
/// test that passes.
pub(crate) fn warn_once(warning: &str) {
    static WARNED: std::sync::Once = std::sync::Once::new();
    WARNED.call_once(|| drop(writeln!(io::stderr(), "quorate: warning: {warning}")));
}
