//! Moves the frames of the nodes' own networks, and connects those networks as nodes boot.

use std::io;
use std::time::Duration;

use quorate_machines::{Departure, Finding, Namespaces, SharedNetwork, SimulatedNetwork};
use quorate_preload_protocol::reports::Fact;
use quorate_scenario::{DaemonState, NodeId};

use crate::error::Result;
use crate::testbed::Testbed;

impl Testbed<'_> {
    /// Returns the network between the nodes that have their own. Real daemons have another.
    pub fn network(&mut self) -> Option<&mut SimulatedNetwork> {
        self.state.network.as_mut()
    }

    /// Tells the preload library that these namespaces reach no live node. Call this before a
    /// program starts in them.
    pub fn add_network(&mut self, namespaces: &Namespaces) -> io::Result<()> {
        self.state.limits.add_network(&namespaces.network_address())
    }

    /// Connects a node's network to the others, with the addresses of the node's corosync.conf.
    pub fn attach(&mut self, node: NodeId, namespaces: &Namespaces) -> io::Result<()> {
        let Some(network) = &mut self.state.network else {
            return Ok(());
        };
        match network.attach(node, namespaces, self.backend.nodes().file_of(node))? {
            Some(frames) => self
                .backend
                .server()
                .watch_unreported(frames)
                .map_err(io::Error::other),
            None => Ok(()),
        }
    }

    pub(crate) fn has_frames(&self) -> bool {
        self.state
            .network
            .as_ref()
            .is_some_and(SimulatedNetwork::has_traffic)
    }

    /// Returns when the next frame arrives, or the next timer of a socket expires.
    pub(crate) fn next_frame(&self) -> Option<Duration> {
        let own = self.state.network.as_ref().and_then(SimulatedNetwork::next);
        let shared = (self.state.shared_network.as_ref()).and_then(SharedNetwork::next);
        Some(own.into_iter().chain(shared).min()?.max(self.now()))
    }

    /// Passes on what the preload library has reported of a program's sockets.
    pub(crate) fn tell_network(&mut self, node: NodeId, fact: Fact<'_>) -> io::Result<()> {
        let (now, state) = (self.now(), &mut self.state);
        match (fact, &mut state.network) {
            (Fact::Connection(connection), Some(network)) => network.describe(node, connection),
            (Fact::Firewall, Some(network)) => network.note_firewall(node, now)?,
            (Fact::LostSyn(connection), _) => {
                let shared = state
                    .shared_network
                    .take()
                    .map_or_else(SharedNetwork::new, Ok)?;
                state
                    .shared_network
                    .insert(shared)
                    .note(node, connection, now);
            }
            _ => {}
        }
        Ok(())
    }

    /// Looks for what the kernel has not sent. Call this before virtual time advances to `until`.
    pub(crate) fn inspect_networks(&mut self, until: Duration) -> Finding {
        let (now, nodes) = (self.now(), self.backend.nodes());
        let runs_corosync = |node| nodes.daemon_state(node) == Some(DaemonState::Up);
        let own = (self.state.network.as_mut()).map(|it| it.inspect(now, until, &runs_corosync));
        let shared = self.state.shared_network.as_mut().map(|it| it.inspect(now));
        let finding = own.max(shared).unwrap_or(Finding::Nothing);
        if finding == Finding::Change {
            self.state.scheduler.expect_activity();
        }
        finding
    }

    fn is_unordered(&self) -> bool {
        !self.scheduler().is_in_lockstep() || self.scheduler().follows_wall_clock()
    }

    /// Returns a timeout of zero if frames are due, because no descriptor shows those to the loop.
    /// In lockstep they wait for the programs, whose announcements do.
    pub(crate) fn frame_timeout(&self) -> Option<Duration> {
        (self.next_frame()? == self.now() && self.is_unordered()).then_some(Duration::ZERO)
    }

    /// Takes the new frames from the nodes. Unless the seed orders the run, they arrive at once. They also take no
    /// time while a check runs, so that it sees all nodes at one moment.
    pub(crate) fn collect_frames(&mut self, has_checks: bool) -> Result<()> {
        let (now, is_unordered) = (self.now(), self.is_unordered());
        let Some(network) = &mut self.state.network else {
            return Ok(());
        };
        network.is_instant = has_checks || is_unordered;
        network.collect(now);
        if !self.scheduler().is_in_lockstep() {
            self.deliver_frames()?;
        }
        Ok(())
    }

    /// Delivers the frames that are due. Returns whether that may have woken a program.
    pub(crate) fn deliver_frames(&mut self) -> Result<bool> {
        let now = self.now();
        if let Some(node) = (self.state.shared_network.as_mut()).and_then(|it| it.advance(now)) {
            self.state
                .limits
                .note_departure(now, node, Departure::LongConnect);
        }
        let Some(network) = &mut self.state.network else {
            return Ok(false);
        };
        let has_delivered = network.advance(now)?;
        for (at, node, departure) in network.departures.drain(..) {
            self.state.limits.note_departure(at, node, departure);
        }
        let records = network.take_log();
        if !records.is_empty() {
            self.state.log.write(&records);
        }
        if has_delivered {
            self.state.scheduler.expect_activity();
        }
        Ok(has_delivered)
    }
}
