//! Hides from the event loop whether the nodes of a test cluster are simulated or run real daemons.
//!
//! The trait `Backend` is all that the loop knows of the nodes. `Simulated` implements it with a
//! model of corosync inside this process, and `Real` with corosync's own daemons in Linux
//! namespaces.

mod real;
mod simulated;

use std::io;
use std::time::Duration;

use quorate_daemon::SimDaemons;
use quorate_ipc::server::Server;
use quorate_machines::Machine;
use quorate_proto::CsError;
use quorate_scenario::message::{Connection, Refusal};
use quorate_scenario::{ClusterEvent, NodeId, Nodes, Operation, Scenario};
use quorate_schedule::{Pace, Processes, Release, Scheduler};

pub use real::Real;
pub use simulated::Simulated;

use crate::error::Result;
use crate::run_state::RunState;

/// What the event loop asks the nodes to do next.
#[derive(Clone, Copy, Debug)]
pub enum Change {
    /// Run the cluster's next event.
    Event,
    /// Run all events of the cluster up to this virtual time.
    Until(Duration),
    /// Begin the scenario's next step, without waiting for its effects.
    Step,
    /// Run the scenario's next step, and skip virtual time until the step's expectations can be
    /// checked.
    WholeStep,
}

/// What the nodes will do without a step or a call of a program. The scheduler needs this to decide
/// how far virtual time may skip.
#[derive(Clone, Copy, Debug, Default)]
pub struct PendingWork {
    /// The virtual time of the cluster's next event.
    pub event: Option<Duration>,
    /// Whether the cluster's next event, such as a timer or the arrival of a message, can change
    /// anything that a program sees. If not, the run need not wait for that event.
    pub is_event_awaited: bool,
    /// Whether the cluster has finished changing: its ring has formed, and no timeout is about to
    /// change a node. Messages may still be in flight, and requests delayed.
    pub is_stable: bool,
    /// Whether a message is in flight, or a fault delays a request.
    pub has_traffic: bool,
    /// The virtual time by which all requests that faults are delaying will have been served.
    pub delayed_until: Option<Duration>,
}

/// The nodes of a test cluster, simulated or real. Each method that changes the nodes also updates
/// the `RunState`. The default methods suit real daemons, which serve their programs themselves.
pub trait Backend {
    /// Returns the state of the nodes, against which a scenario checks its expectations.
    fn nodes(&self) -> &dyn Nodes;

    /// Returns the IPC server, through which programs connect to simulated nodes. It also owns the
    /// cluster's directory and the descriptors that the event loop waits for, so it exists with
    /// real daemons too.
    fn server(&self) -> &Server;

    /// Sleeps until there is input for the event loop, such as a program's request, or until
    /// `timeout` expires. Returns whether a descriptor that the caller has registered with
    /// `Testbed::watch_fd` is readable.
    fn wait(&mut self, timeout: Option<Duration>) -> Result<bool>;

    /// Creates the scheduler for the programs on these nodes. Real daemons ignore the pace, and
    /// follow the wall clock.
    fn scheduler(&self, scenario: &Scenario, pace: Pace) -> io::Result<Scheduler>;

    /// Starts the nodes and runs the scenario's setup. Returns when the cluster is idle.
    fn start(&mut self, run: &mut RunState<'_>) -> Result<()>;

    fn pending_work(&self) -> PendingWork;

    /// Lets virtual time pass on the nodes, or runs the scenario's next step.
    fn change(&mut self, run: &mut RunState<'_>, change: Change) -> Result<()>;

    /// Applies an operation outside the scenario's steps, such as a partition that a control client
    /// has asked for. The inner result is a `Refusal` if the operation is impossible, and otherwise
    /// corosync's return code.
    fn operate(
        &mut self,
        run: &mut RunState<'_>,
        operation: &Operation,
    ) -> Result<std::result::Result<CsError, Refusal>>;

    /// Returns the open connections of programs to the nodes' corosync.
    fn connections(&self) -> Vec<Connection>;

    /// Returns whether the programs run in this machine's network namespace, and so have to be kept
    /// from connecting to the machine's own corosync.
    fn shares_network(&self) -> bool;

    /// Completes the power cut of a private node: ends the namespaces in `machine`, which kills the
    /// processes inside.
    fn follow_power_off(&self, machine: &mut Machine) -> io::Result<()>;

    /// Returns the logs of real daemons, under names such as `node1-corosync.log`.
    fn daemon_logs(&self) -> Vec<(String, Vec<u8>)>;

    /// Returns since when a node's corosync has been accepting connections, or `None` if it accepts
    /// none.
    fn serves_since(&self, _node: NodeId) -> Option<Duration> {
        None
    }

    /// Returns whether a node's corosync has been started, but has yet to accept connections.
    fn is_starting(&self, node: NodeId) -> bool;

    /// Returns the simulated daemons, which record what programs do, or `None` if the daemons are
    /// real.
    fn daemons(&mut self) -> Option<&mut SimDaemons> {
        None
    }

    /// Returns the processes that are connected to a node's corosync, and those whose requests
    /// corosync is refusing. The scheduler uses both lists to decide whether all programs are
    /// blocked.
    fn processes(&self) -> Processes {
        Processes::default()
    }

    /// Reads the programs' requests, without answering them yet. Returns true if the event loop has
    /// input to handle before virtual time may advance, from a program or on another descriptor
    /// that it watches.
    fn receive_input(&mut self) -> Result<bool> {
        Ok(false)
    }

    /// Answers the requests of programs, and returns whether there were any.
    fn serve(&mut self, _run: &mut RunState<'_>) -> Result<bool> {
        Ok(false)
    }

    /// Tells the scenario of an fsync or a stall in a program, so that a step that waits for that
    /// event (`on_event`) can run.
    fn count_program_event(
        &mut self,
        _run: &mut RunState<'_>,
        _node: NodeId,
        _event: ClusterEvent,
    ) -> Result<()> {
        Ok(())
    }

    /// Returns, once, the id of a process that a simulated daemon has woken as a side effect, for
    /// example by accepting its connection. In lockstep, that process must block again before
    /// another is woken.
    fn take_woken(&mut self) -> Option<u32> {
        None
    }

    /// Sends a program the replies or events that the scheduler has chosen. In lockstep, the
    /// daemons hold all their output until this call.
    fn release(&mut self, _run: &mut RunState<'_>, _release: &Release) -> Result<()> {
        Ok(())
    }

    /// Returns whether a program may have been woken since the last call, or has a request waiting.
    fn take_activity(&mut self) -> bool {
        false
    }

    /// Tells the daemons whether virtual time is skipping ahead. If so, they delay a program that
    /// repeats a refused request in a busy loop. That program would otherwise never block, and so
    /// keep time from advancing.
    fn throttle_busy_loops(&mut self, _is_skipping: bool) {}
}
