//! The entry points of one node's services: start and stop, timers, and clients.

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
use super::process::{Deferred, CorosyncProcess, timer_slot};
use super::state::{Exit, NodeServices, Outbox, Services};
use crate::log_text;
use crate::node::Node;
use crate::synchrony::Checker;
use crate::event_queue::{Event, EventQueue};

/// The time from a clean stop to the end of the process: enough token rounds for its last messages,
/// which take longer with ring races.
const STOP_TIME: Duration = Duration::from_millis(2);
const SEEDED_STOP_TIME: Duration = Duration::from_millis(30);

/// The services of one node. Calls do nothing while it is down.
pub(crate) struct Corosync<'a> {
    node: Node,
    state: &'a mut NodeServices,
    compat: Compat,
    file: &'a ConfigFile,
    clients: &'a mut BTreeMap<ClientId, Node>,
    checker: &'a mut Option<Checker>,
    outbox: &'a mut Outbox,
    events: &'a mut EventQueue,
}

impl Services {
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
    pub(crate) fn start(&mut self) -> Result<(), ConfigError> {
        let (id, config) = (self.node.id(), self.file.quorum.clone());
        let started = Engine::start(id, config, self.compat, self.state.stored_barrier);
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

    /// Begins a clean stop, which ends with [`Event::Stop`].
    pub(crate) fn leave(&mut self) {
        self.record(LogEvent::Leaving);
        self.handle(Input::Leave);
        self.with_cpg(CpgService::disconnect_all);
        let number = self.events.new_number();
        self.state.process.stopping = Some(number);
        let has_ring_races = self.events.has_ring_races;
        let time = if has_ring_races {
            SEEDED_STOP_TIME
        } else {
            STOP_TIME
        };
        self.events.schedule_in(time, Event::Stop(self.node, number));
    }

    pub(crate) fn is_stopping(&self, number: u64) -> bool {
        self.state.process.stopping == Some(number)
    }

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

    pub(crate) fn resume(&mut self) {
        self.record(LogEvent::Resumed);
        self.publish(OutputKind::Paused(false));
        let deferred = self.state.process.paused.take().unwrap_or_default();
        let (now, token) = (self.events.now(), self.state.config.config.timing().token);
        if now - deferred.since > token * 4 / 5 {
            self.state
                .process
                .scheduling_misses
                .push((now, now - deferred.since));
        }
        deferred
            .inputs
            .into_iter()
            .for_each(|input| self.handle(input));
        for number in deferred.service_timers {
            self.publish(OutputKind::TimerExpired(number));
        }
    }

    pub(crate) fn start_timer(&mut self, after: Duration) -> u64 {
        let number = self.events.new_number();
        self.state.process.service_timers.insert(number);
        self.events
            .schedule_in(after, Event::ServiceTimer(self.node, number));
        number
    }

    /// Returns whether the timer was running.
    pub(crate) fn cancel_timer(&mut self, number: u64) -> bool {
        self.state.process.service_timers.remove(&number)
    }

    pub(crate) fn service_timer_expired(&mut self, number: u64) {
        if self.cancel_timer(number) {
            match &mut self.state.process.paused {
                Some(deferred) => deferred.service_timers.push(number),
                None => self.publish(OutputKind::TimerExpired(number)),
            }
        }
    }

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

    /// Connects a client to cpg or votequorum. A stopping node has unloaded cpg, so that service never answers the client.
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

    /// Connects the simulated quorum device, whose outputs go to [`Outbox::to_devices`].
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
