//! Chooses when, in which order and in which batches clients receive the daemons' *outputs*
//! (replies, events and disconnects) in a seeded run.
//!
//! The IPC server [holds back](quorate_ipc::server::Server::begin_lockstep) all outputs. The seed
//! may reorder and delay them only as a real machine could:
//!
//! * Each connection keeps its order. There is no order between connections or nodes.
//! * An event is late by at most a hundredth of the token timeout, far within the margin of any
//!   lease.
//! * A process that receives a reply has received all earlier events, on all its connections.
//! * When a daemon exits, its connections are closed together, as far as a process can tell.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use quorate_ipc::server::{ConnId, Held, HeldKind};
use quorate_random::Rng;

/// The longest delay of an event, whatever the token timeout is.
const MAX_DELAY: Duration = Duration::from_millis(20);

/// The possible limits on the delay of a node's events, in percent of the longest delay. The seed
/// picks one limit for each node.
const NODE_DELAYS: [u32; 4] = [0, 1, 10, 100];

/// The possible probabilities, in percent, that a process receives all its held events in one
/// batch, rather than one event. Each run draws one probability.
const TOGETHER: [usize; 3] = [0, 25, 75];

#[derive(Debug)]
pub(crate) struct Outputs {
    seed: u64,
    rng: Rng,
    /// The chance in percent that a process receives all its held events in one batch, which this
    /// run has drawn from `TOGETHER`.
    together: usize,
    /// The held outputs of each connection. A queue is removed as soon as it is empty.
    queues: BTreeMap<ConnId, Queue>,
}

#[derive(Debug)]
struct Queue {
    process: u32,
    outputs: VecDeque<QueuedOutput>,
    /// The virtual time at which the daemon last queued an output on this connection.
    last_at: Option<Duration>,
}

#[derive(Debug)]
struct QueuedOutput {
    due: Duration,
    kind: HeldKind,
}

/// The kinds of outputs that the scheduler can be asked to release.
#[derive(Clone, Copy, Debug)]
pub enum Output {
    /// A reply is due without a delay.
    Reply,
    /// An event is due after a random delay.
    Event,
}

/// A batch of outputs to deliver to one process.
#[derive(Debug)]
pub struct Release {
    pub process: u32,
    /// The connections on which to send the oldest output, in order. A connection is listed once
    /// per output.
    pub outputs: Vec<ConnId>,
}

impl Outputs {
    pub(crate) fn new(seed: u64) -> Self {
        // The word gives this generator other numbers than the other users of the seed get.
        let mut rng = Rng::new(seed ^ u64::from_be_bytes(*b"schedule"));
        Self {
            seed: rng.next_u64(),
            together: rng.pick(&TOGETHER),
            rng,
            queues: BTreeMap::new(),
        }
    }

    /// Returns the limit on the delay of a node's events. It is at most a hundredth of `token`, the
    /// node's token timeout.
    fn delay_of(&self, node: u32, token: Duration) -> Duration {
        let percent = Rng::new(self.seed ^ u64::from(node)).pick(&NODE_DELAYS);
        (token / 100).min(MAX_DELAY) * percent / 100
    }

    /// Queues an output, and draws the time at which it is due. `sender` is the id and the token
    /// timeout of the node that sent the output at `now`.
    pub(crate) fn add(&mut self, held: Held, now: Duration, sender: Option<(u32, Duration)>) {
        let longest = sender.map_or(Duration::ZERO, |(node, token)| self.delay_of(node, token));
        let queue = self.queues.entry(held.conn).or_insert_with(|| Queue {
            process: held.process,
            outputs: VecDeque::new(),
            last_at: None,
        });
        // Events sent on one connection at the same virtual time share one delay.
        let is_first = queue.last_at != Some(now);
        queue.last_at = Some(now);
        let mut due = now;
        // A disconnect makes all earlier outputs of its connection due at once.
        match held.kind {
            HeldKind::Event if is_first => due += self.rng.below(longest),
            HeldKind::Close => queue.outputs.iter_mut().for_each(|output| output.due = now),
            HeldKind::Event | HeldKind::Reply | HeldKind::Switch => {}
        }
        // An output never overtakes an earlier one of its connection.
        let due = queue.outputs.back().map_or(due, |last| last.due.max(due));
        let kind = held.kind;
        queue.outputs.push_back(QueuedOutput { due, kind });
    }

    /// Returns the virtual time at which the next output is due.
    pub(crate) fn next(&self) -> Option<Duration> {
        let first = |queue: &Queue| Some(queue.outputs.front()?.due);
        self.queues.values().filter_map(first).min()
    }

    /// Takes a random reply. The batch begins with the earlier events for the same process, which
    /// must arrive first. Returns `None` if no reply is held.
    pub(crate) fn choose_reply(&mut self) -> Option<Release> {
        self.choose(|queue| queue.first_reply().is_some(), |_| true)
    }

    /// Takes a random output that is due. By chance, the batch also has the other events for the
    /// same process. Returns `None` if no output is due.
    pub(crate) fn choose_events(&mut self, now: Duration) -> Option<Release> {
        let is_due = |queue: &Queue| queue.outputs.front().is_some_and(|first| first.due <= now);
        let together = self.together;
        self.choose(is_due, |rng| rng.chance(together))
    }

    /// Takes the oldest output of a random connection that `is_ready` accepts. If `with_all`
    /// returns true, or that output is a reply or a disconnect, the batch first drains all connections of the
    /// same process, each up to its first reply.
    fn choose(
        &mut self,
        is_ready: impl Fn(&Queue) -> bool,
        with_all: impl FnOnce(&mut Rng) -> bool,
    ) -> Option<Release> {
        let ready = self.queues.iter().filter(|(_, queue)| is_ready(queue));
        let ready: Vec<_> = ready.map(|(conn, queue)| (*conn, queue.process)).collect();
        if ready.is_empty() {
            return None;
        }
        let (chosen, process) = self.rng.pick(&ready);
        let mut outputs = Vec::new();
        let first_kind = self.queues.get(&chosen)?.outputs.front()?.kind;
        let drains_process = first_kind == HeldKind::Close
            || with_all(&mut self.rng)
            || first_kind == HeldKind::Reply;
        if drains_process {
            let queues = self.queues.iter_mut();
            for (conn, queue) in queues.filter(|(_, queue)| queue.process == process) {
                let count = queue.first_reply().unwrap_or(queue.outputs.len());
                outputs.extend(queue.outputs.drain(..count).map(|_| *conn));
            }
        }
        // Add the chosen connection's next output, unless draining has left none.
        let next = self.queues.get_mut(&chosen)?.outputs.pop_front();
        if next.is_some() {
            outputs.push(chosen);
        }
        self.queues.retain(|_, queue| !queue.outputs.is_empty());
        Some(Release { process, outputs })
    }
}

impl Queue {
    fn first_reply(&self) -> Option<usize> {
        let mut outputs = self.outputs.iter();
        outputs.position(|output| output.kind == HeldKind::Reply)
    }
}
