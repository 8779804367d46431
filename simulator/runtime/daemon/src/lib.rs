//! Simulated corosync daemons: every node of a [`Cluster`] has the sockets of corosync's services,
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
//! The cluster's log grows with every request. A long-running process empties it now and then with
//! `daemons.with_cluster(Cluster::take_log)`.
//!
//! # Differences from a real corosync
//!
//! The services votequorum, quorum, cmap, cfg and cpg behave as those of corosync 3.1.7, with
//! votequorum 8.1 unless `Compat` says otherwise.
//!
//! **Connecting.** The sockets of a node that is down do not exist. Until its first synchronization
//! a node answers `CS_ERR_TRY_AGAIN`. A paused node is a stopped process: its connections stay
//! open, and requests wait until it resumes.
//!
//! **Access.** The sockets are in a directory that only the user who runs the simulation and root
//! can enter. Root can admit other users: [`SimDaemons::allow_other_users`].
//!
//! **cmap** has the keys of corosync.conf and those that corosync sets itself, except `resources.*`.
//! Its map `stats` has all keys; `docs/model.md` says which count.
//! `runtime.services.*.rx` and `tx` are always 0.
//!
//! **cfg.** Links go up and down with the simulated network at once; corosync first waits for
//! missing replies. Their MTU is that of Ethernet without encryption. `cfg.shutdown_timeout` counts
//! virtual time. There are no log files to reopen.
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

use quorate_engine::{ClientId, NodeId};
use quorate_ipc::server::{ConnId, Server};
use quorate_ipc::{Error, Service};
use quorate_random::Rng;
use thiserror::Error;

pub use client_library::ClientLibraries;
use client_process::ClientProcesses;
pub use client_process::{ClientProcess, NewProcess};
use coverage::Counters;
use event_delivery::Deliveries;
use fault_injection::HeldMessages;
use flow_control::FlowControl;
pub use lockstep::HeldOutput;
pub use ncssdk_reports::NcsProcess;
use ncssdk_reports::NcsReports;
use node_services::NodeServices;
pub use queue_overflow::Overflow;
use queue_overflow::limits;
use query_rate_limit::Polling;
use quorate_cluster::Cluster;
use retries::Retries;
use sdk_calls::SdkCalls;
pub use slow_starts::SlowStarts;

/// The operating system refused a directory, a socket or memory. Clients can't cause this.
#[derive(Debug, Error)]
pub enum DaemonError {
    /// A directory for sockets could not be created or read.
    #[error("{}: {error}", path.display())]
    Directory {
        /// The directory.
        path: PathBuf,
        /// The cause.
        error: io::Error,
    },
    /// A socket or its shared memory failed.
    #[error(transparent)]
    Server(#[from] Error),
}

/// A client's connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Client {
    /// The node.
    pub node: NodeId,
    /// The service.
    pub service: Service,
    /// The client's process id; 0 if it is in another namespace.
    pub pid: u32,
}

/// What the daemon knows of a connection.
#[derive(Clone, Copy, Debug)]
struct Connection {
    node: NodeId,
    service: Service,
    /// Its number in the log.
    number: u64,
    /// Its client in the cluster, for votequorum and cpg.
    client: Option<ClientId>,
    /// The client's process id.
    process: u32,
    /// The client belongs to a check or a property, and not to a program.
    is_check: bool,
    /// Whether libncssdk has opened the connection for itself.
    is_internal: bool,
    /// Whether libncssdk only tests the ring on this connection. Faults and `on_call` steps ignore
    /// its calls, so that they reach the calls that a scenario's author knows of.
    is_probe: bool,
    /// The client receives events.
    is_subscribed: bool,
    /// The client has reason to read its events. Corosync sends cpg's rings also to one that has never joined a group.
    expects_events: bool,
    /// The virtual time before which its queries are not answered.
    answers_from: Duration,
    /// The number of its requests, and of events that it was sent.
    requests: u64,
    events: u64,
}

/// The corosync daemons of a simulated cluster.
#[derive(Debug)]
pub struct SimDaemons {
    cluster: Cluster,
    server: Server,
    nodes: BTreeMap<NodeId, NodeServices>,
    connections: BTreeMap<ConnId, Connection>,
    /// Closed connections that have not been reaped, with the number of unread events.
    closed: Vec<(ConnId, usize)>,
    overflow: Option<Overflow>,
    client_conns: BTreeMap<ClientId, ConnId>,
    flow_control: FlowControl,
    retries: Retries,
    polling: Polling,
    /// The nodes that refuse the first connection after their start.
    pub slow_starts: SlowStarts,
    /// Decides the races with clients. It is separate, so that they leave the cluster's draws alone.
    rng: Rng,
    /// The first counter of the map `stats` that a program has asked for and that is not simulated.
    unmeasured_key: Option<String>,
    /// What was held in lockstep, until the caller takes it.
    outputs: Vec<HeldOutput>,
    activity: bool,
    /// Whether the last poll has refused a connection, which the log then has.
    has_refused: bool,
    has_become_ready: bool,
    /// Describes the multicasts that the latest hang-up has lost.
    pub last_loss: Option<String>,
    held: HeldMessages,
    counters: Counters,
    /// Present if a scenario expects events.
    deliveries: Option<Deliveries>,
    ncs_reports: NcsReports,
    sdk_calls: SdkCalls,
    processes: ClientProcesses,
    libraries: ClientLibraries,
    /// User id of the simulation.
    owner: u32,
    /// Whether other users can enter the nodes' directories.
    admits_others: bool,
    config_file: Option<PathBuf>,
    /// The wall clock at virtual time 0.
    start_date: SystemTime,
}

impl SimDaemons {
    /// Creates a directory for sockets and shared memory in `base`, usually `/dev/shm`. All nodes
    /// of the cluster must be down. The directory is removed on drop; those of killed processes are
    /// removed here.
    ///
    /// # Errors
    ///
    /// If the directory can't be created.
    pub fn new(cluster: Cluster, base: &Path) -> Result<Self, DaemonError> {
        Self::with_server(cluster, Server::new(base, limits())?)
    }

    /// As [`new`](Self::new), with the directory `quorate-{name}`.
    ///
    /// # Errors
    ///
    /// As [`new`](Self::new), and if another process uses the name.
    pub fn named(cluster: Cluster, base: &Path, name: &str) -> Result<Self, DaemonError> {
        Self::with_server(cluster, Server::named(base, name, limits())?)
    }

    fn with_server(cluster: Cluster, mut server: Server) -> Result<Self, DaemonError> {
        server.record_sent();
        let owner = server.user_id();
        let path = server.runtime_dir().to_owned();
        let ncs_reports =
            NcsReports::create(&path).map_err(|error| DaemonError::Directory { path, error })?;
        server.watch_side_channel(ncs_reports.fd())?;
        let mut daemons = Self {
            ncs_reports,
            sdk_calls: SdkCalls::default(),
            slow_starts: SlowStarts::default(),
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
            polling: Polling::default(),
            unmeasured_key: None,
            outputs: Vec::new(),
            activity: false,
            has_refused: false,
            has_become_ready: false,
            last_loss: None,
            held: HeldMessages::default(),
            counters: Counters::default(),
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

    /// Creates the directories of nodes that the cluster has got since the last call.
    fn prepare_new_nodes(&mut self) -> Result<(), DaemonError> {
        for node in self.cluster.take_new_nodes() {
            let path = self.run_dir(node);
            let made = DirBuilder::new().mode(0o700).create(&path);
            made.map_err(|error| DaemonError::Directory { path, error })?;
            if self.admits_others {
                self.make_passable(node)?;
            }
            self.listen_for_sdk_calls(node)?;
            // Fails for unknown nodes only.
            let _ = self.cluster.subscribe(node);
        }
        Ok(())
    }

    fn make_passable(&self, node: NodeId) -> Result<(), DaemonError> {
        let path = self.run_dir(node);
        let passable = std::fs::Permissions::from_mode(0o711);
        std::fs::set_permissions(&path, passable)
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
        nodes.try_for_each(|node| self.make_passable(node))
    }

    /// Sets the corosync.conf that nodes read on a reload (`corosync-cfgtool -R`). Without it they
    /// keep their configuration.
    pub fn set_config_file(&mut self, file: &Path) {
        self.config_file = Some(file.to_path_buf());
    }

    /// The directory of a node's sockets: `QUORATE_RUN_DIR` of the programs on that node.
    #[must_use]
    pub fn run_dir(&self, node: NodeId) -> PathBuf {
        run_dir(self.server.runtime_dir(), node)
    }

    /// The cluster.
    #[must_use]
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Since when a node's corosync has been accepting connections, if it does.
    #[must_use]
    pub fn ready_since(&self, node: NodeId) -> Option<Duration> {
        self.nodes.get(&node)?.ready_since
    }

    /// A counter of the map `stats` that a program has asked for, and that is always 0 here.
    #[must_use]
    pub fn unmeasured_key(&self) -> Option<&str> {
        self.unmeasured_key.as_deref()
    }

    /// The IPC server.
    #[must_use]
    pub fn server(&self) -> &Server {
        &self.server
    }

    /// Calls a function with the cluster, and sends clients the resulting replies and events.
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

/// The directory of a node's sockets in that of its cluster.
#[must_use]
pub fn run_dir(cluster: &Path, node: NodeId) -> PathBuf {
    cluster.join(format!("node{node}"))
}
