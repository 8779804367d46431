//! Carries out the steps that break and repair the private network between real daemons. Each step
//! only changes the rules of the network, and the daemons notice that by themselves.

use quorate_scenario::log::LogEvent;
use quorate_scenario::{KNET_BACKOFF, Link, NodeId, Nodes as _, Operation};

use super::RealCluster;
use crate::network::SERVER;

impl RealCluster {
    /// Applies and logs an operation on the network.
    pub(super) fn change_network(&mut self, operation: &Operation) {
        self.network.change(|rules| rules.apply(operation));
        match *operation {
            Operation::Partition(ref groups) => {
                let ids = |group: &Vec<NodeId>| {
                    let nodes = group.iter().filter(|id| **id != SERVER);
                    nodes.map(|id| id.0).collect()
                };
                let groups = groups.iter().map(ids).collect();
                self.record(None, LogEvent::Partitioned { groups });
            }
            Operation::Heal => self.record(None, LogEvent::Healed),
            Operation::LinkDown(Link { node, link }) => {
                self.record(Some(node), LogEvent::LinkDown { link });
                self.warn_of_backoff(node);
            }
            Operation::LinkUp(Link { node, link }) => {
                self.record(Some(node), LogEvent::LinkUp { link })
            }
            _ => {
                let text = operation.to_string();
                self.record(None, LogEvent::Fault { client: None, text });
            }
        }
    }

    /// Warns if any corosync has started so recently that knet will be slow to notice a lost link.
    fn warn_of_backoff(&mut self, node: NodeId) {
        if self
            .up_since
            .values()
            .any(|at| self.now < *at + KNET_BACKOFF)
        {
            let text = "knet is up to ten times slower to leave a link that came up less than \
                10 s ago; for a cluster that has run longer, delay this step";
            self.warn(node, text.to_owned());
        }
    }
}
