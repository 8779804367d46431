//! Signals and awaits a program that the test has started on a node.

use std::process::{Child, ChildStderr, ChildStdin, ChildStdout, ExitStatus};
use std::time::Duration;

use quorate_control::Request;
use quorate_scenario::Signal;
use rustix::process::Pid;

use crate::connection::Connection;
use crate::error::Result;

/// How much virtual time [`Program::wait`] asks the cluster to advance at once. It repeats the
/// request until the program exits.
const TIME_PER_REQUEST: Duration = Duration::from_secs(10);

/// A program that runs on a simulated node, like a [`Child`]. Virtual time passes while you wait
/// for the program to exit, but not while you read from one of its pipes.
///
/// Dropping this value does not end the program. The program is ended when its node is powered off
/// or the cluster is dropped.
///
/// If the program crashes, has a sanitizer's report, or is a client of corosync that exits with an
/// error, the test fails when the cluster is dropped. To expect such a failure, collect the exit
/// status with [`wait`](Self::wait), [`wait_timeout`](Self::wait_timeout) or
/// [`try_wait`](Self::try_wait), without first sending SIGTERM or SIGKILL.
#[derive(Debug)]
pub struct Program<'a> {
    connection: &'a Connection,
    child: Child,
    /// The pipe to the program's standard input, if the command has requested one.
    pub stdin: Option<ChildStdin>,
    /// The pipe from the program's standard output, if the command has requested one.
    pub stdout: Option<ChildStdout>,
    /// The pipe from the program's standard error, if the command has requested one.
    pub stderr: Option<ChildStderr>,
}

impl<'a> Program<'a> {
    /// Registers a child process with the cluster as a program of `node`, so that virtual time
    /// waits for the process. Kills the child if the registration fails.
    pub(crate) fn attach(connection: &'a Connection, node: u32, mut child: Child) -> Result<Self> {
        let process = child.id();
        if let Err(error) = connection.ask(&Request::Attach { node, process }) {
            let _ = child.kill().and_then(|()| child.wait());
            return Err(error);
        }
        Ok(Self {
            connection,
            stdin: child.stdin.take(),
            stdout: child.stdout.take(),
            stderr: child.stderr.take(),
            child,
        })
    }

    /// Returns the program's process id.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Sends a signal to the program. Does nothing if the program has exited.
    pub fn signal(&mut self, signal: Signal) -> Result {
        let process = Pid::from_child(&self.child);
        self.connection.signal(signal, |it| it.process == process)
    }

    /// Returns the program's exit status, or `None` if the program is still running. Does not
    /// block, and does not advance virtual time.
    pub fn try_wait(&mut self) -> Result<Option<ExitStatus>> {
        Ok(self.child.try_wait()?.inspect(|_| self.forget()))
    }

    /// Closes the program's standard input, advances virtual time until the program exits, and
    /// returns its exit status.
    pub fn wait(&mut self) -> Result<ExitStatus> {
        self.stdin = None;
        loop {
            if let Some(status) = self.wait_timeout(TIME_PER_REQUEST)? {
                return Ok(status);
            }
        }
    }

    /// Advances virtual time until the program exits, and returns its exit status. Returns `None`
    /// if the program is still running after `timeout` of virtual time, which must not exceed a
    /// day.
    pub fn wait_timeout(&mut self, timeout: Duration) -> Result<Option<ExitStatus>> {
        let has_exited = self.connection.advance(timeout, Some(self.id()))?;
        let status = has_exited.then(|| self.child.wait()).transpose()?;
        Ok(status.inspect(|_| self.forget()))
    }

    /// Removes the program from the list of processes that may be signalled. Its exit status has
    /// been collected, so the kernel may reuse its process id.
    fn forget(&self) {
        let process = Pid::from_child(&self.child);
        self.connection.spawned().retain(|it| it.process != process);
    }
}
