//! The programs that the caller of a [`Driver`] runs on the nodes.

use std::collections::BTreeSet;

use quorate_engine::NodeId;
use quorate_scenario::log::{LogEvent, Record};
use quorate_scenario::{Check, ProgramAction, Signal, Target};

use crate::driver::Driver;
use crate::process::freeze;

/// A program on a node.
#[derive(Clone, Debug)]
pub struct NodeProgram {
    /// The node.
    pub node: NodeId,
    /// The program's name in steps.
    pub name: String,
    /// While it runs: the process that has all of its processes as descendants, and only waits for them.
    pub process: Option<u32>,
}

/// The programs, and what the caller has still to do to them.
#[derive(Debug, Default)]
pub(crate) struct NodePrograms {
    pub(crate) all: Vec<NodeProgram>,
    pub(crate) actions: Vec<(Target, ProgramAction)>,
    /// The nodes on which no program has been started since they lost power.
    pub(crate) powered_off: BTreeSet<NodeId>,
}

impl NodePrograms {
    /// Takes the actions of operations that have just run. Programs that are to halt do so here, before the daemons
    /// close a connection: a machine that loses its power does not see corosync die.
    pub(crate) fn take(&mut self, actions: Vec<(Target, ProgramAction)>) {
        for (target, action) in actions {
            if let ProgramAction::PowerOff | ProgramAction::Signal(Signal::Kill | Signal::Stop) =
                action
            {
                let halted = self
                    .all
                    .iter()
                    .filter(|program| target.includes(program.node, &program.name));
                halted
                    .filter_map(|program| program.process)
                    .for_each(freeze);
            }
            match action {
                ProgramAction::PowerOff => drop(self.powered_off.insert(target.node)),
                ProgramAction::Start => drop(self.powered_off.remove(&target.node)),
                ProgramAction::Signal(_) => {}
            }
            self.actions.push((target, action));
        }
    }

    pub(crate) fn processes(&self) -> impl Iterator<Item = u32> {
        self.all.iter().filter_map(|program| program.process)
    }

    /// Fails unless a program is the target.
    pub(crate) fn find(&self, target: &Target) -> Result<(), String> {
        target.find(
            self.all
                .iter()
                .map(|program| (program.node, program.name.as_str())),
        )
    }
}

impl Driver<'_> {
    /// Names the programs that operations act on. Virtual time waits for those that run.
    pub fn set_programs(&mut self, programs: Vec<NodeProgram>) {
        self.programs.all = programs;
        let supervisors = self.programs.processes();
        self.idle.set_supervisors(supervisors.collect());
    }

    /// What operations have done to programs since the last call, which the caller has to carry out.
    pub fn take_program_actions(&mut self) -> Vec<(Target, ProgramAction)> {
        std::mem::take(&mut self.programs.actions)
    }

    /// Writes an event of a node to the log.
    pub fn log_event(&mut self, node: NodeId, event: LogEvent) {
        let (at, node) = (self.cluster().now(), Some(node));
        self.write_log(&[Record { at, node, event }]);
    }

    /// Adds the result of the caller's own examination to the report, the status and the log.
    pub fn add_check(&mut self, check: Check) {
        self.player.add_check(check);
        self.log_new_checks();
    }
}
