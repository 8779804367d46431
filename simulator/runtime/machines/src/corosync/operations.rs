//! Carries out an [`Operation`], such as `kill` or `reload`, on real daemons.
//!
//! An operation becomes a signal to a daemon, a change of the network's rules, a new file on a
//! node, or a request that an agent sends to corosync. The functions do not wait for the cluster to
//! react. They write the same events to the log as the simulation does.
//!
//! Here the *server* is corosync-qnetd, which runs on a cluster node or on a separate machine with
//! the id `SERVER`. A *device* is a node's corosync-qdevice, and the *agent* is `quorate agent`.

use std::io;

use nix::sys::signal::Signal;
use quorate_conf::ClusterConfig;
use quorate_proto::CsError;
use quorate_scenario::log::LogEvent;
use quorate_scenario::{
    DaemonState, Device, DeviceAction, Heuristics, Key, NodeId, Nodes as _, Operation,
    ProgramAction, Reload, Target,
};

use super::RealCluster;
use crate::config_files;
use crate::corosync::node::Node;
use crate::executables::find_program;
use crate::network::{SERVER, has_room_for_neighbours};

/// Returns whether the effect of an operation may show only after one of corosync's timeouts has
/// expired, as the loss of a killed node does. The cluster then waits longer before it counts as
/// idle.
pub(super) fn has_timeouts(operation: &Operation) -> bool {
    use Operation::*;
    !matches!(
        operation,
        Up(_)
            | PowerOn(_)
            | SetVotes(_)
            | SetExpected(_)
            | SetKey(_)
            | OwnConfig(_)
            | Signal(_)
            | StartProgram(_)
    )
}

impl RealCluster {
    /// Carries out an operation. Returns corosync's answer if the operation changes votes, and
    /// otherwise `CS_OK`.
    pub(super) fn operate(&mut self, operation: &Operation) -> io::Result<CsError> {
        match operation {
            Operation::Up(nodes) => self.on_each(nodes, Self::up)?,
            Operation::Kill(nodes) => self.on_each(nodes, Self::kill)?,
            Operation::Restart(nodes) => self.on_each(nodes, Self::restart)?,
            Operation::Leave(nodes) => self.on_each(nodes, Self::leave)?,
            Operation::Pause(nodes) => self.on_each(nodes, Self::pause)?,
            Operation::Resume(nodes) => self.on_each(nodes, Self::resume)?,
            Operation::PowerOff(nodes) => self.on_each(nodes, Self::power_off)?,
            Operation::PowerOn(nodes) => self.on_each(nodes, Self::power_on)?,
            Operation::Partition(_)
            | Operation::Cut(_)
            | Operation::PacketLoss(_)
            | Operation::Heal
            | Operation::LinkDown(_)
            | Operation::LinkUp(_) => self.change_network(operation),
            Operation::OwnConfig(own) => self.install(
                own.node,
                own.loaded.as_deref().ok_or(io::ErrorKind::InvalidInput)?,
            )?,
            Operation::Reload(reload) => self.reload(reload, operation)?,
            Operation::SetVotes(votes) => return self.request(votes.sender(), operation),
            Operation::SetExpected(votes) => return self.request(votes.node, operation),
            Operation::SetKey(key) => self.set_key(key, operation)?,
            Operation::Signal(sent) => self
                .actions
                .push((sent.target(), ProgramAction::Signal(sent.signal))),
            Operation::StartProgram(target) => {
                self.actions.push((target.clone(), ProgramAction::Start))
            }
            fault => self.inject_fault(fault)?,
        }
        Ok(CsError::CS_OK)
    }

    /// Carries out an operation that affects the server or a device. The log has no kind of entry
    /// for these operations, so each is logged as a `Fault` with the operation's text.
    fn inject_fault(&mut self, operation: &Operation) -> io::Result<()> {
        match operation {
            Operation::QnetdDown => self.switch_server(false)?,
            Operation::QnetdUp => self.switch_server(true)?,
            Operation::Qdevice(Device {
                node,
                action: DeviceAction::Enabled(is_enabled),
            }) => self.on_each(&[*node], |cluster, id| {
                cluster.node(id)?.set_qdevice_enabled(*is_enabled)
            })?,
            Operation::Qdevice(device) if !device.action.replaces_qnetd() => {
                self.signal_device(device)?
            }
            Operation::Heuristics(result) => self.set_heuristics(result)?,
            // The caller has already refused the operations that only the simulation can do.
            other => {
                return Err(io::Error::other(format!(
                    "real daemons cannot do '{other}'"
                )));
            }
        }
        let text = operation.to_string();
        self.record(None, LogEvent::Fault { client: None, text });
        Ok(())
    }

    /// Stops the server for the step `qnetd_down`, or restarts it for `qnetd_up` (`is_up`). A
    /// restart also starts each device that a running node has yet to start.
    fn switch_server(&mut self, is_up: bool) -> io::Result<()> {
        let host = self
            .server_host()
            .ok_or_else(|| io::Error::other("the cluster has no quorum device of model net"))?;
        self.is_server_up = is_up;
        self.node(host)?.kill_qnetd();
        self.start_server()?;
        if is_up {
            let mut running = self
                .nodes
                .values_mut()
                .filter(|node| node.state == DaemonState::Up);
            running.try_for_each(Node::start_qdevice)?;
        }
        Ok(())
    }

    fn signal_device(&mut self, device: &Device) -> io::Result<()> {
        let signal = match device.action {
            DeviceAction::Hang(true) => Signal::SIGSTOP,
            DeviceAction::Hang(false) => Signal::SIGCONT,
            _ => Signal::SIGKILL,
        };
        self.on_each(&[device.node], |cluster, id| {
            cluster.node(id)?.signal_qdevice(signal)
        })
    }

    /// Makes the heuristics of a node's quorum device pass or fail, by removing or creating the
    /// marker file that their command tests.
    fn set_heuristics(&mut self, result: &Heuristics) -> io::Result<()> {
        let machine = self.node(result.node)?.machine.borrow();
        let file = machine.disk.stored(config_files::HEURISTICS_FAIL.as_ref());
        // Create the file in any case, so that removing it cannot fail because it is missing.
        std::fs::write(&file, "")?;
        if result.pass {
            std::fs::remove_file(&file)?;
        }
        Ok(())
    }

    /// Installs a new corosync.conf on all nodes, reloads it, and moves the server if its address
    /// has changed. `request` is the operation that contains `reload`, and is passed on to
    /// corosync.
    fn reload(&mut self, reload: &Reload, request: &Operation) -> io::Result<()> {
        let (node, config) = reload.loaded.as_ref().ok_or(io::ErrorKind::InvalidInput)?;
        // Fail before anything changes if the file lists a node that has no machine.
        for listed in config.nodes() {
            self.node(listed.id)?;
        }
        let has_moved =
            config_files::server_socket(config) != config_files::server_socket(&self.config);
        let obsolete_server = if has_moved { self.server_host() } else { None };
        self.config = (**config).clone();
        for id in Vec::from_iter(self.nodes.keys().copied()) {
            self.install(id, config)?;
        }
        if self.daemon_state(*node) == Some(DaemonState::Up) {
            self.record(Some(*node), LogEvent::Reload);
            self.require(*node, request)?;
        }
        // Stop the old server only now, because the cluster may need its vote until the reload.
        if let Some(host) = obsolete_server {
            self.node(host)?.kill_qnetd();
            // This makes `start_server` attach the server's machine again, with its new address.
            self.node(SERVER)?.is_on = false;
        }
        self.start_server()
    }

    /// Sets or deletes a cmap key on a node, and logs the change. `request` is the operation that
    /// contains `change`.
    fn set_key(&mut self, change: &Key, request: &Operation) -> io::Result<()> {
        let (node, key, value) = change.typed().map_err(io::Error::other)?;
        self.require(node, request)?;
        let event = LogEvent::Key {
            key: key.to_owned(),
            value: value.map(|value| value.to_string()),
        };
        self.record(Some(node), event);
        Ok(())
    }

    /// Applies `change` to one node after another. Stops at the first error, and adds the node to
    /// its message.
    fn on_each(
        &mut self,
        nodes: &[NodeId],
        change: impl Fn(&mut Self, NodeId) -> io::Result<()>,
    ) -> io::Result<()> {
        let named = |id, error: io::Error| io::Error::other(format!("node {id}: {error}"));
        nodes
            .iter()
            .try_for_each(|&id| change(self, id).map_err(|error| named(id, error)))
    }

    /// Starts corosync on a node. First boots the node's machine, and starts the server, if
    /// necessary.
    fn up(&mut self, id: NodeId) -> io::Result<()> {
        for other in Vec::from_iter(self.nodes.keys().copied()) {
            self.withdraw_foreign_addresses(other)?;
        }
        self.boot(id)?;
        self.start_server()?;
        let (corosync, agent) = (self.corosync.clone(), self.agent.clone());
        self.node(id)?.start(&corosync, &agent)?;
        self.record(Some(id), LogEvent::Started);
        Ok(())
    }

    /// Gives a node's machine power and attaches it to the network, unless the machine is already
    /// on.
    fn boot(&mut self, id: NodeId) -> io::Result<()> {
        let node = self.node(id)?;
        if node.is_on {
            return Ok(());
        }
        node.is_on = true;
        self.attach(id)
    }

    /// Connects a node to the private network with the addresses of its own corosync.conf, or adds
    /// new addresses to a node that is connected.
    fn attach(&mut self, id: NodeId) -> io::Result<()> {
        let server = config_files::server(&self.config).map(|server| (0, server.address));
        let prefix = config_files::prefix(&self.config);
        let node = self.node(id)?;
        let own = node
            .config
            .node(id)
            .into_iter()
            .flat_map(|node| node.links());
        // The server's separate machine is in no nodelist, and gets the address of the server as
        // its link 0.
        let addresses = own.chain(server.filter(|_| id == SERVER)).collect();
        let own_server = config_files::server(&node.config).map(|server| server.address);
        let mut peers = Vec::from_iter(config_files::addresses(&node.config).chain(own_server));
        if has_room_for_neighbours(node.config.nodes().len() + 1, &peers) {
            peers.clear();
        }
        let machine = std::rc::Rc::clone(&node.machine);
        self.network
            .attach(id, machine.borrow_mut().booted()?, addresses, prefix, peers)
    }

    /// Gives a node a new corosync.conf, and adapts the addresses of its interface to that file.
    fn install(&mut self, id: NodeId, config: &ClusterConfig) -> io::Result<()> {
        let node = self.node(id)?;
        node.install(config)?;
        if node.is_on && config.node(id).is_some() {
            self.attach(id)?;
        }
        self.withdraw_foreign_addresses(id)
    }

    /// Removes from a node the addresses that its corosync.conf now gives to other nodes. Otherwise
    /// the node would answer packets for these addresses with ICMP errors, at each of which knet
    /// takes the link down.
    fn withdraw_foreign_addresses(&mut self, id: NodeId) -> io::Result<()> {
        let node = self.node(id)?;
        let own = node.config.node(id);
        // A daemon that a reload has removed, or has given another id, keeps its addresses until it
        // stops.
        if !node.is_on || (own.is_none() && node.state != DaemonState::Down) {
            return Ok(());
        }
        let is_foreign =
            |address: &_| own.is_none_or(|own| !own.addresses.contains(&Some(*address)));
        let foreign = config_files::addresses(&node.config)
            .filter(is_foreign)
            .collect();
        let machine = std::rc::Rc::clone(&node.machine);
        match machine.borrow().namespaces() {
            Some(namespaces) => self.network.withdraw(id, namespaces, &foreign),
            None => Ok(()),
        }
    }

    /// Returns the node on which the server runs, which is [`SERVER`] for a separate machine, or
    /// `None` if the cluster has no server.
    fn server_host(&self) -> Option<NodeId> {
        config_files::server(&self.config).map(|server| server.node.unwrap_or(SERVER))
    }

    /// Starts the server if it should run and is not running. A separate machine is booted for
    /// that, but on a cluster node the server starts only while that node has power.
    fn start_server(&mut self) -> io::Result<()> {
        let Some(host) = self.server_host().filter(|_| self.is_server_up) else {
            return Ok(());
        };
        if host == SERVER {
            self.boot(host)?;
        }
        let port = config_files::server_socket(&self.config).and_then(|(_, port)| port);
        let node = self.node(host)?;
        if node.is_on && node.qnetd.is_none() {
            let file = find_program("corosync-qnetd", "corosync-qnetd")?;
            let mut daemon = node.daemon(&file, "corosync-qnetd")?;
            daemon
                .args(["-f", "-s", "off"])
                .args(port.iter().flat_map(|port| ["-p", port]));
            let mut machine = node.machine.borrow_mut();
            std::fs::create_dir_all(machine.disk.stored("/run/corosync-qnetd".as_ref()))?;
            node.qnetd = Some(machine.spawn(daemon)?);
        }
        Ok(())
    }

    fn kill(&mut self, id: NodeId) -> io::Result<()> {
        self.node(id)?.kill();
        self.record(Some(id), LogEvent::Killed);
        Ok(())
    }

    fn restart(&mut self, id: NodeId) -> io::Result<()> {
        self.kill(id)?;
        self.up(id)
    }

    fn leave(&mut self, id: NodeId) -> io::Result<()> {
        self.node(id)?.signal(Signal::SIGTERM, DaemonState::Leaving);
        self.record(Some(id), LogEvent::Leaving);
        Ok(())
    }

    fn pause(&mut self, id: NodeId) -> io::Result<()> {
        self.node(id)?.signal(Signal::SIGSTOP, DaemonState::Paused);
        self.record(Some(id), LogEvent::Paused);
        Ok(())
    }

    fn resume(&mut self, id: NodeId) -> io::Result<()> {
        self.node(id)?.signal(Signal::SIGCONT, DaemonState::Up);
        self.record(Some(id), LogEvent::Resumed);
        Ok(())
    }

    fn power_off(&mut self, id: NodeId) -> io::Result<()> {
        // Disconnect the node first, so that its peers receive no reset when its TCP connections
        // close.
        self.network.detach(id)?;
        let node = self.node(id)?;
        let was_running = node.state != DaemonState::Down;
        node.power_off()?;
        self.record(Some(id), LogEvent::PoweredOff);
        if was_running {
            self.record(Some(id), LogEvent::Killed);
        }
        let target = Target::all(id);
        self.actions.push((target, ProgramAction::PowerOff));
        Ok(())
    }

    fn power_on(&mut self, id: NodeId) -> io::Result<()> {
        self.record(Some(id), LogEvent::PoweredOn);
        self.up(id)?;
        self.actions.push((Target::all(id), ProgramAction::Start));
        Ok(())
    }

    /// Makes the call to a node's corosync that an operation such as `set_votes` stands for, and
    /// returns corosync's answer.
    fn request(&mut self, id: NodeId, operation: &Operation) -> io::Result<CsError> {
        let agent = self.agent.clone();
        let number = self.node(id)?.request(&agent, &operation.to_string())?;
        Ok(CsError::from_number(number as _).unwrap_or(CsError::CS_ERR_LIBRARY))
    }

    /// Like `request`, but fails unless corosync accepts the operation.
    fn require(&mut self, id: NodeId, operation: &Operation) -> io::Result<()> {
        match self.request(id, operation)? {
            CsError::CS_OK => Ok(()),
            error => Err(io::Error::other(format!(
                "corosync on node {id} refuses this: {error}"
            ))),
        }
    }
}
