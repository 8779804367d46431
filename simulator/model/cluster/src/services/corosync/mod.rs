//! Simulates the corosync process of one node, above totem.
//!
//! [`Corosync`] is the interface through which the rest of the model calls a node's services. This
//! file handles the process's start, stop and pauses, its timers, and the connections of clients.
//! [`totem_callbacks`] handles rings and messages, [`keys`] handles changes in cmap, and
//! [`effects`] carries out what the services ask for.

mod effects;
mod keys;
mod totem_callbacks;

pub use keys::FORCE_GATHER;

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_engine::{ClientId, Compat, ConfigError, Engine, Input, Timer};
use quorate_ipc::Service;
use quorate_scenario::log::LogEvent;

use super::configuration::{ConfigFile, RunningConfig};
use super::cpg::CpgService;
use super::output::OutputKind;
use super::process::{CorosyncProcess, Deferred, timer_slot};
use super::state::{Exit, NodeServices, Outbox, Services};
use crate::event_queue::{Event, EventQueue};
use crate::log_text;
use crate::node::Node;
use crate::synchrony::Checker;

/// The time from the beginning of a clean stop until corosync exits, which allows enough token
/// rounds for the node's last messages.
const STOP_TIME: Duration = Duration::from_millis(2);
/// Replaces [`STOP_TIME`] if messages are delayed at random (`Cluster::set_ring_races`), so that
/// the node's last messages still arrive.
const SEEDED_STOP_TIME: Duration = Duration::from_millis(30);

/// A short-lived view of one node's corosync, which borrows the node's state and all that the
/// node's services can affect. While the node is down, calls of its services do nothing.
pub(crate) struct Corosync<'a> {
    node: Node,
    state: &'a mut NodeServices,
    compat: Compat,
    /// The corosync.conf on this node's disk.
    file: &'a ConfigFile,
    clients: &'a mut BTreeMap<ClientId, Node>,
    checker: &'a mut Option<Checker>,
    outbox: &'a mut Outbox,
    events: &'a mut EventQueue,
}

impl Services {
    /// Returns the simulated corosync of `node`, through which its votequorum and cpg are called.
    pub(crate) fn on<'a>(&'a mut self, node: Node, events: &'a mut EventQueue) -> Corosync<'a> {
        Corosync {
            node,
            state: &mut self.nodes[node],
            compat: self.compat,
            file: self.own_files.get(&node).unwrap_or(&self.file),
            clients: &mut self.clients,
            checker: &mut self.checker,
            outbox: &mut self.outbox,
            events,
        }
    }
}

impl Corosync<'_> {
    /// Starts votequorum and cpg. Fails, and logs why, if votequorum refuses the configuration.
    pub(crate) fn start(&mut self) -> Result<(), ConfigError> {
        let (id, config) = (self.node.id(), self.file.quorum.clone());
        let started = Engine::start(id, config, self.compat);
        let (engine, effects) = started.map_err(|refused| {
            for line in refused.log {
                self.log(log_text::level(line.level), line.text);
            }
            let reason = refused.error.to_string();
            self.record(LogEvent::StartFailed { reason });
            refused.error
        })?;
        self.record(LogEvent::Started);
        self.state.process.engine = Some(engine);
        self.state.process.cpg = Some(CpgService::new(id.0));
        self.publish(OutputKind::Started);
        effects.into_iter().for_each(|effect| self.apply(effect));
        Ok(())
    }

    /// Begins a clean stop: tells votequorum, closes cpg's connections, and schedules the
    /// [`Event::Stop`] at which the process exits.
    pub(crate) fn leave(&mut self) {
        self.record(LogEvent::Leaving);
        self.handle(Input::Leave);
        self.with_cpg(CpgService::disconnect_all);
        let number = self.events.new_number();
        self.state.process.stopping = Some(number);
        let time = if self.events.has_ring_races {
            SEEDED_STOP_TIME
        } else {
            STOP_TIME
        };
        self.events
            .schedule_in(time, Event::Stop(self.node, number));
    }

    /// Returns whether this corosync is to exit at the `Event::Stop` with this `number`. The event
    /// is outdated if the process that scheduled it has been killed meanwhile.
    pub(crate) fn is_stopping(&self, number: u64) -> bool {
        self.state.process.stopping == Some(number)
    }

    /// Ends the corosync process: closes its connections, and discards all state that is not on the
    /// node's disk.
    pub(crate) fn exit(&mut self, exit: Exit) {
        self.record(match exit {
            Exit::Killed => LogEvent::Killed,
            Exit::Clean => LogEvent::Stopped,
        });
        self.clients.retain(|_, node| *node != self.node);
        if let Some(checker) = self.checker {
            checker.stopped(self.node.id().0);
        }
        self.state.process = CorosyncProcess::default();
        self.state.config = RunningConfig::new(self.node.id(), self.file);
        self.publish(OutputKind::Stopped);
    }

    pub(crate) fn pause(&mut self) {
        self.record(LogEvent::Paused);
        self.state.process.paused = Some(Deferred {
            since: self.events.now(),
            ..Deferred::default()
        });
        self.publish(OutputKind::Paused(true));
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.state.process.paused.is_some()
    }

    /// Continues a paused corosync, which first handles the inputs and timers that have
    /// accumulated.
    pub(crate) fn resume(&mut self) {
        self.record(LogEvent::Resumed);
        self.publish(OutputKind::Paused(false));
        let deferred = self.state.process.paused.take().unwrap_or_default();
        let now = self.events.now();
        let length = now - deferred.since;
        // corosync reports a pause that lasts longer than 80% of the token timeout.
        if length > self.state.config.config.timing().token * 4 / 5 {
            self.state.process.scheduling_misses.push((now, length));
        }
        for input in deferred.inputs {
            self.handle(input);
        }
        for number in deferred.service_timers {
            self.publish(OutputKind::TimerExpired(number));
        }
    }

    /// Starts a timer for a service other than votequorum, and returns the timer's number.
    pub(crate) fn start_timer(&mut self, after: Duration) -> u64 {
        let number = self.events.new_number();
        self.state.process.service_timers.insert(number);
        self.events
            .schedule_in(after, Event::ServiceTimer(self.node, number));
        number
    }

    /// Cancels a timer that [`Self::start_timer`] has started. Returns whether the timer was
    /// running.
    pub(crate) fn cancel_timer(&mut self, number: u64) -> bool {
        self.state.process.service_timers.remove(&number)
    }

    /// Reports the expiry of a timer that `start_timer` has started for a service such as cfg,
    /// unless the timer has been cancelled. A paused node reports the expiry when it is resumed.
    pub(crate) fn service_timer_expired(&mut self, number: u64) {
        if self.cancel_timer(number) {
            match &mut self.state.process.paused {
                Some(deferred) => deferred.service_timers.push(number),
                None => self.publish(OutputKind::TimerExpired(number)),
            }
        }
    }

    /// Tells votequorum that one of its timers has expired. `number` comes from the
    /// [`Event::Timer`] that is due. If votequorum has cancelled or restarted the timer since that
    /// event was scheduled, the number is outdated and nothing happens.
    pub(crate) fn timer_expired(&mut self, timer: Timer, number: u64) {
        let armed = &mut self.state.process.timers[timer_slot(timer)];
        if armed.take_if(|armed| *armed == number).is_some() {
            if !self.is_paused() {
                let timer = log_text::timer(timer).into();
                self.record(LogEvent::Timer { timer });
            }
            self.handle_when_resumed(Input::TimerExpired(timer));
        }
    }

    /// Connects a new client to cpg or votequorum. A node that is stopping has unloaded cpg, so
    /// that service never answers the client.
    pub(crate) fn connect(&mut self, service: Service) -> ClientId {
        let client = ClientId(self.events.new_number());
        self.clients.insert(client, self.node);
        if service != Service::Cpg {
            self.state.process.clients.insert(client);
        } else if self.state.process.stopping.is_none() {
            self.with_cpg(|cpg, _| cpg.connect(client));
        }
        client
    }

    /// Connects the simulated quorum device to votequorum. The replies and notifications for this
    /// client go to [`Outbox::to_devices`].
    pub(crate) fn connect_device(&mut self) -> ClientId {
        let client = self.connect(Service::VoteQuorum);
        *self.state.process.device_client.insert(client)
    }

    pub(crate) fn disconnect(&mut self, client: ClientId) {
        self.clients.remove(&client);
        self.state
            .process
            .device_client
            .take_if(|device| *device == client);
        if self.state.process.clients.remove(&client) {
            self.handle_when_resumed(Input::Disconnect { client });
        } else {
            self.with_cpg(|cpg, outbox| cpg.disconnect(client, outbox));
        }
    }
}
