//! Chooses when, in which order and in which batches clients in lockstep receive what the daemons send.
//!
//! The server holds all outputs ([lockstep](quorate_ipc::server::Server::begin_lockstep)). The seed has the freedom that
//! a real machine has, and no more:
//!
//! * Each connection keeps its order. Connections and nodes have none among each other.
//! * An event is late by at most a hundredth of the token timeout, far within the margin of any lease.
//! * A process that receives a reply has received all earlier events, on all its connections.
//! * The connections of a daemon that ends are closed together, as far as a process can tell.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use quorate_ipc::server::{ConnId, Held, HeldKind};
use quorate_random::Rng;

/// The longest delay of an event, whatever the token timeout is.
const MAX_DELAY: Duration = Duration::from_millis(20);

/// The percentages of the longest delay, of which each node has one as its own limit.
const NODE_DELAYS: [u32; 4] = [0, 1, 10, 100];

/// The probabilities in percent that a process receives all its events together, of which each run has one.
const TOGETHER: [usize; 3] = [0, 25, 75];

/// The held outputs of all connections.
#[derive(Debug)]
pub(crate) struct Outputs {
    seed: u64,
    rng: Rng,
    together: usize,
    /// None is empty.
    queues: BTreeMap<ConnId, Queue>,
}

#[derive(Debug)]
struct Queue {
    process: u32,
    /// Each with the time from which it may be released.
    outputs: VecDeque<(Duration, HeldKind)>,
    /// When the last one was held.
    last_at: Option<Duration>,
}

/// The kinds of held outputs.
#[derive(Clone, Copy, Debug)]
pub enum Output {
    /// A reply, which is due at once.
    Reply,
    /// An event whose delay is over.
    Event,
}

/// Outputs that wake one process.
#[derive(Debug)]
pub struct Release {
    /// The process.
    pub process: u32,
    /// The connections whose oldest output is to be sent, in this order.
    pub outputs: Vec<ConnId>,
}

impl Outputs {
    pub(crate) fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed ^ u64::from_be_bytes(*b"schedule"));
        Self {
            seed: rng.next_u64(),
            together: rng.pick(&TOGETHER),
            rng,
            queues: BTreeMap::new(),
        }
    }

    /// The longest delay of a node's events.
    fn delay_of(&self, node: u32, token: Duration) -> Duration {
        let percent = Rng::new(self.seed ^ u64::from(node)).pick(&NODE_DELAYS);
        (token / 100).min(MAX_DELAY) * percent / 100
    }

    /// Gives an output its time. `sender` is the id and the token timeout of the node that has sent it `now`.
    pub(crate) fn add(&mut self, held: Held, now: Duration, sender: Option<(u32, Duration)>) {
        let longest = sender.map_or(Duration::ZERO, |(node, token)| self.delay_of(node, token));
        let queue = self.queues.entry(held.conn).or_insert_with(|| Queue {
            process: held.process,
            outputs: VecDeque::new(),
            last_at: None,
        });
        // Events of the same moment have the same delay.
        let is_first = queue.last_at.replace(now) != Some(now);
        let mut due = now;
        match held.kind {
            HeldKind::Event if is_first => due += self.rng.below(longest),
            HeldKind::Close => queue.outputs.iter_mut().for_each(|output| output.0 = now),
            HeldKind::Event | HeldKind::Reply | HeldKind::Switch => {}
        }
        let due = queue.outputs.back().map_or(due, |last| last.0.max(due));
        queue.outputs.push_back((due, held.kind));
    }

    /// When the next output is due.
    pub(crate) fn next(&self) -> Option<Duration> {
        let first = |queue: &Queue| Some(queue.outputs.front()?.0);
        self.queues.values().filter_map(first).min()
    }

    /// Chooses one of the held replies.
    pub(crate) fn choose_reply(&mut self) -> Option<Release> {
        self.choose(|queue| queue.reply().is_some(), |_| true)
    }

    /// Chooses one of the outputs that are due, alone or with the others of its process.
    pub(crate) fn choose_events(&mut self, now: Duration) -> Option<Release> {
        let is_due = |queue: &Queue| queue.outputs.front().is_some_and(|first| first.0 <= now);
        let together = self.together;
        self.choose(is_due, |rng| rng.chance(together))
    }

    /// Takes the first output of a random connection that `is_ready`. If `with_all`, or if it closes the connection, all
    /// outputs of its process up to a reply are taken with it.
    fn choose(
        &mut self,
        is_ready: impl Fn(&Queue) -> bool,
        with_all: impl FnOnce(&mut Rng) -> bool,
    ) -> Option<Release> {
        let ready = self.queues.iter().filter(|(_, queue)| is_ready(queue));
        let ready: Vec<_> = ready.map(|(conn, queue)| (*conn, queue.process)).collect();
        let (chosen, process) = (!ready.is_empty()).then(|| self.rng.pick(&ready))?;
        let mut outputs = Vec::new();
        let first = self.queues.get(&chosen)?.outputs.front()?.1;
        if first == HeldKind::Close || with_all(&mut self.rng) {
            let queues = self.queues.iter_mut();
            for (conn, queue) in queues.filter(|(_, queue)| queue.process == process) {
                let count = queue.reply().unwrap_or(queue.outputs.len());
                outputs.extend(queue.outputs.drain(..count).map(|_| *conn));
            }
        }
        let rest = self.queues.get_mut(&chosen);
        outputs.extend(rest.and_then(|queue| queue.outputs.pop_front().map(|_| chosen)));
        self.queues.retain(|_, queue| !queue.outputs.is_empty());
        Some(Release { process, outputs })
    }
}

impl Queue {
    /// The position of the first reply.
    fn reply(&self) -> Option<usize> {
        let mut outputs = self.outputs.iter();
        outputs.position(|(_, kind)| *kind == HeldKind::Reply)
    }
}
