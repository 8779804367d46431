//! Carries out an [`Operation`] on real daemons.

use std::io;

use nix::sys::signal::Signal;
use quorate_conf::ClusterConfig;
use quorate_proto::CsError;
use quorate_scenario::log::LogEvent;
use quorate_scenario::{
    DaemonState, Device, DeviceAction, KNET_BACKOFF, NodeId, Nodes as _, Operation, ProgramAction,
    Target,
};

use super::RealCluster;
use crate::files;
use crate::network::{Rules, SERVER};
use crate::node::{Node, end};
use crate::programs::find_program;

/// Whether the effect of an operation may show only after a timeout.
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
    pub(super) fn operate(&mut self, operation: &Operation) -> io::Result<CsError> {
        match operation {
            Operation::Up(nodes) => self.on_each(nodes, Self::up)?,
            Operation::Kill(nodes) => self.on_each(nodes, Self::kill)?,
            Operation::Restart(nodes) => self.on_each(nodes, |cluster, id| {
                cluster.kill(id).and_then(|()| cluster.up(id))
            })?,
            Operation::Leave(nodes) => self.signal(
                nodes,
                Signal::SIGTERM,
                DaemonState::Leaving,
                &LogEvent::Leaving,
            )?,
            Operation::Pause(nodes) => self.signal(
                nodes,
                Signal::SIGSTOP,
                DaemonState::Paused,
                &LogEvent::Paused,
            )?,
            Operation::Resume(nodes) => {
                self.signal(nodes, Signal::SIGCONT, DaemonState::Up, &LogEvent::Resumed)?
            }
            Operation::PowerOff(nodes) => self.on_each(nodes, Self::power_off)?,
            Operation::PowerOn(nodes) => self.on_each(nodes, Self::power_on)?,
            Operation::Partition(groups) => {
                self.network.change(|rules| rules.groups.clone_from(groups));
                let ids = |group: &Vec<NodeId>| {
                    group
                        .iter()
                        .filter(|id| **id != SERVER)
                        .map(|id| id.0)
                        .collect()
                };
                self.record(
                    None,
                    LogEvent::Partitioned {
                        groups: groups.iter().map(ids).collect(),
                    },
                );
            }
            Operation::Heal => {
                self.network.change(|rules| {
                    *rules = Rules {
                        links_down: rules.links_down.clone(),
                        ..Rules::default()
                    }
                });
                self.record(None, LogEvent::Healed);
            }
            Operation::Cut(cut) => {
                for (from, to) in cut
                    .from
                    .iter()
                    .flat_map(|from| cut.to.iter().map(move |to| (*from, *to)))
                {
                    self.network.change(|rules| {
                        rules.cuts.extend(
                            [(from, to)]
                                .into_iter()
                                .chain(cut.both_ways.then_some((to, from))),
                        )
                    });
                }
                self.fault(operation);
            }
            Operation::PacketLoss(loss) => {
                self.network
                    .change(|rules| rules.loss.insert(loss.node, loss.percent));
                self.fault(operation);
            }
            Operation::LinkDown(link) => {
                self.network
                    .change(|rules| rules.links_down.insert((link.node, link.link.into())));
                self.record(Some(link.node), LogEvent::LinkDown { link: link.link });
                if self
                    .answered
                    .values()
                    .any(|at| self.now < *at + KNET_BACKOFF)
                {
                    let text = "knet is up to ten times slower to leave a link that came up less than 10 s ago; \
                        for a cluster that has run longer, delay this step";
                    self.warn(link.node, text.to_owned());
                }
            }
            Operation::LinkUp(link) => {
                self.network
                    .change(|rules| rules.links_down.remove(&(link.node, link.link.into())));
                self.record(Some(link.node), LogEvent::LinkUp { link: link.link });
            }
            Operation::QnetdDown | Operation::QnetdUp => {
                let host = self.server_host().ok_or_else(|| {
                    io::Error::other("the cluster has no quorum device of model net")
                })?;
                self.is_server_up = *operation == Operation::QnetdUp;
                self.node(host)?.qnetd.take().into_iter().for_each(end);
                self.start_server()?;
                if self.is_server_up {
                    let mut running = self
                        .nodes
                        .values_mut()
                        .filter(|node| node.state == DaemonState::Up);
                    running.try_for_each(Node::start_qdevice)?;
                }
                self.fault(operation);
            }
            Operation::Qdevice(Device {
                node,
                action: DeviceAction::Enabled(is_enabled),
            }) => {
                self.on_each(&[*node], |cluster, id| {
                    cluster.node(id)?.set_qdevice_enabled(*is_enabled)
                })?;
                self.fault(operation);
            }
            Operation::Qdevice(device) if !device.action.replaces_qnetd() => {
                let signal = match device.action {
                    DeviceAction::Hang(true) => Signal::SIGSTOP,
                    DeviceAction::Hang(false) => Signal::SIGCONT,
                    _ => Signal::SIGKILL,
                };
                self.on_each(&[device.node], |cluster, id| {
                    cluster.node(id)?.signal_qdevice(signal)
                })?;
                self.fault(operation);
            }
            Operation::Heuristics(result) => {
                let file = self
                    .node(result.node)?
                    .machine
                    .borrow()
                    .disk
                    .stored(files::HEURISTICS_FAIL.as_ref());
                std::fs::write(&file, "")?;
                if result.pass {
                    std::fs::remove_file(&file)?;
                }
                self.fault(operation);
            }
            Operation::OwnConfig(own) => self.install(
                own.node,
                own.loaded.as_deref().ok_or(io::ErrorKind::InvalidInput)?,
            )?,
            Operation::Reload(reload) => {
                let (node, config) = reload.loaded.as_ref().ok_or(io::ErrorKind::InvalidInput)?;
                config
                    .nodes()
                    .iter()
                    .try_for_each(|listed| self.node(listed.id).map(drop))?;
                let has_moved = files::server_socket(config) != files::server_socket(&self.config);
                let obsolete_server = if has_moved { self.server_host() } else { None };
                self.config = (**config).clone();
                for id in Vec::from_iter(self.nodes.keys().copied()) {
                    self.install(id, config)?;
                }
                if self.daemon_state(*node) == Some(DaemonState::Up) {
                    self.record(Some(*node), LogEvent::Reload);
                    self.require(*node, operation)?;
                }
                // The cluster may need the old server's vote until the reload.
                if let Some(host) = obsolete_server {
                    self.node(host)?.qnetd.take().into_iter().for_each(end);
                    self.node(SERVER)?.is_on = false;
                }
                self.start_server()?;
            }
            Operation::SetVotes(votes) => return self.request(votes.sender(), operation),
            Operation::SetExpected(votes) => return self.request(votes.node, operation),
            Operation::SetKey(key) => {
                let (node, key, value) = key.typed().map_err(io::Error::other)?;
                self.require(node, operation)?;
                self.record(
                    Some(node),
                    LogEvent::Key {
                        key: key.to_owned(),
                        value: value.map(|value| value.to_string()),
                    },
                );
            }
            Operation::Signal(sent) => self
                .actions
                .push((sent.target(), ProgramAction::Signal(sent.signal))),
            Operation::StartProgram(target) => {
                self.actions.push((target.clone(), ProgramAction::Start))
            }
            // The caller refuses those that only the simulation can do.
            other => {
                return Err(io::Error::other(format!(
                    "real daemons cannot do '{other}'"
                )));
            }
        }
        Ok(CsError::CS_OK)
    }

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

    fn fault(&mut self, operation: &Operation) {
        self.record(
            None,
            LogEvent::Fault {
                client: None,
                text: operation.to_string(),
            },
        );
    }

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

    /// Gives a machine power and its network.
    fn boot(&mut self, id: NodeId) -> io::Result<()> {
        let node = self.node(id)?;
        if node.is_on {
            return Ok(());
        }
        node.is_on = true;
        self.attach(id)
    }

    fn attach(&mut self, id: NodeId) -> io::Result<()> {
        let server = files::server(&self.config).map(|server| (0, server.address));
        let prefix = files::prefix(&self.config);
        let node = self.node(id)?;
        let own = node
            .config
            .node(id)
            .into_iter()
            .flat_map(|node| node.links());
        let addresses = own.chain(server.filter(|_| id == SERVER)).collect();
        let own_server = files::server(&node.config).map(|server| server.address);
        let peers = files::addresses(&node.config).chain(own_server).collect();
        let machine = std::rc::Rc::clone(&node.machine);
        self.network
            .attach(id, machine.borrow_mut().booted()?, addresses, prefix, peers)
    }

    fn install(&mut self, id: NodeId, config: &ClusterConfig) -> io::Result<()> {
        let node = self.node(id)?;
        node.install(config)?;
        if node.is_on && config.node(id).is_some() {
            self.attach(id)?;
        }
        self.withdraw_foreign_addresses(id)
    }

    /// A machine gives up the addresses that its file now gives to other nodes. Otherwise it would answer their packets by
    /// ICMP errors, at each of which knet takes the link down.
    fn withdraw_foreign_addresses(&mut self, id: NodeId) -> io::Result<()> {
        let node = self.node(id)?;
        let own = node.config.node(id);
        // A daemon that a reload has removed, or has given another id, keeps its addresses until it stops.
        if !node.is_on || (own.is_none() && node.state != DaemonState::Down) {
            return Ok(());
        }
        let is_foreign =
            |address: &_| own.is_none_or(|own| !own.addresses.contains(&Some(*address)));
        let foreign = files::addresses(&node.config).filter(is_foreign).collect();
        let machine = std::rc::Rc::clone(&node.machine);
        match machine.borrow().namespaces() {
            Some(namespaces) => self.network.withdraw(id, namespaces, &foreign),
            None => Ok(()),
        }
    }

    fn server_host(&self) -> Option<NodeId> {
        files::server(&self.config).map(|server| server.node.unwrap_or(SERVER))
    }

    /// Starts corosync-qnetd, if it should run and its machine can have power.
    fn start_server(&mut self) -> io::Result<()> {
        let Some(host) = self.server_host().filter(|_| self.is_server_up) else {
            return Ok(());
        };
        if host == SERVER {
            self.boot(host)?;
        }
        let port = files::server_socket(&self.config).and_then(|(_, port)| port);
        let node = self.node(host)?;
        if node.is_on && node.qnetd.is_none() {
            let mut daemon = node.daemon(
                &find_program("corosync-qnetd", "corosync-qnetd")?,
                "corosync-qnetd",
            )?;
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

    fn signal(
        &mut self,
        nodes: &[NodeId],
        signal: Signal,
        state: DaemonState,
        event: &LogEvent,
    ) -> io::Result<()> {
        self.on_each(nodes, |cluster, id| {
            cluster.node(id)?.signal(signal, state);
            cluster.record(Some(id), event.clone());
            Ok(())
        })
    }

    fn power_off(&mut self, id: NodeId) -> io::Result<()> {
        // First, so that its peers receive no reset of a connection.
        self.network.detach(id)?;
        self.booting.remove(&id);
        let node = self.node(id)?;
        let was_running = node.state != DaemonState::Down;
        node.power_off()?;
        self.record(Some(id), LogEvent::PoweredOff);
        if was_running {
            self.record(Some(id), LogEvent::Killed);
        }
        self.actions.push((
            Target {
                node: id,
                program: None,
            },
            ProgramAction::PowerOff,
        ));
        Ok(())
    }

    fn power_on(&mut self, id: NodeId) -> io::Result<()> {
        self.record(Some(id), LogEvent::PoweredOn);
        self.booting.insert(id);
        self.up(id)
    }

    fn request(&mut self, id: NodeId, operation: &Operation) -> io::Result<CsError> {
        let agent = self.agent.clone();
        let number = self.node(id)?.request(&agent, &operation.to_string())?;
        Ok(CsError::from_number(number as _).unwrap_or(CsError::CS_ERR_LIBRARY))
    }

    /// A request that corosync must accept.
    fn require(&mut self, id: NodeId, operation: &Operation) -> io::Result<()> {
        match self.request(id, operation)? {
            CsError::CS_OK => Ok(()),
            error => Err(io::Error::other(format!(
                "corosync on node {id} refuses this: {error}"
            ))),
        }
    }
}
