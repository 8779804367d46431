//! Moves the frames of the nodes' own networks, and connects those networks as nodes boot.

use std::io;
use std::time::Duration;

use quorate_machines::{Namespaces, SimulatedNetwork};
use quorate_scenario::NodeId;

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
        Some(self.state.network.as_ref()?.next()?.max(self.now()))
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
