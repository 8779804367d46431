//! Runs a shell command that examines what programs have done: a `check` or a property.

use std::fs::File;
use std::io::{self, Read as _, Seek as _};
use std::os::unix::process::ExitStatusExt as _;

use nix::sys::memfd::{MFdFlags, memfd_create};
use quorate_control::Driver;
use quorate_engine::NodeId;
use quorate_real::Child;
use quorate_scenario::CommandResult;

use crate::launch;
use crate::programs::{MAX_REPORTED, Machines, Role, Start, code};

/// How often a command is started again after its private node has lost power. It may be the cause of that.
const REPETITIONS: u32 = 3;

#[derive(Debug)]
pub(super) struct RunningCommand {
    node: NodeId,
    command: String,
    repetitions: u32,
    child: Child,
    output: File,
}

impl RunningCommand {
    /// Runs a shell command on a node.
    pub(super) fn start(
        machines: &mut Machines,
        driver: &Driver<'_>,
        node: NodeId,
        command: &str,
    ) -> io::Result<Self> {
        let output = File::from(memfd_create("output", MFdFlags::MFD_CLOEXEC)?);
        let start = Start {
            node,
            words: &["sh", "-c", command].map(Into::into),
            output: Some([output.try_clone()?.into(), output.try_clone()?.into()]),
            role: Role::Check,
            stream: [u64::MAX, driver.cluster().now().as_micros() as u64],
        };
        let child = machines.spawn(driver, start)?;
        Ok(Self {
            node,
            command: command.to_owned(),
            repetitions: 0,
            child,
            output,
        })
    }

    pub(super) fn process(&self) -> u32 {
        self.child.id()
    }

    /// Its result, once it has ended.
    pub(super) fn result(
        &mut self,
        machines: &mut Machines,
        driver: &Driver<'_>,
    ) -> io::Result<Option<CommandResult>> {
        let Some(status) = self.child.try_wait()? else {
            return Ok(None);
        };
        // `quorate launch` exits with the status of the command, unless it is killed with the node.
        let lost_power = status.signal().is_some() && machines.is_private(self.node);
        if lost_power && self.repetitions < REPETITIONS {
            let repetitions = self.repetitions + 1;
            *self = Self::start(machines, driver, self.node, &self.command)?;
            self.repetitions = repetitions;
            return Ok(None);
        }
        let mut output = Vec::new();
        self.output.rewind()?;
        (&self.output)
            .take(MAX_REPORTED as u64)
            .read_to_end(&mut output)?;
        Ok(Some(CommandResult {
            status: code(status),
            output: String::from_utf8_lossy(&output).into_owned(),
        }))
    }
}

impl Drop for RunningCommand {
    fn drop(&mut self) {
        launch::kill_program(&mut self.child);
    }
}
