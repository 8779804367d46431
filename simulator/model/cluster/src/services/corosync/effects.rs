//! Calls a node's cpg and votequorum, and carries out what they ask for.
//!
//! Both services are state machines without access to the network, clocks or sockets. They
//! return their *effects*: messages to multicast, replies and events for clients, timers and log
//! lines. This module passes each effect on to the outbox, the event queue or the log.

use std::time::Duration;

use quorate_conf::Value;
use quorate_engine::{ClientId, Effect, Input, NodeId, Request};
use quorate_ipc::Service;
use quorate_scenario::client_event::ClientEvent;
use quorate_scenario::log::LogEvent;

use super::Corosync;
use crate::event_queue::Event;
use crate::log_text;
use crate::services::cpg::{CpgOutbox, CpgService};
use crate::services::message::TotemMessage;
use crate::services::notifications;
use crate::services::output::{Output, OutputKind};
use crate::services::process::timer_slot;

impl Corosync<'_> {
    /// Calls `call` with the node's cpg service, and then sends the events and messages that the
    /// service has produced. Returns `None` if the node is down.
    pub(crate) fn with_cpg<R>(
        &mut self,
        call: impl FnOnce(&mut CpgService, &mut CpgOutbox) -> R,
    ) -> Option<R> {
        let mut outbox = CpgOutbox::default();
        let result = call(self.state.process.cpg.as_mut()?, &mut outbox);
        self.outbox.oversized_groups.extend(outbox.oversized_groups);
        for (client, message) in outbox.events {
            if let Some((from, number)) = outbox.delivers {
                self.record(LogEvent::CpgDelivered {
                    client: client.0,
                    from,
                    number,
                });
            }
            if let Some(event) = ClientEvent::decode(Service::Cpg, &message) {
                self.record_notification(client, event.log_text());
            }
            self.publish(OutputKind::Event { client, message });
        }
        for (group, until) in outbox.dead_members {
            let group = group.escape_ascii().to_string();
            self.record(LogEvent::DeadMember { group, until });
        }
        for message in outbox.messages {
            // To reproduce corosync's dead members, the leave of a closed connection must not wait
            // for the end of a synchronization.
            if self.compat.dead_members && message.is_of_closed_connection() {
                self.multicast(TotemMessage::CpgOvertakingLeave(message));
                continue;
            }
            self.state.cpg_sent += 1;
            if message.is_data() {
                self.record(LogEvent::CpgSent {
                    number: self.state.cpg_sent,
                });
            }
            self.multicast(TotemMessage::Cpg(message, self.state.cpg_sent));
        }
        Some(result)
    }

    /// Passes an input to votequorum, and applies the effects. Does nothing if the node is down.
    pub(crate) fn handle(&mut self, input: Input) {
        let process = &mut self.state.process;
        let Some(engine) = &mut process.engine else {
            return;
        };
        // Remember who polls as the quorum device. While that client is connected, the device's
        // timer is expected to be restarted, and does not keep the cluster from being idle.
        if let Input::Request {
            client,
            request: Request::QdevicePoll { .. },
        } = input
        {
            process.polling_client = Some(client);
        }
        for effect in engine.handle(input) {
            self.apply(effect);
        }
    }

    pub(crate) fn handle_when_resumed(&mut self, input: Input) {
        match &mut self.state.process.paused {
            Some(deferred) => deferred.inputs.push(input),
            None => self.handle(input),
        }
    }

    /// Carries out one effect of votequorum.
    pub(super) fn apply(&mut self, effect: Effect) {
        match effect {
            Effect::Multicast(message) => {
                let text = log_text::message(&message);
                self.record(LogEvent::Multicast { message: text });
                self.multicast(TotemMessage::VoteQuorum(message));
            }
            Effect::Notify {
                client,
                context,
                notification,
            } => {
                // Log the notifications for programs, but not those for the simulated quorum
                // device.
                if self.state.process.device_client != Some(client) {
                    let text = notifications::notification_text(context, &notification);
                    self.record_notification(client, text);
                }
                let output = OutputKind::Notify {
                    client,
                    context,
                    notification,
                };
                self.send_to(client, output);
            }
            Effect::Reply { client, reply } => {
                self.record(LogEvent::Reply {
                    client: client.0,
                    reply: log_text::reply(&reply),
                });
                self.send_to(client, OutputKind::Reply { client, reply });
            }
            Effect::QuorumChanged {
                ring,
                members,
                quorate,
            } => {
                self.record_quorum(members.len(), quorate);
                // Make the cluster check its invariants, such as that only one partition is
                // quorate.
                self.outbox.has_quorum_changed = true;
                self.publish(OutputKind::Quorum {
                    ring,
                    members,
                    quorate,
                });
            }
            // Tell the ring that this node has sent all of votequorum's state.
            Effect::SyncDone => {
                self.state.process.owes_barrier = false;
                self.multicast(TotemMessage::Barrier);
            }
            Effect::SyncWait => self.record(LogEvent::SyncWaitsForQdevice),
            // The quorum device has polled or timed out, so votequorum can finish its phase.
            Effect::SyncReleased if self.state.process.owes_barrier => {
                self.handle(Input::SyncProcess)
            }
            // votequorum's phase has not begun, or is over, so there is nothing to continue.
            Effect::SyncReleased => {}
            Effect::SetTimer { timer, after_ms } => {
                // Scheduled events can't be removed. Storing a new number makes the event of an
                // earlier start of this timer outdated.
                let number = self.events.new_number();
                self.state.process.timers[timer_slot(timer)] = Some(number);
                let after = Duration::from_millis(after_ms.into());
                self.events
                    .schedule_in(after, Event::Timer(self.node, timer, number));
            }
            Effect::CancelTimer(timer) => self.state.process.timers[timer_slot(timer)] = None,
            Effect::SetRuntimeKey { name, value } => {
                self.publish_key(format!("runtime.votequorum.{name}"), Some(value.into()));
            }
            Effect::Log(line) => self.log(log_text::level(line.level), line.text),
        }
    }

    /// Sends an output to one client of votequorum: the simulated quorum device, or a program whose
    /// connection is still open.
    fn send_to(&mut self, client: ClientId, kind: OutputKind) {
        if self.state.process.device_client == Some(client) {
            self.outbox.to_devices.push((self.node, kind));
        } else if self.clients.contains_key(&client) {
            self.output(kind);
        }
    }

    /// Queues a change of this node's state for `Cluster::take_outputs`, if `Cluster::subscribe`
    /// has been called for the node.
    pub(super) fn publish(&mut self, kind: OutputKind) {
        if self.state.is_subscribed {
            self.output(kind);
        }
    }

    /// Publishes that a cmap key has been set, or removed if `value` is `None`.
    pub(super) fn publish_key(&mut self, key: String, value: Option<Value>) {
        self.publish(OutputKind::Key { key, value });
    }

    fn output(&mut self, kind: OutputKind) {
        let (at, node) = (self.events.now(), self.node.id());
        self.outbox.to_clients.push(Output { at, node, kind });
    }

    pub(super) fn record(&mut self, event: LogEvent) {
        self.events.record(self.node, event);
    }

    fn record_notification(&mut self, ClientId(client): ClientId, notification: String) {
        if self.events.logs_notifications {
            self.record(LogEvent::Notification {
                client,
                notification,
            });
        }
    }

    fn record_quorum(&mut self, members: usize, quorate: bool) {
        let engine = self.state.process.engine.as_ref();
        // Id 0, the quorum device's id, means the local node here.
        if let Some(info) = engine.and_then(|engine| engine.node_info(NodeId::QDEVICE)) {
            self.record(LogEvent::Quorum {
                quorate,
                members,
                votes: info.total_votes,
                expected: info.expected_votes,
                quorum: info.quorum,
            });
        }
    }

    /// Records a line that a real corosync would write to its own log.
    pub(super) fn log(&mut self, level: &'static str, text: String) {
        let level = level.into();
        self.record(LogEvent::Log { level, text });
    }
}
