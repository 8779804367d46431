//! Carries out the steps that break and repair the private network between real daemons. Each step
//! only changes the [`Rules`] of the network, and the daemons notice that by themselves.

use quorate_scenario::log::LogEvent;
use quorate_scenario::{Cut, KNET_BACKOFF, NodeId, Nodes as _, PacketLoss};

use super::RealCluster;
use crate::network::{Rules, SERVER};

impl RealCluster {
    /// Splits the network into these groups, which replace an earlier partition.
    pub(super) fn partition(&mut self, groups: &[Vec<NodeId>]) {
        self.network.change(|rules| rules.groups = groups.to_vec());
        let ids = |group: &Vec<NodeId>| {
            let nodes = group.iter().filter(|id| **id != SERVER);
            nodes.map(|id| id.0).collect()
        };
        let groups = groups.iter().map(ids).collect();
        self.record(None, LogEvent::Partitioned { groups });
    }

    /// Ends partitions, cuts and packet loss. Links that are down stay down.
    pub(super) fn heal(&mut self) {
        self.network.change(|rules| {
            *rules = Rules {
                links_down: rules.links_down.clone(),
                ..Rules::default()
            }
        });
        self.record(None, LogEvent::Healed);
    }

    /// Drops all packets from `cut.from` to `cut.to`, and optionally in the other direction.
    pub(super) fn cut(&mut self, cut: &Cut) {
        self.network.change(|rules| {
            for &from in &cut.from {
                for &to in &cut.to {
                    rules.cuts.insert((from, to));
                    if cut.both_ways {
                        rules.cuts.insert((to, from));
                    }
                }
            }
        });
    }

    /// Makes the network drop a percentage of the packets from and to one node.
    pub(super) fn lose_packets(&mut self, loss: &PacketLoss) {
        self.network
            .change(|rules| rules.loss.insert(loss.node, loss.percent));
    }

    /// Cuts one link of a node. Warns if any corosync has started so recently that knet will be
    /// slow to notice the cut.
    pub(super) fn link_down(&mut self, node: NodeId, link: u8) {
        self.network
            .change(|rules| rules.links_down.insert((node, link.into())));
        self.record(Some(node), LogEvent::LinkDown { link });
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

    pub(super) fn link_up(&mut self, node: NodeId, link: u8) {
        self.network
            .change(|rules| rules.links_down.remove(&(node, link.into())));
        self.record(Some(node), LogEvent::LinkUp { link });
    }
}
