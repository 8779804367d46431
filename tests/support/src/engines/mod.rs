//! A cluster of engines for tests: rings, ordered delivery, synchronization phases and timers.

mod membership;

use quorate_proto::CsError;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_engine::{
    ClientId, Compat, Effect, Engine, Input, Message, NodeId, NodeInfo, NodeState, Notification,
    QuorumConfig, Reply, Request, RingId, StartError, Timer,
};

/// A ring with its undelivered messages.
#[derive(Clone, PartialEq, Debug, Default)]
struct Ring {
    id: RingId,
    members: Vec<u32>,
    queue: VecDeque<(u32, Message)>,
    syncing: bool,
    waiting: BTreeSet<u32>,
}

#[derive(Clone, PartialEq, Debug)]
struct TestNode {
    engine: Engine,
    timers: BTreeMap<u8, u64>,
    events: Vec<Effect>,
}

/// Every operation runs until all messages are delivered, unless it says otherwise.
#[derive(Clone, PartialEq, Debug)]
pub struct Cluster {
    nodes: BTreeMap<u32, TestNode>,
    rings: Vec<Ring>,
    compat: Compat,
    now_ms: u64,
    /// The index of the member of a new ring that gets the token first.
    pub first_sender: usize,
}

fn timer_key(timer: Timer) -> u8 {
    match timer {
        Timer::LastManStanding => 0,
        Timer::Qdevice => 1,
    }
}

fn timer_of(key: u8) -> Timer {
    if key == 0 {
        Timer::LastManStanding
    } else {
        Timer::Qdevice
    }
}

impl Cluster {
    pub fn empty(compat: Compat) -> Self {
        Cluster {
            nodes: BTreeMap::new(),
            rings: Vec::new(),
            compat,
            now_ms: 0,
            first_sender: 0,
        }
    }

    /// Starts all nodes of the node list in one ring.
    pub fn of(config: &QuorumConfig) -> Self {
        Cluster::with_compat(config, Compat::default())
    }

    pub fn with_compat(config: &QuorumConfig, compat: Compat) -> Self {
        let mut cluster = Cluster::empty(compat);
        let nodes: Vec<_> = config.nodelist.iter().map(|entry| entry.node.0).collect();
        for &node in &nodes {
            cluster
                .start(node, config.clone())
                .expect("a good configuration");
        }
        cluster.heal();
        cluster
    }

    /// Starts a node, alone in its ring.
    pub fn start(&mut self, node: u32, config: QuorumConfig) -> Result<(), StartError> {
        self.boot(node, config)?;
        self.form(
            RingId {
                node: NodeId(node),
                seq: 4,
            },
            &[node],
            &[vec![node]],
        );
        self.settle();
        Ok(())
    }

    /// Starts a node without forming a ring.
    pub fn boot(&mut self, node: u32, config: QuorumConfig) -> Result<(), StartError> {
        let (engine, effects) = Engine::start(NodeId(node), config, self.compat)?;
        let node_state = TestNode {
            engine,
            timers: BTreeMap::new(),
            events: Vec::new(),
        };
        self.nodes.insert(node, node_state);
        self.rings.push(Ring {
            members: vec![node],
            ..Ring::default()
        });
        self.apply_effects(node, effects);
        Ok(())
    }

    pub fn is_up(&self, node: u32) -> bool {
        self.nodes.contains_key(&node)
    }

    pub fn nodes(&self) -> Vec<u32> {
        self.nodes.keys().copied().collect()
    }

    pub fn partitions(&self) -> Vec<Vec<u32>> {
        self.rings.iter().map(|ring| ring.members.clone()).collect()
    }

    /// Kills a node; the remaining members form a new ring.
    pub fn crash(&mut self, node: u32) {
        let rest = self.kill(node);
        if !rest.is_empty() {
            self.partition(&[&rest]);
        }
    }

    /// Kills a node without a membership change, and returns the remaining members.
    pub fn kill(&mut self, node: u32) -> Vec<u32> {
        self.nodes.remove(&node);
        let ring = self.ring_of(node);
        self.rings[ring].members.retain(|&id| id != node);
        let rest = self.rings[ring].members.clone();
        self.rings.retain(|ring| !ring.members.is_empty());
        rest
    }

    /// Stops a node cleanly.
    pub fn leave(&mut self, node: u32) {
        self.handle_and_settle(node, Input::Leave);
        self.crash(node);
    }

    fn deliver(&mut self, from: u32, to: u32, message: &Message) {
        if self.nodes.contains_key(&to) {
            self.handle(
                to,
                Input::Deliver {
                    from: NodeId(from),
                    message: message.clone(),
                },
            );
        }
    }

    /// Passes an input to a node without delivering the messages it multicasts.
    pub fn handle(&mut self, node: u32, input: Input) -> Vec<Effect> {
        let effects = self
            .nodes
            .get_mut(&node)
            .expect("the node is up")
            .engine
            .handle(input);
        self.apply_effects(node, effects.clone());
        effects
    }

    /// Passes an input to a node and delivers all messages.
    pub fn handle_and_settle(&mut self, node: u32, input: Input) -> Vec<Effect> {
        let effects = self.handle(node, input);
        self.settle();
        effects
    }

    /// Sends a request and returns its reply, which may follow other replies.
    pub fn request(&mut self, node: u32, client: u64, request: Request) -> Reply {
        self.handle(
            node,
            Input::Request {
                client: ClientId(client),
                request,
            },
        );
        self.settle();
        let events = &self.nodes[&node].events;
        events
            .iter()
            .rev()
            .find_map(|event| match event {
                Effect::Reply { client: to, reply } if *to == ClientId(client) => {
                    Some(reply.clone())
                }
                _ => None,
            })
            .expect("a reply")
    }

    pub fn status(&mut self, node: u32, request: Request) -> CsError {
        match self.request(node, 1, request) {
            Reply::Status(status) => status,
            other => panic!("not a status: {other:?}"),
        }
    }

    fn apply_effects(&mut self, node: u32, effects: Vec<Effect>) {
        let ring = self.ring_of(node);
        let node_state = self.nodes.get_mut(&node).expect("the node is up");
        let mut retry = false;
        for effect in effects {
            match effect {
                Effect::Multicast(message) => self.rings[ring].queue.push_back((node, message)),
                Effect::SetTimer { timer, after_ms } => {
                    node_state
                        .timers
                        .insert(timer_key(timer), self.now_ms + u64::from(after_ms));
                }
                Effect::CancelTimer(timer) => {
                    node_state.timers.remove(&timer_key(timer));
                }
                Effect::SyncDone => {
                    self.rings[ring].waiting.remove(&node);
                }
                Effect::SyncReleased => retry = true,
                other => node_state.events.push(other),
            }
        }
        if retry && self.rings[ring].syncing {
            self.handle(node, Input::SyncProcess);
        }
    }

    /// Advances the time and expires timers.
    pub fn advance(&mut self, ms: u64) {
        let until = self.now_ms + ms;
        loop {
            let due = self
                .nodes
                .iter()
                .flat_map(|(&node, node_state)| {
                    node_state
                        .timers
                        .iter()
                        .map(move |(&key, &at)| (at, node, key))
                })
                .min()
                .filter(|&(at, ..)| at <= until);
            let Some((at, node, key)) = due else { break };
            self.now_ms = at;
            self.nodes
                .get_mut(&node)
                .expect("the node is up")
                .timers
                .remove(&key);
            self.handle_and_settle(node, Input::TimerExpired(timer_of(key)));
        }
        self.now_ms = until;
    }

    fn ring_of(&self, node: u32) -> usize {
        let here = |ring: &Ring| ring.members.contains(&node);
        self.rings
            .iter()
            .position(here)
            .expect("every node is in a ring")
    }

    pub fn engine(&self, node: u32) -> &Engine {
        &self.nodes[&node].engine
    }

    pub fn is_stable(&self) -> bool {
        self.rings
            .iter()
            .all(|ring| !ring.syncing && ring.queue.is_empty())
    }

    pub fn quorate(&self, node: u32) -> bool {
        self.engine(node).is_quorate()
    }

    pub fn info(&self, node: u32) -> NodeInfo {
        self.engine(node)
            .node_info(NodeId(node))
            .expect("the local node is known")
    }

    /// `(expected votes, total votes, quorum, quorate)`.
    pub fn votes(&self, node: u32) -> (u32, u32, u32, bool) {
        let info = self.info(node);
        (
            info.expected_votes,
            info.total_votes,
            info.quorum,
            self.quorate(node),
        )
    }

    /// Returns the node's other effects since the last call.
    pub fn events(&mut self, node: u32) -> Vec<Effect> {
        std::mem::take(&mut self.nodes.get_mut(&node).expect("the node is up").events)
    }

    pub fn forget_events(&mut self) {
        for node_state in self.nodes.values_mut() {
            node_state.events.clear();
        }
    }

    /// Returns the node's notifications since the last call.
    pub fn notifications(&mut self, node: u32) -> Vec<Notification> {
        let events = self.events(node).into_iter();
        events
            .filter_map(|event| match event {
                Effect::Notify { notification, .. } => Some(notification),
                _ => None,
            })
            .collect()
    }
}

pub fn quorum(quorate: bool, nodes: &[(u32, NodeState)]) -> Notification {
    let entry = |&(node, state): &(u32, NodeState)| quorate_engine::NodeEntry {
        node: NodeId(node),
        state,
    };
    Notification::Quorum {
        quorate,
        nodes: nodes.iter().map(entry).collect(),
    }
}

pub fn node_list(node: u32, seq: u64, members: &[u32]) -> Notification {
    let ring = RingId {
        node: NodeId(node),
        seq,
    };
    Notification::NodeList {
        ring,
        members: members.iter().copied().map(NodeId).collect(),
    }
}
