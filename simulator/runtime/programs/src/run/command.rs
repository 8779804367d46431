//! Runs a shell command that examines what programs have done: a `check` or a property.
//!
//! Each command runs under a launcher. Properties run very often, so their launcher is *reused*: it
//! sends each exit status through a socket, and then waits there for the next command.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, ErrorKind, Read as _, Seek as _, SeekFrom, Write as _};
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt as _;

use nix::fcntl::{FallocateFlags, fallocate};
use nix::sys::memfd::{MFdFlags, memfd_create};
use quorate_daemon::Caller;
use quorate_event_loop::Testbed;
use quorate_machines::Child;
use quorate_scenario::CommandResult;
use quorate_scenario::NodeId;

use crate::launch::{self, code};
use crate::node_environments::{NodeEnvironments, Role, Start};
use crate::output::MAX_REPORTED;
use crate::tail::Tail;

/// The most times that a command is started again after a power cut of its node has killed it. The
/// number is limited, because the command itself may cause the power cut.
const REPETITIONS: u32 = 3;

/// The environment variable that marks the processes of checks and properties, so that they are not
/// taken for programs under test.
const CHECK: &str = "QUORATE_CHECK";

/// The environment variable that lets the processes of a command run beside each other, in the turn
/// in which the command has started.
const SHARES_TURN: &str = "QUORATE_SHARES_TURN";

/// The value of [`CHECK`] in the processes of an invariant.
const INVARIANT: &str = "invariant";

pub(crate) fn caller_of(process: u32) -> Caller {
    match quorate_schedule::process::variable(process, CHECK) {
        None => Caller::Program,
        Some(value) if value == INVARIANT => Caller::Invariant,
        Some(_) => Caller::Check,
    }
}

fn shell_words(command: &str) -> [OsString; 3] {
    ["sh", "-c", command].map(Into::into)
}

/// Describes the start of the command line `words` on `node` as a check or a property.
fn start_of<'a>(
    environments: &NodeEnvironments,
    testbed: &Testbed<'_>,
    node: NodeId,
    caller: Caller,
    words: &'a [OsString],
) -> Start<'a> {
    let mark = if caller == Caller::Invariant {
        INVARIANT
    } else {
        "1"
    };
    let mut variables = vec![(CHECK, mark.into())];
    if caller == Caller::Invariant && environments.invariants_share_turn {
        variables.push((SHARES_TURN, "1".into()));
    }
    Start {
        options: launch::Options::default(),
        node,
        words,
        output: None,
        repeat: None,
        variables,
        role: Role::Check,
        // No program has this index, so a check gets random numbers of its own.
        program_key: u64::MAX,
        start_key: testbed.now().as_micros() as u64,
    }
}

/// A command, from its start until its result has been read. Dropping this value kills the command.
#[derive(Debug)]
pub(super) struct RunningCommand {
    node: NodeId,
    caller: Caller,
    command: String,
    /// How many times the command has been started again because its node has lost power.
    repetitions: u32,
    child: Child,
    output: File,
    /// The socket to a reusable launcher, which receives commands and sends back their exit
    /// statuses.
    socket: Option<UnixStream>,
    /// The exit status that a reusable launcher has sent for the command.
    status: Option<u8>,
}

impl RunningCommand {
    pub(super) fn start(
        environments: &mut NodeEnvironments,
        testbed: &mut Testbed<'_>,
        node: NodeId,
        caller: Caller,
        command: &str,
    ) -> io::Result<Self> {
        Self::launch(environments, testbed, node, caller, command, None)
    }

    /// Starts a command under a launcher that stays alive to [run later commands](Self::reuse). The
    /// launcher sends the exit status on a socket, so call [`Self::receive`] whenever the event
    /// loop reports a readable descriptor.
    pub(super) fn start_repeatable(
        environments: &mut NodeEnvironments,
        testbed: &mut Testbed<'_>,
        node: NodeId,
        caller: Caller,
        command: &str,
    ) -> io::Result<Self> {
        // A launcher on a private node cannot be reused, because it dies whenever the node loses
        // power.
        if environments.is_private(node) {
            return Self::start(environments, testbed, node, caller, command);
        }
        let (socket, other) = UnixStream::pair()?;
        socket.set_nonblocking(true)?;
        testbed.watch_fd(socket.as_fd()).map_err(io::Error::other)?;
        let mut running = Self::launch(
            environments,
            testbed,
            node,
            caller,
            command,
            Some(other.into()),
        )?;
        running.socket = Some(socket);
        Ok(running)
    }

    fn launch(
        environments: &mut NodeEnvironments,
        testbed: &mut Testbed<'_>,
        node: NodeId,
        caller: Caller,
        command: &str,
        repeat: Option<OwnedFd>,
    ) -> io::Result<Self> {
        let output = File::from(memfd_create("output", MFdFlags::MFD_CLOEXEC)?);
        let words = shell_words(command);
        let start = Start {
            output: Some([output.try_clone()?.into(), output.try_clone()?.into()]),
            repeat,
            ..start_of(environments, testbed, node, caller, &words)
        };
        let child = environments.spawn(testbed, start)?;
        Ok(Self {
            node,
            caller,
            command: command.to_owned(),
            repetitions: 0,
            child,
            output,
            socket: None,
            status: None,
        })
    }

    /// Starts `command` under the launcher of this finished command. Returns `None` if the launcher
    /// cannot be reused, in which case `command` has not been started.
    pub(super) fn reuse(
        mut self,
        environments: &mut NodeEnvironments,
        testbed: &mut Testbed<'_>,
        node: NodeId,
        caller: Caller,
        command: &str,
    ) -> Option<Self> {
        if environments.is_private(node) {
            return None;
        }
        // Only a launcher that has sent a status is waiting for another command.
        self.status.take()?;
        self.output.set_len(0).ok()?;
        self.output.rewind().ok()?;
        let words = shell_words(command);
        let start = start_of(environments, testbed, node, caller, &words);
        let job = environments.prepare_job(testbed, &start);
        let job = serde_json::to_vec(&job.ok()?).ok()?;
        self.socket.as_ref()?.write_all(&job).ok()?;
        self.node = node;
        self.caller = caller;
        self.command = command.to_owned();
        Some(self)
    }

    /// Reads the command's exit status from the launcher's socket, if it has arrived.
    pub(super) fn receive(&mut self) {
        let mut status = [0];
        match self.socket.as_mut().map(|socket| socket.read(&mut status)) {
            Some(Ok(1)) => self.status = Some(status[0]),
            Some(Err(error)) if error.kind() == ErrorKind::WouldBlock => {}
            // The launcher has exited, or has no socket. `result` then uses its exit status.
            _ => self.socket = None,
        }
    }

    /// Returns the process id of the command's launcher, unless the launcher is only waiting for
    /// another command.
    pub(super) fn process(&self) -> Option<u32> {
        self.status.is_none().then(|| self.child.id())
    }

    /// Finds out whether the command has exited by itself, and not by a power cut.
    pub(super) fn poll_exit(&mut self) -> bool {
        self.receive();
        self.status.is_some()
            || matches!(self.child.try_wait(), Ok(Some(status)) if status.signal().is_none())
    }

    /// Returns the exit status and the output of the command, or `None` until it has ended. A
    /// command that a power cut has killed is started again, up to `REPETITIONS` times.
    pub(super) fn result(
        &mut self,
        environments: &mut NodeEnvironments,
        testbed: &mut Testbed<'_>,
    ) -> io::Result<Option<CommandResult>> {
        self.receive();
        if let Some(status) = self.status {
            return self.result_with(status.into());
        }
        let Some(status) = self.child.try_wait()? else {
            return Ok(None);
        };
        // The launcher exits with the status of the command, unless it is killed with the node.
        let lost_power = status.signal().is_some() && environments.is_private(self.node);
        if lost_power && self.repetitions < REPETITIONS {
            let repetitions = self.repetitions + 1;
            *self = Self::start(environments, testbed, self.node, self.caller, &self.command)?;
            self.repetitions = repetitions;
            return Ok(None);
        }
        self.result_with(code(status))
    }

    /// Limits the space that the output takes, by punching a hole over all but the last
    /// `MAX_REPORTED` bytes. Returns the size of the hole. The output goes to a file, because a
    /// full pipe would block the command and let virtual time pass.
    pub(super) fn trim_output(&self) -> io::Result<u64> {
        let cut = self
            .output
            .metadata()?
            .len()
            .saturating_sub(MAX_REPORTED as u64);
        if cut > 0 {
            let flags = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
            fallocate(&self.output, flags, 0, cut as i64)?;
        }
        Ok(cut)
    }

    fn result_with(&mut self, status: i32) -> io::Result<Option<CommandResult>> {
        let cut = self.trim_output()?;
        let mut output = Tail::new(MAX_REPORTED, cut);
        self.output.seek(SeekFrom::Start(cut))?;
        io::copy(&mut (&self.output).take(MAX_REPORTED as u64), &mut output)?;
        let output = output.to_string();
        Ok(Some(CommandResult { status, output }))
    }
}

impl Drop for RunningCommand {
    fn drop(&mut self) {
        // Closing the socket ends a launcher that waits for another command.
        self.socket = None;
        launch::kill_program(&mut self.child);
    }
}
