//! The methods of [`Cluster`] that change the cluster.
//!
//! Each operation that a scenario's step can contain has a method of the same name, except
//! `qdevice`, which has several, such as `qdevice_vote`. Most methods send that operation to the
//! cluster, which validates and runs it as it would a step.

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

/// The id that stands for corosync-qnetd, the server of the quorum devices, in a group of
/// [`Cluster::partition`]. If no group contains it, all nodes reach the server.
pub const QNETD: u32 = NodeId::QDEVICE.0;

impl Cluster {
    /// Starts corosync on these nodes. They join the other nodes when virtual time advances.
    pub fn up(&self, nodes: &[u32]) -> Result {
        self.apply(Operation::Up(ids(nodes)))
    }

    /// Kills corosync on these nodes, as SIGKILL does. The nodes' programs lose their connections,
    /// but keep running.
    pub fn kill(&self, nodes: &[u32]) -> Result {
        self.apply(Operation::Kill(ids(nodes)))
    }

    /// Stops corosync cleanly on these nodes, as SIGTERM does. The other nodes are notified, and
    /// need not wait for a timeout.
    pub fn leave(&self, nodes: &[u32]) -> Result {
        self.apply(Operation::Leave(ids(nodes)))
    }

    /// Kills corosync on these nodes, and starts it again before the other nodes detect the
    /// failure.
    pub fn restart(&self, nodes: &[u32]) -> Result {
        self.apply(Operation::Restart(ids(nodes)))
    }

    /// Cuts the power of these nodes: kills corosync and the nodes' programs at the same instant.
    pub fn power_off(&self, nodes: &[u32]) -> Result {
        self.apply(Operation::PowerOff(ids(nodes)))
    }

    /// Starts corosync on these nodes after [`power_off`](Self::power_off). The nodes' programs are
    /// not restarted: your test must start them again.
    pub fn power_on(&self, nodes: &[u32]) -> Result {
        self.apply(Operation::PowerOn(ids(nodes)))
    }

    /// Suspends corosync on these nodes, as SIGSTOP does. Connections stay open, but calls get no
    /// reply.
    pub fn pause(&self, nodes: &[u32]) -> Result {
        self.apply(Operation::Pause(ids(nodes)))
    }

    /// Lets corosync continue on these nodes after [`pause`](Self::pause), as SIGCONT does.
    pub fn resume(&self, nodes: &[u32]) -> Result {
        self.apply(Operation::Resume(ids(nodes)))
    }

    /// Splits the network into groups of nodes that cannot reach each other, as in
    /// `&[&[1], &[2, 3]]`. The nodes that are not listed form one more group.
    pub fn partition(&self, groups: &[&[u32]]) -> Result {
        let groups = groups.iter().copied().map(ids).collect();
        self.apply(Operation::Partition(groups))
    }

    /// Drops the packets that the nodes `from` send to the nodes `to`. With `both_ways`, also drops
    /// the packets in the other direction.
    pub fn cut(&self, from: &[u32], to: &[u32], both_ways: bool) -> Result {
        let (from, to) = (ids(from), ids(to));
        self.apply(Operation::Cut(Cut {
            from,
            to,
            both_ways,
        }))
    }

    /// Asks the cluster to drop a percentage of a node's packets.
    ///
    /// This method always fails, as the same step of a scenario does, because the simulation does
    /// not model packet loss.
    pub fn packet_loss(&self, node: u32, percent: u8) -> Result {
        let node = NodeId(node);
        self.apply(Operation::PacketLoss(PacketLoss { node, percent }))
    }

    /// Repairs the network: ends the effect of every [`partition`](Self::partition) and
    /// [`cut`](Self::cut).
    pub fn heal(&self) -> Result {
        self.apply(Operation::Heal)
    }

    /// Takes down the network link with this number on a node. The node stays reachable while it
    /// has another link.
    pub fn link_down(&self, node: u32, link: u8) -> Result {
        let node = NodeId(node);
        self.apply(Operation::LinkDown(Link { node, link }))
    }

    /// Restores a node's network link after [`link_down`](Self::link_down).
    pub fn link_up(&self, node: u32, link: u8) -> Result {
        let node = NodeId(node);
        self.apply(Operation::LinkUp(Link { node, link }))
    }

    /// Changes the number of votes that a node has, like `corosync-quorumtool -v` on that node.
    pub fn set_votes(&self, node: u32, votes: u32) -> Result {
        let node = NodeId(node);
        let on = None;
        self.apply(Operation::SetVotes(Votes { node, votes, on }))
    }

    /// Changes the number of votes that `node` has, by a request on the node `on`. If `node` is 0,
    /// changes the votes of the quorum device.
    pub fn set_votes_on(&self, on: u32, node: u32, votes: u32) -> Result {
        let (node, on) = (NodeId(node), Some(NodeId(on)));
        self.apply(Operation::SetVotes(Votes { node, votes, on }))
    }

    /// Changes the cluster's expected votes, like `corosync-quorumtool -e` on this node.
    pub fn set_expected(&self, node: u32, votes: u32) -> Result {
        let node = NodeId(node);
        self.apply(Operation::SetExpected(ExpectedVotes { node, votes }))
    }

    /// Makes a node's simulated quorum device cast its vote, or abstain if `vote` is false. Starts
    /// the device if it is not running.
    pub fn qdevice_vote(&self, node: u32, vote: bool) -> Result {
        self.qdevice(node, DeviceAction::Start { vote })
    }

    /// Turns the master-wins mode of a node's quorum device on or off, as
    /// `votequorum_qdevice_master_wins` does. In that mode, the device's vote can make a minority
    /// partition quorate.
    pub fn qdevice_master_wins(&self, node: u32, allow: bool) -> Result {
        self.qdevice(node, DeviceAction::MasterWins(allow))
    }

    /// Freezes a node's quorum device, as SIGSTOP does, or lets the device continue if `hangs` is
    /// false.
    pub fn qdevice_hang(&self, node: u32, hangs: bool) -> Result {
        self.qdevice(node, DeviceAction::Hang(hangs))
    }

    /// Kills a node's quorum device. The device stays registered with votequorum.
    pub fn qdevice_stop(&self, node: u32) -> Result {
        self.qdevice(node, DeviceAction::Stop)
    }

    /// Unregisters a node's quorum device from votequorum, and stops the device.
    pub fn qdevice_unregister(&self, node: u32) -> Result {
        self.qdevice(node, DeviceAction::Unregister)
    }

    /// Kills corosync-qnetd, the server that decides how the nodes' quorum devices vote.
    pub fn qnetd_down(&self) -> Result {
        self.apply(Operation::QnetdDown)
    }

    /// Starts corosync-qnetd, the server of the quorum devices, again after
    /// [`qnetd_down`](Self::qnetd_down).
    pub fn qnetd_up(&self) -> Result {
        self.apply(Operation::QnetdUp)
    }

    /// Sets whether the heuristics (the health checks) of a node's quorum device pass. At first
    /// they do. The simulation does not run their commands.
    pub fn heuristics(&self, node: u32, pass: bool) -> Result {
        let node = NodeId(node);
        self.apply(Operation::Heuristics(Heuristics { node, pass }))
    }

    /// Replaces corosync.conf with `file` on one node only. The node reads the file at its next
    /// start or reload.
    pub fn own_config(&self, node: u32, file: impl AsRef<Path>) -> Result {
        let (file, content) = read(file.as_ref())?;
        let request = Request::own_config(NodeId(node), &file, content);
        self.connection.ask(&request).map(drop)
    }

    /// Replaces corosync.conf with `file` on all nodes, and makes corosync reload it.
    pub fn reload(&self, file: impl AsRef<Path>) -> Result {
        let (name, content) = read(file.as_ref())?;
        let request = Request::reload(&name, content);
        self.connection.ask(&request).map(drop)
    }

    /// Sets a cmap key on a node, or removes the key if `value` is `None`. The value is stored as a
    /// number if it can be parsed as one, and otherwise as a string.
    pub fn set_key(&self, node: u32, key: &str, value: Option<&str>) -> Result {
        self.apply(Operation::SetKey(Key::new(NodeId(node), key, value)))
    }

    /// Raises the ring sequence number that a node has stored to at least `seq`. The node's next
    /// ring (its next membership) gets a higher number.
    pub fn ring_seq(&self, node: u32, seq: u64) -> Result {
        let node = NodeId(node);
        self.apply(Operation::RingSeq(RingSeq { node, seq }))
    }

    /// Sends a signal to each program that the test has started on a node. To signal a single
    /// program, use [`Program::signal`].
    pub fn signal(&self, node: u32, signal: Signal) -> Result {
        // Fail if the node does not exist.
        self.connection.run_dir(node)?;
        self.connection
            .signal(signal, |program| program.node == node)
    }

    /// Starts a program on a node, as [`Node::spawn`](crate::Node::spawn) does. Unlike the scenario
    /// step of this name, the method takes a command, because the cluster knows no programs that
    /// the test has not started.
    pub fn start_program(&self, node: u32, command: &mut Command) -> Result<Program<'_>> {
        self.node(node).spawn(command)
    }

    /// Turns on the flow control of these nodes for `time` of virtual time, as a full send queue
    /// does. Meanwhile the nodes refuse cpg multicasts with `CS_ERR_TRY_AGAIN`.
    pub fn flow_control(&self, nodes: &[u32], time: Duration) -> Result {
        let node = ids(nodes);
        self.apply(Operation::FlowControl(FlowControl { node, time }))
    }

    /// Sets whether a later [`power_off`](Self::power_off) loses the data that programs have
    /// written to [`Node::directory`](crate::Node::directory) but not synced. What the directory
    /// contains at the time of this call is kept.
    pub fn lose_writes(&self, on: bool) -> Result {
        self.apply(Operation::LoseWrites(Losses::All(on)))
    }

    /// Makes writes and syncs in a node's [`Node::directory`](crate::Node::directory) fail with
    /// `error`, for `time` of virtual time.
    pub fn disk_error(&self, node: u32, error: Errno, time: Duration) -> Result {
        let node = NodeId(node);
        self.apply(Operation::DiskError(DiskError { node, error, time }))
    }

    /// Moves a node's wall clock forwards by `seconds`, or backwards if the number is negative. The
    /// node's monotonic clock is not affected.
    pub fn clock_step(&self, node: u32, seconds: f64) -> Result {
        self.r#do(&format!(
            "clock_step = {{ node = {node}, by = \"{seconds:.6}s\" }}"
        ))
    }

    /// Enables the faults with this name, such as calls that corosync refuses or answers late. The
    /// `[[fault]]` tables of the cluster's scenario define them.
    pub fn fault_on(&self, name: &str) -> Result {
        self.apply(Operation::FaultOn(name.to_owned()))
    }

    /// Disables the faults with this name, so that corosync no longer refuses or delays what they
    /// affect. The `[[fault]]` tables of the cluster's scenario define them.
    pub fn fault_off(&self, name: &str) -> Result {
        self.apply(Operation::FaultOff(name.to_owned()))
    }

    /// Runs an operation that is written as a step of a scenario, such as `kill = 3`. See
    /// quorate-scenario(5) for the operations.
    pub fn r#do(&self, step: &str) -> Result {
        let step = step.to_owned();
        let files = Default::default();
        let request = Request::Change { step, files };
        self.connection.ask(&request).map(drop)
    }

    fn qdevice(&self, node: u32, action: DeviceAction) -> Result {
        let node = NodeId(node);
        self.apply(Operation::Qdevice(Device { node, action }))
    }

    /// Sends an operation to the cluster, and waits until the cluster has run it. Operations with a
    /// file, such as a reload, cannot use this method, because their request carries the file.
    fn apply(&self, operation: Operation) -> Result {
        self.connection.ask(&(&operation).into()).map(drop)
    }
}

fn ids(nodes: &[u32]) -> Vec<NodeId> {
    nodes.iter().copied().map(NodeId).collect()
}

/// Reads a corosync.conf, and returns its path as text and its content.
fn read(file: &Path) -> Result<(String, Vec<u8>)> {
    let name = file.to_string_lossy().into_owned();
    match quorate_conf::input::bytes(file) {
        Ok(content) => Ok((name, content)),
        Err(reason) => Err(Error::Setup(format!("{name}: {reason}"))),
    }
}
