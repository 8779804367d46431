//! A program that the test has started on a node.

use std::process::{Child, ChildStderr, ChildStdin, ChildStdout, ExitStatus};
use std::time::Duration;

use quorate_control::Request;
use quorate_scenario::Signal;
use rustix::process::Pid;

use crate::connection::Connection;
use crate::error::Result;

/// The virtual time of one request while the test waits without a timeout.
const SLICE: Duration = Duration::from_secs(10);

/// A running program, like a [`Child`]. Virtual time passes while the test waits for its end, but not while it reads from a pipe.
///
/// The program continues if this is dropped. It ends when its node is powered off or the cluster is dropped. If it
/// crashes or has a sanitizer's report, the test fails, unless one of the methods that wait has returned a failure.
#[derive(Debug)]
pub struct Program<'a> {
    connection: &'a Connection,
    child: Child,
    /// Its standard input, if that is piped.
    pub stdin: Option<ChildStdin>,
    /// Its standard output, if that is piped.
    pub stdout: Option<ChildStdout>,
    /// Its standard error, if that is piped.
    pub stderr: Option<ChildStderr>,
}

impl<'a> Program<'a> {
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

    /// Its process id.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Sends a signal, unless it has exited.
    pub fn signal(&mut self, signal: Signal) -> Result {
        // `try_wait` would collect its status.
        let process = Pid::from_child(&self.child);
        let spawned = self.connection.spawned();
        if let Some(program) = spawned.iter().find(|it| it.process == process) {
            program.signal(signal)?;
        }
        Ok(())
    }

    /// Its exit status, if it has exited.
    pub fn try_wait(&mut self) -> Result<Option<ExitStatus>> {
        Ok(self.child.try_wait()?.inspect(|_| self.forget()))
    }

    /// Closes its standard input, and advances virtual time until it exits.
    pub fn wait(&mut self) -> Result<ExitStatus> {
        self.stdin = None;
        loop {
            if let Some(status) = self.wait_timeout(SLICE)? {
                return Ok(status);
            }
        }
    }

    /// Advances virtual time until it exits; `None` if it still runs after the timeout, which is at most a day.
    pub fn wait_timeout(&mut self, timeout: Duration) -> Result<Option<ExitStatus>> {
        let has_exited = self.connection.advance(timeout, Some(self.id()))?;
        let status = has_exited.then(|| self.child.wait()).transpose()?;
        Ok(status.inspect(|_| self.forget()))
    }

    /// Forgets the process, whose id may now be reused.
    fn forget(&self) {
        let process = Pid::from_child(&self.child);
        self.connection.spawned().retain(|it| it.process != process);
    }
}
