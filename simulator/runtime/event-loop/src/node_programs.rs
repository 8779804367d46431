//! Tells the event loop which programs run on the nodes, and queues the signals and starts that
//! steps request.

use std::collections::BTreeSet;

use quorate_scenario::{NodeId, ProgramAction, Signal, Target, TargetError};
use quorate_schedule::process::freeze;

/// One program on one node. The loop needs this to find the program that a step names, and to wait
/// until its processes are blocked.
#[derive(Clone, Debug)]
pub struct NodeProgram {
    pub node: NodeId,
    /// The name by which steps refer to the program.
    pub name: String,
    /// The process id of the program's launcher (its parent, `quorate launch`), while the program
    /// runs. All processes of the program descend from the launcher.
    pub process: Option<u32>,
}

/// The programs on the nodes, and the signals, starts and power cuts that were requested for them.
/// The loop only queues these actions, and its caller, such as `quorate run`, carries them out.
#[derive(Debug, Default)]
pub struct NodePrograms {
    /// Every program on the nodes, whether it is running or not. The caller of the event loop keeps
    /// this list up to date.
    pub all: Vec<NodeProgram>,
    pub(crate) actions: Vec<(Target, ProgramAction)>,
    /// The nodes on which no program has been started since they lost power.
    pub(crate) powered_off: BTreeSet<NodeId>,
}

impl NodePrograms {
    /// Queues actions for the loop's caller. A program that is to be killed or stopped is frozen at
    /// once, before the daemons close its connections: a machine that loses power does not see
    /// corosync die.
    pub(crate) fn queue(&mut self, actions: Vec<(Target, ProgramAction)>) {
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

    /// Returns the process id of each running program's launcher.
    pub(crate) fn processes(&self) -> impl Iterator<Item = u32> {
        self.all.iter().filter_map(|program| program.process)
    }

    /// Fails unless the target of an operation names a program that exists.
    pub(crate) fn find(&self, target: &Target) -> Result<(), TargetError> {
        target.find(
            self.all
                .iter()
                .map(|program| (program.node, program.name.as_str())),
        )
    }
}
