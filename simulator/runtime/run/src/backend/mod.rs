//! The nodes of a test cluster, which are simulated or run real daemons.

mod real;
mod simulated;

use std::io;
use std::time::Duration;

use quorate_cluster::daemon::SimDaemons;
use quorate_ipc::server::Server;
use quorate_proto::CsError;
use quorate_real::Machine;
use quorate_scenario::message::{Connection, Refusal};
use quorate_scenario::{ClusterEvent, NodeId, Nodes, Operation, Scenario};
use quorate_schedule::{Pace, Processes, Release, Scheduler};

pub use real::Real;
pub use simulated::Simulated;

use crate::error::Result;
use crate::run_state::RunState;

/// A change of the nodes that time or the scenario brings.
#[derive(Clone, Copy, Debug)]
pub enum Change {
    /// Their next event.
    Event,
    /// All their events up to this time.
    Until(Duration),
    /// The beginning of the next step.
    Step,
    /// The next step, and the time until its expectations can be examined, if time can be skipped.
    WholeStep,
}

/// What the nodes will do by themselves.
#[derive(Clone, Copy, Debug, Default)]
pub struct Outlook {
    /// The time of their next event.
    pub event: Option<Duration>,
    /// Whether that event can change anything that a program sees.
    pub is_event_awaited: bool,
    /// Whether the cluster is idle, apart from traffic.
    pub is_stable: bool,
    /// Whether a message is in flight, or a fault delays a request.
    pub has_traffic: bool,
    /// When the last delayed request is due.
    pub delayed_until: Option<Duration>,
}

/// The nodes, as the loop needs them. Each method that changes them lets `run` follow. The defaults describe
/// daemons that serve their programs by themselves.
pub trait Backend {
    /// The nodes, as a scenario sees them.
    fn nodes(&self) -> &dyn Nodes;

    /// The IPC server, which has the cluster's directory and the descriptors that the loop waits for.
    fn server(&self) -> &Server;

    /// Waits for those. Returns whether one of the caller's is readable.
    fn wait(&mut self, timeout: Option<Duration>) -> Result<bool>;

    /// The scheduler for programs on these nodes, with this pace if they can have it.
    fn scheduler(&self, scenario: &Scenario, pace: Pace) -> io::Result<Scheduler>;

    /// Starts the nodes and runs the scenario's setup. Returns when the cluster is idle.
    fn start(&mut self, run: &mut RunState<'_>) -> Result<()>;

    /// What the nodes will do by themselves.
    fn outlook(&self) -> Outlook;

    /// Lets time pass, or runs a step.
    fn change(&mut self, run: &mut RunState<'_>, change: Change) -> Result<()>;

    /// Runs an operation beside the scenario.
    fn operate(
        &mut self,
        run: &mut RunState<'_>,
        operation: &Operation,
    ) -> Result<std::result::Result<CsError, Refusal>>;

    /// The connections of programs.
    fn connections(&self) -> Vec<Connection>;

    /// Whether programs are in this machine's network, and so have to be kept from its corosync.
    fn shares_network(&self) -> bool;

    /// Ends the namespaces of a private node that an operation has powered off, unless that has done so.
    fn follow_power_off(&self, machine: &mut Machine) -> io::Result<()>;

    /// The logs of the daemons, with names such as `node1-corosync.log`.
    fn daemon_logs(&self) -> Vec<(String, Vec<u8>)>;

    /// Since when a node's corosync has been accepting connections, if it does.
    fn serves_since(&self, _node: NodeId) -> Option<Duration> {
        None
    }

    /// The daemons, if they can tell what programs have done.
    fn daemons(&mut self) -> Option<&mut SimDaemons> {
        None
    }

    /// The processes that are connected, and those that are being refused.
    fn processes(&self) -> Processes {
        Processes::default()
    }

    /// Collects new input, and returns whether a program or a watched descriptor has to be served before time advances.
    fn receive_input(&mut self) -> Result<bool> {
        Ok(false)
    }

    /// Answers the requests of programs, and returns whether there were any.
    fn serve(&mut self, _run: &mut RunState<'_>) -> Result<bool> {
        Ok(false)
    }

    /// Takes note that a program begins a sync or a stall.
    fn count_program_event(
        &mut self,
        _run: &mut RunState<'_>,
        _node: NodeId,
        _event: ClusterEvent,
    ) -> Result<()> {
        Ok(())
    }

    /// In lockstep, the process that serving has woken.
    fn take_woken(&mut self) -> Option<u32> {
        None
    }

    /// In lockstep, sends held outputs.
    fn release(&mut self, _run: &mut RunState<'_>, _release: &Release) -> Result<()> {
        Ok(())
    }

    /// Whether a program may have been woken since the last call, or has to be served.
    fn take_activity(&mut self) -> bool {
        false
    }

    /// Says whether time is skipping. If so, a program that repeats a refused request without waiting is made to block.
    fn delay_retries(&mut self, _is_skipping: bool) {}
}
