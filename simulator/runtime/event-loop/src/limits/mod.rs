//! Warns when programs meet a limit of the simulation, so that such a run does not pass silently.
//!
//! For example, a simulated partition does not cut the machine's network. If two programs keep
//! talking over it, the run has not tested what its author thinks.
//!
//! The preload library [reports](quorate_preload_protocol::reports) what programs do. The reports
//! are read before each change of the cluster, so each report is compared with the state that the
//! simulated network had when the program acted.
//!
//! This module turns the reports into warnings, with the help of these:
//!
//! * `report_file` reads the new reports.
//! * `network` finds the programs' traffic that crosses a fault or goes to an outside server. It
//!   gets the open connections from `kernel_sockets`.
//! * `outside_calls` estimates when such a server owes an answer.
//! * `addresses` tells the preload library which hosts programs must not reach.
//! * `crashes` collects the crashes of processes whose exit status Quorate does not get.

mod addresses;
mod crashes;
mod kernel_sockets;
mod network;
mod outside_calls;
mod report_file;

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_machines::Departure;
use quorate_preload_protocol::programs::DEBTS;
use quorate_preload_protocol::reports::{Fact, PORTS, Protocol, Server, Socket};
use quorate_proto::CsError;
use quorate_scenario::fault::{Function, service_named};
use quorate_scenario::log::{LogEvent, Record};
use quorate_scenario::{Allowed, Check, NodeId, Nodes, Scenario, Voids};
use quorate_schedule::{Pace, Scheduler};

use addresses::Addresses;
use crashes::Crashes;
use crashes::Death;
use network::ProgramNetwork;
use outside_calls::{Answer, OutsideCall};
use report_file::ReportFile;
pub(crate) use report_file::create_shared;

/// Something that programs may need and that the simulation cannot do. A run warns of each limit
/// once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Limit {
    /// The programs' own TCP or UDP traffic has passed between nodes that a simulated fault, such
    /// as a partition, should have separated.
    UncutTraffic,
    /// A node's own interface or firewall would have cut corosync off.
    UncutCorosync,
    /// A node has sent more frames at once than its own network can take.
    LostFrames,
    /// A timeout of a socket on such a network has not reached its program.
    SocketTimeout,
    /// A program has changed its node's own network in a way that the simulation does not follow.
    NetworkChange,
    /// A program has tried to reach or bind to a node's address from corosync.conf. Simulated nodes
    /// do not have these addresses.
    NodeAddress,
    /// A program has found its port in use, because all nodes share the machine's network.
    SharedPorts,
    /// A program has tried to set the machine's clock, or to reset the machine.
    Machine,
    /// Virtual time has gone on while a server outside the run may have owed an answer.
    OutsideServer,
}

impl Limit {
    /// Returns the two parts of the warning: what was not examined, and the reason with a remedy.
    fn words(self) -> [&'static str; 2] {
        match self {
            Self::UncutTraffic => [
                "the programs' own network under a fault",
                "on the machine's network the programs' TCP or UDP has escaped the fault; put \
                 `own_network = true` into the scenario to cut that too",
            ],
            Self::UncutCorosync => [
                "corosync behind a node's interface or firewall",
                "the simulated corosync sends no packets; use a step such as `partition`, or pass --real",
            ],
            Self::LostFrames => [
                "the programs' own network",
                "the simulation has lost frames by accident; send less at once, or pass --real",
            ],
            Self::SocketTimeout => [
                "a timeout of TCP",
                "the simulation cannot report that timeout to the program; pass --real",
            ],
            Self::NetworkChange => [
                "a change of a node's network",
                "the simulation does not follow that change; pass --real",
            ],
            Self::NodeAddress => [
                "connections to the addresses of corosync.conf",
                "simulated nodes have no addresses without `own_network = true`, and connections to a \
                 live cluster are refused; use the nodes' host names (localhost for a server in Go or \
                 outside the run), or that key",
            ],
            Self::SharedPorts => [
                "a network for each node",
                "simulated nodes share their ports, which outlast a power cut; put \
                 `own_network = true` into the scenario, or let each node bind its host name",
            ],
            Self::OutsideServer => [
                "answers from a server outside the run",
                "virtual time went on while that call was open, so a client's timeout can expire \
                 early; start the server as a [[program]], or pass --pace real to quorate run",
            ],
            Self::Machine => [
                "setting the clock or resetting the node",
                "the call was refused, because it would act on this machine; use the step clock_step \
                 for the clock, and a private node or --real for a program that reboots its node",
            ],
        }
    }
}

/// Records the limits that the programs of a cluster have met.
#[derive(Debug)]
pub(crate) struct Limits {
    reports: ReportFile,
    addresses: Addresses,
    network: ProgramNetwork,
    /// Whether virtual time can get ahead of a server outside the run.
    outruns_servers: bool,
    outside_calls: Vec<OutsideCall>,
    pub(crate) crashes: Crashes,
    /// For each node, the last port that a program found in use by something outside the cluster.
    /// The program may only be looking for a free port, so the run warns only if the program fails.
    ports_in_use: BTreeMap<NodeId, (Duration, String)>,
    /// For each limit, when a program first met it, and what the program did.
    met: BTreeMap<Limit, (Duration, String)>,
}

impl Limits {
    /// Begins to record limits, and creates the files that the preload library uses in the
    /// directory `cluster`, such as the file for its reports and the list of hosts that programs
    /// may not reach.
    pub(crate) fn new(cluster: &Path, scenario: &Scenario, pace: Pace) -> io::Result<Self> {
        // Only the programs use these two files, so they are created and closed again.
        create_shared(&cluster.join(DEBTS))?;
        create_shared(&cluster.join(PORTS))?;
        Ok(Self {
            reports: ReportFile::create(cluster)?,
            addresses: Addresses::create(cluster, scenario)?,
            network: ProgramNetwork::new(cluster),
            outruns_servers: !matches!(pace, Pace::Real(_)),
            outside_calls: Vec::new(),
            crashes: Crashes::default(),
            ports_in_use: BTreeMap::new(),
            met: BTreeMap::new(),
        })
    }

    /// Returns the new lines of the preload library's reports. It first writes any new hosts of
    /// corosync.conf to the file of hosts that programs may not reach, and fails if that write
    /// fails.
    pub(crate) fn read_reports(&mut self) -> io::Result<String> {
        self.addresses.flush()?;
        self.reports.read()
    }

    /// Lets the programs in the network with this address reach the nodes' addresses.
    pub(crate) fn add_network(&mut self, address: &str) -> io::Result<()> {
        self.addresses.add_network(address)
    }

    pub(crate) fn note_departure(&mut self, at: Duration, node: NodeId, departure: Departure) {
        let limit = match departure {
            Departure::LostFrames => Limit::LostFrames,
            Departure::LongLinger | Departure::UntoldTimeout | Departure::LongConnect => {
                Limit::SocketTimeout
            }
            Departure::QueueDiscipline
            | Departure::Setting(_)
            | Departure::LocalFirewall
            | Departure::LocalLoss => Limit::NetworkChange,
            Departure::CutsCorosync(_) => Limit::UncutCorosync,
        };
        self.meet(limit, at, format!("node {node} {departure}"));
    }

    /// Records `fact`, something that the preload library has seen a program on `node` do, such as
    /// listening at a port or crashing. Also records any limit that the program has met by it.
    pub(crate) fn note(&mut self, node: NodeId, fact: Fact<'_>, nodes: &dyn Nodes) {
        let now = nodes.now();
        match fact {
            Fact::Listens(socket) => self.network.add_listener(node, socket),
            Fact::Sends(socket) => self.note_traffic(node, socket, nodes),
            Fact::Unreachable(host) => {
                let occasion = format!("node {node} could not reach {host}");
                self.meet(Limit::NodeAddress, now, occasion);
            }
            Fact::NoAddress(host) => {
                let occasion = format!("node {node} could not bind to {host}");
                self.meet(Limit::NodeAddress, now, occasion);
            }
            Fact::TimerOption(name) => {
                self.meet(Limit::NetworkChange, now, format!("node {node} set {name}"));
            }
            Fact::Forbidden(what) => {
                self.meet(Limit::Machine, now, format!("{what} on node {node}"))
            }
            Fact::PortInUse(socket) if !self.network.is_private(node) => {
                let occasion = format!("node {node} found port {} in use", socket.address.port());
                // If another node has listened at the port, the nodes have collided. Otherwise the
                // program may only be looking for a free port, so warn only if it fails later.
                if self.network.has_other_listener(node, socket) {
                    self.meet(Limit::SharedPorts, now, occasion);
                } else {
                    self.ports_in_use.insert(node, (now, occasion));
                }
            }
            Fact::Crash {
                process,
                signal,
                name,
                parent,
            } => {
                let death = Death {
                    node,
                    process,
                    signal,
                };
                self.crashes.add(death, name, parent, now);
            }
            Fact::Sent { process, signal } => self.crashes.excuse(Death {
                node,
                process,
                signal,
            }),
            Fact::Calls {
                process,
                inode,
                server,
            } if self.outruns_servers => {
                let occasion = match server {
                    Server::Tcp(address) => {
                        self.network
                            .look_for_outside_server(node, Protocol::Tcp, address)
                    }
                    Server::Process(id) => {
                        let is_outside = self.network.is_outside(node, id);
                        is_outside.then(|| format!("node {node} called a Unix socket"))
                    }
                };
                let call = occasion.map(|it| OutsideCall::new(process, inode, it));
                self.outside_calls.extend(call);
            }
            _ => {}
        }
    }

    /// Records that a program on `node` connects or sends to the address in `socket`. The program
    /// meets a limit if a simulated fault should have cut that traffic, or if the traffic leaves
    /// the run.
    fn note_traffic(&mut self, node: NodeId, socket: Socket, nodes: &dyn Nodes) {
        let now = nodes.now();
        if !self.met.contains_key(&Limit::UncutTraffic)
            && let Some(occasion) = self.network.add_sender(node, socket, nodes)
        {
            self.meet(Limit::UncutTraffic, now, occasion);
        }
        if socket.protocol == Protocol::Udp && self.outruns_servers {
            let outside = self
                .network
                .look_for_outside_server(node, Protocol::Udp, socket.address);
            if let Some(occasion) = outside {
                self.meet(Limit::OutsideServer, now, occasion);
            }
        }
    }

    /// Returns whether a server outside the run owes an answer, and forgets the closed calls.
    pub(crate) fn examine_outside_calls(&mut self, scheduler: &Scheduler, now: Duration) -> bool {
        let mut is_due = false;
        self.outside_calls.retain_mut(|call| {
            let answer = call.examine(scheduler.findings());
            if answer == Answer::GivenUp {
                let first = self.met.entry(Limit::OutsideServer);
                first.or_insert_with(|| (now, call.occasion.clone()));
            }
            is_due |= answer == Answer::Due;
            answer != Answer::Closed
        });
        is_due
    }

    /// Looks in the new log events for a partition or a power cut, and records a limit if programs
    /// have a network connection of their own across it. If a node has loaded a corosync.conf, its
    /// hosts are added to those that programs may not reach. Call this before the programs of a
    /// node without power are killed, while their sockets still exist.
    pub(crate) fn note_events(&mut self, records: &[Record], nodes: &dyn Nodes) {
        let mut files = Vec::new();
        for record in records {
            let occasion = match (&record.event, record.node) {
                (LogEvent::Started | LogEvent::Reload, Some(node)) => {
                    self.network.power_on(node);
                    files.push(nodes.file_of(node));
                    None
                }
                // Only the first occasion is reported, so spare the search for further connections.
                _ if self.met.contains_key(&Limit::UncutTraffic) => None,
                (LogEvent::Partitioned { .. } | LogEvent::LinkDown { .. }, _) => {
                    self.network.connection_across_fault(nodes)
                }
                (LogEvent::PoweredOff, Some(node)) => self.network.power_off(node),
                _ => None,
            };
            if let Some(occasion) = occasion {
                self.meet(Limit::UncutTraffic, record.at, occasion);
            }
        }
        // Nodes often share one corosync.conf, which need not be read again for each.
        files.dedup_by(|one, other| std::ptr::eq(*one, *other));
        files.into_iter().for_each(|file| self.addresses.add(file));
    }

    /// Takes note of the exit of a program on `node`. If `status` stands for a signal, the node's
    /// crashes with that signal are dropped, because the exit already reports them. If the program
    /// has failed after finding a port in use, it has met `Limit::SharedPorts`.
    pub(crate) fn program_ended(&mut self, node: NodeId, status: i32) {
        // As in a shell, signal N gives the status 128 + N. A lower status matches no crash.
        self.crashes.forget(node, status - 128);
        let has_failed = (1..128).contains(&status) || status == 128 + Signal::SIGABRT as i32;
        let Some((at, occasion)) = self.ports_in_use.remove(&node) else {
            return;
        };
        if has_failed {
            self.meet(Limit::SharedPorts, at, occasion);
        }
    }

    /// Records that a program has met a limit. `occasion` tells the user what the program did, as
    /// in `node 1 found port 7001 in use`. Only the first occasion of each limit is kept.
    fn meet(&mut self, limit: Limit, at: Duration, occasion: String) {
        self.met.entry(limit).or_insert((at, occasion));
    }

    /// Returns a skipped check for each limit that was met, except for traffic that the scenario
    /// wants to escape its faults.
    pub(crate) fn checks(&self, scenario: &Scenario) -> Vec<Check> {
        let mut met = self.met.clone();
        if scenario.allow.contains(&Allowed::UncutTraffic) {
            met.remove(&Limit::UncutTraffic);
            met.remove(&Limit::UncutCorosync);
        } else if let Some(call) = self.network.unanswered_call() {
            met.entry(Limit::UncutTraffic).or_insert(call);
        }
        Vec::from_iter(met.iter().map(|(limit, (at, occasion))| {
            let [name, reason] = limit.words();
            let voids = match limit {
                Limit::UncutTraffic | Limit::UncutCorosync => Voids::UncutTraffic,
                Limit::LostFrames | Limit::SocketTimeout | Limit::NetworkChange => {
                    Voids::PassAndFailure
                }
                _ => Voids::Failure,
            };
            Check::limit(name, *at, occasion, reason).voiding(voids)
        }))
    }
}

/// Returns the event to log if a report of the preload library says that a call has failed inside
/// the client library, where no daemon sees it: an attempt to connect while corosync is down, or a
/// multicast during flow control.
pub(crate) fn refusal(fact: Fact<'_>) -> Option<LogEvent> {
    match fact {
        Fact::NoDaemon(service) => {
            let function = Function::connecting(service_named(service)?);
            Some(LogEvent::refusal(function.name, CsError::CS_ERR_LIBRARY))
        }
        Fact::MulticastRefused => Some(LogEvent::refusal(
            "cpg_mcast_joined",
            CsError::CS_ERR_TRY_AGAIN,
        )),
        _ => None,
    }
}
