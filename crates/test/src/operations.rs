//! The operations of scenarios as methods.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use quorate_control::Request;
use quorate_scenario::{
    Cut, Device, DeviceAction, DiskError, Errno, ExpectedVotes, FlowControl, Heuristics, Key, Link,
    Losses, NodeId, Operation, PacketLoss, RingSeq, Signal, Votes,
};

use crate::cluster::Cluster;
use crate::error::{Error, Result};
use crate::program::Program;

/// corosync-qnetd as a member of a group of [`Cluster::partition`].
pub const QNETD: u32 = NodeId::QDEVICE.0;

impl Cluster {
    /// Starts corosync.
    pub fn up(&self, nodes: &[u32]) -> Result {
        self.apply(Operation::Up(ids(nodes)))
    }

    /// Kills corosync (SIGKILL).
    pub fn kill(&self, nodes: &[u32]) -> Result {
        self.apply(Operation::Kill(ids(nodes)))
    }

    /// Stops corosync cleanly (SIGTERM).
    pub fn leave(&self, nodes: &[u32]) -> Result {
        self.apply(Operation::Leave(ids(nodes)))
    }

    /// Kills corosync and starts it at once.
    pub fn restart(&self, nodes: &[u32]) -> Result {
        self.apply(Operation::Restart(ids(nodes)))
    }

    /// Kills corosync and the programs on the nodes at one instant.
    pub fn power_off(&self, nodes: &[u32]) -> Result {
        self.apply(Operation::PowerOff(ids(nodes)))
    }

    /// Starts corosync after a power cut. The test starts its programs again itself.
    pub fn power_on(&self, nodes: &[u32]) -> Result {
        self.apply(Operation::PowerOn(ids(nodes)))
    }

    /// Pauses corosync (SIGSTOP).
    pub fn pause(&self, nodes: &[u32]) -> Result {
        self.apply(Operation::Pause(ids(nodes)))
    }

    /// Resumes corosync (SIGCONT).
    pub fn resume(&self, nodes: &[u32]) -> Result {
        self.apply(Operation::Resume(ids(nodes)))
    }

    /// Splits the network into these groups. The other nodes form one more.
    pub fn partition(&self, groups: &[&[u32]]) -> Result {
        self.apply(Operation::Partition(
            groups.iter().copied().map(ids).collect(),
        ))
    }

    /// Drops the packets from some nodes to others, and with `both_ways` also the replies.
    pub fn cut(&self, from: &[u32], to: &[u32], both_ways: bool) -> Result {
        let (from, to) = (ids(from), ids(to));
        self.apply(Operation::Cut(Cut {
            from,
            to,
            both_ways,
        }))
    }

    /// Drops a share of a node's packets.
    ///
    /// The simulation does not model packet loss, so it refuses this as it does the step of a scenario.
    pub fn packet_loss(&self, node: u32, percent: u8) -> Result {
        let node = NodeId(node);
        self.apply(Operation::PacketLoss(PacketLoss { node, percent }))
    }

    /// Ends all partitions and cuts.
    pub fn heal(&self) -> Result {
        self.apply(Operation::Heal)
    }

    /// Cuts a link of a node.
    pub fn link_down(&self, node: u32, link: u8) -> Result {
        let node = NodeId(node);
        self.apply(Operation::LinkDown(Link { node, link }))
    }

    /// Restores a link of a node.
    pub fn link_up(&self, node: u32, link: u8) -> Result {
        let node = NodeId(node);
        self.apply(Operation::LinkUp(Link { node, link }))
    }

    /// Changes the votes of a node.
    pub fn set_votes(&self, node: u32, votes: u32) -> Result {
        let (node, on) = (NodeId(node), None);
        self.apply(Operation::SetVotes(Votes { node, votes, on }))
    }

    /// Changes the votes of a node, by a request on the node `on`. Node 0 is the quorum device.
    pub fn set_votes_on(&self, on: u32, node: u32, votes: u32) -> Result {
        let (node, on) = (NodeId(node), Some(NodeId(on)));
        self.apply(Operation::SetVotes(Votes { node, votes, on }))
    }

    /// Changes the expected votes, by a request on this node.
    pub fn set_expected(&self, node: u32, votes: u32) -> Result {
        let node = NodeId(node);
        self.apply(Operation::SetExpected(ExpectedVotes { node, votes }))
    }

    /// Makes a node's quorum device vote or abstain; starts it if necessary.
    pub fn qdevice_vote(&self, node: u32, vote: bool) -> Result {
        self.qdevice(node, DeviceAction::Start { vote })
    }

    /// Sets `votequorum_qdevice_master_wins` on a node.
    pub fn qdevice_master_wins(&self, node: u32, allow: bool) -> Result {
        self.qdevice(node, DeviceAction::MasterWins(allow))
    }

    /// Freezes a node's quorum device (SIGSTOP), or lets it continue.
    pub fn qdevice_hang(&self, node: u32, hangs: bool) -> Result {
        self.qdevice(node, DeviceAction::Hang(hangs))
    }

    /// Kills a node's quorum device; it stays registered.
    pub fn qdevice_stop(&self, node: u32) -> Result {
        self.qdevice(node, DeviceAction::Stop)
    }

    /// Unregisters and stops a node's quorum device.
    pub fn qdevice_unregister(&self, node: u32) -> Result {
        self.qdevice(node, DeviceAction::Unregister)
    }

    /// Stops corosync-qnetd.
    pub fn qnetd_down(&self) -> Result {
        self.apply(Operation::QnetdDown)
    }

    /// Starts corosync-qnetd.
    pub fn qnetd_up(&self) -> Result {
        self.apply(Operation::QnetdUp)
    }

    /// Sets the result of a node's qdevice heuristics.
    pub fn heuristics(&self, node: u32, pass: bool) -> Result {
        let node = NodeId(node);
        self.apply(Operation::Heuristics(Heuristics { node, pass }))
    }

    /// Replaces corosync.conf on one node, without a reload.
    pub fn own_config(&self, node: u32, file: impl AsRef<Path>) -> Result {
        let (file, content) = read(file.as_ref())?;
        let request = Request::own_config(NodeId(node), &file, content);
        self.connection.ask(&request).map(drop)
    }

    /// Replaces corosync.conf on all nodes and reloads it.
    pub fn reload(&self, file: impl AsRef<Path>) -> Result {
        let (name, content) = read(file.as_ref())?;
        self.connection
            .ask(&Request::reload(&name, content))
            .map(drop)
    }

    /// Sets a cmap key on a node; `None` removes it. A value that looks like a number is one.
    pub fn set_key(&self, node: u32, key: &str, value: Option<&str>) -> Result {
        self.apply(Operation::SetKey(Key::new(NodeId(node), key, value)))
    }

    /// Raises a node's stored ring sequence number.
    pub fn ring_seq(&self, node: u32, seq: u64) -> Result {
        let node = NodeId(node);
        self.apply(Operation::RingSeq(RingSeq { node, seq }))
    }

    /// Sends a signal to each program that the test has started on a node. [`Program::signal`] sends it to one.
    pub fn signal(&self, node: u32, signal: Signal) -> Result {
        self.connection.run_dir(node)?;
        let spawned = self.connection.spawned();
        let mut here = spawned.iter().filter(|program| program.node == node);
        Ok(here.try_for_each(|program| program.signal(signal))?)
    }

    /// Starts a program on a node, as [`Node::spawn`](crate::Node::spawn).
    /// The test starts all programs, so it names the command.
    pub fn start_program(&self, node: u32, command: &mut Command) -> Result<Program<'_>> {
        self.node(node).spawn(command)
    }

    /// Makes nodes refuse multicasts by flow control for some virtual time.
    pub fn flow_control(&self, nodes: &[u32], time: Duration) -> Result {
        let node = ids(nodes);
        self.apply(Operation::FlowControl(FlowControl { node, time }))
    }

    /// Says whether later power cuts lose what programs have not synced in [`Node::directory`](crate::Node::directory). What
    /// is there now stays.
    pub fn lose_writes(&self, on: bool) -> Result {
        self.apply(Operation::LoseWrites(Losses::All(on)))
    }

    /// Makes writes and syncs in that directory fail for some virtual time.
    pub fn disk_error(&self, node: u32, error: Errno, time: Duration) -> Result {
        let node = NodeId(node);
        self.apply(Operation::DiskError(DiskError { node, error, time }))
    }

    /// Steps a node's date; backwards if `seconds` is negative.
    pub fn clock_step(&self, node: u32, seconds: f64) -> Result {
        self.r#do(&format!(
            "clock_step = {{ node = {node}, by = \"{seconds:.6}s\" }}"
        ))
    }

    /// Switches the scenario's faults of this name on.
    pub fn fault_on(&self, name: &str) -> Result {
        self.apply(Operation::FaultOn(name.to_owned()))
    }

    /// Switches the scenario's faults of this name off.
    pub fn fault_off(&self, name: &str) -> Result {
        self.apply(Operation::FaultOff(name.to_owned()))
    }

    /// Runs an operation in the syntax of a scenario's step: `kill = 3`.
    pub fn r#do(&self, step: &str) -> Result {
        let (step, files) = (step.to_owned(), Default::default());
        self.connection
            .ask(&Request::Change { step, files })
            .map(drop)
    }

    fn qdevice(&self, node: u32, action: DeviceAction) -> Result {
        let node = NodeId(node);
        self.apply(Operation::Qdevice(Device { node, action }))
    }

    fn apply(&self, operation: Operation) -> Result {
        self.connection.ask(&(&operation).into()).map(drop)
    }
}

fn ids(nodes: &[u32]) -> Vec<NodeId> {
    nodes.iter().copied().map(NodeId).collect()
}

/// The name and the content of a file.
fn read(file: &Path) -> Result<(String, Vec<u8>)> {
    let name = file.to_string_lossy().into_owned();
    match quorate_conf::input::bytes(file) {
        Ok(content) => Ok((name, content)),
        Err(reason) => Err(Error::Setup(format!("{name}: {reason}"))),
    }
}
