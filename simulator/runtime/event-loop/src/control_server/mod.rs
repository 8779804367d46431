//! Serves the clients of a cluster's control socket, such as `quorate ctl` and tests.
//!
//! [`requests`] carries out each request. A request that cannot be answered at once becomes one of
//! the [`waits`]. [`stop`] handles the request that ends the cluster.

mod requests;
mod sleepers;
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
use sleepers::Sleepers;
use stop::{STOP, StopStage};
use waits::{ClientWait, Polled};

/// Serves a cluster's control socket, and keeps the requests that cannot be answered yet.
#[derive(Debug)]
pub(crate) struct ControlServer {
    socket: ControlSocket,
    /// The name by which clients find a served cluster, or `None` for the cluster of `quorate run`.
    name: Option<ClusterName>,
    /// The requests whose reply has to wait for virtual time or for programs, by the client's
    /// connection.
    waits: BTreeMap<ConnectionId, ClientWait>,
    /// The replies that are held until [`Self::send_replies`].
    replies: Vec<(ConnectionId, Reply)>,
    sleepers: Sleepers,
    stage: StopStage,
    /// The id of the process that has first asked the cluster to stop, or 0 if no client has asked.
    requester: u32,
    /// The control clients that have asked the cluster to stop, and are waiting for the verdict.
    stop_clients: Vec<ConnectionId>,
}

impl ControlServer {
    pub(crate) fn open(testbed: &Testbed<'_>, name: Option<ClusterName>) -> Result<Self> {
        let socket = ControlSocket::open(testbed.directory())?;
        testbed.watch_fd(socket.fd())?;
        Ok(Self {
            socket,
            name,
            waits: BTreeMap::new(),
            replies: Vec::new(),
            sleepers: Sleepers::default(),
            stage: StopStage::Serving,
            requester: 0,
            stop_clients: Vec::new(),
        })
    }

    /// Returns whether the cluster belongs to `quorate run`.
    pub(crate) fn belongs_to_run(&self) -> bool {
        self.name.is_none()
    }

    /// Returns whether a control client waits for a reply, or has asked virtual time to follow the
    /// wall clock.
    pub(crate) fn has_waits(&self) -> bool {
        !self.waits.is_empty()
    }

    /// Returns whether a control client waits for a reply, and so decides how far virtual time
    /// advances. A request to follow the wall clock does not count, because it never gets a reply.
    pub(crate) fn has_waits_that_end(&self) -> bool {
        self.waits.values().any(ClientWait::has_end)
    }

    /// Returns the process ids of the control clients that wait for a reply, or that make the
    /// manual pace follow the wall clock, and of their ancestors. Virtual time does not wait for
    /// these processes to block.
    pub(crate) fn waiting_processes(&self) -> Vec<u32> {
        self.waits
            .values()
            .flat_map(ClientWait::processes)
            .copied()
            .collect()
    }

    /// Writes to `requested` how far virtual time has to advance so that the waiting control
    /// clients can be answered.
    pub(crate) fn add_time_requests(&self, testbed: &Testbed<'_>, requested: &mut Agenda) {
        waits::add_time_requests(self.waits.values(), testbed, requested);
    }

    /// Replies to the control clients whose wait ends now that all programs are blocked, and
    /// returns whether there were any. Call this only while all programs are blocked.
    pub(crate) fn reply(&mut self, testbed: &mut Testbed<'_>, is_settled: bool) -> bool {
        let before = self.waits.len();
        // Send each reply that is ready, and keep only the waits that have none.
        self.waits.retain(|&client, wait| {
            let reply = wait.reply_if_blocked(testbed, is_settled, &mut self.sleepers);
            reply
                .map(|reply| self.socket.reply(client, &reply))
                .is_none()
        });
        self.waits.len() < before
    }

    /// Ends the waits that are over, and handles new requests. `is_readable` says whether the
    /// control socket may have input. Returns the real time after which this function must be
    /// called again.
    pub(crate) fn serve(
        &mut self,
        testbed: &mut Testbed<'_>,
        is_readable: bool,
    ) -> Result<Option<Duration>> {
        let mut timeouts = Vec::new();
        // Poll the old waits before reading requests, so that a new wait lasts at least one pass of
        // the event loop.
        self.waits.retain(
            |&client, wait| match wait.poll(testbed, &mut self.sleepers) {
                Polled::Pending(timeout) => {
                    timeouts.extend(timeout);
                    true
                }
                Polled::Over(reply) => {
                    self.replies.push((client, reply));
                    false
                }
            },
        );
        for (client, process, message) in self.socket.requests(is_readable) {
            match message {
                Message::Request(request) => {
                    if let Some(reply) = self.handle(testbed, client, process, request)? {
                        self.replies.push((client, reply));
                    }
                }
                Message::Judge(notes) => {
                    testbed.observed.note_requester(process);
                    testbed.attached.annotate(notes);
                    let summary = judge::take_new_failures(testbed);
                    self.socket
                        .reply_with(client, &done(testbed, true), Some(&summary));
                }
            }
            timeouts.push(Duration::ZERO);
        }
        // Forget the waits of clients that have disconnected.
        self.waits
            .retain(|&client, _| client == STOP || self.socket.has(client));
        if matches!(self.stage, StopStage::Grace(_)) && !self.waits.contains_key(&STOP) {
            // The stop is about to begin its next wait.
            timeouts.push(Duration::ZERO);
        }
        Ok(timeouts.into_iter().min())
    }

    /// Sends the replies of [`Self::serve`], and returns the real time after which that must be
    /// called again. Call this once the nodes' namespaces and programs have followed the requests,
    /// because a client may then enter a node at once.
    pub(crate) fn send_replies(&mut self) -> Option<Duration> {
        for (client, reply) in self.replies.drain(..) {
            self.socket.reply(client, &reply);
        }
        self.socket.next_timeout()
    }
}

/// Returns the reply that a request has succeeded. `happened` says whether what the client has
/// waited for has occurred, such as the exit of a process.
fn done(testbed: &Testbed<'_>, happened: bool) -> Reply {
    let time_us = micros(testbed.now());
    Reply::Done { time_us, happened }
}
