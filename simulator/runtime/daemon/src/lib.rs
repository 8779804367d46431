//! Simulated corosync daemons: every node of a [`Cluster`] gets the sockets of corosync's services,
//! so that unmodified programs can connect.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! ```no_run
//! use quorate_engine::{Compat, NodeId};
//! use quorate_cluster::Cluster;
//! use quorate_conf::ClusterConfig;
//! use quorate_daemon::SimDaemons;
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let cluster = Cluster::new(ClusterConfig::with_nodes(1..=3), Compat::default(), 42);
//! let mut daemons = SimDaemons::new(cluster, "/dev/shm".as_ref())?;
//! daemons.with_cluster(Cluster::start_all)??;
//! daemons.with_cluster(Cluster::run_until_idle)?;
//! println!("QUORATE_RUN_DIR={}", daemons.run_dir(NodeId(1)).display());
//! loop {
//!     daemons.serve(None)?;
//! }
//! # }
//! ```
//!
//! The cluster's log grows with every request. A long-running process empties the log now and then
//! with `daemons.with_cluster(Cluster::take_log)`.
//!
//! # The path of a request
//!
//! [`Cluster`] is a model without I/O. [`SimDaemons`] connects the model to one IPC server, which
//! has the sockets of all nodes. A request passes through these modules:
//!
//! ```text
//! serve            reads the request, and runs the scenario's on_call steps
//! fault_injection  delays, fails or drops it; retries and query_rate_limit may delay it too
//! flow_control     queues or refuses it while the node synchronizes or its send queue is full
//! dispatch         hands it to one of the node's services, or to the model
//! lockstep         with a seeded schedule, holds the reply until the scheduler releases it
//! ```
//!
//! `ipc_trace` sees the requests, replies and events, and feeds the log and the other records by
//! which a run is judged: `coverage`, `event_delivery` and `client_process`.
//!
//! # Differences from a real corosync
//!
//! The services votequorum, quorum, cmap, cfg and cpg behave as those of corosync 3.1.7, with
//! votequorum 8.0 unless `Compat` says otherwise.
//!
//! **Connecting.** The sockets of a node that is down do not exist. Until its first synchronization
//! a node answers `CS_ERR_TRY_AGAIN`. A paused node is a stopped process: its connections stay
//! open, and requests wait until it resumes.
//!
//! **Access.** The sockets are in a directory that only the user who runs the simulation and root
//! can enter. Root can admit other users: [`SimDaemons::allow_other_users`].
//!
//! **cmap** has the keys of corosync.conf and the keys that corosync sets itself, but `resources.*`
//! never change by themselves. The map `stats` has all of corosync's keys; `docs/model.md` says
//! which of its counters rise. `runtime.services.*.rx` and `tx` are always 0.
//!
//! **cfg.** `docs/model.md` says when links go up and down, and `simulator/runtime/README.md` which
//! MTU they have. `cfg.shutdown_timeout` counts virtual time. There are no log files to reopen.
#![forbid(unsafe_code)]

mod access_control;
mod client_library;
mod client_process;
mod connections;
mod coverage;
mod coverage_feedback;
mod dispatch;
mod event_delivery;
mod fault_injection;
mod flow_control;
mod ipc_trace;
mod lockstep;
mod lost_multicasts;
mod ncssdk_reports;
mod node_services;
mod query_rate_limit;
mod queue_overflow;
mod retries;
mod sdk_calls;
mod serve;
mod services;
mod slow_starts;
mod statistics_updates;

use std::collections::BTreeMap;
use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use quorate_cluster::Cluster;
use quorate_engine::{ClientId, NodeId};
use quorate_ipc::server::{ConnId, Server};
use quorate_ipc::{Error, Service};
use quorate_random::Rng;
use thiserror::Error;

pub use client_library::ClientLibraries;
use client_process::ClientProcesses;
pub use client_process::{ClientProcess, NewProcess};
use coverage::CallCounts;
use event_delivery::Deliveries;
use fault_injection::FaultInjector;
use flow_control::FlowControl;
pub use lockstep::HeldOutput;
pub use ncssdk_reports::NcsProcess;
use ncssdk_reports::NcsReports;
use node_services::NodeServices;
use query_rate_limit::QueryRateLimit;
pub use queue_overflow::Overflow;
use queue_overflow::limits;
use retries::Retries;
use sdk_calls::SdkCalls;
pub use slow_starts::SlowStarts;

/// The operating system has refused the daemons a directory, a socket or memory. Clients can't
/// cause this error.
#[derive(Debug, Error)]
pub enum DaemonError {
    #[error("{}: {error}", path.display())]
    Directory { path: PathBuf, error: io::Error },
    #[error(transparent)]
    Server(#[from] Error),
}

/// An open connection to a service of a simulated node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Client {
    pub node: NodeId,
    pub service: Service,
    /// The client's process id, or 0 if the client is in another PID namespace.
    pub pid: u32,
}

/// What a client's process belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Caller {
    Program,
    /// The command of a step's `check`, of `progress` or of `eventually`.
    Check,
    /// The command of an invariant. It runs at random moments, so faults and `on_call` steps ignore
    /// its calls: it would take those that the scenario's author has meant for a program.
    Invariant,
}

#[derive(Clone, Copy, Debug)]
struct Connection {
    node: NodeId,
    service: Service,
    /// The number by which the log names the connection. Later connections have higher numbers.
    number: u64,
    /// The connection's id in the model, which implements only votequorum and cpg.
    client: Option<ClientId>,
    /// The client's process id, or 0 if the client is in another PID namespace.
    process: u32,
    caller: Caller,
    /// Whether libncssdk has opened the connection for its own use, without the program knowing of
    /// it.
    is_internal: bool,
    /// Whether libncssdk uses the connection only to test that the ring works. Faults and `on_call`
    /// steps ignore the calls on such a connection, so that they hit the calls that the scenario's
    /// author knows of.
    is_probe: bool,
    /// Whether the client uses Quorate's library, which waits until its multicasts are read.
    awaits_multicasts: bool,
    /// Whether the client has asked for events (by tracking, or by joining a group), and has not
    /// cancelled that since.
    is_subscribed: bool,
    /// Whether the client has a reason to read the connection's events. A client of cpg has none
    /// before it joins a group, although corosync already sends it the changes of the ring.
    expects_events: bool,
    /// The virtual time before which the client's queries are delayed, so that the messages in
    /// flight when it connected arrive first; see [`query_rate_limit::first_answer_time`].
    answers_from: Duration,
    /// The number of requests that were handled on the connection, for cmap's map `stats`.
    requests: u64,
    /// The number of events that were sent on the connection, for cmap's map `stats`.
    events: u64,
}

/// The corosync daemons of all nodes of a simulated cluster. They serve real programs over real
/// sockets, and take their answers from the cluster model.
#[derive(Debug)]
pub struct SimDaemons {
    cluster: Cluster,
    server: Server,
    /// The services of each node whose corosync is running or paused.
    nodes: BTreeMap<NodeId, NodeServices>,
    connections: BTreeMap<ConnId, Connection>,
    /// The connections that have ended, each with the number of events that its client left unread.
    /// `reap_closed` removes them in the order in which they were opened, so that the kernel's
    /// order of closing does not affect the run.
    closed: Vec<(ConnId, usize)>,
    /// The first connection that was closed because its send queue was full.
    overflow: Option<Overflow>,
    /// The connection of each of the model's clients, for the model's replies and events.
    client_conns: BTreeMap<ClientId, ConnId>,
    flow_control: FlowControl,
    retries: Retries,
    query_limit: QueryRateLimit,
    /// The nodes that will refuse the first connection after their start.
    pub slow_starts: SlowStarts,
    /// The generator that decides which starts are slow and which multicasts are lost. It is
    /// separate from the cluster's generator, so that clients do not change the cluster's random
    /// draws.
    rng: Rng,
    unmeasured_key: Option<String>,
    /// The replies, events and disconnects that lockstep has held since the last
    /// [`Self::take_outputs`].
    held_outputs: Vec<HeldOutput>,
    /// Whether anything may have woken a client since the last [`Self::take_activity`].
    activity: bool,
    /// Whether a node has refused a client's connection during the last poll of the sockets. The
    /// IPC server reports no event for that, so this flag tells the caller of `serve` that
    /// something has happened and may have been logged.
    has_refused: bool,
    /// Whether a refused connection has ended a slow start since the last `take_readiness`.
    has_become_ready: bool,
    /// A message for the user about the last time that a node dropped multicasts because their
    /// sender had closed its connection.
    pub last_loss: Option<String>,
    injector: FaultInjector,
    counters: CallCounts,
    /// The record of the events sent to programs, and of whether each has run a callback. `None`
    /// unless the scenario has expectations about events.
    deliveries: Option<Deliveries>,
    ncs_reports: NcsReports,
    sdk_calls: SdkCalls,
    processes: ClientProcesses,
    libraries: ClientLibraries,
    /// The id of the user who runs the simulation, who may always connect.
    owner: u32,
    admits_others: bool,
    config_file: Option<PathBuf>,
    /// The date that the programs' wall clock shows at virtual time 0.
    start_date: SystemTime,
}

impl SimDaemons {
    /// Creates the daemons, and a directory for their sockets and shared memory in `base`, usually
    /// `/dev/shm`. All nodes of the cluster must be down. The directory is removed on drop. This
    /// function also removes the directories that killed simulations have left in `base`.
    ///
    /// # Errors
    ///
    /// If the directory can't be created.
    pub fn new(cluster: Cluster, base: &Path) -> Result<Self, DaemonError> {
        Self::with_server(cluster, Server::new(base, limits())?)
    }

    /// Creates the daemons as [`new`](Self::new) does, but names their directory `quorate-{name}`.
    ///
    /// # Errors
    ///
    /// If the directory can't be created, or another process uses the name.
    pub fn named(cluster: Cluster, base: &Path, name: &str) -> Result<Self, DaemonError> {
        Self::with_server(cluster, Server::named(base, name, limits())?)
    }

    fn with_server(cluster: Cluster, mut server: Server) -> Result<Self, DaemonError> {
        // Make the server keep a copy of each reply and event, for the log and the coverage counts.
        server.record_sent();
        let owner = server.user_id();
        // Create the FIFO to which libncssdk reports, and poll it along with the clients' sockets.
        let path = server.runtime_dir().to_owned();
        let ncs_reports =
            NcsReports::create(&path).map_err(|error| DaemonError::Directory { path, error })?;
        server.watch_side_channel(ncs_reports.fd())?;
        let mut daemons = Self {
            ncs_reports,
            sdk_calls: SdkCalls::default(),
            slow_starts: SlowStarts::default(),
            // Derived from the cluster's seed, but a different sequence of numbers.
            rng: Rng::new(!cluster.seed().rotate_left(32)),
            cluster,
            libraries: ClientLibraries::new(server.runtime_dir()),
            server,
            nodes: BTreeMap::new(),
            connections: BTreeMap::new(),
            closed: Vec::new(),
            overflow: None,
            client_conns: BTreeMap::new(),
            flow_control: FlowControl::default(),
            retries: Retries::default(),
            query_limit: QueryRateLimit::default(),
            unmeasured_key: None,
            held_outputs: Vec::new(),
            activity: false,
            has_refused: false,
            has_become_ready: false,
            last_loss: None,
            injector: FaultInjector::default(),
            counters: CallCounts::default(),
            deliveries: None,
            processes: ClientProcesses::default(),
            owner,
            admits_others: false,
            config_file: None,
            start_date: SystemTime::now(),
        };
        daemons.prepare_new_nodes()?;
        Ok(daemons)
    }

    /// Prepares the nodes that were added to the cluster since the last call: creates each node's
    /// directory, and subscribes to the model's outputs for the node.
    fn prepare_new_nodes(&mut self) -> Result<(), DaemonError> {
        for node in self.cluster.take_new_nodes() {
            let path = self.run_dir(node);
            let made = DirBuilder::new().mode(0o700).create(&path);
            made.map_err(|error| DaemonError::Directory { path, error })?;
            if self.admits_others {
                self.make_traversable(node)?;
            }
            self.listen_for_sdk_calls(node)?;
            // Fails for unknown nodes only.
            let _ = self.cluster.subscribe(node);
        }
        Ok(())
    }

    /// Lets programs of other users connect to a node's sockets, but not list them.
    fn make_traversable(&self, node: NodeId) -> Result<(), DaemonError> {
        let path = self.run_dir(node);
        let traversable = std::fs::Permissions::from_mode(0o711);
        std::fs::set_permissions(&path, traversable)
            .map_err(|error| DaemonError::Directory { path, error })
    }

    /// Admits the users and groups that `uidgid` in corosync.conf or cmap names, as corosync does.
    /// Requires root, and that no node has started: a connection's files must belong to its user.
    ///
    /// # Errors
    ///
    /// If the process does not run as root.
    pub fn allow_other_users(&mut self) -> Result<(), DaemonError> {
        self.server.allow_other_users()?;
        self.admits_others = true;
        let mut nodes = self.cluster.known_nodes();
        nodes.try_for_each(|node| self.make_traversable(node))
    }

    /// Sets the corosync.conf that nodes read on a reload (`corosync-cfgtool -R`). Without such a
    /// file, a reload uses the configuration that the model holds.
    pub fn set_config_file(&mut self, file: &Path) {
        self.config_file = Some(file.to_path_buf());
    }

    /// Returns the directory of a node's sockets, which is `QUORATE_RUN_DIR` of the programs on
    /// that node.
    #[must_use]
    pub fn run_dir(&self, node: NodeId) -> PathBuf {
        run_dir(self.server.runtime_dir(), node)
    }

    /// Returns the model for reading. To change it, use [`Self::with_cluster`].
    #[must_use]
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Returns the virtual time since which a node's corosync has been accepting connections, or
    /// `None` if the node is down or has not yet synchronized.
    #[must_use]
    pub fn ready_since(&self, node: NodeId) -> Option<Duration> {
        self.nodes.get(&node)?.ready_since
    }

    /// Returns the name of the first counter in cmap's map `stats` that a program has asked for
    /// although the simulation always reports it as 0, such as a latency.
    #[must_use]
    pub fn unmeasured_key(&self) -> Option<&str> {
        self.unmeasured_key.as_deref()
    }

    #[must_use]
    pub fn server(&self) -> &Server {
        &self.server
    }

    /// Lets `act` change the model, and then sends clients the resulting replies and events.
    ///
    /// # Errors
    ///
    /// If a socket can't be created.
    pub fn with_cluster<R>(
        &mut self,
        act: impl FnOnce(&mut Cluster) -> R,
    ) -> Result<R, DaemonError> {
        self.reap_closed()?;
        let result = act(&mut self.cluster);
        self.dispatch_all()?;
        Ok(result)
    }
}

#[must_use]
pub fn run_dir(cluster: &Path, node: NodeId) -> PathBuf {
    cluster.join(format!("node{node}"))
}
