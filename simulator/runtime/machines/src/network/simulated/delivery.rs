//! Takes the frames from the nodes, and gives each to its receivers after a short virtual time.

use std::net::IpAddr;
use std::time::Duration;

use quorate_random::Rng;
use quorate_scenario::NodeId;

use super::frame::{self, Claim, Content};
use super::neighbours::Task;
use super::tcp::Action;
use super::{Departure, SimulatedNetwork, interface, offload};
use crate::network::switch::{Endpoints, HardwareAddress};

/// The least time that a frame takes with a seeded schedule, and the most that the seed adds.
const LATENCY: Duration = Duration::from_micros(50);
const JITTER: Duration = Duration::from_micros(200);

impl SimulatedNetwork {
    /// Puts the frames that the nodes have sent on their way. That wakes no program.
    pub fn collect(&mut self, now: Duration) {
        let mut frames = Vec::new();
        for (&node, kernel) in &mut self.kernels {
            let is_complete = kernel
                .ring
                .read(|frame| frames.push((node, frame.to_vec())));
            if !is_complete {
                self.departures.push((now, node, Departure::LostFrames));
            }
        }
        for (node, frame) in frames {
            if !self.is_to_travel(node, &frame, now) {
                continue;
            }
            // Repetitions stay apart, because a firewall may have dropped the joined frame.
            let batch = self.batch(node, now);
            if !(batch.last_mut()).is_some_and(|last| offload::join(last, &frame)) {
                batch.push(frame);
            }
        }
    }

    fn is_to_travel(&mut self, node: NodeId, frame: &[u8], now: Duration) -> bool {
        match Content::of(frame) {
            Content::Segment(segment) => {
                let is_muted = self.muted == Some((segment.source, segment.destination))
                    && !segment.is_simulated;
                !is_muted && self.tcp.sent(node, &segment, frame, now)
            }
            // The kernel checks by the wall clock each neighbour whose question it has answered.
            Content::Question(_, IpAddr::V6(_))
                if !HardwareAddress::target(frame).is_some_and(|it| it.is_group()) =>
            {
                false
            }
            Content::Question(asking, wanted) => {
                let kernel = &self.kernels[&node];
                if kernel.has(asking.address) {
                    interface::reroute(&kernel.namespaces, asking.address, wanted, kernel.sizes);
                }
                true
            }
            Content::Trial(ends) => {
                self.corosync.passed.insert((ends.source, ends.destination));
                false
            }
            Content::ErrorAboutTrial(ends) => {
                self.corosync.refused.insert(ends.destination);
                false
            }
            Content::Error(ends) => {
                let kernel = self.kernels.get_mut(&node).expect("the sender has power");
                (kernel.icmp_limit).admits(ends.destination, &kernel.settings, now)
            }
            Content::Chatter => false,
            Content::Claim(_) | Content::Other => true,
        }
    }

    /// Returns the frames with which those that a node sends now will arrive.
    pub(super) fn batch(&mut self, from: NodeId, now: Duration) -> &mut Vec<Vec<u8>> {
        // The frames of one moment arrive together, however many calls have collected them.
        let mut rng = Rng::new(self.seed ^ now.as_nanos() as u64 ^ u64::from(from.0) << 48);
        let latency = (LATENCY + rng.below(JITTER)) * u32::from(!self.is_instant);
        let arrival = self.last_arrivals.entry(from).or_default();
        *arrival = (now + latency).max(*arrival);
        self.in_flight.entry((*arrival, from)).or_default()
    }

    pub(super) fn deliver_due(&mut self, now: Duration) {
        let mut due = Vec::new();
        while let Some(first) = self.in_flight.first_entry().filter(|it| it.key().0 <= now) {
            due.push(first.remove_entry());
        }
        for ((_, from), frames) in due {
            for frame in frames {
                self.deliver(from, frame, now);
            }
        }
    }

    fn deliver(&mut self, from: NodeId, mut frame: Vec<u8>, now: Duration) {
        let (mut content, mut confirms) = (Content::of(&frame), false);
        let kernel = self.kernels.get_mut(&from).expect("the sender has power");
        if let Content::Segment(segment) = &mut content {
            confirms = self.tcp.leave(from, kernel, segment, &mut frame, now);
        }
        if HardwareAddress::target(&frame) == Some(HardwareAddress::PLACEHOLDER) {
            let Some(ends) = Endpoints::of(&frame) else {
                return;
            };
            let (address, settings) = (ends.destination, &kernel.settings);
            if let Some(contact) = self.heartbeats.contact(from, address) {
                kernel.neighbours.catch_up(address, contact, settings, now);
            }
            let routed = (kernel.neighbours).route(frame, address, confirms, settings, now);
            if let Some(mut frame) = routed {
                self.pass_on(from, &mut frame, content, now);
            }
            self.serve_neighbours(from, now);
        } else {
            self.pass_on(from, &mut frame, content, now);
        }
    }

    fn pass_on(&mut self, from: NodeId, frame: &mut [u8], content: Content, now: Duration) {
        for to in self.switch.receivers(from, frame) {
            self.give(from, to, frame, content, now);
        }
        // The receiver's kernel answers at once, and an acknowledgement releases more data.
        self.collect(now);
    }

    fn give(&mut self, from: NodeId, to: NodeId, frame: &[u8], content: Content, now: Duration) {
        let kernel = self.kernels.get_mut(&to).expect("the receiver has power");
        let is_heard = kernel.is_up
            && match content {
                Content::Segment(segment) if self.tcp.is_early(to, &segment) => false,
                // Only the holder gets a question, or a large cluster would start slowly. All others
                // would hear one of ARP.
                Content::Question(_, wanted) if !kernel.has(wanted) => wanted.is_ipv4(),
                _ => kernel.receives(&self.switch.ports[&to], frame, content),
            };
        let is_named = |asking: Claim| !asking.address.is_unspecified();
        match content {
            _ if !is_heard => return,
            Content::Segment(segment) => {
                if kernel.has(segment.destination.ip()) {
                    self.tcp.delivered(from, to, &segment);
                }
                return self.tcp.arrived(to, kernel, &segment, now);
            }
            Content::Question(asking, wanted)
                if kernel.addresses.contains(&wanted) && is_named(asking) =>
            {
                kernel.neighbours.meet(asking, &kernel.settings, now);
            }
            Content::Claim(claim) | Content::Question(claim, _) => {
                kernel.neighbours.hear(claim, &kernel.settings, now)
            }
            _ => return,
        }
        self.serve_neighbours(to, now);
    }

    /// Does what a node's table of neighbours needs done.
    pub(super) fn serve_neighbours(&mut self, node: NodeId, now: Duration) {
        while let Some(kernel) = self.kernels.get_mut(&node)
            && let Some(task) = kernel.neighbours.tasks.pop_front()
        {
            let (source, destination, known) = match task {
                Task::Show(address, holder) => {
                    kernel.monitor.show_neighbour(address, holder);
                    continue;
                }
                Task::Send(frame) => {
                    self.deliver(node, frame, now);
                    continue;
                }
                Task::Fail(frame) => {
                    self.report_no_host(node, &frame, now);
                    continue;
                }
                Task::Ask(ends) => (
                    Some(ends.source).filter(|it| kernel.has(*it)),
                    ends.destination,
                    None,
                ),
                Task::Probe(address, holder) => (None, address, Some(holder)),
            };
            let own = kernel.hardware;
            let source = source.or_else(|| match destination {
                IpAddr::V4(_) => self.switch.ports[&node]
                    .addresses
                    .iter()
                    .map(|(_, it)| *it)
                    .find(IpAddr::is_ipv4),
                IpAddr::V6(_) => Some(HardwareAddress::of(node).link_local().into()),
            });
            let source = source.unwrap_or(IpAddr::from([0; 4]));
            let question = frame::question(
                own,
                Endpoints {
                    source,
                    destination,
                },
                known,
            );
            self.batch(node, now).push(question);
        }
    }

    fn report_no_host(&mut self, node: NodeId, frame: &[u8], now: Duration) {
        let kernel = &self.kernels[&node];
        if let Content::Segment(segment) = Content::of(frame) {
            self.tcp.unrouted(node, kernel, &segment, now);
        }
        if let Some(ends) = Endpoints::of(frame).filter(|it| kernel.has(it.source)) {
            let message = frame::unreachable(frame, ends.source);
            self.tcp.actions.push((node, Action::Loop(message)));
        }
    }
}
