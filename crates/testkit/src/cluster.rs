//! Private clusters of real daemons.

use std::sync::Arc;

use parking_lot::Mutex;
use quorate_real::Mount;

use crate::config::Settings;
use crate::namespace::NodeSpace;
use crate::network::Switch;
use crate::node::Node;
use crate::probe::State;
use crate::requirements::Requirements;
use crate::scratch::Scratch;
use crate::wait::wait_until;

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
        if let Err(why) = Requirements::cluster().check() {
            panic!("no private cluster on this machine: {why}");
        }
        let scratch = Scratch::new("cluster");
        let spaces: Vec<_> = (1..)
            .take(self.settings.nodes)
            .map(|id| NodeSpace::with_mounts(mounts(id)).map(Arc::new))
            .collect::<Result<_, _>>()
            .unwrap_or_else(|why| panic!("{why}"));
        let switch = Switch::new(&spaces).unwrap_or_else(|why| panic!("{why}"));
        let nodes = (1..)
            .zip(spaces)
            .map(|(id, space)| Node::new(id, scratch.path(), space, &self.settings))
            .collect();
        Cluster {
            settings: self.settings,
            nodes,
            switch,
            scratch,
        }
    }
}

/// A cluster of real daemons.
#[derive(Debug)]
pub struct Cluster {
    settings: Settings,
    nodes: Vec<Node>,
    switch: Switch,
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

    /// The network between them.
    #[must_use]
    pub fn switch(&self) -> &Switch {
        &self.switch
    }

    /// A directory for the test's files, removed with the cluster.
    #[must_use]
    pub fn scratch(&self) -> &Scratch {
        &self.scratch
    }

    /// Partitions the network into these groups of node ids. A node in no group is isolated.
    pub fn partition(&self, groups: &[&[u32]]) {
        self.switch.partition(groups);
    }

    /// Heals all partitions.
    pub fn heal(&self) {
        self.switch.heal();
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
                    let state = self.node(id).state()?;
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
