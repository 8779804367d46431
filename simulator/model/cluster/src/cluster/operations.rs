//! Implements the cluster's operations on nodes and on the network: starts, stops, pauses,
//! partitions, cuts and failures of links.

use std::collections::BTreeMap;

use quorate_conf::Transport;
use quorate_engine::{ConfigError, NodeId};
use quorate_scenario::DaemonState::{self, Down, Leaving, Paused, Up};
use quorate_scenario::log::LogEvent;
use quorate_scenario::{Link, Operation, ProgramAction, Target};
use thiserror::Error;

use super::Cluster;
use crate::node::Node;
use crate::services::Exit;

/// The reason why an operation has failed. A failed operation changes nothing, unless its
/// documentation says otherwise.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum OperationError {
    #[error("node {0} is not in the node list")]
    UnknownNode(NodeId),
    /// The node's state does not permit the operation.
    #[error("node {0} is {1}")]
    State(NodeId, DaemonState),
    /// An argument of the operation is unusable, such as a cmap value of the wrong type or a
    /// corosync.conf that has not been loaded. The caller should have checked that.
    #[error("{0}")]
    Invalid(String),
    #[error("node {node} has no link {link}")]
    NoLink { node: NodeId, link: u8 },
    #[error("node {0} is in two groups")]
    InTwoGroups(NodeId),
    #[error("connection {0} is closed")]
    UnknownClient(u64),
    /// corosync refuses to start with the node's configuration.
    #[error("node {node} does not start: {error}")]
    Refused { node: NodeId, error: ConfigError },
    #[error("{0}: this key is read-only")]
    ReadOnlyKey(String),
    /// The name of a cmap key is invalid.
    #[error("{0}")]
    KeyName(String),
    #[error("no quorum device runs on node {0}")]
    NoDevice(NodeId),
    #[error(
        "no corosync-qnetd is simulated: a qdevice step or a program has replaced it, or corosync-qdevice refuses the configuration"
    )]
    NoQnetd,
    /// The model does not cover the situation that the text describes.
    #[error("the simulation does not model {0}; use --real")]
    NotSimulated(String),
}

impl Cluster {
    /// Returns the handle of a node in any state.
    pub(super) fn known(&self, id: NodeId) -> Result<Node, OperationError> {
        self.network.node(id).ok_or(OperationError::UnknownNode(id))
    }

    /// Returns the handle of a node whose corosync runs, even if it is paused.
    pub(super) fn running(&self, id: NodeId) -> Result<Node, OperationError> {
        self.in_state(id, &[Up, Leaving, Paused])
    }

    /// Returns the handle of a node whose corosync runs and is not paused.
    pub(super) fn active(&self, id: NodeId) -> Result<Node, OperationError> {
        self.in_state(id, &[Up, Leaving])
    }

    pub(crate) fn in_state(
        &self,
        id: NodeId,
        states: &[DaemonState],
    ) -> Result<Node, OperationError> {
        let node = self.known(id)?;
        match self.network.state(node) {
            state if states.contains(&state) => Ok(node),
            state => Err(OperationError::State(id, state)),
        }
    }

    /// Starts corosync on a node. The node forms a ring of its own, which merges with the others
    /// later. With [ring races](Self::set_ring_races), a restarted udpu node may instead join the
    /// others at once.
    ///
    /// # Errors
    ///
    /// If the node is unknown or not down, if its configuration is invalid, or if it would bridge a
    /// cut or failed links.
    pub fn up(&mut self, node: NodeId) -> Result<(), OperationError> {
        let known = self.in_state(node, &[Down])?;
        if !self.services.file().ids.contains(&node) {
            return Err(OperationError::UnknownNode(node));
        }
        let refused = |error| OperationError::Refused { node, error };
        let node = known;
        self.connect_to_network(node)?;
        self.on(node, |corosync| corosync.start())
            .map_err(refused)?;
        self.network.set_state(node, Up);
        let is_restart = self.membership.member(node).stored_seq > 0;
        self.membership.started(node);
        if self.recording.is_none() {
            let members = if is_restart {
                self.gather_after_restart(node)
            } else {
                vec![node]
            };
            self.form(&members, None);
        }
        self.with_devices(|devices, cx| devices.node_started(node, cx));
        self.network_changed();
        Ok(())
    }

    /// Places a starting node on an island, a set of nodes that no cut separates. Fails if cuts or
    /// failed links would then let some running node reach two nodes that cannot reach each other,
    /// because the simulation does not model that.
    fn connect_to_network(&mut self, node: Node) -> Result<(), OperationError> {
        if !self.network.has_cuts() && !self.network.has_stopped_bridge {
            return Ok(());
        }
        let mut running = self.network.running();
        running.push(node);
        if self.network.has_stopped_bridge
            && let Some(bridge) = self.network.bridge(None, &running)
        {
            return Err(bridged_links(bridge));
        }
        self.network
            .divide_into_islands(&running)
            .map_err(bridged_cut)
    }

    /// Chooses the members of a restarted node's first ring. That is normally the node alone.
    ///
    /// With the transport udpu and ring races, the node sometimes joins all nodes that it reaches
    /// at once, because they answer its join message in time. knet's links come up too late for
    /// that.
    fn gather_after_restart(&mut self, node: Node) -> Vec<Node> {
        /// How often a restarted udpu node joins the others' ring directly. Measured on corosync
        /// 3.1.7: 3 of 10 restarts.
        const DIRECT_JOIN_PERCENT: usize = 30;

        if !self.events.has_ring_races || self.config().transport() == Transport::Knet {
            return vec![node];
        }
        let is_answered = self.events.rng.chance(DIRECT_JOIN_PERCENT);
        if !is_answered {
            return vec![node];
        }
        self.regroup();
        self.membership
            .gather_at_once(node, &self.network, self.events.now())
    }

    /// Starts all nodes of corosync.conf that are down.
    ///
    /// # Errors
    ///
    /// If `up` fails for one of these nodes. The nodes that have started by then keep running.
    pub fn start_all(&mut self) -> Result<(), OperationError> {
        let nodes = self.config().nodes().iter().map(|node| node.id);
        for node in nodes.collect::<Vec<_>>() {
            match self.up(node) {
                Ok(()) | Err(OperationError::State(..)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Raises the stored ring sequence number of a node to at least `number`, so that the node's
    /// next ring has a number that is higher by 4 or more. On a real node, failed attempts to form
    /// a ring have this effect. Does nothing if the node is unknown.
    pub fn raise_ring_seq(&mut self, node: NodeId, number: u64) {
        if let Some(node) = self.network.node(node) {
            self.membership.raise_seq(node, number);
        }
    }

    /// Kills a node's corosync (SIGKILL). The others detect it by the token timeout.
    ///
    /// # Errors
    ///
    /// If the node is unknown or down.
    pub fn kill(&mut self, node: NodeId) -> Result<(), OperationError> {
        self.exit(self.running(node)?, Exit::Killed);
        Ok(())
    }

    /// Kills a node's corosync and starts it again before any other node detects the failure.
    ///
    /// # Errors
    ///
    /// If the node is unknown or down. If its configuration is invalid, it stays down.
    pub fn restart(&mut self, node: NodeId) -> Result<(), OperationError> {
        self.kill(node)?;
        self.up(node)
    }

    /// Kills a node's corosync and the programs on the node. The owner kills the programs; see
    /// [`take_program_actions`](Self::take_program_actions).
    ///
    /// # Errors
    ///
    /// If the node is unknown.
    pub fn power_off(&mut self, node: NodeId) -> Result<(), OperationError> {
        let known = self.known(node)?;
        self.events.record(known, LogEvent::PoweredOff);
        self.act_on_programs(Target::all(node), ProgramAction::PowerOff);
        self.act_on_machines(Operation::PowerOff(vec![node]));
        self.with_devices(|devices, cx| devices.power_off(known, cx));
        match self.network.state(known) {
            Down => Ok(()),
            _ => self.kill(node),
        }
    }

    /// Starts corosync on a node, and asks the owner to start the node's programs; see
    /// [`take_program_actions`](Self::take_program_actions).
    ///
    /// # Errors
    ///
    /// If [`up`](Self::up) fails for the node. The log still says that the node was powered on.
    pub fn power_on(&mut self, node: NodeId) -> Result<(), OperationError> {
        self.record_on(node, LogEvent::PoweredOn);
        self.up(node)?;
        self.act_on_programs(Target::all(node), ProgramAction::Start);
        Ok(())
    }

    /// Stops a node's corosync cleanly (SIGTERM). The others form a new ring at once.
    ///
    /// # Errors
    ///
    /// If the node is unknown, down, stopping or paused.
    pub fn leave(&mut self, node: NodeId) -> Result<(), OperationError> {
        let node = self.in_state(node, &[Up])?;
        self.network.set_state(node, Leaving);
        self.on(node, |corosync| corosync.leave());
        self.check_invariants();
        Ok(())
    }

    /// Pauses a node's corosync (SIGSTOP). The requests of its clients wait, and the other nodes
    /// form a new ring after their timeouts.
    ///
    /// # Errors
    ///
    /// If the node is unknown, down, stopping or paused.
    pub fn pause(&mut self, node: NodeId) -> Result<(), OperationError> {
        let node = self.in_state(node, &[Up])?;
        self.network.set_state(node, Paused);
        self.on(node, |corosync| corosync.pause());
        self.with_devices(|devices, cx| devices.update(node, cx));
        self.network_changed();
        Ok(())
    }

    /// Resumes a paused node, which first handles the inputs that it has received in the meantime.
    ///
    /// # Errors
    ///
    /// If the node is unknown, down or not paused.
    pub fn resume(&mut self, node: NodeId) -> Result<(), OperationError> {
        let node = self.in_state(node, &[Paused])?;
        self.network.set_state(node, Up);
        self.on(node, |corosync| corosync.resume());
        self.with_devices(|devices, cx| devices.update(node, cx));
        self.network_changed();
        Ok(())
    }

    /// Splits the network into these groups of nodes. The nodes that are not listed form one more
    /// group, which nodes that are added later also join.
    ///
    /// The listed nodes may be down. [`NodeId::QDEVICE`] stands for `corosync-qnetd`, which all
    /// nodes reach if it is not listed.
    ///
    /// # Errors
    ///
    /// If a node is unknown or listed twice, or if `corosync-qnetd` is listed but not simulated.
    pub fn partition(&mut self, groups: &[Vec<NodeId>]) -> Result<(), OperationError> {
        let mut named = BTreeMap::new();
        let of_qnetd = groups
            .iter()
            .position(|group| group.contains(&NodeId::QDEVICE));
        if of_qnetd.is_some() && !self.has_qnetd() {
            return Err(OperationError::NoQnetd);
        }
        let is_node = |id: &&NodeId| **id != NodeId::QDEVICE;
        for (number, group) in groups.iter().enumerate() {
            for &node in group.iter().filter(is_node) {
                if named.insert(self.known(node)?, number).is_some() {
                    return Err(OperationError::InTwoGroups(node));
                }
            }
        }
        self.network.partition(&named, groups.len());
        self.network.qnetd_partition = of_qnetd;
        let names = |group: &Vec<NodeId>| group.iter().filter(is_node).map(|node| node.0).collect();
        let groups = groups
            .iter()
            .filter(|group| group[..] != [NodeId::QDEVICE])
            .map(names)
            .collect();
        self.repartitioned(LogEvent::Partitioned { groups });
        Ok(())
    }

    /// Drops the packets from the nodes `from` to the nodes `to`, until the network
    /// [heals](Self::heal). knet uses a link only if it works in both directions, so with knet
    /// `both_ways` makes no difference.
    ///
    /// # Errors
    ///
    /// If a node is unknown, or if a real corosync might form one ring after another. That is the
    /// case if a running node reaches both sides, or if only one direction is cut without knet.
    pub fn cut(
        &mut self,
        from: &[NodeId],
        to: &[NodeId],
        both_ways: bool,
    ) -> Result<(), OperationError> {
        let known = |ids: &[NodeId]| {
            ids.iter()
                .map(|&id| self.known(id))
                .collect::<Result<Vec<_>, _>>()
        };
        let (from, to) = (known(from)?, known(to)?);
        let all = Vec::from_iter(self.listed_or_running());
        if !both_ways && self.config().transport() != Transport::Knet {
            return Err(OperationError::NotSimulated(
                "a cut in one direction without knet".to_owned(),
            ));
        }
        self.network.cut(&from, &to).map_err(bridged_cut)?;
        let groups = self.network.sides(&all);
        self.repartitioned(LogEvent::Partitioned { groups });
        Ok(())
    }

    /// Ends all partitions and cuts.
    pub fn heal(&mut self) {
        self.network.heal();
        self.repartitioned(LogEvent::Healed);
    }

    /// Logs `event`, a new partition, cut or heal, and then updates which quorum devices reach
    /// their server and which rings break or form.
    fn repartitioned(&mut self, event: LogEvent) {
        self.events.record(None, event);
        self.membership.cancel_next_rings();
        let cut_off = self.network.without_qnetd();
        self.with_devices(|devices, cx| devices.set_cut_off(cut_off, cx));
        self.network_changed();
    }

    /// Takes a link down or brings it up like [`Self::set_link`], but fails if a running node would
    /// have working links to two nodes that share no working link. Real corosync may then form one
    /// ring after another.
    pub(crate) fn change_link(
        &mut self,
        Link { node, link }: Link,
        up: bool,
    ) -> Result<(), OperationError> {
        let all = Vec::from_iter(self.listed_or_running());
        // `% 8` keeps the number within the mask of links. `set_link` rejects a higher number.
        let change = Some((self.known(node)?, link % 8, up));
        if let Some(bridge) = self.network.bridge(change, &self.network.running()) {
            return Err(bridged_links(bridge));
        }
        // A node that is down may be such a bridge too, and its start must then be refused.
        self.network.has_stopped_bridge = self.network.bridge(change, &all).is_some();
        self.set_link(node, link, up)
    }

    /// Takes a link of a node down, or brings it up again. The other nodes lose this node only when
    /// no common link is left.
    ///
    /// # Errors
    ///
    /// If the node is unknown or has no such link.
    pub fn set_link(&mut self, node: NodeId, link: u8, up: bool) -> Result<(), OperationError> {
        let known = self.known(node)?;
        let links = self.services.config(known).links();
        if links.checked_shr(link.into()).unwrap_or(0) & 1 == 0 {
            return Err(OperationError::NoLink { node, link });
        }
        self.network.set_link(known, link, up, self.now());
        let (event, operation) = if up {
            (
                LogEvent::LinkUp { link },
                Operation::LinkUp(Link { node, link }),
            )
        } else {
            (
                LogEvent::LinkDown { link },
                Operation::LinkDown(Link { node, link }),
            )
        };
        self.act_on_machines(operation);
        self.events.record(known, event);
        self.network_changed();
        Ok(())
    }

    /// Returns whether a partition, a cut or failed links keep all packets from passing between two
    /// nodes.
    #[must_use]
    pub fn are_cut_apart(&self, one: NodeId, other: NodeId) -> bool {
        let nodes = self.network.node(one).zip(self.network.node(other));
        nodes.is_some_and(|(one, other)| one != other && self.network.are_cut_apart(one, other))
    }

    /// Returns the nodes, including those that are down, divided into the sets between which
    /// packets pass.
    #[must_use]
    pub fn groups(&self) -> Vec<Vec<NodeId>> {
        let mut groups: BTreeMap<usize, Vec<NodeId>> = BTreeMap::new();
        for node in self.listed_or_running() {
            groups
                .entry(self.network.side(node))
                .or_default()
                .push(node.id());
        }
        groups.into_values().collect()
    }
}

/// Returns the error for a cut after which `node` would still reach two nodes that are cut off from
/// each other.
fn bridged_cut(node: Node) -> OperationError {
    OperationError::NotSimulated(format!("a cut whose sides both reach node {}", node.id()))
}

/// Returns the error for link failures after which `node` would still reach two nodes that share no
/// working link.
fn bridged_links(node: Node) -> OperationError {
    OperationError::NotSimulated(format!(
        "two nodes without a common link that both reach node {}",
        node.id()
    ))
}
