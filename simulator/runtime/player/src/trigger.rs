//! Counts the calls or events that a step waits for.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_cluster::Cluster;
use quorate_scenario::fault::Call;
use quorate_scenario::{
    ClusterEvent, EVENT_TIMEOUT, EventTrigger, NodeId, Nodes, Since, Trigger, When,
};

/// What has happened since the previous step.
#[derive(Clone, Debug, Default)]
pub(super) struct Counter {
    count: u64,
    /// The cluster's count of the event when counting began.
    start: Option<u64>,
    /// When the awaited call or event came.
    came_at: Option<Duration>,
    /// The number of rings that each node had entered at the previous step.
    rings: Option<BTreeMap<NodeId, u64>>,
    has_joined: bool,
}

impl Counter {
    pub(super) fn count(&self) -> u64 {
        self.count
    }

    /// Returns whether it is the awaited call, or a later one.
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

    /// Takes note of the rings so far, unless that has been done since the previous step.
    pub(super) fn remember_rings(&mut self, cluster: &Cluster) {
        let all = || {
            cluster
                .nodes()
                .map(|node| (node, rings(node, cluster)))
                .collect()
        };
        self.rings.get_or_insert_with(all);
    }

    fn has_new_peers(&mut self, node: NodeId, cluster: &Cluster) -> bool {
        self.remember_rings(cluster);
        self.rings.as_ref().and_then(|all| all.get(&node)) < Some(&rings(node, cluster))
            && Nodes::votequorum(cluster, node).is_some_and(|status| status.members.len() > 1)
    }

    /// Counts the events since the last time.
    pub(super) fn observe(&mut self, trigger: &EventTrigger, cluster: &Cluster) {
        let counts = |node: &_| trigger.nodes.is_empty() || trigger.nodes.contains(node);
        let nodes = cluster.nodes().filter(counts);
        let total: u64 = nodes
            .map(|node| cluster.progress(node).count(trigger.event))
            .sum();
        self.count = total - *self.start.get_or_insert(total);
        if self.count >= trigger.nth {
            self.came_at.get_or_insert(cluster.now());
        }
    }

    /// The time of the step unless the call comes first; `None` if only the call can make it due.
    pub(super) fn call_due(&self, trigger: &Trigger, previous: Duration) -> Option<Duration> {
        let wait = trigger.or_after.filter(|_| self.count < trigger.nth)?;
        Some(previous + wait)
    }

    /// The time of the step unless the event comes first.
    pub(super) fn event_due(&self, trigger: &EventTrigger, previous: Duration) -> Duration {
        match self.came_at {
            Some(at) => at + trigger.delay,
            None => previous + trigger.or_after.unwrap_or(EVENT_TIMEOUT),
        }
    }

    /// The name of the call or event, if the step waited for one and it came.
    pub(super) fn came(&self, when: &When) -> Option<String> {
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

    /// The expectation and its failure, if the step runs without a call or event that it requires.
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

fn rings(node: NodeId, cluster: &Cluster) -> u64 {
    cluster.progress(node).count(ClusterEvent::Membership)
}
