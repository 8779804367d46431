//! Passes inputs to a node's engine and applies its effects.

use std::time::Duration;

use quorate_engine::{Effect, Input, NodeId, Request};

use super::clients::OutputKind;
use super::send_queue::Payload;
use super::{Cluster, DaemonState, Event};
use crate::log::LogEvent;
use crate::log::format;

impl Cluster {
    /// Does nothing if the node is down.
    pub(super) fn handle(&mut self, index: usize, input: Input) {
        let state = &mut self.nodes[index];
        let Some(engine) = &mut state.engine else {
            return;
        };
        if let Input::Request {
            client,
            request: Request::QdevicePoll { .. },
        } = input
        {
            state.polling_client = Some(client);
        }
        for effect in engine.handle(input) {
            self.apply(index, effect);
        }
    }

    /// As [`handle`](Self::handle), after the node is resumed if it is paused.
    pub(super) fn handle_when_resumed(&mut self, index: usize, input: Input) {
        if self.nodes[index].running == DaemonState::Paused {
            self.nodes[index].deferred_inputs.push(input);
        } else {
            self.handle(index, input);
        }
    }

    pub(super) fn apply(&mut self, index: usize, effect: Effect) {
        match effect {
            Effect::Multicast(message) => {
                let text = format::message(&message);
                self.record(Some(index), LogEvent::Multicast { message: text });
                self.send(index, Payload::Engine(message));
            }
            Effect::Notify {
                client,
                context,
                notification,
            } => self.on_notification(index, client, context, notification),
            Effect::Reply { client, reply } => self.on_reply(index, client, reply),
            Effect::QuorumChanged {
                ring,
                members,
                quorate,
            } => {
                self.record_quorum(index, members.len(), quorate);
                self.invariants.changed();
                self.state_output(
                    index,
                    OutputKind::Quorum {
                        ring,
                        members,
                        stayed: self.nodes[index].stayed.clone(),
                        quorate,
                    },
                );
            }
            Effect::SyncDone => self.sync_done(index),
            Effect::SyncWait => self.record(Some(index), LogEvent::SyncWaitsForQdevice),
            Effect::SyncReleased => self.sync_released(index),
            Effect::SetTimer { timer, after_ms } => {
                let generation = self.number();
                self.nodes[index].arm(timer, generation);
                let at = self.now + Duration::from_millis(after_ms.into());
                self.queue.push(
                    at,
                    Event::Timer {
                        index,
                        timer,
                        generation,
                    },
                );
            }
            Effect::CancelTimer(timer) => self.nodes[index].disarm(timer),
            Effect::PersistBarrier(barrier) => self.nodes[index].stored_barrier = barrier,
            Effect::SetRuntimeKey { name, value } => {
                let key = format!("runtime.votequorum.{name}");
                let value = Some(value.into());
                self.state_output(index, OutputKind::Key { key, value });
            }
            Effect::Log(line) => self.log_daemon(index, format::level(line.level), line.text),
        }
    }

    fn record_quorum(&mut self, index: usize, members: usize, quorate: bool) {
        let engine = self.nodes[index].engine.as_ref();
        let Some(info) = engine.and_then(|engine| engine.node_info(NodeId::QDEVICE)) else {
            return;
        };
        let event = LogEvent::Quorum {
            quorate,
            members,
            votes: info.total_votes,
            expected: info.expected_votes,
            quorum: info.quorum,
        };
        self.record(Some(index), event);
    }
}
