//! The programs that the loop's caller runs on the nodes.

use std::collections::BTreeSet;

use quorate_scenario::{NodeId, ProgramAction, Signal, Target};
use quorate_schedule::process::freeze;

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
                ProgramAction::Signal(_) | ProgramAction::Configure => {}
            }
            self.actions.push((target, action));
        }
    }

    pub(crate) fn has_actions(&self) -> bool {
        !self.actions.is_empty()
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
