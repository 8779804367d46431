//! Clients of votequorum, and the cluster's outputs for clients and services.

use std::sync::Arc;
use std::time::Duration;

use quorate_engine::{ClientId, Input, NodeId, Notification, Reply, Request, RingId};
use quorate_proto::CsError;

use super::{Cluster, OperationError};
use crate::config::{Keys, Value};
use crate::log::LogEvent;
use crate::log::format;
use crate::services::votequorum::notification_text;

/// An output of a node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Output {
    /// The virtual time.
    pub at: Duration,
    /// The node.
    pub node: NodeId,
    /// The content.
    pub kind: OutputKind,
}

/// What a node sends to its clients and services. The first three concern clients, the others are
/// sent for [subscribed](Cluster::subscribe) nodes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OutputKind {
    /// The reply to a request.
    Reply {
        /// The client.
        client: ClientId,
        /// The reply.
        reply: Reply,
    },
    /// A notification of votequorum.
    Notify {
        /// The client.
        client: ClientId,
        /// The context of its `trackstart`.
        context: u64,
        /// The notification.
        notification: Notification,
    },
    /// An event of a service other than votequorum.
    Event {
        /// The client.
        client: ClientId,
        /// The encoded message.
        message: Vec<u8>,
    },
    /// A notification for clients of the quorum service.
    Quorum {
        /// The ring.
        ring: RingId,
        /// Its members.
        members: Vec<NodeId>,
        /// Those that come from the same ring as this node: corosync's transitional ring.
        stayed: Vec<u32>,
        /// Whether they are quorate.
        quorate: bool,
    },
    /// A configuration key or a key of `runtime.votequorum` was set or removed.
    Key {
        /// Its name.
        key: String,
        /// Its value; `None` if it was removed.
        value: Option<Value>,
    },
    /// The node has reloaded its configuration.
    Reloaded {
        /// The number that [`reload`](Cluster::reload) returned.
        number: u64,
        /// The node's keys, or `None` if it can't read the file.
        keys: Option<Arc<Keys>>,
        /// Whether it accepts the file.
        accepted: bool,
    },
    /// A timer of a service has expired; see [`start_timer`](Cluster::start_timer).
    TimerExpired(u64),
    /// The node's corosync has started.
    Started,
    /// The node's corosync has stopped or was killed.
    Stopped,
    /// The node's corosync was paused (`true`) or resumed.
    Paused(bool),
}

impl Cluster {
    /// Connects a client to votequorum on a node.
    ///
    /// # Errors
    ///
    /// If the node is unknown or down.
    pub fn connect(&mut self, node: NodeId) -> Result<ClientId, OperationError> {
        let index = self.running_index(node)?;
        let client = ClientId(self.number());
        self.nodes[index].clients.insert(client);
        self.clients.insert(client, index);
        Ok(client)
    }

    /// Closes the connection of a client of votequorum or cpg, if it is open.
    pub fn disconnect(&mut self, client: ClientId) {
        let Some(index) = self.clients.remove(&client) else {
            return;
        };
        if self.nodes[index].clients.remove(&client) {
            self.handle_when_resumed(index, Input::Disconnect { client });
            self.check_invariants();
        } else {
            self.with_cpg(index, |cpg, outbox| cpg.disconnect(client, outbox));
        }
    }

    /// Passes a request to votequorum. The reply is in the next [outputs](Self::take_outputs), or
    /// later if it depends on a multicast or the node is paused.
    ///
    /// # Errors
    ///
    /// If the connection is closed.
    pub fn request(&mut self, client: ClientId, request: Request) -> Result<(), OperationError> {
        let index = *self
            .clients
            .get(&client)
            .ok_or(OperationError::UnknownClient(client.0))?;
        self.invariants.request(&request);
        let registers = matches!(request, Request::QdeviceRegister { .. });
        let text = format::request(&request);
        let event = LogEvent::Request {
            client: client.0,
            request: text,
        };
        self.record(Some(index), event);
        if !(registers && self.replaces_qnetd(client, &request)) {
            self.handle_when_resumed(index, Input::Request { client, request });
        }
        self.check_invariants();
        Ok(())
    }

    /// Adds the node's state changes to the [outputs](Self::take_outputs): membership, quorum,
    /// keys, start and stop.
    ///
    /// # Errors
    ///
    /// If the node is unknown.
    pub fn subscribe(&mut self, node: NodeId) -> Result<(), OperationError> {
        let index = self.index(node).ok_or(OperationError::UnknownNode(node))?;
        self.nodes[index].subscribed = true;
        Ok(())
    }

    /// The number of votequorum's messages that wait for the token; 0 for an unknown node.
    #[must_use]
    pub fn backlog(&self, node: NodeId) -> usize {
        let index = self.index(node);
        index.map_or(0, |index| self.nodes[index].send_queue.backlog())
    }

    /// Removes and returns the outputs since the last call.
    pub fn take_outputs(&mut self) -> Vec<Output> {
        std::mem::take(&mut self.outputs)
    }

    /// Sends a request over a connection of its own, as `corosync-quorumtool` does, and returns
    /// votequorum's result.
    pub(super) fn request_once(
        &mut self,
        node: NodeId,
        request: Request,
    ) -> Result<CsError, OperationError> {
        self.active_index(node)?;
        let client = self.connect(node)?;
        self.request(client, request)?;
        let mut result = None;
        self.outputs.retain(|output| match &output.kind {
            OutputKind::Reply {
                client: to,
                reply: Reply::Status(status),
            } if *to == client => {
                result = Some(*status);
                false
            }
            _ => true,
        });
        self.disconnect(client);
        // votequorum replies to these requests at once, with a status.
        result.ok_or(OperationError::Down(node))
    }

    pub(super) fn on_reply(&mut self, index: usize, client: ClientId, reply: Reply) {
        let text = format::reply(&reply);
        let event = LogEvent::Reply {
            client: client.0,
            reply: text,
        };
        self.record(Some(index), event);
        if self.is_device(index, client) {
            self.on_device_reply(index, &reply);
        } else {
            self.client_output(index, client, OutputKind::Reply { client, reply });
        }
    }

    pub(super) fn on_notification(
        &mut self,
        index: usize,
        client: ClientId,
        context: u64,
        notification: Notification,
    ) {
        if self.is_device(index, client) {
            self.on_device_notification(index, &notification);
            return;
        }
        let text = notification_text(context, &notification);
        let event = LogEvent::Notification {
            client: client.0,
            notification: text,
        };
        self.record(Some(index), event);
        let kind = OutputKind::Notify {
            client,
            context,
            notification,
        };
        self.client_output(index, client, kind);
    }

    fn client_output(&mut self, index: usize, client: ClientId, kind: OutputKind) {
        if self.clients.contains_key(&client) {
            self.output(index, kind);
        }
    }

    pub(super) fn state_output(&mut self, index: usize, kind: OutputKind) {
        if self.nodes[index].subscribed {
            self.output(index, kind);
        }
    }

    fn output(&mut self, index: usize, kind: OutputKind) {
        self.outputs.push(Output {
            at: self.now,
            node: self.nodes[index].id,
            kind,
        });
    }
}
