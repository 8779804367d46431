//! Decides which nodes can exchange messages, given the partitions, cuts, links and node lists.
//!
//! Two nodes are connected if all of these conditions hold:
//!
//! - They are in the same partition, and no cut separates them.
//! - Each has the other in its node list.
//! - They have a common link that is up on both, and they agree on that link's addresses.
//!
//! The membership protocol needs disjoint sets of nodes, but this relation is not transitive. If A
//! reaches B and B reaches C, but A does not reach C, corosync may form one ring after another. The
//! model chooses a stable outcome instead: nodes with the same list and the same links stay
//! together, and the nodes with the lowest ids are joined by the nodes that all of them reach.
//!
//! The code distinguishes four kinds of sets of nodes:
//!
//! | set | its nodes |
//! |---|---|
//! | partition | were put together by the operation `partition` |
//! | island | are not separated by any `cut` |
//! | side | share a partition and an island, and packets pass between them |
//! | group | share a side, and [knet](crate::knet) has their links up, so they can form a ring |
//!
//! For example, after `partition` has separated node 3 from nodes 1 and 2, there are two sides and
//! two groups. After `heal` there is one side at once, but {1, 2} and {3} stay two groups until
//! knet's pings have brought the links up.
//!
//! A node has up to eight links, so a set of links is a `u8` in which bit N stands for link N.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use quorate_conf::ClusterConfig;
use quorate_engine::NodeId;
use quorate_scenario::DaemonState;

use crate::knet::{Downtime, Knet, Outage, RunningNode};
use crate::node::{Node, PerNode};
use crate::services::RunningConfig;

/// The properties of one node that decide which other nodes it is connected to.
#[derive(Clone, Debug, Default)]
struct Endpoint {
    state: DaemonState,
    partition: usize,
    island: usize,
    side: usize,
    group: usize,
    config: Arc<ClusterConfig>,
    /// The links in the node's configuration.
    links: u8,
    /// The links that the operation `link_down` has taken down.
    cut_links: u8,
    /// The nodes to which this node has configured links.
    known: Arc<BTreeSet<NodeId>>,
}

impl Endpoint {
    /// Returns the node's configured links that have not been taken down.
    fn links_up(&self) -> u8 {
        self.links & !self.cut_links
    }

    /// Returns whether two snapshots of one node agree in all that affects the status of its links.
    /// If so, `history` need not store the newer snapshot.
    fn is_like(&self, other: &Endpoint) -> bool {
        let parts = |of: &Endpoint| {
            (
                of.state,
                of.partition,
                of.island,
                of.links_up(),
                Arc::as_ptr(&of.known),
                Arc::as_ptr(&of.config),
            )
        };
        parts(self) == parts(other)
    }

    /// Returns whether this node can send on `link` to the node `id`, whose endpoint is `other`.
    /// The link is up only if this also holds in the other direction.
    ///
    /// This node must be running and not paused, have that link working, and know the other node
    /// under the right address. No partition or cut may separate the two.
    fn reaches(&self, id: NodeId, other: &Endpoint, link: usize) -> bool {
        (self.partition, self.island) == (other.partition, other.island)
            && has_link(self.links_up(), link)
            && self.known.contains(&id)
            && !has_link(self.config.moved_links(&other.config, id), link)
            && self.state.is_reachable()
    }
}

/// Running nodes that are alike to the network: they have the same configuration and working links,
/// and no partition or cut separates them. They all reach the same nodes, so connections are
/// computed once for the class instead of for each node.
#[derive(Debug)]
struct Class {
    island: usize,
    known: Arc<BTreeSet<NodeId>>,
    config: Arc<ClusterConfig>,
    /// The links that work on these nodes.
    links: u8,
    members: Vec<Node>,
}

impl Class {
    /// Returns whether a node has the same network settings as the nodes of this class. A node
    /// without a working link reaches nobody, so it fits no class and gets one of its own.
    fn fits(&self, node: &Endpoint) -> bool {
        let has_same_list = Arc::ptr_eq(&self.known, &node.known) || self.known == node.known;
        has_same_list
            && Arc::ptr_eq(&self.config, &node.config)
            && self.island == node.island
            && self.links == node.links_up()
            && self.links != 0
    }

    /// Returns whether packets pass between all nodes of this class and all nodes of `other`. That
    /// requires a common working link, no cut between them, and node lists that name each other.
    fn reaches(&self, other: &Class) -> bool {
        let knows = |one: &Class, other: &Class| {
            let mut members = other.members.iter();
            members.all(|member| one.known.contains(&member.id()))
        };
        let mut common = self.links & other.links;
        // A link is useless if the two configurations disagree on a member's address for that link.
        if !Arc::ptr_eq(&self.config, &other.config) {
            for member in self.members.iter().chain(&other.members) {
                common &= !self.config.moved_links(&other.config, member.id());
            }
        }
        self.island == other.island && common != 0 && knows(self, other) && knows(other, self)
    }
}

/// All nodes, and the sets within which they can exchange messages. A change of the network affects
/// the sides and groups only at the next call of [`regroup`](Self::regroup).
#[derive(Clone, Debug, Default)]
pub(crate) struct Network {
    nodes: BTreeMap<u32, Node>,
    endpoints: PerNode<Endpoint>,
    /// Every state that each node has had, with the time at which that state began. How often a
    /// link has gone up and down is computed from this on request, because updating counters for
    /// every pair of nodes would take too long.
    history: PerNode<Vec<(Duration, Endpoint)>>,
    /// The number of the default partition, which is the highest number in use. It contains every
    /// node that the last call of [`partition`](Self::partition) did not name, and every node added
    /// since.
    last_partition: usize,
    /// The cuts that are in effect. Each is a pair of sets of nodes, between which the network
    /// drops all packets.
    cuts: Vec<[BTreeSet<Node>; 2]>,
    /// Whether starting a node might create a *bridge*: a node with working links to two nodes that
    /// share no working link. The simulation does not model that.
    ///
    /// This is set when failed links form a bridge among all nodes, including those that are down.
    /// Each start is then checked, and refused if it would complete a bridge among running nodes.
    pub(crate) has_stopped_bridge: bool,
    /// The partition that contains `corosync-qnetd`, or `None` if all nodes reach that server.
    pub(crate) qnetd_partition: Option<usize>,
    pub(crate) knet: Knet,
}

impl Network {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            knet: Knet::new(seed),
            ..Self::default()
        }
    }

    pub(crate) fn add(&mut self, id: NodeId) -> Node {
        let endpoint = Endpoint {
            partition: self.last_partition,
            ..Endpoint::default()
        };
        self.history.add(id, Vec::new());
        let node = self.endpoints.add(id, endpoint);
        self.nodes.insert(id.0, node);
        node
    }

    pub(crate) fn node(&self, id: NodeId) -> Option<Node> {
        self.nodes.get(&id.0).copied()
    }

    /// Returns all nodes, in ascending order of their ids.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = Node> {
        self.nodes.values().copied()
    }

    pub(crate) fn state(&self, node: Node) -> DaemonState {
        self.endpoints[node].state
    }

    pub(crate) fn set_state(&mut self, node: Node, state: DaemonState) {
        self.endpoints[node].state = state;
    }

    pub(crate) fn group(&self, node: Node) -> usize {
        self.endpoints[node].group
    }

    pub(crate) fn side(&self, node: Node) -> usize {
        self.endpoints[node].side
    }

    /// Returns whether `node` belongs to `group`, and is neither down nor paused.
    pub(crate) fn reaches(&self, group: usize, node: Node) -> bool {
        self.group(node) == group && self.state(node).is_reachable()
    }

    /// Splits the network into partitions. `named` maps nodes to partition numbers below
    /// `partitions`, and all other nodes form one more partition.
    pub(crate) fn partition(&mut self, named: &BTreeMap<Node, usize>, partitions: usize) {
        self.last_partition = partitions;
        for node in self.nodes.values() {
            self.endpoints[*node].partition = named.get(node).copied().unwrap_or(partitions);
        }
    }

    /// Adds a cut. The simulation does not model a running node that still reaches two nodes that
    /// are cut apart. If there would be such a node, nothing changes and that node is the error.
    pub(crate) fn cut(&mut self, from: &[Node], to: &[Node]) -> Result<(), Node> {
        self.cuts
            .push([from, to].map(|end| end.iter().copied().collect()));
        let result = self.divide_into_islands(&self.running());
        if result.is_err() {
            self.cuts.pop();
        }
        result
    }

    /// Returns the nodes whose corosync is not down, including the paused nodes.
    pub(crate) fn running(&self) -> Vec<Node> {
        self.nodes()
            .filter(|node| self.state(*node) != DaemonState::Down)
            .collect()
    }

    pub(crate) fn has_cuts(&self) -> bool {
        !self.cuts.is_empty()
    }

    fn has_cut(&self, one: Node, other: Node) -> bool {
        let runs_from = |[from, to]: &[BTreeSet<Node>; 2], a, b| from.contains(a) && to.contains(b);
        self.cuts
            .iter()
            .any(|cut| runs_from(cut, &one, &other) || runs_from(cut, &other, &one))
    }

    /// Assigns each node its island. That is impossible if one of the `running` nodes still reaches
    /// two nodes that are cut apart. Then nothing changes, and that node is the error.
    pub(crate) fn divide_into_islands(&mut self, running: &[Node]) -> Result<(), Node> {
        let mut islands: Vec<Vec<Node>> = Vec::new();
        // The running nodes are placed first, because only their conflicts are errors.
        let stopped = self.nodes().filter(|node| !running.contains(node));
        for (position, node) in running.iter().copied().chain(stopped).enumerate() {
            let is_reached = |other: &Node| !self.has_cut(node, *other);
            // `own` is an island of which the node reaches all members. `foreign` is a node that it
            // reaches on any other island, which shows that some node bridges a cut.
            let own = islands
                .iter()
                .position(|island| island.iter().all(is_reached));
            let others = (0..islands.len()).filter(|island| Some(*island) != own);
            let foreign = others
                .flat_map(|island| &islands[island])
                .copied()
                .find(is_reached);
            match (own, foreign) {
                (Some(_), Some(_)) if position < running.len() => return Err(node),
                (None, Some(between)) if position < running.len() => return Err(between),
                (Some(own), _) => islands[own].push(node),
                (None, _) => islands.push(vec![node]),
            }
        }
        for (number, island) in islands.into_iter().enumerate() {
            for node in island {
                self.endpoints[node].island = number;
            }
        }
        Ok(())
    }

    /// Returns whether a partition, a cut or failed links keep all packets from passing between two
    /// nodes.
    pub(crate) fn are_cut_apart(&self, one: Node, other: Node) -> bool {
        let [first, second] = [one, other].map(|node| &self.endpoints[node]);
        let has_lost_links =
            first.links & second.links != 0 && first.links_up() & second.links_up() == 0;
        first.partition != second.partition || self.has_cut(one, other) || has_lost_links
    }

    /// Ends all partitions and cuts.
    pub(crate) fn heal(&mut self) {
        self.partition(&BTreeMap::new(), 0);
        self.qnetd_partition = None;
        self.cuts.clear();
        for &node in self.nodes.values() {
            self.endpoints[node].island = 0;
        }
    }

    /// Returns the ids of `nodes`, divided into the sets that partitions and cuts separate. Failed
    /// links are not considered.
    pub(crate) fn sides(&self, nodes: &[Node]) -> Vec<Vec<u32>> {
        let mut sides: BTreeMap<_, Vec<u32>> = BTreeMap::new();
        for &node in nodes {
            let endpoint = &self.endpoints[node];
            sides
                .entry((endpoint.partition, endpoint.island))
                .or_default()
                .push(node.id().0);
        }
        sides.into_values().collect()
    }

    /// Returns the nodes that a partition separates from `corosync-qnetd`.
    pub(crate) fn without_qnetd(&self) -> BTreeSet<Node> {
        let is_cut_off = |node: &Node| {
            self.qnetd_partition
                .is_some_and(|of_server| self.endpoints[*node].partition != of_server)
        };
        self.nodes().filter(is_cut_off).collect()
    }

    /// Takes one link of a node down or brings it up, and tells knet of the change.
    pub(crate) fn set_link(&mut self, node: Node, link: u8, up: bool, now: Duration) {
        let own = &self.endpoints[node];
        let is_running = own.state != DaemonState::Down;
        if let Some(pings) = own.config.pings(link.into()).filter(|_| is_running) {
            // If the link in use fails, no data passes until knet has switched to another.
            if !up && own.config.is_passive() && self.needs_failover(node, link) {
                self.knet.fail_over(node, pings, now);
            }
            self.knet.link_changed(pings, now);
        }
        if up {
            self.endpoints[node].cut_links &= !(1 << link);
        } else {
            self.endpoints[node].cut_links |= 1 << link;
        }
    }

    /// Returns whether `link` carries the traffic between `node` and some peer, while another
    /// common link could take over. In knet's passive mode, only the common link with the highest
    /// priority carries traffic.
    fn needs_failover(&self, node: Node, link: u8) -> bool {
        let own = &self.endpoints[node];
        let priority = |link: &u8| own.config.pings((*link).into()).map(|it| it.priority);
        let is_peer = |other: &Node| *other != node && self.reaches(own.group, *other);
        self.nodes().filter(is_peer).any(|peer| {
            let common = own.links_up() & self.endpoints[peer].links_up();
            let is_common = |link: &u8| has_link(common, usize::from(*link));
            // The links are listed backwards, so that the lowest number wins among equal
            // priorities.
            let in_use = (0..8).rev().filter(is_common).max_by_key(priority);
            common.count_ones() > 1 && in_use == Some(link)
        })
    }

    /// Returns a node among `all` that is a bridge: it has working links to two nodes that share no
    /// working link.
    ///
    /// `change` lets the caller test a change of a link before making it. It consists of a node,
    /// the number of one of its links, and whether that link will be up.
    pub(crate) fn bridge(&self, change: Option<(Node, u8, bool)>, all: &[Node]) -> Option<Node> {
        let links_of = |node: Node| {
            let own = &self.endpoints[node];
            match change.filter(|(changed, ..)| *changed == node) {
                Some((_, link, true)) => own.links_up() | (own.links & (1 << link)),
                Some((_, link, false)) => own.links_up() & !(1 << link),
                None => own.links_up(),
            }
        };
        // Nodes with equal links are equivalent, so the first node stands for each set of links.
        let sets = BTreeMap::from_iter(all.iter().rev().map(|node| (links_of(*node), *node)));
        let is_bridge = |middle: u8| {
            let reached = || sets.keys().filter(|links| *links & middle != 0);
            reached().any(|one| reached().any(|other| one & other == 0))
        };
        sets.iter()
            .find(|(links, _)| is_bridge(**links))
            .map(|(_, node)| *node)
    }

    /// Discards all but the latest state of each node, to keep clones of the cluster small. The
    /// counts of ups and downs in [`link_status`](Self::link_status) then start again.
    pub(crate) fn forget_history(&mut self) {
        for node in self.nodes.values() {
            let history = &mut self.history[*node];
            history.drain(..history.len().saturating_sub(1));
        }
    }

    /// Returns the status of a link from the first node to the second: whether the link is up, how
    /// often it has gone down, and how often it has come up since the first node's start. As in
    /// knet, a link starts down, which counts as going down once.
    pub(crate) fn link_status(
        &self,
        nodes: [Node; 2],
        link: usize,
        now: Duration,
    ) -> (bool, u32, u32) {
        let [own, peer] = nodes;
        let start = self.started_at(own).unwrap_or(now);
        // The times since that start at which either node's state has changed.
        let states = self.history[own].iter().chain(&self.history[peer]);
        let changes: BTreeSet<Duration> = states.map(|(at, _)| start.max(*at)).collect();
        let pings = self.endpoints[own].config.pings(link);
        // The link follows the network at once if it has no pings, or comes up for the first time.
        let downtime = |ups: u32, lost_at, answered_from| match pings {
            Some(pings) if ups > 0 => {
                let outage = Outage {
                    lost_at,
                    answered_from,
                    backoff_from: None,
                };
                self.knet.downtime(own, pings, outage)
            }
            _ => Some(Downtime {
                down: lost_at,
                up: answered_from,
            }),
        };
        // Replay both nodes' histories. `lost_at` is the beginning of the current outage, and an
        // outage counts only if knet has noticed it.
        let mut ups = 0;
        let mut is_down = false;
        let mut lost_at = Some(start);
        for time in changes {
            if !self.passed_packets(nodes, link, time) {
                lost_at.get_or_insert(time);
                continue;
            }
            let noticed = lost_at.and_then(|at| downtime(ups, at, time));
            lost_at = None;
            if let Some(Downtime { down, up }) = noticed {
                is_down = (down..up).contains(&now);
                ups += u32::from(up <= now);
            }
        }
        // An outage that still lasts shows once the pings have timed out, or at once if the peer's
        // corosync has stopped.
        let has_stopped = self.state(peer) == DaemonState::Down;
        let goes_down = |at| downtime(ups, at, now).is_some_and(|it| it.down <= now);
        is_down |= lost_at.is_some_and(|at| has_stopped || goes_down(at));
        // The link has gone down once before each time that it came up, and once more if it is
        // down.
        (!is_down, ups + u32::from(is_down), ups)
    }

    /// Returns when a node's running corosync has started, or `None` if the node is down.
    fn started_at(&self, node: Node) -> Option<Duration> {
        let mut runs = self.history[node].rsplit(|(_, it)| it.state == DaemonState::Down);
        // The first piece from the end is the latest run.
        runs.next()?.first().map(|(at, _)| *at)
    }

    /// Returns the state that a node had at `time`, or `None` if its history begins later.
    fn endpoint_at(&self, node: Node, time: Duration) -> Option<&Endpoint> {
        let history = &self.history[node];
        let count = history.partition_point(|(at, _)| *at <= time);
        history[..count].last().map(|(_, endpoint)| endpoint)
    }

    /// Returns whether a link between two nodes passed packets in both directions at `time`.
    fn passed_packets(&self, [one, other]: [Node; 2], link: usize, time: Duration) -> bool {
        let [first, second] = [one, other].map(|node| self.endpoint_at(node, time));
        first.zip(second).is_some_and(|(first, second)| {
            first.reaches(other.id(), second, link) && second.reaches(one.id(), first, link)
        })
    }

    /// Recomputes the sides and the groups. `config_of` returns the configuration that a node runs
    /// with. Returns whether any running node has changed its group.
    pub(crate) fn regroup<'a>(
        &mut self,
        now: Duration,
        config_of: impl Fn(Node) -> &'a RunningConfig,
    ) -> bool {
        // Refresh each endpoint, and sort the running nodes of each partition into classes.
        let mut partitions: BTreeMap<usize, Vec<Class>> = BTreeMap::new();
        for &node in self.nodes.values() {
            let endpoint = &mut self.endpoints[node];
            let running = config_of(node);
            endpoint.links = running.links();
            endpoint.known = Arc::clone(&running.known);
            endpoint.config = Arc::clone(&running.config);
            let history = &mut self.history[node];
            let latest = history.last();
            if latest.is_none_or(|(_, latest)| !latest.is_like(endpoint)) {
                history.push((now, endpoint.clone()));
            }
            if endpoint.state == DaemonState::Down {
                (endpoint.side, endpoint.group) = (endpoint.partition, endpoint.partition);
                continue;
            }
            let classes = partitions.entry(endpoint.partition).or_default();
            match classes.iter_mut().find(|class| class.fits(endpoint)) {
                Some(class) => class.members.push(node),
                None => classes.push(Class {
                    island: endpoint.island,
                    known: Arc::clone(&endpoint.known),
                    config: Arc::clone(&endpoint.config),
                    links: endpoint.links_up(),
                    members: vec![node],
                }),
            }
        }
        let first_unused = self.assign_sides(partitions);
        self.assign_groups(now, first_unused)
    }

    /// Assigns each running node its side, and returns the first unused number. `partitions` has
    /// the classes of each partition. One partition can contain several sides, because cuts, failed
    /// links and differing node lists separate nodes too.
    fn assign_sides(&mut self, partitions: BTreeMap<usize, Vec<Class>>) -> usize {
        let mut unused = self.last_partition + 1;
        for (partition, classes) in partitions {
            // Each class joins the first side of which it reaches all classes. The first side has
            // the partition's number, and further sides get unused numbers.
            let mut sides: Vec<(usize, Vec<Class>)> = vec![(partition, Vec::new())];
            for class in classes {
                let all_reach = |side: &[Class]| side.iter().all(|other| other.reaches(&class));
                match sides.iter_mut().find(|(_, side)| all_reach(side)) {
                    Some((_, side)) => side.push(class),
                    None => {
                        sides.push((unused, vec![class]));
                        unused += 1;
                    }
                }
            }
            for (number, classes) in sides {
                for node in classes.into_iter().flat_map(|class| class.members) {
                    self.endpoints[node].side = number;
                }
            }
        }
        unused
    }

    /// Assigns each running node its group, and returns whether any node's group has changed.
    ///
    /// Nodes that still wait for their links get new numbers, starting at `first`. Any other node
    /// gets the number of its side.
    fn assign_groups(&mut self, now: Duration, first: usize) -> bool {
        let mut facts = BTreeMap::new();
        for node in self.running() {
            let endpoint = &self.endpoints[node];
            let running = RunningNode {
                state: endpoint.state,
                side: endpoint.side,
                config: &endpoint.config,
                working_links: endpoint.links_up(),
            };
            facts.insert(node, running);
        }
        self.knet.update(now, &facts);
        // The nodes of one side that wait for the same links share a new number.
        let mut numbers = BTreeMap::new();
        let mut has_changed = false;
        for node in Vec::from_iter(facts.into_keys()) {
            let endpoint = &mut self.endpoints[node];
            let holds = self.knet.holds_of(node, now);
            let next = first + numbers.len();
            let group = if holds.is_empty() {
                endpoint.side
            } else {
                *numbers.entry((endpoint.side, holds)).or_insert(next)
            };
            has_changed |= endpoint.group != group;
            endpoint.group = group;
        }
        has_changed
    }
}

fn has_link(links: u8, link: usize) -> bool {
    links & (1 << link) != 0
}
