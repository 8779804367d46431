//! Private clusters of real daemons, in the namespaces and the network of `quorate-machines`.
//!
//! They do not use its `RealCluster`, which rewrites corosync.conf, gives up root's privileges and connects an agent to each
//! daemon. Tests of the client libraries need their file as it is, several users, and a daemon without other clients.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use parking_lot::Mutex;
use quorate_engine::NodeId;
use quorate_machines::{Mount, Network};

use crate::config::Settings;
use crate::namespace::NodeSpace;
use crate::node::Node;
use crate::probe::State;
use crate::random::is_long;
use crate::requirements::Requirements;
use crate::scratch::Scratch;
use crate::wait::wait_until;

/// The address of [`Cluster::server`].
pub const SERVER_ADDRESS: IpAddr = address(1, 254);

/// A node's address on one of its two links.
pub(crate) const fn address(link: u8, node: u32) -> IpAddr {
    IpAddr::V4(Ipv4Addr::new(10, 77, link, node as u8))
}

/// Transport between the daemons.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// The default of corosync 3.
    Knet,
    /// Plain UDP, as in older clusters.
    Udpu,
}

/// Builds a cluster.
#[derive(Clone, Debug)]
#[must_use]
pub struct Builder {
    settings: Settings,
}

impl Builder {
    /// Sets the number of nodes, with ids from 1.
    pub fn nodes(mut self, nodes: usize) -> Self {
        self.settings.nodes = nodes;
        self
    }

    /// Transport between the daemons.
    pub fn transport(mut self, transport: Transport) -> Self {
        self.settings.transport = transport;
        self
    }

    /// Gives each node a second link.
    pub fn two_links(mut self) -> Self {
        self.settings.two_links = true;
        self
    }

    /// Sets the token timeout in milliseconds. A silent node is removed after about twice this time.
    pub fn token(mut self, milliseconds: u32) -> Self {
        self.settings.token = milliseconds;
        self
    }

    /// Sets the votes of the nodes, in the order of their ids.
    pub fn votes(mut self, votes: &[u32]) -> Self {
        self.settings.votes = votes.to_vec();
        self
    }

    /// Adds lines to the `quorum` section.
    pub fn quorum(mut self, lines: &str) -> Self {
        self.settings.quorum.push_str(lines);
        self.settings.quorum.push('\n');
        self
    }

    /// Adds lines to the `totem` section.
    pub fn totem(mut self, lines: &str) -> Self {
        self.settings.totem.push_str(lines);
        self.settings.totem.push('\n');
        self
    }

    /// Adds lines to the `system` section, `qb_ipc_type: socket` for example. The daemons have real-time
    /// priority only with `sched_rr: yes`.
    pub fn system(mut self, lines: &str) -> Self {
        self.settings.system.push_str(lines);
        self.settings.system.push('\n');
        self
    }

    /// Adds a section, such as `uidgid { uid: nobody }` with line breaks.
    pub fn section(mut self, text: &str) -> Self {
        self.settings.sections.push_str(text);
        self.settings.sections.push('\n');
        self
    }

    /// Starts the daemons and waits until all are members of one cluster.
    ///
    /// # Panics
    ///
    /// After a timeout.
    #[must_use]
    pub fn start(self) -> Cluster {
        let cluster = self.prepare();
        for node in &cluster.nodes {
            node.launch();
        }
        cluster.wait_all_members();
        cluster
    }

    /// Creates namespaces, network and configuration, but starts no daemon.
    ///
    /// # Panics
    ///
    /// If this machine can't run a cluster.
    #[must_use]
    pub fn prepare(self) -> Cluster {
        self.prepare_with(|_| Vec::new())
    }

    /// The same with further mounts on each node.
    ///
    /// # Panics
    ///
    /// As for [`Self::prepare`].
    #[must_use]
    pub fn prepare_with(self, mounts: impl Fn(u32) -> Vec<Mount>) -> Cluster {
        if let Err(why) = Requirements::of("cluster").check() {
            panic!("no private cluster on this machine: {why}");
        }
        let scratch = Scratch::new("cluster");
        let mut network = Network::new(0).expect("the network's thread starts");
        let peers = (1..)
            .take(self.settings.nodes)
            .flat_map(|id| [address(0, id), address(1, id)]);
        let peers = Vec::from_iter(peers.chain([SERVER_ADDRESS]));
        let mut connect = |id, mounts, addresses| {
            let space = NodeSpace::with_mounts(mounts).unwrap_or_else(|why| panic!("{why}"));
            let attached = network.attach(id, &space.namespaces, addresses, 24, peers.clone());
            attached.unwrap_or_else(|why| panic!("{why}"));
            Arc::new(space)
        };
        let server = connect(NodeId::QDEVICE, Vec::new(), vec![(1, SERVER_ADDRESS)]);
        let node = |id| {
            let addresses = vec![(0, address(0, id)), (1, address(1, id))];
            let space = connect(NodeId(id), mounts(id), addresses);
            Node::new(id, scratch.path(), space, &self.settings)
        };
        let nodes = (1..).take(self.settings.nodes).map(node).collect();
        Cluster {
            settings: self.settings,
            nodes,
            server,
            network,
            scratch,
        }
    }
}

/// A cluster of real daemons.
#[derive(Debug)]
pub struct Cluster {
    settings: Settings,
    nodes: Vec<Node>,
    server: Arc<NodeSpace>,
    network: Network,
    scratch: Scratch,
}

impl Cluster {
    /// Describes a cluster; by default one node, knet, one vote per node.
    pub fn builder() -> Builder {
        Builder {
            settings: Settings {
                nodes: 1,
                transport: Transport::Knet,
                two_links: false,
                token: 1000,
                votes: Vec::new(),
                quorum: String::new(),
                totem: String::new(),
                system: String::new(),
                sections: String::new(),
            },
        }
    }

    /// The same for a test to which the transport does not matter. Only its long form has knet, which clears 70 MB at each
    /// start and takes seconds to bring up a link.
    pub fn on_any_transport() -> Builder {
        let transport = if is_long() {
            Transport::Knet
        } else {
            Transport::Udpu
        };
        Self::builder().transport(transport)
    }

    /// A node by its id, counted from 1.
    #[must_use]
    pub fn node(&self, id: u32) -> &Node {
        &self.nodes[id as usize - 1]
    }

    /// All nodes.
    #[must_use]
    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// Writes new configurations to all nodes: with this node list, and these lines in the `quorum`
    /// section. Running daemons read them when they reload.
    pub fn write_node_list(&self, nodes: &[u32], quorum: &str) {
        let settings = Settings {
            quorum: quorum.to_owned(),
            ..self.settings.clone()
        };
        for node in &self.nodes {
            node.write_settings(&settings, nodes);
        }
    }

    /// A machine without corosync at [`SERVER_ADDRESS`], which all nodes reach, also during a partition.
    #[must_use]
    pub fn server(&self) -> &Arc<NodeSpace> {
        &self.server
    }

    /// A directory for the test's files, removed with the cluster.
    #[must_use]
    pub fn scratch(&self) -> &Scratch {
        &self.scratch
    }

    /// Partitions the network into these groups of node ids. A node in no group is isolated.
    pub fn partition(&self, groups: &[&[u32]]) {
        let group = |group: &&[u32]| group.iter().copied().map(NodeId).collect();
        let alone = self
            .nodes
            .iter()
            .map(Node::id)
            .filter(|id| !groups.concat().contains(id));
        let groups = groups
            .iter()
            .map(group)
            .chain(alone.map(|id| vec![NodeId(id)]));
        self.network.change(|rules| rules.groups = groups.collect());
    }

    /// Heals all partitions.
    pub fn heal(&self) {
        self.network.change(|rules| rules.groups.clear());
    }

    /// Cuts one of a node's two links, or restores it.
    pub fn set_link(&self, node: u32, link: usize, up: bool) {
        self.network.change(|rules| {
            if up {
                rules.links_down.remove(&(NodeId(node), link));
            } else {
                rules.links_down.insert((NodeId(node), link));
            }
        });
    }

    /// Waits until exactly these nodes form a ring and all report this quorum state.
    ///
    /// # Panics
    ///
    /// After a timeout.
    pub fn wait_members(&self, members: &[u32], quorate: bool) -> State {
        wait_until(
            &format!("{members:?} to be members, quorate: {quorate}"),
            || {
                let mut agreed: Option<State> = None;
                for &id in members {
                    let state = self.node(id).state_with(Some(members.len()))?;
                    if state.members != members || state.quorate != quorate || !state.settled() {
                        return Err(format!("node {id}: {state:?}"));
                    }
                    let agrees = |other: &&State| other.ring == state.ring;
                    if let Some(other) = agreed.as_ref().filter(|other| !agrees(other)) {
                        return Err(format!("{other:?}, but node {id}: {state:?}"));
                    }
                    agreed = Some(state);
                }
                agreed.ok_or_else(|| "no nodes named".into())
            },
        )
    }

    /// Waits until all nodes are members together and quorate.
    ///
    /// # Panics
    ///
    /// After a timeout.
    pub fn wait_all_members(&self) -> State {
        let everyone: Vec<u32> = self.nodes.iter().map(Node::id).collect();
        self.wait_members(&everyone, true)
    }

    /// In a cluster of three, node 3 crashes and returns; then node 1 loses quorum in a partition, which
    /// heals.
    ///
    /// # Panics
    ///
    /// After a timeout.
    pub fn crash_and_partition(&self) {
        self.node(3).kill();
        self.wait_members(&[1, 2], true);
        self.node(3).start();
        self.wait_all_members();
        self.partition(&[&[1], &[2, 3]]);
        self.wait_members(&[1], false);
        self.wait_members(&[2, 3], true);
        self.heal();
        self.wait_all_members();
    }

    /// Restores the state after the start: no partition, all daemons running, all nodes members.
    ///
    /// # Panics
    ///
    /// After a timeout.
    pub fn recover(&self) {
        self.heal();
        for node in &self.nodes {
            node.resume();
            if !node.is_running() {
                node.launch();
            }
        }
        self.wait_all_members();
    }
}

/// Equal clusters for several tests, each used by one test at a time. They end with the last test.
#[derive(Clone, Debug)]
pub struct SharedClusters {
    builder: Builder,
    idle: Arc<Mutex<Vec<Cluster>>>,
}

impl SharedClusters {
    /// Describes the clusters.
    #[must_use]
    pub fn new(builder: Builder) -> Self {
        Self {
            builder,
            idle: Arc::default(),
        }
    }

    /// Runs a test on an idle cluster, or on a new one. A cluster whose test panics is not used again.
    ///
    /// # Panics
    ///
    /// When a new one does not start.
    pub fn with<T>(&self, test: impl FnOnce(&Cluster) -> T) -> T {
        let idle = self.idle.lock().pop();
        let cluster = idle.unwrap_or_else(|| self.builder.clone().start());
        let result = test(&cluster);
        self.idle.lock().push(cluster);
        result
    }
}
