//! Serves a simulated cluster to programs and to the clients of its control socket.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::time::{Duration, Instant};

use quorate_engine::NodeId;
use quorate_sim::Record;
use quorate_sim::daemon::{DaemonError, SimDaemons};
use quorate_sim::scenario::{Scenario, new_cluster};

use crate::cluster_name::{ClusterName, base};
use crate::control_socket::{ConnectionId, ControlSocket};
use crate::driver::{Daemons, Driver, DriverError, EventLog, IDLE_POLL, Pace};
use crate::message::{ErrorKind, Event, Reply};
use crate::test_waits::{ProgramWait, RealTimeWait};

/// The number of recent events that are kept.
const MAX_EVENTS: usize = 256;

/// A request whose reply is sent later.
#[derive(Clone, Debug)]
pub(crate) enum PendingWait {
    /// When virtual time has reached this.
    Time {
        until: Duration,
        /// The processes that wait, which are ignored.
        clients: Vec<u32>,
    },
    /// When the cluster and all programs are idle.
    Idle(IdleWait),
    /// When a time is reached or a program has exited, and programs are blocked.
    Programs(ProgramWait),
    /// Never.
    RealTime(RealTimeWait),
}

#[derive(Clone, Debug)]
pub(crate) struct IdleWait {
    /// Programs must have this many connections to a node first.
    pub(crate) connections: Option<(NodeId, usize)>,
    /// The requesting process and its ancestors, which are ignored.
    pub(crate) clients: Vec<u32>,
    pub(crate) since: Instant,
    pub(crate) limit: Duration,
}

/// A simulated cluster with a control socket.
#[derive(Debug)]
pub struct ClusterServer<'a> {
    /// The simulation. Dropped before the control connections, whose end means that no file is left.
    pub driver: Driver<'a>,
    pub(crate) socket: ControlSocket,
    /// `None` in a run.
    pub(crate) name: Option<ClusterName>,
    pub(crate) recent: Rc<RefCell<RecentEvents>>,
    pub(crate) waits: BTreeMap<ConnectionId, PendingWait>,
    pub(crate) stopping: bool,
}

impl<'a> ClusterServer<'a> {
    /// The daemons of a new cluster, all down, in the directory of this name.
    ///
    /// # Errors
    ///
    /// If the name is in use, or the system refuses the directory.
    pub fn daemons(name: &ClusterName, scenario: &Scenario) -> Result<SimDaemons, DaemonError> {
        SimDaemons::named(new_cluster(scenario), &base(), &name.server_name())
    }

    /// Starts the nodes as the scenario says, then opens the control socket in the daemons' directory. A
    /// cluster without a name is that of a run, which clients cannot stop.
    ///
    /// # Errors
    ///
    /// As [`Driver::start`], or if the control socket cannot be created.
    pub fn start(
        daemons: impl Into<Daemons>,
        name: Option<ClusterName>,
        scenario: &'a Scenario,
        pace: Pace,
        mut log: EventLog<'a>,
    ) -> Result<Self, DriverError> {
        let recent = Rc::new(RefCell::new(RecentEvents::default()));
        let keep = Rc::clone(&recent);
        let log = Box::new(move |records: &[Record]| {
            keep.borrow_mut().add(records);
            log(records)
        });
        let driver = Driver::start(daemons, scenario, pace, log)?;
        let socket = ControlSocket::open(driver.daemons().server().runtime_dir())?;
        driver.watch_fd(socket.fd())?;
        Ok(Self {
            driver,
            socket,
            name,
            recent,
            waits: BTreeMap::new(),
            stopping: false,
        })
    }

    /// Whether a client has requested the end of the cluster.
    #[must_use]
    pub fn is_stopping(&self) -> bool {
        self.stopping
    }

    /// Serves programs and control clients without blocking, as [`Driver::turn`].
    ///
    /// # Errors
    ///
    /// If the simulation cannot continue.
    pub fn turn(&mut self, programs: &[u32]) -> Result<Option<Duration>, DriverError> {
        let mut timeout = self.driver.turn(programs)?;
        for (client, process, request) in self.socket.requests(self.driver.is_watched_readable) {
            if let Some(reply) = self.handle(client, process, request)? {
                self.socket.reply(client, &reply);
            }
            timeout = Some(Duration::ZERO);
        }
        let waits = self.poll_waits()?;
        // Time must not skip past the end of a wait.
        let ends = self.waits.values().filter_map(|wait| match wait {
            PendingWait::Time { until, .. } => Some(*until),
            PendingWait::Idle(_) | PendingWait::Programs(_) | PendingWait::RealTime(_) => None,
        });
        self.driver.limit = ends.min();
        let awaits_idle = |wait: &PendingWait| matches!(wait, PendingWait::Idle(wait) if wait.connections.is_none());
        self.driver.stops_when_idle = self.waits.values().any(awaits_idle);
        let timeouts = [timeout, waits, self.socket.next_timeout()];
        Ok(timeouts.into_iter().flatten().min())
    }

    /// Advances time for pending waits, replies to finished ones, and returns when to poll again.
    fn poll_waits(&mut self) -> Result<Option<Duration>, DriverError> {
        let mut timeout: Option<Duration> = None;
        for (client, mut wait) in std::mem::take(&mut self.waits) {
            if !self.socket.has(client) {
                continue;
            }
            let next = match &mut wait {
                PendingWait::Time { until, clients } => {
                    let next = self.driver.advance_to(*until, clients)?;
                    if self.driver.cluster().now() >= *until {
                        self.socket.reply(client, &self.done(true));
                        continue;
                    }
                    next
                }
                PendingWait::Idle(wait) => {
                    if let Some(reply) = self.poll_idle(wait)? {
                        self.socket.reply(client, &reply);
                        continue;
                    }
                    IDLE_POLL
                }
                PendingWait::Programs(wait) => {
                    let Some(next) = wait.poll(&mut self.driver)? else {
                        let reply = self.done(wait.has_exited(&self.driver));
                        self.socket.reply(client, &reply);
                        continue;
                    };
                    next
                }
                PendingWait::RealTime(wait) => wait.poll(&mut self.driver)?,
            };
            timeout = Some(timeout.map_or(next, |timeout| timeout.min(next)));
            self.waits.insert(client, wait);
        }
        Ok(timeout)
    }

    fn poll_idle(&mut self, wait: &mut IdleWait) -> Result<Option<Reply>, DriverError> {
        let (clients, limit) = (&wait.clients, wait.limit);
        self.driver.advance_until_idle(clients)?;
        let expired = wait.since.elapsed() >= limit;
        if let Some((node, expected)) = wait.connections {
            let programs = self.driver.connections().into_iter();
            let open = programs
                .filter(|program| program.node == node.0 && !clients.contains(&program.process))
                .count();
            if open < expected {
                let text = format!(
                    "after {limit:?} programs have {open} of {expected} connections to node {node}"
                );
                return Ok(expired.then(|| Reply::refused(ErrorKind::Timeout, text)));
            }
            // The programs may disconnect before they are idle.
            wait.connections = None;
        }
        if self.driver.is_idle(&[], clients) {
            return Ok(Some(self.done(true)));
        }
        if !expired {
            return Ok(None);
        }
        let text = if self.driver.nodes().is_idle() {
            let processes = self.driver.connected_processes(clients);
            format!("after {limit:?} not all programs are idle: processes {processes:?}")
        } else {
            format!("after {limit:?} the cluster is not idle")
        };
        Ok(Some(Reply::refused(ErrorKind::Timeout, text)))
    }

    pub(crate) fn done(&self, happened: bool) -> Reply {
        Reply::Done {
            time_us: micros(self.driver.cluster().now()),
            happened,
        }
    }
}

/// The most recent events of the cluster.
#[derive(Debug, Default)]
pub(crate) struct RecentEvents {
    events: VecDeque<Event>,
    number: u64,
}

impl RecentEvents {
    fn add(&mut self, records: &[Record]) {
        for record in records.iter().filter(|record| !record.event.is_detail()) {
            self.number += 1;
            self.events.push_back(Event {
                number: self.number,
                time_us: micros(record.at),
                node: record.node.map(|node| node.0),
                text: record.event.to_string(),
            });
        }
        let surplus = self.events.len().saturating_sub(MAX_EVENTS);
        self.events.drain(..surplus);
    }

    pub(crate) fn after(&self, number: u64) -> Vec<Event> {
        let later = |event: &&Event| event.number > number;
        self.events.iter().filter(later).cloned().collect()
    }
}

pub(crate) fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}
