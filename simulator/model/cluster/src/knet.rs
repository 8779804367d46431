//! Models the links of knet, corosync's network layer, which notice a change of the network only
//! through their pings.
//!
//! Each node pings all others at its own moments. It marks a link down when no pong has come for
//! the timeout, and up again with the pong that follows `knet_pong_count` others. A link carries
//! data only while both ends have it up. So a short outage may go unnoticed, and after a longer
//! outage the nodes stay apart for a while although packets pass.
//!
//! A *side* is a set of nodes between which packets pass. When sides merge, real links come up one
//! by one, and totem may form rings from any of them. The model is simpler: it [holds](Hold) each
//! former side apart as a whole, until the last of its nodes has a link up.
//!
//! The pings are not simulated as events. When an outage ends, the model computes when they were
//! sent. For example, with a ping at every full second, a timeout of 2 s and a pong count of 2:
//!
//! ```text
//! 10.0 s  the last ping is answered
//! 10.5 s  the network is cut       the `Outage` begins (`lost_at`)
//! 12.0 s  the link is marked down  the `Downtime` begins
//! 14.5 s  the network heals        the `Outage` ends (`answered_from`), and a `Hold` applies
//! 15.0 s  a ping is answered
//! 17.0 s  the link is marked up    the `Downtime` ends, and the `Hold` at about that time
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_conf::{ClusterConfig, Pings};
use quorate_random::Rng;
use quorate_scenario::{DaemonState, KNET_BACKOFF};

use crate::node::Node;

/// The interval at which knet examines its links: `KNET_THREADS_TIMERES`.
const TICK: Duration = Duration::from_millis(200);

/// The time from the start of corosync to knet's first ping, as measured on real nodes.
const STARTUP: Duration = Duration::from_millis(600);

/// The facts about a running node from which the model of knet computes when the node's links go
/// down and come up.
#[derive(Clone, Copy)]
pub(crate) struct RunningNode<'a> {
    pub(crate) state: DaemonState,
    /// A number that is equal for the nodes between which packets pass.
    pub(crate) side: usize,
    pub(crate) config: &'a ClusterConfig,
    /// Bit N is set if the node's link N works.
    pub(crate) working_links: u8,
}

type RunningNodes<'a> = BTreeMap<Node, RunningNode<'a>>;

/// What the model remembers of a running node from one change of the network to the next.
#[derive(Clone, Copy, Debug)]
struct Pinger {
    /// The node's side, or `None` while the node is paused, and so answers no pings.
    side: Option<usize>,
    is_paused: bool,
    started_at: Duration,
    /// When this node last lost contact with another node, or was paused.
    lost_at: Duration,
    /// The time of one of this node's pings, which fixes the times of all others. It is set when
    /// the node resumes from a pause. Until then, the seed chooses when the node pings.
    pinged_at: Option<Duration>,
}

/// A period in which no packets pass between two nodes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Outage {
    pub(crate) lost_at: Duration,
    /// The time from which pings get an answer. If the outage was a pause of the other node, this
    /// lies before the end of the pause, because that node then answers the pings that have waited
    /// in its socket.
    pub(crate) answered_from: Duration,
    /// When the link went down in an earlier outage, if known. For some seconds after that time,
    /// knet multiplies the link's ping timeout (backoff), and so notices this outage later.
    pub(crate) backoff_from: Option<Duration>,
}

/// A period for which knet has marked a link down.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Downtime {
    pub(crate) down: Duration,
    pub(crate) up: Duration,
}

impl Downtime {
    fn overlap(self, other: Self) -> Self {
        Self {
            down: self.down.max(other.down),
            up: self.up.min(other.up),
        }
    }

    fn span(self, other: Self) -> Self {
        Self {
            down: self.down.min(other.down),
            up: self.up.max(other.up),
        }
    }
}

/// A period in which some nodes exchange no data with the others although packets pass, because
/// knet has not yet marked their links up or has not yet switched to another link.
#[derive(Clone, Debug)]
struct Hold {
    nodes: BTreeSet<Node>,
    from: Duration,
    until: Duration,
}

/// The moment at which packets pass again between former sides, and its cause. If no node has
/// started or resumed, the network has healed.
#[derive(Clone, Copy)]
struct SideMerge {
    now: Duration,
    has_node_started: bool,
    has_node_resumed: bool,
}

/// Where a node comes from when sides merge. Nodes with the same origin still have links to each
/// other, and are held together.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Origin {
    Side(usize),
    /// The node has just started or resumed, and so has links to no other node.
    Alone(Node),
}

/// The model of knet for a whole cluster, which decides when links notice a change of the network.
#[derive(Clone, Debug, Default)]
pub(crate) struct Knet {
    seed: u64,
    /// Whether links follow the network at once, without waiting for pings.
    pub(crate) is_instant: bool,
    /// Whether the parts of a healed network may reconnect at different times, each as soon as its
    /// own links are up. If false, all parts reconnect together, when the slowest is ready.
    pub(crate) has_ring_races: bool,
    pingers: BTreeMap<Node, Pinger>,
    /// The present and future holds, and the ended holds whose backoff still lengthens the ping
    /// timeout.
    holds: Vec<Hold>,
    /// The times at which some link will change, and for which no event is scheduled yet. The
    /// cluster fetches them with `take_changes`, and schedules those events.
    changes: Vec<Duration>,
    /// The time by which all links will match the network. The cluster does not count as idle
    /// before it.
    last_change: Duration,
}

impl RunningNode<'_> {
    fn answering_side(&self) -> Option<usize> {
        self.state.is_reachable().then_some(self.side)
    }
}

impl Knet {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            seed,
            ..Self::default()
        }
    }

    /// Returns whether all links have caught up with the network, so that no link is going to
    /// change.
    pub(crate) fn is_steady(&self, now: Duration) -> bool {
        now >= self.last_change
    }

    /// Returns whether knet has marked a link down or up within the last second, or is about to. A
    /// step does not count as late then, because it may have had to wait for that link.
    pub(crate) fn has_just_changed(&self, now: Duration) -> bool {
        !self.last_change.is_zero() && now <= self.last_change + Duration::from_secs(1)
    }

    pub(crate) fn take_changes(&mut self) -> Vec<Duration> {
        std::mem::take(&mut self.changes)
    }

    /// Returns the indices of the holds that apply to `node` at `now`. Two nodes of a side can
    /// exchange data only if their lists are equal.
    pub(crate) fn holds_of(&self, node: Node, now: Duration) -> Vec<usize> {
        let applies =
            |hold: &Hold| (hold.from..hold.until).contains(&now) && hold.nodes.contains(&node);
        (0..self.holds.len())
            .filter(|at| applies(&self.holds[*at]))
            .collect()
    }

    /// Updates the links after a change of the network, or of the set of running nodes. Nodes
    /// between which packets have begun to pass are kept apart until pings have brought their links
    /// up.
    pub(crate) fn update(&mut self, now: Duration, nodes: &RunningNodes<'_>) {
        if self.is_instant {
            return;
        }
        // A hold that has ended is kept for as long as it raises the timeout of its links.
        self.holds
            .retain(|hold| now < hold.until.max(hold.from + KNET_BACKOFF));
        for parts in self.merging_sides(nodes) {
            self.hold_parts(now, &parts, nodes);
        }
        let split = self.split_sides(nodes);
        self.pingers = nodes
            .iter()
            .map(|(&node, running)| (node, self.next_pinger(now, node, running, &split)))
            .collect();
    }

    /// Returns the former sides of each side that has merged since the last update:
    /// `[[{1, 2}, {3}]]` if node 3 has rejoined nodes 1 and 2.
    fn merging_sides(&self, nodes: &RunningNodes<'_>) -> Vec<Vec<BTreeSet<Node>>> {
        let mut sides: BTreeMap<usize, BTreeMap<Origin, BTreeSet<Node>>> = BTreeMap::new();
        for (&node, running) in nodes {
            if let Some(side) = running.answering_side() {
                let former = self.pingers.get(&node).and_then(|pinger| pinger.side);
                let origin = former.map_or(Origin::Alone(node), Origin::Side);
                sides
                    .entry(side)
                    .or_default()
                    .entry(origin)
                    .or_default()
                    .insert(node);
            }
        }
        let merging = sides.into_values().filter(|parts| parts.len() > 1);
        merging.map(|parts| parts.into_values().collect()).collect()
    }

    /// Returns the sides that have fallen apart since the last update.
    fn split_sides(&self, nodes: &RunningNodes<'_>) -> BTreeSet<usize> {
        let mut destinations: BTreeMap<usize, BTreeSet<Option<usize>>> = BTreeMap::new();
        for (node, pinger) in &self.pingers {
            if let Some(former) = pinger.side {
                let present = nodes.get(node).and_then(RunningNode::answering_side);
                destinations.entry(former).or_default().insert(present);
            }
        }
        destinations.retain(|_, sides| sides.len() > 1);
        destinations.into_keys().collect()
    }

    /// Returns a node's updated record after a change of the network. `split` has the sides that
    /// have just fallen apart.
    fn next_pinger(
        &self,
        now: Duration,
        node: Node,
        running: &RunningNode<'_>,
        split: &BTreeSet<usize>,
    ) -> Pinger {
        let side = running.answering_side();
        let is_paused = running.state == DaemonState::Paused;
        let Some(&before) = self.pingers.get(&node) else {
            return Pinger {
                side,
                is_paused,
                started_at: now,
                lost_at: now,
                pinged_at: None,
            };
        };
        let mut pinger = Pinger {
            side,
            is_paused,
            ..before
        };
        let has_lost_peer = before
            .side
            .is_some_and(|former| split.contains(&former) || side.is_none());
        // Links that are still down stay down, however short the next outage is.
        if has_lost_peer && self.holds_of(node, now).is_empty() {
            pinger.lost_at = now;
        }
        // A resumed node sends its overdue pings at once.
        if before.is_paused && side.is_some() {
            pinger.pinged_at = Some(now);
        }
        pinger
    }

    /// Holds each of the former sides (`parts`) of a merged side apart, until knet's pings have
    /// brought its links up.
    fn hold_parts(&mut self, now: Duration, parts: &[BTreeSet<Node>], nodes: &RunningNodes<'_>) {
        let pingers = || parts.iter().flatten().map(|node| self.pingers.get(node));
        // Nodes that start together are the beginning of a test, which need not wait for links.
        if pingers().flatten().all(|pinger| pinger.started_at == now) {
            return;
        }
        let merge = SideMerge {
            now,
            has_node_started: pingers().any(|pinger| pinger.is_none()),
            has_node_resumed: pingers().flatten().any(|pinger| pinger.is_paused),
        };
        let holds = Vec::from_iter(
            parts
                .iter()
                .filter_map(|part| self.hold_for(part, merge, nodes)),
        );
        let last = holds.iter().map(|hold| hold.until).max().unwrap_or(now);
        for mut hold in holds {
            if !self.has_ring_races {
                hold.until = last;
            }
            self.add_hold(hold);
        }
    }

    /// Returns the hold for one former side, or `None` if the outage was too short for any of its
    /// nodes to notice.
    fn hold_for(
        &self,
        part: &BTreeSet<Node>,
        merge: SideMerge,
        nodes: &RunningNodes<'_>,
    ) -> Option<Hold> {
        let previous = self.holds.iter().rfind(|hold| hold.nodes == *part);
        let backoff_from = previous.map(|hold| hold.from);
        let of_nodes = part
            .iter()
            .filter_map(|node| self.node_downtime(*node, &nodes[node], merge, backoff_from));
        let Downtime { down, up } = of_nodes.reduce(Downtime::span)?;

        let now = merge.now;
        let timing = nodes[part.first()?].config.timing();
        // A retransmitted token may pass before the links go down. Totem's `hold` is a little less
        // than the interval of retransmissions.
        let resent = now + Rng::new(self.seed ^ now.as_micros() as u64).below(timing.hold * 5 / 4);
        let from = if resent < down { down } else { down.min(now) };
        // Totem's timeouts run from the last token, which an idle ring may have held since before
        // the outage. Without ring races they run from the outage, so the hold must be longer to
        // have the same effect.
        let until = if self.has_ring_races {
            up
        } else {
            up + timing.hold
        };
        Some(Hold {
            nodes: part.clone(),
            from,
            until,
        })
    }

    /// Computes when a node has lost its last link and when it gets the first one back, for the
    /// outage that `merge` ends. Returns `None` if the outage was so short that knet kept one of
    /// the node's working links up. `backoff_from` is as in `Outage`.
    fn node_downtime(
        &self,
        node: Node,
        running: &RunningNode<'_>,
        merge: SideMerge,
        backoff_from: Option<Duration>,
    ) -> Option<Downtime> {
        // The numbers of the links whose bits are set in the mask.
        let links = (0..8).filter(|link| running.working_links & (1 << link) != 0);
        let of_links: Option<Vec<_>> = links
            .map(|link| self.link_downtime(node, running.config.pings(link)?, merge, backoff_from))
            .collect();
        of_links?.into_iter().reduce(Downtime::overlap)
    }

    /// Computes when knet marks one link of a node down and up again, for the outage that `merge`
    /// ends. Returns `None` if the outage was too short to notice.
    fn link_downtime(
        &self,
        node: Node,
        pings: Pings,
        merge: SideMerge,
        backoff_from: Option<Duration>,
    ) -> Option<Downtime> {
        let now = merge.now;
        // A node without a record has just started, and its links start down.
        let Some(pinger) = self.pingers.get(&node) else {
            return Some(Downtime {
                down: now,
                up: now + STARTUP + time_to_come_up(pings),
            });
        };
        let answered_from = if merge.has_node_started {
            now + STARTUP
        } else if merge.has_node_resumed && !pinger.is_paused {
            // The resumed peer answers the pings that have waited in its socket.
            now.saturating_sub(pings.timeout).max(pinger.lost_at)
        } else {
            now
        };
        let outage = Outage {
            lost_at: pinger.lost_at,
            answered_from,
            backoff_from,
        };
        let down = self.down_at(node, pings, outage);
        let first_ping = if pinger.is_paused {
            now
        } else {
            self.next_ping(node, pings, answered_from)
        };
        let up = first_ping + time_to_come_up(pings);
        // The link stays up if a pong comes before its timeout.
        (down <= first_ping.max(now)).then_some(Downtime { down, up })
    }

    /// Cuts a node off for the time that knet needs to switch to another link, after the link that
    /// carries the node's traffic has failed. Its peers switch only when their pings have timed
    /// out.
    pub(crate) fn fail_over(&mut self, node: Node, pings: Pings, now: Duration) {
        let outage = Outage {
            lost_at: now,
            answered_from: now,
            backoff_from: None,
        };
        let last = self
            .pingers
            .keys()
            .map(|any| self.down_at(*any, pings, outage))
            .max();
        self.add_hold(Hold {
            nodes: BTreeSet::from([node]),
            from: now,
            until: last.unwrap_or(now),
        });
    }

    /// Notes that a link with these ping settings has failed or works again. knet's status shows
    /// that only after some pings, so the cluster does not count as idle until then.
    pub(crate) fn link_changed(&mut self, pings: Pings, now: Duration) {
        let longest = ticks(pings.timeout).max(ticks(pings.interval) * (pings.pongs + 1));
        self.change_at(now + longest);
    }

    fn add_hold(&mut self, hold: Hold) {
        if !self.is_instant {
            self.changes.push(hold.from);
            self.change_at(hold.until);
            self.holds.push(hold);
        }
    }

    /// Notes that some link goes down or comes up at `time`, so that the cluster schedules an event
    /// for then and does not count as idle before.
    fn change_at(&mut self, time: Duration) {
        if !self.is_instant {
            self.changes.push(time);
            self.last_change = self.last_change.max(time);
        }
    }

    /// Computes when knet on `node` marks a link down and up again. Returns `None` if the outage is
    /// too short for the pings to time out.
    pub(crate) fn downtime(&self, node: Node, pings: Pings, outage: Outage) -> Option<Downtime> {
        if self.is_instant {
            return Some(Downtime {
                down: outage.lost_at,
                up: outage.answered_from,
            });
        }
        let down = self.down_at(node, pings, outage);
        let first_ping = self.next_ping(node, pings, outage.answered_from);
        let up = first_ping + time_to_come_up(pings);
        (down <= first_ping).then_some(Downtime { down, up })
    }

    /// Returns the time at which knet on `node` will mark a link down, if the `outage` lasts that
    /// long. That is one ping timeout after the last ping that was answered.
    fn down_at(&self, node: Node, pings: Pings, outage: Outage) -> Duration {
        let last_pong = self
            .next_ping(node, pings, outage.lost_at)
            .saturating_sub(ticks(pings.interval));
        // For some seconds after a link has gone down, knet multiplies the link's timeout by a
        // factor that falls by one each second.
        let timeout = |at: Duration| {
            let rest = outage.backoff_from.map_or(Duration::ZERO, |from| {
                (from + KNET_BACKOFF).saturating_sub(at)
            });
            pings.timeout * (rest.as_secs() as u32).max(1)
        };
        let mut at = last_pong + ticks(pings.timeout);
        while at - last_pong < timeout(at) {
            at += TICK;
        }
        at
    }

    /// Returns the time of a node's first ping at or after `time`.
    fn next_ping(&self, node: Node, pings: Pings, time: Duration) -> Duration {
        let interval = ticks(pings.interval);
        let known = self.pingers.get(&node).and_then(|pinger| pinger.pinged_at);
        // `phase` is the time of any one ping. Unless it is known, it is derived from the seed and
        // the node's id, and so never changes.
        let phase = known
            .unwrap_or_else(|| Rng::new(self.seed ^ u64::from(node.id().0) << 32).below(interval));
        let wait = (phase.as_micros() as i128 - time.as_micros() as i128)
            .rem_euclid(interval.as_micros() as i128);
        time + Duration::from_micros(wait as u64)
    }
}

/// Returns the time from the first answered ping until knet marks the link up.
fn time_to_come_up(pings: Pings) -> Duration {
    ticks(pings.interval) * pings.pongs
}

/// Rounds a time up to a multiple of 200 ms, because knet examines its timers only at that
/// interval.
fn ticks(time: Duration) -> Duration {
    TICK * (time.as_micros().div_ceil(TICK.as_micros()) as u32).max(1)
}
