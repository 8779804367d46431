//! Counts the calls or events that a scenario's step waits for, which are the step's *trigger*.
//!
//! A step with `on_call` runs at the `nth` call of a function by a program, and a step with
//! `on_event` at the `nth` event of a kind, such as a delivery or a new ring. Both count from the
//! previous step. With `since`, calls count only after a `cpg_join` or a new ring. With `or_after`,
//! the step runs after that time even if its trigger has not come.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::Cluster;
use quorate_scenario::fault::Call;
use quorate_scenario::{
    ClusterEvent, EVENT_TIMEOUT, EventTrigger, NodeId, Nodes, Since, Trigger, When,
};

/// Counts the calls or events that the next step waits for. The count begins at the previous step.
#[derive(Clone, Debug, Default)]
pub(super) struct TriggerCounter {
    count: u64,
    /// The nodes' total of the awaited events at the first call of `observe`. The nodes count over
    /// the whole run, so this is subtracted from their total.
    start: Option<u64>,
    /// When the `nth` event came, or `None` until then. The step's delay counts from this time.
    came_at: Option<Duration>,
    /// How many rings each node had entered when the previous step ran, for `since = "membership"`.
    /// `None` until `remember_rings` takes this snapshot.
    rings: Option<BTreeMap<NodeId, u64>>,
    /// Whether any program has called `cpg_join` since the previous step, for `since = "join"`.
    has_joined: bool,
}

impl TriggerCounter {
    pub(super) fn count(&self) -> u64 {
        self.count
    }

    /// Counts a call if `trigger` waits for it. Returns whether the call makes the step due.
    pub(super) fn call(&mut self, trigger: &Trigger, call: &Call, cluster: &Cluster) -> bool {
        let counts = match trigger.since {
            None => true,
            Some(Since::Join) => self.has_joined,
            Some(Since::Membership) => self.has_new_peers(call.node, cluster),
        };
        self.has_joined |= call.function.name == "cpg_join";
        let matches = counts && trigger.matches(call);
        self.count += u64::from(matches);
        matches && self.count >= trigger.nth
    }

    /// Takes a snapshot of how many rings each node has entered, at most once for each step.
    pub(super) fn remember_rings(&mut self, cluster: &Cluster) {
        let all = || {
            cluster
                .nodes()
                .map(|node| (node, rings(node, cluster)))
                .collect()
        };
        self.rings.get_or_insert_with(all);
    }

    /// Returns whether `node` has entered a ring since the previous step, and is not alone in its
    /// ring now, as `since = "membership"` requires.
    fn has_new_peers(&mut self, node: NodeId, cluster: &Cluster) -> bool {
        self.remember_rings(cluster);
        // A node without a remembered count has `None`, which is less than any count.
        self.rings.as_ref().and_then(|all| all.get(&node)) < Some(&rings(node, cluster))
            && Nodes::votequorum(cluster, node).is_some_and(|status| status.members.len() > 1)
    }

    /// Counts the events that `trigger` waits for, and records the time at which the `nth` has
    /// come.
    pub(super) fn observe(&mut self, trigger: &EventTrigger, cluster: &Cluster) {
        let counts = |node: &_| trigger.nodes.is_empty() || trigger.nodes.contains(node);
        // A node that a reload has removed stays in the sum, so that the sum never falls.
        let nodes = cluster.known_nodes().filter(counts);
        let total: u64 = nodes
            .map(|node| cluster.progress(node).count(trigger.event))
            .sum();
        self.count = total - *self.start.get_or_insert(total);
        if self.count >= trigger.nth {
            self.came_at.get_or_insert(cluster.now());
        }
    }

    /// Returns when a step with `on_call` stops waiting and runs anyway, given the time of the
    /// `previous` step. Returns `None` if the step has no `or_after`, or its call has come.
    pub(super) fn call_due(&self, trigger: &Trigger, previous: Duration) -> Option<Duration> {
        let wait = trigger.or_after.filter(|_| self.count < trigger.nth)?;
        Some(previous + wait)
    }

    /// Returns when a step with `on_event` runs. Once its event has come, that is the event's time
    /// plus the step's delay. Until then it is the step's timeout, counted from the `previous`
    /// step.
    pub(super) fn event_due(&self, trigger: &EventTrigger, previous: Duration) -> Duration {
        match self.came_at {
            Some(at) => at + trigger.delay,
            None => previous + trigger.or_after.unwrap_or(EVENT_TIMEOUT),
        }
    }

    /// Returns a label for the run's coverage, such as `on_call cpg_join`, if the step has a
    /// trigger and that trigger has come.
    pub(super) fn fired(&self, when: &When) -> Option<String> {
        match when {
            When::Call(call) if self.count >= call.nth => {
                Some(format!("on_call {}", call.function.name))
            }
            When::Event(event) if self.count >= event.nth => {
                Some(format!("on_event {}", event.event))
            }
            _ => None,
        }
    }

    /// Returns the name and the failure of a check, if the step's trigger has not come and the step
    /// has no `or_after`.
    pub(super) fn missed(&self, when: &When) -> Option<(String, String)> {
        let count = self.count;
        match when {
            When::Call(Trigger {
                function,
                nth,
                or_after: None,
                ..
            }) if count < *nth => Some((
                format!("{} is called, {nth} times", function.name),
                format!("it was called {count} times"),
            )),
            When::Event(EventTrigger {
                event,
                nth,
                or_after: None,
                ..
            }) if count < *nth => Some((
                format!("the event {event} happens {nth} times"),
                format!("it happened {count} times in {EVENT_TIMEOUT:?}"),
            )),
            _ => None,
        }
    }
}

/// Returns the number of rings that a node has entered.
fn rings(node: NodeId, cluster: &Cluster) -> u64 {
    cluster.progress(node).count(ClusterEvent::Membership)
}
