//! Follows each event from the daemon to the program's callback, for a scenario's expectations.
//!
//! A scenario can expect that a program's callback runs, but the daemon cannot see callbacks. It
//! only sees how many events are left in the client's ring buffer. That is enough, because
//! Quorate's C libraries take an event from the buffer only to run its callback, and say in their
//! handshake which callbacks are set. So an event that has left the buffer has run its callback, if
//! the program has set that callback.

use std::collections::{BTreeMap, VecDeque};

use quorate_engine::NodeId;
use quorate_ipc::Service;
use quorate_ipc::server::{ConnId, Sent};
use quorate_ipc::side_channels::CallbackSet;
use quorate_proto::{
    CS_TRACK_CHANGES, CS_TRACK_CHANGES_ONLY, CsError, HandleReply, cmap, cpg, quorum, votequorum,
};
use quorate_scenario::client_event::{
    ClientEvent, ClientTrace, Delivered, Handling, NCSSDK, Usage, events_of,
};
use quorate_scenario::fault::Function;
use zerocopy::{FromBytes as _, IntoBytes as _};

use crate::{Connection, SimDaemons};

/// Records the events that were sent to programs, and the step in which each event was read.
#[derive(Debug, Default)]
pub(crate) struct Deliveries {
    /// All events that were sent so far, and the services to which programs have connected. Every
    /// service is marked `Usage::Closed` here. `SimDaemons::client_trace` returns a copy with the
    /// state of the open connections filled in from `receivers`.
    trace: ClientTrace,
    receivers: BTreeMap<ConnId, Receiver>,
}

/// An open connection, with what is needed to tell which of its events have run a callback.
#[derive(Debug)]
struct Receiver {
    node: NodeId,
    service: &'static str,
    /// The callbacks for which the program has passed a function rather than NULL.
    callbacks: CallbackSet,
    /// What the client has asked for on this connection: no events, the current state once, or all
    /// events.
    usage: Usage,
    /// The events that the client is not yet known to have read, the oldest first.
    unread: VecDeque<UnreadEvent>,
}

#[derive(Debug)]
struct UnreadEvent {
    /// The index of this event in `ClientTrace::events`.
    position: usize,
    /// For an event of cmap, the number by which the client identifies the tracker that has caused
    /// the event.
    cookie: Option<u64>,
}

impl Deliveries {
    pub(crate) fn connected(
        &mut self,
        conn: ConnId,
        connection: &Connection,
        callbacks: CallbackSet,
    ) {
        let node = connection.node;
        let service = if connection.is_internal {
            NCSSDK
        } else {
            connection.service.name()
        };
        self.trace.services.insert((node, service), Usage::Closed);
        let receiver = Receiver {
            node,
            service,
            callbacks,
            usage: Usage::Connected,
            unread: VecDeque::new(),
        };
        self.receivers.insert(conn, receiver);
    }

    /// Records that a client has subscribed to events, asked once for the current state, or
    /// unsubscribed, if its `request` does one of these.
    pub(crate) fn requested(&mut self, conn: ConnId, service: Service, request: &[u8]) {
        let subscribes = Function::of_request(service, request).and_then(Function::subscribes);
        let Some((receiver, subscribes)) = self.receivers.get_mut(&conn).zip(subscribes) else {
            return;
        };
        receiver.usage = match track_flags(service, request) {
            // The client asks only for the current state, which does not end an earlier
            // subscription.
            Some(flags) if flags & (CS_TRACK_CHANGES | CS_TRACK_CHANGES_ONLY) == 0 => {
                receiver.usage.max(Usage::AskedOnce)
            }
            _ if subscribes => Usage::Subscribed,
            _ => Usage::Connected,
        };
    }

    /// If the reply confirms that a tracker is deleted, notes that the tracker's unread events will
    /// run no callback.
    pub(crate) fn cmap_replied(&mut self, conn: ConnId, reply: &[u8]) {
        let Some((receiver, cookie)) = self.receivers.get(&conn).zip(deleted_tracker(reply)) else {
            return;
        };
        for unread in &receiver.unread {
            if unread.cookie == Some(cookie) {
                self.trace.events[unread.position].handling = Handling::DeletedTracker;
            }
        }
    }

    /// Records an event that was sent to a client, and what the client's library will do when it
    /// reads the event.
    pub(crate) fn sent(&mut self, connection: &Connection, sent: &Sent, event: ClientEvent) {
        let Some(receiver) = self.receivers.get_mut(&sent.conn) else {
            return;
        };
        // A callback's index among its service's events is also its index in the set of the
        // handshake.
        let callback = events_of(Some(event.service))
            .iter()
            .position(|name| *name == event.name);
        let handling = match callback.and_then(|index| receiver.callbacks.contains(index)) {
            None => Handling::Unknown,
            Some(false) => Handling::NullCallback,
            Some(true) if connection.service == Service::Cpg && is_early_fragment(&sent.bytes) => {
                Handling::Fragment
            }
            Some(true) => Handling::Callback,
        };
        let change = match connection.service {
            Service::Cmap => cmap::Event::decode(&sent.bytes).ok().flatten(),
            _ => None,
        };
        receiver.unread.push_back(UnreadEvent {
            position: self.trace.events.len(),
            cookie: change.map(|change| change.cookie),
        });
        self.trace.events.push(Delivered {
            node: receiver.node,
            event,
            read_in: None,
            handling,
        });
    }

    /// Records that libncssdk has begun to run a program's callback for an epoch (a new membership)
    /// in `step`. The library reports that itself, because epochs are not events of a daemon.
    pub(crate) fn called_back(&mut self, node: NodeId, event: ClientEvent, step: usize) {
        self.trace.events.push(Delivered {
            node,
            event,
            read_in: Some(step),
            handling: Handling::Callback,
        });
    }

    /// Stops following a connection that has ended in `step`. The client has read all events but
    /// the last `unread`.
    pub(crate) fn closed(&mut self, conn: ConnId, unread: usize, step: usize) {
        if let Some(mut receiver) = self.receivers.remove(&conn) {
            receiver.mark_read(&mut self.trace, unread, step);
        }
    }
}

impl Receiver {
    /// Marks all events but the last `unread` as read in `step`.
    fn mark_read(&mut self, trace: &mut ClientTrace, unread: usize, step: usize) {
        let count = self.unread.len().saturating_sub(unread);
        for read in self.unread.drain(..count) {
            trace.events[read.position].read_in = Some(step);
        }
    }
}

/// Returns the `CS_TRACK_*` flags if the request is a `trackstart` of votequorum or quorum.
fn track_flags(service: Service, request: &[u8]) -> Option<u32> {
    match service {
        Service::VoteQuorum => match votequorum::Request::decode(request) {
            Ok(votequorum::Request::TrackStart { flags, .. }) => Some(flags),
            _ => None,
        },
        Service::Quorum => match quorum::Request::decode(request) {
            Ok(quorum::Request::TrackStart { flags }) => Some(flags),
            _ => None,
        },
        Service::Cmap | Service::Cfg | Service::Cpg => None,
    }
}

/// Returns the cookie of the deleted tracker, if `reply` answers a successful `cmap_track_delete`.
fn deleted_tracker(reply: &[u8]) -> Option<u64> {
    let cookie = HandleReply::read_from_bytes(reply).ok()?.handle;
    let success = HandleReply::new(cmap::reply_id::TRACK_DELETE, CsError::CS_OK, cookie);
    (success.as_bytes() == reply).then_some(cookie)
}

fn is_early_fragment(event: &[u8]) -> bool {
    matches!(
        cpg::Event::decode(event),
        Ok(Some(cpg::Event::PartialDeliver { kind, .. })) if kind != cpg::fragment_kind::LAST
    )
}

impl SimDaemons {
    /// Starts to record the events of clients that connect from now on, for [`Self::client_trace`].
    pub fn trace_clients(&mut self) {
        self.deliveries.get_or_insert_default();
    }

    /// Marks the events that clients have read by now as read in the current step. Call this before
    /// the next step begins.
    pub fn note_read_events(&mut self) {
        let Some(Deliveries { trace, receivers }) = &mut self.deliveries else {
            return;
        };
        for (conn, receiver) in receivers {
            // Skip a connection that has ended. The server will report its disconnect later, with
            // the number of its unread events.
            if !receiver.unread.is_empty() && self.server.client_info(*conn).is_some() {
                let unread = self.server.unread_events(*conn);
                receiver.mark_read(trace, unread, self.cluster.steps_begun);
            }
        }
    }

    /// Returns the record of all events that were sent to programs since `trace_clients`.
    pub fn client_trace(&mut self) -> ClientTrace {
        self.handle_ncs_reports();
        self.note_read_events();
        let Some(deliveries) = &self.deliveries else {
            return ClientTrace::default();
        };
        let mut trace = deliveries.trace.clone();
        for receiver in deliveries.receivers.values() {
            let service = trace.services.entry((receiver.node, receiver.service));
            service.and_modify(|usage| *usage = receiver.usage.max(*usage));
        }
        trace
    }
}
