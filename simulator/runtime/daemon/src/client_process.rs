//! Records how each process uses its connections to the daemons.
//!
//! From these records, a run detects programs that never connect, that do not reconnect or
//! subscribe again after corosync has restarted, or that do not read their events.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use quorate_scenario::client_event::NCSSDK;

use crate::{Connection, SimDaemons};

/// How many send times of cpg messages are remembered for each connection. They keep messages that
/// have only just arrived from counting as pending.
const RECENT_MESSAGES: usize = 4096;

/// How one process has used one service of its node, over all its connections to that service. All
/// times are virtual.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ClientProcess {
    pub id: u32,
    /// The name of the service. The connections that libncssdk opens for itself count as one
    /// service, named after that library.
    pub service: &'static str,
    /// When the process last connected.
    pub connected: Duration,
    /// When the node's corosync last stopped while the process was connected.
    pub lost: Option<Duration>,
    /// Whether the process has lost corosync, and has not tried a running one since.
    pub is_abandoned: bool,
    /// When the process last subscribed to events.
    pub subscribed: Option<Duration>,
    /// When the node's corosync last stopped while the process was subscribed.
    pub subscription_lost: Option<Duration>,
    /// The number of events that the service has sent to the process. This leaves out those that it
    /// had no reason to read: cpg's events before it joined a group, and the events for libncssdk
    /// itself.
    pub events: usize,
    /// How many of the `events` the process has not read, on open and on closed connections.
    pub unread: usize,
    /// How many unread events wait on the process's open connections. Recent messages of cpg are
    /// left out, because the process may not have had time to read them.
    pub pending: usize,
}

/// A process that has connected to a daemon for the first time.
#[derive(Clone, Debug)]
pub struct NewProcess {
    pub id: u32,
    /// The ids of the process and its ancestors, at the moment when the process connected.
    pub lineage: Vec<u32>,
}

#[derive(Debug, Default)]
pub(crate) struct ClientProcesses {
    /// One record for each pair of process and service. `None` until
    /// [`SimDaemons::record_client_processes`] turns recording on.
    all: Option<Vec<ClientProcess>>,
    lineage_of: Option<fn(u32) -> Vec<u32>>,
    /// The lineage of each process that is connecting for the first time, by process id.
    admitted: BTreeMap<u32, Vec<u32>>,
    /// The command name of each process, which may be gone when a message needs the name.
    names: BTreeMap<u32, String>,
    /// The processes that have connected for the first time since the last
    /// [`SimDaemons::take_new_processes`].
    new: Vec<NewProcess>,
    /// The virtual times at which cpg's messages were sent on each open connection, the latest
    /// first. The key is the connection's number.
    message_times: BTreeMap<u64, VecDeque<Duration>>,
}

impl ClientProcesses {
    /// Looks up the ancestors of a process that connects for the first time. Must be called before
    /// the handshake is answered, because the process may exit afterwards.
    pub(crate) fn admit(&mut self, id: u32) {
        let (Some(all), Some(lineage_of)) = (&self.all, self.lineage_of) else {
            return;
        };
        if !all.iter().any(|process| process.id == id) {
            self.admitted.insert(id, lineage_of(id));
            if let Ok(name) = std::fs::read_to_string(format!("/proc/{id}/comm")) {
                self.names.insert(id, name.trim_end().to_owned());
            }
        }
    }

    /// Records that a process has reached a running corosync, which may have refused it.
    pub(crate) fn tried(&mut self, id: u32) {
        let own = self
            .all
            .iter_mut()
            .flatten()
            .filter(|process| process.id == id);
        own.for_each(|process| process.is_abandoned = false);
    }

    pub(crate) fn name(&self, id: u32) -> &str {
        self.names.get(&id).map_or("a program", String::as_str)
    }

    pub(crate) fn connected(&mut self, connection: &Connection, now: Duration) {
        let id = connection.process;
        let Some(all) = &mut self.all else { return };
        if let Some(lineage) = self.admitted.remove(&id) {
            self.new.push(NewProcess { id, lineage });
        }
        match find(all, connection) {
            Some(process) => process.connected = now,
            None => all.push(ClientProcess {
                id,
                service: connection.api_name(),
                connected: now,
                lost: None,
                is_abandoned: false,
                subscribed: None,
                subscription_lost: None,
                events: 0,
                unread: 0,
                pending: 0,
            }),
        }
    }

    pub(crate) fn closed(&mut self, connection: &Connection, unread: usize) {
        self.message_times.remove(&connection.number);
        if let Some(process) = self.record_of(connection) {
            process.unread += connection.events_to_read(unread);
        }
    }

    /// Records that a connection has ended because the node's corosync has stopped.
    pub(crate) fn lost(&mut self, connection: &Connection, unread: usize, now: Duration) {
        self.closed(connection, unread);
        if let Some(process) = self.record_of(connection) {
            (process.lost, process.is_abandoned) = (Some(now), true);
            if connection.is_subscribed {
                process.subscription_lost = Some(now);
            }
        }
    }

    pub(crate) fn subscribed(&mut self, connection: &Connection, now: Duration) {
        if let Some(process) = self.record_of(connection) {
            process.subscribed = Some(now);
        }
    }

    pub(crate) fn event_sent(&mut self, connection: &Connection) {
        if let Some(process) = self.record_of(connection) {
            process.events += connection.events_to_read(1);
        }
    }

    pub(crate) fn message_sent(&mut self, connection: &Connection, now: Duration) {
        if self.all.is_some() {
            let times = self.message_times.entry(connection.number).or_default();
            times.truncate(RECENT_MESSAGES - 1);
            times.push_front(now);
        }
    }

    fn record_of(&mut self, connection: &Connection) -> Option<&mut ClientProcess> {
        find(self.all.as_mut()?, connection)
    }
}

impl Connection {
    /// Returns the name of the service, such as cpg, or of libncssdk if that library has opened the
    /// connection for itself.
    fn api_name(&self) -> &'static str {
        if self.is_internal {
            NCSSDK
        } else {
            self.service.name()
        }
    }

    /// Returns `events` if the program is expected to read the events on this connection, and
    /// otherwise 0.
    fn events_to_read(&self, events: usize) -> usize {
        if self.expects_events && !self.is_internal {
            events
        } else {
            0
        }
    }
}

fn find<'a>(
    all: &'a mut [ClientProcess],
    connection: &Connection,
) -> Option<&'a mut ClientProcess> {
    let mut all = all.iter_mut();
    all.find(|process| process.id == connection.process && process.service == connection.api_name())
}

impl SimDaemons {
    /// Starts to record the processes that connect, for
    /// [`client_processes`](Self::client_processes). `lineage_of` must return the ids of a process
    /// and its ancestors.
    pub fn record_client_processes(&mut self, lineage_of: fn(u32) -> Vec<u32>) {
        self.processes.lineage_of = Some(lineage_of);
        self.processes.all.get_or_insert_default();
    }

    /// Returns the processes that have connected for the first time since the last call. Requires
    /// [`Self::record_client_processes`].
    pub fn take_new_processes(&mut self) -> Vec<NewProcess> {
        std::mem::take(&mut self.processes.new)
    }

    /// Returns how each recorded process has used each service, whether or not the process still
    /// runs. Messages of cpg that were sent after `since` do not count as
    /// [pending](ClientProcess::pending).
    pub fn client_processes(&mut self, since: Duration) -> Vec<ClientProcess> {
        let mut processes = self.processes.all.clone().unwrap_or_default();
        for (conn, connection) in &self.connections {
            if let Some(process) = find(&mut processes, connection) {
                let unread = connection.events_to_read(self.server.unread_events(*conn));
                process.unread += unread;
                let times = self.processes.message_times.get(&connection.number);
                let recent = times.map_or(0, |times| times.partition_point(|&at| at > since));
                process.pending += unread.saturating_sub(recent);
            }
        }
        processes
    }
}
