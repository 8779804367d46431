//! Records how the processes of programs use their connections.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use quorate_scenario::client_event::NCSSDK;

use crate::{Connection, SimDaemons};

/// The number of a connection's last messages whose times are kept.
const RECENT_MESSAGES: usize = 4096;

/// How a process has used a service of its node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ClientProcess {
    /// Its id.
    pub id: u32,
    /// The name of the service.
    pub service: &'static str,
    /// When it last connected.
    pub connected: Duration,
    /// When the daemon last closed one of its connections.
    pub lost: Option<Duration>,
    /// When it last subscribed to events.
    pub subscribed: Option<Duration>,
    /// When the daemon last closed a connection on which it was subscribed.
    pub subscription_lost: Option<Duration>,
    /// The number of events that it was sent.
    pub events: usize,
    /// The number of those that it has not read.
    pub unread: usize,
    /// The number of those that it can still read, without recent messages of cpg.
    pub pending: usize,
}

/// A process that has connected for the first time.
#[derive(Clone, Debug)]
pub struct NewProcess {
    /// The process id.
    pub id: u32,
    /// The process and its ancestors, at the moment when it connected.
    pub lineage: Vec<u32>,
}

/// The use of every service by every process that has connected, once recording is on.
#[derive(Debug, Default)]
pub(crate) struct ClientProcesses {
    all: Option<Vec<ClientProcess>>,
    /// Returns a process and its ancestors.
    lineage_of: Option<fn(u32) -> Vec<u32>>,
    /// The lineages of the new processes whose handshake is being answered.
    admitted: BTreeMap<u32, Vec<u32>>,
    /// Those that connected for the first time since [`SimDaemons::take_new_processes`].
    new: Vec<NewProcess>,
    /// When messages of cpg were sent on each open connection, by its number.
    messages: BTreeMap<u64, VecDeque<Duration>>,
}

impl ClientProcesses {
    /// Must be called before the handshake is answered, because the process may exit afterwards.
    pub(crate) fn admit(&mut self, id: u32) {
        let (Some(all), Some(lineage_of)) = (&self.all, self.lineage_of) else {
            return;
        };
        if !all.iter().any(|process| process.id == id) {
            self.admitted.insert(id, lineage_of(id));
        }
    }

    pub(crate) fn connected(&mut self, connection: &Connection, now: Duration) {
        let id = connection.process;
        let Some(all) = &mut self.all else { return };
        if let Some(lineage) = self.admitted.remove(&id) {
            self.new.push(NewProcess { id, lineage });
        }
        let mut known = all.iter_mut();
        let service = connection.api_name();
        match known.find(|process| process.id == id && process.service == service) {
            Some(process) => process.connected = now,
            None => all.push(ClientProcess {
                id,
                service,
                connected: now,
                lost: None,
                subscribed: None,
                subscription_lost: None,
                events: 0,
                unread: 0,
                pending: 0,
            }),
        }
    }

    /// Its process closed a connection.
    pub(crate) fn closed(&mut self, connection: &Connection, unread: usize) {
        self.messages.remove(&connection.number);
        if let Some(process) = self.get(connection) {
            process.unread += connection.expected(unread);
        }
    }

    /// The daemon closed a connection.
    pub(crate) fn lost(&mut self, connection: &Connection, unread: usize, now: Duration) {
        self.messages.remove(&connection.number);
        if let Some(process) = self.get(connection) {
            process.unread += connection.expected(unread);
            process.lost = Some(now);
            if connection.is_subscribed {
                process.subscription_lost = Some(now);
            }
        }
    }

    pub(crate) fn subscribed(&mut self, connection: &Connection, now: Duration) {
        if let Some(process) = self.get(connection) {
            process.subscribed = Some(now);
        }
    }

    pub(crate) fn event_sent(&mut self, connection: &Connection) {
        if let Some(process) = self.get(connection) {
            process.events += connection.expected(1);
        }
    }

    pub(crate) fn message_sent(&mut self, connection: &Connection, now: Duration) {
        if self.all.is_some() {
            let times = self.messages.entry(connection.number).or_default();
            times.truncate(RECENT_MESSAGES - 1);
            times.push_front(now);
        }
    }

    fn get(&mut self, connection: &Connection) -> Option<&mut ClientProcess> {
        find(self.all.as_mut()?, connection)
    }
}

impl Connection {
    /// The name of the API through which the program uses the connection.
    fn api_name(&self) -> &'static str {
        if self.is_internal {
            NCSSDK
        } else {
            self.service.name()
        }
    }

    /// The number of these events that its client has to read.
    fn expected(&self, events: usize) -> usize {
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
    let (id, service) = (connection.process, connection.api_name());
    all.find(|process| process.id == id && process.service == service)
}

impl SimDaemons {
    /// Records the processes that connect from now on, for [`client_processes`](Self::client_processes).
    /// `lineage_of` returns a process and its ancestors.
    pub fn record_client_processes(&mut self, lineage_of: fn(u32) -> Vec<u32>) {
        self.processes.lineage_of = Some(lineage_of);
        self.processes.all.get_or_insert_default();
    }

    /// The recorded processes that have connected since the last call.
    pub fn take_new_processes(&mut self) -> Vec<NewProcess> {
        std::mem::take(&mut self.processes.new)
    }

    /// How the recorded processes have used each service, whether or not they still run. Messages after `since`
    /// are recent.
    pub fn client_processes(&mut self, since: Duration) -> Vec<ClientProcess> {
        let mut processes = self.processes.all.clone().unwrap_or_default();
        for (conn, connection) in &self.connections {
            if let Some(process) = find(&mut processes, connection) {
                let unread = connection.expected(self.server.unread_events(*conn));
                process.unread += unread;
                let times = self.processes.messages.get(&connection.number);
                let recent = times.map_or(0, |times| times.partition_point(|&at| at > since));
                process.pending += unread.saturating_sub(recent);
            }
        }
        processes
    }
}
