//! knet's links, which go down and come up by their pings, and so some time after the network does.
//!
//! Each node pings all others at its own moments. It marks a link down when no pong has come for the timeout, and up again with
//! the pong that follows `knet_pong_count` others. A link carries data only while both ends have it up.
//!
//! Real links come up one by one, and totem may form rings from any of them. Here a part of the cluster that was apart is
//! [held](Hold) apart as a whole, until the last of its nodes has its links up.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_conf::{ClusterConfig, Pings};
use quorate_random::Rng;
use quorate_scenario::{DaemonState, KNET_BACKOFF};

use crate::node::Node;

/// The interval at which knet looks at its links: `KNET_THREADS_TIMERES`.
const TICK: Duration = Duration::from_millis(200);

/// The time from the start of corosync to its first ping, as measured.
const STARTUP: Duration = Duration::from_millis(600);

/// A time in which some nodes exchange no data with the others, although packets pass.
#[derive(Clone, Debug)]
struct Hold {
    nodes: BTreeSet<Node>,
    from: Duration,
    until: Duration,
}

/// A running node.
#[derive(Clone, Copy, Debug)]
struct Pinger {
    state: DaemonState,
    /// The group in which packets reach it.
    group: usize,
    started_at: Duration,
    /// When it last lost a peer, or stopped answering.
    lost_at: Duration,
    /// A time at which it has sent pings, unless the seed decides that.
    pinged_at: Option<Duration>,
}

/// How the path between two nodes was interrupted.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Outage {
    pub(crate) lost_at: Duration,
    /// From when pings count that are answered, which a paused peer does late.
    pub(crate) answered_from: Duration,
    /// When the link last went down, if that still raises its timeout.
    pub(crate) backoff_from: Option<Duration>,
}

/// A running node's state, group and configuration, and a bit for each link that works.
pub(crate) type Facts<'a> = (DaemonState, usize, &'a ClusterConfig, u8);

#[derive(Clone, Debug, Default)]
pub(crate) struct Knet {
    seed: u64,
    /// Whether links follow the network at once.
    pub(crate) is_instant: bool,
    pub(crate) has_ring_races: bool,
    pingers: BTreeMap<Node, Pinger>,
    /// Also those that have ended within [`KNET_BACKOFF`].
    holds: Vec<Hold>,
    /// The times at which a link changes and that have not been taken, and the last of all.
    changes: Vec<Duration>,
    last_change: Duration,
}

impl Knet {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            seed,
            ..Self::default()
        }
    }

    /// Whether no link is going to change.
    pub(crate) fn is_steady(&self, now: Duration) -> bool {
        now >= self.last_change
    }

    /// Whether links have changed so recently that the cluster may just have become idle again.
    pub(crate) fn has_just_changed(&self, now: Duration) -> bool {
        !self.last_change.is_zero() && now <= self.last_change + Duration::from_secs(1)
    }

    pub(crate) fn take_changes(&mut self) -> Vec<Duration> {
        std::mem::take(&mut self.changes)
    }

    /// The holds that a node is in. Nodes exchange data only if these are the same.
    pub(crate) fn holds_of(&self, node: Node, now: Duration) -> Vec<usize> {
        let applies =
            |hold: &Hold| (hold.from..hold.until).contains(&now) && hold.nodes.contains(&node);
        (0..self.holds.len())
            .filter(|at| applies(&self.holds[*at]))
            .collect()
    }

    /// Follows the network, given all running nodes.
    pub(crate) fn update(&mut self, now: Duration, nodes: &BTreeMap<Node, Facts<'_>>) {
        if self.is_instant {
            return;
        }
        self.holds
            .retain(|hold| now < hold.until.max(hold.from + KNET_BACKOFF));
        let side = |state: DaemonState, group| state.is_reachable().then_some(group);
        // The sides to which the nodes of each former side have gone, and the former sides of each present one. A node that has
        // started or was resumed is a side of its own.
        let mut went: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        let mut came: BTreeMap<usize, BTreeMap<_, BTreeSet<Node>>> = BTreeMap::new();
        for (node, pinger) in &self.pingers {
            let present = nodes.get(node).and_then(|facts| side(facts.0, facts.1));
            went.entry(side(pinger.state, pinger.group))
                .or_default()
                .insert(present);
        }
        for (&node, &(_, group, ..)) in nodes.iter().filter(|(_, facts)| facts.0.is_reachable()) {
            let former = self
                .pingers
                .get(&node)
                .and_then(|it| side(it.state, it.group));
            let parts = came.entry(group).or_default();
            parts.entry(former.ok_or(node)).or_default().insert(node);
        }
        for parts in came.into_values().filter(|parts| parts.len() > 1) {
            self.merge(now, &Vec::from_iter(parts.into_values()), nodes);
        }
        let before = std::mem::take(&mut self.pingers);
        for (&node, &(state, group, ..)) in nodes {
            let mut pinger = before.get(&node).copied().unwrap_or(Pinger {
                state,
                group,
                started_at: now,
                lost_at: now,
                pinged_at: None,
            });
            let former = before.get(&node).and_then(|it| side(it.state, it.group));
            let has_lost = former.is_some() && (went[&former].len() > 1 || !state.is_reachable());
            // Links that are still down stay so, however short the next outage is.
            if has_lost && self.holds_of(node, now).is_empty() {
                pinger.lost_at = now;
            }
            if pinger.state == DaemonState::Paused && state.is_reachable() {
                pinger.pinged_at = Some(now);
            }
            self.pingers.insert(
                node,
                Pinger {
                    state,
                    group,
                    ..pinger
                },
            );
        }
    }

    /// Holds those of the parts that packets now pass between whose links have gone down.
    fn merge(
        &mut self,
        now: Duration,
        parts: &[BTreeSet<Node>],
        nodes: &BTreeMap<Node, Facts<'_>>,
    ) {
        let all = || parts.iter().flatten().map(|node| self.pingers.get(node));
        // Nodes that start together are the beginning of a test, which need not wait for their links.
        if all().flatten().all(|pinger| pinger.started_at == now) {
            return;
        }
        let has_started = all().any(|pinger| pinger.is_none());
        let has_resumed = all()
            .flatten()
            .any(|pinger| pinger.state == DaemonState::Paused);
        let mut holds = Vec::new();
        for part in parts {
            let mut earlier = self.holds.iter().rev();
            let backoff_from = earlier
                .find(|hold| hold.nodes == *part)
                .map(|hold| hold.from);
            let of_link = |node: Node, pings: Pings| {
                let Some(pinger) = self.pingers.get(&node) else {
                    return Some((now, now + STARTUP + ticks(pings.interval) * pings.pongs));
                };
                let is_resumed = pinger.state == DaemonState::Paused;
                let answered_from = match (has_started, has_resumed && !is_resumed) {
                    (true, _) => now + STARTUP,
                    (false, true) => now.saturating_sub(pings.timeout).max(pinger.lost_at),
                    (false, false) => now,
                };
                let outage = Outage {
                    lost_at: pinger.lost_at,
                    answered_from,
                    backoff_from,
                };
                let down = self.down_at(node, pings, outage);
                let first = if is_resumed {
                    now
                } else {
                    self.next_ping(node, pings, answered_from)
                };
                (down <= first.max(now))
                    .then(|| (down, first + ticks(pings.interval) * pings.pongs))
            };
            // A node needs one of its links, and the part needs all of its nodes.
            let of_node = |node: &Node| {
                let (.., config, works) = nodes[node];
                let links = (0..8).filter(|link| works & 1 << link != 0);
                let times = links.map(|link| of_link(*node, config.pings(link)?));
                times.reduce(|one, other| {
                    one.zip(other).map(|(a, b)| (a.0.max(b.0), a.1.min(b.1)))
                })?
            };
            let times = part.iter().filter_map(of_node);
            let Some((down, up)) = times.reduce(|a, b| (a.0.min(b.0), a.1.max(b.1))) else {
                continue;
            };
            let Some(timing) = part.first().map(|node| nodes[node].2.timing()) else {
                continue;
            };
            // Before the links go down, a token may pass that is sent again. `hold` is a little less than that interval.
            let resent =
                now + Rng::new(self.seed ^ now.as_micros() as u64).below(timing.hold * 5 / 4);
            let from = if resent < down { down } else { down.min(now) };
            // Totem's timeouts run from the last token, which an idle ring may have held since before the outage. Without
            // ring races they run from the outage, so that it must be longer to have the same effect.
            let margin = if self.has_ring_races {
                Duration::ZERO
            } else {
                timing.hold
            };
            holds.push((part.clone(), from, up + margin));
        }
        // Only ring races let some parts merge before the others.
        let last = holds.iter().map(|hold| hold.2).max().unwrap_or(now);
        for (part, from, until) in holds {
            self.hold(part, from, if self.has_ring_races { until } else { last });
        }
    }

    /// A node loses the link that carries its traffic, and has another. Its peers use that when their pings have timed out.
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
        self.hold(BTreeSet::from([node]), now, last.unwrap_or(now));
    }

    /// Takes note that a link of a node has failed or works again, which its status shows only later.
    pub(crate) fn link_changed(&mut self, pings: Pings, now: Duration) {
        let longest = ticks(pings.timeout).max(ticks(pings.interval) * (pings.pongs + 1));
        self.change_at(now + longest);
    }

    fn hold(&mut self, nodes: BTreeSet<Node>, from: Duration, until: Duration) {
        if !self.is_instant {
            self.holds.push(Hold { nodes, from, until });
            self.changes.push(from);
            self.change_at(until);
        }
    }

    fn change_at(&mut self, time: Duration) {
        if !self.is_instant {
            self.changes.push(time);
            self.last_change = self.last_change.max(time);
        }
    }

    /// When a node marks a link down and up again; `None` if it does not notice the outage.
    pub(crate) fn down_and_up(
        &self,
        node: Node,
        pings: Pings,
        outage: Outage,
    ) -> Option<[Duration; 2]> {
        if self.is_instant {
            return Some([outage.lost_at, outage.answered_from]);
        }
        let (down, first) = (
            self.down_at(node, pings, outage),
            self.next_ping(node, pings, outage.answered_from),
        );
        (down <= first).then(|| [down, first + ticks(pings.interval) * pings.pongs])
    }

    /// When a node marks a link down, unless a pong comes before.
    fn down_at(&self, node: Node, pings: Pings, outage: Outage) -> Duration {
        let last_pong = self
            .next_ping(node, pings, outage.lost_at)
            .saturating_sub(ticks(pings.interval));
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

    /// A node's first ping from this time on.
    fn next_ping(&self, node: Node, pings: Pings, time: Duration) -> Duration {
        let interval = ticks(pings.interval);
        let known = self.pingers.get(&node).and_then(|pinger| pinger.pinged_at);
        let phase = known
            .unwrap_or_else(|| Rng::new(self.seed ^ u64::from(node.id().0) << 32).below(interval));
        let wait = (phase.as_micros() as i128 - time.as_micros() as i128)
            .rem_euclid(interval.as_micros() as i128);
        time + Duration::from_micros(wait as u64)
    }
}

/// The time that knet takes to notice that this one has passed.
fn ticks(time: Duration) -> Duration {
    TICK * (time.as_micros().div_ceil(TICK.as_micros()) as u32).max(1)
}
