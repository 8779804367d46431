//! What the seed chooses for a thread's turn: how late it begins, what it costs, and whether the thread stalls in it.
//!
//! Each thread draws from a stream of its own, which it has from the thread that started it. So the choices for one program
//! mostly stay when `quorate search` removes a step that concerns another.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use quorate_clock::waits::{Kind, Request};
use quorate_random::Rng;

const MICROSECOND: u64 = 1000;
const SECOND: u64 = 1_000_000_000;

/// The longest time from a wake-up to the turn, in microseconds.
const LONGEST_DELAY: u64 = 50;

/// The delay of a thread that keeps yielding doubles up to this, so that a loop around `sched_yield` lets time pass.
const LONGEST_YIELD: u64 = 1000 * MICROSECOND;

/// The CPU time of a turn, and the longest with which a process begins, in microseconds.
const TURN_COST: u32 = 10;
const LONGEST_START: u32 = 200_000;

/// The shortest stall. Each doubling of it up to [`LONGEST_STALL`] is equally likely.
const SHORTEST_STALL: u64 = 10 * MICROSECOND;
const LONGEST_STALL: u64 = 80_000 * MICROSECOND;

/// A step can wait for a stall of at least this length, which outlasts the shutdown of corosync.
const LONG_STALL: u64 = 40_000 * MICROSECOND;

/// The most that the threads of a process stall within any second.
const STALLS_IN_SECOND: u64 = SECOND / 10;

/// The mean numbers of points from one stall to the next, of which each process has one.
const STALL_DISTANCES: [u32; 3] = [4, 16, 64];

/// One of so many child processes starts late, by this time or one of its doublings: 0.2 to 3.2 s.
const CHILDREN_PER_SLOW_ONE: u64 = 4;
const SHORTEST_SLOW_START: u64 = SECOND / 5;
const SLOW_START_DOUBLINGS: u32 = 4;

/// Who has started a thread or a process.
#[derive(Clone, Copy, Debug, Default)]
pub struct Origin {
    /// Tells it from others.
    pub key: u64,
    /// Whether it belongs to a check or a property, which takes no virtual time.
    pub is_check: bool,
}

/// How threads take turns.
#[derive(Clone, Copy, Debug)]
pub struct Seeded {
    /// The scenario's seed.
    pub seed: u64,
    /// Whether threads stall.
    pub has_stalls: bool,
    /// Whether some child processes start late.
    pub has_slow_children: bool,
}

/// A thread's stream, and what it has drawn for its present wait. Times are virtual nanoseconds.
#[derive(Debug)]
pub(crate) struct Stream {
    rng: Rng,
    pub(crate) is_check: bool,
    /// Counts the threads of its process, from 1.
    pub(crate) ordinal: u32,
    /// The wait for which it has drawn.
    number: u64,
    /// The time from the end of the wait to the turn.
    pub(crate) delay: u64,
    /// Orders turns of the same time, and seeds what happens in this one.
    pub(crate) key: u64,
    cost: u32,
    /// The length of the stall that the thread was told to make.
    stall: u64,
    yields: u32,
    /// What is added to the delay of its first turn.
    slow_start: u64,
}

impl Stream {
    /// Whether the thread has yielded so often in a row that it may be waiting for time to pass.
    pub(crate) fn keeps_yielding(&self) -> bool {
        self.yields > 1000
    }
}

#[derive(Debug)]
struct Process {
    threads: u32,
    stall_distance: u32,
    /// The ends and lengths of its recent stalls.
    stalls: VecDeque<(u64, u64)>,
}

impl Process {
    /// Whether a stall of this length may begin now.
    fn can_stall(&mut self, now: u64, length: u64) -> bool {
        self.stalls.retain(|(end, _)| end + SECOND > now);
        self.stalls.iter().map(|(_, length)| length).sum::<u64>() + length <= STALLS_IN_SECOND
    }
}

/// The choices of a run.
#[derive(Debug)]
pub(crate) struct Turns {
    seeded: Seeded,
    /// That of threads which appear now.
    origin: Origin,
    /// Whether a thread of a program starts them, and not the run.
    is_origin_a_program: bool,
    /// The time for which the last slow child is held.
    pub(crate) slow_start: Range<u64>,
    /// The process of each new long stall.
    pub(crate) long_stalls: Vec<u32>,
    processes: BTreeMap<u32, Process>,
    /// When a check has last run. What it wakes at that time continues at once.
    checked_at: Option<u64>,
}

impl Turns {
    pub(crate) fn new(seeded: Seeded) -> Self {
        Self {
            seeded,
            origin: Origin::default(),
            is_origin_a_program: false,
            slow_start: 0..0,
            long_stalls: Vec::new(),
            processes: BTreeMap::new(),
            checked_at: None,
        }
    }

    /// Names the origin of the threads that appear next.
    pub(crate) fn set_origin(&mut self, origin: Origin, now: u64) {
        self.origin = origin;
        self.is_origin_a_program = false;
        if origin.is_check {
            self.checked_at = Some(now);
        }
    }

    /// Takes note that no thread of a check is left.
    pub(crate) fn end_checks(&mut self) {
        self.checked_at = None;
    }

    /// Takes note that no thread of a process is left.
    pub(crate) fn end_process(&mut self, process: u32) {
        self.processes.remove(&process);
    }

    /// Whether a thread continues without a delay and without stalls.
    pub(crate) fn is_exempt(&self, stream: &Stream, now: u64) -> bool {
        stream.is_check || self.checked_at == Some(now)
    }

    /// How late a new process starts. After a slow child, all children are quick for as long as that one was held. So a
    /// script of many commands is delayed once, and programs always run at their own speed for half of the time.
    fn draw_slow_start(&mut self, now: u64) -> u64 {
        let Range { start, end } = self.slow_start;
        let is_due =
            self.seeded.has_slow_children && self.is_origin_a_program && now >= end + (end - start);
        let mut rng = Rng::new(!self.origin.key ^ self.seeded.seed);
        if !(is_due && rng.one_in(CHILDREN_PER_SLOW_ONE)) {
            return 0;
        }
        let shortest = SHORTEST_SLOW_START << rng.below(SLOW_START_DOUBLINGS);
        let length = shortest + rng.below(shortest / MICROSECOND) * MICROSECOND;
        self.slow_start = now..now + length;
        length
    }

    /// The stream of a new thread.
    pub(crate) fn stream(&mut self, process: u32, now: u64) -> Stream {
        self.origin.key = Rng::new(self.origin.key).next_u64();
        let mut rng = Rng::new(self.origin.key ^ Rng::new(self.seeded.seed).next_u64());
        let (start, stall_distance) = (rng.below(LONGEST_START), rng.pick(&STALL_DISTANCES));
        let slow_start = if self.processes.contains_key(&process) {
            0
        } else {
            self.draw_slow_start(now)
        };
        let process = self.processes.entry(process).or_insert(Process {
            threads: 0,
            stall_distance,
            stalls: VecDeque::new(),
        });
        process.threads += 1;
        Stream {
            rng,
            is_check: self.origin.is_check,
            ordinal: process.threads,
            number: 0,
            delay: 0,
            key: 0,
            cost: if process.threads == 1 { start } else { 0 },
            stall: 0,
            yields: 0,
            slow_start,
        }
    }

    /// Draws for a wait, unless that has been done. A wait that is only repeated keeps its choices: whether a thread is woken
    /// in vain can depend on the kernel.
    pub(crate) fn draw(&mut self, process: u32, stream: &mut Stream, wait: &Request, now: u64) {
        let is_first = stream.number == 0;
        if std::mem::replace(&mut stream.number, wait.number) == wait.number
            || (wait.is_repeated && !is_first)
        {
            return;
        }
        (stream.key, stream.cost) = (stream.rng.next_u64(), stream.cost + TURN_COST);
        stream.delay = (1 + stream.rng.below(LONGEST_DELAY)) * MICROSECOND;
        stream.yields = match wait.kind {
            Kind::Yield => stream.yields.saturating_add(1),
            Kind::Stall => stream.yields,
            _ => 0,
        };
        stream.delay = (stream.delay << (stream.yields / 4).min(10)).min(LONGEST_YIELD);
        stream.delay += std::mem::take(&mut stream.slow_start);
        if wait.kind == Kind::Stall && stream.stall > 0 {
            self.begin_stall(process, stream, now);
        }
    }

    fn begin_stall(&mut self, id: u32, stream: &mut Stream, now: u64) {
        let Some(process) = self.processes.get_mut(&id) else {
            return;
        };
        if process.can_stall(now, stream.stall) {
            process.stalls.push_back((now + stream.stall, stream.stall));
            stream.delay = stream.stall;
            if stream.stall >= LONG_STALL {
                self.long_stalls.push(id);
            }
        }
    }

    /// Begins a thread's turn. Returns its CPU time, and the point at which the thread stalls, or 0.
    pub(crate) fn begin(&mut self, process: u32, stream: &mut Stream, now: u64) -> (u32, u32) {
        let mut rng = Rng::new(stream.key);
        let (key, is_check) = (rng.next_u64(), stream.is_check);
        self.set_origin(Origin { key, is_check }, now);
        self.is_origin_a_program = !self.is_exempt(stream, now);
        let shortest = SHORTEST_STALL << rng.below((LONGEST_STALL / SHORTEST_STALL).ilog2() + 1);
        stream.stall =
            (shortest + rng.below(shortest / MICROSECOND) * MICROSECOND).min(LONGEST_STALL);
        let may_stall = self.seeded.has_stalls && !self.is_exempt(stream, now);
        let process = self.processes.get_mut(&process).filter(|_| may_stall);
        let distance =
            process.and_then(|it| it.can_stall(now, stream.stall).then_some(it.stall_distance));
        let points = distance.and_then(|distance| (1..).find(|_| rng.one_in(distance.into())));
        (std::mem::take(&mut stream.cost), points.unwrap_or(0))
    }
}
