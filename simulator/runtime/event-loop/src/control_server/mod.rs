//! Serves the clients of a cluster's control socket.

mod requests;
mod stop;
mod waits;

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_control_protocol::{ClusterName, ConnectionId, ControlSocket, Message};
use quorate_scenario::message::Reply;
use quorate_schedule::Agenda;

use crate::error::Result;
use crate::judge;
use crate::log::micros;
use crate::testbed::Testbed;
use stop::{STOP, Stage};
use waits::{Polled, Wait};

/// Serves the control socket, and keeps the requests that wait for their reply.
#[derive(Debug)]
pub(crate) struct Control {
    socket: ControlSocket,
    /// The name of a served cluster. The cluster of `quorate run` has no name.
    name: Option<ClusterName>,
    waits: BTreeMap<ConnectionId, Wait>,
    stage: Stage,
    /// The process that has first asked the cluster to stop.
    asker: u32,
    /// The clients that have asked for that, and wait for the verdict.
    stoppers: Vec<ConnectionId>,
}

impl Control {
    pub(crate) fn open(testbed: &Testbed<'_>, name: Option<ClusterName>) -> Result<Self> {
        let socket = ControlSocket::open(testbed.directory())?;
        testbed.watch_fd(socket.fd())?;
        Ok(Self {
            socket,
            name,
            waits: BTreeMap::new(),
            stage: Stage::Serving,
            asker: 0,
            stoppers: Vec::new(),
        })
    }

    /// Returns whether the cluster belongs to `quorate run`, in which case no test controls it from
    /// outside.
    pub(crate) fn is_of_run(&self) -> bool {
        self.name.is_none()
    }

    /// Returns whether a control client waits for a reply, or has asked virtual time to follow the
    /// wall clock.
    pub(crate) fn has_waits(&self) -> bool {
        !self.waits.is_empty()
    }

    /// Returns whether a control client waits for a reply, and so decides how far virtual time
    /// advances.
    pub(crate) fn has_waits_that_end(&self) -> bool {
        self.waits.values().any(Wait::has_end)
    }

    /// Returns the process ids of the waiting control clients and of their ancestors.
    pub(crate) fn waiting_processes(&self) -> Vec<u32> {
        self.waits
            .values()
            .flat_map(Wait::processes)
            .copied()
            .collect()
    }

    /// Adds to the scheduler's agenda how far the waiting control clients want virtual time to
    /// advance.
    pub(crate) fn add_wishes(&self, testbed: &Testbed<'_>, wishes: &mut Agenda) {
        waits::add_wishes(self.waits.values(), testbed, wishes);
    }

    /// Replies to the control clients that wait for programs to block or settle, and returns
    /// whether there were any. Call it only while all programs are blocked.
    pub(crate) fn reply(&mut self, testbed: &Testbed<'_>, is_settled: bool) -> bool {
        let before = self.waits.len();
        self.waits.retain(|&client, wait| {
            let reply = wait.reply_if_blocked(testbed, is_settled);
            reply
                .map(|reply| self.socket.reply(client, &reply))
                .is_none()
        });
        self.waits.len() < before
    }

    /// Replies to the control clients whose wait is over, and handles new requests. Returns the
    /// real time after which it must be called again.
    pub(crate) fn serve(
        &mut self,
        testbed: &mut Testbed<'_>,
        is_readable: bool,
    ) -> Result<Option<Duration>> {
        let mut timeouts = Vec::new();
        // Poll the old waits before reading requests, so that a new wait lasts at least one pass of
        // the event loop.
        self.waits.retain(|&client, wait| match wait.poll(testbed) {
            Polled::Pending(timeout) => {
                timeouts.extend(timeout);
                true
            }
            Polled::Over(reply) => {
                self.socket.reply(client, &reply);
                false
            }
        });
        for (client, process, message) in self.socket.requests(is_readable) {
            match message {
                Message::Request(request) => {
                    if let Some(reply) = self.handle(testbed, client, process, request)? {
                        self.socket.reply(client, &reply);
                    }
                }
                Message::Judge(notes) => {
                    testbed.observed.note_asker(process);
                    testbed.attached.annotate(notes);
                    let summary = judge::take_new_failures(testbed);
                    self.socket
                        .reply_with(client, &done(testbed, true), Some(&summary));
                }
            }
            timeouts.push(Duration::ZERO);
        }
        self.waits
            .retain(|&client, _| client == STOP || self.socket.has(client));
        if self.stage == Stage::Examining && !self.waits.contains_key(&STOP) {
            // The stop is about to begin its next wait.
            timeouts.push(Duration::ZERO);
        }
        Ok(timeouts.into_iter().chain(self.socket.next_timeout()).min())
    }
}

fn done(testbed: &Testbed<'_>, happened: bool) -> Reply {
    let time_us = micros(testbed.now());
    Reply::Done { time_us, happened }
}
